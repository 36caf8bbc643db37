/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/settings.h"

#include <pthread.h>
#include "cluster/base/proto/counters.h"
#include "cluster/node/part.h"

struct override {
    uint64_t index; /* of the record */
    bool stored, applies;
    uint64_t value;
};

struct settings {
    struct override overrides[SETTINGS];
    raft_index applied; /* by group 0, when they were read */
    _Atomic bool known;
    pthread_mutex_t lock;
    struct job_policy jobs; /* lock; without job_access */
    char *job_access;       /* lock; the record's value, if it applies */
};

void settings_init(struct node *n)
{
    n->settings = g_new0(struct settings, 1);
    pthread_mutex_init(&n->settings->lock, NULL);
}

void settings_finish(struct node *n)
{
    pthread_mutex_destroy(&n->settings->lock);
    g_free(n->settings->job_access);
    g_free(n->settings);
}

static const char *configured_access(const struct node_config *c)
{
    return c->job_access ? c->job_access : "";
}

static uint64_t configured_reach(const struct node_config *c)
{
    struct errmsg why;
    uint64_t reach;
    const int err =
        setting_parse(SETTING_JOB_ACCESS, bytes_str(configured_access(c)), &reach, &why);
    return err == 0 ? reach : REACH_NONE;
}

static uint64_t configured(const struct node_config *c, enum setting key)
{
    switch (key) {
    case SETTING_JOB_ACCESS:
        return configured_reach(c);
    case SETTING_HEAL_AFTER:
        return c->heal_after_s;
    case SETTING_SNAPSHOT_RATE:
        return (uint64_t)c->snapshot_tick_bytes * (1000 / TICK_MS);
    case SETTING_SCRUB_PERIOD:
        return c->scrub_period_s;
    case SETTING_SCRUB_RATE:
        return c->scrub_rate ? c->scrub_rate : setting_default(key);
    case SETTING_SCRUB_MAX_AGE:
        return c->scrub_max_age_s;
    case SETTING_BACKUP_MAX_AGE:
        return c->backup_max_age_s;
    case SETTING_JOBS:
    case SETTING_REMOVED_KEEP:
        break;
    }
    return setting_default(key);
}

uint64_t node_setting(const struct node *n, enum setting key)
{
    const struct override *o = &n->settings->overrides[key];
    return o->applies ? o->value : configured(&n->config, key);
}

bool settings_are_known(const struct node *n)
{
    return n->settings->known;
}

bool node_job_policy(const struct node *n, struct job_policy *ret)
{
    struct settings *s = n->settings;
    if (!s->known)
        return false;
    pthread_mutex_lock(&s->lock);
    *ret = s->jobs;
    g_strlcpy(ret->job_access, s->job_access ? s->job_access : configured_access(&n->config),
              sizeof(ret->job_access));
    pthread_mutex_unlock(&s->lock);
    return true;
}

void settings_counters(struct node *n, struct counter_list *list)
{
    for (enum setting key = 0; key < SETTINGS; key++)
        counter_add_setting(list, key, configured(&n->config, key));
}

/* --- following the records -------------------------------------------------------------------- */

static void adopt_job_policy(struct settings *s, const struct kv_record *r)
{
    struct job_policy policy = {.access = JOBS_ALL};
    struct errmsg why;
    if (r && job_policy_parse(r->value, &policy, &why) < 0)
        policy.access = JOBS_OFF;
    s->overrides[SETTING_JOBS].applies = true;
    s->overrides[SETTING_JOBS].value = policy.access;
    pthread_mutex_lock(&s->lock);
    s->jobs = policy;
    pthread_mutex_unlock(&s->lock);
}

static void adopt_job_access(struct settings *s, const struct kv_record *valid)
{
    pthread_mutex_lock(&s->lock);
    g_free(s->job_access);
    s->job_access = valid ? g_strndup((const char *)valid->value.p, valid->value.n) : NULL;
    pthread_mutex_unlock(&s->lock);
}

/* r is NULL if the setting was removed. */
static void adopt(struct node *n, enum setting key, const struct kv_record *r)
{
    struct override *o = &n->settings->overrides[key];
    struct errmsg why = {""};
    char text[SETTING_TEXT_MAX];
    *o = (struct override){.index = r ? r->index : 0, .stored = r != NULL};
    const bool valid = r && setting_parse(key, r->value, &o->value, &why) == 0;
    o->applies = valid;
    if (key == SETTING_JOBS)
        adopt_job_policy(n->settings, r);
    if (key == SETTING_JOB_ACCESS)
        adopt_job_access(n->settings, valid ? r : NULL);
    if (valid)
        node_log(n, LOG_INFO, "setting key=%s value=%.*s overrides=%s", setting_name(key),
                 (int)r->value.n, (const char *)r->value.p,
                 setting_text(key, configured(&n->config, key), text));
    else if (r)
        node_log(n, LOG_WARN, "setting-invalid key=%s using=%s why=\"%s\"", setting_name(key),
                 setting_text(key, node_setting(n, key), text), why.text);
    else
        node_log(n, LOG_INFO, "setting-removed key=%s using=%s", setting_name(key),
                 setting_text(key, node_setting(n, key), text));
}

static bool has_caught_up(const struct group *g0)
{
    struct raft_status s;
    if (!g0->raft)
        return false;
    raft_get_status(g0->raft, &s);
    return s.leader != RAFT_NONE && g0->applied_term == s.term &&
           (s.role == RAFT_LEADER || g0->applied >= s.commit);
}

void settings_follow(struct group *g0)
{
    struct node *n = g0->node;
    /* A state that is being rebuilt passes through older values. */
    if (g0->applied < n->settings->applied)
        return;
    n->settings->applied = g0->applied;
    for (enum setting key = 0; key < SETTINGS; key++) {
        const struct override *o = &n->settings->overrides[key];
        const struct kv_record *r =
            records_find(kv_record_table(g0->kv), bytes_str(setting_record(key)));
        if (r ? !o->stored || r->index != o->index : o->stored)
            adopt(n, key, r);
    }
    if (!n->settings->known && has_caught_up(g0))
        n->settings->known = true;
}

/* A follower that restarts in an idle cluster may have nothing to apply. */
static void settings_tick(struct group *g)
{
    if (g->gid == 0 && !settings_are_known(g->node))
        settings_follow(g);
}

const struct replica_part settings_part = {
    .tick = settings_tick,
};
