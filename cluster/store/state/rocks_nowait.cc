/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/state/rocks_nowait.h"

#include <atomic>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <linux/magic.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>
#include "cluster/store/state/rocks_internals.h"
#include "cluster/store/state/rocks_precheck.h"

namespace
{

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

/* RocksDB holds its lock for the first reads of a file, too: header and footer of a blob file;
 * footer, properties, index and filter of a table. */
constexpr int BLOB_OPENING_READS = 2, TABLE_OPENING_READS = 6;

thread_local bool no_wait, refused;
std::atomic<unsigned> n_opening; /* threads that wait for the disk while they open a file */

class Opening
{
  public:
    explicit Opening(bool counts = true) : step(counts)
    {
        if (step)
            n_opening++;
    }
    ~Opening()
    {
        if (step)
            n_opening--;
    }

  private:
    const bool step;
};

IOStatus refuse()
{
    refused = true;
    return IOStatus::IOError("not in the page cache");
}

/* rocks_error tells errors apart by the system's text. */
IOStatus failure(const char *what, const std::string &path, int no)
{
    const std::string where = what + path;
    return no == ENOENT ? IOStatus::PathNotFound(where, strerror(no))
                        : IOStatus::IOError(where, strerror(no));
}

/* In place of RocksDB's own class, which does not tell its descriptor. */
class File final : public rocksdb::FSRandomAccessFile
{
  public:
    File(int opened, const std::string &name)
        : fd(opened), path(name),
          opening_reads(name.ends_with(".blob") ? BLOB_OPENING_READS : TABLE_OPENING_READS)
    {
    }
    ~File() override
    {
        close(fd);
    }

    IOStatus Read(uint64_t offset, size_t n, const IOOptions &, rocksdb::Slice *result,
                  char *scratch, IODebugContext *) const override
    {
        *result = rocksdb::Slice(scratch, 0);
        if (!no_wait)
            return read_waiting(offset, n, result, scratch);
        const struct iovec to = {scratch, n};
        const ssize_t got = preadv2(fd, &to, 1, (off_t)offset, RWF_NOWAIT);
        if (got < 0 && errno == EOPNOTSUPP && is_in_memory())
            return read_waiting(offset, n, result, scratch);
        if (got != (ssize_t)n) /* also a real error: the read that waits reports it */
            return refuse();
        *result = rocksdb::Slice(scratch, n);
        return IOStatus::OK();
    }

    IOStatus Prefetch(uint64_t offset, size_t n, const IOOptions &, IODebugContext *) override
    {
        const Opening opening(!no_wait && opening_reads > 0);
        if (!no_wait)
            readahead(fd, (off64_t)offset, n); /* a hint */
        return IOStatus::OK();
    }

    void Hint(AccessPattern pattern) override
    {
        if (pattern == kRandom || pattern == kNormal)
            posix_fadvise(fd, 0, 0, pattern == kRandom ? POSIX_FADV_RANDOM : POSIX_FADV_NORMAL);
    }

  private:
    bool is_in_memory() const
    {
        struct statfs fs;
        return fstatfs(fd, &fs) == 0 && fs.f_type == TMPFS_MAGIC;
    }

    IOStatus read_waiting(uint64_t offset, size_t n, rocksdb::Slice *result, char *scratch) const
    {
        const Opening opening(opening_reads > 0 && opening_reads-- > 0);
        size_t done = 0;
        while (done < n) {
            const ssize_t got = pread(fd, scratch + done, n - done, (off_t)(offset + done));
            if (got == 0)
                break;
            if (got < 0 && errno != EINTR)
                return failure("read ", path, errno);
            done += got < 0 ? 0 : (size_t)got;
        }
        *result = rocksdb::Slice(scratch, done);
        return IOStatus::OK();
    }

    const int fd;
    const std::string path;
    mutable std::atomic<int> opening_reads; /* so many are still to come */
};

class Files final : public rocksdb::FileSystemWrapper
{
  public:
    Files(rocks_barrier_fn *fn, void *arg)
        : FileSystemWrapper(rocksdb::FileSystem::Default()), barrier(fn), barrier_arg(arg)
    {
    }

    const char *Name() const override
    {
        return "NoWaitFileSystem";
    }

    /* The first step in opening a blob file. */
    IOStatus GetFileSize(const std::string &path, const IOOptions &options, uint64_t *ret,
                         IODebugContext *debug) override
    {
        if (no_wait)
            return refuse();
        const Opening opening;
        return target()->GetFileSize(path, options, ret, debug);
    }

    IOStatus NewSequentialFile(const std::string &path, const rocksdb::FileOptions &options,
                               std::unique_ptr<rocksdb::FSSequentialFile> *ret,
                               IODebugContext *debug) override
    {
        const std::string_view name = std::string_view(path).substr(path.rfind('/') + 1);
        if (name.starts_with("MANIFEST-") && !rocks_precheck_manifest(path.c_str()))
            return IOStatus::Corruption(path, "damaged record");
        return target()->NewSequentialFile(path, options, ret, debug);
    }

    IOStatus NewRandomAccessFile(const std::string &path, const rocksdb::FileOptions &,
                                 std::unique_ptr<rocksdb::FSRandomAccessFile> *ret,
                                 IODebugContext *) override
    {
        if (no_wait)
            return refuse();
        const Opening opening;
        const int fd = TEMP_FAILURE_RETRY(open(path.c_str(), O_RDONLY | O_CLOEXEC));
        if (fd < 0)
            return failure("open ", path, errno);
        if (const char *part = path.ends_with(".sst") ? rocks_precheck_table(fd) : nullptr) {
            close(fd);
            return IOStatus::Corruption(path, std::string("damaged ") + part);
        }
        *ret = std::make_unique<File>(fd, path);
        return IOStatus::OK();
    }

    /* RocksDB also flushes unasked, and a listener could not fail that. */
    IOStatus NewWritableFile(const std::string &path, const rocksdb::FileOptions &options,
                             std::unique_ptr<rocksdb::FSWritableFile> *ret,
                             IODebugContext *debug) override
    {
        const int no = barrier && path.ends_with(".sst") ? barrier(barrier_arg) : 0;
        if (no != 0)
            return failure("sync the page files before ", path, no);
        return target()->NewWritableFile(path, options, ret, debug);
    }

  private:
    rocks_barrier_fn *const barrier;
    void *const barrier_arg;
};

} // namespace

rocksdb_env_t *rocks_nowait_env_create(rocks_barrier_fn *barrier, void *arg)
{
    const auto files = std::make_shared<Files>(barrier, arg);
    return new rocksdb_env_t{rocksdb::NewCompositeEnv(files).release(), false};
}

void rocks_nowait_begin(void)
{
    no_wait = true;
    refused = false;
}

bool rocks_nowait_end(void)
{
    no_wait = false;
    return refused;
}

bool rocks_nowait_contended(void)
{
    return no_wait && n_opening > 0;
}
