/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/verified.h"

#include <inttypes.h>
#include <unistd.h>

#define FILE_NAME    "verified"
#define GROUP_PREFIX "raftfs cluster "

static GKeyFile *load(const char *path)
{
    g_autoptr(GKeyFile) notes = g_key_file_new();
    return g_key_file_load_from_file(notes, path, G_KEY_FILE_NONE, NULL) ? g_steal_pointer(&notes)
                                                                         : g_key_file_new();
}

static char *group_of(const struct backup_file *f)
{
    return g_strdup_printf(GROUP_PREFIX "%016" PRIx64, f->head.cluster);
}

bool verified_recently(const struct backup_dir *s, const struct backup_file *f, uint64_t within_s,
                       uint64_t now_s)
{
    g_autofree char *path = g_build_filename(s->dir, FILE_NAME, NULL), *group = group_of(f);
    g_autoptr(GKeyFile) notes = load(path);
    const uint64_t id = g_key_file_get_uint64(notes, group, "backup", NULL);
    const uint64_t time_s = g_key_file_get_uint64(notes, group, "time", NULL);
    if (time_s == 0 || time_s > now_s || now_s - time_s >= within_s)
        return false;
    for (unsigned n = backup_dir_depth(s, f); n > 0; n--, f = backup_dir_base(s, f))
        if (f->head.id == id)
            return true;
    return false;
}

int verified_note(const struct backup_dir *s, const struct backup_file *f, uint64_t began_s,
                  struct errmsg *msg)
{
    g_autofree char *path = g_build_filename(s->dir, FILE_NAME, NULL), *group = group_of(f);
    g_autoptr(GKeyFile) notes = load(path);
    g_autoptr(GError) error = NULL;
    g_key_file_set_uint64(notes, group, "backup", f->head.id);
    g_key_file_set_uint64(notes, group, "time", began_s);
    g_autofree char *text = g_key_file_to_data(notes, NULL, NULL);
    if (!g_file_set_contents_full(path, text, -1, G_FILE_SET_CONTENTS_CONSISTENT, 0600, &error))
        return errmsg_set(msg, -ERR_IO, "%s", error->message);
    return 0;
}

void verified_forget(const char *dir)
{
    g_autofree char *path = g_build_filename(dir, FILE_NAME, NULL);
    g_autoptr(GKeyFile) notes = load(path);
    g_auto(GStrv) groups = g_key_file_get_groups(notes, NULL);
    for (char **group = groups; *group; group++)
        if (g_str_has_prefix(*group, GROUP_PREFIX))
            (void)unlink(path);
}
