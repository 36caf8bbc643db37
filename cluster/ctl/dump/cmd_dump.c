/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl dump wal|state DIR. */
#include <stdlib.h>
#include <string.h>
#include "cluster/base/limits.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/dump/dump.h"

struct given {
    gboolean json, keys, values, whole;
    int shard;
    char *from;
};

static int take_options(const struct given *g, enum dump_what what, struct dump_options *ret)
{
    if (g->shard < -1 || g->shard >= SHARDS_MAX)
        return ctl_usage("--shard %d: shards are numbered from 0 to at most %d", g->shard,
                         SHARDS_MAX - 1);
    if (what == DUMP_WAL && (g->keys || g->values || g->whole))
        return ctl_usage("--keys, --values and --whole are only for dump state");
    if (what == DUMP_STATE && g->from)
        return ctl_usage("--from is only for dump wal");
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

static int dump(const char *dir, enum dump_what what, const struct dump_options *o)
{
    struct dump_place place;
    struct errmsg msg = {""};
    int status = CTL_OK;
    if (dump_place_open(dir, what, &place, &msg) < 0)
        return ctl_error("dump: %s", msg.text);
    for (char **d = place.dirs; *d; d++) {
        if (place.dirs[1])
            heading(*d, o);
        int err =
            what == DUMP_WAL ? dump_wal(*d, o, stdout, &msg) : dump_state(*d, o, stdout, &msg);
        fflush(stdout); /* the verdict comes last */
        if (err < 0)
            status = ctl_error("dump: %s", msg.text);
    }
    dump_place_close(&place);
    return status;
}

int cmd_dump(struct ctl *ctl, const struct ctl_command *self, int argc, char **argv)
{
    struct given g = {.shard = -1};
    const GOptionEntry entries[] = {
        {"json", 'j', 0, G_OPTION_ARG_NONE, &g.json, "Print one JSON object per line", NULL},
        {"shard", 0, 0, G_OPTION_ARG_INT, &g.shard, "Only this shard", "N"},
        {"from", 0, 0, G_OPTION_ARG_FILENAME, &g.from, "wal: only entries from this index on",
         "INDEX"},
        {"keys", 'k', 0, G_OPTION_ARG_NONE, &g.keys, "state: list the keys", NULL},
        {"values", 'v', 0, G_OPTION_ARG_NONE, &g.values,
         "state: list the keys with the first bytes of their values", NULL},
        {"whole", 0, 0, G_OPTION_ARG_NONE, &g.whole, "state: list the keys with their whole values",
         NULL},
        {NULL},
    };
    struct dump_options o;
    int status = CTL_USAGE;
    if (!ctl_parse(ctl, self, entries, &argc, &argv, 2, 2))
        goto out;
    if (strcmp(argv[1], "wal") != 0 && strcmp(argv[1], "state") != 0) {
        status = ctl_usage("dump %s: expected wal or state", argv[1]);
        goto out;
    }
    enum dump_what what = strcmp(argv[1], "wal") == 0 ? DUMP_WAL : DUMP_STATE;
    status = take_options(&g, what, &o);
    if (status == CTL_OK)
        status = dump(argv[2], what, &o);
out:
    g_free(g.from);
    return status;
}
