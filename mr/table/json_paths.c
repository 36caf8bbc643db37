/* SPDX-License-Identifier: Apache-2.0 */
/* The columns of JSON Lines: a tree of paths, which one pass over a record fills. */
#include "mr/table/reader_impl.h"

#include <string.h>
#include "mr/base/format.h"

static struct json_node *add_node(struct table_reader *r)
{
    struct json_node *node = g_new0(struct json_node, 1);
    g_ptr_array_add(r->nodes, node);
    return node;
}

const struct json_node *json_paths_add(struct table_reader *r, const struct column *c)
{
    struct json_node *node = r->nodes->len ? r->nodes->pdata[0] : add_node(r);
    for (guint i = 0; i < c->path->len; i++) {
        const struct path_step *step = &g_array_index(c->path, struct path_step, i);
        struct json_node **link = &node->child;
        while (*link &&
               (g_strcmp0((*link)->member, step->member) != 0 || (*link)->index != step->index))
            link = &(*link)->sibling;
        if (!*link) {
            *link = add_node(r);
            (*link)->member = step->member;
            (*link)->member_bytes = step->member ? strlen(step->member) : 0;
            (*link)->index = step->index;
        }
        node = *link;
    }
    return node;
}

static struct json_parser *parser_of(struct table_reader *r)
{
    if (!r->json)
        r->json = json_parser_create();
    return r->json;
}

static bool wants_elements(const struct json_node *root)
{
    for (const struct json_node *c = root->child; c; c = c->sibling)
        if (!c->member)
            return true;
    return false;
}

/* The previous stage has selected a field that holds JSON. Each line keeps its length. */
static void unescape_lines(uint8_t *p, const uint8_t *last)
{
    for (uint8_t *end; p < last; p = end + 1) {
        end = rawmemchr(p, '\n');
        const uint8_t *rest = p + row_unescape_field(bytes_of(p, (size_t)(end - p)), p);
        for (; p < end; p++)
            *p = p >= rest || *p == '\n' ? ' ' : *p;
    }
}

void json_paths_expect(struct table_reader *r)
{
    const uint8_t *last = memrchr(r->buffer, '\n', r->length);
    if (last && r->options->escaped)
        unescape_lines(r->buffer, last);
    if (!r->selection && !r->where->n) /* records are not parsed */
        last = NULL;
    json_expect(parser_of(r), (const char *)r->buffer, last ? (size_t)(last - r->buffer) : 0);
}

int json_paths_read(struct table_reader *r, struct bytes record, struct errmsg *msg)
{
    const char *p = (const char *)record.p;
    struct json_node *root = r->nodes->pdata[0];
    bool array = *p != '{' && p[strspn(p, " \t\r")] == '[' && !wants_elements(root);
    const char *why = array ? "it is an array"
                            : json_find(parser_of(r), p, record.n,
                                        (char *)r->scratch + (record.p - r->buffer), root);
    if (!why)
        return 0;
    g_autofree char *shown = table_excerpt(record);
    const char *comment = advise_comment(r, record);
    const char *remedy = array           ? "convert the file with jq -c '.[]'"
                         : comment       ? comment
                         : record.n == 1 ? "each record needs one line: convert with jq -c ."
                                         : "fix the line, or set skip-bad";
    return errmsg_set(msg, -ERR_FORMAT, "not a JSON record: %s (%s): %s", why, remedy, shown);
}

bool table_has_seen(const struct table_reader *r, const struct column *c)
{
    for (unsigned i = 0; i < r->n_bindings; i++)
        if (r->bindings[i].column == c && r->bindings[i].node)
            return r->bindings[i].node->seen;
    return false;
}

void table_list_paths(struct table_reader *r, struct bytes record,
                      void (*each)(void *ctx, const char *path), void *ctx)
{
    struct json_node none = {0};
    if (!json_find(parser_of(r), (const char *)record.p, record.n, NULL, &none))
        json_list(r->json, (const char *)record.p, record.n, each, ctx);
}
