/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/reporter.h"

#include "cluster/activity/activity.h"
#include "cluster/base/periodic.h"
#include "cluster/client/activity_report.h"
#include "fs/fuse/base/caller_process.h"
#include "fs/guest/protocol.h"

#define SEND_MS  3000
#define FLUSH_MS 1000

static_assert(CALLER_NO_ID == ACTIVITY_NO_UID, "an unknown user is passed on as it is");

struct reporter {
    struct client *client;
    bool idmap, records;
    struct activity *activity;
    struct periodic thread;
    struct client_cancel cancel;
    uint64_t deadline_ns; /* of the thread that sends */
};

static _Thread_local struct caller_process caller; /* of this worker's request */

static int send_report(void *reporter, const struct msg_activity_report *m)
{
    struct reporter *p = reporter;

    return client_report_activity(p->client, m, p->deadline_ns, &p->cancel);
}

static unsigned report(void *reporter)
{
    struct reporter *p = reporter;

    p->deadline_ns = clock_deadline(SEND_MS);
    activity_report(p->activity, client_name(p->client));
    return ACTIVITY_INTERVAL_MS;
}

int reporter_create(const struct daemon *d, bool records, struct reporter **ret)
{
    struct reporter *p = g_new0(struct reporter, 1);
    int err = client_cancel_init(&p->cancel);

    if (err < 0) {
        g_free(p);
        return err;
    }
    p->client = d->client;
    p->idmap = d->idmap;
    p->records = records;
    p->activity = activity_create(send_report, p);
    err = periodic_start(&p->thread, report, p, ACTIVITY_INTERVAL_MS);
    if (err < 0)
        reporter_destroy(p);
    else
        *ret = p;
    return err;
}

void reporter_stop(struct reporter *p)
{
    if (!p)
        return;
    client_cancel_fire(&p->cancel);
    periodic_stop(&p->thread);
    client_cancel_reset(&p->cancel);
    p->deadline_ns = clock_deadline(FLUSH_MS);
    activity_flush(p->activity, client_name(p->client));
}

void reporter_destroy(struct reporter *p)
{
    if (!p)
        return;
    reporter_stop(p);
    activity_destroy(p->activity);
    client_cancel_finish(&p->cancel);
    g_free(p);
}

/* --- counting and recording --- */

static void count(struct reporter *p, struct activity_row add)
{
    add.uid = caller.uid;
    add.pid = caller.pid;
    add.command = bytes_str(caller.command);
    activity_count(p->activity, add);
}

void reporter_count_call(struct reporter *p, const struct fuse_in_header *h)
{
    if (!p || !opcode_is_call(h->opcode))
        return;
    caller = caller_process(h->pid, h->opcode);
    if (!p->idmap && !writes_cached_pages(h->opcode, h + 1))
        caller.uid = h->uid;
    count(p, (struct activity_row){.calls = 1});
}

void reporter_count_bytes(struct reporter *p, size_t read, size_t written)
{
    if (p)
        count(p, (struct activity_row){.read = read, .written = written});
}

static void record(struct reporter *p, struct removed_name r)
{
    r.uid = caller.uid;
    r.pid = caller.pid;
    r.command = bytes_str(caller.command);
    activity_record(p->activity, r);
}

static struct bytes path_of(const struct daemon *d, uint64_t parent, const char *name,
                            struct path_builder *b)
{
    path_builder_init(b);
    const bool whole = path_builder_prepend(b, name) && node_ids_prepend_path(d->nodes, parent, b);
    return path_builder_end(b, whole);
}

void reporter_removed(const struct request *r, enum removed_kind kind, fs_ino dir, const char *name)
{
    struct path_builder path;

    if (!r->d->reporter || !r->d->reporter->records)
        return;
    const struct removed_name what = {
        .kind = (uint8_t)kind, .dir = dir, .path = path_of(r->d, r->node, name, &path)};
    record(r->d->reporter, what);
}

void reporter_renamed(const struct request *r, fs_ino dir, const char *name, fs_ino new_dir,
                      const char *new_name, bool exchange)
{
    struct path_builder path, to;

    if (!r->d->reporter || !r->d->reporter->records)
        return;
    const struct removed_name what = {
        .kind = exchange ? REMOVED_EXCHANGED : REMOVED_RENAMED,
        .dir = dir,
        .path = path_of(r->d, r->node, name, &path),
        .to_dir = new_dir,
        .to = path_of(r->d, channel_nodes().new_parent, new_name, &to),
    };
    record(r->d->reporter, what);
}
