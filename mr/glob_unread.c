/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Refuses an input that leaves out data which the user may have meant.
 *
 * A directory that is an input means only the files in it. A user who has moved some into a subdirectory would get a part
 * of the result and take it for the whole, so this looks for data there. It stops at the first file that has any.
 */
#include "mr/glob_impl.h"

#include <errno.h>
#include <fnmatch.h>
#include <unistd.h>

#define DEPTH_MAX 32 /* what lies deeper is taken for data */

/* --- subdirectories --------------------------------------------------------------------------- */

/* A directory that is being searched. */
struct probe {
    struct walk *w;
    GHashTable **inputs; /* a set of w->out, made when it is first needed */
    const char *path;
    unsigned depth;
    int found; /* 1, 0 or a negative errno */
};

static bool is_gone(int no)
{
    return no == -ENOENT || no == -ESTALE || no == -ENOTDIR || no == -ELOOP;
}

static bool is_unread(const struct probe *p, const struct volume_location *at)
{
    const GArray *files = p->w->out;
    if (!S_ISREG(at->attr.mode) || !at->attr.size)
        return false;
    if (!*p->inputs) {
        *p->inputs = glob_file_set_create();
        for (guint i = 0; i < files->len; i++)
            g_hash_table_add(*p->inputs, &g_array_index(files, struct glob_file, i));
    }
    return !g_hash_table_contains(
        *p->inputs, &(struct glob_file){.ino = at->attr.ino, .snapshot = at->snapshot});
}

/* 1, 0 or a negative errno. A link to a directory is not followed, as by `**`. */
static int leads_to_data(const struct probe *p, const char *path)
{
    struct volume_location target;
    const int no = location_find(p->w->v, p->w->who, path, false, &target);
    if (no == 0)
        return is_unread(p, &target);
    return is_gone(no) ? 0 : no == -EACCES ? 1 : no;
}

static int holds_data(struct probe p, const struct volume_location *dir);

static bool look_at_entry(void *probe, const char *name, const struct volume_location *at)
{
    struct probe *p = probe;
    const uint32_t mode = at->attr.mode;
    g_autofree char *path = S_ISREG(mode) ? NULL : join(p->path, name);
    if (is_hidden(p->w, name, &at->attr))
        p->found = 0;
    else if (S_ISDIR(mode))
        p->found = holds_data((struct probe){p->w, p->inputs, path, p->depth + 1}, at);
    else
        p->found = S_ISLNK(mode) ? leads_to_data(p, path) : is_unread(p, at);
    return p->found == 0 && !is_late(p->w);
}

/* Where another pattern has searched, the user has chosen what to read. */
static bool is_exempt(const struct walk *w, const char *path, const struct volume_location *dir)
{
    return g_hash_table_contains(w->seen, path) || is_output(w, dir) ||
           strcmp(path, "/jobs") == 0 || g_str_has_suffix(path, "/lost+found");
}

/* 1, 0 or a negative errno. */
static int holds_data(struct probe p, const struct volume_location *dir)
{
    if (is_exempt(p.w, p.path, dir))
        return 0;
    if (p.depth == DEPTH_MAX)
        return 1;
    int no = location_access(p.w->v, dir, bytes_str(p.path), p.w->who, R_OK | X_OK);
    if (no == -EACCES)
        return dir->attr.entries > 0;
    if (no == 0)
        no = location_list(p.w->v, dir, p.w->who, look_at_entry, &p);
    return no < 0 && !is_gone(no) ? no : p.found;
}

static int refuse(struct walk *w, const struct place *sub)
{
    const int n = (int)(strrchr(sub->path, '/') - sub->path);
    return errmsg_set(
        w->msg, -ERR_CONFIG,
        "input: the files in %s would not be read (write %.*s/* to leave them out, or "
        "%s%.*s/** to read them)",
        sub->path, n, sub->path, sub->origin.way == WAY_LINK ? "add " : "",
        sub->origin.way == WAY_LINK ? INT_MAX : n, sub->path);
}

/* --- running totals --------------------------------------------------------------------------- */

struct result_probe {
    struct walk *w;
    const char *names; /* what the pattern matches there */
    bool deep;         /* it goes on into subdirectories */
};

static bool look_at_result(void *probe, const char *name, const struct volume_location *at)
{
    const struct result_probe *p = probe;
    const bool has_data = S_ISDIR(at->attr.mode) ? p->deep && at->attr.entries : at->attr.size > 0;
    const bool found = has_data && fnmatch(p->names, name, FNM_PERIOD) == 0;
    if (found)
        p->w->result_ns = at->attr.btime_ns;
    return !found && !is_late(p->w);
}

int glob_note_result(struct walk *w, const struct place *own)
{
    if (!w->q->rules.may_accumulate || w->result_ns || own->at.attr.ino == w->q->job_dir)
        return 0;
    if (S_ISREG(own->at.attr.mode)) {
        w->result_ns = own->at.attr.size ? own->at.attr.btime_ns : 0;
        return 0;
    }
    struct result_probe p = {w, NULL, own->n > 1};
    for (unsigned i = 0; i < own->n; i++) {
        if (own->states[i] + 1u == w->n_parts)
            p.names = w->parts[own->states[i]];
        else if (own->states[i] == w->n_parts && !w->stars)
            p.names = "*";
    }
    const int no = p.names ? location_list(w->v, &own->at, w->who, look_at_result, &p) : 0;
    return no < 0 && !is_gone(no) ? glob_fail(w, -no, own->path) : 0;
}

/* While files remain from which the result was made, reading it would count them twice. Once all are gone, it may be
 * the only copy of their sum, and only the user knows whether it is to be continued or replaced. */
static int refuse_to_forget(struct walk *w)
{
    return errmsg_set(w->msg, -ERR_CONFIG,
                      "input: %s leaves out the job's own output, and all its files are newer than "
                      "that (for a running total, add %s to input; otherwise remove it first, or "
                      "put it where the pattern does not match)",
                      w->forgetful, w->q->output);
}

/* --- both ------------------------------------------------------------------------------------- */

int glob_check_unread(struct walk *w)
{
    g_autoptr(GHashTable) inputs = NULL;
    if (w->forgetful && !w->of_output)
        return refuse_to_forget(w);
    for (guint i = 0; i < w->subdirectories->len; i++) {
        const struct place *sub = w->subdirectories->pdata[i];
        const int found = holds_data((struct probe){w, &inputs, sub->path}, &sub->at);
        if (found)
            return found < 0 ? glob_fail(w, -found, sub->path) : refuse(w, sub);
        if (is_late(w))
            return glob_too_late(w);
    }
    return 0;
}
