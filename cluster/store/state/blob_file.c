/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Version 1 of the format, little endian:
 *
 *   header   u32 magic, u32 version, 22 bytes that are zero with our options
 *   records  u64 key length, u64 value length, 8 bytes more, u32 checksum of these three,
 *            u32 checksum of the next two, key, value
 *   footer   28 bytes, u32 checksum of them
 */
#include "cluster/store/state/blob_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/codec.h"

#define MAGIC        0x00248f37u
#define HEADER_BYTES 30
#define RECORD_BYTES 32
#define FOOTER_BYTES 32
#define CRCS_AT      24      /* in a record */
#define KEY_BYTES    KIB(16) /* more than any key of a store */
#define KEY_USUAL    224     /* read together with the lengths */

#define PREFETCH_BYTES      MIB(8)
#define PREFETCH_CALL_BYTES KIB(128) /* the kernel reads no more for one call than its read-ahead */

static int read_at(int fd, uint8_t *p, size_t n, uint64_t offset)
{
    return pread(fd, p, n, (off_t)offset) == (ssize_t)n ? 0 : -ERR_IO;
}

/* Reads the record at *offset into p, without its value, and moves *offset behind it. */
static int read_record(int fd, uint64_t *offset, uint64_t end, uint8_t *p, struct bytes *ret_key)
{
    uint64_t left = end - *offset;
    if (left < RECORD_BYTES)
        return -ERR_FORMAT;
    int err = read_at(fd, p, MIN(left, RECORD_BYTES + KEY_USUAL), *offset);
    if (err < 0)
        return err;
    uint64_t key_n = get_le64(p), value_n = get_le64(p + 8);
    left -= RECORD_BYTES;
    if (key_n > MIN(left, KEY_BYTES) || value_n == 0 || value_n > left - key_n)
        return -ERR_FORMAT;
    if (key_n > KEY_USUAL)
        err = read_at(fd, p, RECORD_BYTES + key_n, *offset);
    if (err < 0)
        return err;
    *offset += RECORD_BYTES + key_n + value_n;
    *ret_key = bytes_of(p + RECORD_BYTES, key_n);
    return 0;
}

/* Reading in sequence is much faster than a seek for each key, and another for each value that the
 * caller goes on to copy. Returns up to where the file is prefetched. */
static uint64_t prefetch(int fd, uint64_t from, uint64_t to)
{
    for (; from < to; from += PREFETCH_CALL_BYTES)
        (void)posix_fadvise(fd, (off_t)from, (off_t)PREFETCH_CALL_BYTES, POSIX_FADV_WILLNEED);
    return from;
}

int blob_file_keys(int fd, blob_key_fn *each, void *arg)
{
    uint8_t p[RECORD_BYTES + KEY_BYTES];
    struct stat st;
    if (fstat(fd, &st) < 0)
        return -ERR_IO;
    if (st.st_size < HEADER_BYTES + FOOTER_BYTES)
        return -ERR_FORMAT;
    int err = read_at(fd, p, HEADER_BYTES, 0);
    if (err == 0 && (get_le32(p) != MAGIC || get_le32(p + 4) != 1))
        err = -ERR_FORMAT;
    const uint64_t end = (uint64_t)st.st_size - FOOTER_BYTES;
    for (uint64_t offset = HEADER_BYTES, prefetched = 0; err == 0 && offset < end;) {
        struct bytes key;
        if (prefetched < offset + PREFETCH_BYTES / 2)
            prefetched = prefetch(fd, prefetched, MIN(offset + PREFETCH_BYTES, end));
        const uint64_t begin = offset;
        err = read_record(fd, &offset, end, p, &key);
        if (err == 0)
            err = each(arg, key, begin);
    }
    return err;
}

/* Converts a CRC32C to the form in which RocksDB stores it. */
static uint32_t masked(uint32_t crc)
{
    return (crc >> 15 | crc << 17) + 0xa282ead8u;
}

bool blob_file_is_sound_at(int fd, uint64_t offset)
{
    uint8_t head[RECORD_BYTES], p[KIB(64)];
    uint32_t crc = 0;
    if (read_at(fd, head, sizeof(head), offset) < 0 ||
        masked(crc32c(0, head, CRCS_AT)) != get_le32(head + CRCS_AT))
        return false;
    for (uint64_t done = 0, n, size = get_le64(head) + get_le64(head + 8); done < size; done += n) {
        n = MIN(size - done, sizeof(p));
        if (read_at(fd, p, n, offset + RECORD_BYTES + done) < 0)
            return false;
        crc = crc32c(crc, p, n);
    }
    return masked(crc) == get_le32(head + CRCS_AT + 4);
}

bool blob_file_has_sound_ends(int fd)
{
    uint8_t expected[HEADER_BYTES] = {0}, header[HEADER_BYTES], footer[FOOTER_BYTES];
    struct stat st;
    put_le32(expected, MAGIC);
    put_le32(expected + 4, 1);
    if (fstat(fd, &st) < 0 || read_at(fd, header, sizeof(header), 0) < 0 ||
        read_at(fd, footer, sizeof(footer), (uint64_t)st.st_size - FOOTER_BYTES) < 0)
        return false;
    return memcmp(header, expected, sizeof(header)) == 0 &&
           masked(crc32c(0, footer, FOOTER_BYTES - 4)) == get_le32(footer + FOOTER_BYTES - 4);
}

static int check_record(void *fd, struct bytes key, uint64_t offset)
{
    return blob_file_is_sound_at(*(int *)fd, offset) ? 0 : -ERR_CORRUPT;
}

bool blob_file_is_sound(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    const bool is_sound =
        blob_file_has_sound_ends(fd) && blob_file_keys(fd, check_record, &fd) == 0;
    close(fd);
    return is_sound;
}
