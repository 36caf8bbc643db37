/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pipe_guard.h - makes a pipeline fail if any of its commands fails; sh looks only at the last.
 *
 * Each command is wrapped in a shell that holds its pipes open, and writes a record "NUMBER=STATUS," to another
 * descriptor when the command has ended. A failure counts unless the record of its reader comes before its own:
 *
 * - A command can get EPIPE or SIGPIPE only when the wrapper of its reader is gone, and has written its record. So a
 *   reader that ends early never causes a failure, whatever status the writer then has.
 * - A reader sees the end of its input only when the wrapper of its writer is gone. So a failure always counts if the
 *   reader has asked for more than the writer gave.
 *
 * Nothing is ever written to the pipes of the commands, and no signal or trap of the script is used.
 *
 * The records of the pipeline that ends the script go straight to the task. Those of others are collected by the shell.
 * It passes on the record of a failure and exits, unless the script tests the pipeline's status.
 *
 * A script is not guarded if it names PIPESTATUS, or five of the descriptors 3 to 9. Nor are the
 * background commands of one that has `kill` and $!. With BusyBox as sh, a pipeline inside a
 * redirected group can be misjudged.
 */
#pragma once

#include "mr/spec/spec.h"

struct pipe_guard {
    char *script;     /* to run instead of the text; NULL: that needs no guard */
    int fd;           /* where the script expects the descriptor for records; from 4 to 9 */
    GArray *commands; /* private */
    int pipe_fds[2];  /* private; 0: none */
};

/* spec: NULL guards nothing. Borrows the text. */
void pipe_guard_init(struct pipe_guard *g, const struct spec *spec, const char *text);
void pipe_guard_finish(struct pipe_guard *g);
/* Gives the script the other descriptors that it expects. Call it last before exec; it is safe after vfork. */
bool pipe_guard_open_pipe(const struct pipe_guard *g);

/* Takes the script's records and its status of wait(2). If a command before a pipe has failed, returns that command's
 * exit status in the same form, with its number in bits that wait(2) leaves free. */
int pipe_guard_judge(const struct pipe_guard *g, const char *records, int status);
/* Of a status that has passed pipe_guard_judge. */
bool pipe_guard_succeeded(const struct spec *spec, int status);
/* For a message that has named the exit status: which command it is of, and how to allow it. Empty if it is the
 * status of the whole text. g_free. */
char *pipe_guard_explain(const struct spec *spec, const char *text, int status);
