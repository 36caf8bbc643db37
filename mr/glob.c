/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A pattern's components are the states of an automaton: a path is in state i if what follows it
 * must match from component i on. `**` keeps a path in its state, so one may be in several.
 */
#include "mr/glob_impl.h"

#include <errno.h>
#include <fnmatch.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/text/nearest.h"
#include "mr/base/hash.h"

#define PATH_MAX_   4095 /* no program can name a longer one */
#define PATHS_BYTES MIB(256)
#define HINTS_MAX   20000 /* so many names are compared to find the nearest one */

static size_t place_bytes(const struct place *p)
{
    return sizeof *p + p->n * sizeof p->states[0] + strlen(p->path);
}

static void free_place(void *place)
{
    struct place *p = place;
    if (!p)
        return;
    p->w->bytes -= place_bytes(p);
    g_free(p->path);
    g_free(p);
}

/* Takes over the path, and the states that were gathered. */
static struct place *make_place(struct walk *w, char *path, const struct volume_location *at)
{
    struct place *p = g_malloc(sizeof *p + w->n_next * sizeof p->states[0]);
    *p = (struct place){.w = w, .path = path, .at = *at, .origin = w->origin, .in_output = w->in_output, .unnamed = w->unnamed, .n = w->n_next};
    memcpy(p->states, w->next, w->n_next * sizeof p->states[0]);
    w->n_next = 0;
    w->bytes += place_bytes(p);
    return p;
}

/* Takes over the path. */
static void skip(struct walk *w, char *path, enum glob_skip why)
{
    w->bytes += strlen(path);
    g_hash_table_insert(w->skipped, path, GUINT_TO_POINTER(why));
}

/* --- matching --------------------------------------------------------------------------------- */

/* `[[]` only spells a bracket. */
static bool is_spelled_out(const char *part)
{
    for (const char *p = part; (p = strpbrk(p, "*?[")); p += 3)
        if (*p != '[' || !p[1] || p[2] != ']')
            return false;
    return true;
}

static void add_state(struct walk *w, unsigned state)
{
    for (unsigned i = w->n_next; i-- > 0 && w->next[i] >= state;)
        if (w->next[i] == state)
            return;
    w->next[w->n_next++] = (uint16_t)state;
    if (state < w->n_parts && strcmp(w->parts[state], "**") == 0) /* it may match nothing */
        add_state(w, state + 1);
}

/* The place that `name` in this directory is; NULL: it does not match. Sets *ret_link for a symbolic
 * link that `**` does not follow. */
static struct place *match(struct walk *w, const struct place *dir, const char *name,
                           const struct volume_location *at, bool *ret_link)
{
    const struct volume_attr *attr = &at->attr;
    const bool hides = is_hidden(w, name, attr);
    bool hidden = false;
    for (unsigned i = 0; i < dir->n && dir->states[i] < w->n_parts; i++) {
        unsigned s = dir->states[i];
        const char *part = w->parts[s];
        if (strcmp(part, "**") == 0) {
            if (!hides && S_ISDIR(attr->mode))
                add_state(w, s);
            hidden |= hides && S_ISDIR(attr->mode);
            *ret_link |= !hides && S_ISLNK(attr->mode);
        } else if (hides && is_wild(part) && part[*part == '\\'] != *name) {
            hidden |= fnmatch(part, name, 0) == 0 && (s + 1 == w->n_parts || S_ISDIR(attr->mode));
        } else if (is_wild(part) ? fnmatch(part, name, FNM_PERIOD) == 0 : strcmp(part, name) == 0) {
            add_state(w, s + 1);
        }
    }
    if (w->n_next)
        return make_place(w, join(dir->path, name), at);
    if (hidden)
        skip(w, join(dir->path, name), GLOB_SKIP_HIDDEN);
    return NULL;
}

static bool is_end(const struct walk *w, const struct place *p)
{
    return p->n && p->states[p->n - 1] == w->n_parts;
}

/* --- listing ---------------------------------------------------------------------------------- */

struct listing {
    struct walk *w;
    const struct place *dir;
    bool all;         /* a directory that is an input itself */
    GPtrArray *found; /* of struct place */
    struct glob_step step;
};

/* Gets each name with its attributes: to look files up by their paths would take several requests
 * for each. */
static bool take(void *arg, const char *name, const struct volume_location *at)
{
    struct listing *l = arg;
    struct place *p = NULL;
    const bool hidden = is_hidden(l->w, name, &at->attr);
    bool link = false;
    l->step.names++;
    l->step.digest +=
        hash_mix(mr_hash((const uint8_t *)name, strlen(name)), at->attr.ino ^ MR_HASH_A);
    if (!l->all)
        p = match(l->w, l->dir, name, at, &link);
    else if (hidden)
        skip(l->w, join(l->dir->path, name), GLOB_SKIP_HIDDEN);
    if (!p && (link || (l->all && !hidden))) /* in no state: it is only looked at */
        p = make_place(l->w, join(l->dir->path, name), at);
    if (p)
        g_ptr_array_add(l->found, p);
    return l->w->bytes <= PATHS_BYTES && !is_late(l->w);
}

static int by_path(gconstpointer a, gconstpointer b)
{
    return strcmp((*(struct place *const *)a)->path, (*(struct place *const *)b)->path);
}

static bool can_change(const struct walk *w, const struct volume_location *at)
{
    return !volume_snapshot(w->v) && !at->snapshot && !at->snapdir;
}

/* Of struct place. */
static int list(struct walk *w, const struct place *dir, bool all, GPtrArray **ret)
{
    int denied = need_access(w, &dir->at, dir->path, R_OK | X_OK);
    if (denied)
        return glob_fail(w, -denied, dir->path);
    struct listing l = {w, dir, all, g_ptr_array_new_with_free_func(free_place),
                        .step = {.path = arena_strdup(w->a, dir->path),
                                 .ino = dir->at.attr.ino,
                                 .listed = true,
                                 .ctime_ns = dir->at.attr.ctime_ns,
                                 .entries = dir->at.attr.entries}};
    int no = location_list(w->v, &dir->at, w->who, take, &l), rc = 0;
    if (no < 0)
        rc = glob_fail(w, -no, dir->path);
    else if (w->bytes > PATHS_BYTES)
        rc = errmsg_set(w->msg, -ERR_CONFIG, "input: %s matches too many files", w->pattern);
    else if (is_late(w))
        rc = glob_too_late(w);
    if (rc < 0) {
        g_ptr_array_unref(l.found);
        return rc;
    }
    w->bytes += sizeof l.step + strlen(dir->path);
    if (can_change(w, &dir->at))
        g_array_append_val(w->steps, l.step);
    g_hash_table_add(w->seen, (gpointer)(uintptr_t)l.step.path);
    g_ptr_array_sort(l.found, by_path);
    *ret = l.found;
    return 0;
}

static bool take_hint(void *arg, const char *name, const struct volume_location *at UNUSED)
{
    GPtrArray *names = arg;
    g_ptr_array_add(names, g_strdup(name));
    return names->len < HINTS_MAX;
}

static void note_hint(struct walk *w, const struct place *dir, const char *part)
{
    if (w->hint || location_access(w->v, &dir->at, bytes_str(dir->path), w->who, R_OK) < 0)
        return;
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    int no = location_list(w->v, &dir->at, w->who, take_hint, names);
    g_ptr_array_add(names, NULL);
    const char *near = no < 0 ? NULL : nearest_name(part, (const char *const *)names->pdata);
    if (near) {
        observe(w, &dir->at, R_OK);
        w->hint = join(dir->path, near);
    }
    g_ptr_array_unref(names);
}

/* --- walking ---------------------------------------------------------------------------------- */

/* A log that is appended to stays the same input. Any other change may have brought new data here, as a rename does. */
static uint64_t in_place_since(const struct volume_attr *attr)
{
    return attr->ctime_ns == attr->mtime_ns && !attr->emptied ? attr->btime_ns : attr->ctime_ns;
}

static int add_file(struct walk *w, const struct place *p)
{
    const char *path = p->path;
    const struct volume_location *at = &p->at;
    const struct volume_attr *attr = &at->attr;
    w->matched++;
    w->has_data |= attr->size > 0;
    if (attr->size)
        w->oldest_ns = MIN(w->oldest_ns, in_place_since(attr));
    if (g_hash_table_contains(w->seen, path))
        return 0;
    int denied = need_access(w, at, path, R_OK);
    if (denied)
        return glob_fail(w, -denied, path);
    if (w->out->len >= GLOB_FILES_MAX)
        return errmsg_set(w->msg, -ERR_CONFIG, "input: more than %d files", GLOB_FILES_MAX);
    struct glob_file f = {arena_strdup(w->a, path), attr->ino,
                          attr->data_version,       attr->size,
                          attr->appended_since,     .snapshot = at->snapshot};
    w->bytes += strlen(path);
    g_hash_table_add(w->seen, (gpointer)(uintptr_t)f.path);
    g_array_append_val(w->out, f);
    g_array_append_val(w->origins, p->origin);
    w->of_output += w->in_output || p->into_output;
    return 0;
}

/* True if nobody can read the link: its target is missing from a directory of this file system. An
 * absolute target, or a way through the parent of the root, means something else on each machine. */
static bool is_broken(const struct walk *w, const char *link, const char *target)
{
    struct volume_location at;
    g_autofree char *dir = g_path_get_dirname(link), *path = join(dir, target);
    g_autofree char *parent = g_path_get_dirname(path);
    g_autofree char *mounted = g_canonicalize_filename(path + 1, "/ mount");
    return *target != '/' && g_str_has_prefix(mounted, "/ mount/") &&
           location_find(w->v, w->who, parent, false, &at) == 0 &&
           location_find(w->v, w->who, path, true, &at) == -ENOENT;
}

static void pass_through(void *place, const struct volume_location *dir)
{
    struct place *link = place;
    link->into_output |= !link->w->q->rules.old && is_output(link->w, dir);
    observe(link->w, dir, X_OK);
}

/* Makes p->at.attr what a symbolic link leads to. 1: that is there; 0: it is not, or has just gone. */
static int follow(struct walk *w, struct place *p)
{
    char target[FS_SYMLINK_MAX + 1];
    if (strlen(p->path) > PATH_MAX_)
        return errmsg_set(w->msg, -ERR_CONFIG, "input: %s matches a path of more than %d bytes",
                          w->pattern, PATH_MAX_);
    if (S_ISLNK(p->at.attr.mode))
        p->origin.way = WAY_LINK;
    int no = S_ISLNK(p->at.attr.mode) ? location_follow(w->v, w->who, p->path, pass_through, p, &p->at) : 0;
    if (no != -ENOENT)
        return no < 0 ? glob_fail(w, -no, p->path) : 1;
    no = location_readlink(w->v, &p->at, target);
    if (no < 0)
        return no == -ENOENT || no == -ESTALE ? 0 : glob_fail(w, -no, p->path);
    if (!is_broken(w, p->path, target))
        return errmsg_set(w->msg, -ERR_CONFIG,
                          "input: %s is a symbolic link to %s, which jobs cannot find: they see "
                          "nothing above the mount point (make it relative: ln -sr)",
                          p->path, target);
    if (!w->q->rules.passes_broken_links && !p->into_output)
        return errmsg_set(w->msg, -ERR_CONFIG,
                          "input: %s is a symbolic link to %s, which is not there (repair or remove "
                          "the link, or write skip-bad: 1)",
                          p->path, target);
    skip(w, g_strdup(p->path), GLOB_SKIP_LINK);
    return 0;
}

/* True if it is the job's own, and not to be read. */
static bool leave_out(struct walk *w, const struct place *p)
{
    const bool output = !p->in_output && (p->into_output || is_output(w, &p->at));
    if (!output && p->at.attr.ino != w->q->job_dir)
        return false;
    if (!w->q->skips_own && (!p->unnamed || w->q->rules.old))
        return false;
    if (output && !w->q->skips_own)
        skip(w, g_strdup(p->path), GLOB_SKIP_OUTPUT);
    w->skipped_own = true;
    return true;
}

/* Handles a name where the pattern ends. 1: it is a directory that is skipped. */
static int add_entry(struct walk *w, const struct place *p)
{
    if (leave_out(w, p))
        return S_ISREG(p->at.attr.mode) ? glob_note_result(w, p) : 0;
    if (S_ISREG(p->at.attr.mode))
        return add_file(w, p);
    skip(w, g_strdup(p->path), S_ISDIR(p->at.attr.mode) ? GLOB_SKIP_DIRECTORY : GLOB_SKIP_SPECIAL);
    if (S_ISDIR(p->at.attr.mode) && !w->deeper && !strstr(w->pattern, "**"))
        w->deeper = g_strdup(p->path);
    return S_ISDIR(p->at.attr.mode);
}

static int add_directory(struct walk *w, const struct place *dir)
{
    GPtrArray *all;
    w->unnamed = true;
    int rc = list(w, dir, true, &all);
    if (rc < 0)
        return rc;
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): glob_fail() is below 0, list() sets all */
    for (guint i = 0; i < all->len && rc >= 0; i++) {
        rc = follow(w, all->pdata[i]);
        if (rc > 0)
            rc = add_entry(w, all->pdata[i]);
        if (rc > 0 && !w->q->rules.passes_subdirectories)
            g_ptr_array_add(w->subdirectories, TAKE(all->pdata[i]));
    }
    g_ptr_array_unref(all);
    return MIN(rc, 0);
}

/* A link that `**` does not follow may hide a directory. Wherever it leads, it is no error. */
static void pass_link(struct walk *w, struct place *p)
{
    if (location_find(w->v, w->who, p->path, false, &p->at) < 0)
        skip(w, g_strdup(p->path), GLOB_SKIP_LINK);
    else if (S_ISDIR(p->at.attr.mode) && !leave_out(w, p))
        skip(w, g_strdup(p->path), GLOB_SKIP_DIRECTORY);
}

/* Handles a name that matches so far, and takes p over. */
static int arrive(struct walk *w, struct place *p)
{
    int rc = p->n ? follow(w, p) : 0;
    bool enters = rc > 0 && S_ISDIR(p->at.attr.mode);
    if (!p->n)
        pass_link(w, p);
    else if (rc > 0 && is_end(w, p) && (!enters || (w->stars && p->n == 1)))
        rc = add_entry(w, p);
    if (enters)
        g_ptr_array_add(w->todo, p);
    else
        free_place(p);
    return MIN(rc, 0);
}

/* Looks up a component without wildcards: the directory need not be readable. */
static int enter(struct walk *w, const struct place *dir)
{
    const char *part = w->parts[dir->states[0]];
    struct volume_location at = {0};
    int denied = need_access(w, &dir->at, dir->path, X_OK);
    if (denied)
        return glob_fail(w, -denied, dir->path);
    char *path = join(dir->path, part);
    int no = location_find(w->v, w->who, path, true, &at), rc = 0;
    struct glob_step step = {.path = arena_strdup(w->a, path), .ino = at.attr.ino};
    w->bytes += sizeof step + strlen(path);
    if (can_change(w, &dir->at))
        g_array_append_val(w->steps, step);
    if (no == 0) {
        add_state(w, dir->states[0] + 1u);
        return arrive(w, make_place(w, path, &at));
    }
    if (no == -ENOENT)
        note_hint(w, dir, part);
    else
        rc = glob_fail(w, -no, path);
    g_free(path);
    return rc;
}

static int search(struct walk *w, const struct place *dir)
{
    GPtrArray *found;
    int rc = list(w, dir, false, &found);
    if (rc < 0)
        return rc;
    guint first = w->todo->len;
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): glob_fail() is below 0, list() sets found */
    for (guint i = 0; i < found->len && rc == 0; i++)
        rc = arrive(w, TAKE(found->pdata[i]));
    for (guint last = w->todo->len; first + 1 < last; first++) { /* the next one is the last */
        void *p = w->todo->pdata[first];
        w->todo->pdata[first] = w->todo->pdata[--last];
        w->todo->pdata[last] = p;
    }
    g_ptr_array_unref(found);
    return rc;
}

/* A refused spec leaves an empty, private directory, which must not fail the searches of other jobs. */
static bool is_refused_job(const struct walk *w, const struct place *dir)
{
    return dir->at.attr.entries == 0 && fnmatch("/jobs/*", dir->path, FNM_PATHNAME) == 0 &&
           location_access(w->v, &dir->at, bytes_str(dir->path), w->who, R_OK) == -EACCES;
}

/* Looks into a directory from the list `todo`. */
static int look_into(struct walk *w, const struct place *dir)
{
    int rc = 0;
    if (leave_out(w, dir))
        return glob_note_result(w, dir);
    if (is_refused_job(w, dir))
        return 0;
    w->in_output = dir->in_output || dir->into_output || is_output(w, &dir->at);
    w->origin = (struct origin){dir->at.attr.ino, MIN(dir->origin.way, WAY_BELOW_LINK)};
    if (is_end(w, dir) && !w->stars)
        rc = add_directory(w, dir);
    if (rc < 0 || dir->states[0] == w->n_parts)
        return rc;
    w->unnamed = dir->unnamed || dir->n > 1 || !is_spelled_out(w->parts[dir->states[0]]);
    return dir->n > 1 || is_wild(w->parts[dir->states[0]]) ? search(w, dir) : enter(w, dir);
}

/* Empty components (doubled slashes) do not count, and `**` after `**` adds nothing. At the end `**` means
 * all files below. */
static char **split(const char *pattern)
{
    char **all = g_strsplit(pattern, "/", -1);
    unsigned n = 0;
    for (char **p = all; *p; p++) {
        if (!**p || (n && strcmp(*p, "**") == 0 && strcmp(all[n - 1], "**") == 0))
            g_free(*p);
        else
            all[n++] = *p;
    }
    if (n && strcmp(all[n - 1], "**") == 0) {
        all = g_renew(char *, all, n + 2);
        all[n++] = g_strdup("*");
    }
    all[n] = NULL;
    return all;
}

static int walk(struct walk *w, const struct volume_attr *root)
{
    int rc = 0;
    add_state(w, 0);
    g_ptr_array_add(w->todo, make_place(w, g_strdup("/"), &(struct volume_location){*root}));
    while (w->todo->len && rc == 0) {
        struct place *p = g_ptr_array_steal_index(w->todo, w->todo->len - 1);
        rc = is_late(w) ? glob_too_late(w) : look_into(w, p);
        free_place(p);
    }
    g_ptr_array_set_size(w->todo, 0);
    return rc;
}

static int expand(struct walk *w, const char *pattern, const struct volume_attr *root)
{
    w->pattern = pattern;
    w->stars = strchr(pattern, '*') != NULL;
    w->matched = 0;
    w->result_ns = 0;
    w->oldest_ns = UINT64_MAX;
    w->has_data = w->in_output = w->unnamed = w->skipped_own = false;
    w->origin = (struct origin){0};
    g_free(TAKE(w->hint));
    g_free(TAKE(w->deeper));
    if (strlen(pattern) > PATH_MAX_)
        return errmsg_set(w->msg, -ERR_CONFIG, "input: a pattern of more than %d bytes", PATH_MAX_);
    w->parts = split(pattern);
    w->n_parts = g_strv_length(w->parts);
    w->next = g_new(uint16_t, w->n_parts + 1);
    int rc = walk(w, root);
    g_free(w->next);
    g_strfreev(w->parts);
    return rc;
}

/* The text of a doubt stays in w->msg, for a later pattern may remove it. */
static int expand_all(struct walk *w, const struct glob_request *q, uint64_t *ret_empty)
{
    struct volume_attr root, output;
    g_autofree char *unread = NULL; /* a directory beside nothing but empty files */
    int rc = volume_getattr(w->v, FS_ROOT, &root);
    if (rc < 0)
        return glob_fail(w, -rc, "/");
    rc = q->output ? volume_resolve(w->v, w->who, q->output, false, &output) : -ENOENT;
    if (rc < 0 && rc != -ENOENT && rc != -EACCES && rc != -ENOTDIR && rc != -ELOOP &&
        rc != -ENAMETOOLONG)
        return glob_fail(w, -rc, q->output);
    w->output = rc == 0 ? output.ino : 0;
    for (guint i = 0; i < q->patterns->len; i++) {
        rc = expand(w, q->patterns->pdata[i], &root);
        if (rc < 0)
            return rc;
        if (w->result_ns && w->oldest_ns > w->result_ns)
            w->forgetful = w->pattern;
        if (i == 0)
            w->of_first = w->out->len;
        if (q->all_empty) {
            *ret_empty += !w->matched;
            continue;
        }
        if (!w->matched && (!q->some_empty || ++*ret_empty == q->patterns->len))
            return glob_matches_none(w);
        if (unread && g_hash_table_contains(w->seen, unread))
            g_free(TAKE(unread));
        if (!unread && w->matched && !w->has_data && w->deeper &&
            !g_hash_table_contains(w->seen, w->deeper)) {
            (void)glob_matches_markers(w);
            unread = TAKE(w->deeper);
        }
    }
    return unread ? -ERR_CONFIG : glob_check_unread(w);
}

static void count_skipped(const struct walk *w, uint64_t counts[GLOB_SKIPS])
{
    GHashTableIter it;
    gpointer path, why;
    for (guint i = 0; i < w->out->len; i++)
        counts[GLOB_SKIP_EMPTY] += g_array_index(w->out, struct glob_file, i).size == 0;
    counts[GLOB_OWN_OUTPUT] = w->of_output;
    g_hash_table_iter_init(&it, w->skipped);
    while (g_hash_table_iter_next(&it, &path, &why))
        counts[GPOINTER_TO_UINT(why)] += !g_hash_table_contains(w->seen, path);
}

/* A script can use $MR_OUT unseen. Without a reduce, nothing adds up what it makes of two names. */
static bool has_result_for_each_name(const struct spec *s)
{
    return s->each == EACH_FILE ||
           (!s->pack && spec_runs(&s->map) && spec_has_out_dir(s) &&
            (strstr(s->map.text, "MR_OUT") || (s->files->len && !s->reduce.text)));
}

struct glob_rules glob_rules_of(const struct spec *s, bool again)
{
    if (s->old_rules)
        return (struct glob_rules){true, true, true, true};
    return (struct glob_rules){.passes_subdirectories = again,
                               .passes_broken_links = again || s->skip_bad,
                               .reads_aliases = has_result_for_each_name(s),
                               .joins = s->reduce.builtin == BUILTIN_JOIN,
                               .may_accumulate = !again && !s->incremental && !s->each};
}

int glob_list(const struct glob_request *q, struct glob_listing *ret, struct errmsg *msg)
{
    struct glob_listing l = {.files = g_array_new(FALSE, FALSE, sizeof(struct glob_file)),
                             .steps = g_array_new(FALSE, FALSE, sizeof(struct glob_step))};
    struct walk w = {
        .v = q->volume,
        .who = q->who,
        .a = &l.arena,
        .out = l.files,
        .steps = l.steps,
        .origins = g_array_new(FALSE, FALSE, sizeof(struct origin)),
        .subdirectories = g_ptr_array_new_with_free_func(free_place),
        .seen = g_hash_table_new(g_str_hash, g_str_equal),
        .skipped = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL),
        .until_ms = clock_mono_ms() + q->time_ms,
        .msg = msg,
        .q = q,
        .todo = g_ptr_array_new_with_free_func(free_place),
    };
    int rc = expand_all(&w, q, &l.skipped[GLOB_SKIP_PATTERN]);
    glob_settle_repeats(&w, l.skipped);
    count_skipped(&w, l.skipped);
    g_array_unref(w.origins);
    g_ptr_array_unref(w.subdirectories);
    g_free(w.hint);
    g_free(w.deeper);
    g_ptr_array_unref(w.todo);
    g_hash_table_unref(w.seen);
    g_hash_table_unref(w.skipped);
    if (rc < 0)
        glob_listing_finish(&l);
    else
        *ret = l;
    return rc;
}

void glob_listing_finish(struct glob_listing *l)
{
    if (!l->files)
        return;
    g_array_unref(TAKE(l->files));
    g_array_unref(TAKE(l->steps));
    arena_finish(&l->arena);
}

int glob_inputs(const struct glob_request *q, struct arena *a, GArray *ret, struct errmsg *msg)
{
    struct glob_listing l;
    int rc = glob_list(q, &l, msg);
    if (rc < 0)
        return rc;
    for (guint i = 0; i < l.files->len; i++) {
        struct glob_file f = g_array_index(l.files, struct glob_file, i);
        f.path = arena_strdup(a, f.path);
        g_array_append_val(ret, f);
    }
    glob_listing_finish(&l);
    return 0;
}
