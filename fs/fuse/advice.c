/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/advice.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/text/shorten.h"
#include "cluster/setup/default_conf.h"

#define TO_MOUNT   "run `raftfs CLIENT.CONF DIR` for a cluster, or `raftfs DIR` for a private store"
#define TO_UNMOUNT "unmount with `umount DIR` or `fusermount3 -u DIR`"

struct habit {
    const char *patterns; /* for fnmatch(3), separated by blanks */
    const char *advice;
};

static const struct habit verbs[] = {
    {"mount start", TO_MOUNT},
    {"umount unmount stop", TO_UNMOUNT},
    {"restart", "run `raftfs --restart DIR`"},
    {"help", "run `raftfs --help`"},
    {"version", "run `raftfs --version`"},
    {"status info stats", "run `raftfsctl status`, or for a mount `cat DIR/.raftfs/status`"},
    {"health", "run `raftfsctl health`, or for a mount `cat DIR/.raftfs/health`"},
    {"list ls", "`findmnt -t fuse.raftfs` lists the mounts"},
    {"init format mkfs create",
     "`raftfsctl init` creates a cluster; a private store needs only `raftfs DIR`"},
    {"server serve", "a node is run by raftfsd(8)"},
    {"run submit job", "copy the job into DIR/jobs, or try it with `raftfs-run NAME.job`"},
    {"quota", "run `setfattr -n raftfs.quota.bytes -v 10G DIR`"},
    {"backup cert check config fsck join node restore snapshot upgrade",
     "a cluster is managed with raftfsctl; see `raftfsctl --help`"},
};

static const struct habit foreign_options[] = {
    {"subdir* *_squash", "see COMING FROM NFS in raftfs(7)"},
    {"-u -uz --umount --unmount", TO_UNMOUNT},
    {"-c --conf* config=*", TO_MOUNT},
    {"--data*", "write -o data=DIR"},
    {"--replicas*", "write -o replicas=N"},
    {"replica=*", "leave it out for a cluster; for a private store write -o replicas=N"},
    {"--foreground", "write -f"},
    {"--read-only readonly", "write -o ro"},
    {"--allow?other allow-other", "write -o allow_other"},
    {"uid=* gid=* umask=* file_mode=* dir_mode=*",
     "each file has its own owner and mode: leave it out, and use chown and chmod"},
    {"addr=* port=* username=* password=* credentials=* sec=* *volfile*",
     "leave it out: the cluster's client.conf names the addresses and the key"},
    {"hard soft intr bg tcp noac nolock *vers=* proto=* timeo=* retrans=* ?size=* actimeo=*",
     "it belongs to NFS: leave it out"},
    {"nonempty big_writes", "it belongs to FUSE 2: leave it out"},
};

static const char *look_up(const struct habit *habits, size_t n, const char *word)
{
    for (size_t i = 0; i < n; i++) {
        g_auto(GStrv) patterns = g_strsplit(habits[i].patterns, " ", -1);
        for (char **pattern = patterns; *pattern; pattern++)
            if (fnmatch(*pattern, word, 0) == 0)
                return habits[i].advice;
    }
    return NULL;
}

const char *advice_for_option(const char *option)
{
    const char *advice = look_up(foreign_options, ARRAY_LEN(foreign_options), option);

    return advice ? advice : "see `raftfs --help` or raftfs(1)";
}

static bool is_missing(const char *path)
{
    return access(path, F_OK) < 0 && (errno == ENOENT || errno == ENAMETOOLONG);
}

int advice_check_verb(const char *word, struct errmsg *msg)
{
    const char *advice = look_up(verbs, ARRAY_LEN(verbs), word);

    if (advice && is_missing(word))
        return errmsg_set(msg, -ERR_CONFIG, "there is no command or file \"%s\"; %s", word, advice);
    return 0;
}

/* HOST:PORT, HOST:/PATH, SCHEME://..., //HOST/SHARE or a bare IP address. */
static bool looks_like_address(const char *name)
{
    return name[strcspn(name, ":/")] == ':' || g_hostname_is_ip_address(name) ||
           (g_str_has_prefix(name, "//") && !g_str_has_suffix(name, ".conf"));
}

static char *machine_conf(void)
{
    char *conf = default_conf(ROLE_CLIENT);

    return conf ? conf : default_conf(ROLE_GUEST);
}

static int ask_for_conf(const char *problem, struct errmsg *msg)
{
    g_autofree char *conf = machine_conf();

    return errmsg_set(msg, -ERR_CONFIG, "%s; give the cluster's client.conf as the source: %s",
                      problem, conf ? conf : "`raftfsctl init` or `raftfsctl cert add` writes one");
}

static int check_conf(const struct options *o, struct errmsg *msg)
{
    if (is_missing(o->conf)) {
        g_autofree char *problem =
            g_strdup_printf("conf=%s: %s", SHORT_PATH(o->conf), strerror(errno));
        g_autofree char *retired = g_strconcat(o->conf, ".revoked", NULL);
        if (g_file_test(retired, G_FILE_TEST_EXISTS))
            return errmsg_set(msg, -ERR_CONFIG,
                              "%s; its certificate was revoked, and an administrator can issue a "
                              "new one with `raftfsctl cert add`",
                              problem);
        if (o->conf[0] == '~')
            return errmsg_set(msg, -ERR_CONFIG, "%s; write the full path in place of ~", problem);
        if (o->conf[strcspn(o->conf, "=/")] == '=')
            return errmsg_set(msg, -ERR_CONFIG, "%s; put -o before mount options", problem);
        return ask_for_conf(problem, msg);
    }
    if (!g_file_test(o->conf, G_FILE_TEST_IS_DIR))
        return 0;
    if (g_file_test(o->mount_point, G_FILE_TEST_IS_REGULAR))
        return errmsg_set(msg, -ERR_CONFIG, "the mount point comes last: run `raftfs %s %s`",
                          o->mount_point, o->conf);
    return errmsg_set(msg, -ERR_CONFIG,
                      "%s is a directory: give a cluster's client.conf, or -o backup=%s to mount a "
                      "backup, or -o data= for a private store",
                      o->conf, o->conf);
}

/* A mount point may hang, so its name is tested before it is looked up. */
int advice_check_operands(const struct options *o, struct errmsg *msg)
{
    if (!o->conf && (o->source || o->data || o->backup))
        return 0;
    const char *first = o->conf ? o->conf : o->mount_point;
    if (looks_like_address(first) && is_missing(first)) /* not quoted: a URL may hold a password */
        return ask_for_conf("a cluster is not mounted by its address", msg);
    const int r = advice_check_verb(first, msg);
    if (r < 0)
        return r;
    if (o->conf)
        return check_conf(o, msg);
    if (g_str_has_suffix(first, ".conf") && g_file_test(first, G_FILE_TEST_IS_REGULAR))
        return errmsg_set(msg, -ERR_CONFIG, "no mount point given; try `raftfs %s /mnt/kv`", first);
    return 0;
}

void advice_warn_of_private_store(const struct options *o)
{
    static const char warning[] =
        "raftfs: this mounts a private store, which no other machine sees. For the cluster,";

    if (o->conf || o->backup)
        return;
    /* With data= or replicas= the source is only a label, and any label is valid. */
    if (o->source && (looks_like_address(o->source) || g_str_has_suffix(o->source, ".conf")))
        (void)fprintf(stderr,
                      "%s unmount it and give an existing client.conf as the source, "
                      "without data= and replicas=\n",
                      warning);
    if (o->source || o->data || o->replicas)
        return;
    /* On a machine of a cluster, the user has most likely forgotten to name it. */
    g_autofree char *conf = machine_conf();
    if (conf)
        (void)fprintf(stderr, "%s unmount it and run: raftfs %s %s\n", warning, conf,
                      o->mount_point);
}
