/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/ctl_survey.h"

#include "cluster/base/clock.h"
#include "cluster/survey/health/unready.h"

/* Waits for each node that long at most: people look when something is wrong. */
#define TIMEOUT_S 5
#define REPORT_NS UINT64_C(5000000000)

unsigned ctl_survey_ms(const struct ctl *ctl)
{
    return MIN(ctl->timeout_s, TIMEOUT_S) * 1000;
}

bool ctl_survey_gains(const struct survey *s, GArray *trends)
{
    g_autoptr(GArray) all = unready_find(&s->groups);
    bool gains = false;
    for (guint i = 0; i < all->len; i++) {
        const struct unready *u = &g_array_index(all, struct unready, i);
        gains |= u->needed && unready_gains(u, trends, clock_mono_ns() / 1000000000);
    }
    return gains;
}

static bool explains_a_wait(const struct finding *f, const GArray *findings)
{
    for (guint i = 0; i < findings->len && g_str_has_prefix(f->kind, "slow-"); i++) {
        const struct finding *other = &g_array_index(findings, struct finding, i);
        if (other->awaited && other->node == f->node)
            return true;
    }
    return false;
}

void wait_report_show(struct wait_report *r, const GArray *findings, FILE *out)
{
    g_autoptr(GString) text = g_string_new(NULL);
    for (guint i = 0; i < findings->len; i++) {
        const struct finding *f = &g_array_index(findings, struct finding, i);
        if (f->awaited || f->how == HEALTH_DOWN || explains_a_wait(f, findings))
            g_string_append_printf(text, "  %s\n", f->text);
    }
    if (text->len == 0 || clock_mono_ns() < r->next_ns || g_string_hash(text) == r->hash)
        return;
    *r = (struct wait_report){clock_mono_ns() + REPORT_NS, g_string_hash(text)};
    (void)fprintf(out, "waiting:\n%s", text->str);
    (void)fflush(out);
}
