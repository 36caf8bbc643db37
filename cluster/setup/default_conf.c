/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/setup/default_conf.h"

#include <pwd.h>
#include <stdlib.h>
#include <unistd.h>
#include "cluster/setup/cluster_cert.h"

static char *readable_conf(const char *name)
{
    g_autofree char *path = g_strdup_printf(CLUSTER_DIR "/%s.conf", name);
    return access(path, R_OK) == 0 ? TAKE(path) : NULL;
}

char *default_conf(enum role role)
{
    g_autoptr(GArray) all = NULL;
    struct errmsg msg;
    char *path = role == ROLE_GUEST ? NULL : readable_conf(role == ROLE_ADMIN ? "admin" : "client");
    if (path || cluster_certs(CLUSTER_DIR, &all, &msg) < 0)
        return path;
    for (guint i = 0; i < all->len && !path; i++) {
        const struct cluster_cert *c = &g_array_index(all, struct cluster_cert, i);
        if (c->is.who.role == role)
            path = readable_conf(c->name);
    }
    return path;
}

char *default_store_dir(void)
{
    const char *xdg = getenv("XDG_DATA_HOME"), *home = getenv("HOME");

    if (xdg && *xdg == '/')
        return g_build_filename(xdg, "raftfs", NULL);
    if (geteuid() == 0)
        return g_strdup("/var/lib/raftfs");
    if (!home || *home != '/') { /* or each directory would have a store of its own */
        const struct passwd *pw = getpwuid(geteuid());
        home = pw ? pw->pw_dir : "/";
    }
    return g_build_filename(home, ".local/share/raftfs", NULL);
}
