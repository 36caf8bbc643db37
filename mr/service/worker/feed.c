/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the input of a map task, and sends it to the process. */
#include "mr/service/worker/feed_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>
#include "mr/location.h"
#include "mr/service/binary_file.h"
#include "mr/service/compressed_split.h"
#include "mr/service/worker/split.h"
#include "mr/table/text_form.h"

#define SAMPLE_WHOLE_MAX MIB(16) /* after so many bytes, a sample takes no more whole files */
#define GATHER_BYTES KIB(64)
#define REST MIB(1) /* the same of a compressed file, at least */

/* Sends the gathered frames, and then `rest`. 1: the reader went away (its end tells why); 0: sent. */
static int send_gathered(struct feeder *f, struct bytes rest)
{
    struct iovec v[2] = {{f->gathered.p, f->gathered.n}, {(void *)(uintptr_t)rest.p, rest.n}};
    unsigned at = 0;
    f->gathered.n = 0;
    while (at < 2) {
        ssize_t k = writev(f->fd, v + at, (int)(2 - at));
        if (k < 0 && errno == EINTR)
            continue;
        if (k < 0)
            return 1;
        while (at < 2 && (size_t)k >= v[at].iov_len)
            k -= (ssize_t)v[at++].iov_len;
        if (at < 2) {
            v[at].iov_base = (uint8_t *)v[at].iov_base + k;
            v[at].iov_len -= (size_t)k;
        }
    }
    attempt_touch(f->a);
    return 0;
}

int feed_frame(struct feeder *f, enum task_frame type, const void *p, size_t n)
{
    uint8_t head[TASK_FRAME_HEAD];
    task_frame_head(head, type, n);
    enc_raw(&f->gathered, head, sizeof head);
    if (!f->gathers || f->gathered.n + n > GATHER_BYTES)
        return send_gathered(f, bytes_of(p, n));
    enc_raw(&f->gathered, p, n);
    return 0;
}

/* Frames are gathered only while the feeder need not wait for input, so none is held back. */
static int set_gathering(struct feeder *f, bool on)
{
    f->gathers = on;
    return on || !f->gathered.n ? 0 : send_gathered(f, BYTES_NONE);
}

int feed_input_error(struct feeder *f, const struct split_record *s, int no)
{
    if (no == ESTALE && attempt_snapshot_of(f->a, s, false)) {
        f->changed = true;
        return attempt_snapshot_gone(s, &f->msg);
    }
    return errmsg_set(&f->msg, err_from_errno(no), "reading %.*s: %s", (int)s->path.n,
                      (const char *)s->path.p, strerror(no));
}

static bool is_pinned(const struct feeder *f, const struct split_record *s,
                      const struct volume_attr *now)
{
    const struct spec *spec = f->a->spec;
    if (spec->old_rules && spec->each != EACH_FILE && !f->container && now->size > s->size &&
        now->data_version != s->data_version && now->emptied <= s->data_version)
        return true; /* taken for a log */
    return attempt_has_pinned(s, now);
}

/* A file that was replaced is no deleted item: an incremental job must not publish a result without it. */
static bool is_deleted_item(const struct feeder *f, const struct split_record *s)
{
    if (!f->a->spec->each || f->a->spec->stage || volume_snapshot(f->volume))
        return false;
    struct volume_attr attr;
    int no = volume_getattr(f->volume, s->ino, &attr);
    if (no == 0 ? attr.nlink > 0 : no != -ENOENT && no != -ESTALE)
        return false;
    g_autofree char *path = g_strndup((const char *)s->path.p, s->path.n);
    struct volume_location at;
    no = location_find(f->volume, &f->a->who.reads, path, false, &at);
    return no == -ENOENT || no == -ENOTDIR;
}

/* raftfs-run takes no snapshots, and a later stage reads none. */
static const char *change_advice(const struct attempt *a)
{
    return a->s && !a->spec->stage && !a->spec->snapshot
               ? " (to read files as they were then, write snapshot: yes)"
               : "";
}

/* The file must still be what was planned, and the job's user allowed to read it. */
static int check_input(struct feeder *f, const struct split_record *s)
{
    struct volume_attr attr;
    int rc = volume_getattr(f->volume, s->ino, &attr);
    bool removed = rc == -ENOENT || (rc == -ESTALE && !volume_snapshot(f->volume));
    if (removed || (rc == 0 && !is_pinned(f, s, &attr))) {
        f->changed = true;
        return errmsg_set(&f->msg, -ERR_FAILED,
                          "input changed: %.*s is not what it was when the job began%s",
                          (int)s->path.n, (const char *)s->path.p, change_advice(f->a));
    }
    if (rc == 0) {
        f->attr = attr;
        rc = location_access(f->volume, &(struct volume_location){attr}, s->path, &f->a->who.reads,
                             R_OK);
    }
    return rc < 0 ? feed_input_error(f, s, -rc) : 0;
}

int feed_data(struct feeder *f, const uint8_t *p, size_t n)
{
    uint8_t piece[8];
    uint32_t off;
    if (!f->a->spec->each) /* process.c counts items instead. */
        f->a->bytes_in += n;
    if (!n)
        return 0;
    if (!f->shm || !input_shm_commit(f->shm, p, &off))
        return feed_frame(f, TASK_DATA, p, n);
    put_le32(piece, off);
    put_le32(piece + 4, (uint32_t)n);
    return feed_frame(f, TASK_PIECE, piece, sizeof piece);
}

/* Reads up to n bytes to *ret, for feed_data. 0 bytes: the file is over, or the reader went away. Reads end
 * where blocks do, for a part of a block costs as much as all of it. file NULL: it is in f->small. */
int feed_read(struct feeder *f, struct volume_file *file, const struct split_record *s, size_t n,
              uint64_t at, uint8_t **ret, size_t *ret_n)
{
    size_t most = FEED_CHUNK - at % FS_BLOCK;
    int64_t k = 0;
    ASSERT(file || at + n <= s->size);
    /* Each piece of the shared memory costs the task a system call. */
    *ret = f->gathers ? f->small + at : f->shm ? input_shm_acquire(f->shm, f->fd) : f->buf;
    if (*ret)
        k = file ? volume_read_pinned(file, *ret, MIN(n, most), at) : (int64_t)n;
    if (*ret && !file && !f->gathers)
        memcpy(*ret, f->small + at, n);
    if (k < 0)
        return feed_input_error(f, s, (int)-k);
    *ret_n = (size_t)k;
    f->read += (uint64_t)k;
    attempt_count_io(f->a, (uint64_t)k, 0);
    return 0;
}

int feed_place(struct feeder *f, uint64_t at)
{
    uint8_t p[8];
    put_le64(p, at);
    return feed_frame(f, TASK_AT, p, sizeof p);
}

int feed_is_binary(struct feeder *f, struct volume_file *file, const struct split_record *s, bool *ret)
{
    if (file) {
        int no = binary_file_detect(file, s->size, ret);
        return no < 0 ? feed_input_error(f, s, -no) : 0;
    }
    struct binary_sample sample = {0};
    binary_sample_add(&sample, bytes_of(f->small, s->size));
    *ret = binary_detect(&sample);
    return 0;
}

/* Completes the last line of text. A file is examined only if the answer matters, so logs cost no
 * further reads. */
static int end_lines(struct feeder *f, struct volume_file *file, const struct split_record *s,
                     const struct line_split *l)
{
    const struct spec *spec = f->a->spec;
    bool open = split_needs_newline(l) && !spec->table.syntax, binary = false;
    bool whole = !s->start && s->end == s->size;
    int rc = whole && input_may_be_binary(spec) && (open || spec->skip_bad) ? feed_is_binary(f, file, s, &binary) : 0;
    if (binary)
        return feed_frame(f, TASK_BINARY, NULL, 0);
    return rc == 0 && open ? feed_data(f, (const uint8_t *)&l->mark, 1) : rc;
}

int feed_lines(struct feeder *f, struct volume_file *file, const struct split_record *s)
{
    struct line_split l;
    bool told = (!f->a->spec->skip_bad || f->a->sampling) && !f->a->spec->table.syntax;
    int rc = 0;
    split_init(&l, s->start, s->end);
    l.mark = format_mark(&f->a->spec->format);
    while (rc == 0 && !l.done && !attempt_stopped(f->a)) {
        size_t from, to, n;
        uint8_t *p;
        uint64_t at = l.at, left = at < s->end ? s->end - at : 0;
        size_t most = MIN(left + FEED_BEYOND, s->size - at); /* the file may have grown */
        rc = feed_read(f, file, s, most, at, &p, &n);
        if (rc < 0 || !n)
            break;
        split_feed(&l, p, n, &from, &to);
        if (to > from && !told) {
            rc = feed_place(f, at + from);
            told = true;
        }
        if (rc == 0)
            rc = feed_data(f, p + from, to - from);
    }
    return rc ? rc : end_lines(f, file, s, &l);
}

int feed_bytes(struct feeder *f, struct volume_file *file, const struct split_record *s,
               uint64_t at, uint64_t end)
{
    int rc = 0;
    while (rc == 0 && at < end && !attempt_stopped(f->a)) {
        uint8_t *p;
        size_t n;
        rc = feed_read(f, file, s, end - at, at, &p, &n);
        if (rc < 0 || !n)
            break;
        at += n;
        rc = feed_data(f, p, n);
    }
    return rc;
}

/* The records that begin in the split. */
static int feed_fixed(struct feeder *f, struct volume_file *file, const struct split_record *s)
{
    uint64_t n = f->a->spec->format.bytes;
    uint64_t from = (s->start + n - 1) / n * n, to = MIN((s->end + n - 1) / n * n, s->size);
    int rc = f->a->spec->skip_bad && !f->a->sampling ? feed_place(f, from) : 0;
    return rc ? rc : feed_bytes(f, file, s, from, to);
}

/* In a compressed file only the task can find the last record. */
static int tell_growth(struct feeder *f, const struct split_record *s)
{
    bool grown = false;
    const int rc = feed_has_grown(f, s, &grown);
    return rc == 0 && grown ? feed_frame(f, TASK_GROWN, NULL, 0) : rc;
}

/* The members that begin in the split, as bytes. Lines go on from one to the next, so some more members
 * follow, for the end of the last line. */
int feed_members(struct feeder *f, struct volume_file *file, const struct split_record *s)
{
    enum compression p = f->compression;
    uint64_t from = s->start, to = s->end, rest = s->size;
    int no = from ? compressed_split_next(file, p, from, s->end, f->buf, &from) : 0;
    if (no == 0 && from == s->end)
        return 0;
    if (no == 0 && !f->a->sampling)
        no = compressed_split_next(file, p, s->end, s->size, f->buf, &to);
    if (no == 0 && to + REST < s->size)
        no = compressed_split_next(file, p, to + REST, s->size, f->buf, &rest);
    if (no < 0)
        return feed_input_error(f, s, -no);
    int rc = tell_growth(f, s);
    if (rc == 0)
        rc = feed_bytes(f, file, s, from, to);
    if (rc || f->a->sampling || to == s->size)
        return rc;
    rc = feed_frame(f, TASK_REST, &(uint8_t){rest < s->size}, 1);
    return rc ? rc : feed_bytes(f, file, s, to, rest);
}

static int feed_split(struct feeder *f, struct volume_file *file, const struct split_record *s)
{
    if (f->compression)
        return feed_members(f, file, s);
    if (input_is_verbatim(f->a->spec))
        return feed_bytes(f, file, s, s->start, s->end);
    if (f->a->spec->format.kind == FORMAT_FIXED)
        return feed_fixed(f, file, s);
    return feed_lines(f, file, s);
}

/* Does split i go on with the file of the one before? In a sample they are one segment, for a command
 * may take long to begin. */
static bool goes_on(const struct feeder *f, uint32_t i)
{
    return f->a->sampling && f->a->spec->split && i && i < f->n_splits && !f->compression &&
           !f->container && split_same_file(&f->splits[i], &f->splits[i - 1]);
}

static int feed_attributes(struct feeder *f)
{
    uint8_t p[TASK_ATTRIBUTES_BYTES];
    put_le64(p, f->attr.mtime_ns);
    put_le32(p + 8, f->attr.mode);
    return feed_frame(f, TASK_ATTRIBUTES, p, sizeof p);
}

static int feed_segment_head(struct feeder *f, const struct split_record *s)
{
    struct enc head CLEANUP(enc_finish) = {0};
    enc_u64(&head, s->start);
    enc_u64(&head, s->end - s->start);
    enc_raw(&head, s->path.p, s->path.n);
    int rc = f->a->spec->each == EACH_FILE ? feed_attributes(f) : 0;
    return rc ? rc : feed_frame(f, TASK_SEGMENT, head.p, head.n);
}

/* Sets f->small to all of a small file. False: the split is something else, or something is wrong with the file;
 * feed_opened tells what. */
static bool read_small(struct feeder *f, uint32_t i)
{
    const struct volume_small_file *file = small_inputs_get(f, i);
    if (!file || !is_pinned(f, &f->splits[i], &file->attr) ||
        volume_access(f->volume, &file->attr, &f->a->who.reads, R_OK) < 0)
        return false;
    f->small = file->p;
    f->attr = file->attr;
    f->read_near += file->is_near ? file->n : 0;
    return true;
}

/* Sets f->compression and f->container. The task is notified if the file's name suggests another
 * compression. */
static int detect_format(struct feeder *f, struct volume_file *file, const struct split_record *s)
{
    const struct spec *spec = f->a->spec;
    uint8_t buf[CONTAINER_HEAD];
    struct bytes head = bytes_of(file ? buf : f->small, MIN(s->size, sizeof buf));
    f->compression = input_compression(spec, s->path);
    if (!f->detects)
        return 0;
    int64_t k = file ? volume_read_pinned(file, buf, head.n, 0) : (int64_t)head.n;
    if (k < 0)
        return feed_input_error(f, s, (int)-k);
    head.n = (size_t)k;
    f->read += file ? head.n : 0;
    enum compression found = input_is_detected(spec) ? compression_detect(head) : COMPRESSION_NONE;
    /* UTF-16 has no newline bytes to cut at, so it stays whole, too. */
    const bool wide = spec_converts_lines(spec) && text_form_encoding(head, true).wide;
    f->container = !found && !f->compression && (wide || container_detect(s->path, head));
    if (!found || found == f->compression)
        return 0;
    f->compression = found;
    return feed_frame(f, TASK_COMPRESSION, &(uint8_t){(uint8_t)found}, 1);
}

/* If the plan has split it after all, the first split has all of it. A sample may lack that one. */
static bool owns_container(const struct feeder *f, uint32_t i)
{
    if (!f->a->sampling)
        return !f->splits[i].start;
    return f->read < SAMPLE_WHOLE_MAX && (!i || !split_same_file(&f->splits[i], &f->splits[i - 1]));
}

static int feed_container(struct feeder *f, struct volume_file *file, const struct split_record *s)
{
    struct split_record whole = *s;
    whole.start = 0;
    whole.end = s->size;
    int rc = is_pinned(f, s, &f->attr) ? 0 : check_input(f, s); /* Its format was not known before. */
    if (rc == 0)
        rc = feed_segment_head(f, &whole);
    if (rc == 0 && spec_converts_lines(f->a->spec)) /* UTF-16, which has lines after all */
        rc = feed_trim(f, file, &whole);
    return rc ? rc : feed_bytes(f, file, s, 0, f->a->finds_headings ? MIN(s->end, whole.size) : whole.size);
}

static int feed_file(struct feeder *f, struct volume_file *file, uint32_t i)
{
    int rc = detect_format(f, file, &f->splits[i]);
    if (rc == 0 && f->container) {
        f->in_segment = owns_container(f, i);
        return f->in_segment ? feed_container(f, file, &f->splits[i]) : 0;
    }
    struct split_record records = f->splits[i];
    f->in_segment = true;
    if (rc == 0)
        rc = feed_trim(f, file, &records);
    if (rc == 0 && !goes_on(f, i))
        rc = feed_segment_head(f, &f->splits[i]);
    if (rc == 0 && f->a->spec->table.syntax)
        return feed_table(f, file, &records, !goes_on(f, i));
    return rc ? rc : feed_split(f, file, &records);
}

static int feed_opened(struct feeder *f, uint32_t i)
{
    const struct split_record *s = &f->splits[i];
    struct volume_file *file;
    int rc = check_input(f, s);
    if (rc < 0)
        return rc;
    int no = volume_file_open(f->volume, s->ino, O_RDONLY, &f->a->who.reads, &file);
    if (no < 0)
        return feed_input_error(f, s, -no);
    rc = feed_file(f, file, i);
    f->read_near += volume_file_read_near(file);
    volume_file_close(file);
    return rc ? rc : check_input(f, s); /* nothing else may have been read in between */
}

static int announce_item(struct feeder *f, const struct split_record *s, enum task_item how)
{
    const struct item_key key = item_key_of_file(s);
    struct enc e CLEANUP(enc_finish) = {0};
    enc_u8(&e, (uint8_t)how);
    enc_raw(&e, &key, sizeof key);
    enc_u64(&e, how == TASK_ITEM_LIST_DELETED ? f->a->journal.planned : s->size);
    enc_raw(&e, s->path.p, s->path.n);
    return feed_frame(f, TASK_ITEM, e.p, e.n);
}

static int announce_deleted(struct feeder *f, const struct split_record *s)
{
    if (f->a->spec->each == EACH_FILE)
        return announce_item(f, s, TASK_ITEM_DELETED);
    if (!f->a->spec->skip_bad || !compression_of(s->path))
        return announce_item(f, s, TASK_ITEM_LIST_DELETED);
    f->changed = true;
    return errmsg_set(&f->msg, -ERR_FAILED,
                      "input changed: %.*s was deleted, and skip-bad cannot count its lines",
                      (int)s->path.n, (const char *)s->path.p);
}

static int feed_segment(struct feeder *f, uint32_t i)
{
    struct source from CLEANUP(source_close) = {0};
    const struct split_record *s = &f->splits[i];
    int no = source_open(f->a->door->volume, attempt_snapshot_of(f->a, s, false), &from);
    if (no < 0)
        return feed_input_error(f, s, -no);
    f->volume = from.v;
    f->container = false;
    const bool small = read_small(f, i);
    if (set_gathering(f, small && feed_batches(f->a->spec)))
        return 1;
    if (!small && is_deleted_item(f, s))
        return f->a->spec->incremental ? 0 : announce_deleted(f, s);
    int rc = small ? feed_file(f, NULL, i) : feed_opened(f, i);
    if (rc < 0 && is_deleted_item(f, s)) /* The next attempt goes on without it. */
        f->changed = false;
    if (rc == 0 && f->in_segment && !goes_on(f, i + 1))
        rc = feed_frame(f, TASK_SEGMENT_END, NULL, 0);
    return rc ? rc : set_gathering(f, small_inputs_has(f->small_inputs, i + 1));
}

/* The file of an item that needs no further run is not read. */
static int feed_input(struct feeder *f, uint32_t i)
{
    if (!f->a->journal.earlier || f->a->spec->each != EACH_FILE)
        return feed_segment(f, i);
    const struct item_key key = item_key_of_file(&f->splits[i]);
    const struct journal_entry *x = journal_claim(f->a->journal.earlier, &key);
    const bool saved = x && x->state != ITEM_FAILED;
    int rc = announce_item(f, &f->splits[i], saved ? TASK_ITEM_SAVED : TASK_ITEM_FOLLOWS);
    return rc || saved ? rc : feed_segment(f, i);
}

static int feed_all(struct feeder *f)
{
    struct bytes spec = f->a->rec.spec;
    int rc = feed_frame(f, TASK_SPEC, spec.p, spec.n);
    if (rc == 0 && spec_needs_headings(f->a->spec))
        rc = feed_frame(f, TASK_HEADINGS, f->a->headings.p, f->a->headings.n);
    if (rc == 0 && f->runs && spec_passes_header(f->a->spec))
        rc = feed_frame(f, TASK_HEADER, f->a->map_header.p, f->a->map_header.n);
    f->detects = f->n_splits && input_is_examined(f->a->spec);
    f->buf = g_malloc(FEED_CHUNK);
    f->small_inputs = small_inputs_create(f->a->spec);
    for (uint32_t i = 0; i < f->a->bounds.n && rc == 0; i++)
        rc = feed_frame(f, TASK_BOUND, f->a->bounds.keys[i].p, f->a->bounds.keys[i].n);
    for (uint32_t i = 0; i < f->n_splits && rc == 0 && !attempt_stopped(f->a); i++)
        rc = feed_input(f, i);
    g_free(TAKE(f->buf));
    g_free(TAKE(f->small_inputs));
    for (guint i = 0; f->runs && i < f->runs->len && rc == 0; i++) {
        const struct fetched_run *r = &g_array_index(f->runs, struct fetched_run, i);
        uint8_t p[TASK_RUN_BYTES];
        put_le64(p, r->off);
        put_le64(p + 8, r->bytes);
        put_le32(p + TASK_RUN_HEAD, TASK_FILE + r->file);
        rc = feed_frame(f, TASK_RUN, p, r->file ? sizeof p : TASK_RUN_HEAD);
    }
    if (rc == 0 && !attempt_stopped(f->a))
        rc = feed_frame(f, TASK_END, NULL, 0);
    return rc;
}

static void *feeder_main(void *arg)
{
    struct feeder *f = arg;
    sigset_t pipe_only;
    sigemptyset(&pipe_only);
    sigaddset(&pipe_only, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &pipe_only, NULL);
    volume_thread_cancel(&f->cancel);
    int rc = feed_all(f);
    f->error = f->stop ? 0 : MIN(rc, 0);
    enc_finish(&f->gathered);
    close(f->fd);
    volume_thread_cancel(NULL);
    return NULL;
}

int feeder_start(struct feeder *f)
{
    int rc = client_cancel_init(&f->cancel);
    if (rc == 0 && pthread_create(&f->thread, NULL, feeder_main, f) != 0) {
        client_cancel_finish(&f->cancel);
        rc = -ERR_NO_MEMORY;
    }
    if (rc < 0)
        close(f->fd);
    return rc;
}

void feeder_join(struct feeder *f)
{
    f->stop = true;
    client_cancel_fire(&f->cancel);
    pthread_join(f->thread, NULL);
    client_cancel_finish(&f->cancel);
}
