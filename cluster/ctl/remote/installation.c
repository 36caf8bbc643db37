/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/remote/installation.h"

#include <stdio.h>
#include "cluster/ctl/remote/ssh.h"

static const char probe_script[] =
#include "cluster/ctl/remote/probe.sh.h"
    ;
static const char stage_script[] =
#include "cluster/ctl/remote/stage.sh.h"
    ;
static const char commit_script[] =
#include "cluster/ctl/remote/commit.sh.h"
    ;

/* /tmp may forbid running programs. Each process has its own name, because a script that has lost its connection may
 * clean up long afterwards. */
static const char *staging_dir(void)
{
    static char dir[64];
    if (!dir[0])
        g_snprintf(dir, sizeof(dir), ARCHIVE_PREFIX "/.raftfs-incoming.%08x", g_random_int());
    return dir;
}

char *installation_staged_ctl(void)
{
    return g_strconcat(staging_dir(), "/tree/sbin/raftfsctl", NULL);
}

/* Another machine's text must not control the terminal. */
static char *printable(char *text)
{
    for (char *p = text; *p; p++)
        if (g_ascii_iscntrl(*p) && *p != '\n')
            *p = '?';
    return g_strstrip(text);
}

int installation_probe(const char *destination, struct installation *ret_found, struct errmsg *msg)
{
    static const char *const kinds[] = {
        [INSTALLATION_NONE] = "none",       [INSTALLATION_PACKAGE] = "package",
        [INSTALLATION_OTHER] = "other",     [INSTALLATION_PARTIAL] = "partial",
        [INSTALLATION_ARCHIVE] = "archive",
    };
    g_autoptr(GString) output = g_string_new(NULL);
    const int status = ssh_run_script(destination, probe_script, NULL, output, msg);
    if (status < 0)
        return status;
    g_auto(GStrv) words = g_strsplit(printable(output->str), " ", 6);
    const char *kind = status == 0 && g_strv_length(words) >= 5 ? words[4] : "";
    for (unsigned i = 0; i < G_N_ELEMENTS(kinds); i++) {
        if (!g_str_equal(kind, kinds[i]))
            continue;
        *ret_found = (struct installation){.kind = i, .has_ctl = g_str_equal(words[1], "yes")};
        g_strlcpy(ret_found->arch, words[0], sizeof(ret_found->arch));
        g_strlcpy(ret_found->version, words[2], sizeof(ret_found->version));
        ret_found->packed = g_ascii_strtoull(words[3], NULL, 10);
        g_strlcpy(ret_found->build, words[5] ? words[5] : "", sizeof(ret_found->build));
        return 0;
    }
    return errmsg_set(msg, -ERR_FORMAT,
                      "cannot tell how raftfs is installed: try `raftfs-install --status` there");
}

/* The script prints the reason if it fails, and otherwise notices for the user. */
static int run_step(const char *destination, const char *script, const char *const *args,
                    struct bytes input, struct errmsg *msg)
{
    g_autoptr(GString) output = g_string_new(NULL);
    const int status = ssh_feed_script(destination, script, args, input, output, msg);
    if (status < 0)
        return status;
    char *text = printable(output->str);
    if (status > 0)
        return errmsg_set(msg, -ERR_CONFIG, "%s", text[0] ? text : "the installer was interrupted");
    while (text && text[0])
        printf("%s: %s\n", destination ? destination : "this machine", strsep(&text, "\n"));
    return 0;
}

int installation_stage(const char *destination, const struct installation *found,
                       const struct archive *a, bool replace, struct errmsg *msg)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *data = NULL;
    gsize size;
    if (found->kind == INSTALLATION_PACKAGE)
        return errmsg_set(msg, -ERR_CONFIG, "it has raftfs as a package: upgrade that instead");
    if (found->kind == INSTALLATION_OTHER && !replace)
        return errmsg_set(msg, -ERR_CONFIG, "its raftfs was not installed from an archive");
    if (!g_str_equal(found->arch, a->arch))
        return errmsg_set(msg, -ERR_CONFIG, "it needs raftfs-%s-%s.tar.gz, but %s is for %s",
                          a->version, found->arch, a->path, a->arch);
    if (!g_file_get_contents(a->path, &data, &size, &error))
        return errmsg_set(msg, -ERR_IO, "%s", error->message);
    const char *args[] = {staging_dir(), a->sha256, replace ? "--replace" : NULL, NULL};
    return run_step(destination, stage_script, args, bytes_of(data, size), msg);
}

int installation_commit(const char *destination, const struct archive *a, bool replace,
                        struct errmsg *msg)
{
    const char *args[] = {staging_dir(), a->build, replace ? "--replace" : NULL, NULL};
    return run_step(destination, commit_script, args, bytes_str(""), msg);
}

void installation_discard(const char *destination)
{
    const char *args[] = {staging_dir(), NULL};
    (void)!ssh_run_script(destination, "flock \"$1\" rm -rf \"$1\"", args, NULL, NULL);
}
