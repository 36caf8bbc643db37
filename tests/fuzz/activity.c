/* SPDX-License-Identifier: Apache-2.0 */
/* A mount's report, from the wire to the answer of `top`. */
#include "cluster/activity/collector.h"
#include "tests/fuzz/fuzz.h"

void fuzz_one(struct bytes in)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct enc answer CLEANUP(enc_finish) = {0};
    struct msg_activity_report m;
    struct msg_activity_loads loads;
    struct collector *collector; /* It records nothing, so it needs no directory. */

    if (dec_activity_report(in, &a, &m) < 0)
        return;
    ASSERT(collector_create("", &collector) == 0);
    for (unsigned i = 0; i < 2; i++) /* The second load replaces the first. */
        ASSERT((collector_add(collector, &m, "here", false) == 0) == activity_report_is_valid(&m));
    collector_top(collector, &answer);
    collector_destroy(collector);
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
