/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/store_hint.h"

#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include "cluster/base/fd.h"
#include "cluster/ctl/ctl.h"
#include "cluster/setup/cluster_files.h"
#include "cluster/setup/default_conf.h"

#define PLAIN_CHARACTERS G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "/._-=:,@"

static char **command;

void store_hint_set_command(char **argv)
{
    g_strfreev(command);
    command = g_strdupv(argv);
}

static void append_word(GString *line, const char *word)
{
    const bool is_plain = word[0] && word[strspn(word, PLAIN_CHARACTERS)] == '\0';
    g_autofree char *quoted = g_shell_quote(word);
    g_string_append_printf(line, " %s", is_plain ? word : quoted);
}

/* A cluster may have been created in the same place. */
static bool is_store(const char *dir)
{
    return files_exist("%s/client.conf", dir) && !files_exist("%s/ca.crt", dir);
}

void store_hint_command(void)
{
    g_autofree char *dir = default_store_dir(), *conf = g_build_filename(dir, "client.conf", NULL);
    g_autoptr(GString) line = g_string_new(NULL);
    if (!is_store(dir))
        return;
    append_word(line, command[0]); /* as typed, because an ordinary user's PATH may lack sbin */
    append_word(line, "-c");
    append_word(line, conf);
    for (char **word = command + 1; *word; word++)
        append_word(line, *word);
    (void)ctl_error("for your private store, run:%s", line->str);
}

void store_hint_unmounted(const char *conf)
{
    g_autofree char *dir = default_store_dir(), *parent = g_path_get_dirname(conf);
    g_autofree char *whole = g_canonicalize_filename(parent, NULL);
    g_autofree char *store = g_canonicalize_filename(dir, NULL);
    /* Only names are compared: the home directory may be on the very cluster that hangs. */
    if (!g_str_equal(whole, store) || !is_store(store))
        return;
    int fd = open(store, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool is_unmounted = fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) == 0;
    close_fd(&fd);
    if (is_unmounted)
        (void)ctl_error("your private store is not mounted, so its nodes do not run: start them "
                        "with `raftfs MOUNTPOINT`");
}
