/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/setup/cluster_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/durable.h"
#include "cluster/base/text/duration.h"
#include "cluster/base/text/key_text.h"

/* A configuration has no quoting: what it cannot say is refused here. */
int files_check_text(const char *what, const char *text, size_t max, struct errmsg *msg)
{
    size_t n = strlen(text);
    bool ok = n > 0 && n <= max && text[n - 1] != ' ' && !strstr(text, " #");
    for (size_t i = 0; i < n; i++)
        ok = ok && !g_ascii_iscntrl(text[i]);
    if (ok)
        return 0;
    struct arena a CLEANUP(arena_finish) = {0};
    const char *shown = printable_text(&a, bytes_str(text));
    return errmsg_set(msg, -ERR_CONFIG,
                      "%s \"%.120s\": it needs 1 to %zu bytes, no control character, no blank at "
                      "the end or before a #",
                      what, shown, max);
}

void files_add_healing(GString *conf, const char *zone, uint64_t heal_after_s)
{
    char text[DURATION_TEXT_MAX];
    if (zone)
        g_string_append_printf(conf, "zone %s\n", zone);
    if (heal_after_s > 0)
        g_string_append_printf(conf, "heal-after %s\n", duration_text(heal_after_s, text));
}

void files_add_machine(GString *conf, unsigned machine_nodes)
{
    if (machine_nodes > 1)
        g_string_append_printf(conf, "machine-nodes %u\n", machine_nodes);
}

int files_write(const char *path, const GString *text, struct errmsg *msg)
{
    return durable_create(path, bytes_of(text->str, text->len), 0644, msg);
}

int files_replace(const char *path, const GString *text, struct errmsg *msg)
{
    return durable_replace(path, ".new", bytes_of(text->str, text->len), 0644, msg);
}

int files_put(const char *path, struct bytes content, mode_t mode, struct errmsg *msg)
{
    return durable_replace(path, FILES_PUT_SUFFIX, content, mode | DURABLE_NO_UMASK, msg);
}

int files_make_dir(const char *path, mode_t mode, struct errmsg *msg)
{
    g_autofree char *parent = g_path_get_dirname(path);
    if (access(parent, F_OK) < 0 && errno == ENOENT && !g_str_equal(parent, path)) {
        const int err = files_make_dir(parent, 0755, msg);
        if (err < 0)
            return err;
    }
    /* With chmod, an interruption would leave the wrong mode for good. */
    const mode_t mask = umask(0);
    const int no = mkdir(path, mode) < 0 ? errno : 0;
    (void)umask(mask);
    if (no != 0 && no != EEXIST)
        return errmsg_set(msg, err_from_errno(no), "make directory %s: %s", path, strerror(no));
    return durable_sync_dir(parent, msg);
}

int files_check_writable(const char *path, struct errmsg *msg)
{
    g_autoptr(GString) dir = g_string_append_c(g_string_new(path), '/');
    while (access(dir->str, W_OK | X_OK) < 0) {
        const int no = errno;
        const char *slash = memrchr(dir->str, '/', dir->len - 1);
        if (no != ENOENT || !slash)
            return errmsg_set(msg, err_from_errno(no), "cannot write in %s: %s%s", dir->str,
                              strerror(no), no == EACCES ? "; run this as root" : "");
        g_string_truncate(dir, (size_t)(slash - dir->str) + 1);
    }
    return 0;
}

bool files_exist(const char *path_format, ...)
{
    struct stat st;
    va_list ap;
    va_start(ap, path_format);
    g_autofree char *path = g_strdup_vprintf(path_format, ap);
    va_end(ap);
    return lstat(path, &st) == 0;
}

bool files_only(const char *dir, const char *const *names)
{
    static const char *const always[] = {".", "..", NULL};
    DIR *d = opendir(dir);
    bool only = d != NULL;
    for (const struct dirent *e; only && (e = readdir(d)) != NULL;)
        only = g_strv_contains(always, e->d_name) || g_strv_contains(names, e->d_name);
    if (d)
        closedir(d);
    return only;
}

uint64_t files_draw_id(struct rng *rng)
{
    uint64_t id;
    do
        id = rng_next(rng);
    while (id == 0);
    return id;
}

int files_node_cert(const char *dir, uint64_t cluster, uint32_t node, const char *cert,
                    const char *key, struct errmsg *msg)
{
    struct tls_peer who = {.cluster = cluster, .role = ROLE_NODE, .node = node};
    g_autofree char *ca_cert = g_strdup_printf("%s/ca.crt", dir);
    g_autofree char *ca_key = g_strdup_printf("%s/ca.key", dir);
    g_snprintf(who.name, sizeof(who.name), "n%u", node);
    return tls_make_cert(ca_cert, ca_key, &who, cert, key, msg);
}
