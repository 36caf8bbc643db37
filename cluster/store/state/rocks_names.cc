/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/state/rocks_names.h"

#include <rocksdb/utilities/debug.h>

/* As in RocksDB's own c.cc, from which the pointer comes. */
struct rocksdb_t {
    rocksdb::DB *rep;
};

/* RocksDB's ValueType, which is part of its format: a value in the table, or in a blob file. */
enum { IN_TABLE = 0x1, IN_BLOB = 0x11 };

static bool take_number(const std::string &from, size_t *at, uint64_t *ret)
{
    *ret = 0;
    for (unsigned shift = 0; shift < 64 && *at < from.size(); shift += 7) {
        const unsigned char c = (unsigned char)from[(*at)++];
        *ret |= (uint64_t)(c & 0x7f) << shift;
        if (c < 0x80)
            return true;
    }
    return false;
}

/* What the table has of a value in a blob file: u8 1, then its file, its place and its length there
 * as varints, u8 compression. False: something else, and the key has to be read. */
static bool value_length(const rocksdb::KeyVersion &v, uint64_t *ret)
{
    size_t at = 1;
    uint64_t file, place;

    *ret = v.value.size();
    if (v.type == IN_TABLE)
        return true;
    return v.value[0] == 1 && take_number(v.value, &at, &file) &&
           take_number(v.value, &at, &place) && take_number(v.value, &at, ret) &&
           at + 1 == v.value.size() && v.value[at] == rocksdb::kNoCompression;
}

void rocks_names(rocksdb_t *db, const char *lo, size_t lo_n, size_t most, rocks_name_fn *each,
                 void *arg)
{
    std::vector<rocksdb::KeyVersion> found;
    const rocksdb::KeyVersion *last = nullptr;
    uint64_t length;

    /* {} is "no end" in every release; from 10.1 on an empty Slice is an end before all keys. */
    rocksdb::GetAllKeyVersions(db->rep, rocksdb::Slice(lo, lo_n), {}, most, &found);
    for (const rocksdb::KeyVersion &v : found) {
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
