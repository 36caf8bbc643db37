/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/text/command_line.h"

#include <stdio.h>

static void print_unconverted(const char *text)
{
    (void)fputs(text, stdout);
}

bool command_line_parse(GOptionContext *context, int *argc, char ***argv, GError **error)
{
    g_set_print_handler(print_unconverted);
    return g_option_context_parse(context, argc, argv, error);
}
