/* SPDX-License-Identifier: Apache-2.0 */
/*
 * writers.h - which process has opened and written which file of a mount, and when.
 *
 * Both lists are ordered by time, so an unlock looks only at what happened since its grant. Times are of
 * clock_mono_ns. Not thread safe.
 */
#pragma once

#include <glib.h>
#include "fs/fuse/base/lineage.h"

struct open_file {
    uint64_t handle, ino;
    uint64_t opened_ns;
    uint32_t opener;
    uint32_t parent;        /* the opener's, as of the first lock; or NO_PROCESS */
    uint32_t closer;        /* of its last FLUSH; or NO_PROCESS */
    bool is_abandoned;      /* as in struct writer, of the opener */
    struct lineage lineage; /* of the opener, if it is among `mappable` */
    GList link;
};

/* What one process has written through one handle, and may not be stored. */
struct writer {
    uint64_t handle, ino;
    uint32_t process;
    uint32_t opener;    /* of the handle; or NO_PROCESS */
    bool is_abandoned;  /* its process has had an early reply, or was seen to end */
    uint64_t opened_ns; /* of the handle; 0: before a restart */
    uint64_t first_ns;  /* when its first write began, since the file last had nothing buffered */
    uint64_t last_ns;   /* when its last one ended */
    struct lineage lineage; /* as of its first write while the mount had locks */
    GList link;
};

struct writers {
    GHashTable *files;  /* a set of struct open_file, by handle */
    GQueue mappable;    /* those opened with O_RDWR while the mount had locks, newest first */
    GHashTable *by_key; /* a set of struct writer, by handle and process */
    GQueue by_time;     /* the same, the highest last_ns first */
};
void writers_init(struct writers *all);
void writers_finish(struct writers *all);

/* It is mappable if its lineage has been read. */
void writers_open(struct writers *all, const struct open_file *file);
/* The handle's writers stay. */
void writers_close(struct writers *all, uint64_t handle);
/* The process has no mappings any more, so the files that it has opened are not mappable. */
void writers_unmap(struct writers *all, uint32_t process);
bool writers_may_map(const struct writers *all, uint32_t process);
/* NULL: it was opened before a restart. */
struct open_file *writers_find_file(const struct writers *all, uint64_t handle);

/* Finds or adds the writer, and sets its last_ns to now. */
struct writer *writers_touch(struct writers *all, uint64_t ino, uint64_t handle, uint32_t process);
struct writer *writers_find(const struct writers *all, uint64_t handle, uint32_t process);
void writers_remove(struct writers *all, struct writer *w);
