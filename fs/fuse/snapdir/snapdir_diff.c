/* SPDX-License-Identifier: Apache-2.0 */
/* The synthetic files DIR/.snap/OLD..NEW. Their contents are made at open, with the caller's permissions. */
#include <errno.h>
#include <fcntl.h>
#include "cluster/base/proto/snapshot.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/base/caller_privilege.h"
#include "fs/fuse/snapdir/snapdir.h"
#include "fs/fuse/synth_text.h"
#include "fs/snapshot_diff.h"

#define OPEN_BYTES_MAX MIB(256)

static _Atomic size_t open_bytes; /* of all these files */

/* A synthetic file has a single number, so its two snapshots are found again by this hash. */
static uint64_t pair_id(uint64_t from, uint64_t to)
{
    return snapdir_hash(from) + to;
}

static int find_pair(struct volume *v, uint64_t id, uint64_t *ret_from, uint64_t *ret_to)
{
    g_autofree struct snapshot_info *all = NULL;
    size_t n = 0;
    int err = volume_list_snapshots(v, FS_ROOT, 0, &all, &n);

    for (size_t i = 0; i < n; i++) {
        for (size_t j = 0; j < n; j++) {
            if (pair_id(all[i].number, all[j].number) != id)
                continue;
            *ret_from = all[i].number;
            *ret_to = all[j].number;
            return 0;
        }
    }
    return err ? err : -ESTALE;
}

int snapdir_diff_lookup(struct volume *v, fs_ino dir, const char *name, struct synth_node *ret)
{
    g_auto(GStrv) names = g_strsplit(name, "..", 2);
    struct snapshot_info from, to;
    struct volume_attr a;
    int err = g_strv_length(names) == 2 ? volume_find_snapshot(v, names[0], &from) : -ENOENT;

    if (err == 0)
        err = volume_find_snapshot(v, names[1], &to);
    if (err == 0)
        err = volume_getattr(v, dir, &a);
    if (err == 0)
        *ret = (struct synth_node){.id = pair_id(from.number, to.number),
                                   .mode = S_IFREG | 0444,
                                   .uid = a.uid,
                                   .gid = a.gid,
                                   .birth_ns = MAX(from.time, to.time),
                                   .slow = true};
    return err;
}

static int add_line(void *contents, enum diff_kind kind, const char *path)
{
    GString *out = contents;
    size_t before = out->len;

    g_string_append_c(out, (char)kind);
    g_string_append_c(out, ' ');
    synth_text_append_path(out, path);
    g_string_append_c(out, '\n');
    open_bytes += out->len - before;
    return open_bytes > OPEN_BYTES_MAX ? -EFBIG : 0;
}

static void diff_release(struct synth_file *f)
{
    open_bytes -= f->contents->len;
    g_string_free(f->contents, TRUE);
    g_free(f);
}

/* A snapshot that lacks the directory has nothing to hide, and snapshot_diff reports one that was removed. */
static int check_ancestors(struct volume *v, uint64_t number, fs_ino dir,
                           const struct volume_caller *who)
{
    struct volume *snapshot;
    int err = volume_at(v, number, &snapshot);

    if (err)
        return err;
    err = volume_ancestors_access(snapshot, dir, who, caller_acts_as((pid_t)who->pid, who->uid));
    volume_release(snapshot);
    return err == -ESTALE ? 0 : err;
}

static int diff_open(void *volume, fs_ino dir, uint64_t id, int flags,
                     const struct volume_caller *who, struct synth_file **ret)
{
    uint64_t from = 0, to = 0;

    if ((flags & O_ACCMODE) != O_RDONLY || (flags & O_TRUNC))
        return -EROFS;
    /* By its own IDs, a container would get a list that silently lacks its private directories. */
    if (who->may_be_mapped && !caller_shares_namespace(who))
        return -EACCES;
    int err = find_pair(volume, id, &from, &to);
    if (err == 0)
        err = check_ancestors(volume, from, dir, who);
    if (err == 0)
        err = check_ancestors(volume, to, dir, who);
    if (err)
        return err;
    struct synth_file *f = g_new(struct synth_file, 1);
    f->contents = g_string_new(NULL);
    err = snapshot_diff(volume, dir, from, to, who, add_line, f->contents);
    if (err)
        diff_release(f);
    else
        *ret = f;
    return err;
}

struct synth_overlay snapdir_diff_overlay(struct volume *v)
{
    static const struct synth_ops ops = {.open = diff_open,
                                         .size = synth_text_size,
                                         .read = synth_text_read,
                                         .release = diff_release};

    return (struct synth_overlay){.ops = &ops, .ctx = v};
}
