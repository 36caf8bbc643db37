/* SPDX-License-Identifier: Apache-2.0 */
/* glob_impl.h - one search for the files of a request, as the parts of glob.h share it. */
#pragma once

#include <string.h>
#include "cluster/base/clock.h"
#include "mr/glob.h"
#include "mr/location.h"

/* Of several names of a file, the most direct one is kept, because links get other targets. */
enum way { WAY_DIRECT, WAY_BELOW_LINK, WAY_LINK };

struct origin {
    fs_ino dir; /* that has the name */
    enum way way;
};

/* A name that matches so far. */
struct place {
    struct walk *w;
    char *path;
    struct volume_location at; /* of a symbolic link itself */
    struct origin origin;
    bool in_output;
    bool into_output; /* it is a link that leads there */
    bool unnamed;     /* the pattern does not spell out its path */
    unsigned n;
    uint16_t states[]; /* ascending */
};

struct walk {
    struct volume *v;
    const struct volume_caller *who;
    struct arena *a;
    GArray *out, *steps;
    GArray *origins;           /* of struct origin, one for each of `out` */
    guint of_first;            /* so many files has the first pattern found */
    GPtrArray *subdirectories; /* of struct place: in directories that are inputs */
    GHashTable *seen; /* of the paths of files that were found, and directories that were listed */
    GHashTable *skipped; /* path -> enum glob_skip; another pattern may still find it */
    uint64_t until_ms;
    size_t bytes; /* of the paths that are held */
    struct errmsg *msg;
    const struct glob_request *q;
    fs_ino output;         /* 0: it is not there */
    uint64_t of_output;    /* files that were found there */
    const char *forgetful; /* a pattern that leaves out the result, and has only newer files */
    /* Of one pattern: */
    uint64_t result_ns;   /* when the result that it leaves out was made; 0: there is none */
    uint64_t oldest_ns;   /* since when the oldest of its files has been in place */
    bool in_output;       /* the directory that is being looked into */
    struct origin origin; /* these two are for its entries */
    bool unnamed;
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

/* Spark and Hadoop leave the files of failed attempts in _temporary. */
static inline bool is_hidden(const struct walk *w, const char *name, const struct volume_attr *attr)
{
    return *name == '.' ||
           (S_ISDIR(attr->mode) && !w->q->rules.old && strcmp(name, "_temporary") == 0);
}

static inline bool is_output(const struct walk *w, const struct volume_location *at)
{
    return w->output && !at->snapshot && at->attr.ino == w->output;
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

/* glob_repeats.c. After all patterns: removes the further names that symbolic links give to files with contents. Counts
 * them, and the further names that stay. */
void glob_settle_repeats(struct walk *w, uint64_t counts[GLOB_SKIPS]);

/* glob_unread.c. For a place that is left out as the job's own: sets w->result_ns if the pattern matches data there. */
NODISCARD int glob_note_result(struct walk *w, const struct place *own);
/* After all patterns: -ERR_CONFIG if they have left out what may be a running total, or data in w->subdirectories. */
NODISCARD int glob_check_unread(struct walk *w);
