/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/first_files.h"

#define READ_BYTES MIB(1) /* holds a block of bzip2 */

static bool has_file(const struct first_files *f, const struct split_record *s)
{
    for (uint32_t i = 0; i < f->n; i++)
        if (split_same_file(&f->splits[i], s))
            return true;
    return false;
}

void first_files_add(struct first_files *f, const struct spec *s, const struct split_record *splits,
                     size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (splits[i].start || has_file(f, &splits[i]))
            continue;
        g_autofree char *path = g_strndup((const char *)splits[i].path.p, splits[i].path.n);
        const enum join_side side = spec_header_side(s, path);
        uint32_t *have = &f->of_side[side];
        if (*have == FIRST_FILES || f->passed[side]++ < f->round * FIRST_FILES)
            continue;
        ++*have;
        f->splits[f->n] = splits[i];
        f->splits[f->n++].end = MIN(splits[i].size, READ_BYTES);
    }
}

static bool has_names(struct bytes headings, unsigned side)
{
    struct dec d = dec_of(headings);
    uint32_t n = 0;
    for (unsigned i = 0; i <= side; i++) {
        (void)dec_u64(&d);
        n = dec_u32(&d);
        for (uint32_t k = 0; k < n && dec_ok(&d); k++)
            (void)dec_bytes(&d);
    }
    return n && dec_ok(&d);
}

unsigned first_files_named_sides(struct bytes headings)
{
    return (unsigned)has_names(headings, JOIN_LEFT) + has_names(headings, JOIN_RIGHT);
}

bool first_files_next_round(struct first_files *f, const struct spec *s, struct bytes headings)
{
    for (unsigned side = 0; s->table.one_order && side < JOIN_SIDES; side++) {
        if (f->of_side[side] == FIRST_FILES && !has_names(headings, side)) {
            *f = (struct first_files){.round = f->round + 1};
            return true;
        }
    }
    return false;
}
