/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/backup/sections.h"

#include <string.h>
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
    struct stream_writer *w = writer_create(fd, head, NULL);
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

void rewrite_section(struct enc *file, size_t at, uint64_t id, struct section header)
{
    header.crc = section_crc(id, bytes_of(file->p + at + SECTION_HEAD, header.stored));
    section_encode(&header, file->p + at);
}

static struct cipher *append_encrypted_head(struct enc *file, const uint8_t *plain,
                                            const struct backup_key *key)
{
    struct unpacker u = {0};
    struct enc head CLEANUP(enc_finish) = {0};
    uint8_t room[KIB(1)], tag[CIPHER_TAG_BYTES];
    struct section f;
    struct bytes fields;
    assert_true(section_decode(plain, &f) && f.bytes <= sizeof(room));
    assert_int_equal(
        section_unpack(&u, NULL, &f, bytes_of(plain + SECTION_HEAD, f.stored), room, &fields),
        UNPACKED);
    unpacker_finish(&u);
    enc_raw(&head, fields.p, fields.n);
    put_le32(head.p + strlen(STREAM_MAGIC), STREAM_FORMAT_ENCRYPTED);
    enc_u32(&head, key->id);
    struct cipher *c = cipher_create_fresh(key, STREAM_PURPOSE, enc_room(&head, CIPHER_SALT_BYTES));
    cipher_seal(c, 0, enc_view(&head), BYTES_NONE, tag);
    enc_raw(&head, tag, sizeof(tag));
    append_section(file, 0, (struct section){.kind = 'H'}, enc_view(&head));
    return c;
}

void encrypt_file(struct enc *file, uint64_t id, const struct backup_key *key)
{
    struct enc plain CLEANUP(enc_finish) = *file;
    *file = (struct enc){0};
    struct cipher *c CLEANUP(cipher_destroy) = append_encrypted_head(file, plain.p, key);
    for (size_t from = SECTION_HEAD + get_le32(plain.p + 4); from < plain.n;) {
        struct section f;
        assert_true(section_decode(plain.p + from, &f));
        const struct bytes contents = bytes_of(plain.p + from + SECTION_HEAD, f.stored);
        const size_t at = file->n;
        f.encrypted = true;
        f.stored += CIPHER_TAG_BYTES;
        uint8_t *p = enc_room(file, SECTION_HEAD + f.stored);
        section_encode(&f, p);
        cipher_seal(c, f.number, bytes_of(p, SECTION_FIELDS), contents, p + SECTION_HEAD);
        rewrite_section(file, at, id, f);
        from += SECTION_HEAD + contents.n;
    }
}
