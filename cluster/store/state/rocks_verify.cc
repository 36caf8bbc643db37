/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/state/rocks_verify.h"

#include <algorithm>
#include <cstring>
#include <fcntl.h>
#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/table.h>
#include <unistd.h>
#include "cluster/store/state/rocks_internals.h"

using table = rocksdb::LiveFileMetaData;

static std::vector<table> live_tables(rocksdb::DB *db)
{
    std::vector<table> all;

    db->GetLiveFilesMetaData(&all);
    return all;
}

static void drop_cached_pages(const std::string &path)
{
    const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return;
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    close(fd);
}

/* A file that a compaction has removed meanwhile is no error. */
static rocksdb::Status verify(rocksdb::DB *db, const table &t)
{
    const std::string path = t.directory + "/" + t.relative_filename;
    rocksdb::BlockBasedTableOptions uncached;
    rocksdb::Options options;

    options.env = db->GetEnv(); /* rocks_precheck.h */
    uncached.no_block_cache = true;
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(uncached));
    drop_cached_pages(path);
    rocksdb::Status s = rocksdb::VerifySstFileChecksum(options, rocksdb::EnvOptions(), path);
    if (!s.ok())
        for (const table &live : live_tables(db))
            if (live.file_number == t.file_number)
                return s;
    return rocksdb::Status::OK();
}

char *rocks_verify_tables(rocksdb_t *db, const char *from, size_t from_n, uint64_t bytes_max,
                          char **ret_next, size_t *ret_next_n, uint64_t *ret_bytes)
{
    std::vector<table> all = live_tables(db->rep);
    const std::string first = from_n > 0 ? std::string(from, from_n) : std::string();
    uint64_t bytes = 0;
    size_t i = 0;

    std::erase_if(all, [&](const table &t) { return t.smallestkey < first; });
    std::sort(all.begin(), all.end(),
              [](const table &a, const table &b) { return a.smallestkey < b.smallestkey; });
    /* Files with the same first key go together: a key could not say where to continue. */
    for (; i < all.size() && (bytes < bytes_max || all[i].smallestkey == all[i - 1].smallestkey);
         i++) {
        const rocksdb::Status s = verify(db->rep, all[i]);

        if (!s.ok())
            return strdup(s.ToString().c_str());
        bytes += all[i].size;
    }
    *ret_bytes = bytes;
    *ret_next_n = i < all.size() ? all[i].smallestkey.size() : 0;
    *ret_next = i < all.size() ? static_cast<char *>(malloc(*ret_next_n)) : nullptr;
    if (*ret_next)
        memcpy(*ret_next, all[i].smallestkey.data(), *ret_next_n);
    return nullptr;
}
