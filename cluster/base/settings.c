/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/settings.h"

#include <inttypes.h>
#include "cluster/base/limits.h"
#include "cluster/base/proto/heal_state.h"
#include "cluster/base/search.h"
#include "cluster/base/text/duration.h"
#include "cluster/base/text/nearest.h"
#include "cluster/base/text/size.h"

#define DAYS(n) (UINT64_C(86400) * (n))

static_assert(SETTING_TEXT_MAX >= DURATION_TEXT_MAX, "a duration fits");

enum kind { POLICY, ACCESS, DURATION, RATE };

static const struct definition {
    const char *record;
    enum kind kind;
    const char *zero; /* the word for 0; NULL: it is no valid value */
    uint64_t standard, max;
} definitions[SETTINGS] = {
    [SETTING_JOBS] = {SETTING_RECORDS "jobs", POLICY, "all", JOBS_ALL, JOBS_LISTED},
    [SETTING_JOB_ACCESS] = {SETTING_RECORDS "job-access", ACCESS, "none", REACH_NONE, REACH_LISTED},
    [SETTING_HEAL_AFTER] = {SETTING_RECORDS "heal-after", DURATION, "never", 0, HEAL_AFTER_MAX_S},
    [SETTING_SNAPSHOT_RATE] = {SETTING_RECORDS "snapshot-rate", RATE, "auto", 0, MIB(1000)},
    [SETTING_SCRUB_PERIOD] = {SETTING_RECORDS "scrub-period", DURATION, "never", DAYS(30),
                              DAYS(3650)},
    /* The default reads 10 TB in a week. */
    [SETTING_SCRUB_RATE] = {SETTING_RECORDS "scrub-rate", RATE, NULL, MIB(16), MIB(10000)},
    [SETTING_SCRUB_MAX_AGE] = {SETTING_RECORDS "scrub-max-age", DURATION, "never", 0, DAYS(3650)},
    [SETTING_BACKUP_MAX_AGE] = {SETTING_RECORDS "backup-max-age", DURATION, "never", 0, DAYS(3650)},
    [SETTING_REMOVED_KEEP] = {SETTING_RECORDS "removed-keep", DURATION, "0", DAYS(30), DAYS(3650)},
};

const char *setting_record(enum setting key)
{
    return definitions[key].record;
}

const char *setting_name(enum setting key)
{
    return setting_record(key) + strlen(SETTING_RECORDS);
}

uint64_t setting_default(enum setting key)
{
    return definitions[key].standard;
}

int setting_find(const char *name, enum setting *ret, struct errmsg *msg)
{
    const char *names[SETTINGS + 1] = {0};
    for (enum setting key = 0; key < SETTINGS; key++) {
        names[key] = setting_name(key);
        if (strcmp(name, names[key]) == 0) {
            *ret = key;
            return 0;
        }
    }
    const char *near = nearest_name(name, names);
    if (near)
        return errmsg_set(msg, -ERR_INVALID, "unknown setting \"%s\"; did you mean \"%s\"?", name,
                          near);
    g_autofree char *list = g_strjoinv(", ", (char **)names);
    return errmsg_set(msg, -ERR_INVALID,
                      "unknown setting \"%s\"; the settings are %s; other keys belong in each "
                      "node's file, see raftfs.conf(5)",
                      name, list);
}

/* --- values ----------------------------------------------------------------------------------- */

/* Bytes that no valid value has give "", which no parser accepts. g_free the result. */
static char *string_of(struct bytes text)
{
    if (text.n == 0 || text.n > RECORD_VALUE_MAX || memchr(text.p, '\0', text.n))
        return g_strdup("");
    return g_strndup((const char *)text.p, text.n);
}

static int parse_duration(enum setting key, struct bytes text, uint64_t *ret, struct errmsg *msg)
{
    const struct definition *d = &definitions[key];
    g_autofree char *string = string_of(text);
    char max[DURATION_TEXT_MAX];
    uint64_t s;
    if (duration_parse(string, &s) < 0 || s == 0 || s > d->max)
        return errmsg_set(msg, -ERR_INVALID,
                          "%s: expected %s, or a number with a unit (s, m, h, d) from 1s to %s",
                          setting_name(key), d->zero, duration_text(d->max, max));
    *ret = s;
    return 0;
}

static int parse_rate(enum setting key, struct bytes text, uint64_t *ret, struct errmsg *msg)
{
    const struct definition *d = &definitions[key];
    uint64_t mib;
    if (size_parse_mib(text, d->max / MIB(1), &mib) < 0 || mib == 0)
        return errmsg_set(
            msg, -ERR_INVALID, "%s: expected %s%sa size per second from 1M to %" PRIu64 "M",
            setting_name(key), d->zero ? d->zero : "", d->zero ? ", or " : "", d->max >> 20);
    *ret = MIB(mib);
    return 0;
}

static int parse_access(struct bytes text, uint64_t *ret, struct errmsg *msg)
{
    struct job_access a CLEANUP(job_access_finish) = {0};
    const int err = job_access_parse(text, &a, msg);
    if (err == 0)
        *ret = a.all ? REACH_ALL : a.network || a.n_paths > 0 ? REACH_LISTED : REACH_NONE;
    return err;
}

int setting_parse(enum setting key, struct bytes text, uint64_t *ret, struct errmsg *msg)
{
    const struct definition *d = &definitions[key];
    if (d->zero && bytes_eq(text, bytes_str(d->zero))) {
        *ret = 0;
        return 0;
    }
    if (d->kind == DURATION)
        return parse_duration(key, text, ret, msg);
    if (d->kind == RATE)
        return parse_rate(key, text, ret, msg);
    if (d->kind == ACCESS)
        return parse_access(text, ret, msg);
    struct job_policy policy = {0};
    int err = job_policy_parse(text, &policy, msg);
    if (err == 0)
        *ret = policy.access;
    return err;
}

const char *setting_text(enum setting key, uint64_t value, char text[SETTING_TEXT_MAX])
{
    const struct definition *d = &definitions[key];
    if (value == 0 && d->zero)
        return d->zero;
    if (d->kind == POLICY)
        return value == JOBS_OFF ? "off" : "a list";
    if (d->kind == ACCESS)
        return value == REACH_ALL ? "all" : "a list";
    if (d->kind == DURATION)
        return duration_text(value, text);
    g_snprintf(text, SETTING_TEXT_MAX, "%" PRIu64 "M", (uint64_t)((value + KIB(512)) >> 20));
    return text;
}

int conf_setting(const struct conf *c, enum setting key, struct errmsg *msg, uint64_t *ret)
{
    const struct definition *d = &definitions[key];
    const struct conf_entry *e = conf_next(c, setting_name(key), NULL);
    struct errmsg why;
    uint64_t mib = 0;
    if (!e)
        *ret = d->standard;
    else if (d->kind == RATE && conf_mib(c, e->key, 1, d->max / MIB(1), &why, &mib) == 0)
        *ret = MIB(mib);
    else if (setting_parse(key, bytes_str(e->value), ret, &why) < 0)
        return conf_error(e, msg, "%s", why.text);
    return 0;
}

/* --- who may run jobs ------------------------------------------------------------------------- */

static bool policy_add(struct job_policy *p, const char *word)
{
    const bool is_group = word[0] == '@';
    guint64 id;
    if (p->n_uids + p->n_gids == JOB_POLICY_IDS_MAX ||
        !g_ascii_string_to_unsigned(word + is_group, 10, 0, UINT32_MAX - 1, &id, NULL))
        return false;
    if (is_group)
        p->gids[p->n_gids++] = (uint32_t)id;
    else
        p->uids[p->n_uids++] = (uint32_t)id;
    return true;
}

int job_policy_parse(struct bytes text, struct job_policy *ret, struct errmsg *msg)
{
    g_autofree char *string = string_of(text);
    g_auto(GStrv) words = g_strsplit(string, ",", 0);
    struct job_policy p = {.access = strcmp(string, "all") == 0   ? JOBS_ALL
                                     : strcmp(string, "off") == 0 ? JOBS_OFF
                                                                  : JOBS_LISTED};
    bool valid = words[0] != NULL;
    for (char **word = words; p.access == JOBS_LISTED && valid && *word; word++)
        valid = policy_add(&p, *word);
    if (!valid)
        return errmsg_set(msg, -ERR_INVALID,
                          "jobs: expected all, off, or up to %d numeric uids and @gids, such as "
                          "1500,@2000",
                          JOB_POLICY_IDS_MAX);
    *ret = p;
    return 0;
}

bool job_policy_allows(const struct job_policy *p, uint32_t uid, uint32_t gid,
                       const uint32_t *groups, unsigned n_groups)
{
    if (p->access != JOBS_LISTED)
        return p->access == JOBS_ALL;
    bool allowed =
        uid == 0 || ids_have(p->uids, p->n_uids, uid) || ids_have(p->gids, p->n_gids, gid);
    for (unsigned i = 0; i < n_groups && !allowed; i++)
        allowed = ids_have(p->gids, p->n_gids, groups[i]);
    return allowed;
}
