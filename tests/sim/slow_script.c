/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/slow_script.h"
#include <stdio.h>
#include "cluster/node/member/drain.h"

#define READ_TIME MS(8)
#define LOOK      MS(250)
#define WARM_UP   SEC(1)
#define MEASURE   SEC(3)

/* --- verdicts --------------------------------------------------------------------------------- */

static const char *const verdict_names[] = {"slow_disk", "slow_reads", "slow_link", "lossy_link"};

static void call_status(struct sim_node *sn, void *arg)
{
    node_tell_status(sn->node, arg);
}

static unsigned ask_verdicts(struct sim_node *sn)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct enc CLEANUP(enc_finish) e = {0};
    struct msg_readiness_reply readiness;
    struct msg_node_status_reply status;
    unsigned verdicts = 0;
    if (!sn->node || !host_enter(sn, call_status, &e))
        return 0;
    CHECK(sn->sim,
          dec_readiness_reply(enc_view(&e), &a, &readiness) == 0 &&
              dec_node_status_reply(readiness.node_status, &a, &status) == 0,
          "node %u gives a malformed answer", sn->id);
    for (uint32_t i = 0; i < status.n_counters; i++)
        for (unsigned bit = 0; status.counters[i].value > 0 && bit < ARRAY_LEN(verdict_names);
             bit++)
            if (bytes_eq(status.counters[i].name, bytes_str(verdict_names[bit])))
                verdicts |= 1U << bit;
    return verdicts;
}

static void look_run(struct sim *s, struct event *e)
{
    struct trial *t = s->user;
    for (unsigned id = 1; id <= s->n; id++) {
        t->verdicts[id] = ask_verdicts(sim_node(s, id));
        t->ever[id] |= t->verdicts[id];
    }
    sim_post(s, EVENT_NEW(struct event, look_run), LOOK);
}

static void on_log(struct sim_node *sn, const char *text)
{
    struct trial *t = sn->sim->user;
    t->hand_overs += strstr(text, "hand-over gid=") != NULL;
    t->loss_tests += strstr(text, "link-test part=lossy_link") != NULL;
    t->has_logged[sn->id] |= strstr(text, "slow part=") != NULL;
}

bool leads_any(struct sim *s, unsigned id)
{
    for (uint32_t gid = 0; gid <= s->profile.groups; gid++)
        if (status_of(s, id, gid).leader == id)
            return true;
    return false;
}

void expect(struct sim *s, bool is_met, const char *what)
{
    if (!is_met)
        g_string_append_printf(trial_of(s)->missed, " [%s]", what);
}

void expect_within(struct sim *s, const char *what, uint64_t took, uint64_t limit)
{
    printf(" %s %.2f s;", what, (double)took / 1e9);
    if (took >= limit)
        g_string_append_printf(trial_of(s)->missed, " [%s within %g s]", what, (double)limit / 1e9);
}

/* --- parts ------------------------------------------------------------------------------------ */

static struct lane or_sound(struct lane l)
{
    return (struct lane){l.rate ? l.rate : RATE, l.loss};
}

void set_parts(struct sim *s, unsigned machine, const struct defect *d)
{
    trace_line(s, "machine %u has %s", machine, d->name);
    bandwidth_set_lanes(s, machine, or_sound(d->out), or_sound(d->in));
    if (machine == 0)
        return;
    struct sim_node *sn = sim_node(s, machine);
    sn->distance = d->distance;
    sn->disk->sync_delay = d->sync_delay;
    sn->disk->sync_jitter = d->sync_jitter;
    sn->disk->rate = d->disk_rate ? d->disk_rate : DISK_RATE;
    sn->disk->read_time = d->read_time ? d->read_time : READ_TIME;
    sn->disk->slice_reads = d->slice_reads;
}

void set_defect(struct sim *s, unsigned id, const struct defect *d)
{
    set_parts(s, id, d);
    trial_of(s)->allowed[id] |= d->verdict | d->tolerated;
}

void set_sound(struct sim *s, unsigned machine)
{
    set_parts(s, machine, &(struct defect){.name = "sound parts"});
}

/* --- load ------------------------------------------------------------------------------------- */

struct bulk_writer *start_client(struct sim *s, uint32_t bytes, unsigned window)
{
    struct bulk_writer *w = add_writer(s, 0, 0, bytes);
    await_sessions(s);
    for (unsigned id = 1; bytes == 0 && id <= s->n; id++)
        cold_miss_always(sim_node(s, id));
    w->window = window;
    return w;
}

struct bulk_writer *start_load(struct sim *s, const struct defect *d)
{
    const bool reads = d->read_time > 0;
    writer(s, 0)->window = !reads;
    return reads ? start_client(s, 0, 2) : start_client(s, LARGE_BYTES, 12);
}

static uint64_t count_answers(struct sim *s, const struct bulk_writer *load)
{
    pass(s, WARM_UP);
    reset_writers(s);
    pass(s, MEASURE);
    return load->answers;
}

static uint64_t answers_of_another_run(struct sim *like, const struct defect *d, bool has_death)
{
    struct sim *s = trial_create("", like->options.seed, (struct profile){.nodes = like->n});
    s->trace.verbose = false;
    s->options.replay = like->options.replay;
    trial_set_up(s);
    const struct bulk_writer *load = start_load(s, d);
    if (has_death)
        host_stop(sim_node(s, a_follower(s)), END_KILLED);
    const uint64_t answers = count_answers(s, load);
    CHECK(s, answers > 0, "the yardstick's run makes no progress");
    trial_destroy(s);
    trace_watch(like);
    return answers;
}

void expect_percent_of_yardstick(struct sim *s, const struct defect *d,
                                 const struct bulk_writer *load, unsigned least)
{
    static uint64_t known[SIM_FIRST + 1][2]; /* all scripts have the same seed */
    uint64_t *yardstick = &known[s->n][load->bytes > 0];
    if (*yardstick == 0) {
        const uint64_t sound = answers_of_another_run(s, d, false);
        const uint64_t dead = answers_of_another_run(s, d, true);
        *yardstick = MIN(sound, dead);
    }
    const unsigned percent = (unsigned)(100 * count_answers(s, load) / *yardstick);
    printf(" rate %u %%; held %u ms;", percent, (unsigned)(longest_hold(s) / MS(1)));
    if (percent < least)
        g_string_append_printf(trial_of(s)->missed, " [rate %u %%]", least);
}

/* --- the administrator ------------------------------------------------------------------------ */

static void on_open(struct net_user *u, struct net_conn *nc)
{
    net_user_hello(nc, HELLO_MAIN);
}

static void on_frame(struct net_user *u, struct net_conn *nc, const struct frame *f)
{
    struct trial *t = container_of(u, struct trial, admin);
    t->is_greeted = true;
    t->is_answered = f->type != MSG_hello;
}

static void on_close(struct net_user *u, struct net_conn *nc)
{
}

static void ask_leader(struct sim *s, uint32_t gid, struct bytes frame)
{
    struct trial *t = s->user;
    AWAIT(s, SEC(10), host_leader_of(s, gid));
    t->is_greeted = t->is_answered = false;
    struct net_conn *nc = net_user_dial(s, &t->admin, host_leader_of(s, gid));
    AWAIT(s, SEC(10), t->is_greeted);
    (void)nc->net->ops->send(nc, frame);
    AWAIT(s, SEC(20), t->is_answered && host_leader_of(s, gid));
    nc->net->ops->close(nc);
}

void move_leader(struct sim *s, uint32_t gid, unsigned to)
{
    struct enc CLEANUP(enc_finish) e = {0};
    const struct msg_leader_move m = {.gid = gid, .node = to};
    FRAME(&e, leader_move, 1, &m);
    for (unsigned i = 0; i < 3 && host_leader_of(s, gid) != to; i++)
        ask_leader(s, gid, enc_view(&e));
}

void drain(struct sim *s, unsigned id)
{
    struct enc CLEANUP(enc_finish) e = {0};
    const struct msg_member_change m = {.op = MEMBER_DRAIN, .node = id};
    FRAME(&e, member_change, 1, &m);
    ask_leader(s, 0, enc_view(&e));
    AWAIT(s, SEC(5), drain_has(sim_node(s, id)->node, id));
}

/* --- runs ------------------------------------------------------------------------------------- */

static uint64_t count_moves(const struct sim *s)
{
    return s->counters.replicas_added + s->counters.replicas_removed + s->counters.reshapes;
}

struct sim *trial_create(const char *name, uint64_t seed, struct profile profile)
{
    struct sim *s = script_create("slow_parts", name, seed, profile);
    struct trial *t = g_new(struct trial, 1);
    *t = (struct trial){.missed = g_string_new(""),
                        .admin = {ROLE_ADMIN, on_open, on_frame, on_close}};
    s->user = t;
    s->on_log = on_log;
    for (unsigned id = 1; id <= s->n; id++)
        set_sound(s, id);
    sim_post(s, EVENT_NEW(struct event, look_run), LOOK);
    return s;
}

void trial_set_up(struct sim *s)
{
    script_set_up(s);
    pass(s, SEC(3));
    trial_of(s)->moves = count_moves(s);
}

bool trial_judge(struct sim *s)
{
    const struct trial *t = s->user;
    expect(s, count_moves(s) == t->moves, "no replica moves");
    set_sound(s, 0);
    for (unsigned id = 1; id <= s->n; id++) {
        for (unsigned bit = 0; bit < ARRAY_LEN(verdict_names); bit++)
            if ((t->ever[id] & ~t->allowed[id]) >> bit & 1)
                g_string_append_printf(t->missed, " [no %s at n%u]", verdict_names[bit], id);
        expect(s, !t->ever[id] || t->has_logged[id], "a verdict is logged");
        set_sound(s, id);
        if (!sim_node(s, id)->node)
            host_restart_later(sim_node(s, id), 0);
    }
    script_wind_down(s);
    if (t->missed->len > 0)
        printf(" FAILED, expected%s\n    replay: %s\n", t->missed->str, s->options.replay);
    else
        printf(" ok\n");
    return t->missed->len == 0;
}

void trial_destroy(struct sim *s)
{
    struct trial *t = s->user;
    script_destroy(s);
    g_string_free(t->missed, TRUE);
    g_free(t);
}
