/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/io/wide_text.h"

#include <errno.h>
#include <string.h>
#include "mr/base/converter.h"

int wide_text_open(struct wide_text *w, const char *encoding, struct errmsg *msg)
{
    GIConv converter = NULL;
    const int rc = converter_open(encoding, &converter, msg);
    if (rc < 0)
        return rc;
    *w = (struct wide_text){converter, g_str_has_prefix(encoding, "UTF-16") ? 2 : 4,
                            g_byte_array_new()};
    return 0;
}

void wide_text_close(struct wide_text *w)
{
    if (!w->converter)
        return;
    g_iconv_close(w->converter);
    g_byte_array_unref(w->pending);
    *w = (struct wide_text){0};
}

size_t wide_text_convert(struct wide_text *w, struct bytes piece, uint8_t *to)
{
    static const char replacement[] = "\xef\xbf\xbd";
    g_byte_array_append(w->pending, piece.p, (guint)piece.n);
    char *from = (char *)w->pending->data, *at = (char *)to;
    gsize left = w->pending->len, room = wide_text_room(piece.n);
    while (left && g_iconv(w->converter, &from, &left, &at, &room) == (gsize)-1 &&
           errno == EILSEQ) {
        at = mempcpy(at, replacement, strlen(replacement));
        room -= strlen(replacement);
        from += w->unit;
        left -= w->unit;
    }
    g_byte_array_remove_range(w->pending, 0, w->pending->len - (guint)left);
    return (size_t)(at - (char *)to);
}
