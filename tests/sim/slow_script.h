/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slow_script.h - the means of slow_parts.c: slow parts, load, an administrator, and the nodes' verdicts.
 *
 * A missed expectation is printed and the script goes on, so that it shows all its figures. A broken
 * invariant ends the program, as in every run.
 */
#pragma once

#include "tests/sim/load_script.h"

#define DISK_RATE   (8 * RATE)
#define LARGE_BYTES KIB(128)

/* The bits of a node's verdicts about itself. */
enum { SLOW_DISK = 1, SLOW_READS = 2, SLOW_LINK = 4, LOSSY_LINK = 8 };

/* How a machine differs from a sound one. What is 0 does not differ. */
struct defect {
    const char *name;
    unsigned verdict;   /* that names it */
    unsigned tolerated; /* further verdicts that are not wrong */
    uint64_t sync_delay, sync_jitter, disk_rate, read_time, distance;
    unsigned slice_reads;
    struct lane out, in;
};

/* sim.user points to it. */
struct trial {
    unsigned verdicts[SIM_FIRST + 1]; /* by node; at most a quarter of a second old */
    unsigned ever[SIM_FIRST + 1], allowed[SIM_FIRST + 1];
    bool has_logged[SIM_FIRST + 1]; /* a verdict */
    unsigned hand_overs, loss_tests;
    uint64_t moves; /* of replicas, until the script began */
    GString *missed;

    struct net_user admin;
    bool is_greeted, is_answered;
};

struct sim *trial_create(const char *name, uint64_t seed, struct profile profile);
void trial_set_up(struct sim *s);
/* Expects that no replica has moved, and no node had a verdict without its defect. Winds the run down,
 * prints the result, and returns whether all expectations were met. */
bool trial_judge(struct sim *s);
void trial_destroy(struct sim *s);

static inline struct trial *trial_of(const struct sim *s)
{
    return s->user;
}

void expect(struct sim *s, bool is_met, const char *what);
void expect_within(struct sim *s, const char *what, uint64_t took, uint64_t limit);

/* Unlike AWAIT, it just goes on after the limit. */
#define PASS_UNTIL(s, limit, condition)                                                            \
    for (const uint64_t end = (s)->now + (limit); !(condition) && (s)->now < end;)                 \
    pass(s, MS(10))

/* Each replaces the machine's earlier defect. Only set_defect allows a verdict. */
void set_parts(struct sim *s, unsigned machine, const struct defect *d);
void set_defect(struct sim *s, unsigned id, const struct defect *d);
void set_sound(struct sim *s, unsigned machine);

struct bulk_writer *start_client(struct sim *s, uint32_t bytes, unsigned window); /* see bulk.h */
/* Cold reads alone if the defect is in reads, else large writes beside the small ones. */
struct bulk_writer *start_load(struct sim *s, const struct defect *d);
/* Measures that load for some seconds. The yardstick is the lower of two other runs: one with sound
 * nodes, and one with a dead node. */
void expect_percent_of_yardstick(struct sim *s, const struct defect *d,
                                 const struct bulk_writer *load, unsigned least);

bool leads_any(struct sim *s, unsigned id);
void move_leader(struct sim *s, uint32_t gid, unsigned to); /* it may be refused */
void drain(struct sim *s, unsigned id);
