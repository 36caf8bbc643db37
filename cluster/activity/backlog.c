/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/activity/backlog.h"

#define NS_PER_S     UINT64_C(1000000000)
#define DAY_NS       (86400 * NS_PER_S)
#define NS_PER_BYTE  (DAY_NS / BACKLOG_DAILY_BYTES)
#define QUEUED_BYTES KIB(256) /* of all users */
#define FOLDS        4        /* of one user; the last one also takes all further commands */

struct record {
    struct removed_name is; /* its strings point into `text`, or are static */
    bool renames;           /* it stands for at least one rename */
    uint8_t text[];
};

struct user {
    uint32_t uid;
    GQueue exact, folds;  /* struct record, oldest first */
    size_t bytes;         /* of `exact` */
    uint64_t refilled_at; /* when the allowance will be whole again */
    uint64_t folds_due_at;
};

struct backlog {
    struct user users[BACKLOG_USERS + 1]; /* the last one is shared */
    size_t bytes;
    size_t turn; /* the user that the next report begins with */
    uint32_t serial;
};

struct backlog *backlog_create(void)
{
    return g_new0(struct backlog, 1);
}

void backlog_destroy(struct backlog *b)
{
    for (size_t i = 0; i < ARRAY_LEN(b->users); i++) {
        g_queue_clear_full(&b->users[i].exact, g_free);
        g_queue_clear_full(&b->users[i].folds, g_free);
    }
    g_free(b);
}

static struct record *record_create(const struct removed_name *from)
{
    struct record *r = g_malloc(sizeof(*r) + removed_name_size(from));

    r->is = *from;
    r->renames = from->to.n > 0;
    removed_name_relocate(&r->is, r->text);
    return r;
}

static void remove_record(struct backlog *b, struct user *u, GQueue *queue, GList *link)
{
    struct record *r = link->data;
    const size_t size = queue == &u->exact ? removed_name_size(&r->is) : 0;

    u->bytes -= size;
    b->bytes -= size;
    g_queue_delete_link(queue, link);
    g_free(r);
}

/* A new user takes the idle place with the largest allowance, and gets no more than that. */
static struct user *find_user(struct backlog *b, uint32_t uid)
{
    struct user *idle = NULL;

    for (struct user *u = b->users; u < &b->users[BACKLOG_USERS]; u++) {
        if (u->uid == uid)
            return u;
        if (!u->exact.length && !u->folds.length && (!idle || u->refilled_at < idle->refilled_at))
            idle = u;
    }
    if (!idle)
        return &b->users[BACKLOG_USERS];
    idle->uid = uid;
    return idle;
}

static uint64_t names_in(const struct removed_name *r)
{
    return r->count + (r->kind != REMOVED_FOLDED);
}

/* --- folding ---------------------------------------------------------------------------------- */

/* Makes a folded record cover the directory that holds `path`. */
static void widen(struct removed_name *fold, struct bytes path, uint64_t dir)
{
    const struct bytes parent = path_parent(path), root = bytes_str("/");

    if (dir == fold->dir && bytes_eq(parent, fold->path))
        return;
    while (!path_is_within(parent, fold->path) && !bytes_eq(fold->path, root)) {
        fold->path = path_parent(fold->path);
        fold->dir = 0;
    }
    if (bytes_eq(parent, fold->path))
        fold->dir = dir;
}

static void merge(struct removed_name *fold, const struct removed_name *r)
{
    widen(fold, r->path, r->dir);
    if (r->to.n)
        widen(fold, r->to, r->to_dir);
    fold->time = r->time;
    fold->count += names_in(r);
    if (fold->uid != r->uid)
        fold->uid = ACTIVITY_NO_UID;
    if (fold->pid != r->pid)
        fold->pid = 0;
    if (!bytes_eq(fold->command, r->command))
        fold->command = BYTES_NONE;
}

static void become_folded(struct removed_name *r)
{
    const struct removed_name first = *r;

    *r = (struct removed_name){.kind = REMOVED_FOLDED,
                               .uid = first.uid,
                               .pid = first.pid,
                               .command = first.command,
                               .dir = first.dir,
                               .path = path_parent(first.path)};
    merge(r, &first);
}

/* A record stays exact for as long as it is the only one of its command. */
static void fold_record(struct user *u, const struct removed_name *r)
{
    unsigned n = 0;

    for (const GList *l = u->folds.head; l; l = l->next) {
        struct record *into = l->data;
        if (++n < FOLDS && !(into->is.uid == r->uid && bytes_eq(into->is.command, r->command)))
            continue;
        if (into->is.kind != REMOVED_FOLDED)
            become_folded(&into->is);
        merge(&into->is, r);
        into->renames |= r->to.n > 0;
        return;
    }
    g_queue_push_tail(&u->folds, record_create(r));
}

/* --- adding ----------------------------------------------------------------------------------- */

static bool covers(const struct removed_name *dir, const struct record *r)
{
    return r->is.pid == dir->pid && r->is.uid == dir->uid && !r->renames &&
           path_is_within(r->is.path, dir->path) &&
           (r->is.kind == REMOVED_FOLDED || r->is.path.n > dir->path.n);
}

static void absorb(struct backlog *b, struct user *u, GQueue *queue, struct removed_name *dir)
{
    for (GList *l = queue->head, *next; l; l = next) {
        const struct record *r = l->data;
        next = l->next;
        if (covers(dir, r)) {
            dir->count += names_in(&r->is);
            remove_record(b, u, queue, l);
        }
    }
}

static bool may_queue(const struct backlog *b, const struct user *u, size_t size, uint64_t now)
{
    return u->bytes + size <= REMOVED_REPORT_BYTES && b->bytes + size <= QUEUED_BYTES &&
           u->refilled_at + (u->bytes + size) * NS_PER_BYTE <= now + DAY_NS;
}

void backlog_add(struct backlog *b, const struct removed_name *r)
{
    struct user *u = find_user(b, r->uid);
    struct removed_name added = *r;
    const size_t size = removed_name_size(r);

    if (r->kind == REMOVED_DIRECTORY) {
        absorb(b, u, &u->exact, &added);
        absorb(b, u, &u->folds, &added);
    }
    if (!may_queue(b, u, size, r->time)) {
        fold_record(u, &added);
        return;
    }
    g_queue_push_tail(&u->exact, record_create(&added));
    u->bytes += size;
    b->bytes += size;
}

/* --- taking ----------------------------------------------------------------------------------- */

/* Folded records go first: a busy user's other queue is never empty. NULL: nothing is due. */
static GQueue *due_queue(struct user *u, uint64_t now, bool flush)
{
    if (u->folds.length && (flush || now >= u->folds_due_at))
        return &u->folds;
    return u->exact.length ? &u->exact : NULL;
}

static void append_record(const struct removed_name *r, uint32_t serial, struct arena *a,
                          struct msg_activity_report *m)
{
    if (!m->removed)
        m->removed = arena_array(a, REMOVED_NAMES_MAX, sizeof(*m->removed));
    ASSERT(m->n_removed < REMOVED_NAMES_MAX);
    struct removed_name *to = &m->removed[m->n_removed++];
    *to = *r;
    to->serial = serial;
    removed_name_relocate(to, arena_alloc(a, removed_name_size(r)));
}

void backlog_take(struct backlog *b, uint64_t now, bool flush, struct arena *a,
                  struct msg_activity_report *ret)
{
    const size_t users = ARRAY_LEN(b->users);
    size_t space = REMOVED_REPORT_BYTES;

    ret->removed = NULL;
    ret->n_removed = 0;
    for (size_t idle = 0; idle < users; b->turn = (b->turn + 1) % users) {
        struct user *u = &b->users[b->turn];
        GQueue *queue = due_queue(u, now, flush);
        idle = queue ? 0 : idle + 1;
        if (!queue)
            continue;
        const struct record *r = queue->head->data;
        const size_t size = removed_name_size(&r->is);
        if (size > space)
            return;
        space -= size;
        append_record(&r->is, ++b->serial, a, ret);
        remove_record(b, u, queue, queue->head);
        if (queue == &u->exact)
            u->refilled_at = MAX(u->refilled_at, now) + size * NS_PER_BYTE;
        else if (!queue->length)
            u->folds_due_at = now + BACKLOG_FOLD_S * NS_PER_S;
    }
}
