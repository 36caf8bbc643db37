/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/level.h"

#include <glib.h>
#include "cluster/base/err.h"

struct bytes levels_say(const struct levels *l, char text[LEVELS_TEXT_MAX])
{
    int n = g_snprintf(text, LEVELS_TEXT_MAX, "raftfs " RAFTFS_VERSION " levels=%u-%u", l->oldest,
                       l->newest);
    if (l->cluster)
        n += g_snprintf(text + n, (gulong)(LEVELS_TEXT_MAX - n), " cluster=%u", l->cluster);
    return bytes_of(text, (size_t)n);
}

/* The number at the start of *in, and moves behind it. 0: there is none. */
static unsigned take_number(struct bytes *in)
{
    unsigned number = 0;
    while (in->n && *in->p >= '0' && *in->p <= '9' && number <= LEVEL_MAX) {
        if (number == 0 && *in->p == '0')
            return 0;
        number = number * 10 + (unsigned)(*in->p - '0');
        *in = bytes_of(in->p + 1, in->n - 1);
    }
    return number <= LEVEL_MAX ? number : 0;
}

static bool take_text(struct bytes *in, const char *text)
{
    struct bytes t = bytes_str(text);
    if (!bytes_has_prefix(*in, t))
        return false;
    *in = bytes_of(in->p + t.n, in->n - t.n);
    return true;
}

static struct bytes take_word(struct bytes *in)
{
    size_t n = 0;
    while (n < in->n && in->p[n] != ' ')
        n++;
    struct bytes word = bytes_of(in->p, n);
    n += n < in->n;
    *in = bytes_of(in->p + n, in->n - n);
    return word;
}

int levels_hear(struct bytes software, struct levels *ret)
{
    struct levels l = {0};
    while (software.n) {
        struct bytes word = take_word(&software);
        if (take_text(&word, "levels=")) {
            if (l.newest)
                return -ERR_INVALID;
            l.oldest = take_number(&word);
            l.newest = take_text(&word, "-") ? take_number(&word) : 0;
            if (!l.oldest || l.newest < l.oldest || word.n)
                return -ERR_INVALID;
        } else if (take_text(&word, "cluster=")) {
            if (l.cluster)
                return -ERR_INVALID;
            l.cluster = take_number(&word);
            if (!l.cluster || word.n)
                return -ERR_INVALID;
        }
    }
    if (!l.newest && l.cluster)
        return -ERR_INVALID;
    if (!l.newest)
        l = (struct levels){LEVEL_FIRST, LEVEL_FIRST, 0};
    *ret = l;
    return 0;
}

struct bytes levels_version(struct bytes software)
{
    (void)take_word(&software);
    const struct bytes word = take_word(&software);
    return word.n > 0 && g_ascii_isdigit(word.p[0]) ? word : BYTES_NONE;
}
