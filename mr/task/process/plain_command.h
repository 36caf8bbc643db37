/* SPDX-License-Identifier: Apache-2.0 */
/*
 * plain_command.h - commands that need no shell: a program and its arguments, such as `sort -k2` or
 * `awk '{ print $1 }'`. Starting a shell takes as long as starting the program.
 */
#pragma once

struct plain_command {
    char *path; /* of the program; NULL: the command needs a shell */
    char **argv, **env;
};

/* env: of the command, borrowed. The program would find the same with a shell. */
void plain_command_init(struct plain_command *c, const char *text, char **env);
void plain_command_finish(struct plain_command *c);
