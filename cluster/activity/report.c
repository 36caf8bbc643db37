/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/activity/report.h"

#define FIELD_SIZE_U8(value)    1
#define FIELD_SIZE_U32(value)   4
#define FIELD_SIZE_U64(value)   8
#define FIELD_SIZE_BYTES(value) (4 + (value).n)
#define ADD_SIZE(kind, name)    size += FIELD_SIZE_##kind(r->name);

size_t removed_name_size(const struct removed_name *r)
{
    size_t size = 0;
    REMOVED_NAME_FIELDS(ADD_SIZE, )
    return size;
}

uint8_t *bytes_relocate(struct bytes *b, uint8_t *to)
{
    if (b->n)
        memcpy(to, b->p, b->n);
    b->p = to;
    return to + b->n;
}

void removed_name_relocate(struct removed_name *r, uint8_t *to)
{
    to = bytes_relocate(&r->command, to);
    to = bytes_relocate(&r->path, to);
    (void)bytes_relocate(&r->to, to);
}

static bool is_path(struct bytes path)
{
    return path.n > 0 && path.n <= REMOVED_PATH_MAX && (path.p[0] == '/' || path.p[0] == '?');
}

static bool record_is_valid(const struct removed_name *r)
{
    const bool has_target = r->kind == REMOVED_RENAMED || r->kind == REMOVED_EXCHANGED;
    return r->kind >= REMOVED_FILE && r->kind <= REMOVED_FOLDED &&
           r->command.n <= ACTIVITY_COMMAND_MAX && is_path(r->path) &&
           (has_target ? is_path(r->to) : r->to.n == 0);
}

static bool records_are_valid(const struct removed_name *all, uint32_t n)
{
    size_t size = 0;
    for (uint32_t i = 0; i < n; i++) {
        if (!record_is_valid(&all[i]))
            return false;
        size += removed_name_size(&all[i]);
    }
    return size <= REMOVED_REPORT_BYTES;
}

bool activity_report_is_valid(const struct msg_activity_report *m)
{
    for (uint32_t i = 0; i < m->n_rows; i++)
        if (m->rows[i].command.n > ACTIVITY_COMMAND_MAX)
            return false;
    return m->name.n <= ACTIVITY_NAME_MAX && records_are_valid(m->removed, m->n_removed);
}

bool removed_entry_is_valid(const struct msg_removed_entry *m)
{
    return m->name.n <= ACTIVITY_NAME_MAX && m->from.n <= ACTIVITY_NAME_MAX &&
           records_are_valid(m->removed, m->n_removed);
}

bool removed_found_is_valid(const struct msg_removed_found *m)
{
    for (uint32_t i = 0; i < m->n_all; i++)
        if (m->all[i].n_what != 1 || !record_is_valid(m->all[i].what))
            return false;
    return true;
}
