/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/body_edit.h"

struct body_edit *body_edit_create(struct arena *a, struct bytes from, size_t size)
{
    struct body_edit *e = arena_alloc(a, sizeof(*e));

    *e = (struct body_edit){{.from = from}, &e->edit.patches, (uint32_t)size, (uint32_t)size};
    return e;
}

struct body_edit *body_edit_of(struct arena *a, struct bytes data)
{
    struct body_edit *e = body_edit_create(a, BYTES_NONE, 0);

    body_edit_add(e, a, (struct store_patch){.data = data});
    return e;
}

void body_edit_add(struct body_edit *e, struct arena *a, struct store_patch patch)
{
    *e->end = memcpy(arena_alloc(a, sizeof(patch)), &patch, sizeof(patch));
    e->end = &(*e->end)->next;
    e->size = store_patch_size(&patch, e->size);
}

struct bytes body_edit_result(const struct body_edit *e, struct bytes old, struct arena *a)
{
    uint8_t *p = arena_zalloc(a, e->size);
    uint32_t size = e->old_size;

    memcpy(p, old.p, MIN(size, e->size));
    for (const struct store_patch *patch = e->edit.patches; patch; patch = patch->next) {
        const uint32_t off = MIN(patch->off, e->size);

        if (patch->op == PATCH_TRUNCATE && off < size)
            memset(p + off, 0, MIN(size, e->size) - off);
        else if (patch->data.n > 0)
            memcpy(p + off, patch->data.p, MIN(patch->data.n, e->size - off));
        size = store_patch_size(patch, size);
    }
    return bytes_of(p, e->size);
}
