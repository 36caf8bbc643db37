/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl cert: the certificates of known_certs.h. Only `revoke`, `replace` and `add --uids` need the cluster. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/level.h"
#include "cluster/base/text/id_list.h"
#include "cluster/base/text/key_text.h"
#include "cluster/ctl/cert_name.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/join/deploy.h"
#include "cluster/ctl/known_certs.h"
#include "cluster/ctl/lockout.h"
#include "cluster/setup/cluster_cert.h"
#include "cluster/setup/cluster_files.h"
#include "cluster/setup/machine_key.h"
#include "cluster/setup/mount_table.h"
#include "fs/salvage/path_inodes.h"

#define DAY_S     86400
#define LOOKUP_MS 2000

static const char *role_of(const struct tls_cert *c)
{
    return c->authority                ? "authority"
           : c->who.role == ROLE_NODE  ? "node"
           : c->who.role == ROLE_ADMIN ? "admin"
           : c->who.role == ROLE_GUEST ? c->who.read_only ? "guest, read-only" : "guest"
           : c->who.read_only          ? "client, read-only"
                                       : "client";
}

/* What a guest may use, to stand behind the line's other words. */
static char *limits_of(const struct tls_peer *p)
{
    if (p->role != ROLE_GUEST)
        return g_strdup("");
    const struct id_list uids = id_list_of(&p->uids), gids = id_list_of(&p->gids);
    if (p->uids.n > 0)
        return g_strdup_printf("  %s, uids %s, gids %s", p->directory, uids.text, gids.text);
    g_autofree char *user = p->one_user ? g_strdup_printf(" as %u:%u", p->uid, p->gid) : NULL;
    return g_strdup_printf("  %s%s%s", p->directory, user ? user : "",
                           p->privileged ? ", privileged" : "");
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct known_cert *)a)->name, ((const struct known_cert *)b)->name);
}

static int list(const struct ctl *ctl, const char *dir)
{
    struct errmsg msg;
    struct arena a CLEANUP(arena_finish) = {0};
    g_autoptr(GArray) files = NULL;
    int64_t now_s = time(NULL);
    if (cluster_certs(dir, &files, &msg) < 0) /* This names a damaged file. */
        return ctl_error("%s", msg.text);
    g_autoptr(GArray) all = known_certs_read(dir);
    if (known_certs_try_sync(all, ctl, &msg) < 0)
        (void)ctl_error("warning: this shows only the files in %s: %s", dir, msg.text);
    g_array_sort(all, by_name);
    printf("%-20s %-18s %-11s %s\n", "NAME", "ROLE", "ENDS", "DAYS");
    for (guint i = 0; i < all->len; i++) {
        const struct known_cert *c = KNOWN_CERT(all, i);
        const char *note =
            c->is_revoked ? "  (revoked)"
            : c->has_file ? ""
                          : arena_printf(&a, "  (no file here; key %016" PRIx64 ")", c->is.who.key);
        time_t ends = (time_t)c->is.ends;
        struct tm tm;
        char date[16];
        (void)strftime(date, sizeof(date), "%Y-%m-%d", gmtime_r(&ends, &tm));
        g_autofree char *limits = limits_of(&c->is.who);
        printf("%-20s %-18s %-11s %ld%s%s\n", c->name, role_of(&c->is), date,
               (long)((ends - now_s) / DAY_S), printable_text(&a, bytes_str(limits)), note);
    }
    return CTL_OK;
}

/* "UID" or "UID:GID" */
static bool parse_user(const char *text, struct tls_peer *p)
{
    guint64 uid, gid;
    g_auto(GStrv) ids = g_strsplit(text, ":", 2);
    if (!ids[0] || !g_ascii_string_to_unsigned(ids[0], 10, 0, UINT32_MAX - 1, &uid, NULL))
        return false;
    gid = uid;
    if (ids[1] && !g_ascii_string_to_unsigned(ids[1], 10, 0, UINT32_MAX - 1, &gid, NULL))
        return false;
    p->one_user = true;
    p->uid = (uint32_t)uid;
    p->gid = (uint32_t)gid;
    return true;
}

/* A path as people type or complete it: with a slash at its end, or two in it. */
static char *tidy_path(const char *path)
{
    g_autoptr(GString) s = g_string_new(NULL);
    for (const char *p = path; *p; p++)
        if (*p != '/' || (p[1] != '/' && (p[1] || s->len == 0)))
            g_string_append_c(s, *p);
    return g_string_free(g_steal_pointer(&s), FALSE);
}

struct limits {
    gboolean read_only, privileged, admin;
    char *directory, *user; /* NULL: none */
    char **uids, **gids;    /* one for each time that the option is given */
};

static int parse_ranges(const char *option, char **lists, struct id_ranges *ret)
{
    struct errmsg msg;
    for (; *lists; lists++)
        if (id_list_add(ret, *lists, &msg) < 0)
            return ctl_usage("cert add: %s: %s", option, msg.text);
    return CTL_OK;
}

static int apply_ranges(const struct limits *l, struct tls_peer *p)
{
    if (!l->uids)
        return ctl_usage("cert add: --gids names the groups of the users of --uids: give both, or "
                         "--uid UID:GID for one user");
    if (l->user)
        return ctl_usage("cert add: give either --uid for one user, or --uids for several");
    if (l->privileged)
        return ctl_usage(
            "cert add: with --uids root counts as nobody, so it cannot be --privileged");
    p->one_user = true;
    p->uid = p->gid = ID_NOBODY;
    const int status = parse_ranges("--uids", l->uids, &p->uids);
    return status != CTL_OK ? status
                            : parse_ranges("--gids", l->gids ? l->gids : l->uids, &p->gids);
}

/* An older node would refuse the certificate, so its guest could not fail over. False: the error was printed. */
static bool nodes_accept(struct ctl *ctl, const struct tls_peer *is)
{
    if (is->uids.n == 0)
        return true;
    struct client *CLEANUP(client_destroy) c = ctl_connect(ctl, true);
    if (!c)
        return ctl_error("cert add: --uids needs the running cluster"), false;
    return ctl_has_level(ctl, c, LEVEL_11, "cert add: --uids");
}

/* A directory or users make it a guest, which gets no keys, so that it can be held to them. */
static int apply_limits(const struct limits *l, struct tls_peer *ret)
{
    const bool has_ranges = l->uids || l->gids;
    *ret =
        (struct tls_peer){.role = l->directory || l->user || has_ranges ? ROLE_GUEST : ROLE_CLIENT,
                          .read_only = l->read_only,
                          .privileged = l->privileged};
    if (l->admin && (ret->role == ROLE_GUEST || l->read_only || l->privileged))
        return ctl_usage(
            "cert add: an administrator may do everything, so --admin takes no other option");
    if (l->admin)
        ret->role = ROLE_ADMIN;
    if (has_ranges && apply_ranges(l, ret) != CTL_OK)
        return CTL_USAGE;
    if (l->privileged && (ret->role != ROLE_GUEST || l->read_only))
        return ctl_usage("cert add: --privileged is for a guest that may write: give it with "
                         "--subtree or --uid, and without --read-only");
    g_autofree char *path = tidy_path(l->directory ? l->directory : "/");
    if (l->user && !parse_user(l->user, ret))
        return ctl_usage("cert add: --uid: expected numbers such as 1000 or 1000:100, not \"%s\"%s",
                         l->user, strpbrk(l->user, "-,") ? "; --uids takes ranges" : "");
    if (ret->role == ROLE_GUEST &&
        g_strlcpy(ret->directory, path, sizeof(ret->directory)) >= sizeof(ret->directory))
        return ctl_usage(
            "cert add: --subtree: a path has at most %d bytes: give a directory further "
            "up, or rename some",
            TLS_DIRECTORY_MAX);
    return CTL_OK;
}

/* With the default of --gids, so that a missing group is noticed. */
static void print_granted(const char *name, const struct tls_peer *is)
{
    struct arena a CLEANUP(arena_finish) = {0};
    g_autofree char *limits = limits_of(is);
    if (is->role == ROLE_GUEST)
        printf("%s is a%s guest: %s\n", name, is->read_only ? " read-only" : "",
               printable_text(&a, bytes_str(g_strchug(limits))));
}

/* Returns whether the cluster serves. */
static bool register_added(const struct ctl *ctl, const char *dir, const char *name)
{
    struct errmsg msg;
    g_autoptr(GArray) all = known_certs_read(dir);
    const bool serves = known_certs_try_sync(all, ctl, &msg) == 0;
    if (!serves)
        printf("%s is valid, but other administrators may not see it yet: %s\n", name, msg.text);
    for (guint i = 0; i < all->len; i++) {
        const struct known_cert *k = KNOWN_CERT(all, i);
        if (!k->has_file && g_str_equal(k->name, name))
            (void)ctl_error("warning: another certificate is named %s too; `cert list` shows it",
                            name);
    }
    return serves;
}

enum presence { PRESENCE_UNKNOWN, PRESENT, ABSENT };

static enum presence look_up_directory(const struct ctl *ctl, const char *path)
{
    const struct client_options o = {.conf = ctl->conf, .name = "raftfsctl"};
    struct client *CLEANUP(client_destroy) c = NULL;
    struct enc inodes CLEANUP(enc_finish) = {0};
    struct errmsg msg;
    size_t depth = 0;
    if (client_create(&o, &c, &msg) < 0 || client_probe(c, LOOKUP_MS, &msg) < 0 ||
        path_inodes(c, path, LOOKUP_MS, &inodes) < 0)
        return PRESENCE_UNKNOWN;
    for (const char *p = path; *p; p++)
        depth += *p == '/';
    return enc_view(&inodes).n / sizeof(uint64_t) > depth ? PRESENT : ABSENT;
}

/* The part of the path that is a mount point of raftfs here, or NULL; g_free it. It enters no mount, which may hang. */
static char *mount_point_in(const char *path)
{
    g_autoptr(GPtrArray) mounts = NULL;
    g_autoptr(GPtrArray) fstab = NULL; /* an automount may be waiting */
    if (mount_table_read("/proc/self/mounts", &mounts, NULL) < 0 ||
        mount_table_read(MOUNT_FSTAB, &fstab, NULL) < 0)
        return NULL;
    g_autofree char *point = g_strdup(path);
    for (char *slash; (slash = strrchr(point, '/')); *slash = '\0')
        if (mount_table_has_raftfs(mounts, point) || mount_table_has_raftfs(fstab, point))
            return TAKE(point);
    return NULL;
}

/* It is no error: the directory may be made later, and a cluster may have a path like a mount point's. */
static void warn_of_subtree(const struct ctl *ctl, const char *name, const struct tls_peer *is,
                            bool serves)
{
    struct arena a CLEANUP(arena_finish) = {0};
    if (is->role != ROLE_GUEST || g_str_equal(is->directory, "/"))
        return;
    const enum presence presence =
        serves ? look_up_directory(ctl, is->directory) : PRESENCE_UNKNOWN;
    g_autofree char *point = presence == PRESENT ? NULL : mount_point_in(is->directory);
    const char *path = printable_text(&a, bytes_str(is->directory));
    if (point)
        (void)ctl_error(
            "warning: --subtree takes a path within raftfs, but %s begins with the mount "
            "point %s. If that is a mistake, run `cert revoke %s`, and add it again",
            path, printable_text(&a, bytes_str(point)), name);
    else if (presence == ABSENT)
        (void)ctl_error("warning: raftfs has no directory %s, so %s cannot mount yet. Make it; or "
                        "if it is wrong or a symbolic link, run `cert revoke %s`, and add it again",
                        path, name, name);
}

/* Has the same command made this certificate before? */
static bool was_added(const char *dir, const char *name, const struct tls_peer *is)
{
    g_autofree char *path = g_strdup_printf("%s/%s.crt", dir, name);
    struct tls_cert cert;
    struct errmsg msg;
    return files_exist("%s/%s.conf", dir, name) && tls_read_cert(path, &cert, &msg) == 0 &&
           tls_same_rights(&cert.who, is);
}

static int refuse_other_rights(const char *dir, const char *name)
{
    return ctl_error("cert add: %s/%s.crt exists with other permissions, or without its "
                     "configuration: choose another name, or `cert revoke %s` and add it again",
                     dir, name, name);
}

static int add(struct ctl *ctl, const char *dir, const char *name, const struct limits *l)
{
    struct errmsg msg;
    struct tls_peer is;
    int status = apply_limits(l, &is);
    if (status != CTL_OK)
        return status;
    if (machine_key_node(name) && was_added(dir, name, &is)) { /* Other commands make these too. */
        if (!cert_name_check_files(ctl, dir, (const char *[]){name, NULL}, "cert add"))
            return CTL_FAILED;
        printf("using the existing %s/%s.conf; `bundle %s` and `join` make a machine use it\n", dir,
               name, name);
        return CTL_OK;
    }
    if (!nodes_accept(ctl, &is))
        return CTL_FAILED;
    int err = cluster_cert_add(dir, ctl->conf, name, &is, &msg);
    if (err == -ERR_EXISTS && files_exist("%s/%s.crt", dir, name) && !was_added(dir, name, &is))
        return refuse_other_rights(dir, name);
    if (err == -ERR_EXISTS)
        return ctl_error(
            "%s; choose another name, or replace that certificate's key with `cert replace`",
            msg.text);
    if (err < 0)
        return ctl_error("%s", msg.text);
    printf("made %s/%s.conf, %s.crt and %s.key; %s needs these and ca.crt, at the same path\n", dir,
           name, name, name, l->admin ? "raftfsctl" : "a mount");
    print_granted(name, &is);
    const bool serves = register_added(ctl, dir, name);
    warn_of_subtree(ctl, name, &is, serves);
    return CTL_OK;
}

/* A repeated command could not tell half of the files from those of somebody else. */
static int add_uninterrupted(const struct ctl *ctl, const char *dir, const char *name,
                             const struct tls_peer *is, struct errmsg *msg)
{
    sigset_t all, before;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before);
    int err = cluster_cert_add(dir, ctl->conf, name, is, msg);
    sigprocmask(SIG_SETMASK, &before, NULL);
    return err;
}

static int add_by_ssh(struct ctl *ctl, const char *name, const struct limits *l,
                      const struct deploy_options *o, bool with_ca)
{
    struct errmsg msg;
    struct tls_peer is;
    if (apply_limits(l, &is) != CTL_OK)
        return CTL_USAGE;
    g_autofree char *dir = ctl_cluster_dir(ctl);
    struct deploy *CLEANUP(deploy_destroy) d = dir ? deploy_create_client(o, dir, name) : NULL;
    if (!d)
        return CTL_FAILED;
    const bool exists = was_added(dir, name, &is);
    if (!exists && files_exist("%s/%s.crt", dir, name))
        return refuse_other_rights(dir, name);
    if (!exists && files_exist("%s/%s.key", dir, name))
        return ctl_error("cert add: %s/%s.key has no certificate: remove it if a command that was "
                         "killed has left it, or choose another name",
                         dir, name);
    if (exists && !cert_name_check_files(ctl, dir, (const char *[]){name, NULL}, "cert add"))
        return CTL_FAILED;
    if ((!exists && !nodes_accept(ctl, &is)) || !deploy_check(d, ctl->conf))
        return CTL_FAILED;
    if (!exists && add_uninterrupted(ctl, dir, name, &is, &msg) < 0)
        return ctl_error("%s", msg.text);
    printf("%s %s/%s.conf, %s.crt and %s.key\n", exists ? "using the existing" : "made", dir, name,
           name, name);
    print_granted(name, &is);
    const bool serves = register_added(ctl, dir, name);
    warn_of_subtree(ctl, name, &is, serves);
    d->with_ca = with_ca;
    return deploy_join(d) ? CTL_OK : CTL_FAILED;
}

static int renew_one(const char *dir, const char *name)
{
    struct errmsg msg;
    if (cluster_cert_renew(dir, name, &msg) < 0)
        return ctl_error("%s; `cert list` shows the certificates", msg.text);
    printf("renewed %s/%s.crt; copy it to where it is used\n", dir, name);
    return CTL_OK;
}

/* A node's machine key is renewed with it, because scripts that name each certificate do not know that one. */
static int renew(const struct ctl *ctl, const char *dir, char **names)
{
    int status = CTL_OK;
    (void)cert_name_check_files(ctl, dir, (const char *const *)names, "warning");
    for (; *names && status == CTL_OK; names++) {
        g_autofree char *machine = g_strconcat("machine-", *names, NULL);
        status = renew_one(dir, *names);
        if (status == CTL_OK && machine_key_node(machine) && files_exist("%s/%s.crt", dir, machine))
            status = renew_one(dir, machine);
    }
    return status;
}

static int renew_all(const char *dir)
{
    struct errmsg msg;
    g_autoptr(GArray) all = NULL;
    int status = CTL_OK;
    if (cluster_certs(dir, &all, &msg) < 0)
        return ctl_error("%s", msg.text);
    for (guint i = 0; i < all->len && status == CTL_OK; i++)
        status = renew_one(dir, g_array_index(all, struct cluster_cert, i).name);
    return status;
}

/* Reads the named certificate. If it cannot be read or revoked, prints why and returns false. */
static bool read_revocable(const char *dir, const char *name, struct tls_cert *ret)
{
    struct errmsg msg;
    g_autofree char *path = g_strdup_printf("%s/%s.crt", dir, name);
    if (tls_read_cert(path, ret, &msg) < 0)
        (void)ctl_error("%s; `cert list` shows the names", msg.text);
    else if (ret->authority)
        (void)ctl_error("%s is the certificate authority: replace it with `cert rotate`", path);
    else if (ret->who.role == ROLE_NODE)
        (void)ctl_error("%s belongs to a node: lock it out with `node remove %s`", path, name);
    else
        return true;
    return false;
}

/* NULL: the error was printed. */
static const struct known_cert *choose(const GArray *all, const char *dir, const char *which)
{
    struct errmsg msg;
    const struct known_cert *cert = cert_name_resolve(all, dir, which, &msg);
    g_autofree char *others = cert_name_other_keys(all, which);
    if (!cert)
        (void)ctl_error("%s", msg.text);
    else if (cert->has_file && others[0])
        (void)ctl_error("warning: other certificates named %s stay valid; `cert revoke KEY` "
                        "takes their keys:%s",
                        which, others);
    return cert;
}

/* The cluster lists a new key of `replace` once that has connected, but it is no namesake. Was it listed? */
static bool forget_new_key(GArray *all, uint64_t key)
{
    const struct known_cert *k = known_certs_find(all, key);
    if (!k || k->has_file)
        return false;
    g_array_remove_index(all, (guint)(k - KNOWN_CERT(all, 0)));
    return true;
}

/* Returns the one of `all` that was revoked. NULL: the error was printed. Only `replace` gives `abandoned`: the new key
 * of an earlier attempt, or zeros. */
static const struct known_cert *tell_revoked(struct ctl *ctl, const char *dir, GArray *all,
                                             const char *which, const struct tls_peer *abandoned)
{
    const bool replaces = abandoned != NULL;
    const char *verb = replaces ? "replace" : "revoke";
    struct errmsg msg;
    struct client *CLEANUP(client_destroy) c = ctl_connect(ctl, true);
    if (!c)
        return NULL;
    if (known_certs_sync(all, c, ctl_deadline(ctl), &msg) < 0)
        return ctl_error("cert %s %s: %s", verb, which, msg.text), NULL;
    if (replaces && client_tls(c))
        (void)forget_new_key(all, tls_ctx_self(client_tls(c))->key);
    if (replaces && forget_new_key(all, abandoned->key) &&
        known_cert_revoke(c, abandoned, ctl_deadline(ctl), &msg) < 0)
        (void)ctl_error("warning: the key of an earlier attempt stays valid: %s", msg.text);
    const struct known_cert *cert = choose(all, dir, which);
    if (!cert && replaces) /* the caller's own key may be the revoked one */
        (void)ctl_error("revoke a thief's with `-c %s`, and then repeat this command", ctl->conf);
    g_autofree char *users = cert && !replaces ? lockout_describe_users(c, cert) : NULL;
    if (cert && known_cert_revoke(c, &cert->is.who, ctl_deadline(ctl), &msg) < 0)
        return ctl_error("cert %s %s: %s", verb, which, msg.text), NULL;
    if (cert)
        known_certs_await_revoked(c, ctl_deadline(ctl));
    if (users)
        (void)fputs(users, stderr);
    return cert;
}

static int revoke_cert(struct ctl *ctl, const char *dir, const char *which)
{
    struct errmsg msg;
    struct tls_cert file;
    if (files_exist("%s/%s.crt", dir, which) && !read_revocable(dir, which, &file))
        return CTL_FAILED;
    g_autoptr(GArray) all = known_certs_read(dir);
    const struct known_cert *cert = tell_revoked(ctl, dir, all, which, NULL);
    if (!cert)
        return CTL_FAILED;
    if (known_cert_retire(cert, dir, &msg) < 0)
        return ctl_error("%s", msg.text);
    if (cert->has_file)
        printf("%s/%s.crt is revoked; its files were renamed to %s.*.revoked\n", dir, cert->name,
               cert->name);
    else
        printf("%s is revoked (key %016" PRIx64 ")\n", cert->name, cert->is.who.key);
    return CTL_OK;
}

/* The list is not signed: whoever has an administrator's key can register any permissions. */
static void warn_of_listed_permissions(const struct known_cert *cert)
{
    struct arena a CLEANUP(arena_finish) = {0};
    g_autofree char *limits = limits_of(&cert->is.who);
    (void)ctl_error("warning: %s.crt is not here, so the permissions come from the cluster's list; "
                    "check them before you pass the new key on: %s%s",
                    cert->name, role_of(&cert->is), printable_text(&a, bytes_str(limits)));
}

/* Finds whom `replace` gives a new key, so that a refusal comes before that is made. With a file here, the cluster
 * need not accept the caller. False: the error was printed. */
static bool find_holder(const struct ctl *ctl, const char *dir, const char *name,
                        uint64_t abandoned_key, struct tls_cert *ret)
{
    struct errmsg msg;
    const bool has_file = files_exist("%s/%s.crt", dir, name);
    if (has_file && !read_revocable(dir, name, ret))
        return false;
    g_autoptr(GArray) all = known_certs_read(dir);
    if (known_certs_try_sync(all, ctl, &msg) < 0) {
        if (!has_file)
            (void)ctl_error("cert replace: there is no %s/%s.crt, and %s", dir, name, msg.text);
        return has_file;
    }
    (void)forget_new_key(all, abandoned_key);
    const struct known_cert *cert = cert_name_resolve(all, dir, name, &msg);
    if (!cert) {
        g_autofree char *others = cert_name_other_keys(all, name);
        (void)ctl_error("%s", msg.text);
        if (others[0])
            (void)ctl_error("to replace a valid one, copy its %s.crt from its issuer or holder to "
                            "%s, and repeat this command",
                            name, dir);
        return false;
    }
    if (!g_str_equal(cert->name, name))
        return ctl_error("cert replace: give a name; only `cert revoke` takes a key"), false;
    if (!cert->has_file)
        warn_of_listed_permissions(cert);
    *ret = cert->is;
    return true;
}

/* An administrator asks with the new certificate: the old one may be the caller's own, or the thief may
 * have revoked that. */
static int replace(struct ctl *ctl, const char *dir, const char *name)
{
    struct errmsg msg;
    struct tls_cert old;
    g_autofree char *next_conf = NULL;
    const struct tls_peer abandoned = cluster_cert_prepared(dir, name);
    if (!find_holder(ctl, dir, name, abandoned.key, &old))
        return CTL_FAILED;
    if (cluster_cert_prepare(dir, ctl->conf, name, &old.who, &next_conf, &msg) < 0)
        return ctl_error("%s", msg.text);
    struct ctl as = *ctl;
    as.conf = old.who.role == ROLE_ADMIN ? next_conf : ctl->conf;
    g_autoptr(GArray) all = known_certs_read(dir);
    if (!tell_revoked(&as, dir, all, name, &abandoned))
        return CTL_FAILED;
    if (cluster_cert_commit(dir, name, &msg) < 0)
        return ctl_error("%s; run the command again", msg.text);
    if (!files_exist("%s/%s.conf", dir, name) &&
        cluster_cert_add_conf(dir, ctl->conf, name, old.who.role, &msg) < 0)
        return ctl_error("%s; run the command again", msg.text);
    printf(
        "The old key of %s is revoked. Copy the new %s/%s.crt and %s.key to where they are used.\n"
        "If ca.key may be compromised too, run `cert rotate`.\n",
        name, dir, name, name);
    (void)register_added(ctl, dir, name);
    return CTL_OK;
}

static int rotate(const char *dir, bool finish)
{
    struct errmsg msg;
    if ((finish ? cluster_cert_rotated(dir, &msg) : cluster_cert_rotate(dir, &msg)) < 0)
        return ctl_error("%s", msg.text);
    if (finish)
        printf("%s/ca.crt now has only the new authority; copy it to all machines\n", dir);
    else
        printf("%s/ca.crt has both authorities. Now\n"
               "  1. copy it to all machines,\n"
               "  2. run `cert renew --all`, and copy the certificates to where they are used,\n"
               "  3. run `cert rotate --finish`\n",
               dir);
    return CTL_OK;
}

/* --- the command ------------------------------------------------------------------------------ */

static struct {
    struct limits limits;
    struct deploy_options deploy;
    gboolean with_ca, all, finish;
} given;

/* Finds the directory of the certificates, and ca.key in it unless `signer`, a verb, is NULL.
 * Returns an exit status. */
static int find_dir(const struct ctl *ctl, const char *signer, char **ret)
{
    if (!ctl_has_conf(ctl))
        return CTL_USAGE;
    *ret = g_path_get_dirname(ctl->conf);
    g_autofree char *ca_key = g_build_filename(*ret, "ca.key", NULL);
    if (signer && access(ca_key, R_OK) < 0)
        return ctl_error(
            "cert %s: %s: %s; certificates are signed with it: use the admin.conf in the "
            "directory that raftfsctl init made",
            signer, ca_key, strerror(errno));
    return CTL_OK;
}

static int run_list(struct ctl *ctl, char **args)
{
    g_autofree char *dir = NULL;
    return find_dir(ctl, NULL, &dir) ?: list(ctl, dir);
}

static int run_add(struct ctl *ctl, char **args)
{
    g_autofree char *dir = NULL;
    if (!deploy_options_check(&given.deploy, "cert"))
        return CTL_USAGE;
    if (given.with_ca && !(given.deploy.ssh && given.limits.admin))
        return ctl_usage("cert: --with-ca is for cert add NAME --admin --ssh=HOST");
    const int status = find_dir(ctl, "add", &dir);
    if (status != CTL_OK)
        return status;
    return given.deploy.ssh ? add_by_ssh(ctl, args[0], &given.limits, &given.deploy, given.with_ca)
                            : add(ctl, dir, args[0], &given.limits);
}

static int run_renew(struct ctl *ctl, char **args)
{
    g_autofree char *dir = NULL;
    if (given.all ? args[0] != NULL : args[0] == NULL)
        return ctl_usage("cert renew: give either names or --all");
    return find_dir(ctl, "renew", &dir) ?: given.all ? renew_all(dir) : renew(ctl, dir, args);
}

static int run_revoke(struct ctl *ctl, char **args)
{
    g_autofree char *dir = NULL;
    return find_dir(ctl, NULL, &dir) ?: revoke_cert(ctl, dir, args[0]);
}

static int run_replace(struct ctl *ctl, char **args)
{
    g_autofree char *dir = NULL;
    return find_dir(ctl, "replace", &dir) ?: replace(ctl, dir, args[0]);
}

static int run_rotate(struct ctl *ctl, char **args)
{
    g_autofree char *dir = NULL;
    return find_dir(ctl, "rotate", &dir) ?: rotate(dir, given.finish);
}

const struct ctl_command cmd_cert = {
    "cert",
    "list, add, renew and revoke certificates",
    "Signing needs ca.key beside admin.conf. NAME is a file name without .crt, e.g. n1.",
    CTL_OPTIONS(
        CTL_FLAG("read-only", 'r', &given.limits.read_only,
                 "Allow no changes; mounts are read-only"),
        CTL_TEXT("subtree", 0, &given.limits.directory, "DIR",
                 "Allow only this directory, as a path within raftfs, e.g. /home/ann"),
        CTL_TEXT("uid", 0, &given.limits.user, "UID[:GID]",
                 "Perform every operation as this user and group"),
        CTL_TEXTS("uids", 0, &given.limits.uids, "RANGES",
                  "Let these users act as themselves, e.g. 1000-1999; all others are nobody"),
        CTL_TEXTS("gids", 0, &given.limits.gids, "RANGES",
                  "Their groups, e.g. 100,1000-1999; the default is as --uids"),
        CTL_FLAG("privileged", 0, &given.limits.privileged,
                 "Let the guest create setuid programs, devices and file capabilities"),
        CTL_FLAG("admin", 0, &given.limits.admin, "Create an administrator"),
        DEPLOY_OPTION_ENTRIES(&given.deploy,
                              "Set up this machine by ssh; without a value, the host NAME",
                              "[USER@]HOST"),
        CTL_FLAG("with-ca", 0, &given.with_ca,
                 "With --admin and --ssh: also send ca.key, which cannot be revoked"),
        CTL_FLAG("all", 0, &given.all, "All certificates, including the CA's"),
        CTL_FLAG("finish", 0, &given.finish, "Stop trusting the old CA")),
    CTL_VERBS({"list", NULL, 0, 0, run_list, .help = "show roles and expiry dates"},
              {"add", "NAME", 1, 1, run_add,
               .options =
                   "--read-only --subtree --uid --uids --gids --privileged --admin --ssh --mount "
                   "--install --with-ca",
               "create certificate, key and configuration for a client,\n"
               "a workstation (--uids) or an administrator (--admin)",
               .surplus =
                   "give one name; separate IDs by commas, as in --uids 2001,2002; a host is given "
                   "as --ssh=HOST"},
              {"renew", "NAME... | --all", 0, NODES_MAX - 1, run_renew, .options = "--all",
               "extend to ten years from now, with the same key"},
              {"revoke", "NAME | KEY", 1, 1, run_revoke, .help = "refuse it from now on"},
              {"replace", "NAME", 1, 1, run_replace,
               .help = "create a new key and revoke the old one, even your own"},
              {"rotate", NULL, 0, 0, run_rotate, .options = "--finish",
               "replace the CA, in steps, without downtime"}),
};
