/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/side_file.h"

#include "cluster/store/wal/format.h"

char *side_path(const char *dir, uint64_t id, bool archived)
{
    return g_strdup_printf("%s/%016" G_GINT64_MODIFIER "x" WAL_SIDE_SUFFIX "%s", dir, id,
                           archived ? WAL_ARCHIVE_SUFFIX : "");
}

uint64_t side_parse_name(const char *name, bool *ret_archived)
{
    if (strspn(name, "0123456789abcdef") != WAL_SEQ_DIGITS)
        return 0;
    const uint64_t id = g_ascii_strtoull(name, NULL, 16);
    const char *suffix = name + WAL_SEQ_DIGITS;
    const bool archived = strcmp(suffix, WAL_SIDE_SUFFIX WAL_ARCHIVE_SUFFIX) == 0;
    if (!(id & WAL_SIDE_ID_BIT) || (!archived && strcmp(suffix, WAL_SIDE_SUFFIX) != 0))
        return 0;
    *ret_archived = archived;
    return id;
}

/* In the order of the rename, so that one of the two attempts finds it. */
int side_open(struct disk *d, const char *dir, uint64_t id, struct disk_file **ret)
{
    g_autofree char *live = side_path(dir, id, false), *old = side_path(dir, id, true);
    int err = d->ops->open(d, live, DISK_READ, ret);
    return err == -ERR_NOT_FOUND ? d->ops->open(d, old, DISK_READ, ret) : err;
}

int side_remove(struct disk *d, const char *dir, uint64_t id)
{
    g_autofree char *live = side_path(dir, id, false), *old = side_path(dir, id, true);
    int err = d->ops->remove(d, live);
    return err == -ERR_NOT_FOUND ? d->ops->remove(d, old) : err;
}

int side_read(struct disk *d, const char *dir, struct bytes stored, struct buf **ret)
{
    struct disk_file *f;
    int err = side_open(d, dir, split_place(stored).file, &f);
    if (err < 0)
        return err;
    err = split_join(stored, f, ret);
    d->ops->close(f);
    return err;
}

const char *side_fault(int err)
{
    if (err == -ERR_NOT_FOUND)
        return "is absent";
    return err == -ERR_CORRUPT ? "is too short or has a wrong checksum" : "cannot be read";
}
