/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl backup newkey. A key that exists only on this machine is lost with it, so the file is written last. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/durable.h"
#include "cluster/base/fd.h"
#include "cluster/ctl/backup_verbs.h"

#define CLEAR_SCREEN "\033[H\033[2J\033[3J" /* and the lines that have scrolled off it */
#define ATTEMPTS     3
#define LINE_BYTES   1024

static int fail(const char *why)
{
    return ctl_error("backup newkey: %s", why);
}

/* The shell has created a file with the user's umask, which usually lets everybody read it. */
static int print_key(const char *text)
{
    char line[BACKUP_KEY_TEXT + 1];
    struct stat st;
    const bool is_file = fstat(STDOUT_FILENO, &st) == 0 && S_ISREG(st.st_mode);
    if (is_file)
        (void)fchmod(STDOUT_FILENO, st.st_mode & S_IRWXU);
    (void)g_snprintf(line, sizeof(line), "%s\n", text);
    if (fd_write_all(STDOUT_FILENO, bytes_str(line)) < 0 || (is_file && fsync(STDOUT_FILENO) < 0))
        return ctl_error("backup newkey: standard output: %s", g_strerror(errno));
    return CTL_OK;
}

/* Reads a line, and then clears the screen. False: the input has ended. */
static bool read_answer(char ret[LINE_BYTES])
{
    (void)fflush(stdout);
    const bool has_line = fgets(ret, LINE_BYTES, stdin) != NULL;
    (void)fputs(CLEAR_SCREEN, stdout);
    (void)fflush(stdout);
    return has_line;
}

static int check_copy(const struct backup_key *key, const char *line, struct errmsg *msg)
{
    struct backup_key *copy CLEANUP(backup_key_destroy) = NULL;
    const int err = backup_key_parse(bytes_str(line), &copy, msg);
    if (copy && memcmp(copy->secret, key->secret, sizeof(key->secret)) != 0)
        return errmsg_set(msg, -ERR_CONFIG, "another key");
    return err;
}

static bool user_has_copy(const struct backup_key *key, const char *text)
{
    char line[LINE_BYTES];
    struct errmsg why = {""};
    for (unsigned i = 0; i < ATTEMPTS; i++) {
        printf("The new key:\n\n%s\n\n"
               "Without it nobody can read the backups, and a fire that destroys the cluster\n"
               "may destroy its file, too. Copy it to paper or a password manager that is kept\n"
               "outside this building. Then press Enter, which clears the screen.\n",
               text);
        if (!read_answer(line))
            return false;
        printf("Type the key from your copy, on one line:\n");
        if (!read_answer(line))
            return false;
        if (check_copy(key, line, &why) == 0)
            return true;
        printf("That is %s.\n", why.text);
    }
    return false;
}

/* So that nobody copies a key in vain. */
static int check_can_create(const char *path)
{
    g_autofree char *dir = g_path_get_dirname(path);
    struct stat st;
    if (lstat(path, &st) == 0)
        return ctl_error("backup newkey: %s already exists, and backups may need it", path);
    if (!*path || errno != ENOENT || access(dir, W_OK | X_OK) < 0)
        return ctl_error("backup newkey: %s: %s", path, g_strerror(errno));
    if (!isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO))
        return ctl_usage("backup newkey: it needs a terminal, to check your copy of the key; in a "
                         "script use backup newkey -");
    return CTL_OK;
}

static int write_key(const char *path, const char *text)
{
    char contents[2 * BACKUP_KEY_TEXT];
    struct errmsg msg = {""};
    (void)g_snprintf(contents, sizeof(contents), "# A key of raftfs backups.\n%s\n", text);
    if (durable_create(path, bytes_str(contents), 0600, &msg) < 0 ||
        durable_sync_parent(path, &msg) < 0)
        return fail(msg.text);
    printf("Your copy is right. To use the key: raftfsctl backup --key %s DIR\n", path);
    return CTL_OK;
}

int backup_newkey(const char *path)
{
    struct backup_key *key CLEANUP(backup_key_destroy) = NULL;
    struct errmsg msg = {""};
    char text[BACKUP_KEY_TEXT];
    const bool only_prints = strcmp(path, "-") == 0;
    const int status = only_prints ? CTL_OK : check_can_create(path);
    if (status != CTL_OK)
        return status;
    backup_key_forbid_core_dumps();
    if (backup_key_generate(&key, &msg) < 0)
        return fail(msg.text);
    backup_key_format(key, text);
    if (only_prints)
        return print_key(text);
    return user_has_copy(key, text) ? write_key(path, text)
                                    : fail("no file was written; discard your copy of that key");
}
