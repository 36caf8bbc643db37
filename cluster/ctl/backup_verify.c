/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl backup verify, and the checks that other verbs share with it. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "cluster/backup/settings_file.h"
#include "cluster/backup/verified.h"
#include "cluster/backup/verify.h"
#include "cluster/base/text/key_text.h"
#include "cluster/ctl/backup_verbs.h"

static int fail(const char *verb, const char *why)
{
    return ctl_error("backup %s: %s", verb, why);
}

const struct backup_file *backup_verify_first(const struct backup_dir *s, struct backup_file *f)
{
    if (!f->checked && isatty(STDERR_FILENO))
        fprintf(stderr, "verifying %s%s\n", f->name, f->head.base ? " and what it builds on" : "");
    return verify_backup(s, f, NULL);
}

int backup_report_unreadable(const char *verb, const GPtrArray *bad)
{
    for (guint i = 0; i < bad->len; i++)
        (void)fail(verb, bad->pdata[i]);
    return bad->len ? CTL_FAILED : CTL_OK;
}

int backup_report_damage(const char *verb, const struct backup_dir *s)
{
    int status = CTL_OK;
    for (guint i = 0; i < s->files->len; i++) {
        const struct backup_file *f = s->files->pdata[i];
        if (f->damage)
            status = fail(verb, f->damage);
    }
    return status;
}

static void verify_one(const struct backup_dir *s, struct backup_file *f)
{
    struct verify_totals t;
    char size[SIZE_TEXT];
    if (verify_backup(s, f, &t))
        return;
    if (t.known)
        printf("%s: whole, %" G_GUINT64_FORMAT " keys with %s\n", f->name, t.keys,
               size_text(t.bytes, size));
    else
        printf("%s: whole\n", f->name);
}

int backup_verify_settings(const char *verb, const struct backup_dir *s, GHashTable *only)
{
    int status = CTL_OK;
    for (guint i = 0; i < s->files->len; i++) {
        const struct backup_file *f = s->files->pdata[i];
        struct arena a CLEANUP(arena_finish) = {0};
        struct saved_settings unused;
        struct errmsg msg = {""};
        if (only && !g_hash_table_contains(only, f))
            continue;
        int err = settings_file_read(s->dir, f->name, f->head.id, s->key, &a, &unused, &msg);
        if (err < 0 && err != -ERR_NOT_FOUND)
            status = fail(verb, msg.text);
    }
    return status;
}

static int verify_dir(const char *dir, const struct backup_key *key)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    g_autoptr(GPtrArray) bad = g_ptr_array_new_with_free_func(g_free);
    struct errmsg msg = {""};
    if (backup_dir_open(dir, key, bad, &s, &msg) < 0)
        return fail("verify", msg.text);
    int status = backup_report_unreadable("verify", bad);
    if (backup_dir_check_key(s, &msg) < 0)
        status = fail("verify", msg.text);
    if (s->files->len == 0 && status == CTL_OK)
        return ctl_error("backup verify: there is no backup in %s", dir);
    /* The ends of chains first: each is read together with what it builds on. */
    for (guint i = 0; i < s->files->len; i++)
        if (!backup_dir_is_base(s, s->files->pdata[i]))
            verify_one(s, s->files->pdata[i]);
    for (guint i = 0; i < s->files->len; i++) {
        struct backup_file *f = s->files->pdata[i];
        const struct backup_file *faulty = verify_backup(s, f, NULL);
        if (faulty && faulty != f)
            (void)ctl_error("backup verify: %s cannot be restored: it builds on %s", f->name,
                            faulty->name);
    }
    if (backup_verify_settings("verify", s, NULL) != CTL_OK)
        status = CTL_FAILED;
    return backup_report_damage("verify", s) == CTL_OK ? status : CTL_FAILED;
}

/* dir: where the file lies; NULL: nowhere. */
static int verify_file(const char *name, int fd, const struct backup_key *key, const char *dir)
{
    struct stream *CLEANUP(stream_close) s = NULL;
    struct errmsg msg = {""};
    int err = stream_open(name, fd, key, &s, &msg);
    if (err == 0)
        err = verify_stream(s, &msg);
    if (err < 0 && err != -ERR_CONFIG && fd >= 0 && dir)
        verified_forget(dir);
    if (err < 0)
        return fail("verify", msg.text);
    const struct backup_totals *t = stream_totals(s);
    printf("%s: whole, %" G_GUINT64_FORMAT " keys, %" G_GUINT64_FORMAT " with values%s\n", name,
           t->rows, t->values, stream_head(s)->base ? "; it builds on another backup" : "");
    return CTL_OK;
}

int backup_verify(const struct backup_args *g, const char *what)
{
    if (strcmp(what, "-") == 0)
        return verify_file("standard input", dup(STDIN_FILENO), g->key, NULL);
    if (g_file_test(what, G_FILE_TEST_IS_DIR))
        return verify_dir(what, g->key);
    g_autofree char *dir = g_path_get_dirname(what);
    return verify_file(what, open(what, O_RDONLY | O_CLOEXEC), g->key, dir);
}
