/* SPDX-License-Identifier: Apache-2.0 */
/* An ordinary and a guest mount get the same calls and the same losses, and give the same errors and sizes. */
#include <stdatomic.h>
#include "tests/unit/fs/quota/quota_t.h" /* first, for its variables would shadow `f` */
#include "tests/unit/fs/guest/failover_t.h"
#include "cluster/base/clock.h"

/* Marks end by a clock that the test moves. While it runs, each wait ends at once. */
static _Atomic uint64_t now_ns = MARK_GRACE_NS, tick_ns;
#define clock_mono_ns() atomic_fetch_add(&now_ns, tick_ns)
#include "fs/saved/marks.c" /* NOLINT */

#define PUNCH_MODE (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE)
#define SLOTS      3
#define TOO_LARGE  KIB(200) /* for the quota */

enum action {
    OPEN,
    CLOSE,
    READ,
    WRITE,
    FSYNC,
    TRUNCATE,
    PUNCH,
    LOSE_PAGE,
    SIZE,
    RENAME,
    REPLACE,
    RESUME,
    WAIT,
    STORE,
    FILL_DISK,
    EVICT,
    ACTION_COUNT
};
static const char *const action_names[ACTION_COUNT] = {
    "OPEN", "CLOSE",  "READ",    "WRITE",  "FSYNC", "TRUNCATE", "PUNCH",     "LOSE_PAGE",
    "SIZE", "RENAME", "REPLACE", "RESUME", "WAIT",  "STORE",    "FILL_DISK", "EVICT"};

struct step {
    enum action action;
    unsigned slot; /* which descriptor */
    int flags;     /* of an OPEN */
    uint32_t at, n;
};

/* Each mount works on a file of its own, in a directory with a quota. */
struct side {
    struct mount *m; /* that buffers its writes */
    fs_ino dir, ino;
};

static struct mount ordinary_mount;
static struct side ordinary = {.m = &ordinary_mount}, guest = {.m = &servers[1].m};
static struct {
    struct volume_file *file; /* NULL: it is closed */
    uint64_t handle;
    int flags;
} slots[SLOTS];
static struct {
    bool is_random; /* else no difference is allowed */
    bool has_rewrite, has_fault, has_failed_fsync;
    bool has_diverged; /* in an allowed way; nothing is compared from then on */
} run;
static GString *history;
static char text[TOO_LARGE], name[16], next_name[16];

/* --- one step --- */

static int64_t on_ordinary(const struct step *s)
{
    static char read[TOO_LARGE];
    struct volume *v = ordinary_mount.v;
    struct volume_file **file = &slots[s->slot].file;
    struct volume_attr a = {.size = s->at};
    int rc;

    switch (s->action) {
    case OPEN:
        return volume_file_open(v, ordinary.ino, s->flags, &root, file);
    case CLOSE:
        rc = volume_flush(*file);
        volume_file_close(TAKE(*file));
        return rc;
    case READ:
        return volume_read(*file, read, s->n, s->at);
    case WRITE:
        return volume_write_piece(*file, text, s->n, s->at, &root);
    case FSYNC:
        return volume_fsync(*file);
    case TRUNCATE:
        return volume_file_setattr(*file, &root, VOLUME_SIZE, &a, &a);
    case PUNCH:
        return volume_fallocate(*file, PUNCH_MODE, s->at, s->n, &root);
    case LOSE_PAGE: /* no program sees the result */
        (void)!volume_write(*file, text, s->n, s->at, NULL);
        return 0;
    case SIZE:
        return (int64_t)attr_of(v, ordinary.ino).size;
    case RENAME:
    case REPLACE:
        return volume_rename(v, ordinary.dir, name, ordinary.dir, next_name, 0, &root);
    case RESUME:
        return data_resume(v);
    default:
        return 0;
    }
}

static int resume_guest(void)
{
    uint8_t body[RELAY_HEAD + sizeof(struct fuse_in_header)] = {0};
    struct client_cancel cancel = {.fd = -1};
    struct relay_ask a = {.body = body, .len = sizeof(struct fuse_in_header), .cancel = &cancel};

    return relay_unsynced_resume(unsynced, &a);
}

#define SEND(opcode, type, ...)                                                                    \
    ASK(&program, opcode, guest.ino, (&(struct type){__VA_ARGS__}), NULL)

static int64_t on_guest(const struct step *s)
{
    const uint64_t handle = slots[s->slot].handle;
    const struct fuse_rename_in rename = {.newdir = guest.dir};
    const struct fuse_write_in write = {.fh = handle,
                                        .offset = s->at,
                                        .size = s->n,
                                        .write_flags = s->action == WRITE ? 0 : FUSE_WRITE_CACHE,
                                        .flags = (uint32_t)slots[s->slot].flags};
    int rc;

    switch (s->action) {
    case OPEN:
        return k_open(&program, guest.ino, s->flags, &slots[s->slot].handle);
    case CLOSE:
        rc = k_flush(&program, guest.ino, handle, 1);
        T_OK(k_release(&program, guest.ino, handle));
        return rc;
    case READ:
        rc = SEND(FUSE_READ, fuse_read_in, .fh = handle, .offset = s->at, .size = s->n);
        return rc ? rc : (int64_t)answer_of(&program).n;
    case WRITE:
    case LOSE_PAGE:
        rc = ASK(&program, FUSE_WRITE, guest.ino, &write, NULL, NULL, bytes_of(text, s->n));
        return rc || s->action == LOSE_PAGE ? rc : (int64_t)get_le32(answer_of(&program).p);
    case FSYNC:
        return SEND(FUSE_FSYNC, fuse_fsync_in, .fh = handle);
    case TRUNCATE:
        return SEND(FUSE_SETATTR, fuse_setattr_in, .valid = FATTR_SIZE | FATTR_FH, .fh = handle,
                    .size = s->at);
    case PUNCH:
        return SEND(FUSE_FALLOCATE, fuse_fallocate_in, .fh = handle, .offset = s->at,
                    .length = s->n, .mode = PUNCH_MODE);
    case SIZE:
        T_OK(SEND(FUSE_GETATTR, fuse_getattr_in, .getattr_flags = FUSE_GETATTR_FH));
        return (int64_t)get_le64(answer_of(&program).p + offsetof(struct fuse_attr_out, attr.size));
    case RENAME:
    case REPLACE:
        return ASK(&program, FUSE_RENAME, guest.dir, &rename, name, next_name);
    case RESUME:
        return resume_guest();
    default:
        return 0;
    }
}

static int64_t on_side(const struct side *side, const struct step *s)
{
    if (s->action == REPLACE)
        (void)make_file(observer.m.v, side->dir, next_name);
    if (s->action == EVICT) {
        fake_expire(side->m->client);
        (void)make_file(side->m->v, side->dir, next_name); /* so that it notices */
    }
    /* A guest's calls store appends in passing, and its resume stores all. Both mounts are to lose the same. */
    if (s->action != FILL_DISK && s->action != EVICT)
        (void)attr_of(side->m->v, side->ino);
    if (s->action == RESUME)
        (void)!inode_flush(side->m->v, side->ino, FLUSH_STAT);
    fake_refuse_blocks(observer.cluster, s->action == FILL_DISK || s->action == LOSE_PAGE);
    if (s->action == STORE || s->action == FILL_DISK)
        (void)!inode_flush(side->m->v, side->ino, FLUSH_TIMER);
    const int64_t result = side == &guest ? on_guest(s) : on_ordinary(s);
    fake_refuse_blocks(observer.cluster, false);
    return result;
}

/* A guest learns only from its next reply what its node has stored or lost. */
static void poll_node(void)
{
    const struct step s = {.action = SIZE};

    (void)on_side(&ordinary, &s);
    (void)on_side(&guest, &s);
}

/* A guest may report a loss again or by another errno, and cannot always tell what a rollback has undone. */
static bool may_differ(const struct step *s, int64_t expected, int64_t got)
{
    if (!run.is_random || !run.has_fault)
        return false;
    if (s->action == FSYNC || s->action == CLOSE || expected < 0)
        return got < 0;
    /* The node has yet to report a loss if the mount itself has refused an overwrite. */
    if (s->action == WRITE || s->action == TRUNCATE || s->action == PUNCH)
        return got < 0 && run.has_failed_fsync && is_updater(slots[s->slot].flags);
    return run.has_rewrite && (s->action == SIZE || got == -EIO);
}

/* Returns the result, on which both mounts must agree. */
static int take_step(struct step s)
{
    static unsigned names;

    g_snprintf(next_name, sizeof(next_name), "%u", ++names);
    if (s.action == WAIT || s.action == OPEN) {
        poll_node();
        now_ns += MARK_GRACE_NS;
    }
    data_expire_marks(ordinary_mount.v);
    relay_unsynced_expire(unsynced);
    tick_ns = s.action == OPEN ? MARK_GRACE_NS : 0;
    const int64_t expected = on_side(&ordinary, &s), got = on_side(&guest, &s);
    tick_ns = 0;
    if (s.action == STORE)
        poll_node();
    g_string_append_printf(history, "%s slot=%u flags=%#o at=%u n=%u: %" PRId64 "\n",
                           action_names[s.action], s.slot, s.flags, s.at, s.n, expected);
    run.has_rewrite |= (s.flags & O_TRUNC) || (s.action == TRUNCATE && s.at == 0);
    run.has_fault |=
        s.action == FILL_DISK || s.action == EVICT || s.action == LOSE_PAGE || expected == -EDQUOT;
    run.has_failed_fsync |= s.action == FSYNC && expected < 0;
    run.has_diverged |= got != expected && may_differ(&s, expected, got);
    if (got != expected && !run.has_diverged) {
        g_printerr("%s", history->str);
        fail_msg("the guest gives %" PRId64 " in the last step", got);
    }
    if (s.action == OPEN)
        slots[s.slot].flags = s.flags;
    if ((s.action == RENAME || s.action == REPLACE) && got == 0)
        g_strlcpy(name, next_name, sizeof(name));
    return (int)got;
}
#define STEP(...) take_step((struct step){.action = __VA_ARGS__})

/* --- files --- */

static void close_all(void)
{
    for (unsigned i = 0; i < SLOTS; i++)
        if (slots[i].file)
            (void)STEP(CLOSE, .slot = i);
}

static void make_side(struct side *side)
{
    static unsigned directories;
    g_autofree char *dir = g_strdup_printf("d%u", ++directories);

    side->dir = limited_dir(side->m->v, observer.home, dir, BYTES, "128K");
    side->ino = make_file(side->m->v, side->dir, name);
}

/* Both have 100 bytes. */
static void begin_files(void)
{
    close_all();
    memset(&run, 0, sizeof(run));
    g_string_truncate(history, 0);
    g_strlcpy(name, "first", sizeof(name));
    make_side(&ordinary);
    make_side(&guest);
    T_COUNT(k_lookup(&program, guest.dir, name));
    T_OK(STEP(OPEN, .flags = O_WRONLY));
    T_COUNT(STEP(WRITE, .n = 100));
    T_OK(STEP(CLOSE));
}

static int set_up_both(void **state)
{
    (void)set_up(state);
    ordinary_mount = mount_on(observer.cluster);
    ordinary.m->v->core->space_wait_ns = guest.m->v->core->space_wait_ns = 0;
    history = g_string_new(NULL);
    memset(text, 'x', sizeof(text));
    begin_files();
    return 0;
}

static int tear_down_both(void **state)
{
    for (unsigned i = 0; i < SLOTS; i++)
        volume_file_close(TAKE(slots[i].file));
    g_string_free(history, TRUE);
    mount_end(&ordinary_mount);
    return tear_down(state);
}

/* --- random calls --- */

static bool is_possible(const struct step *s)
{
    const bool is_open = slots[s->slot].file != NULL;
    const int flags = slots[s->slot].flags;

    switch (s->action) {
    case OPEN:
        return !is_open;
    case CLOSE:
    case FSYNC:
        return is_open;
    case READ:
        return is_open && (flags & O_ACCMODE) != O_WRONLY;
    case WRITE:
    case TRUNCATE:
    case PUNCH:
        return is_open && (flags & O_ACCMODE) != O_RDONLY;
    case LOSE_PAGE: /* a mapping ends with the file, and this page is to reach the disk */
        return is_open && is_updater(flags) &&
               s->at + s->n <= row_of(observer.m.v, ordinary.ino).size &&
               file_check_overwrite(slots[s->slot].file, s->at) == 0;
    default:
        return true;
    }
}

static struct step draw_step(struct rng *rng)
{
    static const int modes[] = {
        O_RDONLY,          O_WRONLY,           O_RDWR,          O_WRONLY | O_APPEND,
        O_RDWR | O_APPEND, O_WRONLY | O_TRUNC, O_RDWR | O_TRUNC};
    static const enum action frequent[] = {OPEN, WRITE, WRITE, WRITE, READ};
    struct step s = {0};

    do {
        s.action = rng_below(rng, 2) ? frequent[rng_below(rng, ARRAY_LEN(frequent))]
                                     : (enum action)rng_below(rng, ACTION_COUNT);
        s.slot = (unsigned)rng_below(rng, SLOTS);
        s.flags = s.action == OPEN ? modes[rng_below(rng, ARRAY_LEN(modes))] : 0;
        s.at = 50 * (uint32_t)rng_below(rng, 8);
        s.n = rng_below(rng, 12) || s.action == LOSE_PAGE ? 50 : TOO_LARGE;
    } while (!is_possible(&s));
    return s;
}

TEST_WITH(random_calls_and_losses_give_the_same_errors_and_sizes, set_up_both, tear_down_both)
{
    struct rng rng = t_rng();

    for (unsigned round = 0; round < t_rounds(50); round++) {
        begin_files();
        run.is_random = true;
        for (unsigned i = 0; i < 40 && !run.has_diverged; i++)
            (void)take_step(draw_step(&rng));
    }
}

/* --- scripts --- */

/* The file has stored 100 bytes, and has lost the next 100. */
static void lose_second_half(void)
{
    T_OK(STEP(OPEN, .flags = O_WRONLY));
    T_COUNT(STEP(WRITE, .at = 100, .n = 100));
    T_OK(STEP(EVICT));
    T_ERRNO(EIO, STEP(CLOSE));
}

TEST_WITH(an_append_counts_behind_the_lost_bytes, set_up_both, tear_down_both)
{
    lose_second_half();
    T_OK(STEP(OPEN, .flags = O_WRONLY | O_APPEND));
    T_COUNT(STEP(WRITE, .at = 200, .n = 50));
    assert_int_equal(STEP(SIZE), 250);
}

TEST_WITH(a_failed_truncation_reports_a_loss_as_a_failed_write_does, set_up_both, tear_down_both)
{
    T_OK(STEP(OPEN, .flags = O_WRONLY));
    T_COUNT(STEP(WRITE, .at = 100, .n = 100));
    T_OK(STEP(FILL_DISK));
    T_ERRNO(ENOSPC, STEP(TRUNCATE, .at = 150));
    T_OK(STEP(RENAME));
}

static void exceed_quota(int mode)
{
    T_OK(STEP(OPEN, .flags = mode | O_TRUNC));
    T_ERRNO(EDQUOT, STEP(WRITE, .n = TOO_LARGE));
    T_OK(STEP(CLOSE));
}

/* No call has reported the restore yet. */
static void restore_on_full_disk(int mode)
{
    T_OK(STEP(OPEN, .flags = mode | O_TRUNC));
    T_COUNT(STEP(WRITE, .n = 50));
    T_OK(STEP(STORE));
    T_COUNT(STEP(WRITE, .at = 50, .n = 500));
    T_OK(STEP(FILL_DISK));
}

/* The fake cluster's clock lags, which would hide a wrong version in the mark. */
static void update_change_time(void)
{
    struct volume_attr a = {.ctime_ns = clock_wall_ns()};

    T_OK(volume_setattr(observer.m.v, ordinary.ino, &root, VOLUME_CTIME, &a, &a));
}

static void read_old_contents(void)
{
    update_change_time();
    T_OK(STEP(OPEN, .flags = O_RDONLY));
    assert_int_equal(STEP(SIZE), 100);
    assert_int_equal(STEP(READ, .n = 1000), 100);
    T_OK(STEP(CLOSE));
}

TEST_WITH(a_restored_file_replaces_another_if_a_write_has_returned_edquot, set_up_both,
          tear_down_both)
{
    for (int mode = O_WRONLY; mode <= O_RDWR; mode++) {
        exceed_quota(mode);
        read_old_contents();
        T_OK(STEP(REPLACE));
    }
}

/* prog >f.new && cat f.new && mv f.new f */
TEST_WITH(a_restore_that_only_close_reports_replaces_no_file_even_after_a_read, set_up_both,
          tear_down_both)
{
    restore_on_full_disk(O_WRONLY);
    T_ERRNO(ENOSPC, STEP(CLOSE));
    read_old_contents();
    T_ERRNO(EIO, STEP(REPLACE));
    exceed_quota(O_WRONLY);
    T_ERRNO(EIO, STEP(REPLACE));
}

TEST_WITH(a_rewrite_that_goes_on_after_a_restore_does_not_hide_its_hole, set_up_both,
          tear_down_both)
{
    restore_on_full_disk(O_RDWR);
    T_ERRNO(ENOSPC, STEP(WRITE, .at = 550, .n = 50));
    T_COUNT(STEP(WRITE, .at = 550, .n = 50));
    T_ERRNO(EIO, STEP(READ, .n = 50));
    T_OK(STEP(CLOSE));
    update_change_time();
    T_ERRNO(EIO, STEP(REPLACE));
}

/* The kernel would answer "end of file" by itself. */
TEST_WITH(a_restored_file_shows_its_writer_the_size_that_was_written, set_up_both, tear_down_both)
{
    T_OK(STEP(OPEN, .flags = O_RDWR | O_TRUNC));
    T_COUNT(STEP(WRITE, .n = 1000));
    T_OK(STEP(STORE));
    T_ERRNO(EDQUOT, STEP(WRITE, .at = 1000, .n = TOO_LARGE));
    assert_int_equal(STEP(SIZE), 1000);
}

TEST_WITH(a_restore_does_not_confirm_an_earlier_loss, set_up_both, tear_down_both)
{
    lose_second_half();
    exceed_quota(O_WRONLY);
    T_ERRNO(EIO, STEP(REPLACE));
}

T_MAIN()
