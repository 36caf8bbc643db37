/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What /proc has shown of a process is kept until a further lock is lost, which begins a new *generation*. A judgement
 * reads /proc without the lock, from a copy of the process's entry and a list of the losses that never changes.
 */
#include "fs/fuse/base/lock_fence.h"

#include <inttypes.h>
#include <pthread.h>
#include "cluster/base/clock.h"
#include "cluster/base/log.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/base/process_view.h"
#include "fs/opcodes.h"

#define RELEASE_NS UINT64_C(500000000) /* longer than the kernel takes from FLUSH to RELEASE */
#define PRUNE_NS   UINT64_C(1000000000)
#define ELDERS_MAX 256

struct lost_locks {
    uint64_t generation;
    GArray *all;                                /* struct lost_lock */
    GHashTable *by_ino, *by_handle, *by_locker; /* to one of those */
};

/* Why a process is a dependant. */
struct cause {
    uint64_t ino;          /* 0: it is none */
    pid_t holder, session; /* the session is the holder's */
};

struct process {
    uint64_t identity;
    uint64_t generation; /* to which the next ones belong */
    bool is_read;        /* from /proc */
    unsigned closes,
        closes_seen;     /* of lost files, in that generation: now, and before `held` was read */
    uint64_t held;       /* the lost file of which it is a holder; or 0 */
    uint64_t closing;    /* the same during its FLUSH, when the descriptor is gone already */
    bool is_mere_locker; /* no descriptor shows `held` */
    bool has_passed_on;  /* the same, although its descriptors are shown: it has no dependants */
    bool is_spared;      /* it runs on another terminal than the holders of both causes */
    pid_t session;
    struct cause found;             /* in its elder */
    uint64_t logged_ino;            /* the log has named it, with this file */
    struct cause kept;              /* the record's, which outlasts the generation */
    uint64_t kept_ns;               /* the same */
    struct saved_dependant *record; /* or NULL; not valid in a copy */
};

struct lock_fence {
    const struct lock_fence_ops *ops;
    bool (*is_unchanged)(void *mount); /* or NULL */
    void *mount;
    struct saved *saved;
    enum saved_kind kind;
    _Atomic bool is_idle;
    _Atomic uint64_t closed_ns; /* the last FLUSH of a lost file */

    pthread_mutex_t search_lock; /* one search runs at a time; guards these; before `lock` */
    uint64_t searched_generation, searched_last;

    pthread_mutex_t lock; /* guards what follows */
    struct lost_locks *lost;
    GArray *listed;        /* scratch space for ops->list */
    GHashTable *processes; /* pid -> struct process */
    uint64_t pruned_ns;
};

/* Extended attributes are left out, because they also carry the command that resumes a mount. */
bool lock_fence_covers(uint32_t opcode, const void *in)
{
    return request_classes(opcode, in) & OPCODE_FENCED;
}

/* --- the lost locks --- */

static const struct lost_lock *lock_of_file(const struct lost_locks *l, uint64_t ino)
{
    return g_hash_table_lookup(l->by_ino, &ino);
}

static const struct lost_lock *lock_of_handle(const struct lost_locks *l, uint64_t handle)
{
    return g_hash_table_lookup(l->by_handle, &handle);
}

static const struct lost_lock *lock_of_locker(const struct lost_locks *l, pid_t process)
{
    return g_hash_table_lookup(l->by_locker, GINT_TO_POINTER(process));
}

static bool is_in_doubt(const struct lost_locks *l, uint64_t ino)
{
    const struct lost_lock *lock = lock_of_file(l, ino);

    return lock && lock->is_in_doubt;
}

static struct lost_locks *lost_locks_copy(GArray *listed, uint64_t generation)
{
    struct lost_locks *l = g_atomic_rc_box_new(struct lost_locks);

    *l = (struct lost_locks){.generation = generation,
                             .all = g_array_copy(listed),
                             .by_ino = g_hash_table_new(g_int64_hash, g_int64_equal),
                             .by_handle = g_hash_table_new(g_int64_hash, g_int64_equal),
                             .by_locker = g_hash_table_new(NULL, NULL)};
    for (guint i = 0; i < l->all->len; i++) {
        struct lost_lock *lock = &g_array_index(l->all, struct lost_lock, i);
        if (lock->is_read_only || !lock_of_file(l, lock->ino))
            g_hash_table_insert(l->by_ino, &lock->ino, lock);
        g_hash_table_insert(l->by_handle, &lock->handle, lock);
        g_hash_table_insert(l->by_locker, GUINT_TO_POINTER(lock->locker), lock);
    }
    return l;
}

static void lost_locks_finish(void *locks)
{
    struct lost_locks *l = locks;

    g_hash_table_unref(l->by_locker);
    g_hash_table_unref(l->by_handle);
    g_hash_table_unref(l->by_ino);
    g_array_unref(l->all);
}

static void lost_locks_unref(struct lost_locks *l)
{
    g_atomic_rc_box_release_full(l, lost_locks_finish);
}
DEFINE_CLEANUP(struct lost_locks *, lost_locks_unref)

static bool is_listed(const struct lost_locks *l, const struct lost_lock *lock)
{
    const struct lost_lock *known = lock_of_handle(l, lock->handle);

    return known && known->is_in_doubt == lock->is_in_doubt;
}

/* A release outdates only what was found of that file's holders, and they are noticed one by one. */
static bool begins_generation(const struct lost_locks *l, const GArray *listed)
{
    bool begins = false;

    for (guint i = 0; i < listed->len; i++)
        begins |= !is_listed(l, &g_array_index(listed, struct lost_lock, i));
    for (guint i = 0; i < l->all->len && listed->len != l->all->len; i++)
        begins |= g_array_index(l->all, struct lost_lock, i).is_in_doubt;
    return begins;
}

/* --- the table of processes: the lock is held --- */

static struct process *find(const struct lock_fence *f, pid_t pid)
{
    return g_hash_table_lookup(f->processes, GINT_TO_POINTER(pid));
}

static struct process *add(struct lock_fence *f, pid_t pid)
{
    struct process *p = g_new0(struct process, 1);

    g_hash_table_insert(f->processes, GINT_TO_POINTER(pid), p);
    return p;
}

static void process_destroy(void *process)
{
    saved_remove(((struct process *)process)->record);
    g_free(process);
}

static void set_record(struct process *p, struct saved_dependant *record)
{
    saved_remove(p->record);
    p->record = record;
    p->kept =
        record ? (struct cause){record->ino, record->holder, record->session} : (struct cause){0};
    p->kept_ns = record ? record->seen_ns : 0;
}

static void keep_cause(struct lock_fence *f, pid_t pid, struct process *p)
{
    const struct saved_dependant record = {.ino = p->found.ino,
                                           .seen_ns = clock_boot_ns(),
                                           .pid = pid,
                                           .holder = p->found.holder,
                                           .session = p->found.session};

    set_record(p, saved_add(f->saved, f->kind, &record, sizeof(record)));
}

static void prune(struct lock_fence *f)
{
    bool is_needed = f->lost->all->len > 0;
    GHashTableIter all;
    void *pid, *p;

    g_hash_table_iter_init(&all, f->processes);
    while (g_hash_table_iter_next(&all, &pid, &p)) {
        if (kill(GPOINTER_TO_INT(pid), 0) < 0 && errno == ESRCH)
            g_hash_table_iter_remove(&all);
        else
            is_needed |= ((const struct process *)p)->record != NULL;
    }
    if (!is_needed)
        g_hash_table_remove_all(f->processes);
    f->is_idle = !is_needed;
    f->pruned_ns = clock_mono_ns();
}

static void list_again(struct lock_fence *f)
{
    g_array_set_size(f->listed, 0);
    f->ops->list(f->mount, f->listed);
    const bool begins = begins_generation(f->lost, f->listed);
    if (begins || f->listed->len != f->lost->all->len) {
        const uint64_t generation = f->lost->generation + begins;
        lost_locks_unref(f->lost);
        f->lost = lost_locks_copy(f->listed, generation);
        f->is_idle = false;
    }
}

/* Takes the lock, and asks the mount under it, so that no older list replaces a newer one. NULL: nobody is fenced. */
static struct lost_locks *update(struct lock_fence *f)
{
    pthread_mutex_lock(&f->lock);
    if (!f->is_unchanged || !f->is_unchanged(f->mount))
        list_again(f);
    if (!f->is_idle && clock_mono_ns() >= f->pruned_ns + PRUNE_NS)
        prune(f);
    struct lost_locks *l = f->is_idle ? NULL : g_atomic_rc_box_acquire(f->lost);
    pthread_mutex_unlock(&f->lock);
    return l;
}

/* --- judging a process: no lock is held, and entries are copies --- */

/* Returns with the lock held. The entry is of this very process, and of the generation of `l` or a later one. */
static struct process *lock_entry(struct lock_fence *f, const struct lost_locks *l, pid_t pid,
                                  uint64_t identity)
{
    pthread_mutex_lock(&f->lock);
    struct process *p = find(f, pid);
    if (p && p->identity != identity && p->record) {
        const uint64_t seen_ns = p->kept_ns;
        pthread_mutex_unlock(&f->lock);
        const bool is_same = process_had_started(pid, seen_ns);
        pthread_mutex_lock(&f->lock);
        p = find(f, pid);
        if (p && is_same)
            p->identity = identity;
    }
    if (!p || p->identity != identity) {
        p = add(f, pid);
        p->identity = identity;
    }
    if (p->generation < l->generation) {
        p->generation = l->generation;
        p->is_read = p->is_spared = false;
        p->found = (struct cause){0};
        p->closes = 0;
    }
    return p;
}

static bool is_locked_through(const void *locks, uint64_t ino, bool is_writable)
{
    const struct lost_lock *lock = lock_of_file(locks, ino);

    return lock && (is_writable || lock->is_read_only);
}

static void read_held(const struct lost_locks *l, pid_t pid, struct process *p)
{
    const struct lost_lock *own = lock_of_locker(l, pid);

    p->held = 0;
    const bool is_shown = l->all->len && process_find_file(pid, is_locked_through, l, &p->held);
    /* One that has just closed the file is known to live, and may be in execve(2). */
    p->is_mere_locker =
        own && !p->held && (p->closes ? !is_shown : process_had_started(pid, own->locked_ns));
    p->has_passed_on = p->is_mere_locker && is_shown;
    if (p->is_mere_locker)
        p->held = own->ino;
}

static struct cause cause_in(pid_t pid, const struct process *elder)
{
    const uint64_t held = elder->closing ?: (elder->has_passed_on ? 0 : elder->held);

    if (held)
        return (struct cause){.ino = held, .holder = pid, .session = elder->session};
    return elder->found.ino ? elder->found : elder->kept;
}

static bool is_dependant(struct lock_fence *f, pid_t pid)
{
    pthread_mutex_lock(&f->lock);
    const struct process *p = find(f, pid);
    const bool is = p && (p->found.ino || p->kept.ino);
    pthread_mutex_unlock(&f->lock);
    return is;
}

/* A terminal belongs to one session. A process that has none, as after setsid(2), goes with its elder. This is asked
 * when a process is found, because the terminal ends with the holder, and again before it is refused, because a new
 * process gets its terminal some time after it was found. */
static bool has_other_terminal(struct lock_fence *f, pid_t pid, struct cause cause)
{
    struct process_kin kin;

    for (unsigned i = 0; i < ELDERS_MAX && (i == 0 || is_dependant(f, pid)); i++, pid = kin.elder) {
        if (!process_kin(pid, &kin) || kin.session == cause.session)
            break;
        if (process_has_terminal(pid))
            return true;
    }
    return false;
}

static void store(struct lock_fence *f, const struct lost_locks *l, pid_t pid,
                  const struct process *new)
{
    const bool keeps =
        new->found.ino && !is_in_doubt(l, new->found.ino) &&
        (!new->kept.ino ||
         (new->kept.session != new->found.session &&has_other_terminal(f, pid, new->kept)));
    struct process *p = lock_entry(f, l, pid, new->identity);

    if (f->lost->generation == l->generation) {
        p->is_read = true;
        p->closes_seen = new->closes;
        p->held = new->held;
        p->is_mere_locker = new->is_mere_locker;
        p->has_passed_on = new->has_passed_on;
        p->session = new->session;
        p->found = new->found;
        if (keeps)
            keep_cause(f, pid, p);
        f->is_idle = false;
    }
    pthread_mutex_unlock(&f->lock);
}

static struct process judge_hidden(const struct lost_locks *l, pid_t thread)
{
    for (guint i = 0; i < l->all->len; i++) {
        const struct lost_lock *lock = &g_array_index(l->all, struct lost_lock, i);
        if (thread_is_of_process((uint32_t)thread, lock->locker))
            return (struct process){.held = lock->ino, .is_mere_locker = true};
    }
    return (struct process){0};
}

/* NOLINTNEXTLINE(misc-no-recursion): `depth` bounds it */
static struct process judge(struct lock_fence *f, const struct lost_locks *l, pid_t pid,
                            unsigned depth)
{
    const uint64_t identity = process_identity(pid);
    struct process_kin kin;

    if (!identity)
        return judge_hidden(l, pid);
    struct process p = *lock_entry(f, l, pid, identity);
    pthread_mutex_unlock(&f->lock);
    if (p.is_read && p.closes_seen == p.closes && (!p.held || lock_of_file(l, p.held)))
        return p;
    read_held(l, pid, &p);
    if (process_kin(pid, &kin))
        p.session = kin.session;
    if (!p.is_read && kin.elder && depth < ELDERS_MAX) {
        const struct process elder = judge(f, l, kin.elder, depth + 1);
        const struct lost_lock *own = lock_of_locker(l, pid);
        p.found = cause_in(kin.elder, &elder);
        if (own && own->ino == p.found.ino && (p.held || p.closing)) /* its own close counts */
            p.found = (struct cause){0};
        /* One that closes the file may be in execve(2), where the question would take a second. */
        if (p.found.ino && !p.closing && has_other_terminal(f, pid, p.found))
            p.found = (struct cause){0};
    }
    store(f, l, pid, &p);
    return p;
}

/* If not, a judgement may have mixed two generations, and was not stored. */
static bool is_current(struct lock_fence *f, const struct lost_locks *l)
{
    pthread_mutex_lock(&f->lock);
    const bool is = f->lost->generation == l->generation;
    pthread_mutex_unlock(&f->lock);
    return is;
}

/* False: it has to be repeated. */
static bool search_once(struct lock_fence *f)
{
    struct lost_locks *l CLEANUP(lost_locks_unref) = update(f);
    const uint64_t last = process_last_created();

    if (!l || (last && last == f->searched_last && l->generation == f->searched_generation))
        return true;
    g_autoptr(GArray) all = process_list();
    for (guint i = 0; i < all->len; i++)
        (void)judge(f, l, g_array_index(all, pid_t, i), 0);
    f->searched_last = last;
    f->searched_generation = l->generation;
    return is_current(f, l);
}

/* Judges all processes, so that each dependant is on record. */
static void search(struct lock_fence *f)
{
    pthread_mutex_lock(&f->search_lock);
    while (!search_once(f))
        ;
    pthread_mutex_unlock(&f->search_lock);
}

/* --- requests --- */

/* The lost file under whose lock the process works; or 0. */
static uint64_t fencing_file(struct lock_fence *f, const struct lost_locks *l, pid_t pid,
                             const struct process *p)
{
    const struct cause causes[] = {p->kept, p->found};

    if (p->held || p->is_spared || !(p->kept.ino || p->found.ino))
        return p->held;
    for (size_t i = 0; i < G_N_ELEMENTS(causes); i++)
        if (causes[i].ino && !has_other_terminal(f, pid, causes[i]))
            return causes[i].ino;
    struct process *entry = lock_entry(f, l, pid, p->identity);
    entry->is_spared = entry->generation == l->generation;
    pthread_mutex_unlock(&f->lock);
    return 0;
}

static void log_fenced(struct lock_fence *f, pid_t pid, const struct process *p, uint64_t ino)
{
    struct process_kin kin;

    pthread_mutex_lock(&f->lock);
    struct process *entry = find(f, pid) ?: add(f, pid);
    const bool is_logged = entry->logged_ino == ino;
    entry->logged_ino = ino;
    pthread_mutex_unlock(&f->lock);
    if (!is_logged)
        log_event(LOG_WARN,
                  "process %d (%s) is fenced, and its changes get EIO until it %s a lock "
                  "that is lost: find MOUNTPOINT -inum %" PRIu64,
                  (int)pid, process_kin(pid, &kin) ? kin.name : "hidden",
                  p->held ? "closes the file of" : "exits, because it was started under", ino);
}

/* So a program can still say why it fails. */
static bool appends_to_stderr(const struct fuse_in_header *h, const void *in)
{
    return h->opcode == FUSE_WRITE && (((const struct fuse_write_in *)in)->flags & O_APPEND) &&
           process_has_as_stderr((pid_t)h->pid, h->nodeid);
}

int lock_fence_check(struct lock_fence *f, const struct fuse_in_header *h, const void *in,
                     void *request)
{
    for (uint64_t began_ns = 0;;) {
        struct lost_locks *l CLEANUP(lost_locks_unref) = update(f);
        if (!l)
            return 0;
        const pid_t pid = caller_thread_group((pid_t)h->pid);
        const struct process p = judge(f, l, pid, 0);
        const uint64_t ino = fencing_file(f, l, pid, &p);
        if (!is_current(f, l))
            continue;
        if (!ino || appends_to_stderr(h, in))
            return 0;
        const bool awaits_recovery = is_in_doubt(l, ino);
        began_ns = began_ns ?: clock_mono_ns();
        /* close(2) returns before RELEASE arrives, and nothing else shows the close of a mere locker. */
        if (!awaits_recovery &&
            !(p.is_mere_locker && clock_mono_ns() < MIN(began_ns, f->closed_ns) + RELEASE_NS)) {
            log_fenced(f, pid, &p, ino);
            return -EIO;
        }
        const int r = f->ops->wait(f->mount, request, awaits_recovery ? ino : 0);
        if (r < 0)
            return r;
    }
}

/* An exit closes the files before its children get another parent. */
static void observe_close(struct lock_fence *f, const struct lost_locks *l, pid_t pid, uint64_t ino,
                          uint64_t handle)
{
    const uint64_t identity = process_identity(pid);
    const bool was_holder = lock_of_handle(l, handle) || lock_of_locker(l, pid);

    f->closed_ns = clock_mono_ns();
    if (!identity)
        return;
    struct process *p = lock_entry(f, l, pid, identity);
    /* Of a process with thousands of lost files, only some closes need another look. */
    p->closes += !p->is_read || p->held == ino || p->closes != p->closes_seen;
    p->closing = was_holder ? ino : 0;
    pthread_mutex_unlock(&f->lock);
    if (was_holder && !is_in_doubt(l, ino))
        search(f);
    lock_entry(f, l, pid, identity)->closing = 0;
    pthread_mutex_unlock(&f->lock);
}

static bool ends_with_grant(pid_t pid, struct cause cause, pid_t locker, uint64_t ino)
{
    return cause.ino == ino && (pid == locker || cause.holder == locker);
}

/* The dependants of a holder that has the lock again work under that one. A new server does not free those of the old. */
static void observe_grant(struct lock_fence *f, pid_t locker, uint64_t ino)
{
    uint64_t first_ns = UINT64_MAX;
    GHashTableIter all;
    void *pid, *entry;

    pthread_mutex_lock(&f->lock);
    for (g_hash_table_iter_init(&all, f->processes); g_hash_table_iter_next(&all, &pid, &entry);) {
        const struct process *p = entry;
        if (ends_with_grant(GPOINTER_TO_INT(pid), p->kept, locker, ino))
            first_ns = MIN(first_ns, p->kept_ns);
    }
    pthread_mutex_unlock(&f->lock);
    if (first_ns == UINT64_MAX || !process_had_started(locker, first_ns))
        return;
    pthread_mutex_lock(&f->lock);
    for (g_hash_table_iter_init(&all, f->processes); g_hash_table_iter_next(&all, &pid, &entry);) {
        struct process *p = entry;
        if (ends_with_grant(GPOINTER_TO_INT(pid), p->kept, locker, ino))
            set_record(p, NULL);
        if (ends_with_grant(GPOINTER_TO_INT(pid), p->found, locker, ino))
            p->found = (struct cause){0};
    }
    pthread_mutex_unlock(&f->lock);
}

void lock_fence_observe(struct lock_fence *f, const struct fuse_in_header *h, const void *in,
                        int error)
{
    const struct fuse_flush_in *flush = in;
    const struct fuse_lk_in *lock = in;
    const bool closes = h->opcode == FUSE_FLUSH;
    const bool grants =
        (h->opcode == FUSE_SETLK || h->opcode == FUSE_SETLKW) && !error && lock->lk.type == F_WRLCK;
    struct lost_locks *l CLEANUP(lost_locks_unref) =
        closes || grants || error == EIO ? update(f) : NULL;

    if (!l)
        return;
    if (closes && lock_of_file(l, h->nodeid))
        observe_close(f, l, caller_thread_group((pid_t)h->pid), h->nodeid, flush->fh);
    if (grants)
        observe_grant(f, (pid_t)lock->lk.pid, h->nodeid);
    if (error == EIO)
        search(f);
}

/* --- life --- */

struct lock_fence *lock_fence_create(const struct lock_fence_ops *ops, void *mount,
                                     struct saved *saved, enum saved_kind kind)
{
    g_autoptr(GPtrArray) records = saved_inherit(saved, kind);
    struct lock_fence *f = g_new(struct lock_fence, 1);

    *f = (struct lock_fence){.ops = ops,
                             .mount = mount,
                             .saved = saved,
                             .kind = kind,
                             .is_idle = records->len == 0,
                             .search_lock = PTHREAD_MUTEX_INITIALIZER,
                             .lock = PTHREAD_MUTEX_INITIALIZER,
                             .listed = g_array_new(FALSE, FALSE, sizeof(struct lost_lock)),
                             .processes = g_hash_table_new_full(NULL, NULL, NULL, process_destroy)};
    f->lost = lost_locks_copy(f->listed, 1);
    for (guint i = 0; i < records->len; i++) {
        struct saved_dependant *record = records->pdata[i];
        if (saved_size(record) >= sizeof(*record))
            set_record(add(f, record->pid), record);
    }
    return f;
}

void lock_fence_reuse_list(struct lock_fence *f, bool (*is_unchanged)(void *mount))
{
    f->is_unchanged = is_unchanged;
}

void lock_fence_destroy(struct lock_fence *f)
{
    if (!f)
        return;
    g_hash_table_unref(f->processes);
    g_array_unref(f->listed);
    lost_locks_unref(f->lost);
    g_free(f);
}

bool lock_fence_is_idle(const struct lock_fence *f)
{
    return f->is_idle;
}
