/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl dump wal|state DIR. */
#include <stdlib.h>
#include "cluster/base/limits.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/dump/dump.h"

static struct given {
    gboolean json, keys, values, whole;
    int shard;
    char *from;
} given = {.shard = -1};

static int take_options(const struct given *g, struct dump_options *ret)
{
    if (g->shard < -1 || g->shard >= SHARDS_MAX)
        return ctl_usage("--shard %d: shards are numbered from 0 to at most %d", g->shard,
                         SHARDS_MAX - 1);
    *ret = (struct dump_options){
        .json = g->json,
        .keys = g->keys || g->values || g->whole,
        .values = g->values || g->whole,
        .whole = g->whole,
        .shard = g->shard,
    };
    if (g->from && !g_ascii_string_to_unsigned(g->from, 10, 0, UINT64_MAX, &ret->from, NULL))
        return ctl_usage("--from %s: expected the index of an entry", g->from);
    return CTL_OK;
}

/* Where several groups are printed: names the one whose state comes next. */
static void heading(const char *dir, const struct dump_options *o)
{
    g_autofree char *gid = g_path_get_basename(dir);
    printf(o->json ? "{\"is\": \"replica\", \"gid\": %s}\n" : "--- group %s ---\n", gid);
}

static int dump(const char *dir, enum dump_what what)
{
    struct dump_options o;
    struct dump_place place;
    struct errmsg msg = {""};
    int status = CTL_OK;
    if (take_options(&given, &o) != CTL_OK)
        return CTL_USAGE;
    if (dump_place_open(dir, what, &place, &msg) < 0)
        return ctl_error("dump: %s", msg.text);
    for (char **d = place.dirs; *d; d++) {
        if (place.dirs[1])
            heading(*d, &o);
        int err =
            what == DUMP_WAL ? dump_wal(*d, &o, stdout, &msg) : dump_state(*d, &o, stdout, &msg);
        fflush(stdout); /* the verdict comes last */
        if (err < 0)
            status = ctl_error("dump: %s", msg.text);
    }
    dump_place_close(&place);
    return status;
}

static int run_wal(struct ctl *ctl, char **args)
{
    return dump(args[0], DUMP_WAL);
}

static int run_state(struct ctl *ctl, char **args)
{
    return dump(args[0], DUMP_STATE);
}

const struct ctl_command cmd_dump = {
    "dump", "print a stopped node's log or state",
    "DIR is the node's data directory, or wal/ or groups/0/ in it. Nothing in it is changed.\n"
    "See raftfsctl-dump(8).",
    CTL_OPTIONS(
        CTL_FLAG("json", 'j', &given.json, "Print one JSON object per line"),
        CTL_NUMBER("shard", 0, &given.shard, "N", "Only this shard"),
        CTL_TEXT("from", 0, &given.from, "INDEX", "Only entries from this index on"),
        CTL_FLAG("keys", 'k', &given.keys, "List the keys"),
        CTL_FLAG("values", 'v', &given.values, "List the keys with the first bytes of their values"),
        CTL_FLAG("whole", 0, &given.whole, "List the keys with their whole values")),
    CTL_VERBS(
        {"wal", "DIR", 1, 1, run_wal, .options = "--json --shard --from", "print the log"},
        {"state", "DIR", 1, 1, run_state, .options = "--json --shard --keys --values --whole",
         "print the state of each group"}),
};
