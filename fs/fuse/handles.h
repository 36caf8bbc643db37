/* SPDX-License-Identifier: Apache-2.0 */
/*
 * handles.h - the kernel's open files: each is a file of the volume or of a snapshot, or a synthetic one.
 *
 * The kernel knows a handle by a number that is never reused, and that stays valid across a restart. A handle on a
 * spec (a *.job in /jobs) also remembers who opened it: the job will run as that caller. Not as who writes: with a
 * descriptor of their own anybody can have a setuid program write, or a daemon that keeps a log.
 *
 * Handles are counted: an operation that was answered early (request.c) may still be at work on one when its
 * RELEASE comes. Any worker may call.
 */
#pragma once

#include "fs/fuse/daemon.h"
#include "fs/saved/records.h"

struct handle {
    unsigned refs; /* handles.c */
    struct saved_handle *record;
    struct volume_file *file;
    struct volume *snapshot; /* that the file is in; or NULL */
    struct synth_handle *synth;
    bool is_spec;
    _Atomic bool checked_earlier; /* an earlier process has made the last check of the spec */
    struct read_order order;
    struct page_handle pages;
    struct spec_name spec;
    struct volume_caller opener; /* of a spec */
};

/* Before the first request: takes over the open files of an earlier process. It sends no request. */
void handles_restore(struct daemon *d);
/* When the workers have ended. No RELEASE comes for files that are open then, or were closed a moment before. */
void handles_close_all(void);

/* An empty one, with the kernel's reference. */
struct handle *handle_create(struct request *r, fuse_ino_t ino);
/* When it is open, before the reply: saves it, and sets fi->fh. */
void handle_publish(struct handle *h, struct fuse_file_info *fi);
/* Drops the kernel's reference. */
void handle_release(struct handle *h);

/* For the length of one operation. NULL for a FLUSH or RELEASE that is repeated after a restart. After request_begin it
 * may be NULL for any request, because an early reply lets the kernel release the handle. */
struct handle *handle_ref(const struct fuse_file_info *fi);
bool handle_is_writable(uint64_t number); /* false if there is none */
void handle_unref(struct handle *h);      /* accepts NULL */
DEFINE_CLEANUP(struct handle *, handle_unref)
