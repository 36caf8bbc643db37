/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/web/load_samples.h"

#include <string.h>
#include "cluster/base/proto/counters.h"

#define SAVED_FORMAT 1

/* The counters of a node that are shown, and how: as so much a second. */
static const struct {
    enum counter_id counter;
    const char *json;
} lines[] = {
    {COUNTER_client_requests, "requests_per_s"},
    {COUNTER_client_bytes_received, "received_bytes_per_s"},
    {COUNTER_client_bytes_sent, "sent_bytes_per_s"},
};
#define LINES ARRAY_LEN(lines)

struct said { /* by a node, the last time */
    uint32_t node;
    uint64_t uptime_ms, counters[LINES];
};

struct step {
    bool known;
    uint64_t per_s[LINES];
};

struct load_samples {
    uint64_t at_ms; /* of the last step */
    struct said said[NODES_MAX];
    unsigned n_said;
    struct step steps[LOAD_STEPS]; /* a ring */
    unsigned next;
};

struct load_samples *load_samples_create(void)
{
    return g_new0(struct load_samples, 1);
}

void load_samples_destroy(struct load_samples *h)
{
    g_free(h);
}

static const struct said *find(const struct load_samples *h, uint32_t node)
{
    for (unsigned i = 0; i < h->n_said; i++)
        if (h->said[i].node == node)
            return &h->said[i];
    return NULL;
}

static void put(struct load_samples *h, const struct step *s)
{
    h->steps[h->next] = *s;
    h->next = (h->next + 1) % LOAD_STEPS;
}

static void put_gap(struct load_samples *h, uint64_t steps)
{
    for (uint64_t i = 0; i < MIN(steps, LOAD_STEPS); i++)
        put(h, &(struct step){0});
}

/* A longer uptime proves nothing: the sample before may have come right after a restart, too. */
static bool has_restarted(const struct said *before, const struct said *now, uint64_t ms)
{
    bool restarted = now->uptime_ms < before->uptime_ms || now->uptime_ms < ms;
    for (size_t l = 0; l < LINES; l++)
        restarted |= now->counters[l] < before->counters[l];
    return restarted;
}

bool load_samples_add(struct load_samples *h, uint64_t now_ms, const struct status_node *nodes,
                      unsigned n)
{
    uint64_t ms = now_ms - h->at_ms;
    if (h->at_ms > 0 && ms < LOAD_STEP_MS)
        return false;
    struct said said[NODES_MAX];
    unsigned n_said = 0;
    struct step step = {0};
    for (unsigned i = 0; i < n; i++) {
        const struct said *before = find(h, nodes[i].node);
        if (!nodes[i].reply)
            continue;
        struct said *now = &said[n_said++];
        *now = (struct said){.node = nodes[i].node, .uptime_ms = nodes[i].reply->uptime_ms};
        for (size_t l = 0; l < LINES; l++)
            now->counters[l] = counter_value(nodes[i].reply, lines[l].counter, 0);
        if (!before || has_restarted(before, now, ms))
            continue;
        step.known = true;
        for (size_t l = 0; l < LINES; l++)
            step.per_s[l] += (now->counters[l] - before->counters[l]) * 1000 / ms;
    }
    /* Steps that were left out, as while the machine slept, are gaps. */
    put_gap(h, h->at_ms ? ms / LOAD_STEP_MS - 1 : 0);
    put(h, &step);
    memcpy(h->said, said, n_said * sizeof(*said));
    h->n_said = n_said;
    h->at_ms = now_ms;
    return true;
}

/* u32 format, u64 time of day in ms; for each step, the oldest first, u8 known and a u64 for each line;
 * u32 CRC32C of all before. */
void load_samples_save(const struct load_samples *h, uint64_t wall_ms, struct enc *e)
{
    enc_u32(e, SAVED_FORMAT);
    enc_u64(e, wall_ms);
    for (unsigned i = 0; i < LOAD_STEPS; i++) {
        const struct step *s = &h->steps[(h->next + i) % LOAD_STEPS];
        enc_u8(e, s->known);
        for (size_t l = 0; l < LINES; l++)
            enc_u64(e, s->per_s[l]);
    }
    enc_u32(e, crc32c(0, enc_view(e).p, e->n));
}

void load_samples_restore(struct load_samples *h, uint64_t wall_ms, struct bytes saved)
{
    struct dec d = dec_of(saved);
    uint32_t format = dec_u32(&d);
    uint64_t saved_ms = dec_u64(&d);
    for (unsigned i = 0; i < LOAD_STEPS; i++) {
        struct step s = {.known = dec_u8(&d) != 0};
        for (size_t l = 0; l < LINES; l++)
            s.per_s[l] = dec_u64(&d);
        put(h, &s);
    }
    uint32_t crc = dec_u32(&d);
    if (!dec_done(&d) || format != SAVED_FORMAT || crc != crc32c(0, saved.p, saved.n - sizeof(crc)))
        put_gap(h, LOAD_STEPS);
    else if (wall_ms > saved_ms + LOAD_STEP_MS) /* the next step is the first one without a rate */
        put_gap(h, (wall_ms - saved_ms) / LOAD_STEP_MS - 1);
}

void load_samples_json(const struct load_samples *h, struct json *j)
{
    json_open(j, NULL, '{');
    json_number(j, "step_s", LOAD_STEP_MS / 1000);
    for (size_t l = 0; l < LINES; l++) {
        json_open(j, lines[l].json, '[');
        for (unsigned i = 0; i < LOAD_STEPS; i++) {
            const struct step *s = &h->steps[(h->next + i) % LOAD_STEPS];
            json_number_or_null(j, NULL, s->known, s->per_s[l]);
        }
        json_close(j, ']');
    }
    json_close(j, '}');
}
