/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/publish_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>
#include "mr/parallel.h"
#include "mr/service/coord/incremental.h"
#include "mr/work_dir.h"

#define COPY_BYTES MIB(4)
#define DEPTH_MAX  64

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
    const struct destination old = {name, at->to->dir, name, *dir};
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
static int copy_bytes(const struct result_copy *c, struct volume_file *from, struct volume_file *to,
                      uint64_t size)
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
            n = volume_write(to, buffer, (size_t)n, off, c->at.who);
    }
    return n > 0 ? volume_flush(to) : n < 0 ? (int)n : -ESTALE;
}

/* One directory of the result. */
struct level {
    const struct result_copy *c;
    const struct volume_caller *creator;
    fs_ino from, to;
    fs_ino last;             /* the same directory in the job's last result; 0: none */
    GPtrArray *files, *dirs; /* names */
};

/* A copy has the modification time of its source, by which the next update recognizes it. */
static bool link_unchanged(const struct level *l, const struct volume_attr *a, const char *name)
{
    struct volume *v = l->c->at.v;
    struct volume_attr old;
    return l->last && volume_lookup(v, l->last, name, &old) == 0 && S_ISREG(old.mode) &&
           old.ino != a->ino && old.uid == l->creator->uid && old.size == a->size &&
           old.mtime_ns == a->mtime_ns &&
           volume_link(v, old.ino, l->to, name, l->creator, &old) == 0;
}

static int copy_file(void *level, size_t i)
{
    const struct level *l = level;
    const char *name = l->files->pdata[i];
    struct volume *v = l->c->at.v;
    struct volume_file *from = NULL, *to = NULL;
    struct volume_attr a, made;
    int no = volume_lookup(v, l->from, name, &a);
    if (no == 0)
        no = S_ISREG(a.mode) ? volume_access(v, &a, l->creator, R_OK) : -ESTALE;
    if (no < 0 || link_unchanged(l, &a, name))
        return no;
    no = volume_file_open(v, a.ino, O_RDONLY, l->creator, &from);
    if (no == 0)
        no = volume_create(v, l->to, name, l->creator, a.mode & S_IXUSR ? 0777 : 0666, O_WRONLY,
                           &to, &made);
    if (no == 0)
        no = copy_bytes(l->c, from, to, a.size);
    if (no == 0)
        no = volume_file_setattr(to, l->creator, VOLUME_MTIME, &a, &made);
    volume_file_close(to);
    volume_file_close(from);
    return no;
}

static bool add_name(void *level, const char *name, fs_ino ino UNUSED, uint32_t type,
                     uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    const struct level *l = level;
    g_ptr_array_add(S_ISDIR(type) ? l->dirs : l->files, g_strdup(name));
    return true;
}

/* A result has only directories and regular files. */
static int copy_level(struct level l, unsigned depth)
{
    struct volume *v = l.c->at.v;
    g_autoptr(GPtrArray) files = l.files = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) dirs = l.dirs = g_ptr_array_new_with_free_func(g_free);
    struct volume_attr from, to, last;
    int no = depth < DEPTH_MAX ? volume_getattr(v, l.from, &from) : -EINVAL;
    if (no == 0)
        no = volume_access(v, &from, l.creator, R_OK | X_OK);
    if (no == 0)
        no = volume_readdir(v, l.from, 0, false, add_name, &l);
    if (no == 0)
        no = parallel_each(files->len, copy_file, &l);
    for (guint i = 0; i < dirs->len && no == 0; i++) {
        const char *name = dirs->pdata[i];
        bool had = l.last && volume_lookup(v, l.last, name, &last) == 0 && S_ISDIR(last.mode) &&
                   volume_access(v, &last, l.creator, X_OK) == 0;
        no = volume_lookup(v, l.from, name, &from);
        if (no == 0)
            no = volume_mkdir(v, l.to, name, l.creator, 0777, &to);
        if (no == 0)
            no = copy_level((struct level){l.c, l.creator, from.ino, to.ino, had ? last.ino : 0},
                            depth + 1);
    }
    return no;
}

int result_copy_make(struct result_copy *c, fs_ino from)
{
    const struct result_place *at = &c->at;
    g_autofree char *tag = tag_of(c);
    struct volume_caller creator;
    struct volume_attr made;
    draw_name(c, c->name);
    int no = result_dir_creator(at, &creator);
    if (no == 0)
        no = result_dir_make(at, at->to->dir, c->name, &made);
    if (no == 0)
        no = volume_setxattr(at->v, made.ino, RESULT_TAG_XATTR, tag, strlen(tag), 0, at->who);
    if (no < 0)
        return no;
    c->made = made.ino;
    return copy_level(
        (struct level){c, &creator, from, made.ino, at->update ? at->to->existing.ino : 0}, 0);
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
