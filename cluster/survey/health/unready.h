/* SPDX-License-Identifier: Apache-2.0 */
/*
 * unready.h - the replicas that do not count for a majority (redundancy.h), in words and as JSON: why,
 * how far they are, and the time left. Pure.
 */
#pragma once

#include "cluster/survey/health/redundancy.h"

/* Ids of groups, added in rising order. */
struct gid_list {
    unsigned n;
    uint32_t gids[GROUPS_MAX + 1];
};
void gid_list_add(struct gid_list *l, uint32_t gid);
/* "group 2", "groups 0-3, 7"; g_free it. */
char *gid_list_text(const struct gid_list *l);

/* The replicas of one node that are not ready for the same reason. */
struct unready {
    uint32_t node;
    unsigned state; /* enum replica_state */
    bool answers;
    bool needed; /* they vote, in groups that are in use */
    bool votes;
    bool went_back; /* that is why it is suspect */
    struct gid_list groups;
    uint64_t silent_ms, bytes_done, bytes_left;
    uint64_t bytes_stuck;  /* of bytes_left, in logs on which it does not gain */
    uint64_t seconds_left; /* of the slowest; 0: unknown */
    uint64_t room_needed,
        disk_free; /* of the node, for state transfers that do not fit; 0: unknown */
};

/* Of struct unready, by node. A replica that only waits for an election is not among them. */
GArray *unready_find(const struct status_groups *g);
/* A sentence that begins with the node, without a line break. */
void unready_describe(const struct unready *u, GString *out);

/* Whether it gains on the writers. Call it after each of a series of surveys, which `trends` remembers. */
bool unready_gains(const struct unready *u, GArray *trends, uint64_t now_s);
GArray *unready_trends_new(void);

/* ", about 3 min left"; 0: unknown. */
void append_time_left(uint64_t s, GString *out);

/* A line for each, below a heading; nothing if all replicas are ready. */
void unready_text(const struct status_groups *g, GString *out);
/* `not_counting`: an object for each replica, also for learners that are ready. */
void unready_json(const struct status_groups *g, struct json *j);
