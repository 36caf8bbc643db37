/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/state/rocks_files.h"

#include <cinttypes>
#include <random>
#include <rocksdb/compaction_filter.h>
#include <rocksdb/db.h>
#include <rocksdb/perf_context.h>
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

/* --- deletions in a table --------------------------------------------------------------------- */

/* A random sample of the table's deleted keys: each as its length, a varint, and its bytes. */
const char DELETED_KEYS[] = "raftfs.deleted-keys";
constexpr size_t SAMPLE_KEYS = 32;
constexpr uint64_t ROW_EXTRA_BYTES = 12; /* in a table: lengths, type and sequence number */

void append_sized(std::string *to, const std::string &key)
{
    size_t n = key.size();

    for (; n >= 0x80; n >>= 7)
        to->push_back((char)(n | 0x80));
    to->push_back((char)n);
    to->append(key);
}

struct DeletionSampler : rocksdb::TablePropertiesCollector {
    std::vector<std::string> sample;
    std::minstd_rand random; /* NOLINT(cert-msc32-c,cert-msc51-cpp): any sequence will do */
    uint64_t seen = 0;

    Status AddUserKey(const Slice &key, const Slice &, rocksdb::EntryType type,
                      rocksdb::SequenceNumber, uint64_t) override
    {
        if (type != rocksdb::kEntryDelete)
            return Status::OK();
        seen++;
        if (sample.size() < SAMPLE_KEYS)
            sample.push_back(key.ToString());
        else if (const uint64_t slot = random() % seen; slot < SAMPLE_KEYS)
            sample[slot] = key.ToString();
        return Status::OK();
    }
    Status Finish(rocksdb::UserCollectedProperties *properties) override
    {
        for (const std::string &key : sample)
            append_sized(&(*properties)[DELETED_KEYS], key);
        return Status::OK();
    }
    rocksdb::UserCollectedProperties GetReadableProperties() const override
    {
        return {};
    }
    const char *Name() const override
    {
        return "DeletionSampler";
    }
};

struct DeletionSamplers : rocksdb::TablePropertiesCollectorFactory {
    rocksdb::TablePropertiesCollector *CreateTablePropertiesCollector(Context) override
    {
        return new DeletionSampler;
    }
    const char *Name() const override
    {
        return "DeletionSamplers";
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

uint64_t stored_bytes(const rocksdb::KeyVersion &v)
{
    const uint64_t row = ROW_EXTRA_BYTES + v.user_key.size() + v.value.size();
    size_t at = 1;
    uint64_t file, offset, size;

    return blob_file_of(v) != 0 && take_varint(v.value, &at, &file) &&
                   take_varint(v.value, &at, &offset) && take_varint(v.value, &at, &size)
               ? row + size
               : row;
}

bool get_versions(rocksdb_t *db, const Slice &key, std::vector<rocksdb::KeyVersion> *ret)
{
    const size_t most = 4096; /* a memtable has room for fewer blobs */

    if (!rocksdb::GetAllKeyVersions(db->rep, key, key, most, ret).ok())
        return false;
    std::erase_if(*ret, [&](const rocksdb::KeyVersion &v) { return key != v.user_key; });
    return true;
}

/* Null if the file cannot be read. */
std::shared_ptr<const rocksdb::TableProperties> read_properties(rocksdb_t *db, uint64_t number)
{
    rocksdb::Options options;

    options.env = db->rep->GetEnv(); /* rocks_precheck.h */
    rocksdb::SstFileReader reader{options};
    return reader.Open(table_path(db, number)).ok() ? reader.GetTableProperties() : nullptr;
}

} // namespace

void rocks_files_prepare(rocksdb_options_t *o)
{
    o->rep.table_properties_collector_factories.push_back(std::make_shared<ReferenceCounters>());
    o->rep.table_properties_collector_factories.push_back(std::make_shared<DeletionSamplers>());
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
    const auto properties = read_properties(db, number);

    if (!properties)
        return false;
    const auto found = properties->user_collected_properties.find(REFERENCES);
    const bool counted = found != properties->user_collected_properties.end();
    ret->deletions = properties->num_deletions;
    ret->references = counted ? strtoull(found->second.c_str(), nullptr, 10) : 0;
    return true;
}

bool rocks_sample_deletions(rocksdb_t *db, uint64_t number, uint64_t last_sequence,
                            uint64_t *ret_bytes)
{
    const auto properties = read_properties(db, number);
    uint64_t keys = 0, bytes = 0, n;

    if (!properties || !properties->user_collected_properties.contains(DELETED_KEYS))
        return false;
    const std::string &sample = properties->user_collected_properties.at(DELETED_KEYS);
    for (size_t at = 0; take_varint(sample, &at, &n) && n <= sample.size() - at; at += n, keys++) {
        std::vector<rocksdb::KeyVersion> versions;
        bool is_deleted = false;

        if (!get_versions(db, Slice(sample.data() + at, n), &versions))
            return false;
        for (const rocksdb::KeyVersion &v : versions) {
            is_deleted |= v.type == DELETED && v.sequence <= last_sequence;
            bytes += is_deleted ? stored_bytes(v) : 0;
        }
    }
    if (keys > 0)
        *ret_bytes = bytes / keys;
    return keys > 0;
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
    std::vector<rocksdb::KeyVersion> versions;

    if (!get_versions(db, Slice(key, n), &versions))
        return false;
    for (const rocksdb::KeyVersion &v : versions)
        each(arg, v.sequence, blob_file_of(v));
    return true;
}

uint64_t rocks_deleted_keys_passed(void)
{
    return rocksdb::get_perf_context()->internal_delete_skipped_count;
}

enum rocks_outcome rocks_compact(rocksdb_t *db, const uint64_t *tables, size_t n, unsigned level,
                                 struct rocks_mover *mover)
{
    rocksdb::CompactionOptions o;
    std::vector<std::string> paths;

    o.compression = rocksdb::kDisableCompressionOption; /* means: as the store's options say */
    o.output_file_size_limit =
        level == 0 ? UINT64_MAX : db->rep->GetOptions().target_file_size_base;
    paths.reserve(n);
    for (size_t i = 0; i < n; i++)
        paths.push_back(table_path(db, tables[i]));
    current_mover = mover;
    const Status s = db->rep->CompactFiles(o, paths, (int)level);
    current_mover = nullptr;
    if (s.ok())
        return ROCKS_COMPACTED;
    return s.IsAborted() || s.IsInvalidArgument() ? ROCKS_CONFLICT : ROCKS_FAILED;
}
