/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/state/rocks_files.h"

#include <cinttypes>
#include <rocksdb/compaction_filter.h>
#include <rocksdb/db.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/table_properties.h>
#include <rocksdb/utilities/debug.h>
#include "cluster/store/state/rocks_internals.h"

namespace
{

using rocksdb::Slice;
using rocksdb::Status;

/* --- references in a table -------------------------------------------------------------------- */

const char REFERENCES[] = "raftfs.blob-references";

struct ReferenceCounter : rocksdb::TablePropertiesCollector {
    uint64_t count = 0;

    Status AddUserKey(const Slice &, const Slice &, rocksdb::EntryType type,
                      rocksdb::SequenceNumber, uint64_t) override
    {
        count += type == rocksdb::kEntryBlobIndex;
        return Status::OK();
    }
    Status Finish(rocksdb::UserCollectedProperties *properties) override
    {
        (*properties)[REFERENCES] = std::to_string(count);
        return Status::OK();
    }
    rocksdb::UserCollectedProperties GetReadableProperties() const override
    {
        return {};
    }
    const char *Name() const override
    {
        return "ReferenceCounter";
    }
};

struct ReferenceCounters : rocksdb::TablePropertiesCollectorFactory {
    rocksdb::TablePropertiesCollector *CreateTablePropertiesCollector(Context) override
    {
        return new ReferenceCounter;
    }
    const char *Name() const override
    {
        return "ReferenceCounters";
    }
};

/* --- moving blobs ----------------------------------------------------------------------------- */

/* CompactFiles runs on its caller's thread, so RocksDB's own compactions see no mover. */
thread_local rocks_mover *current_mover;

/* RocksDB writes a changed value to a new blob file. This filter "changes" it to what it was. */
struct MoveFilter : rocksdb::CompactionFilter {
    rocks_mover *const mover = current_mover;
    mutable bool wanted = false;

    /* kUndetermined has RocksDB read and verify the blob, and pass it to FilterV2. */
    Decision FilterBlobByKey(int, const Slice &key, std::string *, std::string *) const override
    {
        wanted = mover->wants(mover, key.data(), key.size());
        return wanted ? Decision::kUndetermined : Decision::kKeep;
    }
    Decision FilterV2(int, const Slice &, ValueType type, const Slice &value, std::string *changed,
                      std::string *) const override
    {
        const bool move = wanted && type == ValueType::kValue;

        wanted = false;
        if (!move)
            return Decision::kKeep;
        changed->assign(value.data(), value.size());
        mover->copied += value.size();
        return Decision::kChangeValue;
    }
    const char *Name() const override
    {
        return "MoveFilter";
    }
};

struct MoveFilters : rocksdb::CompactionFilterFactory {
    std::unique_ptr<rocksdb::CompactionFilter>
    CreateCompactionFilter(const rocksdb::CompactionFilter::Context &) override
    {
        return current_mover ? std::make_unique<MoveFilter>() : nullptr;
    }
    const char *Name() const override
    {
        return "MoveFilters";
    }
};

std::string table_path(rocksdb_t *db, uint64_t number)
{
    char name[32];

    snprintf(name, sizeof(name), "/%06" PRIu64 ".sst", number);
    return db->rep->GetName() + name;
}

/* 0 if the version refers to no blob file. */
uint64_t blob_file_of(const rocksdb::KeyVersion &v)
{
    size_t at = 1;
    uint64_t number;

    return v.type == IN_BLOB && v.value[0] == 1 && take_varint(v.value, &at, &number) ? number : 0;
}

} // namespace

void rocks_files_prepare(rocksdb_options_t *o)
{
    o->rep.table_properties_collector_factories.push_back(std::make_shared<ReferenceCounters>());
    o->rep.compaction_filter_factory = std::make_shared<MoveFilters>();
    /* With a filter, the default is to rewrite every table each month. */
    o->rep.periodic_compaction_seconds = 0;
}

bool rocks_set_open_files(rocksdb_t *db, unsigned n)
{
    return db->rep->SetDBOptions({{"max_open_files", std::to_string(n)}}).ok();
}

void rocks_protect_filters(rocksdb_lru_cache_options_t *o, double share)
{
    o->rep.high_pri_pool_ratio = share;
}

void rocks_list_tables(rocksdb_t *db, rocks_table_fn *each, void *arg)
{
    std::vector<rocksdb::LiveFileMetaData> files;

    db->rep->GetLiveFilesMetaData(&files);
    for (const rocksdb::LiveFileMetaData &f : files) {
        const rocks_table t = {
            .number = f.file_number,
            .bytes = f.size,
            .last_sequence = f.largest_seqno,
            .level = (unsigned)f.level,
            .busy = f.being_compacted,
            .lo = f.smallestkey.data(),
            .hi = f.largestkey.data(),
            .lo_n = f.smallestkey.size(),
            .hi_n = f.largestkey.size(),
        };
        each(arg, &t);
    }
}

bool rocks_table_counts(rocksdb_t *db, uint64_t number, struct rocks_counts *ret)
{
    rocksdb::Options options;

    options.env = db->rep->GetEnv(); /* rocks_precheck.h */
    rocksdb::SstFileReader reader{options};
    if (!reader.Open(table_path(db, number)).ok())
        return false;
    const auto properties = reader.GetTableProperties();
    const auto found = properties->user_collected_properties.find(REFERENCES);
    const bool counted = found != properties->user_collected_properties.end();
    ret->deletions = properties->num_deletions;
    ret->references = counted ? strtoull(found->second.c_str(), nullptr, 10) : 0;
    return true;
}

void rocks_list_blob_files(rocksdb_t *db, rocks_blob_file_fn *each, void *arg)
{
    rocksdb::ColumnFamilyMetaData meta;

    db->rep->GetColumnFamilyMetaData(&meta);
    for (const rocksdb::BlobMetaData &b : meta.blob_files) {
        const rocks_blob_file f = {b.blob_file_number, b.total_blob_bytes, b.garbage_blob_bytes};
        each(arg, &f);
    }
}

bool rocks_list_versions(rocksdb_t *db, const char *key, size_t n, rocks_version_fn *each,
                         void *arg)
{
    const size_t most = 4096; /* a memtable has room for fewer blobs */
    const Slice name(key, n);
    std::vector<rocksdb::KeyVersion> versions;

    if (!rocksdb::GetAllKeyVersions(db->rep, name, name, most, &versions).ok())
        return false;
    for (const rocksdb::KeyVersion &v : versions)
        if (name == v.user_key)
            each(arg, v.sequence, blob_file_of(v));
    return true;
}

enum rocks_outcome rocks_compact(rocksdb_t *db, const uint64_t *tables, size_t n, unsigned level,
                                 struct rocks_mover *mover)
{
    rocksdb::CompactionOptions o;
    std::vector<std::string> paths;

    o.compression = rocksdb::kDisableCompressionOption; /* means: as the store's options say */
    o.output_file_size_limit = db->rep->GetOptions().target_file_size_base;
    for (size_t i = 0; i < n; i++)
        paths.push_back(table_path(db, tables[i]));
    current_mover = mover;
    const Status s = db->rep->CompactFiles(o, paths, (int)level);
    current_mover = nullptr;
    if (s.ok())
        return ROCKS_COMPACTED;
    return s.IsAborted() || s.IsInvalidArgument() ? ROCKS_CONFLICT : ROCKS_FAILED;
}
