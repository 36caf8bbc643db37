/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/status/quota_status.h"

#include <inttypes.h>
#include "fs/fuse/synth_text.h"
#include "fs/quota/quota.h"

static const char *state_of(const struct quota_report *r, struct quota_usage used,
                            const uint64_t limit[2])
{
    if (r->record.phase != QUOTA_READY)
        return "counting";
    bool full = (limit[LIMIT_BYTES] && used.bytes + QUOTA_UNIT > limit[LIMIT_BYTES]) ||
                (limit[LIMIT_FILES] && used.files >= limit[LIMIT_FILES]);
    return full ? "full" : "ok";
}

static void append_limit(GString *out, int width, uint64_t limit)
{
    if (limit)
        g_string_append_printf(out, " %*" PRIu64, width, limit);
    else
        g_string_append_printf(out, " %*s", width, "-");
}

/* limit: of bytes and of files. */
static void append_figures(GString *out, const struct quota_report *r, struct quota_usage used,
                           const uint64_t limit[2])
{
    g_string_append_printf(out, "%15" PRIu64, used.bytes);
    append_limit(out, 15, limit[LIMIT_BYTES]);
    g_string_append_printf(out, " %10" PRIu64, used.files);
    append_limit(out, 10, limit[LIMIT_FILES]);
    g_string_append_printf(out, "  %-8s  ", state_of(r, used, limit));
}

/* Owning a file in a directory gives no right to know its path. */
static void append_users(GString *out, const struct quota_report *r,
                         const struct volume_caller *only)
{
    for (guint i = 0; i < r->users->len; i++) {
        const struct quota_user *u = &g_array_index(r->users, struct quota_user, i);
        if (only && only->uid != u->uid)
            continue;
        append_figures(out, r, u->used, &r->record.limit[LIMIT_USER_BYTES]);
        g_string_append_printf(out, "uid %" PRIu32 " in ", u->uid);
        if (!only || only->uid == r->uid || r->public_path)
            synth_text_append_path(out, r->path);
        else
            g_string_append_printf(out, "#%" PRIu64, r->record.dir);
        g_string_append_c(out, '\n');
    }
}

void quota_status_text(struct volume *v, const struct volume_caller *only, GString *out)
{
    g_autoptr(GArray) all = NULL;
    bool partial;
    if (quota_list(v, NULL, &all, &partial)) {
        g_string_append(out, "the cluster does not answer, so the quotas cannot be listed\n");
        return;
    }
    g_string_append_printf(out, "%15s %15s %10s %10s  %-8s  %s\n", "BYTES", "LIMIT", "FILES",
                           "LIMIT", "STATE", "DIRECTORY");
    for (guint i = 0; i < all->len; i++) {
        const struct quota_report *r = &g_array_index(all, struct quota_report, i);
        if (!only || only->uid == r->uid) {
            append_figures(out, r, r->used, r->record.limit);
            synth_text_append_path(out, r->path);
            g_string_append_c(out, '\n');
        }
        append_users(out, r, only);
    }
    if (partial)
        g_string_append(out, "some groups do not answer; their files are not counted\n");
}
