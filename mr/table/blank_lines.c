/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides whether the blank lines of a file without a header are rows.
 *
 * The file's head decides, and all splits have that, so they agree. If the first record lies beyond
 * the head, they all make the same guess, and each checks it against its own first record.
 */
#include "mr/table/reader_impl.h"

static bool needs_second_column(const struct table_reader *r)
{
    bool needs = false;
    for (unsigned i = 0; r->selection && i < r->selection->n; i++)
        needs |= r->selection->columns[i].number > 1;
    for (unsigned i = 0; i < r->where->n; i++)
        needs |= r->where->conditions[i].column.number > 1;
    return needs;
}

/* Does a file without any record have one column? A `*` of a join stands for those of the other files. */
static bool implies_one_column(const struct table_reader *r)
{
    if (!r->options->joins)
        return r->options->first_only;
    for (unsigned i = 0; i < r->selection->n; i++)
        if (r->selection->columns[i].rest && r->side_width >= r->selection->n)
            return false;
    return true;
}

bool blank_lines_need_head(const struct table_reader *r)
{
    const struct table_options *o = r->options;
    return !r->blank.decided && o->blank_rows && !o->header && !o->exact && !needs_second_column(r);
}

void blank_lines_decide(struct table_reader *r, bool whole)
{
    struct blank_lines *b = &r->blank;
    b->in_head = b->seen > 0;
    b->unchecked = !r->bound && !whole;
    if (r->bound) {
        b->are_rows = r->width == 1;
        return;
    }
    /* Many comments are no sign of one column. The buffer has the start of a long record. */
    bool likely =
        whole || (b->seen >= b->comments && !memchr(r->buffer, r->options->sep, r->length));
    b->are_rows = likely && !b->excluded && implies_one_column(r);
}

static int undecided(const struct table_reader *r, struct errmsg *msg)
{
    return table_fail(r, msg, -ERR_FORMAT,
                      "no record ends within the first %d KiB to show whether blank lines are rows "
                      "(remove the blank lines, or give them a value)",
                      (int)(TABLE_HEAD_BYTES >> 10));
}

int blank_lines_check(struct table_reader *r, const struct raw_record *record, bool blank,
                      struct errmsg *msg)
{
    struct blank_lines *b = &r->blank;
    b->seen += blank;
    if (!blank && !b->wrong) {
        struct field first;
        struct splitter s = {r->options->syntax, r->form.dialect, .fields = &first, .wanted = 1,
                             .counts = true};
        struct raw_record counted;
        splitter_start(&s, record->text.p, (size_t)(r->buffer + r->length - record->text.p));
        b->wrong = splitter_next(&s, &counted) && (counted.fields == 1) != b->are_rows;
        b->unchecked = b->wrong;
    }
    return b->wrong && b->seen ? undecided(r, msg) : 0;
}

int blank_lines_end(const struct table_reader *r, struct errmsg *msg)
{
    /* The split with the first record would not know that a wrong guess matters. */
    return r->blank.unchecked && r->blank.seen && !r->blank.in_head ? undecided(r, msg) : 0;
}
