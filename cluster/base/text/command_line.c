/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/text/command_line.h"

#include <langinfo.h>
#include <locale.h>
#include <string.h>

#define ASCII "ANSI_X3.4-1968"

/* cron, ssh and containers often set no locale, or one that is not installed. NULL: there is none. */
static locale_t arguments_locale(void)
{
    locale_t users = newlocale(LC_CTYPE_MASK, "", NULL);
    if (users && strcmp(nl_langinfo_l(CODESET, users), ASCII) != 0)
        return users;
    if (users)
        freelocale(users);
    return newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
}

bool command_line_parse(GOptionContext *context, int *argc, char ***argv, GError **error)
{
    locale_t locale = arguments_locale();
    locale_t before = uselocale(locale); /* NULL changes nothing */
    bool ok = g_option_context_parse(context, argc, argv, error);
    uselocale(before);
    if (locale)
        freelocale(locale);
    return ok;
}
