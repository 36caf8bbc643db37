/* SPDX-License-Identifier: Apache-2.0 */
/*
 * command_line.h - parses options that may have other characters than ASCII.
 *
 * GLib converts arguments and --help by the locale's character set. But all programs run in the C
 * locale, so that a job's patterns match the same names and lines on every machine. So the
 * character set changes only while options are parsed, and only in the calling thread.
 */
#pragma once

#include <glib.h>
#include <stdbool.h>

/* g_option_context_parse in the user's character set, or in UTF-8 if that is ASCII or unknown. */
bool command_line_parse(GOptionContext *context, int *argc, char ***argv, GError **error);
