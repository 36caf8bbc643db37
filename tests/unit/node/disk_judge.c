/* SPDX-License-Identifier: Apache-2.0 */
/* Which disks are found slow (disk_judge.h), played by nodes that exchange their figures after each period. */
#include "cluster/node/slow/disk_judge.h"

#include "tests/lib/t.h"

#define NODES     3
#define PERIOD_MS 500
#define MS        1000 /* microseconds */

/* What a disk shows in each period of a phase, in ms. A time of 0: it has no such work; but a probe takes 1. */
struct disk {
    unsigned log, read, probe;
    unsigned log_mib; /* a second */
    bool has_transfer;
};

struct phase {
    unsigned seconds;
    struct disk disks[NODES];
    /* For each node at its end: l, slow log; r, slow reads; -, no verdict; =, none in all the phase. */
    const char *verdicts;
};

struct story {
    const char *name;
    struct phase phases[5];
};

#define LOGS(ms)    {.log = (ms), .log_mib = 10}
#define TRICKLE(ms) {.log = (ms)}
#define READS(ms)   {.read = (ms), .probe = (ms)}
#define IDLE(ms)    {.probe = (ms)}

static const struct story stories[] = {
    {"one slow log is found", {{5, {LOGS(350), LOGS(2), LOGS(2)}, "l=="}}},
    {"equally slow logs are not", {{60, {LOGS(350), LOGS(350), LOGS(350)}, "==="}}},
    {"two slow logs of three are not", {{60, {LOGS(350), LOGS(350), LOGS(2)}, "==="}}},
    {"a log below 50 ms is not", {{60, {LOGS(49), LOGS(1), LOGS(1)}, "==="}}},
    {"a stall of three seconds is not",
     {{3, {LOGS(350), LOGS(2), LOGS(2)}, "==="}, {9, {LOGS(2), LOGS(2), LOGS(2)}, "==="}}},
    {"a busy log is not compared with idle ones",
     {{60, {LOGS(350), TRICKLE(2), TRICKLE(2)}, "==="}}},
    {"a state transfer excuses a log",
     {{60, {{.log = 350, .has_transfer = true}, LOGS(2), LOGS(2)}, "==="}}},
    {"long reads of equal disks excuse a log",
     {{60,
       {{.log = 350, .read = 80, .probe = 80}, {.log = 2, .probe = 80}, {.log = 2, .probe = 80}},
       "==="}}},
    {"a disk that is slow at both is found",
     {{5, {{.log = 350, .read = 80, .probe = 80}, TRICKLE(2), TRICKLE(2)}, "l=="}}},
    {"a repaired log is found sound",
     {{5, {LOGS(350), LOGS(2), LOGS(2)}, "l=="}, {5, {LOGS(2), LOGS(2), LOGS(2)}, "-=="}}},
    {"not under a smaller load",
     {{5, {LOGS(350), LOGS(2), LOGS(2)}, "l=="},
      {50, {TRICKLE(2), TRICKLE(2), TRICKLE(2)}, "l=="}}},
    {"a slow log that moves is followed",
     {{9, {LOGS(350), LOGS(2), LOGS(2)}, "l=="},
      {9, {LOGS(2), LOGS(350), LOGS(2)}, "-l="},
      {9, {LOGS(2), LOGS(2), LOGS(350)}, "=-l"},
      {9, {LOGS(350), LOGS(2), LOGS(2)}, "l=-"}}},

    {"slow reads are found, and an idle probe confirms that",
     {{4, {READS(300), IDLE(8), IDLE(8)}, "r=="}, {50, {IDLE(300), READS(8), IDLE(8)}, "r=="}}},
    {"a busy disk is like idle ones with the same limit",
     {{60, {READS(60), IDLE(60), IDLE(60)}, "==="}}},
    {"reads below 15 ms are not slow", {{60, {READS(14), IDLE(1), IDLE(1)}, "==="}}},
    {"reads behind a busy log are not compared with idle disks",
     {{60, {{.log = 30, .log_mib = 50, .read = 90, .probe = 90}, IDLE(8), IDLE(8)}, "==="}}},
    {"a disk that is slow under a load that its successor bears keeps the verdict",
     {{4, {READS(80), IDLE(8), IDLE(8)}, "r=="}, {50, {IDLE(8), READS(16), IDLE(8)}, "r=="}}},
    {"if the successor is as slow, it loses the verdict, and gets no other",
     {{4, {{.read = 80, .probe = 80}, IDLE(8), IDLE(8)}, "r=="},
      {1, {IDLE(8), IDLE(8), IDLE(8)}, "r=="},
      {1, {IDLE(8), READS(80), IDLE(8)}, "-=="},
      {50, {READS(80), IDLE(8), IDLE(8)}, "==="}}},
    {"repaired reads are found sound",
     {{4, {READS(300), IDLE(8), IDLE(8)}, "r=="},
      {2, {IDLE(300), IDLE(8), IDLE(8)}, "r=="},
      {11, {IDLE(8), IDLE(8), IDLE(8)}, "-=="},
      {13, {READS(300), IDLE(8), IDLE(8)}, "r=="}}},
    {"slow reads that move are followed",
     {{14, {READS(300), IDLE(8), IDLE(8)}, "r=="},
      {2, {IDLE(300), READS(8), IDLE(8)}, "r=="},
      {14, {IDLE(8), READS(300), IDLE(8)}, "-r="},
      {2, {IDLE(8), IDLE(300), READS(8)}, "=r="},
      {14, {READS(300), IDLE(8), IDLE(8)}, "r-="}}},
};

struct player {
    struct log_judge log;
    struct read_judge reads;
    struct verdict of_log, of_reads;
    struct msg_node_report report;
    unsigned probes;
};

struct world {
    struct player players[NODES];
    uint64_t now_ms;
};

static struct world world(void)
{
    struct world w = {0};
    for (unsigned i = 0; i < NODES; i++)
        w.players[i].of_reads.part = SLOW_READS;
    return w;
}

static void play_period(struct world *w, unsigned id, const struct disk *d)
{
    struct player *p = &w->players[id];
    const struct disk_peers peers = {
        {&w->players[(id + 1) % NODES].report, &w->players[(id + 2) % NODES].report}, NODES - 1};
    const uint32_t read_us = (p->reads.probes ? MAX(d->read, d->probe) : d->read) * MS;
    const struct disk_figures own = {
        .log_us = (uint64_t)d->log * MS,
        .log_rate = MIB(d->log_mib),
        .log_has_ended = true,
        .read_us = read_us,
        .has_read = read_us > 0,
        .read_has_ended = true,
        .probe_us = p->reads.probes ? MAX(d->probe, 1) * MS : 0,
        .has_transfer = d->has_transfer,
    };
    p->probes += p->reads.probes;
    if (d->log > 0)
        verdict_plan_finding(&p->of_log, disk_judge_log(&p->log, &own, &peers, p->of_log.holds),
                             w->now_ms);
    verdict_plan_finding(&p->of_reads, disk_judge_reads(&p->reads, &own, &peers, p->of_reads.holds),
                         w->now_ms);
    p->report = (struct msg_node_report){.log_us = d->log * MS,
                                         .log_rate = own.log_rate,
                                         .read_us = (uint32_t)p->reads.read_us,
                                         .wants_read_time = p->reads.wants_read_time};
}

static void play_phase(struct world *w, const char *name, const struct phase *phase)
{
    char got[] = "===";
    for (unsigned ms = 0; ms < phase->seconds * 1000; ms += PERIOD_MS) {
        w->now_ms += PERIOD_MS;
        for (unsigned id = 0; id < NODES; id++) {
            const struct player *p = &w->players[id];
            play_period(w, id, &phase->disks[id]);
            if (p->of_log.holds || p->of_reads.holds)
                got[id] = p->of_log.holds ? 'l' : 'r';
            else if (got[id] != '=')
                got[id] = '-';
        }
    }
    if (strcmp(got, phase->verdicts) != 0)
        fail_msg("%s: %s instead of %s after %u s", name, got, phase->verdicts,
                 (unsigned)(w->now_ms / 1000));
}

TEST(each_story_has_the_verdicts_of_its_table)
{
    for (const struct story *s = stories; s < stories + ARRAY_LEN(stories); s++) {
        struct world w = world();
        for (size_t i = 0; i < ARRAY_LEN(s->phases) && s->phases[i].seconds > 0; i++)
            play_phase(&w, s->name, &s->phases[i]);
    }
}

TEST(a_disk_that_is_always_asked_probes_in_one_period_of_twenty)
{
    struct world w = world();
    play_phase(&w, "", &(struct phase){100, {READS(60), IDLE(60), IDLE(60)}, "==="});
    assert_int_equal(w.players[1].probes, 100 * 1000 / PERIOD_MS / 20);
}

TEST(probes_end_with_the_load)
{
    struct world w = world();
    const struct phase rest = {5, {IDLE(60), IDLE(60), IDLE(60)}, "==="};
    play_phase(&w, "", &(struct phase){5, {READS(60), IDLE(60), IDLE(60)}, "==="});
    for (unsigned i = 0; i < 20; i++)
        play_phase(&w, "", &rest);
    assert_int_equal(w.players[0].probes + w.players[1].probes + w.players[2].probes, 2);
}

T_MAIN()
