/* SPDX-License-Identifier: Apache-2.0 */
/*
 * volume_view.h - the file system as the status page reads it. The volume is read-only, so it has no session that
 * could expire or be evicted.
 */
#pragma once

#include "cluster/web/page_reader.h"

struct volume;
struct volume_view;

struct volume_view *volume_view_create(struct client *c); /* borrows it */
void volume_view_destroy(struct volume_view *view);

/* Calls `read` with the volume, which is opened at the first use. Its requests end when `cancel` fires. Returns the
 * result of `read`, or a negative errno; -ENOENT: the cluster has no file system yet. Any thread. */
NODISCARD int volume_view_use(struct volume_view *view, struct client_cancel *cancel,
                              int (*read)(void *ctx, struct volume *v), void *ctx);
/* A page_reader: mr/jobs/overview.h. */
bool volume_view_read_jobs(void *view, const struct page_visit *visit, struct json *j);
