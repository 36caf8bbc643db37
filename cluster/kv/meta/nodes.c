/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/meta/nodes.h"

#include "cluster/base/net/addr.h"
#include "cluster/base/identity.h"
#include "cluster/base/search.h"
#include "cluster/kv/layout.h"
#include "cluster/kv/load_table.h"

#define VALUE_MIN 9

void nodes_init(struct nodes *s)
{
    s->all = g_array_new(false, false, sizeof(struct kv_node));
    s->strings = g_ptr_array_new_with_free_func(g_free);
}

void nodes_finish(struct nodes *s)
{
    if (s->all)
        g_array_free(s->all, true);
    if (s->strings)
        g_ptr_array_free(s->strings, true);
    *s = (struct nodes){0};
}

const struct kv_node *nodes_find(const struct nodes *s, uint32_t id)
{
    return SORTED_FIND(s->all, struct kv_node, id, id);
}

static bool well_formed(uint32_t id, unsigned state, struct bytes address)
{
    if (id == 0 || id > NODE_ID_MAX)
        return false;
    if (state == NODE_REMOVED)
        return address.n == 0;
    return (state == NODE_MEMBER || state == NODE_DRAINED) && address.n > 0 &&
           address.n < ADDR_TEXT_MAX && memchr(address.p, 0, address.n) == NULL;
}

int nodes_judge(const struct nodes *s, uint32_t id, unsigned state, struct bytes address)
{
    const struct kv_node *n = nodes_find(s, id);

    if (!well_formed(id, state, address) || state == NODE_DRAINED)
        return -ERR_INVALID;
    if (!n)
        return s->all->len < NODES_EVER_MAX ? 1 : -ERR_TOO_BIG;
    if (n->state == NODE_REMOVED)
        return state == NODE_REMOVED ? 0 : -ERR_REMOVED;
    if (state == NODE_REMOVED)
        return 1;
    return bytes_eq(bytes_str(n->address), address) ? 0 : -ERR_EXISTS;
}

int nodes_judge_member(const struct nodes *s, uint32_t id, unsigned state, struct bytes address)
{
    const struct kv_node *n = nodes_find(s, id);

    if (!well_formed(id, state, address) || state == NODE_REMOVED)
        return -ERR_INVALID;
    if (!n)
        return s->all->len < NODES_EVER_MAX ? 1 : -ERR_TOO_BIG;
    if (n->state == NODE_REMOVED)
        return -ERR_REMOVED;
    return n->state != state || !bytes_eq(bytes_str(n->address), address);
}

void nodes_set(struct nodes *s, uint32_t id, enum node_state state, uint64_t index,
               struct bytes address)
{
    struct kv_node *known = SORTED_FIND(s->all, struct kv_node, id, id);
    char *text = g_strndup((const char *)address.p, address.n);
    struct kv_node node = {.id = id, .state = state, .index = index, .address = text};

    g_ptr_array_add(s->strings, text);
    if (known)
        *known = node;
    else
        g_array_insert_val(s->all, SORTED_PLACE(s->all, struct kv_node, id, id), node);
    s->index = MAX(s->index, index);
}

struct bytes node_value(struct arena *a, enum node_state state, uint64_t index,
                        struct bytes address)
{
    uint8_t *p = arena_alloc(a, VALUE_MIN + address.n);

    p[0] = (uint8_t)state;
    put_le64(p + 1, index);
    if (address.n)
        memcpy(p + VALUE_MIN, address.p, address.n);
    return bytes_of(p, VALUE_MIN + address.n);
}

static int load_one(void *arg, struct bytes key, struct bytes value)
{
    struct nodes *s = arg;
    uint32_t id;
    int err = layout_id32(key, &id);

    if (err || value.n < VALUE_MIN)
        return -ERR_CORRUPT;
    struct bytes address = bytes_of(value.p + VALUE_MIN, value.n - VALUE_MIN);
    if (!well_formed(id, value.p[0], address))
        return -ERR_CORRUPT;
    nodes_set(s, id, (enum node_state)value.p[0], get_le64(value.p + 1), address);
    return 0;
}

int nodes_load(struct nodes *s, struct store *store, struct arena *a)
{
    return load_table(store, a, TABLE_NODE, load_one, s);
}
