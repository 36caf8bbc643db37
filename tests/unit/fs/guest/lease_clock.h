/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lease_clock.h - a clock_boot_ns that moves only when the test says so, or when a thread sleeps.
 *
 * Link with --wrap=clock_boot_ns and --wrap=nanosleep.
 */
#pragma once

#include "cluster/base/clock.h"

#define MS UINT64_C(1000000)

void pass_time(uint64_t ns);
/* For how long threads have slept since the last call. */
uint64_t take_slept_ns(void);
