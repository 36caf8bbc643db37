/* SPDX-License-Identifier: Apache-2.0 */
/*
 * quota_report.h - the volume's quotas, for the status page and the metrics. They are read on a thread of the page,
 * so no viewer waits for the cluster. On a loopback address every local user is a viewer, so no output has a private
 * path, nor says who uses how much.
 */
#pragma once

#include "cluster/raftfsd/job_service.h"
#include "cluster/raftfsd/volume_view.h"

struct quota_reporter;

/* Borrows both; `jobs` tells whether this node leads group 0. */
struct quota_reporter *quota_reporter_create(struct volume_view *view, struct job_service *jobs);
void quota_reporter_destroy(struct quota_reporter *r); /* accepts NULL */
/* A page_reader: how many there are, and the fullest. Without a viewer, only the leader of group 0 reads them. */
bool quota_reporter_read(void *reporter, const struct page_visit *visit, struct json *j);
/* /quotas.json: all that were read last. Any thread. */
void quota_reporter_list(struct quota_reporter *r, GString *out);
/* The same as metrics, if this node leads group 0 and has read them lately. Any thread. */
void quota_reporter_expose(struct quota_reporter *r, struct exposition *e);
