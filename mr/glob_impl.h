/* SPDX-License-Identifier: Apache-2.0 */
/* glob_impl.h - one search for the files of a request, as the parts of glob.h share it. */
#pragma once

#include <string.h>
#include "cluster/base/clock.h"
#include "mr/glob.h"
#include "mr/location.h"

/* A name that matches so far. */
struct place {
    struct walk *w;
    char *path;
    struct volume_location at; /* of a symbolic link itself */
    bool in_output;
    unsigned n;
    uint16_t states[]; /* ascending */
};

struct walk {
    struct volume *v;
    const struct volume_caller *who;
    struct arena *a;
    GArray *out, *steps;
    GHashTable *seen; /* of the paths of files that were found, and directories that were listed */
    GHashTable *skipped; /* path -> enum glob_skip; another pattern may still find it */
    uint64_t until_ms;
    size_t bytes; /* of the paths that are held */
    struct errmsg *msg;
    const struct glob_request *q;
    fs_ino output;      /* 0: it is not there */
    uint64_t of_output; /* files that were found there */
    /* Of one pattern: */
    bool in_output; /* the directory that is being looked into */
    bool skipped_own;
    const char *pattern;
    char **parts;
    unsigned n_parts;
    bool stars;
    uint16_t *next; /* states that are being gathered */
    unsigned n_next;
    GPtrArray *todo; /* of struct place: directories, the next one last */
    char *hint;      /* the nearest name to one that is not there */
    size_t matched;
    bool has_data; /* not all of these files are empty */
    char *deeper;  /* a directory within one that is an input, or one that the pattern matches */
};

static inline bool is_late(const struct walk *w)
{
    return clock_mono_ms() >= w->until_ms;
}

static inline char *join(const char *dir, const char *name)
{
    return g_strconcat(strcmp(dir, "/") == 0 ? "" : dir, "/", name, NULL);
}

static inline bool is_wild(const char *part)
{
    return strpbrk(part, "*?[") != NULL;
}

static inline void observe(const struct walk *w, const struct volume_location *at, int mask)
{
    if (w->q->observer.needs)
        w->q->observer.needs(w->q->observer.ctx, at, mask);
}

/* As location_access, for something on which the result depends. */
static inline int need_access(const struct walk *w, const struct volume_location *at,
                              const char *path, int mask)
{
    observe(w, at, mask);
    return location_access(w->v, at, bytes_str(path), w->who, mask);
}

/* glob_errors.c. Each sets w->msg, and returns its code. no: a positive errno. */
int glob_fail(struct walk *w, int no, const char *path);
int glob_too_late(struct walk *w);
int glob_matches_none(struct walk *w);
int glob_matches_markers(struct walk *w);

/* glob_repeats.c. The names of files with contents, beyond the first of each. */
uint64_t glob_count_repeated(const GArray *files);
