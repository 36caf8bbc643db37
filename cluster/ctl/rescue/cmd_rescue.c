/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl rescue: a new cluster from what one stopped node has, when the others are lost. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "cluster/base/conf.h"
#include "cluster/base/text/key_text.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/dump/dump.h"
#include "cluster/ctl/rescue/rescue.h"
#include "cluster/setup/cluster_init.h"

struct rescue_cmd {
    char *conf; /* the node's file */
    char *from; /* the old data directory */
    struct identity id;
    char *address, *give_up; /* as given */
    uint64_t shards;
    struct rescue_report report;
};

/* --- the old configuration -------------------------------------------------------------------- */

/* The command was given the node's file, or the data directory that lies beside that file. */
static int find_data(struct rescue_cmd *c, struct errmsg *msg)
{
    struct conf *conf CLEANUP(conf_free) = NULL;
    bool is_file = g_file_test(c->from, G_FILE_TEST_IS_REGULAR);
    c->conf = g_strconcat(c->from, is_file ? "" : ".conf", NULL);
    int err = is_file ? conf_load(c->conf, msg, &conf) : 0;
    if (err < 0 || !is_file)
        return err;
    free(c->from);
    c->from = conf_get(conf, "data") ? realpath(conf_get(conf, "data"), NULL) : NULL;
    return c->from
               ? 0
               : errmsg_set(msg, -ERR_CONFIG, "%s names no data directory that exists", c->conf);
}

/* The node's file tells the number of shards, and where the node listened. */
static int read_conf(struct rescue_cmd *c, struct errmsg *msg)
{
    struct conf *conf CLEANUP(conf_free) = NULL;
    if (!g_file_test(c->conf, G_FILE_TEST_EXISTS))
        return errmsg_set(
            msg, -ERR_NOT_FOUND,
            "there is no %s: give the node's configuration file in place of its directory",
            c->conf);
    int err = conf_load(c->conf, msg, &conf);
    if (err == 0)
        err = conf_number(conf, "shards", 1, SHARDS_MAX, msg, &c->shards);
    const struct conf_entry *listen = err == 0 ? conf_next(conf, "listen", NULL) : NULL;
    if (listen && !c->address)
        c->address = g_strdup(listen->value);
    return err;
}

/* --- what it says ----------------------------------------------------------------------------- */

static void tell(const struct rescue_cmd *c)
{
    const struct rescue_report *r = &c->report;
    printf("n%" PRIu32 " has\n", c->id.node);
    for (unsigned i = 0; i < r->n_groups; i++) {
        const struct rescue_group *g = &r->groups[i];
        g_autoptr(GString) time = g_string_new(NULL);
        append_time(time, g->time);
        if (!g->found) {
            printf("  group %" PRIu32 ": nothing, its files are lost\n", g->gid);
            continue;
        }
        printf("  group %" PRIu32 " up to entry %" PRIu64 " of term %" PRIu64 ", %s%s%s\n", g->gid,
               g->index, g->term, time->str,
               g->votes ? "" : "; it was a learner, so it may be far behind",
               g->suspect ? "; it was damaged, so data may be missing" : "");
        if (g->from_aside)
            printf("    read from groups/%" PRIu32
                   ".damaged, as there is nothing better: that store "
                   "was put aside because it did not open or differed from the others, so its data "
                   "may be wrong\n",
                   g->gid);
    }
    if (r->log_unreadable)
        printf("A part of its log cannot be read, so the last writes may be missing. If the disk's "
               "errors may pass, try again later\n");
    if (r->lost > 0)
        printf("%u of %" PRIu64
               " shards are lost or incomplete: their files are missing or have holes\n",
               r->lost, c->shards);
    if (r->behind > 0)
        printf("%u of %" PRIu64 " shards are old copies from before they moved to another group: "
               "later writes to them are lost\n",
               r->behind, c->shards);
    if (r->patched_files > 0 || r->damaged_values > 0)
        printf("Some file data is damaged (known blocks: %zu; absent, short or unreadable page "
               "files: %u): in the new cluster, raftfsctl scrub names the files\n",
               r->damaged_values, r->patched_files);
    if (r->snapshots > 0)
        printf("%u of %u snapshots are complete%s\n", r->snapshots - r->lost_snapshots,
               r->snapshots, r->lost_snapshots > 0 ? "; the others are lost" : "");
    if (r->n_others > 0)
        printf("Later writes that the other nodes acknowledged are lost.\n");
    fflush(stdout);
}

/* "n2,n3" in any order names just the others. */
static bool gives_up(const struct rescue_cmd *c)
{
    g_auto(GStrv) names = g_strsplit(c->give_up ? c->give_up : "", ",", -1);
    unsigned found = 0;
    for (unsigned i = 0; i < c->report.n_others; i++) {
        g_autofree char *name = g_strdup_printf("n%" PRIu32, c->report.others[i]);
        if (g_strv_contains((const char *const *)names, name))
            found++;
    }
    return found == c->report.n_others && g_strv_length(names) == found;
}

/* --- the command ------------------------------------------------------------------------------ */

static uint64_t incarnation_of(void *arg, uint32_t node UNUSED)
{
    const struct rescue_cmd *c = arg;
    return c->id.incarnation;
}

static int put_data(void *arg, const struct cluster_init_node *nodes UNUSED, unsigned n UNUSED,
                    const char *data_dir, struct errmsg *msg)
{
    struct rescue_cmd *c = arg;
    int err = rescue(c->from, &c->id, (uint16_t)c->shards, data_dir, c->address, &c->report, msg);
    if (err < 0)
        return err;
    tell(c);
    if (gives_up(c))
        return 0;
    g_autofree char *others = nodes_text(c->report.others, c->report.n_others, ", ");
    g_autofree char *option = nodes_text(c->report.others, c->report.n_others, ",");
    return errmsg_set(
        msg, -ERR_DENIED,
        "nothing was created yet. Can %s, or their disks, be brought back? Start enough of them "
        "for a majority, and nothing is lost. If they are permanently lost, add --give-up %s",
        others, option);
}

static int rescue_into(struct rescue_cmd *c, const char *dir)
{
    struct errmsg msg = {""};
    struct dump_place place;
    int err = find_data(c, &msg);
    if (err == 0)
        err = identity_read(c->from, &c->id, &msg);
    if (err == 0)
        err = read_conf(c, &msg);
    if (err == 0)
        err = dump_place_open(c->from, DUMP_STATE, &place, &msg); /* no raftfsd runs there */
    if (err < 0)
        return ctl_error("rescue: %s", msg.text);
    const struct cluster_init_node node = {c->id.node, c->address};
    const struct cluster_init_fill fill = {incarnation_of, put_data, rescue_undo, c};
    const struct cluster_init o = {
        .dir = dir, .nodes = &node, .n_nodes = 1, .shards = (unsigned)c->shards, .fill = &fill};
    err = cluster_init(&o, &msg);
    dump_place_close(&place);
    if (err < 0)
        return ctl_error("rescue: %s", msg.text[0] ? msg.text : err_text(err));
    g_autofree char *full = realpath(dir, NULL);
    printf("\n"
           "The new cluster is in %s; %s is unchanged. Start the node and mount again:\n\n"
           "    raftfsd -c %s/n%" PRIu32 ".conf &\n"
           "    raftfs -o conf=%s/client.conf /mnt/kv\n\n"
           "It has no redundancy until you add nodes: raftfsctl -c %s/admin.conf node add\n",
           full, c->from, full, c->id.node, full, full);
    return CTL_OK;
}

static struct {
    char *give_up, *address;
} given;

static int run_rescue(struct ctl *ctl, char **args)
{
    struct rescue_cmd c = {.from = realpath(args[0], NULL),
                           .address = g_strdup(given.address),
                           .give_up = given.give_up,
                           .shards = SHARDS_DEFAULT};
    const int status =
        c.from ? rescue_into(&c, args[1]) : ctl_error("rescue: %s: no such directory", args[0]);
    free(c.from);
    g_free(c.conf);
    g_free(c.address);
    return status;
}

const struct ctl_command cmd_rescue = {
    "rescue",
    "create a new cluster from one node, if a majority is lost",
    "DATA is the data directory of a stopped node, and is not changed. DIR must be empty or not\n"
    "exist. Without --give-up the command only reports what the node has.\n"
    "See raftfsctl-rescue(8).",
    CTL_OPTIONS(CTL_TEXT("give-up", 0, &given.give_up, "nID,nID...",
                         "Abandon all other nodes, and the data that only they have"),
                CTL_TEXT("address", 0, &given.address, "HOST:PORT",
                         "The node's new address (default: its old one)")),
    CTL_VERBS({NULL, "DATA DIR", 2, 2, run_rescue}),
};
