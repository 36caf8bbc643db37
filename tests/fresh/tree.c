/* SPDX-License-Identifier: Apache-2.0 */
/* The tree as it should be: its files, their names and their paths. */
#include "tests/fresh/fresh.h"

#include <glib.h>
#include <string.h>

struct thing *thing_new(struct fresh *f, mode_t mode)
{
    for (unsigned i = 1; i < THINGS; i++) {
        struct thing *t = &f->things[i];
        if (t->st.st_nlink > 0)
            continue;
        *t = (struct thing){.st = {.st_mode = mode}};
        return t;
    }
    return NULL;
}

struct thing **there(struct place p)
{
    return &p.dir->names[p.name];
}

bool is_inside(const struct thing *dir, const struct thing *of)
{
    while (dir && dir != of)
        dir = dir->parent;
    return dir != NULL;
}

void place_put(struct place p, struct thing *t)
{
    ASSERT(!*there(p));
    *there(p) = t;
    t->st.st_nlink++;
    if (S_ISDIR(t->st.st_mode))
        t->parent = p.dir;
}

void place_drop(struct place p)
{
    struct thing *t = *there(p);

    *there(p) = NULL;
    t->st.st_nlink = S_ISDIR(t->st.st_mode) ? 0 : t->st.st_nlink - 1;
    t->st.st_ctim = (struct timespec){0};
    t->parent = NULL;
}

static void append_path(GString *s, const struct thing *dir)
{
    unsigned name = 0;

    if (!dir->parent)
        return;
    append_path(s, dir->parent);
    while (dir->parent->names[name] != dir)
        name++;
    g_string_append_printf(s, "/n%u", name);
}

char *path_of_dir(const struct fresh *f, unsigned mount, const struct thing *dir)
{
    GString *s = g_string_new(f->tops[mount]);

    append_path(s, dir);
    return g_string_free(s, FALSE);
}

char *path_of(const struct fresh *f, unsigned mount, struct place p)
{
    g_autofree char *dir = path_of_dir(f, mount, p.dir);

    return g_strdup_printf("%s/n%u", dir, p.name);
}

static bool is_empty(const struct thing *dir)
{
    for (unsigned i = 0; i < NAMES; i++)
        if (dir->names[i])
            return false;
    return true;
}

static bool has(enum want want, const struct thing *t)
{
    if (!t || want == WANTS_NOTHING)
        return !t && want == WANTS_NOTHING;
    mode_t mode = t->st.st_mode;
    switch (want) {
    case WANTS_FILE:
        return S_ISREG(mode);
    case WANTS_TEXT:
        return S_ISREG(mode) && t->st.st_size > 0;
    case WANTS_NO_DIR:
        return !S_ISDIR(mode);
    case WANTS_NO_SYMLINK:
        return !S_ISLNK(mode);
    case WANTS_DIR:
        return S_ISDIR(mode);
    case WANTS_EMPTY_DIR:
        return S_ISDIR(mode) && is_empty(t);
    case WANTS_LABEL:
        return t->label[0] != '\0';
    default:
        return true;
    }
}

bool place_find(struct fresh *f, enum want want, struct place *ret)
{
    const unsigned all = THINGS * NAMES;
    unsigned first = (unsigned)rng_below(&f->rng, all);

    for (unsigned i = 0; i < all; i++) {
        unsigned at = (first + i) % all;
        struct place p = {.dir = &f->things[at / NAMES], .name = at % NAMES};
        if (!S_ISDIR(p.dir->st.st_mode) || p.dir->st.st_nlink == 0 || !has(want, *there(p)))
            continue;
        *ret = p;
        return true;
    }
    return false;
}
