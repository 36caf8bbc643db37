/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pipeline.h - what can be known about a shell command without running it. Pure.
 *
 * This is not a shell parser. It follows simple commands joined by | ; && || and newlines, and
 * stops at anything else, such as a loop, or a substitution that contains quotes.
 */
#pragma once

/* sh reports only the status of a pipeline's last command. Returns an equivalent script that exits
 * with 126 or 127 if an earlier command does, because it is missing or not executable, and with 137 if
 * one crashes or is killed. For `pipefail: no`; the default is mr/task/process/pipe_guard.h. g_free. */
char *pipeline_guard(const char *text);

/* True if the text runs only standard filters, such as awk and cut, and does not use the
 * environment. Then its output depends on its input alone, and not on the name of the file. */
bool pipeline_only_filters(const char *text);

/* True if the first command, such as zcat, needs compressed input. */
bool pipeline_decompresses(const char *text);
