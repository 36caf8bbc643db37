/* SPDX-License-Identifier: Apache-2.0 */
/*
 * walk.c - GUEST_WALK. It tells a guest nothing that looking up, opening and reading each name would not, and makes the
 * same checks.
 *
 * A program waits for the first name. The others are the mount's guess, and of use only under a lease. So the reply
 * ends as soon as going on would use up much of that, or would recall the delegation of a write-back mount.
 */
#include <unistd.h>
#include "cluster/base/clock.h"
#include "fs/coherence.h"
#include "fs/core/core.h"
#include "fs/fuse_attr.h"
#include "fs/guest/impl.h"

#define WORK_NS (GUEST_LEASE_NS / 5)
/* A file that has changed so lately is likely to change again, and its writer would wait. */
#define QUIET_NS (1000 * MS_NS)

struct walk {
    struct op *op;
    struct lease_grant directory; /* covers the names, and the permission to search */
    bool reads, lists;            /* the program does */
    uint32_t room, directories;   /* what is left of the limits in guest_walk_in */
};

/* Returns their number, or -EINVAL or -ENAMETOOLONG. */
static int parse_names(struct dec *d, const char *ret[GUEST_WALK_NAMES_MAX])
{
    int n = 0;

    for (; d->n > 0; n++) {
        const int rc = n < GUEST_WALK_NAMES_MAX ? op_take_string(d, 'n', &ret[n]) : -EINVAL;
        if (rc)
            return rc;
    }
    return n;
}

static void take_back(struct op *r, struct bytes returns)
{
    struct guest_return one;

    for (size_t at = 0; at < returns.n; at += sizeof(one)) {
        memcpy(&one, returns.p + at, sizeof(one));
        if (one.claims & GUEST_CLAIMS_HANDLE)
            handle_claim(r->guest, one.handle);
        else if (one.handle)
            handle_close(r, one.handle);
        inode_settle_lookup(r->guest, one.nodeid, one.claims & GUEST_CLAIMS_LOOKUP);
    }
}

/* --- one entry --- */

/* The mount's own writes through a handle that it has already would wait for the lease. *a: in, as found; out, as
 * leased. */
static bool lease_entry(const struct walk *w, const char *name, struct volume_attr *a)
{
    const struct op *r = w->op;
    struct lease_grant lease;
    uint64_t hash;

    if (clock_wall_ns() - QUIET_NS < a->ctime_ns ||
        (!S_ISDIR(a->mode) && inode_is_open(r->guest, a->ino)) ||
        volume_name_until(r->volume, r->ino, name, a->ino, &hash) < w->directory.until_ns ||
        !lease_grant_entry(&r->guest->holder, guest_generation(&r->head), a->ino, &lease))
        return false;
    *a = lease.attr;
    return true;
}

static bool fits(const struct walk *w, const struct volume_attr *a)
{
    return a->size <= FS_INODE_STRIPE && a->size + GUEST_WALK_OPEN_COST <= w->room;
}

/* The blocks of so small a file change only together with its inode. A write on this node that began before the lease
 * may be in the buffer by now, and could still be lost. */
static bool answer_contents(struct op *r, struct volume_file *file, const struct volume_attr *a)
{
    struct valid_attr after;

    return volume_read(file, enc_room(r->answer, a->size), a->size, 0) == (int64_t)a->size &&
           volume_get_valid_attr(r->volume, a->ino, &after) &&
           after.attr.data_version == a->data_version;
}

/* Both set entry->opened only if they succeed, and may have appended anything otherwise. */
static void open_file(struct op *r, const struct volume_attr *a, struct guest_entry *entry)
{
    struct volume_file *file;

    if (op_may(r, a->ino, R_OK) || volume_file_open(r->volume, a->ino, O_RDONLY, &r->who, &file))
        return;
    if (!answer_contents(r, file, a)) {
        volume_file_close(file);
    } else if (handle_add_ahead(r, a->ino, file, &entry->opened.fh) == 0) {
        entry->opened.stamp = stamps_peek(r->guest->all->stamps, a->ino, r->guest->id);
        r->read_ahead += (uint32_t)a->size;
    }
}

/* Each change of a name also changes the directory's inode, and so waits for the lease. */
static void open_directory(struct op *r, fs_ino dir, struct guest_entry *entry)
{
    const int rc = op_may_list(r, dir) ?: op_answer_listing(r, dir, 0, GUEST_WALK_LISTING_SIZE);

    if (rc >= 0 && handle_add_ahead(r, dir, NULL, &entry->opened.fh) == 0 && rc == 0)
        entry->flags |= GUEST_LISTING_ENDS;
}

/* Takes over a reference. */
static void answer_entry(struct walk *w, const char *name, const struct volume_attr *a,
                         bool is_leased)
{
    struct op *r = w->op;
    const size_t at = r->answer->n;
    struct guest_entry entry = {.flags = GUEST_FOUND | (is_leased ? GUEST_LEASED : 0) |
                                         (a->has_acl ? GUEST_HAS_ACL : 0),
                                .attr = fuse_attr_of(a)};

    r->name = name;
    inode_found_ahead(r, a);
    (void)enc_room(r->answer, sizeof(entry));
    if (is_leased && S_ISREG(a->mode) && fits(w, a)) {
        w->room -= (uint32_t)a->size + GUEST_WALK_OPEN_COST;
        open_file(r, a, &entry);
    } else if (is_leased && S_ISDIR(a->mode) && w->directories > 0) {
        w->directories--;
        open_directory(r, a->ino, &entry);
    }
    entry.length = entry.opened.fh ? (uint32_t)(r->answer->n - at - sizeof(entry)) : 0;
    r->answer->n = at + sizeof(entry) + entry.length;
    memcpy(r->answer->p + at, &entry, sizeof(entry));
}

/* --- the names --- */

/* A program that reads files will be busy with this one for longer than the lease lasts. */
static bool is_too_large(const struct walk *w, const struct volume_attr *a)
{
    return w->reads && S_ISREG(a->mode) && !fits(w, a);
}

/* .. and so it may be below a directory. The mount says how many of those it expects to pass. */
static bool ends_reply(const struct walk *w, const struct volume_attr *a)
{
    return is_too_large(w, a) ||
           (S_ISDIR(a->mode) && (w->reads || w->lists) && w->directories <= 1);
}

/* False: the reply ends. */
static bool answer_guess(struct walk *w, const char *name)
{
    struct op *r = w->op;
    struct volume_attr a;
    const int rc = op_find_name(r, name, &a);

    if (rc && rc != -ENOENT)
        return false;
    if (rc == 0 && is_too_large(w, &a)) {
        volume_unref(r->volume, a.ino, 1);
        return false;
    }
    if (rc == 0 && lease_entry(w, name, &a)) {
        const bool goes_on = !ends_reply(w, &a);
        answer_entry(w, name, &a, true);
        return goes_on;
    }
    if (rc == 0)
        volume_unref(r->volume, a.ino, 1);
    op_answer(r, &(struct guest_entry){0}, sizeof(struct guest_entry));
    return true;
}

static int answer_names(struct op *r, const char *const *names, unsigned n)
{
    const struct guest_walk_in may =
        handles_are_plentiful(r) ? r->in.walk : (struct guest_walk_in){0};
    struct walk w = {.op = r,
                     .reads = may.first_file > 0,
                     .lists = may.directories > 0,
                     .room = may.first_file,
                     .directories = may.directories};
    struct volume_attr first;
    int rc = op_may(r, r->ino, X_OK);

    if (rc == 0)
        rc = op_find_name(r, names[0], &first);
    if (rc)
        return rc;
    const uint64_t until_ns = clock_boot_ns() + WORK_NS;
    const struct patience before = patience_begin(GUEST_LEASE_NS / MS_NS);
    volume_thread_speculate(true);
    const bool has_directory =
        lease_count_spare(&r->guest->holder) > n &&
        lease_grant(&r->guest->holder, guest_generation(&r->head), r->ino, &w.directory) &&
        op_may(r, r->ino, X_OK) == 0; /* as of the lease */
    const bool is_leased = has_directory && lease_entry(&w, names[0], &first);
    bool goes_on = has_directory && !ends_reply(&w, &first);
    answer_entry(&w, names[0], &first, is_leased);
    w.room = may.contents;
    for (unsigned i = 1; goes_on && i < n && clock_boot_ns() < until_ns; i++)
        goes_on = answer_guess(&w, names[i]);
    volume_thread_speculate(false);
    patience_end(before);
    return 0;
}

int op_walk(struct op *r)
{
    const struct guest_walk_in *in = &r->in.walk;
    const char *names[GUEST_WALK_NAMES_MAX];
    struct dec d = dec_of(r->data);
    const struct bytes returns = dec_raw(&d, in->n_returns * sizeof(struct guest_return));

    if (!dec_ok(&d) || in->n_returns > GUEST_RETURNS_MAX ||
        in->contents > GUEST_WALK_CONTENTS_MAX || in->directories > GUEST_WALK_DIRECTORIES_MAX)
        return -EINVAL;
    const int n = parse_names(&d, names);
    if (n < 0)
        return n;
    take_back(r, returns);
    if (n == 0)
        return 0;
    const int rc = inode_find(r, r->head.nodeid, &r->ino);
    return rc ?: answer_names(r, names, (unsigned)n);
}
