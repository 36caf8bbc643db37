/* SPDX-License-Identifier: Apache-2.0 */
/* Configuration files, and the addresses in them. */
#include "cluster/base/net/addr.h"
#include "cluster/base/conf.h"
#include "tests/fuzz/fuzz.h"

/* What is an address is written as one that means the same. */
static void look_at_address(const char *text)
{
    char again[ADDR_TEXT_MAX], once_more[ADDR_TEXT_MAX];
    struct addr a, b;
    struct errmsg msg;

    if (addr_parse(text, &msg, &a) < 0)
        return;
    addr_format(&a, again);
    ASSERT(addr_parse(again, &msg, &b) == 0);
    addr_format(&b, once_more);
    ASSERT(strcmp(again, once_more) == 0);
}

void fuzz_one(struct bytes in)
{
    static const char *const known[] = {"cluster", "peer+",       "listen+",
                                        "shards",  "lease-reads", NULL};
    struct conf *conf CLEANUP(conf_free) = NULL;
    struct errmsg msg;
    uint64_t number = 0;
    bool yes = false;

    if (conf_parse((const char *)in.p, in.n, "conf", &msg, &conf) < 0)
        return;
    (void)!conf_check_known(conf, known, &msg);
    (void)!conf_number(conf, "shards", 1, 1024, &msg, &number);
    (void)!conf_bool(conf, "lease-reads", &msg, &yes);
    for (const struct conf_entry *e = NULL; (e = conf_next(conf, "peer", e));)
        look_at_address(e->value);
}

void fuzz_seeds(void)
{
    fuzz_seed_text("# a node\nnode n1\ndata /srv/n1\nshards = 2K\npeer 10.0.0.1:7001\n"
                   "peer [::1]:7001 # here\nlease-reads yes\n");
    fuzz_seed_text("cluster 6b7ae5f50d0af240\npeer unix:/run/n1\nlease-reads maybe\nshard 1");
}
