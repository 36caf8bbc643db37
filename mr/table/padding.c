/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/table/padding.h"

size_t padding_scan_line(struct padding_scan *s, struct bytes text)
{
    for (size_t i = 0; i < text.n && !s->other; i++) {
        if (text.p[i] == (uint8_t)s->sep && !s->returns)
            s->seps++;
        else if (text.p[i] == '\r')
            s->returns++;
        else if (text.p[i] == '\n' && (s->returns || !s->seps))
            return i + 1;
        else
            s->other = true;
    }
    return 0;
}

void padding_scan_feed(struct padding_scan *s, struct bytes text)
{
    for (size_t n; (n = padding_scan_line(s, text)); text = bytes_of(text.p + n, text.n - n))
        padding_scan_next_line(s);
}

bool padding_may_end(char sep, struct bytes whole_lines)
{
    const uint8_t *p = whole_lines.p;
    size_t end = whole_lines.n;
    while (end && (p[end - 1] == '\n' || p[end - 1] == '\r'))
        end--;
    size_t start = end;
    while (start && p[start - 1] == (uint8_t)sep)
        start--;
    return !end || (end < whole_lines.n && p[end] == '\r' && (!start || p[start - 1] == '\n'));
}
