/* SPDX-License-Identifier: Apache-2.0 */
/*
 * binary.h - tells binary files of any format, such as photos, from text. Pure.
 *
 * A command gets a binary file whole, and without an added newline. No single byte proves that a file is
 * binary: logs have holes of NULs and bursts of garbage, and tables have control characters as separators.
 * Nor does the beginning prove that it is text. So the lines of a sample are weighed against each other.
 */
#pragma once

#include "cluster/base/bytes.h"

#define BINARY_WINDOW ((size_t)4096)

/* All of a small file. Of a larger one: its first window, another one, and its last. */
struct binary_sample {
    size_t n;
    uint8_t bytes[3 * BINARY_WINDOW];
};

/* For a stream: adds its next bytes to a sample that was zeroed at first. */
void binary_sample_add(struct binary_sample *s, struct bytes b);
bool binary_detect(const struct binary_sample *s);
