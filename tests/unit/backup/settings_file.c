/* SPDX-License-Identifier: Apache-2.0 */
#include <unistd.h>
#include "cluster/backup/settings_file.h"
#include "cluster/base/codec.h"
#include "tests/unit/backup/made.h"

struct example {
    const char *dir, *name, *path; /* path: of the settings */
    struct backup_head head;
};

/* A backup with settings, which has been renamed to renamed.full. */
static void example_init(struct example *x)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    struct kv_record jobs = {.name = bytes_str("set/jobs"), .value = bytes_str("off")};
    struct made m = {0};
    x->dir = t_tmpdir();
    x->name = made_file(&m, x->dir, NULL, &x->head);
    g_autofree char *name = g_strconcat(x->name, ".settings", NULL);
    x->path = t_path(x->dir, name);
    t_shell("cd %s && mv %s renamed.full", x->dir, x->name);
    T_OK(backup_dir_open(x->dir, t_key(), NULL, &s, NULL));
    T_OK(settings_file_write(s, &x->head, (struct saved_settings){&jobs, 1}, NULL));
}

static int read_back(const struct example *x, const char *name)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct saved_settings got;
    int err = settings_file_read(x->dir, name, x->head.id, t_key(), &a, &got, NULL);
    assert_true(err < 0 || (got.n == 1 && bytes_eq(got.records[0].name, bytes_str("set/jobs")) &&
                            bytes_eq(got.records[0].value, bytes_str("off"))));
    return err;
}

static void overwrite(const struct example *x, const char *data, size_t n)
{
    assert_true(
        g_file_set_contents_full(x->path, data, (gssize)n, G_FILE_SET_CONTENTS_NONE, 0600, NULL) &&
        truncate(x->path, (off_t)n) == 0);
}

TEST(a_renamed_backup_keeps_its_settings)
{
    struct example x;
    example_init(&x);
    T_OK(settings_file_prune(x.dir, NULL));
    T_OK(read_back(&x, "renamed.full"));
}

TEST(the_settings_of_another_backup_with_that_name_are_not_used)
{
    struct example x;
    example_init(&x);
    x.head.id++;
    T_ERR(ERR_NOT_FOUND, read_back(&x, x.name));
}

TEST(each_changed_byte_and_each_truncation_is_noticed)
{
    struct example x;
    g_autofree char *data = NULL;
    gsize n;
    example_init(&x);
    assert_true(g_file_get_contents(x.path, &data, &n, NULL));
    for (size_t i = 0; i < n; i++) {
        overwrite(&x, data, i);
        T_ERR(ERR_CORRUPT, read_back(&x, x.name));
        data[i] ^= 1;
        overwrite(&x, data, n);
        T_ERR(ERR_CORRUPT, read_back(&x, x.name));
        data[i] ^= 1;
    }
}

TEST(encrypted_settings_show_no_text_and_cannot_be_forged)
{
    struct example x;
    g_autofree char *data = NULL;
    gsize n;
    if (!t_key())
        return;
    example_init(&x);
    assert_true(g_file_get_contents(x.path, &data, &n, NULL));
    assert_null(memmem(data, n, "set/jobs", 8));
    for (size_t i = 0; i < n - 4; i++) {
        data[i] ^= 1;
        put_le32((uint8_t *)data + n - 4, crc32c(0, data, n - 4));
        overwrite(&x, data, n);
        assert_true(read_back(&x, x.name) < 0);
        data[i] ^= 1;
    }
}

TEST(plain_settings_are_refused_beside_an_encrypted_backup)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct backup_dir *s CLEANUP(backup_dir_close) = NULL;
    struct saved_settings got;
    struct example x;
    example_init(&x);
    T_OK(backup_dir_open(x.dir, NULL, NULL, &s, NULL));
    T_OK(settings_file_write(s, &x.head, (struct saved_settings){0}, NULL));
    T_ERR(ERR_CORRUPT, settings_file_read(x.dir, x.name, x.head.id, t_known_key(), &a, &got, NULL));
}

TEST(settings_stay_beside_a_backup_that_cannot_be_read)
{
    struct example x;
    example_init(&x);
    t_shell("cd %s && rm renamed.full && echo damaged >%s", x.dir, x.name);
    T_OK(settings_file_prune(x.dir, NULL));
    T_OK(read_back(&x, x.name));
}

TEST(only_the_settings_of_deleted_backups_are_pruned)
{
    struct example x;
    example_init(&x);
    t_shell("cd %s && rm renamed.full && echo mine >editor.settings", x.dir);
    T_OK(settings_file_prune(x.dir, NULL));
    T_ERR(ERR_NOT_FOUND, read_back(&x, x.name));
    assert_int_equal(access(t_path(x.dir, "editor.settings"), F_OK), 0);
}

T_MAIN()
