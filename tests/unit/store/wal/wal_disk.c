/* SPDX-License-Identifier: Apache-2.0 */
/* The log on the real disk, and the images of its format versions that tests/data keeps. */
#include "tests/lib/t.h"

#include <sys/stat.h>
#include <unistd.h>
#include "cluster/store/wal/side_files.h"
#include "tests/unit/store/wal/wal_model.h"

#define IMAGE_V1        t_data("wal-v1-0000000000000001.seg")
#define IMAGE_V2        t_data("wal-v2-0000000000000001.seg")
#define IMAGE_V3        t_data("wal-v3-0000000000000001.seg")
#define IMAGE_V3_SIDE   t_data("wal-v3.pages")
#define SEGMENT_BYTES   KIB(16)
#define SIDE_FILE_BYTES KIB(256)

struct place {
    struct disk *disk;
    const char *dir;
    struct wal *w;
    struct wal_recovery rec;
    struct rng ids;
    struct wal_placement placed; /* the last one */
};

static void place_init(struct place *p)
{
    *p = (struct place){.disk = disk_posix_create(), .dir = t_path(t_tmpdir(), "wal")};
    rng_seed(&p->ids, 1); /* the image of format 3 has the first id */
}

static void on_placed(void *arg, const struct wal_placement *placed)
{
    ((struct place *)arg)->placed = *placed;
}

static void place_open(struct place *p, uint64_t segment_bytes)
{
    const struct wal_options options = {
        .segment_bytes = segment_bytes,
        .side_file_bytes = SIDE_FILE_BYTES,
        .rng = &p->ids,
        .placed = on_placed,
        .arg = p,
    };
    struct errmsg msg = {""};
    T_OK_MSG(wal_open(p->disk, p->dir, &options, &p->w, &p->rec, &msg), &msg);
}

static void place_close(struct place *p)
{
    wal_close(TAKE(p->w));
    wal_recovery_finish(&p->rec);
}

static void place_finish(struct place *p)
{
    place_close(p);
    disk_posix_destroy(p->disk);
}

static void on_done(void *arg, int err)
{
    *(int *)arg = err;
}

static void submit(struct place *p)
{
    int result = 1;
    wal_submit(p->w, on_done, &result);
    assert_int_equal(result, 0);
}

static void assert_model(const struct model *m, const struct place *p)
{
    char why[200] = "";
    assert_false(p->rec.damaged);
    if (!model_is(m, &p->rec, why, sizeof(why)))
        fail_msg("%s", why);
}

static void keep_a_random_history(bool paged)
{
    struct rng rng = t_rng();
    struct place p;
    struct model m;
    place_init(&p);
    model_init(&m);
    m.paged = paged;
    for (unsigned life = 0; life < 5; life++) {
        place_open(&p, KIB(256));
        wal_use_side_files(p.w, paged);
        assert_model(&m, &p);
        for (unsigned i = 0; i < 60; i++) {
            for (unsigned k = 0; k < 6; k++)
                model_random(&m, p.w, &rng);
            submit(&p);
        }
        place_close(&p);
    }
    place_open(&p, KIB(256));
    assert_model(&m, &p);
    model_finish(&m);
    place_finish(&p);
}

TEST(a_real_disk_keeps_a_random_history)
{
    keep_a_random_history(false);
}

TEST(a_real_disk_keeps_a_random_history_with_side_files)
{
    keep_a_random_history(true);
}

static struct stat stat_of(const char *path)
{
    struct stat st;
    assert_int_equal(stat(path, &st), 0);
    return st;
}

TEST(another_link_keeps_the_pages_of_a_side_file_but_not_its_unused_room)
{
    struct place p;
    struct model m;
    place_init(&p);
    model_init(&m);
    place_open(&p, KIB(256));
    wal_use_side_files(p.w, true);
    for (unsigned i = 0; i < 2; i++) {
        model_append(&m, p.w, 1, MODEL_PAGED_TERM, 1);
        submit(&p);
    }
    if (p.placed.file == 0) { /* this file system cannot reserve room */
        model_finish(&m);
        place_finish(&p);
        skip();
    }
    g_autofree char *path = wal_side_path(p.w, p.placed.file);
    const char *other = t_path(t_tmpdir(), "link");
    assert_int_equal(link(path, other), 0);
    const off_t size = stat_of(other).st_size;
    assert_true(size <= 4 * WAL_PAGE);
    for (unsigned i = 0; i < SIDE_IDLE_CALLS; i++)
        wal_house(p.w);
    model_flushed(&m, p.w, 1, 2);
    submit(&p);
    wal_trim(p.w);
    submit(&p);
    assert_int_equal(stat_of(other).st_nlink, 1);
    assert_true((uint64_t)stat_of(other).st_blocks * 512 < SIDE_FILE_BYTES);
    g_autofree char *pages = NULL;
    assert_true(g_file_get_contents(other, &pages, NULL, NULL));
    assert_true(model_is_placed(&p.placed, bytes_of(pages, (size_t)size)));
    model_finish(&m);
    place_finish(&p);
}

/* What the images hold: every kind of record, three batches. */
static void write_v1(struct model *m, struct place *p)
{
    model_hard(m, p->w, 0, 2, 1);
    model_append(m, p->w, 0, 2, 4);
    submit(p);
    model_append(m, p->w, 2, 1, 6);
    model_truncate(m, p->w, 2, 4);
    model_start(m, p->w, 0, 2, false);
    submit(p);
    model_start(m, p->w, 1, 30, true);
    model_append(m, p->w, 1, 5, 2);
    submit(p);
}

/* And those of version 2: one group is suspect, another one no longer. */
static void write_v2(struct model *m, struct place *p)
{
    write_v1(m, p);
    wal_suspect(p->w, 3, 5, 2, 40, 4, 400);
    wal_suspect(p->w, 4, 6, 0, 0, 0, 0);
    wal_repaired(p->w, 4);
    submit(p);
}

/* Version 3: an entry that is whole, and two with their pages in a side file. */
static void write_v3(struct model *m, struct place *p)
{
    wal_use_side_files(p->w, true);
    model_hard(m, p->w, 1, MODEL_PAGED_TERM, 2);
    for (unsigned i = 0; i < 3; i++) {
        model_append(m, p->w, 1, MODEL_PAGED_TERM, 1);
        submit(p);
    }
}

static GBytes *read_file(const char *path)
{
    char *p = NULL;
    gsize n = 0;
    if (!g_file_get_contents(path, &p, &n, NULL))
        fail_msg("cannot read %s", path);
    return g_bytes_new_take(p, n);
}

static void copy_file(const char *from, const char *to)
{
    g_autoptr(GBytes) bytes = read_file(from);
    t_write_file(to, g_bytes_get_data(bytes, NULL), g_bytes_get_size(bytes));
}

static void assert_same_file(const char *image, const char *path)
{
    g_autoptr(GBytes) want = read_file(image);
    g_autoptr(GBytes) now = read_file(path);
    if (!g_bytes_equal(want, now))
        fail_msg("the log's bytes changed: format.h needs a new version");
}

/* Leaves a log of one segment, which is this image. */
static void put_image(struct place *p, const char *path)
{
    place_close(p);
    t_rmtree(p->dir);
    T_OK(p->disk->ops->make_dir(p->disk, p->dir));
    copy_file(path, t_path(p->dir, "0000000000000001.seg"));
}

static void open_image(struct place *p, const char *path)
{
    put_image(p, path);
    place_open(p, SEGMENT_BYTES);
}

TEST(the_image_of_format_1_is_still_read)
{
    struct place p;
    struct model m;
    place_init(&p);
    model_init(&m);
    place_open(&p, SEGMENT_BYTES);
    write_v1(&m, &p); /* for the model only */
    open_image(&p, IMAGE_V1);
    assert_model(&m, &p);
    submit(&p); /* and goes on as one of version 2 */
    place_close(&p);
    place_open(&p, SEGMENT_BYTES);
    assert_model(&m, &p);
    model_finish(&m);
    place_finish(&p);
}

TEST(the_image_of_format_2_is_still_read)
{
    struct place p;
    struct model m;
    place_init(&p);
    model_init(&m);
    place_open(&p, SEGMENT_BYTES);
    write_v1(&m, &p);
    open_image(&p, IMAGE_V2);
    assert_model(&m, &p);
    assert_int_equal(p.rec.n_groups, 5);
    assert_true(p.rec.groups[3].suspect);
    assert_int_equal(p.rec.groups[3].vote, 2);
    assert_int_equal(p.rec.groups[3].start_index, 40);
    assert_false(p.rec.groups[4].suspect);
    assert_int_equal(p.rec.groups[4].term, 6);
    model_finish(&m);
    place_finish(&p);
}

TEST(format_2_is_written_as_it_always_was)
{
    struct place p;
    struct model m;
    place_init(&p);
    model_init(&m);
    place_open(&p, SEGMENT_BYTES);
    write_v2(&m, &p);
    const char *now = t_path(p.dir, "0000000000000001.seg");
    const char *keep = g_getenv("WAL_V2_WRITE"); /* how the image was made */
    if (keep)
        copy_file(now, keep);
    assert_same_file(IMAGE_V2, now);
    model_finish(&m);
    place_finish(&p);
}

TEST(the_image_of_format_3_is_still_read)
{
    struct place p;
    struct model m;
    place_init(&p);
    model_init(&m);
    struct rng ids = p.ids;
    g_autofree char *side = side_path(p.dir, rng_next(&ids) | WAL_SIDE_ID_BIT, false);
    place_open(&p, 2 * SEGMENT_BYTES);
    write_v3(&m, &p); /* for the model only */
    put_image(&p, IMAGE_V3);
    copy_file(IMAGE_V3_SIDE, side);
    place_open(&p, 2 * SEGMENT_BYTES);
    assert_model(&m, &p);
    model_finish(&m);
    place_finish(&p);
}

TEST(format_3_is_written_as_it_always_was)
{
    struct place p;
    struct model m;
    place_init(&p);
    model_init(&m);
    place_open(&p, 2 * SEGMENT_BYTES);
    write_v3(&m, &p);
    const char *now = t_path(p.dir, "0000000000000001.seg");
    g_autofree char *side = wal_side_path(p.w, p.placed.file);
    if (g_getenv("WAL_V3_WRITE")) { /* how the image was made */
        copy_file(now, IMAGE_V3);
        copy_file(side, IMAGE_V3_SIDE);
    }
    if (p.placed.file != 0) { /* else this file system cannot reserve room */
        assert_same_file(IMAGE_V3, now);
        assert_same_file(IMAGE_V3_SIDE, side);
    }
    model_finish(&m);
    place_finish(&p);
}

T_MAIN(T(a_real_disk_keeps_a_random_history), T(a_real_disk_keeps_a_random_history_with_side_files),
       T(another_link_keeps_the_pages_of_a_side_file_but_not_its_unused_room),
       T(the_image_of_format_1_is_still_read), T(the_image_of_format_2_is_still_read),
       T(format_2_is_written_as_it_always_was), T(format_3_is_written_as_it_always_was),
       T(the_image_of_format_3_is_still_read))
