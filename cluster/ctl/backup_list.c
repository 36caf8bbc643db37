/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl backup list. It needs no key. */
#include <stdio.h>
#include "cluster/base/text/json.h"
#include "cluster/base/text/key_text.h"
#include "cluster/ctl/backup_verbs.h"

/* What a person wants to know of it: what it has, or why it is of no use. */
static const char *state_of(const struct backup_dir *s, const struct backup_file *f)
{
    return f->cut                    ? "cut off"
           : !backup_dir_depth(s, f) ? "of no use: what it builds on is missing"
           : f->head.base == 0       ? "all"
                                     : "since ";
}

static void list_json(const struct backup_dir *s)
{
    struct json j;
    json_init(&j);
    json_open(&j, NULL, '[');
    for (guint i = 0; i < s->files->len; i++) {
        const struct backup_file *f = s->files->pdata[i], *base = backup_dir_base(s, f);
        g_autoptr(GString) time = g_string_new(NULL);
        append_time(time, f->head.time_ns);
        json_open(&j, NULL, '{');
        json_string(&j, "name", f->name);
        json_string(&j, "time", time->str);
        json_number(&j, "file_bytes", f->bytes);
        json_bool(&j, "full", f->head.base == 0);
        if (base)
            json_string(&j, "since", base->name);
        else
            json_null(&j, "since");
        json_bool(&j, "usable", backup_dir_depth(s, f) > 0 && !f->has_gaps);
        json_bool(&j, "has_gaps", f->has_gaps);
        json_printf_string(&j, "cluster", "%016" G_GINT64_MODIFIER "x", f->head.cluster);
        if (f->head.is_encrypted)
            json_printf_string(&j, "key", "%08x", f->head.key_id);
        else
            json_null(&j, "key");
        json_close(&j, '}');
    }
    json_close(&j, ']');
    puts(j.text->str);
    json_finish(&j);
}

/* This goes to standard error, because scripts expect one line for each backup. */
static void list_clusters(const struct backup_dir *s)
{
    (void)fflush(stdout);
    (void)ctl_error("backup list: %s has backups of several clusters", s->dir);
    for (guint i = 0; i < s->files->len; i++) {
        const struct backup_file *f = s->files->pdata[i];
        if (f == backup_dir_newest(s, NULL, f->head.cluster))
            (void)ctl_error("backup list: the newest of cluster %016" G_GINT64_MODIFIER "x is %s%s",
                            f->head.cluster, f->name,
                            backup_dir_has_no_keys(s, f) ? ", which is empty" : "");
    }
}

int backup_list(const struct backup_args *g, const char *dir)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    g_autoptr(GPtrArray) bad = g_ptr_array_new_with_free_func(g_free);
    struct errmsg msg = {""};
    if (backup_dir_open_heads(dir, bad, &s, &msg) < 0)
        return ctl_error("backup list: %s", msg.text);
    const int status = backup_report_unreadable("list", bad);
    if (g->json)
        list_json(s);
    for (guint i = 0; i < s->files->len && !g->json; i++) {
        const struct backup_file *f = s->files->pdata[i], *base = backup_dir_base(s, f);
        char size[SIZE_TEXT];
        printf("%-30s %8s  %s%s%s", f->name, size_text(f->bytes, size), state_of(s, f),
               base && backup_dir_depth(s, f) ? base->name : "", f->has_gaps ? ", with gaps" : "");
        if (f->head.is_encrypted)
            printf(", key %08x", f->head.key_id);
        putchar('\n');
    }
    if (!g->json && backup_dir_has_several_clusters(s))
        list_clusters(s);
    return status;
}
