/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/proto/client_cert.h"

#include <string.h>

#define LAST_DATE_S UINT64_C(253402300799) /* X.509 ends with the year 9999. */

struct client_cert client_cert_of(const struct tls_peer *who, uint64_t ends)
{
    return (struct client_cert){
        .key = who->key,
        .ends = ends,
        .role = (uint8_t)who->role,
        .flags = (uint8_t)((who->read_only ? CERT_READ_ONLY : 0) |
                           (who->privileged ? CERT_PRIVILEGED : 0) |
                           (who->one_user ? CERT_ONE_USER : 0)),
        .uid = who->uid,
        .gid = who->gid,
        .name = bytes_str(who->name),
        .directory = bytes_str(who->directory),
    };
}

bool client_cert_is_valid(const struct client_cert *c)
{
    for (size_t i = 0; i < c->name.n; i++)
        if (!c->name.p[i] || !(g_ascii_isalnum(c->name.p[i]) || strchr("-_.@", c->name.p[i])))
            return false;
    return c->key != 0 && c->ends <= LAST_DATE_S && c->name.n > 0 && c->name.n <= TLS_NAME_MAX &&
           c->directory.n <= TLS_DIRECTORY_MAX &&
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
    if (c->directory.n > 0)
        memcpy(who.directory, c->directory.p, c->directory.n);
    return who;
}
