/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/remote/ssh.h"

#include <stdlib.h>
#include "cluster/ctl/remote/ssh_master.h"

enum { STATUS_SSH_FAILED = 255 };

/* The script and its arguments are the first line of the input, so the login shell sees only this. In single quotes it
 * means the same to sh, csh and fish. `read` takes no byte too many, and fails if the line is cut short. */
#define READ_SCRIPT "read -r script && eval \"$(printf %b \"$script\")\""

/* These set the script's output apart from what a login prints. */
#define BEGIN "<raftfs-script>"
#define END   "</raftfs-script>"

/* Returns the output of `ssh -G`, or an empty text. Another program may not know that option. */
static char *settings_of(char **program, const char *destination)
{
    g_autofree char *name = g_path_get_basename(program[0]);
    if (!g_str_equal(name, "ssh"))
        return g_strdup("");
    g_autoptr(GStrvBuilder) query = g_strv_builder_new();
    /* With BatchMode, Debian's ssh reports an unset interval as 300 seconds. The first option wins. */
    g_strv_builder_add_many(query, program[0], "-oBatchMode=no", NULL);
    g_strv_builder_addv(query, (const char **)program + 1);
    g_strv_builder_add_many(query, "-G", "--", destination, NULL);
    g_auto(GStrv) argv = g_strv_builder_end(query);
    g_autoptr(GString) settings = g_string_new(NULL);
    g_autoptr(GString) ignored = g_string_new(NULL);
    const struct subprocess_io io = {.output = settings, .errors = ignored};
    return g_strdup(subprocess_run_io((const char *const *)argv, &io, NULL) == 0 ? settings->str
                                                                                 : "");
}

/* What we add to the calls of ssh for one destination. */
struct login {
    char **options;
    bool hides_proxy_errors; /* ssh discards them if it is to leave a master */
};

/* Options would override the user's configuration, so they only set what that leaves unset. */
static struct login *login_create(char **program, const char *destination)
{
    struct login *l = g_new0(struct login, 1);
    g_autofree char *settings = settings_of(program, destination);
    g_autoptr(GStrvBuilder) options = g_strv_builder_new();
    /* By default ssh waits for ever for a machine that has died. */
    if (strstr(settings, "\nconnecttimeout none\n"))
        g_strv_builder_add(options, "-oConnectTimeout=60");
    if (strstr(settings, "\nserveraliveinterval 0\n"))
        g_strv_builder_add(options, "-oServerAliveInterval=15");
    if (strstr(settings, "\ncontrolmaster ") && !strstr(settings, "\ncontrolpath ")) {
        ssh_master_add_options(program[0], options);
        l->hides_proxy_errors =
            strstr(settings, "\nproxyjump ") || strstr(settings, "\nproxycommand ");
    }
    l->options = g_strv_builder_end(options);
    return l;
}

/* It lives as long as the process, like its master. */
static const struct login *login_of(char **program, const char *destination)
{
    static GHashTable *logins;
    if (!logins)
        logins = g_hash_table_new(g_str_hash, g_str_equal);
    if (!g_hash_table_contains(logins, destination))
        g_hash_table_insert(logins, g_strdup(destination), login_create(program, destination));
    return g_hash_table_lookup(logins, destination);
}

int ssh_run_command(const char *destination, const char *const *command,
                    const struct subprocess_io *io, struct errmsg *msg)
{
    const char *chosen = getenv("RAFTFS_SSH");
    g_auto(GStrv) program = NULL;
    if (!g_shell_parse_argv(chosen && chosen[0] ? chosen : "ssh", NULL, &program, NULL))
        return errmsg_set(msg, -ERR_CONFIG, "RAFTFS_SSH: expected a command such as `ssh -p 2222`");
    const struct login *login = login_of(program, destination);
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_strv_builder_addv(builder, (const char **)program);
    g_strv_builder_addv(builder, (const char **)login->options);
    g_strv_builder_add_many(builder, "-T", "--", destination, NULL);
    if (strchr(destination, '@') && !g_str_has_prefix(destination, "root@"))
        g_strv_builder_add_many(builder, "sudo", "-n", NULL);
    g_strv_builder_addv(builder, (const char **)command);
    g_auto(GStrv) argv = g_strv_builder_end(builder);

    const int status = subprocess_run_io((const char *const *)argv, io, msg);
    if (status == STATUS_SSH_FAILED)
        return errmsg_set(
            msg, -ERR_UNREACHABLE, "ssh cannot reach it, or cannot log in%s",
            login->hides_proxy_errors ? " (run ssh yourself to see the errors of its proxy)" : "");
    return status;
}

/* The line for READ_SCRIPT. */
static GString *encode_script(const char *script, const char *const *args)
{
    g_autoptr(GString) text = g_string_new("set --");
    for (; args && *args; args++) {
        g_autofree char *quoted = g_shell_quote(*args);
        g_string_append_printf(text, " %s", quoted);
    }
    g_string_append_printf(
        text,
        "\nexport LC_ALL=C PATH=\"/usr/local/sbin:/usr/local/bin:$PATH:/usr/sbin:/sbin\"\n"
        "[ \"$(id -u)\" = 0 ] || exit 1\n"
        "printf '" BEGIN "'; (\n%s\n); status=$?; printf '" END "'; exit $status",
        script);
    GString *line = g_string_new(NULL);
    for (const char *p = text->str; *p; p++)
        if (g_ascii_isprint(*p) && *p != '\\')
            g_string_append_c(line, *p);
        else
            g_string_append_printf(line, "\\0%03o", (unsigned char)*p);
    return g_string_append_c(line, '\n');
}

int ssh_feed_script(const char *destination, const char *script, const char *const *args,
                    struct bytes input, GString *output, struct errmsg *msg)
{
    const char *command[] = {"sh", "-c", destination ? "'" READ_SCRIPT "'" : READ_SCRIPT, NULL};
    g_autoptr(GString) sent = encode_script(script, args);
    g_autoptr(GString) received = g_string_new(NULL);
    g_string_append_len(sent, (const char *)input.p, (gssize)input.n);
    const struct subprocess_io io = {.input = bytes_of(sent->str, sent->len), .output = received};
    const int status = destination ? ssh_run_command(destination, command, &io, msg)
                                   : subprocess_run_io(command, &io, msg);
    const char *begin = strstr(received->str, BEGIN);
    if (!begin && status < 0)
        return status;
    if (!begin)
        return errmsg_set(msg, -ERR_DENIED, "%s",
                          destination ? "this login cannot run sh as root: " SSH_LOGIN_ADVICE
                                      : "this needs root");
    begin += strlen(BEGIN);
    const char *end = g_strrstr(begin, END);
    if (status < 0 || !end)
        return errmsg_set(msg, -ERR_UNREACHABLE, "the connection was lost");
    if (output)
        g_string_append_len(output, begin, end - begin);
    return status;
}

int ssh_run_script(const char *destination, const char *script, const char *const *args,
                   GString *output, struct errmsg *msg)
{
    return ssh_feed_script(destination, script, args, bytes_str(""), output, msg);
}
