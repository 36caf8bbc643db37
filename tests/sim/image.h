/* SPDX-License-Identifier: Apache-2.0 */
/* image.h - a copy of a node's disk and state stores, to which the node can be put back. */
#pragma once

#include "tests/sim/sim.h"

struct disk_image;

/* Copies what a power loss would leave now. The node may be running, but must have no side files. */
struct disk_image *image_take(struct sim_node *sn);
void image_free(struct disk_image *image);
/* The node must be down. The file `kept` of its data directory stays as it is; NULL: none does. The
 * checkers no longer expect the node to keep its promises. */
void image_restore(struct sim_node *sn, const struct disk_image *image, const char *kept);
