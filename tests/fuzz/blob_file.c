/* SPDX-License-Identifier: Apache-2.0 */
/* A blob file of RocksDB, whose keys the collector lists. */
#include "cluster/store/state/blob_file.h"
#include <fcntl.h>
#include <unistd.h>
#include "tests/fuzz/fuzz.h"

static int add_key(void *sum, struct bytes key, uint64_t offset)
{
    *(size_t *)sum += key.n;
    g_free(g_memdup2(key.p, key.n));
    return 0;
}

void fuzz_one(struct bytes in)
{
    g_autofree char *path = g_build_filename(fuzz_dir(), "blob", NULL);
    size_t sum = 0;

    fuzz_write(path, in);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ASSERT(fd >= 0);
    ASSERT(blob_file_keys(fd, add_key, &sum) != -ERR_IO); /* it never reads beyond the end */
    ASSERT(sum <= in.n);
    close(fd);
    (void)unlink(path);
}

/* One record, with a short key or a long one. */
void fuzz_seeds(void)
{
    enum { HEADER = 30, RECORD = 32, VALUE = 10, FOOTER = 32, LONG = 300 };
    uint8_t p[HEADER + RECORD + LONG + VALUE + FOOTER] = {0x37, 0x8f, 0x24, 0, 1};

    for (size_t key = 3; key <= LONG; key *= 100) {
        put_le64(p + HEADER, key);
        put_le64(p + HEADER + 8, VALUE);
        fuzz_seed(bytes_of(p, HEADER + RECORD + key + VALUE + FOOTER));
    }
}
