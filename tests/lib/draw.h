/* SPDX-License-Identifier: Apache-2.0 */
/*
 * draw.h - where a test that wants a fresh seed gets it.
 *
 * The seeds follow from RAFTFS_DRAW. tests/run.sh sets it to a constant, except in a soak.
 * Without it they come from the OS.
 */
#pragma once

#include <stdint.h>

/* Below 2^bits; bits is 1 to 64. Within a process each call gives another one. */
uint64_t draw_seed(unsigned bits);
