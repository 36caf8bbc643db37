/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rocks_tail.h - checks what RocksDB trusts when it opens a table. C++ only.
 *
 * RocksDB parses a table's properties before it verifies their checksum, and allocates whatever
 * size the footer gives, which has no checksum. One flipped bit there would abort the process at
 * each start. So every table is opened through the environment of rocks_nowait.h, which asks here.
 */
#pragma once

/* Names the part of the table that is damaged. nullptr leaves the verdict to RocksDB: nothing is
 * wrong, the format is unknown, or a read failed. Reads about 1 KiB and waits for it. Any thread. */
const char *rocks_tail_damage(int fd);
