/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/scrub/progress.h"

/* --- the record ------------------------------------------------------------------------------- */

static void set_cursor(struct scrub_progress *p, struct bytes at)
{
    ASSERT(at.n <= sizeof(p->cursor));
    if (at.n > 0)
        memcpy(p->cursor, at.p, at.n);
    p->cursor_n = at.n;
}

void scrub_progress_load(struct scrub_progress *p, uint32_t gid, uint64_t pass,
                         const struct kv_record *r)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct msg_scrub_progress m;
    *p = (struct scrub_progress){.gid = gid, .pass = pass};
    if (!scrub_progress_decode(r, pass, &a, &m))
        return;
    p->bytes = m.bytes;
    memcpy(p->done, m.done.p, sizeof(p->done));
    p->unit = m.unit;
    set_cursor(p, m.cursor);
    p->rechecking = m.rechecking;
    p->repairs = m.repairs;
    for (; p->n_issues < m.n_issues; p->n_issues++)
        p->issues[p->n_issues] = m.issues[p->n_issues];
}

void scrub_progress_encode(const struct scrub_progress *p, struct enc *e)
{
    const struct msg_scrub_progress m = {
        .pass = p->pass,
        .bytes = p->bytes,
        .done = bytes_of(p->done, sizeof(p->done)),
        .unit = (uint16_t)p->unit,
        .cursor = bytes_of(p->cursor, p->cursor_n),
        .rechecking = p->rechecking,
        .repairs = (uint8_t)p->repairs,
        .n_issues = p->n_issues,
        .issues = (struct scrub_issue *)p->issues,
    };
    enc_scrub_progress(e, &m);
}

/* --- issues ----------------------------------------------------------------------------------- */

const struct scrub_issue *scrub_progress_issue(const struct scrub_progress *p, uint32_t node)
{
    for (unsigned i = 0; i < p->n_issues; i++)
        if (p->issues[i].node == node)
            return &p->issues[i];
    return NULL;
}

static bool is_full(const struct scrub_progress *p)
{
    return p->n_issues == ARRAY_LEN(p->issues);
}

/* A full list takes no new node. Nothing is repaired then, and the pass is not reported as good. */
static struct scrub_issue *issue_for(struct scrub_progress *p, uint32_t node)
{
    struct scrub_issue *i = (struct scrub_issue *)scrub_progress_issue(p, node);
    if (i || is_full(p))
        return i;
    p->issues[p->n_issues] = (struct scrub_issue){.gid = (uint16_t)p->gid, .node = node};
    return &p->issues[p->n_issues++];
}

static bool is_pending(const struct scrub_issue *i)
{
    return i->damage != SCRUB_INTACT && i->outcome == SCRUB_PENDING;
}

static void decide_pending(struct scrub_progress *p, enum scrub_outcome outcome)
{
    for (unsigned i = 0; i < p->n_issues; i++)
        if (is_pending(&p->issues[i]))
            p->issues[i].outcome = (uint8_t)outcome;
}

static const struct scrub_issue *first_pending(const struct scrub_progress *p)
{
    for (unsigned i = 0; i < p->n_issues; i++)
        if (is_pending(&p->issues[i]))
            return &p->issues[i];
    return NULL;
}

const struct scrub_issue *scrub_progress_patient(const struct scrub_progress *p)
{
    return p->rechecking ? first_pending(p) : NULL;
}

bool scrub_progress_awaits(const struct scrub_progress *p, uint32_t node)
{
    const struct scrub_issue *i = scrub_progress_issue(p, node);
    return i ? !i->absent || i == scrub_progress_patient(p) : !is_full(p);
}

void scrub_progress_give_up(struct scrub_progress *p, uint32_t node)
{
    struct scrub_issue *i = issue_for(p, node);
    if (!i)
        return;
    if (i == scrub_progress_patient(p))
        i->outcome = SCRUB_UNSAFE;
    i->absent = true;
}

void scrub_progress_refuse(struct scrub_progress *p)
{
    decide_pending(p, SCRUB_UNSAFE);
}

static void note_damage(struct scrub_progress *p, uint32_t node, enum scrub_damage damage)
{
    struct scrub_issue *i = issue_for(p, node);
    if (!i)
        return;
    if (i->damage == SCRUB_INTACT || p->unit < i->unit) {
        i->damage = (uint8_t)damage;
        i->unit = (uint16_t)p->unit;
    }
    if (i->outcome == SCRUB_REPAIRED)
        i->outcome = SCRUB_REPAIR_FAILED;
    if (i->outcome == SCRUB_VANISHED)
        i->outcome = SCRUB_PENDING;
}

/* Why the damaged replica must stay as it is; SCRUB_PENDING: nothing forbids its repair. */
static enum scrub_outcome obstacle(const struct scrub_progress *p, const struct scrub_answer *all,
                                   unsigned n)
{
    unsigned voters = 0, damaged = 0;
    bool unverified = is_full(p);
    for (unsigned i = 0; i < p->n_issues; i++)
        damaged += p->issues[i].damage != SCRUB_INTACT;
    for (unsigned i = 0; i < n; i++) {
        const struct scrub_issue *issue = scrub_progress_issue(p, all[i].node);
        voters += all[i].voter;
        unverified |= all[i].voter && issue && issue->absent && issue->damage == SCRUB_INTACT;
    }
    if (voters < SCRUB_VOTERS_MIN)
        return SCRUB_TOO_FEW;
    if (damaged > 1 || scrub_progress_issue(p, 0))
        return SCRUB_SEVERAL;
    if (unverified)
        return SCRUB_UNSAFE;
    return p->repairs < SCRUB_REPAIRS_MAX ? SCRUB_PENDING : SCRUB_REPAIR_FAILED;
}

/* --- a piece ---------------------------------------------------------------------------------- */

static bool has_read(const struct scrub_answer *a)
{
    return a->reported && a->err == 0;
}

/* Each store has table files of its own. And a replica that lacks a page must not outvote the one that
 * has it. */
static bool is_comparable(const struct scrub_progress *p, const struct scrub_answer *all,
                          unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        if (has_read(&all[i]) && all[i].hash == SCRUB_NO_HASH)
            return false;
    return p->unit != SCRUB_UNIT_TABLES;
}

static bool agree(bool compares, const struct scrub_answer *a, const struct scrub_answer *b)
{
    return has_read(a) && has_read(b) &&
           (!compares || (a->hash == b->hash && bytes_eq(a->next, b->next)));
}

/* An answer that more than half of all voters gave, and at least two; NULL: there is none. */
static const struct scrub_answer *majority_of(bool compares, const struct scrub_answer *all,
                                              unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        unsigned voters = 0, same = 0;
        for (unsigned k = 0; k < n; k++) {
            voters += all[k].voter;
            same += all[k].voter && agree(compares, &all[i], &all[k]);
        }
        if (same >= 2 && same * 2 > voters)
            return &all[i];
    }
    return NULL;
}

/* Of the answers that count, the one that has come least far, so that nothing is skipped. NULL:
 * nobody could read the piece. */
static const struct scrub_answer *slowest_of(bool compares, const struct scrub_answer *all,
                                             unsigned n, const struct scrub_answer *majority)
{
    const struct scrub_answer *slowest = NULL;
    for (unsigned i = 0; i < n; i++) {
        const struct scrub_answer *a = &all[i];
        if (!has_read(a) || (majority && !agree(compares, a, majority)))
            continue;
        if (!slowest || slowest->next.n == 0 ||
            (a->next.n > 0 && bytes_cmp(a->next, slowest->next) < 0))
            slowest = a;
    }
    return slowest;
}

/* Where nobody can read on, the rest of the unit is left out: it is reported as damaged. */
static void move_on(struct scrub_progress *p, const struct scrub_answer *slowest)
{
    struct bytes next = slowest ? slowest->next : BYTES_NONE;
    bool ended = bytes_cmp(next, bytes_of(p->cursor, p->cursor_n)) <= 0;
    set_cursor(p, ended ? BYTES_NONE : next);
    scrub_set_done(p->done, p->unit, ended);
    if (slowest && !p->rechecking)
        p->bytes += slowest->bytes;
}

/* True: the replica is to be repaired now. */
static bool judge_patient(struct scrub_progress *p, const struct scrub_answer *all, unsigned n,
                          const struct scrub_answer *patient, bool intact)
{
    if (intact && p->repairs > 0) {
        struct scrub_issue *i = issue_for(p, patient->node);
        i->outcome = SCRUB_REPAIRED;
        i->absent = false; /* all that it holds now comes from verified replicas */
    }
    if (intact)
        return false;
    enum scrub_outcome why = obstacle(p, all, n);
    decide_pending(p, why);
    return why == SCRUB_PENDING;
}

const struct scrub_answer *scrub_progress_take(struct scrub_progress *p,
                                               const struct scrub_answer *all, unsigned n)
{
    const struct scrub_issue *issue = scrub_progress_patient(p);
    const bool compares = is_comparable(p, all, n);
    const struct scrub_answer *majority = majority_of(compares, all, n);
    const struct scrub_answer *slowest = slowest_of(compares, all, n, majority), *patient = NULL;
    for (unsigned i = 0; i < n; i++) {
        const struct scrub_answer *a = &all[i];
        if (!a->reported)
            continue;
        if (a->err < 0)
            note_damage(p, a->node, SCRUB_UNREADABLE);
        else if (!agree(compares, a, slowest) && majority)
            note_damage(p, a->node, SCRUB_DIFFERENT);
        else if (!agree(compares, a, slowest))
            note_damage(p, 0, SCRUB_NO_MAJORITY);
        if (issue && a->node == issue->node)
            patient = a;
    }
    if (patient &&
        judge_patient(p, all, n, patient, majority && agree(compares, patient, majority)))
        return patient;
    move_on(p, slowest);
    return NULL;
}

bool scrub_progress_conclude(struct scrub_progress *p, const struct scrub_answer *all, unsigned n)
{
    const struct scrub_issue *issue = first_pending(p);
    if (!issue)
        return false;
    enum scrub_outcome why = obstacle(p, all, n);
    bool member = false;
    for (unsigned i = 0; i < n; i++)
        member |= all[i].node == issue->node;
    if (why != SCRUB_PENDING || p->rechecking || !member) {
        decide_pending(p, why == SCRUB_PENDING ? SCRUB_VANISHED : why);
        return true;
    }
    p->rechecking = true;
    p->cursor_n = 0;
    for (unsigned unit = issue->unit; unit < SCRUB_UNITS; unit++)
        scrub_set_done(p->done, unit, false);
    return true;
}
