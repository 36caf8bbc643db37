/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/spares.h"

static void spares_destroy(void *spares)
{
    struct spares *s = spares;
    for (unsigned i = 0; i < TARGETS; i++) {
        result_tree_destroy(s->published[i]);
        result_tree_destroy(s->replaced[i]);
    }
    g_free(s);
}

GHashTable *spares_table(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free, spares_destroy);
}

static const char *key_of(struct coord *c, struct bytes job)
{
    return arena_printf(&c->arena, "%.*s", (int)job.n, (const char *)job.p);
}

struct spares *spares_find(struct coord *c, const struct coord_job *j)
{
    struct spares *s = g_hash_table_lookup(c->spares, key_of(c, j->name));
    return s && s->coordinator == c->number && s->job_dir == j->rec.dir ? s : NULL;
}

void spares_begin(struct coord *c, const struct coord_job *j)
{
    const struct spares s = {c->number, j->rec.dir};
    if (j->spec->incremental && !spares_find(c, j))
        g_hash_table_insert(c->spares, g_strdup(key_of(c, j->name)), g_memdup2(&s, sizeof s));
}

void spares_forget(struct coord *c, struct bytes job)
{
    g_hash_table_remove(c->spares, key_of(c, job));
}

void spares_published(struct coord_job *j, enum result_target target, struct result_tree **tree)
{
    struct spares *s = j->spares;
    if (!s)
        return;
    result_tree_destroy(s->replaced[target]);
    s->replaced[target] = s->published[target];
    s->published[target] = *tree && (*tree)->sealed ? TAKE(*tree) : NULL;
}

bool spares_is_published(struct coord *c, struct coord_job *j, enum result_target target,
                         fs_ino dir)
{
    const struct result_tree *t = j->spares ? j->spares->published[target] : NULL;
    return t && t->top == dir && result_tree_is_intact(t, c, j);
}

/* Subdirectories pass on the group and the ACL that the top had when they were made, whatever it has now. */
static bool has_settings(const struct result_tree *t, const struct result_place *p)
{
    return t->settings && t->settings == result_dir_settings(p->v, t->top) &&
           t->settings == result_dir_settings(p->v, p->to->existing.ino);
}

struct result_tree *spares_take(struct coord *c, struct coord_job *j, enum result_target target,
                                const struct result_place *p, bool copies, fs_ino parent,
                                const char *name)
{
    struct result_tree *t = j->spares ? TAKE(j->spares->replaced[target]) : NULL;
    if (t && t->copies == copies && has_settings(t, p) && result_tree_is_intact(t, c, j) &&
        result_dir_take_back(p, t->top, parent, name))
        return t;
    result_tree_destroy(t);
    return NULL;
}

/* A result that a user has changed stays where that user can find it. */
fs_ino spares_other(struct coord *c, struct coord_job *j, enum result_target target)
{
    const enum result_target other = target == TARGET_OUT ? TARGET_OUTPUT : TARGET_OUT;
    const struct result_tree *t = j->spares ? j->spares->replaced[other] : NULL;
    return t && result_tree_is_intact(t, c, j) ? t->top : 0;
}

static bool holds(const struct result_tree *t, enum task_kind kind, uint32_t task, uint32_t attempt)
{
    const struct task_files *files = t ? result_files_task(t->files, kind, task) : NULL;
    return files && files->attempt == attempt;
}

bool spares_hold(const struct coord_job *j, enum task_kind kind, uint32_t task, uint32_t attempt)
{
    for (unsigned i = 0; j->spares && i < TARGETS; i++)
        if (holds(j->spares->published[i], kind, task, attempt) ||
            holds(j->spares->replaced[i], kind, task, attempt))
            return true;
    return false;
}
