/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The progress, counters and failure of a running attempt, and its checks of disk space and
 * pinned inputs.
 */
#include "mr/service/worker/attempt_impl.h"

#include <stdio.h>
#include <sys/statvfs.h>
#include "cluster/activity/activity.h"
#include "cluster/base/clock.h"

#define DISK_LEFT_MIN MIB(256)

void attempt_touch(struct attempt *a)
{
    a->progress_ms = clock_mono_ms();
}

bool attempt_has_space(const struct attempt *a, uint64_t bytes)
{
    struct statvfs v;
    return statvfs(a->s->o.data, &v) < 0 ||
           (uint64_t)v.f_bavail * v.f_frsize >= DISK_LEFT_MIN + bytes;
}

/* The input of a later stage is newer than the job's snapshot. */
uint64_t attempt_snapshot_of(const struct attempt *a, const struct split_record *s, bool side)
{
    return s->snapshot ? s->snapshot : side || !a->spec->stage ? a->rec.snapshot : 0;
}

int attempt_snapshot_gone(const struct split_record *s, struct errmsg *msg)
{
    return errmsg_set(msg, -ERR_FAILED, "the snapshot that has %.*s was removed while the job ran",
                      (int)s->path.n, (const char *)s->path.p);
}

bool attempt_has_pinned(const struct split_record *s, const struct volume_attr *now)
{
    if (now->data_version == s->data_version)
        return now->size == s->size;
    if (!s->size) /* Any file begins with nothing, and appends to an empty one may not be recorded. */
        return true;
    return now->appended_since <= s->data_version && s->data_version < now->data_version &&
           now->size >= s->size;
}

void attempt_count(struct attempt *a, struct bytes name, uint64_t value, bool user)
{
    for (guint i = 0; i < a->counters->len; i++) {
        struct counter *c = &g_array_index(a->counters, struct counter, i);
        if (bytes_eq(c->name, name)) {
            c->value += value;
            return;
        }
    }
    if (user && a->counters->len >= COUNTERS_MAX) {
        attempt_count(a, bytes_str(DROPPED_COUNTER), 1, false);
        return;
    }
    struct counter c = {arena_copy(&a->arena, name), value};
    g_array_append_val(a->counters, c);
}

int attempt_failed(struct attempt *a, int rc, const char *fmt, ...)
{
    struct errmsg why; /* an argument may be a->msg itself */
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(why.text, sizeof why.text, fmt, ap);
    va_end(ap);
    a->msg = why;
    a->end.state = ATTEMPT_FAILED;
    return rc;
}

void attempt_count_io(const struct attempt *a, uint64_t read, uint64_t written)
{
    if (!a->s) /* raftfs-run has no service. */
        return;
    const struct activity_row add = {
        .uid = a->rec.uid, .command = attempt_job(a), .calls = 1, .read = read, .written = written};
    activity_count(a->s->o.activity, add);
}
