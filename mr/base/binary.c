/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/binary.h"

#include <glib.h>
#include <string.h>
#include "mr/base/protobuf.h"

/* Sets of control characters, with a bit for each. */
#define FOR_TERMINALS  UINT32_C(0x0800ff80) /* BEL to SI, and ESC */
#define FOR_SEPARATORS UINT32_C(0xf400000e) /* ^A to ^C as in Hive, ^Z, and FS to US */
#define FOR_NESTING    UINT32_C(0x00000070) /* ^D to ^F, in the nested columns of Hive */

#define WORD_MAX 2048 /* bytes in a row that are not ASCII, in text that is not UTF-8 */
#define ROWS_MIN 3    /* to know a table by the number of its columns */

void binary_sample_add(struct binary_sample *s, struct bytes b)
{
    const size_t tail = sizeof s->bytes - BINARY_WINDOW;
    size_t fits = MIN(b.n, sizeof s->bytes - s->n), more = MIN(b.n - fits, tail);
    if (fits)
        memcpy(s->bytes + s->n, b.p, fits);
    s->n += fits;
    if (!more)
        return;
    memmove(s->bytes + BINARY_WINDOW, s->bytes + BINARY_WINDOW + more, tail - more);
    memcpy(s->bytes + s->n - more, b.p + b.n - more, more);
}

/* --- lines ------------------------------------------------------------------------------------ */

struct line {
    size_t n;          /* with its newline */
    size_t weight;     /* its bytes other than NUL */
    size_t separators; /* ^A, between the columns of Hive */
    bool utf8, binary;
    bool clean; /* not empty, and UTF-8 without control characters */
};

static bool is_utf8_between_nuls(struct bytes b)
{
    const char *p = (const char *)b.p, *end = p + b.n;
    while (!g_utf8_validate_len(p, (size_t)(end - p), &p))
        if (*p++)
            return false;
    return true;
}

/* Text may have NULs, control characters or a legacy encoding. It takes two such signs to make a line
 * binary. in_table: FOR_NESTING are no sign. */
static struct line first_line(struct bytes b, bool in_table)
{
    const uint8_t *newline = memchr(b.p, '\n', b.n);
    struct line l = {.n = newline ? (size_t)(newline - b.p) + 1 : b.n};
    uint32_t controls = 0;
    size_t nul_runs = 0, high = 0, highest = 0, printable = 0;
    for (size_t i = 0; i < l.n; i++) {
        uint8_t c = b.p[i];
        l.weight += c != 0;
        l.separators += c == '\1';
        nul_runs += !c && (!i || b.p[i - 1]);
        controls |= c && c < ' ' ? UINT32_C(1) << c & ~FOR_TERMINALS : 0;
        printable += c >= ' ';
        high = c >= 0x80 ? high + 1 : 0;
        highest = MAX(highest, high);
    }
    l.utf8 = is_utf8_between_nuls(bytes_of(b.p, l.n));
    bool may_nest = in_table && printable && (l.utf8 || l.separators);
    int rare = __builtin_popcount(controls & ~FOR_SEPARATORS & ~(may_nest ? FOR_NESTING : 0));
    l.binary = (nul_runs && controls) || rare > 1 ||
               (!l.utf8 && (rare || nul_runs > 2 || highest > WORD_MAX));
    l.clean = l.n > 1 && l.utf8 && !controls && !nul_runs;
    return l;
}

static bool may_begin_row(uint8_t c, bool utf8)
{
    return c == '\1' || (c >= ' ' && (c < 0x80 || utf8));
}

/* Binary formats have the bytes FOR_NESTING too, as lengths and small numbers. So a table must begin like one, or have
 * rows of equal width. Hive ends each row with a newline, and a file that ends otherwise needs clearer signs. */
static bool may_be_hive_table(struct bytes b)
{
    const struct line first = first_line(b, true);
    const bool complete = b.p[b.n - 1] == '\n';
    if (complete ? may_begin_row(*b.p, first.utf8) || g_ascii_isspace(*b.p)
                 : *b.p >= ' ' && first.utf8 && first.separators)
        return true;
    size_t lines = 0, rows = 0;
    for (size_t at = 0; at < b.n; lines++) {
        const struct line l = first_line(bytes_of(b.p + at, b.n - at), true);
        rows += l.separators == first.separators &&
                (complete ? l.separators > 0 : may_begin_row(b.p[at], l.utf8));
        if (!rows)
            return false;
        at += l.n;
    }
    return (complete || rows >= ROWS_MIN) && 4 * rows >= 3 * lines;
}

static bool has_binary_lines(struct bytes b, bool whole_file)
{
    const bool table = may_be_hive_table(b);
    struct line first = first_line(b, table), last = first;
    size_t weight = 0, binary = 0;
    for (size_t at = 0; at < b.n; at += last.n) {
        last = first_line(bytes_of(b.p + at, b.n - at), table);
        weight += last.weight;
        binary += last.binary ? last.weight : 0;
    }
    bool mostly = 2 * binary >= weight;
    if (b.p[b.n - 1] == '\n') /* What begins and ends like a log is one, however damaged. */
        return mostly && !(first.clean && (last.clean || whole_file));
    bool nuls_without_lines = first.n == b.n && b.n - weight > 1;
    return mostly || first.binary || (last.binary && !first.clean) || nuls_without_lines;
}

/* --- files ------------------------------------------------------------------------------------ */

static bool is_utf16(struct bytes b, bool little_endian)
{
    bool marked = false, in_pair = false;
    for (size_t i = 0; i + 1 < MIN(b.n, BINARY_WINDOW); i += 2) {
        unsigned c = (unsigned)b.p[i + little_endian] << 8 | b.p[i + !little_endian];
        bool control = c < ' ' && !(FOR_TERMINALS >> c & 1);
        if (control || c >= 0xfffe || in_pair != ((c & 0xfc00) == 0xdc00))
            return false;
        in_pair = (c & 0xfc00) == 0xd800;
        marked |= c == '\n' || (!i && c == 0xfeff);
    }
    return marked;
}

bool binary_detect(const struct binary_sample *s)
{
    static const char pdf[] = "%PDF-"; /* Large parts of such a file look like text. */
    const struct bytes b = bytes_of(s->bytes, s->n);
    if (!b.n)
        return false;
    if (b.n >= strlen(pdf) && memcmp(b.p, pdf, strlen(pdf)) == 0)
        return true;
    if (is_utf16(b, true)) /* If its last line is complete, another byte would only damage it. */
        return b.p[b.n - 2] == '\n' && !b.p[b.n - 1];
    const bool whole_file = b.n < sizeof s->bytes;
    return !is_utf16(b, false) &&
           (protobuf_detect(whole_file ? b : bytes_of(b.p, BINARY_WINDOW), !whole_file) ||
            has_binary_lines(b, whole_file));
}
