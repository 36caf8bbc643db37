/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/publish_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>
#include "mr/service/coord/incremental.h"
#include "mr/work_dir.h"

#define COPY_BYTES MIB(4)

static char *prefix_of(const struct result_copy *c)
{
    return g_strdup_printf(".output-%" PRIx64 "-", c->at.job_dir);
}

static void draw_name(const struct result_copy *c, char ret[FS_NAME_MAX + 1])
{
    g_autofree char *prefix = prefix_of(c);
    g_snprintf(ret, FS_NAME_MAX + 1, "%s%08x", prefix, g_random_int());
}

static char *tag_of(const struct result_copy *c)
{
    return g_strdup_printf("%" PRIx64 "%s", c->at.job_dir, c->delivery);
}

static int has_tag(const struct result_copy *c, fs_ino dir)
{
    g_autofree char *ours = tag_of(c);
    char tag[FS_NAME_MAX];
    int64_t n = volume_getxattr(c->at.v, dir, RESULT_TAG_XATTR, tag, sizeof(tag));
    if (n < 0)
        return n == -ENODATA || n == -ERANGE ? 0 : (int)n;
    return bytes_eq(bytes_of(tag, (size_t)n), bytes_str(ours));
}

int result_copy_is_published(const struct result_copy *c)
{
    return c->at.to->existing.ino ? has_tag(c, c->at.to->existing.ino) : 0;
}

/* `delivery` begins with a dot. */
void result_copy_untag(const struct result_place *at)
{
    const struct volume_caller itself = {.capable = true};
    const fs_ino dir = at->to->existing.ino;
    g_autofree char *ours = tag_of(&(struct result_copy){*at, "."});
    char tag[FS_NAME_MAX + 1] = "";
    if (dir && volume_getxattr(at->v, dir, RESULT_TAG_XATTR, tag, FS_NAME_MAX) > 0 &&
        g_str_has_prefix(tag, ours))
        (void)!volume_removexattr(at->v, dir, RESULT_TAG_XATTR, &itself);
}

/* --- cleaning --------------------------------------------------------------------------------- */

struct leftovers {
    const char *prefix;
    GPtrArray *names;
};

static bool add_leftover(void *arg, const char *name, fs_ino ino UNUSED, uint32_t type,
                         uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    struct leftovers *l = arg;
    if (S_ISDIR(type) && g_str_has_prefix(name, l->prefix))
        g_ptr_array_add(l->names, g_strdup(name));
    return true;
}

/* It stays if a user has put other files into it. */
static int retire(const struct result_copy *c, const char *name, const struct volume_attr *dir)
{
    const struct result_place *at = &c->at;
    const struct destination old = {name, at->to->dir, name, *dir,
                                    .is_result =
                                        at->to->is_result && dir->ino == at->to->existing.ino};
    if (destination_check(at->v, at->who, &old, true, NULL) < 0)
        return 0;
    int no = dir->entries ? result_dir_put_aside(at, old.dir, name) : -EEXIST;
    if (no != -EEXIST && no != -EXDEV && no != -EDQUOT)
        return no;
    incremental_remove_result(at->v, old.dir, name, at->who);
    return 0;
}

static int remove_leftover(const struct result_copy *c, const char *found)
{
    char name[FS_NAME_MAX + 1];
    struct volume_attr dir;
    draw_name(c, name);
    int no = volume_rename(c->at.v, c->at.to->dir, found, c->at.to->dir, name, RENAME_NOREPLACE,
                           c->at.who);
    if (no == 0)
        no = volume_lookup(c->at.v, c->at.to->dir, name, &dir);
    if (no == 0)
        no = has_tag(c, dir.ino);
    if (no > 0)
        remove_dir_as(c->at.v, c->at.to->dir, name, c->at.who, UINT64_MAX);
    if (no == 0)
        no = retire(c, name, &dir);
    return no == -ENOENT || no == -EPERM ? 0 : MIN(no, 0);
}

int result_copy_clean(const struct result_copy *c)
{
    g_autofree char *prefix = prefix_of(c);
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    int no = volume_readdir(c->at.v, c->at.to->dir, 0, false, add_leftover,
                            &(struct leftovers){prefix, names});
    for (guint i = 0; i < names->len && no == 0; i++)
        no = remove_leftover(c, names->pdata[i]);
    return no;
}

/* --- copying ---------------------------------------------------------------------------------- */

/* Large files are cloned, so they take no space and do not hold up the coordinator. */
static int copy_bytes(const struct volume_caller *who, struct volume_file *from,
                      struct volume_file *to, uint64_t size)
{
    uint64_t off = 0;
    int64_t n = 1;
    for (; off < size && n > 0; off += (uint64_t)MAX(n, 0))
        n = volume_clone(to, from, off, size - off);
    n = n == -EOPNOTSUPP ? 1 : n;
    g_autofree char *buffer = g_malloc(MIN(size - off, COPY_BYTES));
    for (; off < size && n > 0; off += (uint64_t)MAX(n, 0)) {
        n = volume_read(from, buffer, MIN(size - off, COPY_BYTES), off);
        if (n > 0)
            n = volume_write(to, buffer, (size_t)n, off, who);
    }
    return n > 0 ? volume_flush(to) : n < 0 ? (int)n : -ESTALE;
}

/* A copy has the modification time of its source, by which the next update recognizes it. */
static bool is_copy_of(const struct volume_attr *copy, const struct volume_attr *a, uint32_t uid)
{
    return S_ISREG(copy->mode) && copy->ino != a->ino && copy->uid == uid &&
           copy->size == a->size && copy->mtime_ns == a->mtime_ns;
}

int result_copy_file(struct volume *v, const struct volume_caller *who, fs_ino file, fs_ino dir,
                     const char *name, fs_ino last)
{
    struct volume_file *from = NULL, *to = NULL;
    struct volume_attr a, made;
    int no = volume_getattr(v, file, &a);
    if (no == 0)
        no = S_ISREG(a.mode) ? volume_access(v, &a, who, R_OK) : -ESTALE;
    if (no < 0)
        return no;
    if (last && volume_lookup(v, last, name, &made) == 0 && is_copy_of(&made, &a, who->uid)) {
        no = volume_link(v, made.ino, dir, name, who, &made);
        if (no == 0 || no == -ETIMEDOUT || no == -EINTR || no == -EIO) /* it may still happen */
            return no;
    }
    no = volume_file_open(v, file, O_RDONLY, who, &from);
    if (no == 0)
        no = volume_create(v, dir, name, who, a.mode & S_IXUSR ? 0777 : 0666, O_WRONLY, &to, &made);
    if (no == 0)
        no = copy_bytes(who, from, to, a.size);
    if (no == 0)
        no = volume_file_setattr(to, who, VOLUME_MTIME, &a, &made);
    volume_file_close(to);
    volume_file_close(from);
    return no;
}

void result_copy_name(struct result_copy *c)
{
    draw_name(c, c->name);
}

int result_copy_begin(struct result_copy *c, fs_ino spare)
{
    const struct result_place *at = &c->at;
    g_autofree char *tag = tag_of(c);
    struct volume_attr made = {.ino = spare};
    int no = spare ? 0 : result_dir_make(at, at->to->dir, c->name, &made);
    if (no == 0)
        no = volume_setxattr(at->v, made.ino, RESULT_TAG_XATTR, tag, strlen(tag), 0, at->who);
    if (no == 0)
        c->made = made.ino;
    return no;
}

/* An earlier coordinator's copy may have arrived until result_copy_clean. */
int result_copy_publish(const struct result_copy *c)
{
    const struct destination *to = c->at.to;
    struct volume_attr now = {0};
    int no = to->existing.ino ? volume_lookup(c->at.v, to->dir, to->name, &now) : 0;
    if (no < 0 || now.ino != to->existing.ino)
        return no < 0 ? no : -EEXIST;
    return volume_rename(c->at.v, to->dir, c->name, to->dir, to->name,
                         now.ino ? RENAME_EXCHANGE : RENAME_NOREPLACE, c->at.who);
}
