/* SPDX-License-Identifier: Apache-2.0 */
/*
 * command_line.h - parses options that may have other characters than ASCII.
 *
 * All programs run in the C locale, so that a job's patterns match the same names and lines on
 * every machine. There GLib refuses a G_OPTION_ARG_STRING that is not ASCII. So every option with a
 * text is a G_OPTION_ARG_FILENAME, whose bytes GLib leaves as they are.
 */
#pragma once

#include <glib.h>

/* g_option_context_parse, with --help in UTF-8. GLib would print "[OPTION?]" in the C locale. */
bool command_line_parse(GOptionContext *context, int *argc, char ***argv, GError **error);
