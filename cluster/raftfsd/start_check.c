/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/start_check.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/lack.h"
#include "cluster/base/net/addr.h"
#include "cluster/http/http.h"
#include "cluster/raftfsd/job_service.h"
#include "cluster/store/state/dir.h"

#define LOG_FILES_PATTERN "^catalog$|[.](seg|old|pages)$"
#define MARKERS_PATTERN   "^lost$|[.]unreadable$"

int start_check_readable(const struct daemon_conf *c, struct errmsg *msg)
{
    g_autofree char *log = g_build_filename(c->data, "wal", NULL);
    g_autofree char *groups = g_build_filename(c->data, "groups", NULL);
    int err = dir_check_readable(log, LOG_FILES_PATTERN, msg);
    return err < 0 ? err : dir_check_readable(groups, MARKERS_PATTERN, msg);
}

/* --- owners and modes ------------------------------------------------------------------------- */

/* The names in a directory that are the node's, up to a NULL pattern. Others may lie there too. */
struct own_files {
    const char *pattern;
    int access;
    const struct own_files *inside; /* NULL: no directory, or its contents do not matter */
};

#define RWX (R_OK | W_OK | X_OK)

static const struct own_files in_store[] = {{STORE_FILES_PATTERN, R_OK}, {"^LOCK$", W_OK}, {0}};
static const struct own_files in_groups[] = {
    {"^[0-9]+$", RWX, in_store}, {MARKERS_PATTERN, R_OK}, {0}};
static const struct own_files in_log[] = {{LOG_FILES_PATTERN, R_OK}, {0}};
static const struct own_files in_data[] = {
    {"^groups$", RWX, in_groups},
    {"^wal$", RWX, in_log},
    {"^mr$", RWX},
    {"^lock$", R_OK | W_OK},
    {"^(identity|incarnation|members)$", R_OK},
    {0},
};

struct walk {
    uid_t owner; /* of the data directory */
    struct errmsg *warning, *msg;
};

static int check_file(const struct walk *w, const char *path, int access)
{
    struct stat st;
    if (stat(path, &st) < 0) /* a running node removes files at any time */
        return 0;
    if (faccessat(AT_FDCWD, path, access, AT_EACCESS) < 0 && (errno == EACCES || errno == EPERM))
        return errmsg_set(w->msg, -ERR_NO_PERMISSION, "%s (uid %u, mode %03o): %s", path, st.st_uid,
                          st.st_mode & 0777, err_text(-ERR_NO_PERMISSION));
    if (geteuid() == 0 && w->owner != 0 && st.st_uid != w->owner && !w->warning->text[0])
        errmsg_set(w->warning, 0,
                   "warning: %s belongs to uid %u, but the data directory to uid %u; unless "
                   "raftfsd runs as root, correct that with chown -R",
                   path, st.st_uid, w->owner);
    return 0;
}

static int check_tree(const struct walk *w, const char *path, const struct own_files *kind)
{
    int err = check_file(w, path, kind->access);
    g_autoptr(GDir) dir = kind->inside ? g_dir_open(path, 0, NULL) : NULL;
    for (const char *name; err == 0 && dir && (name = g_dir_read_name(dir));) {
        const struct own_files *f = kind->inside;
        while (f->pattern && !g_regex_match_simple(f->pattern, name, G_REGEX_RAW, 0))
            f++;
        g_autofree char *inner = g_build_filename(path, name, NULL);
        err = f->pattern ? check_tree(w, inner, f) : 0;
    }
    return err;
}

static int check_files(const char *data, struct errmsg *warning, struct errmsg *msg)
{
    struct stat st;
    if (stat(data, &st) < 0)
        return errmsg_set(msg, err_from_errno(errno), "%s: %s", data, strerror(errno));
    return check_tree(&(struct walk){st.st_uid, warning, msg}, data,
                      &(struct own_files){.access = RWX, .inside = in_data});
}

/* --- addresses -------------------------------------------------------------------------------- */

struct endpoints {
    struct addr all[LISTEN_MAX + 1]; /* numeric */
    unsigned n;
};

/* The kernel knows best which addresses are this machine's. Port 0 is in nobody's way. 0 or an errno. */
static int try_host(struct addr_sock s)
{
    if (s.any.sa_family == AF_INET)
        s.v4.sin_port = 0;
    else
        s.v6.sin6_port = 0;
    int fd = socket(s.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno;
    const int no = bind(fd, &s.any, s.len) < 0 ? errno : 0;
    close(fd);
    return no;
}

static int try_socket_dir(const char *path)
{
    g_autofree char *dir = g_path_get_dirname(path);
    return faccessat(AT_FDCWD, dir, W_OK | X_OK, AT_EACCESS) < 0 ? errno : 0;
}

static bool covers(const struct addr *a, const struct addr *b)
{
    const char *any = strchr(b->host, ':') ? "::" : "0.0.0.0";
    return a->port == b->port && (a->local || a->port != 0) &&
           (g_str_equal(a->host, b->host) || g_str_equal(a->host, any));
}

static int add_endpoint(struct endpoints *e, const char *key, const char *text,
                        const struct addr_sock *s, struct errmsg *msg)
{
    struct addr *added = &e->all[e->n++];
    addr_of_sockaddr(&s->any, s->len, added);
    const int no = added->local ? try_socket_dir(s->un.sun_path) : try_host(*s);
    if (no != 0)
        return errmsg_set(msg, -ERR_CONFIG, "%s %s: %s", key, text,
                          no == EADDRNOTAVAIL ? "this machine has no such address" : strerror(no));
    for (const struct addr *other = e->all; other < added; other++)
        if (covers(other, added) || covers(added, other))
            return errmsg_set(msg, -ERR_CONFIG,
                              "%s %s: a \"listen\" line uses this address already; choose another",
                              key, text);
    return 0;
}

static int check_addresses(const struct daemon_conf *c, struct errmsg *msg)
{
    struct endpoints e = {0};
    struct addr_sock s;
    struct addr addr;
    int err = 0;
    for (unsigned i = 0; i < c->n_listen && err == 0; i++) {
        if (addr_parse(c->listen[i], msg, &addr) < 0 || addr_resolve(&addr, msg, &s, 1) < 0)
            return errmsg_prefix(msg, -ERR_CONFIG, "listen");
        err = add_endpoint(&e, "listen", c->listen[i], &s, msg);
    }
    if (err < 0 || !c->http)
        return err;
    err = http_check(&(struct http_options){.address = c->http, .ca = c->ca}, &s, msg);
    return err < 0 ? err : add_endpoint(&e, "http", c->http, &s, msg);
}

static bool lacks_address(const char *key, const char *text, struct errmsg *why)
{
    struct addr_sock s;
    struct addr addr;
    if (addr_parse(text, why, &addr) < 0 || addr.local)
        return false;
    if (addr_resolve(&addr, why, &s, 1) < 0)
        return true;
    (void)errmsg_set(why, -ERR_CONFIG, "%s %s: this machine has no such address", key, text);
    return try_host(s) == EADDRNOTAVAIL;
}

bool start_check_lacks_address(const struct daemon_conf *c, struct errmsg *why)
{
    for (unsigned i = 0; i < c->n_listen; i++)
        if (lacks_address("listen", c->listen[i], why))
            return true;
    return c->http && lacks_address("http", c->http, why);
}

int start_check_rest(const struct daemon_conf *c, struct errmsg *warning, struct errmsg *msg)
{
    int err = check_files(c->data, warning, msg);
    if (err == 0)
        err = check_addresses(c, msg);
    return err < 0 ? err : job_service_check(c, msg);
}
