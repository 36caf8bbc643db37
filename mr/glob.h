/* SPDX-License-Identifier: Apache-2.0 */
/*
 * glob.h - the files that a spec's input patterns name, seen with the submitter's rights.
 *
 * `*`, `?` and `[...]` match within a path component (never a leading dot), `**` any number of
 * directories. A pattern without `*` that names a directory means the regular files in it. Each file
 * counts once, in the order of the patterns, then by name: files of a directory before those below
 * it. A component `.snap` leads to the snapshots of a directory, as in a mount; no wildcard matches it.
 * A directory `_temporary` is hidden like a name with a dot, and no wildcard enters the job's own output.
 * A symbolic link adds no file that is there already.
 *
 * Each directory is read once for a pattern, however many `**` it has, and nothing is kept of names
 * that do not match: the patterns and the names are other people's.
 */
#pragma once

#include "cluster/base/arena.h"
#include "cluster/base/err.h"
#include "mr/source.h"
#include "mr/spec/spec.h"

#define GLOB_FILES_MAX 1000000

struct glob_file {
    const char *path;
    uint64_t ino, data_version, size; /* as found: what a job pins */
    uint64_t appended_since;          /* as in struct volume_attr */
    /* Of large files, by mr/service/compressed_split.h: */
    bool members;    /* compressed so that it can be cut */
    bool compressed; /* by its contents, whatever its name says */
    bool container;  /* not text, so it stays whole (mr/base/container.h) */
    uint64_t snapshot; /* as in mr/source.h */
    const struct line_group *groups; /* up to `size` (mr/service/line_index.h); or NULL */
};

/* What the patterns come across and leave out on purpose. */
enum glob_skip {
    GLOB_SKIP_HIDDEN,    /* a name that would match if it were not hidden */
    GLOB_SKIP_DIRECTORY, /* where a pattern ends, or a link to one that `**` does not follow */
    GLOB_SKIP_LINK,      /* to a file that is not there */
    GLOB_SKIP_SPECIAL,   /* a device, FIFO or socket */
    GLOB_SKIP_PATTERN,   /* that matches no file, with `some_empty` */
    GLOB_SKIP_EMPTY,     /* a file without contents; it is listed, but gets no task */
    GLOB_SKIP_ALIAS,     /* a name that a symbolic link gives to a file of the input */
    GLOB_SKIP_OUTPUT,    /* the job's own, where a wildcard leads to it; not with `skips_own` */
    GLOB_REPEATED,       /* not left out: a further name of a file */
    GLOB_OWN_OUTPUT,     /* not left out: a file in `output` */
    GLOB_DELETED,        /* not found, but added by a resume (mr/finished_files.h) */
    GLOB_DROPPED,        /* not found by a resume, and unfinished */
    GLOB_SKIPS
};

/* Hears of each file and directory on which a search depends, also if it then fails. mask: the rights that the search
 * needs there, of R_OK and X_OK. */
struct glob_observer {
    void (*needs)(void *ctx, const struct volume_location *at, int mask);
    void *ctx;
};

/* What is no error, and what is read again. */
struct glob_rules {
    bool old;                   /* mr/rules.h */
    bool passes_subdirectories; /* that hold data, of a directory that is an input */
    bool passes_broken_links;
    bool reads_aliases; /* each name of a file has a result of its own */
    bool joins;         /* the first pattern and the others may have the same file */
    bool may_accumulate; /* its result could be meant as input of the next run */
};

/* again: it is an update or a resume, before which people move finished files away. */
struct glob_rules glob_rules_of(const struct spec *s, bool again);

struct glob_request {
    struct volume *volume; /* the base volume (mr/source.h) */
    const struct volume_caller *who;
    GPtrArray *patterns;
    uint64_t time_ms;
    bool some_empty; /* it is enough that one pattern matches a file */
    bool inexact;    /* for input_listing.h: files that keep moving are no error */
    const char *output; /* of the job; or NULL */
    fs_ino job_dir;     /* or 0 */
    bool skips_own;     /* these two directories are left out, and not counted */
    bool all_empty;     /* no pattern needs to match a file */
    struct glob_rules rules;
    struct glob_observer observer; /* or {0} */
};

/* A live directory that was listed, or a path that was looked up; for input_listing.h. */
struct glob_step {
    const char *path;
    fs_ino ino; /* 0: the path was not there */
    bool listed;
    uint64_t ctime_ns, entries; /* from before it was listed */
    uint64_t names, digest;     /* of all entries that were seen */
};

struct glob_listing {
    struct arena arena; /* of the paths */
    GArray *files;      /* of struct glob_file */
    GArray *steps;      /* of struct glob_step */
    uint64_t skipped[GLOB_SKIPS];
};

/* -ERR_CONFIG with a text that names the pattern or the path: it matches nothing, permission is
 * denied, a link is broken or leads out of the file system, a subdirectory or a running total would stay unread.
 * -ERR_TOO_BIG, with a text, too: it takes longer than time_ms. Other errors are the volume's. */
NODISCARD int glob_list(const struct glob_request *q, struct glob_listing *ret, struct errmsg *msg);
void glob_listing_finish(struct glob_listing *l);
/* The same as glob_list for the files alone. *ret: of struct glob_file, paths in the arena. */
NODISCARD int glob_inputs(const struct glob_request *q, struct arena *a, GArray *ret,
                          struct errmsg *msg);
/* A set of borrowed struct glob_file, in which all names of a file are equal. */
GHashTable *glob_file_set_create(void);
