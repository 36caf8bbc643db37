/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/backup/sections.h"

#include <sys/mman.h>
#include <unistd.h>
#include <zstd.h>

int memory_file(struct bytes contents)
{
    int fd = (int)T_COUNT(memfd_create("backup", MFD_CLOEXEC));
    assert_int_equal(pwrite(fd, contents.p, contents.n, 0), contents.n);
    return fd;
}

void append_head(struct enc *file, const struct backup_head *head)
{
    int fd = memory_file(bytes_str(""));
    struct stream_writer *w = writer_create(fd, head);
    const size_t n = writer_bytes(w);
    assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
    assert_int_equal(read(fd, enc_room(file, n), n), n);
    writer_destroy(w);
    close(fd);
}

void append_row(struct enc *rows, const struct moment_row *row)
{
    enc_u16(rows, (uint16_t)row->key.n);
    enc_raw(rows, row->key.p, row->key.n);
    enc_u64(rows, row->version);
    if (row->source.n > 0) {
        enc_u32(rows, COPY);
        enc_u8(rows, 0);
        enc_raw(rows, row->source.p, row->source.n);
    } else if (row->value.p) {
        enc_bytes(rows, row->value);
    } else {
        enc_u32(rows, row->is_lost ? LOST : LEFT_OUT);
    }
}

void append_section(struct enc *file, uint64_t id, struct section header, struct bytes contents)
{
    g_autofree uint8_t *packed = header.packed ? g_malloc(contents.n) : NULL;
    const size_t n =
        packed ? ZSTD_compress(packed, contents.n, contents.p, contents.n, 1) : contents.n;
    header.packed = n < contents.n;
    const struct bytes stored = header.packed ? bytes_of(packed, n) : contents;
    header.bytes = (uint32_t)contents.n;
    header.stored = (uint32_t)stored.n;
    header.crc = section_crc(id, stored);
    section_encode(&header, enc_room(file, SECTION_HEAD));
    enc_raw(file, stored.p, stored.n);
}

void append_end(struct enc *file, uint64_t id, uint32_t number, struct backup_totals totals)
{
    uint8_t end[END_BYTES];
    put_le64(end, totals.rows);
    put_le64(end + 8, totals.values);
    put_le64(end + 16, totals.bytes);
    append_section(file, id, (struct section){.kind = totals.lost ? 'G' : 'E', .number = number},
                   bytes_of(end, sizeof(end)));
}
