/* SPDX-License-Identifier: Apache-2.0 */
/* A node stops at once, whatever it waits for: often it is stopped because the others are gone. And at whatever step
 * of a job it does, the others go on to the right result. */
#include "cluster/base/clock.h"
#include "fs/schema/schema.h"
#include "mr/service/coord/coord_impl.h"
#include "tests/unit/mr/rig.h"

#include <pthread.h>
#include <string.h>

static _Atomic bool stopped;

static void *stop_main(void *rig)
{
    rig_stop(rig, 1);
    stopped = true;
    return NULL;
}

static void expect_stop(struct rig *g)
{
    pthread_t thread;
    stopped = false;
    assert_int_equal(pthread_create(&thread, NULL, stop_main, g), 0);
    T_EVENTUALLY(stopped);
    pthread_join(thread, NULL);
}

/* A job with one running task, which would run for an hour. */
static void begin_job(struct rig *g)
{
    rig_begin(g, 1);
    rig_put(g, "/in", "one\n");
    T_OK(rig_submit(g, "long", "input: /in\nmap: echo; exec sleep 3600\n"));
    T_EVENTUALLY(strstr(rig_cat(g, "long", "status"), "running 1"));
}

static void *depose_main(void *rig)
{
    rig_lead(rig, 0);
    stopped = true;
    return NULL;
}

/* The lock is held as by a thread that opens a volume while the cluster gives no answer. */
TEST(a_coordinator_ends_while_another_thread_waits_for_a_new_session)
{
    struct rig g;
    pthread_t thread;
    rig_begin(&g, 1);
    rig_lead(&g, 0);
    T_EVENTUALLY(g.node[1]->door);
    pthread_mutex_lock(&g.node[1]->lock);
    rig_lead(&g, 1);
    uint64_t until = clock_mono_ns() + 100000000;
    T_EVENTUALLY(clock_mono_ns() > until); /* by now it wants that session, too */
    stopped = false;
    assert_int_equal(pthread_create(&thread, NULL, depose_main, &g), 0);
    T_EVENTUALLY(stopped);
    pthread_join(thread, NULL);
    pthread_mutex_unlock(&g.node[1]->lock);
    rig_end(&g);
}

TEST(a_node_stops_though_it_cannot_remove_the_output_of_a_task)
{
    struct rig g;
    struct volume_attr work;
    struct key first, end;
    begin_job(&g);
    T_EVENTUALLY(rig_exists(&g, "/jobs/long/.work-1/m-00000.1"));
    T_OK(volume_resolve(g.v, NULL, "/jobs/long/.work-1", false, &work));
    range_dentries(work.ino, 0, &first, &end);
    fake_mute(g.node[1]->door->client, bytes_of(first.p, first.n - 8u));
    expect_stop(&g);
    rig_end(&g);
}

/* --- a job whose nodes die -------------------------------------------------------------------- */

struct death {
    struct rig *g;
    struct client *client;
    pthread_t thread; /* of the first coordinator */
    int before;       /* its writes */
    bool of_worker;
    _Atomic bool done;
};

static void expect_done(struct rig *g)
{
    if (strcmp(rig_wait(g, "wc"), "done") != 0)
        fail_msg("%s", rig_cat(g, "wc", "error"));
}

/* The first coordinator cannot be ended from its own thread. It stands still here until another one has done all
 * that is left, and then goes on as if nothing had happened, which is worse. */
static void die(void *arg)
{
    struct death *d = arg;
    if (!rig_exists(d->g, "/jobs/wc") || d->before-- > 0) {
        fake_before_write_by(d->client, d->thread, die, d);
        return;
    }
    if (d->of_worker) {
        rig_stop(d->g, 2);
    } else {
        mr_service_lead(d->g->node[2], true);
        expect_done(d->g);
    }
    d->done = true;
}

/* Whether there was a step after so many writes of the coordinator. */
static bool expect_result(int before, bool of_worker)
{
    struct rig g;
    rig_begin(&g, 2);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/a", "ant bee\n");
    rig_put(&g, "/in/b", "bee cow\n");
    rig_put(&g, "/in/c", "cow dog\n");
    T_EVENTUALLY(g.node[1]->coord->door);
    struct death d = {.g = &g,
                      .client = g.node[1]->door->client,
                      .thread = g.node[1]->coord->thread,
                      .before = before,
                      .of_worker = of_worker};
    fake_before_write_by(d.client, d.thread, die, &d);
    T_OK(rig_submit(&g, "wc", "input: /in\nsplit: file\nmap: cat\nreduce: cat\nreduces: 2\n"));
    expect_done(&g);
    T_EVENTUALLY(d.done || g.node[1]->coord->idle);
    bool found = d.done;
    rig_lead(&g, 0); /* returns when the first coordinator has ended its step */
    fake_before_write_by(d.client, d.thread, NULL, NULL);
    if (strcmp(rig_sorted(rig_output(&g, "wc")), "ant bee\nbee cow\ncow dog\n") != 0)
        fail_msg("after %d writes: %s", before, rig_output(&g, "wc"));
    if (g.node[2])
        mr_service_lead(g.node[2], false);
    rig_end(&g);
    return found;
}

/* At every third step; the seed decides where that begins. */
static void expect_result_at_each_step(bool of_worker)
{
    struct rng r = t_rng();
    int step = (int)rng_below(&r, 3);
    while (expect_result(step, of_worker))
        step += 3;
    assert_in_range(step, 10, 100);
}

TEST(a_job_gives_its_result_at_whatever_step_its_coordinator_dies)
{
    expect_result_at_each_step(false);
}

TEST(a_job_gives_its_result_at_whatever_step_a_worker_dies)
{
    expect_result_at_each_step(true);
}

T_MAIN()
