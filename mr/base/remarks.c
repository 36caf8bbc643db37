/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/remarks.h"

#include <string.h>
#include "mr/base/stage_warnings.h"

#define REMARKS_MAX 200 /* more than tasks can make, but a command may report any counter */
#define TEXT_MAX    400

static const char *const prefixes[] = {
    [REMARK_NOTE] = "raftfs\tnote-",
    [REMARK_WARNING] = "raftfs\twarning-",
    [REMARK_DOUBT] = "raftfs\tdoubt-",
    [REMARK_CLEARED] = "raftfs\tcleared-",
};

bool remark_parse(struct bytes counter, struct remark *ret)
{
    for (unsigned kind = 0; kind < ARRAY_LEN(prefixes); kind++) {
        if (!bytes_has_prefix(counter, bytes_str(prefixes[kind])))
            continue;
        const uint8_t *topic = counter.p + strlen(prefixes[kind]), *end = counter.p + counter.n;
        const uint8_t *blank = memchr(topic, ' ', (size_t)(end - topic));
        if (!blank || memchr(counter.p, '\0', counter.n))
            return false;
        *ret = (struct remark){(enum remark_kind)kind, bytes_of(topic, (size_t)(blank - topic)),
                               bytes_of(blank + 1, (size_t)(end - blank - 1))};
        return true;
    }
    return false;
}

void remarks_finish(struct remarks *r)
{
    for (unsigned i = 0; i < r->n; i++)
        g_free(r->counters[i]);
    g_free(r->counters);
    *r = (struct remarks){0};
}

static struct remark remark_at(const struct remarks *r, unsigned i)
{
    struct remark x = {0};
    const bool valid = remark_parse(bytes_str(r->counters[i]), &x);
    ASSERT(valid);
    return x;
}

static bool has(const struct remarks *r, enum remark_kind kind, struct bytes topic)
{
    for (unsigned i = 0; i < r->n; i++) {
        const struct remark x = remark_at(r, i);
        if (x.kind == kind && bytes_eq(x.topic, topic))
            return true;
    }
    return false;
}

bool remarks_merge(struct remarks *r, struct bytes counter)
{
    struct remark x;
    if (r->n == REMARKS_MAX || !remark_parse(counter, &x) || has(r, x.kind, x.topic))
        return false;
    r->counters = g_renew(char *, r->counters, r->n + 1);
    r->counters[r->n++] = g_strndup((const char *)counter.p, counter.n);
    return true;
}

void remarks_add(struct remarks *r, enum remark_kind kind, const char *topic, const char *fmt, ...)
{
    if (!r || has(r, kind, bytes_str(topic)))
        return;
    va_list ap;
    va_start(ap, fmt);
    g_autofree char *text = g_strdup_vprintf(fmt, ap);
    va_end(ap);
    g_autofree char *counter = g_strdup_printf("%s%s %.*s", prefixes[kind], topic, TEXT_MAX,
                                               g_strdelimit(text, "\t", ' '));
    (void)remarks_merge(r, bytes_str(counter));
}

int remarks_object(struct remarks *r, struct errmsg *msg, int code, const char *topic,
                   const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    g_autofree char *text = g_strdup_vprintf(fmt, ap);
    va_end(ap);
    if (r && !r->old_rules)
        return errmsg_set(msg, code, "%s", text);
    remarks_add(r, REMARK_WARNING, topic, "%s", text);
    return 0;
}

void remarks_clear_doubt(struct remarks *r, const char *topic)
{
    remarks_add(r, REMARK_CLEARED, topic, "%s", "");
}

/* Each such item says whether it had output, also in tasks of earlier releases. */
static bool has_successful_item(const struct remarks *r)
{
    const struct bytes topic = bytes_str(TOPIC_ALL_SILENT);
    return has(r, REMARK_CLEARED, topic) || has(r, REMARK_WARNING, topic);
}

bool remarks_stands(const struct remarks *r, unsigned i)
{
    const struct remark x = remark_at(r, i);
    /* Tasks that had finished before a resume added skip-bad have not cleared this topic. */
    if (bytes_eq(x.topic, bytes_str(TOPIC_ALL_SKIPPED)) && has_successful_item(r))
        return false;
    return (x.kind < REMARK_DOUBT && !is_stage_warning(&x)) || !has(r, REMARK_CLEARED, x.topic);
}

const char *remarks_find_doubt(const struct remarks *r)
{
    for (unsigned i = 0; i < r->n; i++) {
        const struct remark x = remark_at(r, i);
        if (fails_stage(&x) && remarks_stands(r, i))
            return (const char *)x.text.p;
    }
    return NULL;
}
