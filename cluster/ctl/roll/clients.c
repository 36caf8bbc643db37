/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/roll/clients.h"

#include <stdio.h>
#include "cluster/base/text/key_text.h"
#include "cluster/ctl/remote/ssh.h"
#include "cluster/survey/session_list.h"

#define NAME_PREFIX "raftfs " /* then HOST:DIRECTORY */
#define ASK_MS      30000

static const char list_script[] =
#include "cluster/ctl/roll/list_mounts.sh.h"
    ;

/* Sets of "HOST:DIRECTORY", made printable. */
struct clients {
    GHashTable *listed, *current;
    struct arena arena; /* of the names */
};

struct clients *clients_create(void)
{
    struct clients *all = g_new0(struct clients, 1);
    all->listed = g_hash_table_new(g_str_hash, g_str_equal);
    all->current = g_hash_table_new(g_str_hash, g_str_equal);
    return all;
}

void clients_destroy(struct clients *all)
{
    g_hash_table_unref(all->listed);
    g_hash_table_unref(all->current);
    arena_finish(&all->arena);
    g_free(all);
}

static void add(struct clients *all, const char *session)
{
    if (!g_str_has_prefix(session, NAME_PREFIX) || !strstr(session, ":/"))
        return;
    const char *name = session + strlen(NAME_PREFIX);
    if (!g_hash_table_contains(all->listed, name))
        g_hash_table_add(all->listed, arena_strdup(&all->arena, name));
}

int clients_learn(struct clients *all, struct client *c, struct errmsg *msg)
{
    struct session_list s CLEANUP(session_list_finish) = {0};
    const int err = session_list_ask(c, ASK_MS, &s, msg);
    for (size_t i = 0; i < s.n; i++)
        add(all, s.all[i].name);
    for (size_t i = 0; i < s.n_mounts; i++)
        add(all, s.mounts[i].name);
    return err;
}

/* Notes the machine's current mounts. Appends the mount points of the others to `outdated`, unless that is NULL. */
static int examine(struct clients *all, const struct target *t, GPtrArray *outdated,
                   struct errmsg *msg)
{
    g_autoptr(GString) output = g_string_new(NULL);
    const int status = ssh_run_script(t->destination, list_script, NULL, output, msg);
    if (status != 0)
        return status < 0 ? status : errmsg_set(msg, -ERR_IO, "cannot list its mounts; see above");
    for (char *rest = output->str; rest;) {
        char *line = strsep(&rest, "\n");
        const char *state = strsep(&line, " ");
        g_autofree char *exact = g_strcompress(line ? line : "");
        const char *name = printable_text(&all->arena, bytes_str(exact));
        const char *colon = strstr(exact, ":/");
        if (g_str_equal(state, "current"))
            g_hash_table_add(all->current, (char *)name);
        else if (outdated && colon && g_hash_table_contains(all->listed, name))
            g_ptr_array_add(outdated, g_strdup(colon + 1));
    }
    return 0;
}

int clients_restart(struct clients *all, const struct target *t, bool keep_going,
                    struct errmsg *msg)
{
    g_autoptr(GPtrArray) outdated = g_ptr_array_new_with_free_func(g_free);
    int n_stuck = 0;
    int err = examine(all, t, outdated, msg);
    if (err < 0 || outdated->len == 0)
        return err;
    for (guint i = 0; i < outdated->len; i++) {
        const char *dir = outdated->pdata[i], *shown = printable_text(&all->arena, bytes_str(dir));
        printf("%s: restarting the mount %s\n", t->name, shown);
        const int status = ssh_run_script(t->destination, "raftfs --restart \"$1\"",
                                          (const char *[]){dir, NULL}, NULL, msg);
        if (status < 0)
            return status;
        n_stuck += status > 0;
        if (status > 0 && !keep_going)
            return errmsg_set(msg, -ERR_IO,
                              "the mount %s does not restart: remove the cause above, or unmount "
                              "it; a repetition goes on without it",
                              shown);
    }
    /* One that was started from another directory is still outdated. */
    err = examine(all, t, NULL, msg);
    return err < 0 ? err : n_stuck;
}

void clients_print_remaining(const struct clients *all)
{
    g_autoptr(GList) names =
        g_list_sort(g_hash_table_get_keys(all->listed), (GCompareFunc)g_strcmp0);
    const char *heading =
        "These mounts were not upgraded by this command. Unless you have done so, install the\n"
        "archive or package on their machines (raftfs-upgrade(7)), and run:\n";
    for (const GList *l = names; l; l = l->next) {
        const char *name = l->data, *colon = strstr(name, ":/");
        if (g_hash_table_contains(all->current, name))
            continue;
        /* A client chooses its name, and an administrator pastes the line. */
        g_autofree char *dir = g_shell_quote(colon + 1);
        g_autofree char *host = g_strndup(name, (size_t)(colon - name));
        g_strcanon(host, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "._-", '?');
        printf("%s    raftfs --restart %s    # on %s\n", heading, dir, host);
        heading = "";
    }
}
