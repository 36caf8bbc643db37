/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/record_end.h"

#include <fcntl.h>
#include <string.h>
#include "mr/table/padding.h"
#include "mr/table/reader.h"
#include "mr/table/text_form.h"

#define TAIL_BYTES KIB(64)

/* True if a newline byte in this file is a newline. */
static bool is_plain(const struct spec *s, struct bytes head)
{
    bool wide = head.n > 1 && (head.p[0] >= 0xfe || memchr(head.p, '\0', head.n));
    if (spec_converts_lines(s) && text_form_encoding(head, true).wide)
        return false;
    return !compression_detect(head) && !(s->table.syntax && (wide || s->table.encoding));
}

/* In CSV a newline may be inside quotes. The data does not end inside them, or its task fails or is not retained. So
 * a newline that no quote follows is outside, and so is one before an even number if all are valid. */
static size_t last_record_end(const struct spec *s, struct bytes tail)
{
    uint8_t mark = (uint8_t)format_mark(&s->format);
    bool paired = s->table.strict && !s->table.backslash && !s->table.comment;
    size_t quotes = 0;
    for (size_t i = tail.n; i > 0; i--) {
        if (tail.p[i - 1] == mark && (quotes == 0 || (paired && quotes % 2 == 0)))
            return i;
        quotes += s->format.kind == FORMAT_CSV && tail.p[i - 1] == '"';
    }
    return 0;
}

uint64_t record_end_find(void *source, const struct glob_file *f, uint64_t size)
{
    const struct record_end_source *from = source;
    const struct spec *s = from->spec;
    struct source input CLEANUP(source_close) = {0};
    struct volume_file *file;
    if (s->format.kind == FORMAT_FIXED)
        return size - size % s->format.bytes;
    if (s->format.kind == FORMAT_CSV && s->skip_bad) /* it may end inside quotes */
        return 0;
    /* The header, the title or the first record may be still to come. */
    if ((s->table.header || s->table.skip_lines || s->table.blank_rows) && size < TABLE_HEAD_BYTES)
        return 0;
    if (source_open(from->volume, f->snapshot, &input) < 0 ||
        volume_file_open(input.v, f->ino, O_RDONLY, from->who, &file) < 0)
        return 0;
    uint8_t head[COMPRESSION_MARK];
    size_t n_head = MIN(size, sizeof head), n_tail = MIN(size, TAIL_BYTES), end = 0;
    uint8_t *tail = g_malloc(TAIL_BYTES);
    if (volume_read(file, head, n_head, 0) == (int64_t)n_head &&
        is_plain(s, bytes_of(head, n_head)) &&
        volume_read(file, tail, n_tail, size - n_tail) == (int64_t)n_tail)
        end = last_record_end(s, bytes_of(tail, n_tail));
    /* Empty rows at the end become rows once another one follows. */
    if (table_from_spreadsheet(&s->table) && padding_may_end(s->table.sep, bytes_of(tail, end)))
        end = 0;
    g_free(tail);
    volume_file_close(file);
    return end ? size - n_tail + end : 0;
}
