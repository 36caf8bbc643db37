/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/slow/disk_judge.h"
#include "cluster/node/slow/sorted.h"

#define SLOW_LOG_US  50000
#define SLOW_READ_US 15000 /* more than the seek of a hard disk */
#define BUSY_READ_US                                                                               \
    UINT64_C(50000) /* a stream of shorter reads explains slow log writes on any disk */
#define LOG_STRIKES  8
#define READ_STRIKES 4
#define PROBE_PAUSE  20 /* periods */

/* True: this period finds the disk slow. One stalled write does not: the disk must still be slow after it. */
static bool strike(struct strikes *s, bool is_bad, bool has_ended, unsigned limit)
{
    if (is_bad)
        s->count += s->count < limit;
    else
        s->count -= s->count > 0;
    const bool is_slow = s->count == limit && s->has_ended;
    s->has_ended = s->count > 0 && (s->has_ended || (is_bad && has_ended));
    return is_slow;
}

static bool logs_as_much(uint64_t rate, uint64_t as)
{
    return MAX(rate, SMALL_WRITE_BYTES) >= as / 2;
}

/* 0: not known, until most have answered. */
static uint64_t read_us_of_peers(const struct disk_figures *own, const struct disk_peers *peers)
{
    struct sorted others = {0};
    unsigned answers = 0;
    for (unsigned i = 0; i < peers->n; i++) {
        const struct msg_node_report *r = peers->reports[i];
        answers += r->read_us > 0;
        if (r->read_us > 0 && logs_as_much(r->log_rate, own->log_rate))
            sorted_add(&others, r->read_us);
    }
    return 2 * answers > peers->n ? sorted_majority(&others) : 0;
}

/* --- the log ---------------------------------------------------------------------------------- */

/* How long that node would take for a write of so many bytes. The sync's share does not grow with them. */
static uint64_t scaled_log_us(const struct msg_node_report *r, uint64_t bytes)
{
    const uint64_t theirs = MAX(r->log_bytes, SMALL_WRITE_BYTES);
    /* If all its writes are small, nothing is known of its bandwidth. */
    const uint64_t fixed_us = r->log_bytes > SMALL_WRITE_BYTES ? MIN(r->sync_us, r->log_us) : 0;
    return fixed_us + (r->log_us - fixed_us) * MAX(bytes, theirs) / theirs;
}

struct finding disk_judge_log(struct log_judge *j, const struct disk_figures *own,
                              const struct disk_peers *peers, bool has_verdict)
{
    struct sorted others = {0};
    for (unsigned i = 0; i < peers->n; i++) {
        const struct msg_node_report *r = peers->reports[i];
        if (r->log_us > 0 && logs_as_much(r->log_rate, own->log_rate))
            sorted_add(&others, scaled_log_us(r, own->log_bytes));
    }
    const uint64_t theirs = sorted_majority(&others);
    const uint64_t usual_read_us = MAX(BUSY_READ_US, SLOW_FACTOR * read_us_of_peers(own, peers));
    const bool is_busy = (own->read_us > 0 && own->read_us < usual_read_us) || own->has_transfer;
    const bool is_worse = others.n > 0 && own->log_us >= SLOW_FACTOR * theirs;
    const bool is_bad = is_worse && own->log_us >= SLOW_LOG_US && (!is_busy || has_verdict);
    if (is_bad || !has_verdict)
        j->sound_periods = 0;
    else if (others.n > 0 && !is_worse && logs_as_much(own->log_rate, j->slow_rate))
        j->sound_periods++;
    if (strike(&j->strikes, is_bad, own->log_has_ended, LOG_STRIKES)) {
        j->slow_rate = own->log_rate;
        j->strikes =
            (struct strikes){0}; /* a renewal is to show that the hand-over has not helped */
        return (struct finding){FOUND_SLOW, own->log_us, theirs};
    }
    if (j->sound_periods < LOG_STRIKES)
        return (struct finding){FOUND_NOTHING};
    j->sound_periods = 0;
    return (struct finding){FOUND_SOUND};
}

/* --- reads ------------------------------------------------------------------------------------ */

static struct finding judge_load(struct read_judge *j, const struct disk_figures *own,
                                 const struct disk_peers *peers, bool has_verdict)
{
    const uint64_t theirs = read_us_of_peers(own, peers);
    const bool is_long = own->read_us >= SLOW_READ_US;
    j->wants_read_time = is_long;
    if (!own->has_read || (is_long && theirs == 0))
        return (struct finding){FOUND_NOTHING};
    const bool is_bad = is_long && own->read_us >= SLOW_FACTOR * theirs;
    if (!strike(&j->strikes, is_bad, own->read_has_ended, READ_STRIKES))
        return (struct finding){FOUND_NOTHING};
    j->slow_us = own->read_us;
    j->others_us = theirs;
    if (!has_verdict)
        j->at_rest = NOT_PROBED;
    return (struct finding){FOUND_SLOW, own->read_us, theirs};
}

static struct finding judge_probe(struct read_judge *j, const struct disk_figures *own)
{
    j->probe_us = own->probe_us > 0 ? MAX(own->probe_us, own->read_us) : 0;
    j->pause = PROBE_PAUSE;
    const bool is_fast =
        j->probe_us > 0 && j->probe_us < MAX(SLOW_READ_US, SLOW_FACTOR * j->others_us);
    if (j->at_rest == NOT_PROBED && (is_fast || j->was_idle))
        j->at_rest = is_fast ? PROBED_FAST : PROBED_SLOW;
    return (struct finding){is_fast && j->at_rest == PROBED_SLOW ? FOUND_SOUND : FOUND_NOTHING};
}

static bool has_equal_under_load(const struct read_judge *j, const struct disk_peers *peers)
{
    for (unsigned i = 0; i < peers->n; i++)
        if (peers->reports[i]->wants_read_time &&
            SLOW_FACTOR * peers->reports[i]->read_us > j->slow_us)
            return true;
    return false;
}

static bool is_asked(const struct disk_peers *peers)
{
    for (unsigned i = 0; i < peers->n; i++)
        if (peers->reports[i]->wants_read_time)
            return true;
    return false;
}

struct finding disk_judge_reads(struct read_judge *j, const struct disk_figures *own,
                                const struct disk_peers *peers, bool has_verdict)
{
    j->pause -= j->pause > 0;
    const struct finding f =
        j->probes ? judge_probe(j, own) : judge_load(j, own, peers, has_verdict);
    const bool checks = j->at_rest == NOT_PROBED || (j->at_rest == PROBED_SLOW && j->pause == 0);
    j->was_idle = !j->probes && own->read_us == 0;
    j->probes = (is_asked(peers) && j->pause == 0) || (has_verdict && j->was_idle && checks);
    if (j->pause > 0 && j->probe_us > 0)
        j->read_us = MAX(j->probe_us, own->read_us);
    else
        j->read_us = j->wants_read_time ? own->read_us : 0;
    if (has_verdict && j->at_rest == PROBED_FAST && has_equal_under_load(j, peers))
        return (struct finding){FOUND_BUSY};
    return f;
}
