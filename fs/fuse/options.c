/* SPDX-License-Identifier: Apache-2.0 */
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>
#include "fs/fuse/options.h"
#include "cluster/base/text/size.h"
#include "fs/fuse/advice.h"

#ifndef MS_NOSYMFOLLOW
#define MS_NOSYMFOLLOW 256
#endif

/* The kernel's 128 KiB suit a local disk. This covers a round trip of 10 ms at 800 MB/s. */
#define READAHEAD_KIB     8192
#define READAHEAD_MAX_KIB 65536

#define OPTION(text, member) {text, offsetof(struct options, member), 1}
static const struct fuse_opt ours[] = {OPTION("data=%s", data),
                                       OPTION("conf=%s", conf),
                                       OPTION("backup=%s", backup),
                                       OPTION("at=%s", at),
                                       OPTION("key=%s", key),
                                       OPTION("http=%s", http),
                                       OPTION("log=%s", log),
                                       OPTION("replicas=%u", replicas),
                                       OPTION("fsname=%s", fsname),
                                       OPTION("writeback", writeback),
                                       OPTION("remount", remount),
                                       OPTION("-t %s", type),
                                       OPTION("-f", foreground),
                                       OPTION("-d", debug),
                                       OPTION("--debug", debug),
                                       OPTION("-h", help),
                                       OPTION("--help", help),
                                       OPTION("-V", version),
                                       OPTION("--version", version),
                                       OPTION("snapdir=%s", snapdir),
                                       OPTION("trust_root", trust_root),
                                       OPTION("idmap", idmap),
                                       OPTION("max_crashes=%u", max_crashes),
                                       OPTION("--restart", restart),
                                       OPTION("busy_poll=no", sleeps),
                                       {"busy_poll=yes", offsetof(struct options, sleeps), 0},
                                       FUSE_OPT_END};

/* What mount(8) does to any filesystem by flags of mount(2). */
#define DEFAULTS_CLEAR (MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC | MS_SYNCHRONOUS)
static const struct {
    const char *name;
    unsigned long set, clear;
} flags[] = {
    {"defaults", 0, DEFAULTS_CLEAR},
    {"ro", MS_RDONLY, 0},
    {"-r", MS_RDONLY, 0},
    {"rw", 0, MS_RDONLY},
    {"-w", 0, MS_RDONLY},
    {"nosuid", MS_NOSUID, 0},
    {"suid", 0, MS_NOSUID},
    {"nodev", MS_NODEV, 0},
    {"dev", 0, MS_NODEV},
    {"noexec", MS_NOEXEC, 0},
    {"exec", 0, MS_NOEXEC},
    {"sync", MS_SYNCHRONOUS, 0},
    {"async", 0, MS_SYNCHRONOUS},
    {"dirsync", MS_DIRSYNC, 0},
    {"nosymfollow", MS_NOSYMFOLLOW, 0},
    {"symfollow", 0, MS_NOSYMFOLLOW},
    {"noatime", MS_NOATIME, 0},
    {"atime", 0, MS_NOATIME},
    {"nodiratime", MS_NODIRATIME, 0},
    {"diratime", 0, MS_NODIRATIME},
    {"relatime", MS_RELATIME, MS_STRICTATIME},
    {"norelatime", 0, MS_RELATIME},
    {"strictatime", MS_STRICTATIME, MS_RELATIME},
    {"nostrictatime", 0, MS_STRICTATIME},
    {"lazytime", MS_LAZYTIME, 0},
    {"nolazytime", 0, MS_LAZYTIME},
    {"silent", 0, 0},
    {"loud", 0, 0},
};

/* For mount(8) itself, for systemd, or as /proc/mounts shows what always holds here. One that ends
 * in '=' or '-' has more behind it. */
static const char *const passed_over[] = {
    "auto",     "noauto",  "user",   "nouser",     "users",
    "owner",    "group",   "nofail", "_netdev",    "comment=",
    "x-",       "X-",      "user=",  "user_id=",   "group_id=",
    "-n",       "-s",      "-v",     "subtype=",   "default_permissions",
    "uhelper=", "helper=", "acl",    "user_xattr",
};

static const char *const of_libfuse[] = {
    "allow_other", "allow_root", "auto_unmount", "debug",
    "context=",    "fscontext=", "defcontext=",  "rootcontext=",
};

static bool in_list(const char *arg, const char *const list[], size_t n)
{
    for (size_t i = 0; i < n; i++) {
        size_t len = strlen(list[i]);
        bool open = len > 1 && (list[i][len - 1] == '=' || list[i][len - 1] == '-');
        if (open ? strncmp(arg, list[i], len) == 0 : strcmp(arg, list[i]) == 0)
            return true;
    }
    return false;
}

/* libfuse writes into `o` by the offsets of `ours`, so it comes first. */
struct parse {
    struct options o;
    struct errmsg *msg;
    int r;
};

static int take_name(struct parse *p, const char *arg)
{
    if (p->o.source)
        return errmsg_set(p->msg, -ERR_CONFIG,
                          "unexpected argument %s: give only a source and a mount point", arg);
    p->o.source = TAKE(p->o.mount_point);
    p->o.mount_point = g_strdup(arg);
    return 0;
}

static int take_max_read(struct parse *p, const char *arg)
{
    uint64_t size;
    if (size_parse(bytes_str(strchr(arg, '=') + 1), UINT_MAX, &size) < 0)
        return errmsg_set(p->msg, -ERR_CONFIG, "%s: expected a size below 4G, such as 128K", arg);
    p->o.max_read = (unsigned)size;
    return 0;
}

static int take_readahead(struct parse *p, const char *arg)
{
    const struct bytes text = bytes_str(strchr(arg, '=') + 1);
    const uint64_t per_kib = text.n > 0 && g_ascii_isdigit(text.p[text.n - 1]) ? 1 : KIB(1);
    uint64_t size;
    if (size_parse(text, READAHEAD_MAX_KIB * per_kib, &size) < 0)
        return errmsg_set(p->msg, -ERR_CONFIG,
                          "%s: expected a number of KiB from 0 to %d, or a size such as 2M", arg,
                          READAHEAD_MAX_KIB);
    p->o.readahead_kib = (unsigned)(size / per_kib);
    p->o.has_readahead = true;
    return 0;
}

/* libfuse asks about what is not in `ours`: 1 leaves it in the arguments, 0 takes it out. */
static int take(void *data, const char *arg, int key, struct fuse_args *out UNUSED)
{
    struct parse *p = data;

    if (key == FUSE_OPT_KEY_NONOPT || g_str_has_prefix(arg, "max_read=")) {
        p->r = key == FUSE_OPT_KEY_NONOPT ? take_name(p, arg) : take_max_read(p, arg);
        return p->r < 0 ? -1 : 0;
    }
    if (g_str_has_prefix(arg, "readahead=")) {
        p->r = take_readahead(p, arg);
        return p->r < 0 ? -1 : 0;
    }
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        if (strcmp(arg, flags[i].name) == 0) {
            p->o.flags = (p->o.flags & ~flags[i].clear) | flags[i].set;
            return 0;
        }
    if (!*arg || in_list(arg, passed_over, ARRAY_LEN(passed_over)))
        return 0;
    if (in_list(arg, of_libfuse, ARRAY_LEN(of_libfuse))) {
        p->o.shared |= g_str_has_prefix(arg, "allow_");
        return 1;
    }
    p->r =
        errmsg_set(p->msg, -ERR_CONFIG, "there is no option %s; %s", arg, advice_for_option(arg));
    return -1;
}

/* What stands before the mount point is a configuration file, or a mere name as fstab wants one. */
static int look_at_source(struct options *o, struct errmsg *msg)
{
    static const char *const names[] = {"", "none", "raftfs", "fuse"};

    if (!o->source)
        return 0;
    if (!o->fsname)
        o->fsname = g_strdup(*o->source ? o->source : "raftfs");
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strcmp(o->source, names[i]) == 0)
            return 0;
    if (o->conf && strcmp(o->conf, o->source) != 0 && access(o->source, F_OK) == 0)
        return errmsg_set(msg, -ERR_CONFIG,
                          "%s and conf=%s name two configuration files: give one of them",
                          o->source, o->conf);
    if (!o->conf && ((!o->data && !o->replicas) || access(o->source, F_OK) == 0))
        o->conf = g_strdup(o->source);
    return 0;
}

static bool is_file_name(const char *name)
{
    return strlen(name) <= NAME_MAX && !strchr(name, '/') && strcmp(name, ".") != 0 &&
           strcmp(name, "..") != 0;
}

static const char *conflict_with_backup(const struct options *o)
{
    if (o->conf && !o->remount)
        return "a source or conf=";
    if (o->data || o->replicas)
        return o->data ? "data=" : "replicas=";
    if (o->writeback || o->http)
        return o->http ? "http=" : "writeback";
    return o->snapdir && *o->snapdir ? "snapdir=" : NULL;
}

/* An empty value may come from a variable that is not set, and must not mount something else. */
static int settle_backup(struct options *o, struct errmsg *msg)
{
    const char *conflict = conflict_with_backup(o);

    if (!o->backup)
        return errmsg_set(msg, -ERR_CONFIG, "%s a backup: give backup=DIR, too",
                          o->at ? "at= chooses" : "key= decrypts");
    if (!*o->backup)
        return errmsg_set(msg, -ERR_CONFIG, "backup= is empty: give a directory of backups");
    if (o->at && !*o->at)
        return errmsg_set(msg, -ERR_CONFIG, "at= is empty: leave it out for the newest backup");
    if (o->key && !*o->key)
        return errmsg_set(msg, -ERR_CONFIG, "key= is empty: give the file that has the key");
    if (conflict)
        return errmsg_set(msg, -ERR_CONFIG, "backup= cannot be combined with %s", conflict);
    /* mount(8) passes rw, suid and dev unasked. An old setuid program may have known holes. */
    o->flags |= MS_RDONLY | MS_NOSUID | MS_NODEV;
    if (!o->snapdir)
        o->snapdir = g_strdup("");
    return 0;
}

static int check(struct options *o, struct errmsg *msg)
{
    if (!o->mount_point || !*o->mount_point) /* it may come from a variable that is not set */
        return errmsg_set(msg, -ERR_CONFIG, "no mount point given; try `raftfs /mnt/kv`");
    if (o->writeback && (o->flags & (MS_SYNCHRONOUS | MS_DIRSYNC)))
        return errmsg_set(msg, -ERR_CONFIG, "writeback contradicts %s: give only one of them",
                          o->flags & MS_SYNCHRONOUS ? "sync" : "dirsync");
    if (o->max_crashes == 0 || o->max_crashes > INT_MAX)
        return errmsg_set(msg, -ERR_CONFIG,
                          "max_crashes: must be at least 1, with which any crash ends the mount");
    if (o->idmap && o->trust_root)
        return errmsg_set(msg, -ERR_CONFIG,
                          "trust_root cannot work with idmap, where only /proc shows who is root: "
                          "run raftfs in the host's PID namespace instead");
    if (o->snapdir && !is_file_name(o->snapdir))
        return errmsg_set(msg, -ERR_CONFIG, "snapdir=%s: must be a file name, such as .snapshots",
                          o->snapdir);
    int r = look_at_source(o, msg);
    if (r == 0 && (o->backup || o->at || o->key))
        return settle_backup(o, msg);
    if (r < 0 || o->remount)
        return r;
    if (o->conf && (o->data || o->replicas))
        return errmsg_set(msg, -ERR_CONFIG,
                          "%s names a cluster; data= and replicas= are for a private store: give "
                          "one or the other",
                          o->conf);
    if (o->replicas > 9 || (o->replicas && o->replicas % 2 == 0))
        return errmsg_set(msg, -ERR_CONFIG, "replicas=%u: must be 1, 3, 5, 7 or 9", o->replicas);
    return 0;
}

/* mount(8) and mount.fuse3 drop every option that could mark a line of fstab and that older versions
 * accept. But their call has a form of its own: SOURCE DIR -o rw,... and always a word on suid and dev. */
static bool is_call_of_mount(const struct fuse_args *args)
{
    const char *list = args->argc == 5 && g_str_equal(args->argv[3], "-o") ? args->argv[4] : "";

    return (g_str_has_prefix(list, "rw,") || g_str_has_prefix(list, "ro,")) &&
           strstr(list, "suid") && strstr(list, "dev");
}

int options_parse(struct fuse_args *args, struct options *o, struct errmsg *msg)
{
    struct parse p = {.o = {.flags = MS_NOSUID | MS_NODEV, /* as libfuse has it */
                            .readahead_kib = READAHEAD_KIB,
                            .by_mount = is_call_of_mount(args),
                            .max_crashes = 5},
                      .msg = msg};
    const int given = args->argc - 1;
    char *called = g_path_get_basename(args->argc ? args->argv[0] : "raftfs");
    int r = fuse_opt_parse(args, &p, ours, take);

    if (r < 0 && p.r == 0)
        p.r = errmsg_set(msg, -ERR_CONFIG,
                         "an option has a missing or invalid value; see `raftfs --help`");
    if (p.r == 0 && p.o.restart && !p.o.help && (given != 2 || !p.o.mount_point))
        p.r = errmsg_set(msg, -ERR_CONFIG,
                         "--restart takes a mount point and nothing else; the options stay");
    *o = p.o;
    if (g_str_has_prefix(called, "mount.")) { /* its -f is that of mount(8) */
        o->fake = o->foreground;
        o->foreground = 0;
    }
    g_free(called);
    o->foreground |= o->debug;
    return p.r < 0 || o->help || o->version ? p.r : check(o, msg);
}

bool options_kernel_checks(const struct options *o)
{
    return !o->one_user || o->shared || geteuid() == 0;
}

void options_for_libfuse(const struct options *o, struct fuse_args *args)
{
    /* Only what every libfuse from 3.14 on takes: 3.15 dropped "atime", which is the default. */
    static const struct {
        unsigned long flag;
        const char *set, *clear;
    } known[] = {
        {MS_RDONLY, "ro", "rw"},           {MS_NOSUID, "nosuid", "suid"},
        {MS_NODEV, "nodev", "dev"},        {MS_NOEXEC, "noexec", "exec"},
        {MS_SYNCHRONOUS, "sync", "async"}, {MS_NOATIME, "noatime", NULL},
        {MS_DIRSYNC, "dirsync", NULL},
    };
    char *text = NULL, *fsname = g_strdup_printf("fsname=%s", o->fsname ? o->fsname : "raftfs");

    (void)fuse_opt_add_opt(&text, "subtype=raftfs");
    if (options_kernel_checks(o))
        (void)fuse_opt_add_opt(&text, "default_permissions");
    if (geteuid() == 0)
        (void)fuse_opt_add_opt(&text, "allow_other");
    (void)fuse_opt_add_opt_escaped(&text, fsname);
    for (size_t i = 0; i < ARRAY_LEN(known); i++) {
        const char *name = o->flags & known[i].flag ? known[i].set : known[i].clear;
        if (name)
            (void)fuse_opt_add_opt(&text, name);
    }
    if (o->debug)
        (void)fuse_opt_add_opt(&text, "debug");
    if (o->max_read) {
        char *max_read = g_strdup_printf("max_read=%u", o->max_read);
        (void)fuse_opt_add_opt(&text, max_read);
        g_free(max_read);
    }
    (void)fuse_opt_add_arg(args, "-o");
    (void)fuse_opt_add_arg(args, text);
    free(text);
    g_free(fsname);
}

void options_finish(struct options *o)
{
    free(o->source);
    free(o->mount_point);
    free(o->conf);
    free(o->data);
    free(o->backup);
    free(o->at);
    free(o->key);
    free(o->log);
    free(o->http);
    free(o->snapdir);
    free(o->fsname);
    free(o->type);
}
