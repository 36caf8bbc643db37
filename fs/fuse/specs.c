/* SPDX-License-Identifier: Apache-2.0 */
/* specs.c - which inode is which job's spec. */
#include "fs/fuse/daemon.h"
#include "fs/saved/records.h"

struct specs {
    pthread_mutex_t lock;
    GHashTable *all; /* a set of struct saved_spec */
};

struct specs *specs_create(struct saved *saved)
{
    struct specs *s = g_new(struct specs, 1);

    *s = (struct specs){.lock = PTHREAD_MUTEX_INITIALIZER,
                        .all = g_hash_table_new_full(ino_hash, g_int64_equal, saved_remove, NULL)};
    saved_inherit_set(saved, SAVED_SPEC, s->all);
    return s;
}

void specs_destroy(struct specs *s)
{
    if (s)
        g_hash_table_unref(s->all);
    g_free(s);
}

struct saved_spec_name spec_name_save(const struct daemon *d, const struct spec_name *name)
{
    struct saved_spec_name saved = {.dir = name->dir,
                                    .overlay = (uint64_t)(name->overlay - d->overlays)};

    g_strlcpy(saved.name, name->name, sizeof(saved.name));
    return saved;
}

bool spec_name_load(const struct daemon *d, const struct saved_spec_name *saved,
                    struct spec_name *ret)
{
    if (saved->overlay >= d->n_overlays)
        return false;
    *ret = (struct spec_name){.overlay = &d->overlays[saved->overlay], .dir = saved->dir};
    memcpy(ret->name, saved->name, FS_NAME_MAX);
    return true;
}

static const struct synth_overlay *watcher(struct daemon *d, fs_ino dir, const char *name)
{
    for (unsigned i = 0; i < d->n_overlays; i++) {
        const struct synth_overlay *o = &d->overlays[i];
        if (o->ops->watches && o->ops->watches(o->ctx, dir, name))
            return o;
    }
    return NULL;
}

void spec_remember(struct daemon *d, fs_ino dir, const char *name, fs_ino ino, unsigned lookups)
{
    const struct synth_overlay *o = watcher(d, dir, name);

    if (!o)
        return;
    struct spec_name named = {.overlay = o, .dir = dir};
    g_strlcpy(named.name, name, sizeof(named.name));
    struct saved_spec e = {.ino = ino, .lookups = lookups, .name = spec_name_save(d, &named)};
    pthread_mutex_lock(&d->specs->lock);
    const struct saved_spec *old = g_hash_table_lookup(d->specs->all, &ino);
    e.lookups += old ? old->lookups : 0;
    g_hash_table_add(d->specs->all, saved_add(d->saved, SAVED_SPEC, &e, sizeof(e)));
    pthread_mutex_unlock(&d->specs->lock);
}

bool spec_find(struct daemon *d, fs_ino ino, struct spec_name *ret)
{
    pthread_mutex_lock(&d->specs->lock);
    struct saved_spec *e = g_hash_table_lookup(d->specs->all, &ino);
    bool found = e && spec_name_load(d, &e->name, ret);
    pthread_mutex_unlock(&d->specs->lock);
    return found;
}

void spec_forget(struct daemon *d, fs_ino ino, uint64_t n)
{
    pthread_mutex_lock(&d->specs->lock);
    struct saved_spec *e = g_hash_table_lookup(d->specs->all, &ino);
    if (e && e->lookups > n)
        e->lookups -= n;
    else
        g_hash_table_remove(d->specs->all, &ino);
    pthread_mutex_unlock(&d->specs->lock);
}

bool spec_named(struct daemon *d, fs_ino dir, const char *name)
{
    return watcher(d, dir, name) != NULL;
}

void spec_renamed(struct daemon *d, fs_ino from_dir, const char *from, fs_ino dir, const char *name,
                  const struct volume_caller *who)
{
    const struct synth_overlay *o = watcher(d, dir, name);
    struct volume_attr a;

    if (!o || watcher(d, from_dir, from))
        return; /* not a spec's name, or it was one before: nothing new is submitted */
    if (volume_lookup(d->volume, dir, name, &a) < 0)
        return;
    spec_remember(d, dir, name, a.ino, 0);
    (void)o->ops->check(o->ctx, dir, name, a.ino, who); /* `settled` knows its result */
    o->ops->settled(o->ctx, dir, name, a.ino, who);
}
