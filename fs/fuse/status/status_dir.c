/* SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/log.h"
#include "cluster/base/version.h"
#include "cluster/survey/session_list.h"
#include "cluster/survey/survey.h"
#include "fs/acl/acl.h"
#include "fs/fuse/status/quota_status.h"
#include "fs/fuse/status/status_dir.h"
#include "fs/fuse/status/writeback_status.h"
#include "fs/fuse/synth_text.h"
#include "fs/lock/lock.h"

#define DIRECTORY 0 /* the id of .raftfs itself; those of its files follow */

static pthread_mutex_t root_lock = PTHREAD_MUTEX_INITIALIZER;
static struct volume_attr root_last;
static struct acl root_last_acl;
static bool root_unreachable; /* at the last try */

/* Whether it may see the names and locks of everybody's files. */
static bool is_privileged(const struct volume_caller *who)
{
    return caller_has_mounted(who) || capable_on_mount(who, CAP_SYS_ADMIN) ||
           capable_on_mount(who, CAP_DAC_READ_SEARCH) || capable_on_mount(who, CAP_DAC_OVERRIDE);
}

static void format_version(struct daemon *d, const struct volume_caller *who, GString *out)
{
    (void)d, (void)who;
    g_string_append_printf(out, "raftfs %s\n", version_number);
}

static void format_status(struct daemon *d, const struct volume_caller *who, GString *out)
{
    struct survey s;

    (void)who;
    survey_take(d->client, STATUS_TIMEOUT_MS, &s);
    survey_text(&s, out);
    survey_finish(&s);
}

/* Other users get only the first line, since the rest names nodes and mounts. */
static void format_health(struct daemon *d, const struct volume_caller *who, GString *out)
{
    g_autoptr(GArray) findings = findings_new();
    struct survey s;

    survey_take(d->client, STATUS_TIMEOUT_MS, &s);
    survey_judge(&s, findings);
    survey_finish(&s);
    writeback_status_judge(d->volume, d->mount_point, findings);
    if (who->uid == geteuid() || is_privileged(who)) /* who may read `status` */
        findings_text(findings, out);
    else
        g_string_append_printf(out, "%s\n", health_name(findings_worst(findings)));
}

/* Other users see only the locks of their own files. */
static bool may_see_file(struct daemon *d, const struct volume_caller *who, fs_ino ino)
{
    struct volume_attr a;

    return is_privileged(who) || (volume_getattr(d->volume, ino, &a) == 0 && a.uid == who->uid);
}

/* A mount names its session "raftfs HOST:DIRECTORY", but a client may send any name. */
static char *host_of(const struct session_list *sessions, uint64_t id)
{
    const struct session_seen *is = session_list_find(sessions, id);
    if (!is)
        return NULL; /* it has ended, and its locks with it */
    g_autofree char *name = g_strndup(is->name, 100);
    char *host = g_str_has_prefix(name, "raftfs ") ? name + strlen("raftfs ") : name;
    host[strcspn(host, ":")] = '\0';
    for (char *p = host; *p; p++)
        if (!g_ascii_isgraph(*p))
            *p = *p == ' ' ? '-' : '?';
    return g_strdup(*host ? host : "?");
}

static void format_lock(const struct lock_listed *l, const char *host, GString *out)
{
    const struct range *r = &l->is;
    char bytes[64] = "all";

    if (r->delegated) {
        g_string_append_printf(out, "%-19" PRIu64 " given out by %s\n", l->ino, host);
        return;
    }
    if (r->end != UINT64_MAX)
        (void)snprintf(bytes, sizeof(bytes), "%" PRIu64 "-%" PRIu64, r->start, r->end);
    else if (r->start)
        (void)snprintf(bytes, sizeof(bytes), "%" PRIu64 "-", r->start);
    g_string_append_printf(out, "%-19" PRIu64 " %-6s %-6s %-6s %-15s %8u  %s\n", l->ino,
                           l->waits ? "waits" : "holds", r->flock ? "flock" : "fcntl",
                           r->write ? "write" : "read", bytes, r->pid, host);
}

static void format_locks(struct daemon *d, const struct volume_caller *who, GString *out)
{
    g_autoptr(GArray) locks = g_array_new(FALSE, FALSE, sizeof(struct lock_listed));
    struct session_list sessions CLEANUP(session_list_finish) = {0};
    struct errmsg msg;
    bool missing;
    int r = session_list_ask(d->client, STATUS_TIMEOUT_MS, &sessions, &msg);
    unsigned patience = volume_thread_patience(STATUS_TIMEOUT_MS);

    if (r == 0)
        r = volume_list_locks(d->volume, locks, &missing);
    if (r < 0)
        g_string_append(out, "the cluster does not answer, so the locks cannot be listed\n");
    else
        g_string_append_printf(out, "%-19s %-6s %-6s %-6s %-15s %8s  %s\n", "INODE", "STATE", "BY",
                               "KIND", "BYTES", "PROCESS", "HOST");
    for (guint i = 0; r == 0 && i < locks->len; i++) {
        const struct lock_listed *l = &g_array_index(locks, struct lock_listed, i);
        g_autofree char *host = host_of(&sessions, l->is.session);
        if (host && may_see_file(d, who, l->ino))
            format_lock(l, host, out);
    }
    if (r == 0 && missing)
        g_string_append(out,
                        "some groups do not answer; the locks of their files are not listed\n");
    (void)volume_thread_patience(patience);
}

static void format_quotas(struct daemon *d, const struct volume_caller *who, GString *out)
{
    quota_status_text(d->volume, is_privileged(who) ? NULL : who, out);
}

static void format_sessions(struct daemon *d, const struct volume_caller *who, GString *out)
{
    struct session_list s CLEANUP(session_list_finish) = {0};
    struct errmsg msg = {""};

    (void)who;
    if (session_list_ask(d->client, STATUS_TIMEOUT_MS, &s, &msg) < 0)
        g_string_append_printf(out, "%s\n", msg.text);
    else
        session_list_text(&s, out);
}

static void format_writeback(struct daemon *d, const struct volume_caller *who, GString *out)
{
    writeback_status_text(d->volume, is_privileged(who), out);
}

static void format_restarts(struct daemon *d, const struct volume_caller *who UNUSED, GString *out)
{
    g_string_append_printf(out, "server %d\nupgrades %" PRIu64 "\ncrashes %" PRIu64 "\n",
                           (int)getpid(), d->upgrades, d->crashes);
    /* A node on this machine reads it, to find the mounts that its jobs may see. */
    g_string_append_printf(out, "cluster %016" PRIx64 "\n", client_cluster(d->client));
}

/* Add to the end: a file's place is its id, which the saved state has. */
static const struct status_file {
    const char *name;
    uint32_t mode;
    void (*format)(struct daemon *d, const struct volume_caller *who, GString *out);
} files[] = {
    {"health", 0444, format_health},       {"locks", 0444, format_locks},
    {"quotas", 0444, format_quotas},       {"sessions", 0400, format_sessions},
    {"status", 0400, format_status},       {"version", 0444, format_version},
    {"writeback", 0444, format_writeback}, {"restarts", 0444, format_restarts},
};

static struct synth_node node_of(uint64_t id)
{
    const struct status_file *is = id == DIRECTORY ? NULL : &files[id - 1];

    pthread_mutex_lock(&root_lock);
    uint64_t birth_ns = root_last.btime_ns;
    pthread_mutex_unlock(&root_lock);
    return (struct synth_node){
        .name = is ? is->name : STATUS_DIR_NAME,
        .id = id,
        .mode = is ? S_IFREG | is->mode : S_IFDIR | 0555,
        .uid = geteuid(),
        .gid = getegid(),
        .birth_ns = birth_ns,
        .hidden = !is,
        .slow = is && is->format != format_version && is->format != format_writeback &&
                is->format != format_restarts,
    };
}

static int status_dir_lookup(void *ctx, fs_ino dir, const char *name, struct synth_node *ret)
{
    if (ctx && dir == FS_ROOT && strcmp(name, STATUS_DIR_NAME) == 0) {
        *ret = node_of(DIRECTORY);
        return 0;
    }
    for (unsigned i = 0; dir == DIRECTORY && i < ARRAY_LEN(files); i++) {
        if (strcmp(name, files[i].name) == 0) {
            *ret = node_of(i + 1);
            return 0;
        }
    }
    return -ENOENT;
}

static int status_dir_readdir(void *ctx, fs_ino dir,
                              bool (*each)(void *arg, const struct synth_node *n), void *arg)
{
    (void)ctx;
    for (unsigned i = 0; dir == DIRECTORY && i < ARRAY_LEN(files); i++) {
        struct synth_node n = node_of(i + 1);
        if (!each(arg, &n))
            break;
    }
    return 0;
}

static int status_dir_open(void *ctx, fs_ino dir, uint64_t id, int flags,
                           const struct volume_caller *who, struct synth_file **ret)
{
    (void)dir;
    if (id == DIRECTORY)
        return -EISDIR;
    if ((flags & O_ACCMODE) != O_RDONLY || (flags & O_TRUNC))
        return -EROFS;
    struct synth_file *f = g_new0(struct synth_file, 1);
    f->contents = g_string_new(NULL);
    files[id - 1].format(ctx, who, f->contents);
    *ret = f;
    return 0;
}

static void status_dir_release(struct synth_file *f)
{
    g_string_free(f->contents, TRUE);
    g_free(f);
}

int status_dir_create(struct daemon *d, struct synth_overlay *ret, struct errmsg *msg)
{
    static const struct synth_ops ops = {
        .lookup = status_dir_lookup,
        .readdir = status_dir_readdir,
        .open = status_dir_open,
        .size = synth_text_size,
        .read = synth_text_read,
        .release = status_dir_release,
    };
    struct volume_attr a;
    int r = volume_lookup(d->volume, FS_ROOT, STATUS_DIR_NAME, &a);

    if (r < 0 && r != -ENOENT)
        return errmsg_set(msg, r, "the root directory cannot be read: %s", strerror(-r));
    if (r == 0)
        log_event(LOG_WARN, "a real file %s exists, and hides the status directory",
                  STATUS_DIR_NAME);
    *ret = (struct synth_overlay){.ops = &ops, .ctx = r == 0 ? NULL : d};
    bool old;
    r = status_dir_root(d, &a, &old);
    return r < 0 ? errmsg_set(msg, r, "the root directory cannot be read: %s", strerror(-r)) : 0;
}

static int read_root_acl(struct daemon *d, struct acl *ret)
{
    uint8_t value[ACL_XATTR_MAX];
    int64_t n = volume_getxattr(d->volume, FS_ROOT, ACL_XATTR_ACCESS, value, sizeof(value));

    if (n < 0 && n != -ENODATA)
        return (int)n;
    return acl_from_xattr(bytes_of(value, (size_t)MAX(n, 0)), ret);
}

/* The kernel asks for the attributes first, and a second timeout would double the wait. */
int64_t status_dir_root_acl(struct daemon *d, void *value, size_t size)
{
    struct acl acl;

    pthread_mutex_lock(&root_lock);
    int r = root_unreachable ? -ETIMEDOUT : 0;
    pthread_mutex_unlock(&root_lock);
    if (r == 0) {
        unsigned patience = volume_thread_patience(STATUS_TIMEOUT_MS);
        r = read_root_acl(d, &acl);
        (void)volume_thread_patience(patience);
    }
    if (r == -ETIMEDOUT) {
        pthread_mutex_lock(&root_lock);
        acl = root_last_acl;
        pthread_mutex_unlock(&root_lock);
    }
    return r && r != -ETIMEDOUT ? r : acl_getxattr(&acl, value, size);
}

int status_dir_root(struct daemon *d, struct volume_attr *ret, bool *ret_old)
{
    unsigned patience = volume_thread_patience(STATUS_TIMEOUT_MS);
    int r = volume_stat(d->volume, FS_ROOT, ret);
    struct acl acl = {0};

    if (r == 0 && ret->has_acl)
        r = read_root_acl(d, &acl);
    (void)volume_thread_patience(patience);
    pthread_mutex_lock(&root_lock);
    *ret_old = root_unreachable = r == -ETIMEDOUT && root_last.ino;
    if (*ret_old) {
        *ret = root_last;
        ret->mtime_ns = ret->ctime_ns = clock_wall_ns(); /* it must not look unchanged */
    } else if (r == 0) {
        root_last = *ret;
        root_last_acl = acl;
    }
    pthread_mutex_unlock(&root_lock);
    return *ret_old ? 0 : r;
}
