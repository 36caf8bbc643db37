/* SPDX-License-Identifier: Apache-2.0 */
/* age.h - how long ago something happened, and how long ago it may be by the nodes' settings. Pure. */
#pragma once

#include "cluster/base/proto/counters.h"
#include "cluster/survey/health/health.h"

#define AGE_TEXT_MAX 32

/* Seconds; 0 if then_s is in the future, for clocks differ. */
static inline uint64_t age_of(uint64_t then_s, uint64_t now_s)
{
    return now_s > then_s ? now_s - then_s : 0;
}

/* "40 seconds", "5 minutes", "30 hours", "12 days", rounded down. Returns `text`. */
const char *age_text(uint64_t s, char text[AGE_TEXT_MAX]);

/* The strictest limit that a node reports in this counter, in seconds; 0: none does. */
uint64_t age_limit(const struct health_view *v, enum counter_id counter);
