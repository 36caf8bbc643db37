/* SPDX-License-Identifier: Apache-2.0 */
/*
 * workers.h - the threads that read the kernel's requests and serve them.
 *
 * Each serves one request from start to end. Another one starts when none is left to read, up to
 * WORKERS_MAX. One ends after its request if WORKERS_IDLE others are idle. For a second after all were
 * busy, up to twice as many stay.
 *
 * libfuse's own loop would do, but requests must pass channel.c first, and from 3.18.3 on libfuse has
 * no hook for that.
 */
#pragma once

#include "cluster/base/defs.h"

struct daemon;

/* For the main thread, after INIT was answered. Returns when the file system was unmounted or a signal has
 * ended the session, and all workers have ended: 0, or a negative errno if the device failed. */
NODISCARD int workers_run(struct daemon *d);
