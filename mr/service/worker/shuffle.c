/* SPDX-License-Identifier: Apache-2.0 */
/* The reducer's side of the shuffle: makes the sections of all maps readable for the task. */
#include "mr/service/worker/attempt_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/base/spill.h"

#define FETCH_BYTES    MIB(1)
#define FETCH_TRIES    4
#define FETCH_PAUSE_MS 250 /* doubled each time */
#define ASK_MS         10000
#define IN_PLACE_MIN   KIB(64) /* Copying less costs no more than a descriptor. */

static int check_section(struct attempt *a, int fd, uint64_t off, uint64_t bytes)
{
    struct spill_reader r;
    int rc;
    spill_reader_init(&r, fd, off, bytes);
    while ((rc = attempt_stopped(a) ? -ERR_CANCELED : spill_check_next(&r)) > 0)
        attempt_touch(a);
    spill_reader_finish(&r);
    return rc;
}

/* Fetches a whole section and writes it at offset `at` of the file. *ret_local: our own disk
 * failed. */
static int fetch_section(struct attempt *a, uint32_t node, struct msg_fetch m, uint64_t at,
                         uint64_t *ret_bytes, bool *ret_local)
{
    uint64_t size = 1;
    for (m.off = 0; m.off < size;) {
        struct arena arena CLEANUP(arena_finish) = {0};
        struct enc own CLEANUP(enc_finish) = {0};
        struct buf *hold CLEANUP(buf_unref) = NULL;
        struct msg_fetch_reply r = {0};
        if (attempt_stopped(a))
            return -ERR_CANCELED;
        int rc = map_output_fetch(a->s, a->door, node, &m, ASK_MS, &arena, &own, &hold, &r);
        if (rc < 0)
            return rc;
        if (m.off && r.size != size)
            return -ERR_CORRUPT;
        size = r.size;
        if (r.data.n > size - m.off || (m.off < size && !r.data.n))
            return -ERR_CORRUPT;
        int no =
            attempt_has_space(a, 0) ? fd_write_all_at(a->file_fd, r.data, at + m.off) : -ENOSPC;
        if (no < 0) {
            *ret_local = true;
            return err_from_errno(-no);
        }
        m.off += r.data.n;
        a->bytes_in += r.data.n;
        attempt_touch(a);
    }
    *ret_bytes = m.off;
    return check_section(a, a->file_fd, at, m.off);
}

/* The reduces of a node take up to a 32nd of its descriptors. Up to three times job-slots may run. */
static unsigned map_files_max(const struct attempt *a)
{
    struct rlimit descriptors = {0};
    (void)getrlimit(RLIMIT_NOFILE, &descriptors);
    return (unsigned)MIN(descriptors.rlim_cur / 32 / 3 / MAX(a->s->o.slots, 1), TASK_MAP_FILES_MAX);
}

static bool copy_section(struct attempt *a, int fd, const struct spill_section *s, uint64_t at)
{
    off_t from = (off_t)s->off, to = (off_t)at, end = (off_t)(at + s->bytes);
    bool ok = true;
    while (ok && to < end) {
        ok = !attempt_stopped(a) && attempt_has_space(a, 0) &&
             copy_file_range(fd, &from, a->file_fd, &to, MIN((size_t)(end - to), FETCH_BYTES), 0) >
                 0;
        attempt_touch(a);
    }
    return ok && check_section(a, a->file_fd, at, s->bytes) == 0;
}

/* As fetch_section, from this node's own file. The task merges a large section where it lies. After any failure
 * fetch_section starts again, and finds the cause. */
static bool take_own_section(struct attempt *a, const struct msg_fetch *m, struct fetched_run *run)
{
    g_autofree char *path = spill_path(a->s, m->job, m->epoch, m->task, m->attempt);
    struct spill_index x = {0};
    int fd __attribute__((cleanup(close_fd))) = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    const bool exists = fd >= 0 && spill_index_read(fd, &x) == 0 && m->partition < x.partitions;
    const struct spill_section s = exists ? x.sections[m->partition] : (struct spill_section){0};
    spill_index_finish(&x);
    const bool stays = s.bytes >= IN_PLACE_MIN && a->n_map_files < map_files_max(a);
    if (!exists || !(stays ? check_section(a, fd, s.off, s.bytes) == 0 : copy_section(a, fd, &s, run->off)))
        return false;
    if (stays) {
        a->map_files[a->n_map_files++] = g_steal_fd(&fd);
        *run = (struct fetched_run){.off = s.off, .file = a->n_map_files};
    }
    a->bytes_in += s.bytes;
    run->bytes = s.bytes;
    return true;
}

void attempt_close_map_files(struct attempt *a)
{
    while (a->n_map_files > 0)
        close_fd(&a->map_files[--a->n_map_files]);
}

/* Tells the coordinator that this map's output cannot be fetched. If somebody else changes the
 * record first, the note is lost: the next reduce attempt that fails makes it again. */
static void shuffle_blame(struct attempt *a, struct state_task *map)
{
    struct state_task t;
    int rc =
        state_task(&a->state, &a->arena, attempt_job(a), a->epoch, TASK_MAP, map->rec.index, &t);
    if (rc < 0 || t.rec.winner != map->rec.winner)
        return;
    t.rec.blames++;
    struct state_task *one = &t;
    rc = state_put_tasks(&a->state, attempt_job(a), &a->rec, JOB_HEAD_RUN, &one, 1);
    if (rc == 0)
        service_log(a->s, LOG_WARN, "shuffle job=%s map=%u cannot be fetched", a->job,
                    map->rec.index);
}

/* run->off: the end of file_fd. */
static int fetch_map(struct attempt *a, struct state_task *map, struct fetched_run *run)
{
    const struct attempt_record *won = task_attempt(&map->rec, map->rec.winner);
    struct msg_fetch m = {
        .job = attempt_job(a),
        .epoch = a->epoch,
        .task = map->rec.index,
        .attempt = map->rec.winner,
        .partition = a->task,
        .len = (uint32_t)FETCH_BYTES,
    };
    if (won && won->node == a->s->o.node && take_own_section(a, &m, run))
        return 0;
    bool local = false;
    int rc = -ERR_NOT_FOUND;
    for (int i = 0, pause = FETCH_PAUSE_MS; won && i < FETCH_TRIES; i++, pause *= 2) {
        rc = fetch_section(a, won->node, m, run->off, &run->bytes, &local);
        if (rc == 0 || rc == -ERR_CANCELED || rc == -ERR_NOT_FOUND || rc == -ERR_CORRUPT || local)
            break;
        struct pollfd p = {a->cancel.fd, POLLIN, 0};
        poll(&p, 1, pause);
    }
    if (rc == 0 || attempt_stopped(a))
        return rc;
    if (local) {
        a->end.state = ATTEMPT_FAILED;
        return errmsg_set(&a->msg, rc, "writing fetched map output: %s", err_text(rc));
    }
    shuffle_blame(a, map);
    a->end.state = ATTEMPT_LOST;
    return errmsg_set(&a->msg, rc, "fetching the output of m-%05u from node %u: %s", map->rec.index,
                      won ? won->node : 0, err_text(rc));
}

int attempt_fetch(struct attempt *a, struct state_task *maps, uint32_t n, GArray *ret)
{
    uint64_t at = 0, total = 0;
    for (uint32_t i = 0; i < n; i++) {
        struct fetched_run r = {.off = at};
        int rc = fetch_map(a, &maps[i], &r);
        if (rc < 0)
            return rc;
        at += r.file ? 0 : r.bytes;
        total += r.bytes;
        g_array_append_val(ret, r);
    }
    a->bytes_total = total;
    attempt_count(a, bytes_str("raftfs\tshuffle-bytes"), total, false);
    return 0;
}

/* --- candidates of @top ----------------------------------------------------------------------- */

/* 0 or a negative errno. */
static int copy_output(struct attempt *a, const struct task_record *t, uint64_t at)
{
    struct volume_file *f;
    int no = volume_file_open(a->door->volume, t->out_ino, O_RDONLY, &a->who.reads, &f);
    if (no < 0)
        return no;
    uint8_t *buf = g_malloc(FETCH_BYTES);
    for (uint64_t off = 0; off < t->out_bytes && no == 0;) {
        int64_t k = volume_read(f, buf, MIN(FETCH_BYTES, t->out_bytes - off), off);
        if (k > 0)
            no = fd_write_all_at(a->file_fd, bytes_of(buf, (size_t)k), at + off);
        else
            no = k ? (int)k : -ENODATA;
        off += k > 0 ? (uint64_t)k : 0;
        attempt_touch(a);
    }
    g_free(buf);
    volume_file_close(f);
    return no;
}

int attempt_fetch_candidates(struct attempt *a, const struct state_task *reduces, GArray *ret)
{
    uint64_t at = 0;
    for (uint32_t i = 0; i < a->task; i++) {
        const struct task_record *t = &reduces[i].rec;
        const struct fetched_run r = {.off = at, .bytes = t->out_bytes};
        if (!t->winner)
            return errmsg_set(&a->msg, -ERR_NOT_FOUND, "r-%05u runs again", i);
        int no = copy_output(a, t, at);
        if (no < 0)
            return attempt_failed(a, err_from_errno(-no), "reading the output of r-%05u: %s", i,
                                  strerror(-no));
        at += r.bytes;
        g_array_append_val(ret, r);
    }
    a->bytes_in = a->bytes_total = at;
    return 0;
}
