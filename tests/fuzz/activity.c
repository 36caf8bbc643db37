/* SPDX-License-Identifier: Apache-2.0 */
/* A mount's report, from the wire to the answer of `top`. */
#include "cluster/activity/collector.h"
#include "tests/fuzz/fuzz.h"

void fuzz_one(struct bytes in)
{
    static struct collector *collector; /* It records nothing, so it needs no directory. */
    struct arena a CLEANUP(arena_finish) = {0};
    struct enc answer CLEANUP(enc_finish) = {0};
    struct msg_activity_report m;
    struct msg_activity_loads loads;

    if (!collector)
        ASSERT(collector_create("", &collector) == 0);
    if (dec_activity_report(in, &a, &m) < 0)
        return;
    m.reporter %= 4; /* The answer stays short. */
    if (collector_add(collector, &m, "here", false) < 0)
        return;
    collector_top(collector, &answer);
    ASSERT(dec_activity_loads(enc_view(&answer), &a, &loads) == 0);
}

void fuzz_seeds(void)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct activity_row row = {.uid = 1000, .pid = 7, .command = bytes_str("mv"), .calls = 3};
    struct removed_name name = {
        .kind = REMOVED_RENAMED, .path = bytes_str("/a"), .to = bytes_str("/b")};
    const struct msg_activity_report m = {.name = bytes_str("raftfs web2:/mnt"),
                                          .n_rows = 1,
                                          .rows = &row,
                                          .n_removed = 1,
                                          .removed = &name};

    enc_activity_report(&e, &m);
    fuzz_seed(enc_view(&e));
}
