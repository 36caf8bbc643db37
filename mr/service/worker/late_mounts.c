/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/worker/late_mounts.h"

#include <fcntl.h>
#include <glib.h>
#include <pthread.h>
#include <string.h>
#include "cluster/base/fd.h"

#define TRIGGER_MS 10000 /* systemd gives up an automount that fails too often */

struct absence {
    uint64_t since_ms, wanted_ms;
    uint64_t trigger_ms; /* when the next one is due */
    uint64_t table;      /* late_mounts.tables when it was last wanted */
};

struct late_mounts {
    GPtrArray *idle;      /* the mount points that have only autofs */
    GPtrArray *missing;   /* the others that the boot mounts */
    GHashTable *absences; /* by path */
    uint64_t tables;      /* how many it has taken */
};

struct late_mounts *late_mounts_create(void)
{
    struct late_mounts *l = g_new(struct late_mounts, 1);
    *l = (struct late_mounts){.idle = g_ptr_array_new_with_free_func(g_free),
                              .missing = g_ptr_array_new_with_free_func(g_free),
                              .absences =
                                  g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free)};
    return l;
}

void late_mounts_destroy(struct late_mounts *l)
{
    g_ptr_array_unref(l->idle);
    g_ptr_array_unref(l->missing);
    g_hash_table_unref(l->absences);
    g_free(l);
}

/* --- fstab ------------------------------------------------------------------------------------ */

static bool has_option(struct libmnt_fs *line, const char *option)
{
    return mnt_fs_get_option(line, option, NULL, NULL) == 0;
}

/* Private stores and backups are none. */
static bool is_of_a_cluster(struct libmnt_fs *line)
{
    const char *source = mnt_fs_get_source(line);
    return (mnt_fs_match_fstype(line, "fuse.raftfs") ||
            (source && g_str_has_prefix(source, "raftfs#"))) &&
           !has_option(line, "data") && !has_option(line, "replicas") &&
           !has_option(line, "backup");
}

static bool is_of_a_disk(struct libmnt_fs *mount)
{
    const char *source = mnt_fs_get_source(mount);
    return source && g_str_has_prefix(source, "/dev/");
}

/* If so, the table would have the mount under another path. Mounts other than disks are not entered, for they may hang. */
static bool leads_through_link(const char *path, struct libmnt_table *mounts)
{
    for (size_t end = 0; path[end];) {
        end += 1 + strcspn(path + end + 1, "/");
        g_autofree char *head = g_strndup(path, end);
        struct libmnt_fs *mount = mnt_table_find_target(mounts, head, MNT_ITER_BACKWARD);
        if (mount && !is_of_a_disk(mount))
            break;
        g_autofree char *target =
            g_file_read_link(head, NULL); /* lstat would ask a mount that has just come */
        if (target)
            return true;
    }
    return false;
}

static void take_line(struct late_mounts *l, struct libmnt_fs *line, struct libmnt_table *mounts)
{
    g_autofree char *path = g_canonicalize_filename(mnt_fs_get_target(line), "/");
    struct libmnt_fs *top = mnt_table_find_target(mounts, path, MNT_ITER_BACKWARD);
    if (top && mnt_fs_match_fstype(top, "autofs"))
        g_ptr_array_add(l->idle, TAKE(path));
    else if (!top && !has_option(line, "noauto") && !leads_through_link(path, mounts))
        g_ptr_array_add(l->missing, TAKE(path));
}

void late_mounts_take_table(struct late_mounts *l, struct libmnt_table *mounts)
{
    struct libmnt_table *fstab = mnt_new_table();
    struct libmnt_iter *iter = mnt_new_iter(MNT_ITER_FORWARD);
    l->tables++;
    g_ptr_array_set_size(l->idle, 0);
    g_ptr_array_set_size(l->missing, 0);
    if (fstab && iter && mnt_table_parse_fstab(fstab, NULL) == 0)
        for (struct libmnt_fs *line; mnt_table_next_fs(fstab, iter, &line) == 0;)
            if (is_of_a_cluster(line))
                take_line(l, line, mounts);
    mnt_free_iter(iter);
    mnt_unref_table(fstab);
}

/* --- waiting ---------------------------------------------------------------------------------- */

static bool names(const char *commands, const char *path)
{
    g_autofree char *quoted = g_regex_escape_string(path, -1);
    g_autofree char *pattern = g_strdup_printf("(?:(?<![\\w.])|(?<=-\\w))%s(?![\\w.-])", quoted);
    return g_regex_match_simple(pattern, commands, G_REGEX_RAW, 0);
}

/* If no attempt has wanted it for long, and the machine's mounts have changed, it may have been there meanwhile. */
static struct absence *note_absence(struct late_mounts *l, const char *path, uint64_t now)
{
    struct absence *a = g_hash_table_lookup(l->absences, path);
    if (!a || (now - a->wanted_ms > LATE_NAMED_MS && a->table != l->tables)) {
        a = g_new(struct absence, 1);
        *a = (struct absence){.since_ms = now};
        g_hash_table_insert(l->absences, g_strdup(path), a);
    }
    a->wanted_ms = now;
    a->table = l->tables;
    return a;
}

/* It waits in autofs for as long as the mount takes, but asks nothing of the file system. */
static void *enter(void *own_path)
{
    g_autofree char *path = own_path;
    int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    close_fd(&fd);
    return NULL;
}

static void trigger(struct absence *a, const char *path, uint64_t now)
{
    if (now < a->trigger_ms)
        return;
    a->trigger_ms = now + TRIGGER_MS;
    char *copy = g_strdup(path);
    pthread_t thread;
    if (pthread_create(&thread, NULL, enter, copy) == 0)
        pthread_detach(thread);
    else
        g_free(copy);
}

bool late_mounts_awaits_answer(struct late_mounts *l, const char *path, const char *commands,
                               uint64_t now)
{
    return names(commands, path) && now - note_absence(l, path, now)->since_ms < LATE_NAMED_MS;
}

const char *late_mounts_find_missing(struct late_mounts *l, const char *commands, uint64_t now)
{
    const char *found = NULL;
    for (guint i = 0; i < l->idle->len; i++) {
        const char *path = l->idle->pdata[i];
        struct absence *a = note_absence(l, path, now);
        trigger(a, path, now);
        if (now - a->since_ms < (names(commands, path) ? LATE_NAMED_MS : LATE_UNNAMED_MS))
            found = path;
    }
    for (guint i = 0; i < l->missing->len; i++)
        if (late_mounts_awaits_answer(l, l->missing->pdata[i], commands, now))
            found = l->missing->pdata[i];
    return found;
}

void late_mounts_forget(struct late_mounts *l, const char *path)
{
    g_hash_table_remove(l->absences, path);
}
