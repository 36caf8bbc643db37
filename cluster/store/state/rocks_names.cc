/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/state/rocks_names.h"

#include <rocksdb/utilities/debug.h>
#include "cluster/store/state/rocks_internals.h"

/* False: the reference has an unknown form or the value is compressed, so the key has to be read. */
static bool value_length(const rocksdb::KeyVersion &v, uint64_t *ret)
{
    size_t at = 1;
    uint64_t file, place;

    *ret = v.value.size();
    if (v.type == IN_TABLE)
        return true;
    return v.value[0] == 1 && take_varint(v.value, &at, &file) &&
           take_varint(v.value, &at, &place) && take_varint(v.value, &at, ret) &&
           at + 1 == v.value.size() && v.value[at] == rocksdb::kNoCompression;
}

void rocks_names(rocksdb_t *db, const rocksdb_snapshot_t *snapshot, const char *lo, size_t lo_n,
                 size_t most, rocks_name_fn *each, void *arg)
{
    std::vector<rocksdb::KeyVersion> found;
    const rocksdb::KeyVersion *last = nullptr;
    uint64_t length;

    /* {} is "no end" in every release; from 10.1 on an empty Slice is an end before all keys. */
    rocksdb::GetAllKeyVersions(db->rep, rocksdb::Slice(lo, lo_n), {}, most, &found);
    for (const rocksdb::KeyVersion &v : found) {
        if (snapshot && v.sequence > snapshot->rep->GetSequenceNumber())
            continue;
        /* Of one key the newest comes first, and is what counts. */
        if (last && last->user_key == v.user_key)
            continue;
        last = &v;
        if (v.type != IN_TABLE && v.type != IN_BLOB)
            continue;
        if (!value_length(v, &length))
            return;
        each(arg, v.user_key.data(), v.user_key.size(), length);
    }
}
