/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/activity/ring.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "cluster/base/log.h"

#define NS_PER_S    UINT64_C(1000000000)
#define SEGMENT_NS  (86400 * NS_PER_S)
#define NAME_DIGITS 16
#define BLOCK_BYTES 4096 /* what a small segment takes */

struct segment {
    uint64_t number, bytes, written_at;
};

struct ring {
    char *dir;
    uint64_t max_bytes, free_min;
    GArray *segments; /* struct segment, oldest first */
    bool listed;      /* they were read from the directory */
    int fd;           /* of the last one, while entries go there; or -1 */
    uint64_t opened_at;
    uint64_t dropped;
};

struct ring *ring_create(const char *dir, uint64_t max_bytes, uint64_t free_min)
{
    struct ring *r = g_new(struct ring, 1);
    *r = (struct ring){.dir = g_strdup(dir),
                       .max_bytes = max_bytes,
                       .free_min = free_min,
                       .segments = g_array_new(FALSE, FALSE, sizeof(struct segment)),
                       .fd = -1};
    return r;
}

void ring_destroy(struct ring *r)
{
    close_fd(&r->fd);
    g_array_unref(r->segments);
    g_free(r->dir);
    g_free(r);
}

/* --- segments; errors are negative errnos ----------------------------------------------------- */

static struct segment *segment_at(const struct ring *r, guint i)
{
    return &g_array_index(r->segments, struct segment, i);
}

static struct segment *last_segment(const struct ring *r)
{
    return segment_at(r, r->segments->len - 1);
}

static char *segment_path(const struct ring *r, const struct segment *s)
{
    return g_strdup_printf("%s/%0*" PRIx64, r->dir, NAME_DIGITS, s->number);
}

static int by_number(const void *a, const void *b)
{
    const struct segment *x = a, *y = b;
    return (x->number > y->number) - (x->number < y->number);
}

static int list_segments(struct ring *r)
{
    if (r->listed)
        return 0;
    DIR *dir = opendir(r->dir);
    r->listed = dir || errno == ENOENT;
    if (!dir)
        return r->listed ? 0 : -errno;
    for (const struct dirent *e; (e = readdir(dir));) {
        struct stat st;
        if (strspn(e->d_name, "0123456789abcdef") != NAME_DIGITS || e->d_name[NAME_DIGITS] ||
            fstatat(dirfd(dir), e->d_name, &st, 0) < 0 || !S_ISREG(st.st_mode))
            continue;
        const struct segment s = {.number = g_ascii_strtoull(e->d_name, NULL, 16),
                                  .bytes = (uint64_t)st.st_size,
                                  .written_at = ((uint64_t)st.st_mtime + 1) * NS_PER_S};
        g_array_append_val(r->segments, s);
    }
    (void)closedir(dir);
    g_array_sort(r->segments, by_number);
    return 0;
}

static int remove_segment(struct ring *r, guint i)
{
    g_autofree char *path = segment_path(r, segment_at(r, i));
    if (unlink(path) < 0 && errno != ENOENT)
        return -errno;
    if (i == r->segments->len - 1)
        close_fd(&r->fd);
    g_array_remove_index(r->segments, i);
    return 0;
}

static bool has_space_for(const struct ring *r, unsigned segments)
{
    uint64_t bytes = segments * RING_SEGMENT_BYTES;
    for (guint i = 0; i < r->segments->len; i++)
        bytes += MAX(segment_at(r, i)->bytes, BLOCK_BYTES);
    return bytes <= r->max_bytes;
}

static int begin_segment(struct ring *r, uint64_t now)
{
    close_fd(&r->fd);
    int err = list_segments(r);
    while (err == 0 && r->segments->len > 0 && !has_space_for(r, 1))
        err = remove_segment(r, 0);
    if (err < 0)
        return err;
    const struct segment s = {.number = r->segments->len ? last_segment(r)->number + 1 : 1};
    g_autofree char *path = segment_path(r, &s);
    r->fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (r->fd < 0)
        return -errno;
    r->opened_at = now;
    g_array_append_val(r->segments, s);
    return 0;
}

/* --- writing ---------------------------------------------------------------------------------- */

static int prepare_directory(const struct ring *r)
{
    struct statvfs disk;
    if ((mkdir(r->dir, 0700) < 0 && errno != EEXIST) || statvfs(r->dir, &disk) < 0)
        return -errno;
    return disk.f_bavail * disk.f_frsize < r->free_min ? -ENOSPC : 0;
}

/* An administrator may have removed the file. */
static bool last_segment_takes(const struct ring *r, size_t bytes, uint64_t now)
{
    struct stat st;
    return r->fd >= 0 && last_segment(r)->bytes + bytes <= RING_SEGMENT_BYTES &&
           now < r->opened_at + SEGMENT_NS && fstat(r->fd, &st) == 0 && st.st_nlink > 0;
}

static int write_frame(struct ring *r, struct bytes frame, uint64_t now)
{
    int err = prepare_directory(r);
    if (err == 0 && !last_segment_takes(r, frame.n, now))
        err = begin_segment(r, now);
    if (err < 0)
        return err;
    struct segment *s = last_segment(r);
    err = fd_write_all(r->fd, frame);
    if (err == 0) {
        s->bytes += frame.n;
        s->written_at = MAX(s->written_at, now);
        return 0;
    }
    close_fd(&r->fd);
    /* Remove an empty segment, or a lasting error would fill the ring with them. */
    if (s->bytes == 0)
        (void)remove_segment(r, r->segments->len - 1);
    return err;
}

void ring_append(struct ring *r, const struct msg_removed_entry *e)
{
    struct enc frame CLEANUP(enc_finish) = {0};
    struct msg_removed_entry entry = *e;

    entry.dropped = r->dropped;
    FRAME(&frame, removed_entry, 0, &entry);
    const int err = write_frame(r, enc_view(&frame), e->time);
    if (err < 0 && r->dropped == 0)
        log_event(LOG_WARN, "removals-not-recorded dir=\"%s\" why=\"%s\"", r->dir,
                  g_strerror(-err));
    r->dropped = err < 0 ? r->dropped + e->n_removed : 0;
}

void ring_expire(struct ring *r, uint64_t before)
{
    (void)list_segments(r);
    for (guint i = r->segments->len; i-- > 0;)
        if (segment_at(r, i)->written_at < before)
            (void)remove_segment(r, i);
}

/* --- reading ---------------------------------------------------------------------------------- */

bool ring_parse_segment(struct bytes in, ring_entry_fn *each, void *ctx)
{
    struct arena a CLEANUP(arena_finish) = {0};

    while (in.n > 0) {
        struct msg_removed_entry e;
        struct frame f;
        size_t used;
        if (frame_parse(in, &f, &used) < 0 || f.type != MSG_removed_entry ||
            dec_removed_entry(f.body, &a, &e) < 0 || !removed_entry_is_valid(&e))
            return false;
        each(ctx, &e);
        arena_reset(&a);
        in = bytes_of(in.p + used, in.n - used);
    }
    return true;
}

struct ring_state ring_read(struct ring *r, ring_entry_fn *each, void *ctx)
{
    uint8_t *contents = g_malloc(RING_SEGMENT_BYTES);
    struct ring_state state = {.damaged = list_segments(r) < 0, .dropped = r->dropped};

    for (guint i = 0; i < r->segments->len; i++) {
        g_autofree char *path = segment_path(r, segment_at(r, i));
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        const int64_t n = fd < 0 ? -1 : fd_read_all_at(fd, contents, RING_SEGMENT_BYTES, 0);
        close_fd(&fd);
        state.damaged += n <= 0 || !ring_parse_segment(bytes_of(contents, (size_t)n), each, ctx);
    }
    g_free(contents);
    state.full = !has_space_for(r, 2);
    return state;
}
