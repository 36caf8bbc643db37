/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/container.h"

#include <glib.h>
#include <string.h>

#define AT(offset, text) offset, sizeof(text) - 1, text

static const struct signature {
    size_t offset, n;
    const char *bytes;
    bool weak; /* a text could begin like this */
    struct container container;
} signatures[] = {
    {AT(0, "PAR1\x15"), false, {"a Parquet file", ".parquet", true}},
    {AT(0, "PAR1"), true, {"a Parquet file", ".parquet", true}},
    {AT(0, "PARE"), true, {"a Parquet file", ".parquet", true}}, /* encrypted */
    {AT(0, "ORC"), true, {"an ORC file", ".orc", true}},
    {AT(0, "ARROW1\0\0"), false, {"an Arrow file", ".arrow", true}},
    {AT(0, "ARROW1"), true, {"an Arrow file", ".arrow", true}},
    {AT(0, "\xff\xff\xff\xff"), true, {"an Arrow stream", ".arrows", true}},
    {AT(0, "FEA1"), true, {"a Feather file", ".feather", true}},
    {AT(0, "Obj\x01"), false, {"an Avro file", ".avro", true}},
    {AT(0, "SEQ\x06"), false, {"a Hadoop sequence file", ".seq", false}},
    {AT(0, "SQLite format 3\0"), false, {"an SQLite database", ".sqlite", false}},
    {AT(8, "DUCK@\0\0\0"), false, {"a DuckDB database", ".duckdb", false}},
    {AT(8, "DUCK"), true, {"a DuckDB database", ".duckdb", false}},
    {AT(0, "PGDMP\x01"), false, {"a PostgreSQL dump", ".dump", false}},
    {AT(0, "\x89HDF\r\n"), false, {"an HDF5 file", ".h5", false}},
    {AT(0, "\x93NUMPY"), false, {"a NumPy file", ".npy", false}},
    {AT(0, "\xd0\xcf\x11\xe0\xa1\xb1"), false, {"an Excel or Word file", ".xls", false}},
    {AT(0, "LPKSHHRH"), true, {"a systemd journal", ".journal", false}},
    {AT(0, "PK\x03\x04"), false, {"a zip file", ".zip", false}},
    {AT(0, "PK\x05\x06"), false, {"a zip file", ".zip", false}}, /* without members */
    {AT(0, "7z\xbc\xaf\x27\x1c"), false, {"a 7z file", ".7z", false}},
    {AT(0, "Rar!\x1a\x07"), false, {"a RAR file", ".rar", false}},
    {AT(0, "!<arch>\n"), false, {"an ar archive", ".a", false}},
    {AT(0, "\xc7\x71"), true, {"a cpio archive", ".cpio", false}},
    {AT(0, "LZIP\x01"), false, {"an lzip file", ".lz", false}},
    {AT(0, "\x89LZO\0"), false, {"an lzop file", ".lzo", false}},
    {AT(0, "\x1f\x9d\x90"), false, {"a compress file", ".Z", false}},
    {AT(0, "\xff\x06\0\0sNaPpY"), false, {"a Snappy file", ".sz", false}},
};

/* Text may have NULs (format: nul) or control characters (Hive's separator), but hardly both. */
static bool is_binary(struct bytes head)
{
    bool control = false;
    for (size_t i = 0; i < head.n; i++)
        control |= head.p[i] && head.p[i] < ' ' && !g_ascii_isspace(head.p[i]);
    return control && memchr(head.p, '\0', head.n);
}

static bool has_suffix(struct bytes path, const char *suffix)
{
    size_t n = strlen(suffix);
    return path.n > n && memcmp(path.p + path.n - n, suffix, n) == 0;
}

/* Not all variants have a signature, but all have a checksum in octal. */
static bool is_tar(struct bytes head)
{
    enum { SUM_AT = 148, SUM_BYTES = 8 };
    char stored[SUM_BYTES + 1] = {0};
    uint64_t sum = 0;
    if (head.n < CONTAINER_HEAD || head.p[CONTAINER_HEAD - 1])
        return false;
    for (size_t i = 0; i < CONTAINER_HEAD; i++)
        sum += i >= SUM_AT && i < SUM_AT + SUM_BYTES ? ' ' : head.p[i];
    memcpy(stored, head.p + SUM_AT, SUM_BYTES);
    return g_ascii_strtoull(stored, NULL, 8) == sum;
}

/* A header of digits, and a name that ends with a NUL. */
static bool is_ascii_cpio(struct bytes head)
{
    enum { DIGITS = 76 };
    size_t n = 0;
    while (n < head.n && g_ascii_isxdigit(head.p[n]))
        n++;
    return n >= DIGITS && memcmp(head.p, "07070", 5) == 0 && memchr(head.p, '\0', head.n);
}

const struct container *container_detect(struct bytes path, struct bytes head)
{
    static const struct container tar = {"a tar archive", ".tar", false};
    static const struct container cpio = {"a cpio archive", ".cpio", false};
    head.n = MIN(head.n, CONTAINER_HEAD);
    if (is_tar(head))
        return &tar;
    for (const struct signature *s = signatures; s < signatures + ARRAY_LEN(signatures); s++)
        if (head.n >= s->offset + s->n && memcmp(head.p + s->offset, s->bytes, s->n) == 0 &&
            (!s->weak || is_binary(head) || has_suffix(path, s->container.suffix)))
            return &s->container;
    return is_ascii_cpio(head) ? &cpio : NULL;
}
