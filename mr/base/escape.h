/* SPDX-License-Identifier: Apache-2.0 */
/*
 * escape.h - escapes untrusted text for a terminal: names, specs, the output of commands.
 *
 * Control characters (including ESC), bidirectional overrides and invalid UTF-8 become \xNN.
 * Escaping is idempotent. Pure.
 */
#pragma once

#include <glib.h>
#include "cluster/base/bytes.h"

void escape_line(GString *s, struct bytes text);  /* of the control characters, only TAB is kept */
void escape_lines(GString *s, struct bytes text); /* newlines are kept, too */
/* TAB and backslash are escaped, too, so `printf %b` of bash undoes it. This is not idempotent. */
void escape_field(GString *s, struct bytes text);
