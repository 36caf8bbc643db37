/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/lost_files.h"

#include <inttypes.h>
#include "cluster/base/clock.h"
#include "cluster/base/proto/counters.h"
#include "cluster/base/text/key_text.h"
#include "cluster/client/query.h"
#include "cluster/client/snapshots.h"
#include "cluster/ctl/ctl_survey.h"
#include "cluster/survey/health/finding.h"
#include "cluster/survey/health/health_pages.h"
#include "fs/salvage/damaged_files.h"

#define SEARCH_S    10 /* a monitoring system waits for the result */
#define ASK_MS      5000
#define FILES_MAX   100000
#define KIND        "lost-file"
#define SEARCH_MORE "raftfsctl --timeout 3600 health searches longer"

struct lost_files {
    struct damaged_files *files;
    GPtrArray *keys; /* as text: the first of those that are no blocks */
    size_t n_keys;
    /* While they are named: */
    struct snapshot_catalog *catalog;
    GArray *findings;
};

struct lost_files *lost_files_create(void)
{
    struct lost_files *l = g_new0(struct lost_files, 1);
    l->files = damaged_files_create();
    l->keys = g_ptr_array_new_with_free_func(g_free);
    return l;
}

void lost_files_destroy(struct lost_files *l)
{
    if (!l)
        return;
    damaged_files_destroy(l->files);
    g_ptr_array_unref(l->keys);
    g_free(l->catalog);
    g_free(l);
}

void lost_files_add(struct lost_files *l, struct bytes key, uint64_t snapshot)
{
    if (damaged_files_count(l->files) == FILES_MAX || damaged_files_add(l->files, key, snapshot) ||
        l->n_keys++ >= LOST_FILES_NAMED)
        return;
    GString *text = g_string_new(NULL);
    escape_key(text, key);
    g_string_append(text, snapshot ? " in a snapshot" : "");
    g_ptr_array_add(l->keys, g_string_free(text, FALSE));
}

/* --- naming ----------------------------------------------------------------------------------- */

static const char *name_of(const struct lost_files *l, const struct damaged_file *f,
                           struct arena *a)
{
    const struct snapshot_info *s = snapshot_by_number(l->catalog, f->snapshot);
    const bool is_listed = s && s->kind != SNAPSHOT_JOB;
    if (f->path && is_listed)
        return arena_printf(a, "/.snap/%s%s", s->name, f->path);
    const char *where = is_listed     ? arena_printf(a, " in snapshot %s", s->name)
                        : s           ? " in a job's snapshot"
                        : f->snapshot ? " in a snapshot"
                                      : "";
    if (f->path)
        return arena_printf(a, "%s%s", f->path, where);
    if (f->is_removed)
        return arena_printf(a, "a removed file%s%s", where,
                            f->snapshot ? "" : " that is still open or being freed");
    if (f->inode == 0)
        return arena_printf(a, "a file%s whose name was not found in time", where);
    return arena_printf(a, "inode %" PRIu64 "%s, whose name was not found in time", f->inode,
                        where);
}

static void on_file(void *ctx, const struct damaged_file *f)
{
    struct arena a CLEANUP(arena_finish) = {0};
    const struct lost_files *l = ctx;
    findings_add(l->findings, HEALTH_DEGRADED, KIND, 0,
                 "lost data in %s, first in the block at byte %" PRIu64,
                 printable_text(&a, bytes_str(name_of(l, f, &a))), f->offset);
}

void lost_files_judge(struct lost_files *l, struct client *c, uint64_t deadline_ms, GArray *ret)
{
    const size_t n = damaged_files_count(l->files);
    const size_t more = n - MIN(n, LOST_FILES_NAMED) + l->n_keys - l->keys->len;
    l->findings = ret;
    l->catalog = g_new0(struct snapshot_catalog, 1);
    (void)!snapshots_list(c, ASK_MS, NULL, l->catalog, NULL); /* else they stay nameless */
    damaged_files_name(l->files, c, LOST_FILES_NAMED, deadline_ms, on_file, l);
    for (guint i = 0; i < l->keys->len; i++)
        findings_add(ret, HEALTH_DEGRADED, KIND, 0, "lost data in key %s",
                     (const char *)l->keys->pdata[i]);
    if (more > 0)
        findings_add(ret, HEALTH_DEGRADED, KIND "s", 0, "and %s%zu more",
                     n == FILES_MAX ? "at least " : "", more);
}

/* --- asking the nodes ------------------------------------------------------------------------- */

/* Returns how many keys it has added, or an error. */
static int64_t ask_replica(struct lost_files *l, struct client *c, uint32_t node, uint32_t gid,
                           uint64_t deadline_ms)
{
    g_autoptr(GByteArray) next = g_byte_array_new();
    int64_t found = 0;
    while (clock_mono_ms() < deadline_ms) {
        struct arena a CLEANUP(arena_finish) = {0};
        const struct msg_lost_list request = {gid, bytes_of(next->data, next->len)};
        struct msg_lost_keys piece = {0};
        int err = CLIENT_QUERY(c, node, ASK_MS, lost_list, &request, lost_keys, &a, &piece, NULL);
        if (err < 0)
            return err;
        for (uint32_t i = 0; i < piece.n_keys; i++)
            lost_files_add(l, piece.keys[i].key, piece.keys[i].snapshot);
        found += piece.n_keys;
        if (piece.next.n == 0)
            return found;
        g_byte_array_append(g_byte_array_set_size(next, 0), piece.next.p, (guint)piece.next.n);
    }
    return -ERR_TIMEOUT;
}

/* What one replica has lost, the others that it can reach have lost, too. So one answer is enough for a
 * group. False: the list may lack something. */
static bool ask_nodes(struct lost_files *l, struct client *c, unsigned survey_ms, uint64_t limit_ms)
{
    g_autofree struct answers *answers = g_new0(struct answers, 1);
    g_autoptr(GHashTable) done = g_hash_table_new(NULL, NULL);
    bool is_complete = true;
    answers_ask(c, survey_ms, answers);
    const uint64_t deadline_ms = clock_mono_ms() + limit_ms;
    for (const struct answer *a = answers->all; a < answers->all + answers->n; a++) {
        if (counter_value(&a->reply, COUNTER_values_lost, 0) == 0)
            continue;
        for (uint32_t i = 0; i < a->reply.n_groups; i++) {
            const uint32_t gid = a->reply.groups[i].gid;
            if (g_hash_table_contains(done, GUINT_TO_POINTER(gid)))
                continue;
            const int64_t found = ask_replica(l, c, a->node, gid, deadline_ms);
            is_complete &= found >= 0;
            if (found > 0)
                g_hash_table_add(done, GUINT_TO_POINTER(gid));
        }
    }
    answers_finish(answers);
    return is_complete;
}

void lost_files_explain(const struct ctl *ctl, struct client *c, GArray *findings)
{
    const uint64_t half_ms = UINT64_C(500) * (ctl->timeout_given ? ctl->timeout_s : SEARCH_S);
    guint at = 0;
    while (at < findings->len &&
           strcmp(g_array_index(findings, struct finding, at).kind, FINDING_DATA_LOST) != 0)
        at++;
    if (at == findings->len)
        return;
    struct lost_files *CLEANUP(lost_files_destroy) l = lost_files_create();
    /* This array has no clear function, because its elements move to `findings`. */
    g_autoptr(GArray) files = g_array_new(FALSE, FALSE, sizeof(struct finding));
    const bool is_complete = ask_nodes(l, c, ctl_survey_ms(ctl), half_ms);
    lost_files_judge(l, c, clock_mono_ms() + half_ms, files);
    if (!is_complete)
        findings_add(files, HEALTH_DEGRADED, KIND "s", 0,
                     "the search for these files was cut short; " SEARCH_MORE);
    g_array_insert_vals(findings, at + 1, files->data, files->len);
}
