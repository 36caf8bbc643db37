/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_certs.h"

#include <inttypes.h>
#include "cluster/base/proto/counters.h"

#define CERT_DAYS 30
#define DAY_S     86400

static bool ends_soon(uint64_t ends, uint64_t now_s)
{
    return ends > 0 && ends <= now_s + (uint64_t)CERT_DAYS * DAY_S;
}

static char *end_text(uint64_t ends, uint64_t now_s)
{
    if (ends <= now_s)
        return g_strdup("has expired, so new connections fail");
    return g_strdup_printf("expires in %" PRIu64 " days", (ends - now_s) / DAY_S);
}

void health_client_cert(const char *name, uint64_t ends, uint64_t now_s, GArray *ret)
{
    if (!ends_soon(ends, now_s))
        return;
    g_autofree char *when = end_text(ends, now_s);
    findings_add(ret, HEALTH_DEGRADED, "client-certificate", 0,
                 "%s.crt %s; renew it (raftfsctl cert renew %s), and copy it to where it is used",
                 name, when, name);
}

/* 0: the node does not answer, or has no certificate. */
static uint64_t end_of(const struct status_node *n, enum counter_id counter)
{
    return counter_value(n->reply, counter, 0);
}

/* Each machine has its own copy of ca.crt. If one is good, the others only need that. */
static void judge_authority(const struct health_view *v, GArray *ret)
{
    g_autoptr(GString) where = g_string_new(NULL);
    uint64_t soonest = UINT64_MAX;
    bool renewed = false;
    for (unsigned i = 0; i <= v->n; i++) {
        const uint64_t ends =
            i < v->n ? end_of(&v->nodes[i], COUNTER_authority_ends) : v->authority_ends;
        if (!ends_soon(ends, v->now_s)) {
            renewed |= ends > 0;
            continue;
        }
        soonest = MIN(soonest, ends);
        g_string_append(where, where->len ? ", " : "");
        if (i < v->n)
            g_string_append_printf(where, "n%u", v->nodes[i].node);
        else
            g_string_append(where, "this machine");
    }
    if (where->len == 0)
        return;
    g_autofree char *when = end_text(soonest, v->now_s);
    if (renewed)
        findings_add(ret, HEALTH_DEGRADED, "authority", 0,
                     "the authority's certificate on %s %s; copy the renewed ca.crt there",
                     where->str, when);
    else
        findings_add(ret, HEALTH_DEGRADED, "authority", 0,
                     "the authority's certificate %s; renew it (raftfsctl cert renew ca), and copy "
                     "ca.crt to all machines",
                     when);
}

void health_certs(const struct health_view *v, GArray *ret)
{
    judge_authority(v, ret);
    for (unsigned i = 0; i < v->n; i++) {
        const struct status_node *n = &v->nodes[i];
        const uint64_t own = end_of(n, COUNTER_own_certificate_ends);
        if (!ends_soon(own, v->now_s))
            continue;
        g_autofree char *when = end_text(own, v->now_s);
        findings_add(ret, HEALTH_DEGRADED, "certificate", n->node,
                     "n%u: its certificate %s; renew it (raftfsctl cert)", n->node, when);
    }
    if (v->cert_name)
        health_client_cert(v->cert_name, v->cert_ends, v->now_s, ret);
}
