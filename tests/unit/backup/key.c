/* SPDX-License-Identifier: Apache-2.0 */
/* Keys as people keep them, and backups that do not fit a key. */
#include <fcntl.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>
#include "tests/unit/backup/made.h"

static void is_the_key(struct bytes text)
{
    struct backup_key *k CLEANUP(backup_key_destroy) = NULL;
    struct errmsg msg = {""};
    T_OK_MSG(backup_key_parse(text, &k, &msg), &msg);
    assert_memory_equal(k->secret, t_known_key()->secret, BACKUP_KEY_BYTES);
}

static void is_the_key_with(const char *old, const char *instead)
{
    g_autoptr(GString) text = g_string_new(T_KEY_TEXT);
    g_string_replace(text, old, instead, 0);
    is_the_key(bytes_str(text->str));
}

TEST(a_key_is_written_as_it_is_read)
{
    char text[BACKUP_KEY_TEXT];
    backup_key_format(t_known_key(), text);
    assert_string_equal(text, T_KEY_TEXT);
}

TEST(grouping_case_comments_and_lookalikes_do_not_matter)
{
    static const char *const separators[] = {"",     "-",      ":",        "\t",
                                             "\r\n", "\u00a0", " \u2013 ", " # cafe\r"};
    for (size_t i = 0; i < ARRAY_LEN(separators); i++)
        is_the_key_with(" ", separators[i]);
    is_the_key_with("a", "A ");
    is_the_key_with("0", "O");
    is_the_key_with("1", "l");
    is_the_key(bytes_str("\ufeff# 2026\r\n\"" T_KEY_TEXT "\"\r\n"));
}

TEST(utf_16_is_read_in_both_orders_with_or_without_a_mark)
{
    glong n;
    g_autofree gunichar2 *text =
        g_utf8_to_utf16("\ufeff# \u4e0a abc\r\n" T_KEY_TEXT "\r\n", -1, NULL, &n, NULL);
    for (unsigned order = 0; order < 2; order++) {
        is_the_key(bytes_of(text, 2 * (size_t)n));
        is_the_key(bytes_of(text + 1, 2 * (size_t)n - 2));
        for (glong i = 0; i < n; i++)
            text[i] = GUINT16_SWAP_LE_BE(text[i]);
    }
}

static void is_mistyped(const char *text)
{
    struct backup_key *k = NULL;
    struct errmsg msg = {""};
    T_ERR(ERR_CONFIG, backup_key_parse(bytes_str(text), &k, &msg));
    T_CONTAINS(msg.text, "mistyped key");
}

TEST(a_wrong_missing_or_further_digit_is_a_mistyped_key)
{
    for (size_t i = 0; i < strlen(T_KEY_TEXT); i++) {
        char text[] = T_KEY_TEXT;
        text[i] = text[i] == '7' ? '8' : '7';
        is_mistyped(text);
    }
    is_mistyped(&T_KEY_TEXT[1]);
    is_mistyped(T_KEY_TEXT "\n" T_KEY_TEXT);
    is_mistyped("key: " T_KEY_TEXT);
    is_mistyped("");
}

TEST(a_key_in_place_of_a_file_name_gets_into_no_message_or_core_dump)
{
    struct backup_key *k = NULL;
    struct errmsg msg = {""};
    T_ERR(ERR_CONFIG, backup_key_load(&T_KEY_TEXT[1], &k, &msg));
    assert_null(strstr(msg.text, "04050607"));
    assert_int_equal(prctl(PR_GET_DUMPABLE), 0);
}

/* An empty backup, always with the same head. */
static const char *write_backup(const char *dir, const char *name, const struct backup_key *key)
{
    const struct backup_head h = {.level = 5, .cluster = 1, .id = 1, .shards = 1};
    const char *path = t_path(dir, name);
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    struct stream_writer *w = writer_create(fd, &h, key);
    T_OK(writer_end(w));
    writer_destroy(w);
    close(fd);
    return path;
}

TEST(two_attempts_at_one_backup_share_no_key_stream)
{
    const char *dir = t_tmpdir();
    t_shell("test \"$(tail -c 40 %s | od)\" != \"$(tail -c 40 %s | od)\"",
            write_backup(dir, "a", t_known_key()), write_backup(dir, "b", t_known_key()));
}

static void is_misfit(const struct backup_key *written, const struct backup_key *given,
                      const char *why)
{
    struct backup_dir *s CLEANUP(backup_dir_close) = NULL, *heads CLEANUP(backup_dir_close) = NULL;
    g_autoptr(GPtrArray) bad = g_ptr_array_new_with_free_func(g_free);
    struct errmsg msg = {""};
    const char *dir = t_tmpdir();
    write_backup(dir, "a.full", written);
    T_OK(backup_dir_open(dir, given, bad, &s, NULL));
    assert_int_equal(s->files->len + bad->len, 0);
    T_ERR(ERR_CONFIG, backup_dir_lock(s, &msg));
    T_CONTAINS(msg.text, why);
    T_OK(backup_dir_open_heads(dir, NULL, &heads, NULL));
    assert_non_null(backup_dir_newest(heads, NULL, 0));
}

TEST(a_backup_that_does_not_fit_the_key_is_listed_but_neither_used_nor_called_damaged)
{
    struct backup_key *other CLEANUP(backup_key_destroy) = NULL;
    T_OK(backup_key_generate(&other, NULL));
    is_misfit(t_known_key(), NULL, "a.full is encrypted with key adbf4d70, and no key");
    is_misfit(t_known_key(), other, "a.full is encrypted with key adbf4d70, not with");
    is_misfit(NULL, other, "a.full is not encrypted");
}

T_MAIN()
