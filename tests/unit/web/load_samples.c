/* SPDX-License-Identifier: Apache-2.0 */
/* What the status page tells of the last hour. */
#include "cluster/web/load_samples.h"
#include "tests/lib/t.h"

#define STEP LOAD_STEP_MS

/* A node that has had so many requests of ten bytes since it was started. */
struct told {
    struct msg_node_status_reply reply;
    struct counter counters[2];
};

static struct status_node tells(struct told *t, uint32_t node, uint64_t uptime_ms,
                                uint64_t requests)
{
    t->counters[0] = (struct counter){bytes_str("client_requests"), requests};
    t->counters[1] = (struct counter){bytes_str("client_bytes_received"), 10 * requests};
    t->reply = (struct msg_node_status_reply){
        .uptime_ms = uptime_ms, .n_counters = 2, .counters = t->counters};
    return (struct status_node){.node = node, .reply = &t->reply};
}

static void one_node_tells(struct load_samples *h, uint64_t at_ms, uint64_t uptime_ms,
                           uint64_t requests)
{
    struct told t;
    const struct status_node node = tells(&t, 1, uptime_ms, requests);
    load_samples_add(h, at_ms, &node, 1);
}

/* The end of the list, which is as long as the hour. */
static void expect_requests(const struct load_samples *h, const char *newest)
{
    struct json j;
    json_init(&j);
    j.one_line = true;
    load_samples_json(h, &j);
    const char *list = strstr(j.text->str, "\"requests_per_s\"");
    g_autofree char *all = g_strndup(list, (size_t)(strchr(list, ']') - list));
    if (!g_str_has_suffix(all, newest))
        fail_msg("expected %s at the end of %s", newest, all + strlen(all) - 60);
    json_finish(&j);
}

TEST(a_step_tells_the_requests_a_second_of_all_nodes)
{
    struct load_samples *CLEANUP(load_samples_destroy) h = load_samples_create();
    struct told a, b;
    struct status_node nodes[] = {tells(&a, 1, 5, 100), tells(&b, 2, 5, 0)};
    load_samples_add(h, STEP, nodes, 2);
    nodes[0] = tells(&a, 1, STEP + 5, 200);
    nodes[1] = tells(&b, 2, STEP + 5, 50);
    load_samples_add(h, 2 * STEP, nodes, 2);
    expect_requests(h, "null,15");
}

TEST(looks_within_one_step_make_one_value)
{
    struct load_samples *CLEANUP(load_samples_destroy) h = load_samples_create();
    one_node_tells(h, STEP, 5, 0);
    one_node_tells(h, STEP + 2000, 2005, 900);
    one_node_tells(h, 2 * STEP, STEP + 5, 100);
    expect_requests(h, "null,10");
}

TEST(a_node_that_was_started_anew_counts_from_the_next_step_on)
{
    struct load_samples *CLEANUP(load_samples_destroy) h = load_samples_create();
    one_node_tells(h, STEP, 90000, 5000);
    one_node_tells(h, 2 * STEP, 10, 7000);
    one_node_tells(h, 3 * STEP, STEP + 10, 7100);
    expect_requests(h, "null,null,10");
}

TEST(a_time_without_looks_is_a_gap)
{
    struct load_samples *CLEANUP(load_samples_destroy) h = load_samples_create();
    one_node_tells(h, STEP, 5, 0);
    one_node_tells(h, 2 * STEP, STEP + 5, 100);
    one_node_tells(h, 5 * STEP, 4 * STEP + 5, 400);
    expect_requests(h, "10,null,null,10");
}

TEST(a_second_restart_makes_no_peak_though_the_uptime_has_grown)
{
    struct load_samples *CLEANUP(load_samples_destroy) h = load_samples_create();
    one_node_tells(h, STEP, 3000, 5000);
    one_node_tells(h, 2 * STEP, 8000, 10);
    one_node_tells(h, 3 * STEP, STEP + 8000, 110);
    expect_requests(h, "null,null,10");
}

static void save_one_value(uint64_t wall_ms, struct enc *e)
{
    struct load_samples *CLEANUP(load_samples_destroy) h = load_samples_create();
    one_node_tells(h, STEP, 5, 0);
    one_node_tells(h, 2 * STEP, STEP + 5, 70);
    load_samples_save(h, wall_ms, e);
}

TEST(a_saved_history_goes_on_after_a_gap_for_the_downtime)
{
    struct load_samples *CLEANUP(load_samples_destroy) h = load_samples_create();
    struct enc e CLEANUP(enc_finish) = {0};
    save_one_value(100 * STEP, &e);
    load_samples_restore(h, 103 * STEP, enc_view(&e));
    one_node_tells(h, STEP, 5, 0);
    one_node_tells(h, 2 * STEP, STEP + 5, 100);
    expect_requests(h, ",7,null,null,null,10");
}

TEST(a_saved_history_that_is_damaged_or_cut_off_is_ignored)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct rng r = t_rng();
    save_one_value(STEP, &e);
    for (unsigned i = 0; i < 200; i++) {
        struct load_samples *CLEANUP(load_samples_destroy) h = load_samples_create();
        g_autofree uint8_t *bad = g_memdup2(enc_view(&e).p, e.n);
        size_t at = rng_below(&r, e.n);
        bad[at] ^= 1;
        load_samples_restore(h, STEP, bytes_of(bad, i % 2 ? at : e.n));
        expect_requests(h, "null,null");
    }
}

T_MAIN()
