/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/meta/certs.h"

#include "cluster/base/search.h"
#include "cluster/kv/layout.h"
#include "cluster/kv/load_table.h"

static void cert_clear(void *p)
{
    const struct client_cert *c = p;
    g_free((void *)c->name.p);
    g_free((void *)c->directory.p);
}

void certs_init(struct certs *t)
{
    t->all = g_array_new(false, false, sizeof(struct client_cert));
    g_array_set_clear_func(t->all, cert_clear);
}

void certs_finish(struct certs *t)
{
    if (t->all)
        g_array_unref(TAKE(t->all));
}

static struct client_cert *at(const struct certs *t, unsigned i)
{
    return &g_array_index(t->all, struct client_cert, i);
}

static unsigned first_above(const struct certs *t, uint64_t key)
{
    return LOWER_BOUND(i, t->all->len, at(t, i)->key <= key);
}

static const struct client_cert *find(const struct certs *t, uint64_t key)
{
    const unsigned i = first_above(t, key);
    return i > 0 && at(t, i - 1)->key == key ? at(t, i - 1) : NULL;
}

struct msg_cert_register certs_page(const struct certs *t, uint64_t after)
{
    const unsigned i = first_above(t, after), n = MIN(t->all->len - i, CERTS_PAGE);
    return (struct msg_cert_register){n, n > 0 ? at(t, i) : NULL};
}

int certs_judge(const struct certs *t, const struct client_cert *c)
{
    const struct client_cert *listed = find(t, c->key);
    if (!client_cert_is_valid(c))
        return -ERR_INVALID;
    if (listed)
        return c->ends > listed->ends;
    return t->all->len < CERTS_MAX ? 1 : -ERR_TOO_BIG;
}

void certs_set(struct certs *t, const struct client_cert *c)
{
    struct client_cert copy = *c;
    copy.name.p = g_memdup2(c->name.p, c->name.n);
    copy.directory.p = g_memdup2(c->directory.p, c->directory.n);
    (void)certs_remove(t, copy.key);
    g_array_insert_val(t->all, first_above(t, copy.key), copy);
}

bool certs_remove(struct certs *t, uint64_t key)
{
    if (!find(t, key))
        return false;
    g_array_remove_index(t->all, first_above(t, key) - 1);
    return true;
}

struct bytes cert_value(struct arena *a, struct client_cert c)
{
    CLEANUP(enc_finish) struct enc e = {0};
    enc_cert_register(&e, &(struct msg_cert_register){1, &c});
    return arena_copy(a, enc_view(&e));
}

static int load_one(void *certs, struct bytes row, struct bytes value)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct msg_cert_register m;
    uint64_t key;
    if (layout_id64(row, &key) < 0 || dec_cert_register(value, &a, &m) < 0 || m.n_certs != 1 ||
        m.certs->key != key || certs_judge(certs, m.certs) != 1)
        return -ERR_CORRUPT;
    certs_set(certs, m.certs);
    return 0;
}

int certs_load(struct certs *t, struct store *store, struct arena *a)
{
    return load_table(store, a, TABLE_CERT, load_one, t);
}
