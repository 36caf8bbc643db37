/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/setup/machine.h"

#include <ifaddrs.h>
#include <limits.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/net/resolve.h"
#include "cluster/base/identity.h"
#include "cluster/setup/cluster_files.h"
#include "cluster/setup/machine_key.h"

/* --- hosts ------------------------------------------------------------------------------------ */

/* With an empty host if it is invalid, or a Unix socket. */
static struct addr tcp_address(const char *address)
{
    struct addr a;
    return addr_parse(address, NULL, &a) == 0 && !a.local ? a : (struct addr){0};
}

bool machine_is_same(const char *a, const char *b)
{
    const struct addr x = tcp_address(a), y = tcp_address(b);
    return g_ascii_strcasecmp(x.host, y.host) == 0;
}

/* Returns how many IP addresses the host has, or an error. They all get the same port. */
static int resolve_host(const char *address, uint64_t deadline_ns,
                        struct addr_sock ret[MACHINE_IPS_MAX])
{
    struct resolve_request *request CLEANUP(resolve_end) = NULL;
    struct pollfd done = {.events = POLLIN};
    struct addr a = tcp_address(address);
    const uint64_t now_ns = clock_mono_ns();
    a.port = 1;
    if (!a.host[0])
        return 0;
    if (addr_is_numeric(&a))
        return addr_resolve(&a, NULL, ret, MACHINE_IPS_MAX);
    if (now_ns >= deadline_ns)
        return -ERR_TIMEOUT;
    const int err = resolve_begin(&a, NULL, &request, &done.fd);
    if (err < 0)
        return err;
    const struct timespec left = clock_timespec(deadline_ns - now_ns);
    (void)ppoll(&done, 1, &left, NULL);
    (void)close(done.fd);
    return resolve_result(request, NULL, ret, MACHINE_IPS_MAX);
}

struct machine_host machine_look_up(const char *address, uint64_t deadline_ns)
{
    struct machine_host h = {.address = address, .deadline_ns = deadline_ns};
    h.n_ips = resolve_host(address, deadline_ns, h.ips);
    return h;
}

bool machine_is_alias(const struct machine_host *h, const char *address)
{
    struct addr_sock ips[MACHINE_IPS_MAX];
    if (h->n_ips <= 0 || machine_is_same(h->address, address))
        return false;
    const int n = resolve_host(address, h->deadline_ns, ips);
    for (int i = 0; i < n; i++)
        for (int k = 0; k < h->n_ips; k++)
            if (ips[i].len == h->ips[k].len && memcmp(&ips[i].any, &h->ips[k].any, ips[i].len) == 0)
                return true;
    return false;
}

bool machine_is_same_port(const struct machine_host *h, const char *address)
{
    const uint16_t port = tcp_address(h->address).port;
    return port != 0 && port == tcp_address(address).port &&
           (machine_is_same(h->address, address) || machine_is_alias(h, address));
}

static bool is_own_address(const char *host)
{
    struct ifaddrs *all;
    bool found = false;
    if (getifaddrs(&all) < 0)
        return false;
    for (const struct ifaddrs *i = all; i && !found; i = i->ifa_next) {
        int family = i->ifa_addr ? i->ifa_addr->sa_family : AF_UNSPEC;
        struct addr own;
        if (family != AF_INET && family != AF_INET6)
            continue;
        addr_of_sockaddr(
            i->ifa_addr,
            family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6), &own);
        found = g_ascii_strcasecmp(own.host, host) == 0;
    }
    freeifaddrs(all);
    return found;
}

bool machine_is_here(const char *address)
{
    const struct addr a = tcp_address(address);
    return !a.host[0] || g_str_has_prefix(a.host, "127.") || strcmp(a.host, "localhost") == 0 ||
           g_ascii_strcasecmp(a.host, g_get_host_name()) == 0 || is_own_address(a.host);
}

/* --- lists of disks --------------------------------------------------------------------------- */

static int append_node(struct node_list *list, struct cluster_init_node node, struct errmsg *msg)
{
    if (list->n == NODES_MAX)
        return errmsg_set(msg, -ERR_CONFIG, "more than %d nodes", NODES_MAX);
    for (const struct cluster_init_node *o = list->nodes; o < list->nodes + list->n; o++) {
        if (o->id == node.id && (o->disk || node.disk))
            return errmsg_set(msg, -ERR_CONFIG,
                              "node n%u is given twice: each directory of a machine takes an id",
                              node.id);
        if (node.disk && g_strcmp0(o->disk, node.disk) == 0 &&
            machine_is_same(o->address, node.address))
            return errmsg_set(msg, -ERR_CONFIG, "nodes n%u and n%u have the same directory %s",
                              o->id, node.id, node.disk);
    }
    list->nodes[list->n++] = node;
    return 0;
}

static int append_disk(struct node_list *list, const struct cluster_init_node *first, unsigned nth,
                       const char *disk, struct errmsg *msg)
{
    struct addr a = tcp_address(first->address);
    char address[ADDR_TEXT_MAX];
    uint32_t id = first->id + nth;
    if (a.port == 0)
        return errmsg_set(msg, -ERR_CONFIG, "node n%u: %s: expected HOST:PORT, e.g. 10.0.0.1:7001",
                          id, first->address);
    if (a.port + nth > UINT16_MAX || id > NODE_ID_MAX)
        return errmsg_set(
            msg, -ERR_CONFIG,
            "node n%u: each directory takes the next id and port; begin with lower ones",
            first->id);
    if (disk[0] != '/')
        return errmsg_set(msg, -ERR_CONFIG, "node n%u: directory \"%s\": expected an absolute path",
                          id, disk);
    g_autofree char *path = g_canonicalize_filename(disk, NULL);
    int err = files_check_text("directory", path, PATH_MAX, msg);
    if (err < 0)
        return err;
    a.port = (uint16_t)(a.port + nth);
    addr_format(&a, address);
    const struct cluster_init_node node = {id, arena_strdup(&list->arena, address),
                                           arena_strdup(&list->arena, path)};
    return append_node(list, node, msg);
}

int machine_parse(const char *text, struct node_list *list, struct errmsg *msg)
{
    struct cluster_init_node first;
    char *copy = arena_strdup(&list->arena, text), *disks = strchr(copy, ',');
    int err = cluster_init_parse_node(copy, &first, msg);
    if (err < 0)
        return err;
    if (!disks || g_str_has_prefix(first.address, "unix:/"))
        return append_node(list, first, msg);
    *disks++ = '\0';
    for (unsigned i = 0; disks && err == 0; i++)
        err = append_disk(list, &first, i, strsep(&disks, ","), msg);
    return err;
}

/* --- files ------------------------------------------------------------------------------------ */

static bool disk_is_here(const struct cluster_init_node *node)
{
    return node->disk && (node->is_here || machine_is_here(node->address));
}

char *machine_data_dir(const char *dir, const struct cluster_init_node *node)
{
    return g_strdup_printf("%s/n%u", disk_is_here(node) ? node->disk : dir, node->id);
}

int machine_check_disk(const struct cluster_init_node *node, struct errmsg *msg)
{
    if (disk_is_here(node) && !g_file_test(node->disk, G_FILE_TEST_IS_DIR))
        return errmsg_set(msg, -ERR_CONFIG, "%s is not a directory: mount the disk there first",
                          node->disk);
    return 0;
}

/* ssh passes it through a second shell. */
static char *quote_for_ssh(const char *path)
{
    if (!path[strspn(path, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "/._-")])
        return g_strdup(path);
    g_autofree char *once = g_shell_quote(path);
    return g_shell_quote(once);
}

void machine_copy_commands(const char *dir, const struct cluster_init_node *node, GString *out)
{
    const struct addr a = tcp_address(node->address);
    g_autofree char *key = g_strdup_printf(MACHINE_KEY_NAME, node->id);
    g_string_append_printf(out, "    tar c ca.crt %s.*", key);
    if (!node->disk)
        g_string_append_printf(out, " n%u", node->id);
    g_string_append_printf(out,
                           " n%u.* | ssh %s 'mkdir -p %s && cd %s && tar x && "
                           "{ test -e client.conf || cp %s.conf client.conf; }'\n",
                           node->id, a.host, dir, dir, key);
    if (node->disk) {
        g_autofree char *disk = quote_for_ssh(node->disk);
        g_string_append_printf(out, "    tar c n%u | ssh %s tar x -C %s\n", node->id, a.host, disk);
    }
}
