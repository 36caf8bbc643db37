/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/proto/client_cert.h"

#include <string.h>
#include "cluster/base/level.h"
#include "cluster/base/text/id_list.h"

#define LAST_DATE_S UINT64_C(253402300799) /* X.509 ends with the year 9999. */

struct client_cert client_cert_of(struct arena *a, const struct tls_peer *who, uint64_t ends)
{
    const bool has_ranges = who->uids.n > 0;
    const struct id_list uids = id_list_of(&who->uids), gids = id_list_of(&who->gids);
    const char *directory = has_ranges
                                ? arena_printf(a, "%s:%s:%s", uids.text, gids.text, who->directory)
                                : who->directory;
    return (struct client_cert){
        .key = who->key,
        .ends = ends,
        .role = (uint8_t)who->role,
        .flags = (uint8_t)((who->read_only ? CERT_READ_ONLY : 0) |
                           (who->privileged ? CERT_PRIVILEGED : 0) |
                           (who->one_user ? CERT_ONE_USER : 0) | (has_ranges ? CERT_RANGES : 0)),
        .uid = who->uid,
        .gid = who->gid,
        .name = bytes_str(who->name),
        .directory = bytes_str(directory),
    };
}

unsigned client_cert_level(const struct client_cert *c)
{
    return c->flags & CERT_RANGES ? LEVEL_11 : LEVEL_OLDEST;
}

/* Takes "LIST:" from the start of *rest. */
static bool take_ranges(struct bytes *rest, struct id_ranges *ret)
{
    const uint8_t *colon = rest->n > 0 ? memchr(rest->p, ':', rest->n) : NULL;
    if (!colon)
        return false;
    const size_t n = (size_t)(colon - rest->p);
    g_autofree char *text = g_strndup((const char *)rest->p, n);
    *rest = (struct bytes){.p = colon + 1, .n = rest->n - n - 1};
    return id_list_add(ret, text, NULL) == 0;
}

/* Fills in the ranges and the directory of a zeroed `who`. */
static bool read_directory(const struct client_cert *c, struct tls_peer *who)
{
    struct bytes rest = c->directory;
    if ((c->flags & CERT_RANGES) &&
        !(take_ranges(&rest, &who->uids) && take_ranges(&rest, &who->gids)))
        return false;
    if (rest.n > TLS_DIRECTORY_MAX)
        return false;
    if (rest.n > 0)
        memcpy(who->directory, rest.p, rest.n);
    return true;
}

bool client_cert_is_valid(const struct client_cert *c)
{
    for (size_t i = 0; i < c->name.n; i++)
        if (!c->name.p[i] || !(g_ascii_isalnum(c->name.p[i]) || strchr("-_.@", c->name.p[i])))
            return false;
    return c->key != 0 && c->ends <= LAST_DATE_S && c->name.n > 0 && c->name.n <= TLS_NAME_MAX &&
           read_directory(c, &(struct tls_peer){0}) &&
           (c->role == ROLE_CLIENT || c->role == ROLE_ADMIN || c->role == ROLE_GUEST);
}

struct tls_peer client_cert_holder(const struct client_cert *c)
{
    struct tls_peer who = {
        .role = (enum role)c->role,
        .read_only = c->flags & CERT_READ_ONLY,
        .privileged = c->flags & CERT_PRIVILEGED,
        .one_user = c->flags & CERT_ONE_USER,
        .uid = c->uid,
        .gid = c->gid,
        .key = c->key,
    };
    ASSERT(client_cert_is_valid(c));
    memcpy(who.name, c->name.p, c->name.n);
    (void)read_directory(c, &who);
    return who;
}
