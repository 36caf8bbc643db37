/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link_judge.h - what a test of this machine's link (slow_link.h) shows, and which test follows it. Pure.
 *
 * Two tests in a row must agree. The link to the nearest machine must be among the bad ones, or a thin line between
 * two sites would condemn every node.
 *
 * Slow: the links to most witnesses were full, while one between witnesses carried
 * SLOW_FACTOR times as much as this whole machine. So clients and other programs can only speak for a node.
 * Sending and receiving are tested apart.
 *
 * Lossy: the links to most witnesses lose 1% of their packets, and SLOW_FACTOR times as many as one between
 * witnesses. Congestion loses packets, too, so a busy direction counts only if both directions lose 3%, and
 * the witnesses are made busy as well.
 *
 * The first test only watches the ordinary traffic. But a slow leader leaves the other links idle, so the next one
 * may need padding. It gets that only up to about 100 Mbit/s, and again only after 30 s or if the rate has halved.
 *
 * A *check* only asks whether a link with a verdict is sound again. A slow one is if it carries SLOW_FACTOR times as
 * much as it did, and a lossy one if it loses as many times less in both directions, under half its former load.
 */
#pragma once

#include "cluster/base/net.h"
#include "cluster/node/slow/verdict_plan.h"

#define WITNESSES_MAX   4
#define NEAREST         0 /* the index of that witness */
#define RETEST_MS       30000
#define LOSS_MIN        10U /* in thousandths */
#define LOSS_TEST_MS    2000U
#define PADDED_RATE_MAX MIB(13) /* the test of a machine that moves more has no padding */

/* For witness i: from this node and to it; from witness i + 1 and to it. */
enum path { OUTWARD, INWARD, BACKWARD, ONWARD, PATHS };

enum test_kind {
    NO_TEST,
    FIRST_TEST,
    SECOND_TEST, /* it is to confirm the one before */
    CHECK_TEST,
};

/* Rates are in bytes a second. */
struct link_test {
    enum test_kind kind;
    unsigned n_witnesses;
    struct msg_link_sample samples[PATHS][WITNESSES_MAX]; /* a missing one is all zero */
    struct net_traffic machine;                           /* this one's rates meanwhile */
};

struct link_plan {
    struct finding finding;
    enum test_kind next; /* begins now */
    uint64_t rate;       /* this machine's, for which the next test is padded; 0: it is not */
    uint64_t ms;         /* that the next test of losses should last */
    unsigned pause_ms;   /* until a symptom begins another test */
};

/* Which connection stays full. */
enum symptom { TO_NODE, FROM_NODE, TO_CLIENT, SYMPTOMS };

static inline enum path path_of(enum symptom symptom)
{
    return symptom == FROM_NODE ? INWARD : OUTWARD;
}

/* What tests have shown lately, so that padding is rarely needed. 0: not known. */
struct rate_memory {
    uint64_t until_ms;
    uint64_t client_until_ms;  /* the same for tested[TO_CLIENT] */
    uint64_t capacity;         /* of a sound link: only a fraction of it is suspicious */
    uint64_t tested[SYMPTOMS]; /* this machine's rate before the last test with padding */
    unsigned retries;
};

/* Both judges are all zero at first. */
struct rate_judge {
    /* The caller sets these for each test: */
    enum symptom symptom;
    uint64_t padded_for; /* link_plan.rate, up to PADDED_RATE_MAX; else 0 */
    bool client_stays_full;

    struct rate_memory memory;
    enum symptom slow_symptom; /* of the last test that found the link slow */
    uint64_t slow_rate;        /* likewise */
};

struct loss_judge {
    uint64_t padded_for; /* likewise */

    unsigned empty_tests;    /* since the link was last found lossy */
    uint64_t empty_until_ms; /* after that, they are forgotten */
    uint64_t loss, load;     /* own, and padded_for, at that time */
};

struct link_plan link_judge_rate(struct rate_judge *j, const struct link_test *t, uint64_t now_ms);
struct link_plan link_judge_loss(struct loss_judge *j, const struct link_test *t, uint64_t now_ms);
/* How long a test must last to prove a loss of so many thousandths, or its absence. */
uint64_t link_judge_loss_ms(uint64_t loss);
