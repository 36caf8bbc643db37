/* SPDX-License-Identifier: Apache-2.0 */
/* Jobs of many short tasks: what a slot does by itself between two turns of the coordinator. */
#include "tests/unit/mr/rig.h"
#include "mr/service/worker/attempt_impl.h"

#define FILES 120

static void make_files(struct rig *g)
{
    rig_mkdir(g, "/in");
    for (int i = 0; i < FILES; i++) {
        char path[20], text[20];
        g_snprintf(path, sizeof path, "/in/%03d", i);
        g_snprintf(text, sizeof text, "%d\n", i);
        rig_put(g, path, text);
    }
}

static void submit(struct rig *g)
{
    T_OK(rig_submit(g, "short", "input: /in\nsplit: file\nmap: cat\nreduce: @identity\n"));
}

static void check_output(struct rig *g)
{
    GString *want = g_string_new(NULL);
    for (int i = 0; i < FILES; i++)
        g_string_append_printf(want, "%d\n", i);
    assert_string_equal(rig_sorted(rig_output(g, "short")), rig_sorted(want->str));
    g_string_free(want, TRUE);
}

/* Tasks that began at the very moment at which another one of their node ended. */
static unsigned handed_over(const struct state_task *t, uint32_t n)
{
    unsigned found = 0;
    for (uint32_t i = 0; i < n; i++)
        for (uint32_t k = 0; k < n; k++)
            found += t[i].rec.attempts[0].started_ns == t[k].rec.attempts[0].ended_ns &&
                     t[i].rec.attempts[0].node == t[k].rec.attempts[0].node;
    return found;
}

TEST(a_slot_goes_on_with_another_task_by_itself_and_each_runs_once)
{
    struct rig g;
    struct state s;
    struct arena a CLEANUP(arena_finish) = {0};
    struct job_record j;
    struct state_task *maps, *reduces;
    uint64_t version;
    rig_begin(&g, 2);
    make_files(&g);
    submit(&g);
    assert_string_equal(rig_wait(&g, "short"), "done");
    check_output(&g);
    T_OK(state_init(&s, g.client, NULL));
    T_OK(state_job(&s, &a, bytes_str("short"), &j, &version));
    T_OK(state_tasks(&s, &a, bytes_str("short"), &j, &maps, &reduces));
    assert_int_equal(j.maps, FILES);
    for (uint32_t i = 0; i < j.maps; i++)
        assert_int_equal(maps[i].rec.started, 1);
    assert_true(handed_over(maps, j.maps) > 0);
    rig_end(&g);
}

/* Odd tasks leave what can be removed cheaply, so that their directories are reused. */
TEST(a_task_finds_nothing_of_the_one_before_it)
{
    struct rig g;
    rig_begin(&g, 1);
    make_files(&g);
    T_OK(rig_submit(&g, "short",
                    "input: /in\nsplit: file\ntries: 1\nreduce: @identity\nmap:\n"
                    "  read n; echo $n\n"
                    "  find . -name 'left*'; find . -maxdepth 0 ! -perm 700\n"
                    "  touch left .mr-tmp/left 2>&-; mkdir left-dir; chmod 755 .\n"
                    "  [ $((n % 2)) = 1 ] || touch left-dir/left\n"));
    assert_string_equal(rig_wait(&g, "short"), "done");
    check_output(&g);
    rig_end(&g);
}

TEST(short_tasks_end_though_nodes_die_and_others_lead)
{
    struct rig g;
    rig_begin(&g, 3);
    make_files(&g);
    fake_shuffle(g.cluster, true);
    submit(&g);
    T_EVENTUALLY(strstr(rig_cat(&g, "short", "status"), "running"));
    rig_expire(&g);
    for (unsigned node = 3; node; node--) {
        T_EVENTUALLY(strstr(rig_cat(&g, "short", "status"), "running"));
        rig_lead(&g, node % 3 + 1);
        rig_stop(&g, node);
        rig_start(&g, node);
    }
    assert_string_equal(rig_wait(&g, "short"), "done");
    check_output(&g);
    rig_end(&g);
}

static uint64_t inbox_version(struct state *s)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct bytes v;
    uint64_t version;
    T_OK(state_get(s, &a, key_inbox(&a, 1), &v, &version));
    return version;
}

/* A slot finds nothing behind the last task, and makes no offer when its time is over: then another one
 * does. */
static void offer(struct attempt *a, struct state_task *next)
{
    for (int tries = 0; !hand_over_offer(a, next); tries++) {
        assert_true(tries < 1000);
        hand_over_destroy(a->over);
        a->task = (a->task + 1) % FILES;
        a->over = hand_over_create(a->task, 1);
    }
}

/* The coordinator gives this node the task that a slot of the node is about to take. */
TEST(what_the_worker_leaves_to_a_slot_that_does_not_get_it_is_shown_to_it_again)
{
    struct fake_cluster *k = fake_cluster_create();
    struct client *client = fake_client_create(k);
    struct mr_service service = {.o.node = 1, .incarnation = 7};
    struct spec spec = {0};
    struct attempt at = {.s = &service,
                         .job = (char *)"j",
                         .epoch = 1,
                         .kind = TASK_MAP,
                         .number = 1,
                         .spec = &spec};
    struct state_task next;
    at.rec.maps = FILES;
    at.end.state = ATTEMPT_WON;
    at.over = hand_over_create(0, 1);
    T_OK(state_init(&at.state, client, NULL));
    T_OK(state_put(&at.state, key_inbox(&at.arena, 1), bytes_str("what it shall run")));
    for (uint32_t i = 0; i < FILES; i++) {
        struct enc e CLEANUP(enc_finish) = {0};
        enc_task_record(&e, &(struct task_record){.kind = TASK_MAP, .index = i});
        T_OK(state_put(&at.state,
                       key_task(&at.arena, at.state.shards, bytes_str("j"), 1, TASK_MAP, i),
                       enc_view(&e)));
    }
    uint64_t before = inbox_version(&at.state);
    offer(&at, &next);
    hand_over_settle(&at, false);
    T_OK(hand_over_remind(&at));
    assert_int_equal(inbox_version(&at.state), before); /* nobody has asked */

    offer(&at, &next);
    assert_false(hand_over_had(at.over, next.rec.index, 1, true));
    assert_true(hand_over_had(at.over, next.rec.index, 1, false));
    hand_over_settle(&at, false);
    assert_false(hand_over_had(at.over, next.rec.index, 1, false));
    T_OK(hand_over_remind(&at));
    assert_true(inbox_version(&at.state) > before);
    hand_over_destroy(at.over);
    arena_finish(&at.arena);
    client_destroy(client);
    fake_cluster_destroy(k);
}

T_MAIN()
