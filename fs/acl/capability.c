/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/acl/capability.h"

#include "fs/volume.h"

static bool maps(const struct id_map *map, uint32_t id)
{
    for (const struct id_extent *r = map->ranges; r < map->ranges + map->n; r++)
        if (id >= r->first && id - r->first < r->count)
            return true;
    return false;
}

static const struct capabilities *read_source(const struct volume_caller *who)
{
    return who->source ? who->source->read(who->source) : NULL;
}

/* uid NULL: a nested namespace will not do. gid NULL: it need not map the group. */
static bool decide(const struct volume_caller *who, int capability, const uint32_t *uid,
                   const uint32_t *gid)
{
    const uint64_t bit = CAP_BIT(capability);
    if (who->refused & bit)
        return false;
    if (who->capable || (who->granted & bit))
        return true;
    const struct capabilities *c = read_source(who);
    if (!c)
        return who->presumed & bit;
    if (!(c->effective & bit))
        return false;
    return !c->nested || (uid && maps(&c->uids, *uid) && (!gid || maps(&c->gids, *gid)));
}

bool capable_on_inode(const struct volume_caller *who, int capability, uint32_t uid, uint32_t gid)
{
    return decide(who, capability, &uid, &gid);
}

bool capable_on_mount(const struct volume_caller *who, int capability)
{
    return decide(who, capability, NULL, NULL);
}

bool owner_or_capable(const struct volume_caller *who, uint32_t uid)
{
    return who->uid == uid || decide(who, CAP_FOWNER, &uid, NULL);
}

bool capabilities_are_known(const struct volume_caller *who)
{
    return who->capable || read_source(who);
}

int64_t xattr_list_hide_trusted(char *names, int64_t n)
{
    int64_t kept = 0;
    size_t len;

    for (int64_t at = 0; at < n; at += (int64_t)len) {
        len = strlen(names + at) + 1;
        if (g_str_has_prefix(names + at, "trusted."))
            continue;
        memmove(names + kept, names + at, len);
        kept += (int64_t)len;
    }
    return kept;
}
