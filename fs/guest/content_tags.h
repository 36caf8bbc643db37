/* SPDX-License-Identifier: Apache-2.0 */
/*
 * content_tags.h - numbers that tell a guest whether the data that it has kept of a file is still right, like HTTP's
 * entity tags.
 *
 * A file keeps its tag only while this node can prove that its contents are unchanged. The data version is not enough:
 * blocks change before it does, and a writer may die in between. So the tag of a large file rests on a block_lease
 * (fs/coherence.h). A write on this node ends the tag too, since it can be read and then be lost.
 *
 * A tag is never used twice by one content_tags. Any thread.
 */
#pragma once

#include "fs/volume.h"

#define CONTENT_TAGS_MAX 4096 /* the least recently used file loses its tag */

struct content_tags;

/* volume is borrowed. */
struct content_tags *content_tags_create(struct volume *volume);
void content_tags_destroy(struct content_tags *t);

/* The regular file's tag, and the attributes that go with it. 0: it has none, or that cannot be proved now. It sends no
 * request. */
uint64_t content_tag_find(struct content_tags *t, fs_ino ino, struct volume_attr *ret);
/* The same, but it tries to make one. For a file above 128 KiB that asks the groups which hold its blocks; it
 * gives up on one that is silent for 0.1 s, and may repeat a refused request for 50 ms. If another thread is asking for
 * this file, it waits up to 0.1 s for that instead. */
uint64_t content_tag_get(struct content_tags *t, fs_ino ino, struct volume_attr *ret);
