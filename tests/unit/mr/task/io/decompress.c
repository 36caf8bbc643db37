/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/t.h"
#include "mr/task/io/decompress.h"

#include <isa-l/crc.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* --- made by the usual tools ------------------------------------------------------------------ */

static const struct {
    enum compression compression;
    const char *name, *tool, *end; /* the tool packs its stdin */
} formats[] = {
    {COMPRESSION_GZ, "gzip", "gzip -c", ".gz"},     {COMPRESSION_ZST, "zstd", "zstd -qc", ".zst"},
    {COMPRESSION_BZ2, "bzip2", "bzip2 -c", ".bz2"}, {COMPRESSION_XZ, "xz", "xz -c", ".xz"},
    {COMPRESSION_LZ4, "lz4", "lz4 -qc", ".lz4"},
};

static GByteArray *output_of(const char *command)
{
    GByteArray *b = g_byte_array_new();
    uint8_t p[4096];
    size_t n;
    FILE *f = popen(command, "re");
    assert_non_null(f);
    while ((n = fread(p, 1, sizeof p, f)) > 0)
        g_byte_array_append(b, p, (guint)n);
    assert_int_equal(pclose(f), 0);
    return b;
}

static GByteArray *packed(unsigned i, const char *text_command)
{
    char *command = g_strdup_printf("%s | %s", text_command, formats[i].tool);
    GByteArray *b = output_of(command);
    g_free(command);
    return b;
}

/* --- decompressing -------------------------------------------------------------------------------- */

struct source {
    const GByteArray *from;
    guint at, step;
    guint cut; /* no piece goes across this offset */
};

static int next(void *ctx, struct bytes *ret)
{
    struct source *s = ctx;
    guint n = MIN(s->step, (s->at < s->cut ? s->cut : s->from->len) - s->at);
    *ret = bytes_of(s->from->data + s->at, n);
    s->at += n;
    return n > 0;
}

static int decompress_source(unsigned i, struct source s, guint out, bool part, GByteArray *text,
                             struct errmsg *msg)
{
    struct decompress_source source = {formats[i].compression, "/logs/a", part, false, next, &s};
    struct decompressor *u = decompressor_create(&source);
    uint8_t *p = g_malloc(out);
    size_t n;
    int rc;
    while ((rc = decompressor_read(u, p, out, &n, msg)) > 0) {
        assert_in_range(n, 1, out);
        g_byte_array_append(text, p, (guint)n);
    }
    decompressor_destroy(u);
    g_free(p);
    return rc;
}

/* Gives it `in` bytes at a time and takes `out`. */
static int unpack(unsigned i, const GByteArray *from, guint in, guint out, bool part,
                  GByteArray *text, struct errmsg *msg)
{
    return decompress_source(i, (struct source){.from = from, .step = in}, out, part, text, msg);
}

static void expect(unsigned i, const GByteArray *from, guint in, guint out, const GByteArray *want)
{
    struct errmsg msg = {0};
    GByteArray *text = g_byte_array_new();
    T_OK_MSG(unpack(i, from, in, out, false, text, &msg), &msg);
    assert_int_equal(text->len, want->len);
    assert_memory_equal(text->data, want->data, want->len);
    g_byte_array_unref(text);
}

static void expect_error(unsigned i, const GByteArray *from, enum err err, const char *why)
{
    struct errmsg msg = {0};
    GByteArray *text = g_byte_array_new();
    T_ERR(err, unpack(i, from, 1000, 1000, false, text, &msg));
    T_CONTAINS(msg.text, "/logs/a");
    T_CONTAINS(msg.text, why);
    g_byte_array_unref(text);
}

TEST(each_format_is_decompressed_whatever_the_size_of_its_pieces)
{
    GByteArray *want = output_of("seq 30000");
    for (unsigned i = 0; i < ARRAY_LEN(formats); i++) {
        GByteArray *b = packed(i, "seq 30000");
        expect(i, b, MIB(1), MIB(1), want);
        expect(i, b, 1, MIB(1), want);
        expect(i, b, MIB(1), 1, want);
        expect(i, b, 7, 13, want);
        expect(i, b, b->len, want->len, want);
        g_byte_array_unref(b);
    }
    g_byte_array_unref(want);
}

TEST(concatenated_members_are_one_stream)
{
    GByteArray *want = output_of("seq 9; seq 20000; seq 5");
    for (unsigned i = 0; i < ARRAY_LEN(formats); i++) {
        GByteArray *b = packed(i, "seq 9");
        static const char *const more[] = {"seq 20000", "true", "seq 5"};
        for (unsigned k = 0; k < ARRAY_LEN(more); k++) {
            GByteArray *m = packed(i, more[k]);
            g_byte_array_append(b, m->data, m->len);
            g_byte_array_unref(m);
        }
        expect(i, b, MIB(1), MIB(1), want);
        expect(i, b, 1, 3, want);
        g_byte_array_unref(b);
    }
    g_byte_array_unref(want);
}

TEST(a_file_that_ends_anywhere_too_early_is_an_error)
{
    for (unsigned i = 0; i < ARRAY_LEN(formats); i++) {
        GByteArray *b = packed(i, "seq 100"), *text = g_byte_array_new();
        struct errmsg msg;
        while (b->len > 1) {
            g_byte_array_set_size(b, b->len - 1);
            expect_error(i, b, ERR_CORRUPT, "is truncated");
            T_OK_MSG(unpack(i, b, 1000, 1000, true, text, &msg), &msg);
        }
        g_byte_array_unref(b);
        g_byte_array_unref(text);
    }
}

TEST(a_file_that_is_something_else_is_an_error)
{
    GByteArray *text = output_of("seq 100");
    for (unsigned i = 0; i < ARRAY_LEN(formats); i++) {
        char *why = g_strdup_printf("is not in %s format", formats[i].name);
        expect_error(i, text, ERR_FORMAT, why);
        GByteArray *b = packed(i, "seq 100");
        g_byte_array_append(b, text->data, text->len);
        expect_error(i, b, ERR_CORRUPT, "");
        g_byte_array_unref(b);
        g_free(why);
    }
    g_byte_array_unref(text);
}

TEST(a_few_bytes_behind_a_gzip_member_are_no_missing_part)
{
    GByteArray *b = packed(0, "seq 100");
    g_byte_array_append(b, (const uint8_t *)"junk", 4);
    expect_error(0, b, ERR_CORRUPT, "trailing data");
    g_byte_array_unref(b);
}

/* Also where the text still looks right: checksums are compared. */
TEST(a_changed_byte_of_the_data_is_an_error)
{
    for (unsigned i = 0; i < ARRAY_LEN(formats); i++) {
        /* No format makes this smaller, so all store it, and a changed byte changes only the text. */
        GByteArray *b = packed(i, "seq 99 | openssl enc -aes-128-ctr -K 1 -iv 1 2>&-");
        b->data[b->len / 2] ^= 1;
        expect_error(i, b, ERR_CORRUPT, "is damaged");
        g_byte_array_unref(b);
    }
}

/* Some bytes may have any value, such as the time in a gzip header. */
TEST(damage_anywhere_gives_an_error_or_the_whole_contents)
{
    struct rng r = t_rng();
    GByteArray *want = output_of("seq 2000");
    for (unsigned i = 0; i < ARRAY_LEN(formats); i++) {
        GByteArray *b = packed(i, "seq 2000"), *text = g_byte_array_new();
        for (int round = 0; round < 300; round++) {
            struct errmsg msg;
            guint at = (guint)rng_below(&r, round % 2 ? b->len : 40);
            uint8_t was = b->data[at];
            b->data[at] ^= (uint8_t)(1 + rng_below(&r, 255));
            g_byte_array_set_size(text, 0);
            if (unpack(i, b, 1000, 1000, false, text, &msg) == 0) {
                assert_int_equal(text->len, want->len);
                assert_memory_equal(text->data, want->data, want->len);
            }
            b->data[at] = was;
        }
        g_byte_array_unref(b);
        g_byte_array_unref(text);
    }
    g_byte_array_unref(want);
}

TEST(a_window_that_is_too_large_is_refused_and_that_of_the_best_levels_is_not)
{
    GByteArray *want = output_of("seq 10");
    GByteArray *xz = output_of("seq 10 | xz -c9"), *zst = output_of("seq 10 | zstd -qc --long=27");
    expect(3, xz, 1000, 1000, want);
    expect(1, zst, 1000, 1000, want);
    g_byte_array_unref(xz);
    g_byte_array_unref(zst);
    xz = output_of("seq 10 | xz -c --lzma2=dict=512MiB");
    zst = output_of("seq 10 | zstd -qc --long=30");
    expect_error(3, xz, ERR_TOO_BIG, "memory");
    expect_error(1, zst, ERR_TOO_BIG, "memory");
    g_byte_array_unref(xz);
    g_byte_array_unref(zst);
    g_byte_array_unref(want);
}

/* As bgzip writes it: an extra field tells the size, here nothing of use. */
static GByteArray *bgzip(const char *text_command)
{
    GByteArray *b = packed(0, text_command), *with = g_byte_array_new();
    b->data[3] |= 4;
    g_byte_array_append(with, b->data, 10);
    g_byte_array_append(with, (const uint8_t *)"\x06\0BC\x02\0xx", 8);
    g_byte_array_append(with, b->data + 10, b->len - 10);
    g_byte_array_unref(b);
    return with;
}

TEST(members_that_were_made_for_several_processors_are_found)
{
    GByteArray *want = output_of("seq 5000; seq 5000; seq 5000");
    for (unsigned i = 0; i < 3; i++) {
        GByteArray *one = i == 0   ? bgzip("seq 5000")
                          : i == 1 ? output_of("seq 5000 | pzstd -qc")
                                   : packed(i, "seq 5000");
        GByteArray *all = g_byte_array_new();
        for (unsigned k = 0; k < 3; k++)
            g_byte_array_append(all, one->data, one->len);
        for (unsigned k = 0; k < 3; k++) {
            struct bytes rest = bytes_of(all->data + one->len * k + 1, all->len - one->len * k - 1);
            assert_int_equal(compression_find_member(formats[i].compression, rest),
                             k < 2 ? one->len - 1 : rest.n);
        }
        assert_int_equal(
            compression_find_member(formats[i].compression, bytes_of(all->data, all->len)), 0);
        expect(i, all, 1000, 1000, want);
        g_byte_array_unref(one);
        g_byte_array_unref(all);
    }
    g_byte_array_unref(want);
}

/* --- compared with the format's own tool ------------------------------------------------------ */

/* What the tool decompresses without an error or a warning; else NULL. */
static GByteArray *tool_output(unsigned i, const GByteArray *from)
{
    static const char *dir;
    if (!dir)
        dir = t_tmpdir();
    g_autofree char *in = g_build_filename(dir, "in", NULL);
    g_autofree char *out = g_build_filename(dir, "out", NULL);
    g_autofree char *command =
        g_strdup_printf("%s -dc <%s 2>&1 >%s || echo failed", formats[i].name, in, out);
    char *contents;
    gsize n;
    t_write_file(in, from->data, from->len);
    g_autoptr(GByteArray) complaint = output_of(command);
    assert_true(g_file_get_contents(out, &contents, &n, NULL));
    g_autoptr(GByteArray) result = g_byte_array_new_take((uint8_t *)contents, n);
    return complaint->len ? NULL : TAKE(result);
}

/* want NULL: it must be refused. */
static void expect_source(unsigned i, struct source s, guint out, const GByteArray *want,
                          const char *what)
{
    struct errmsg msg = {0};
    g_autoptr(GByteArray) got = g_byte_array_new();
    int rc = decompress_source(i, s, out, false, got, &msg);
    bool same =
        want && rc == 0 && bytes_eq(bytes_of(got->data, got->len), bytes_of(want->data, want->len));
    if (want ? !same : rc == 0)
        fail_msg("%s %s `%s`; with its first %u bytes, cut at %u, in pieces of %u, we say: %s",
                 formats[i].name, want ? "accepts" : "refuses", what, s.from->len, s.cut, s.step,
                 rc < 0 ? msg.text
                 : want ? "other contents"
                        : "fine");
}

static void expect_at_every_cut(unsigned i, const GByteArray *b, const GByteArray *want,
                                const char *what)
{
    for (guint cut = 0; cut < b->len; cut++)
        expect_source(i, (struct source){.from = b, .step = b->len, .cut = cut}, 4096, want, what);
    for (guint step = 1; step <= 9; step++)
        expect_source(i, (struct source){.from = b, .step = step}, step, want, what);
}

/* `z N [OPTION]` compresses `seq N`. Windows are small, because each cut allocates one. */
static GByteArray *sample(unsigned i, const char *script)
{
    static const char *const small_window[] = {"", "--zstd=wlog=12", "-1", "-0", "-B4"};
    g_autofree char *command =
        g_strdup_printf("z() { seq $1 | %s %s $2; }; zeros() { head -c $1 /dev/zero; }; "
                        "skip() { printf 'P*M\\030\\3\\0\\0\\0abc'; }; %s",
                        formats[i].tool, small_window[i], script);
    return output_of(command);
}

static void compare_with_tool(unsigned i, const char *script)
{
    g_autoptr(GByteArray) b = sample(i, script);
    g_autoptr(GByteArray) want = tool_output(i, b);
    /* bzip2 succeeds, but warns of padding as of any other trailing data. */
    if (formats[i].compression == COMPRESSION_BZ2 &&
        g_regex_match_simple("^z 9; zeros \\d+$", script, 0, 0))
        want = output_of("seq 9");
    expect_at_every_cut(i, b, want, script);
}

TEST(each_format_agrees_with_its_tool_wherever_the_input_is_cut)
{
    static const char *const scripts[] = {
        "true",
        "z 0",
        "z 200",
        "z 9; z 0; z 0; z 150; z 1",
        "z 9; zeros 1",
        "z 9; zeros 4",
        "z 9; zeros 30",
        "z 9; zeros 8; z 5",
        "zeros 8",
        "zeros 8; z 9",
        "z 9; echo extra",
        "z 9; zeros 8; echo extra",
        "skip",
        "skip; z 9; skip; skip; z 5; skip",
    };
    for (unsigned i = 0; i < ARRAY_LEN(formats); i++)
        for (unsigned k = 0; k < ARRAY_LEN(scripts); k++)
            compare_with_tool(i, scripts[k]);
}

TEST(the_options_of_each_tool_make_files_that_can_be_cut_anywhere)
{
    static const char *const scripts[] = {
        "z 300 -1; z 300 -9; z 9 --rsyncable",
        "z 99 --no-check; z 99 --fast; seq 99 | pzstd -qc; z 99 --stream-size=288",
        "z 99 -1; z 99 -9",
        ("z 9 '-0 -Cnone'; z 9 '-0 -Csha256'; z 99 '-0 -T2 --block-size=99'; z 9 '--x86 "
         "--lzma2=preset=0'"),
        /* lz4 1.10 reads no legacy frame behind an ordinary one. */
        "z 99 -l; z 0 -l; z 9 -l; skip; z 9; z 99 -BX; z 99 --no-frame-crc; z 99 '-BD -B32'",
    };
    for (unsigned i = 0; i < ARRAY_LEN(formats); i++) {
        g_autoptr(GByteArray) b = sample(i, scripts[i]);
        g_autoptr(GByteArray) want = tool_output(i, b);
        assert_non_null(want);
        expect_at_every_cut(i, b, want, scripts[i]);
    }
}

/* A gzip member with the optional header fields that `flags` names (RFC 1952). */
static void add_gzip_member(GByteArray *to, const GByteArray *plain, uint8_t flags)
{
    const guint start = to->len, fixed = 10;
    g_byte_array_append(to, plain->data, fixed);
    to->data[start + 3] = flags;
    if (flags & 4)
        g_byte_array_append(to, (const uint8_t *)"\x06\0BC\x02\0xx", 8);
    if (flags & 8)
        g_byte_array_append(to, (const uint8_t *)"name", 5);
    if (flags & 16)
        g_byte_array_append(to, (const uint8_t *)"comment", 8);
    if (flags & 2) {
        uint32_t crc = crc32_gzip_refl(0, to->data + start, to->len - start);
        g_byte_array_append(to, (const uint8_t[]){(uint8_t)crc, (uint8_t)(crc >> 8)}, 2);
    }
    g_byte_array_append(to, plain->data + fixed, plain->len - fixed);
}

TEST(a_gzip_header_with_any_fields_can_be_cut_anywhere)
{
    g_autoptr(GByteArray) plain = packed(0, "seq 3");
    g_autoptr(GByteArray) b = g_byte_array_new();
    for (uint8_t flags = 0; flags < 32; flags++)
        add_gzip_member(b, plain, flags);
    g_autoptr(GByteArray) want = tool_output(0, b);
    assert_non_null(want);
    expect_at_every_cut(0, b, want, "members with all header fields");
}

/* It has no checksum and no end mark, and its blocks have 8 MiB. */
TEST(the_legacy_format_of_lz4_is_read_block_by_block)
{
    g_autoptr(GByteArray) want = output_of("yes abcdefg | head -c 9000000");
    g_autoptr(GByteArray) b = output_of("yes abcdefg | head -c 9000000 | lz4 -qcl");
    expect(4, b, 1000, 100000, want);
    g_byte_array_set_size(b, b->len - 1);
    expect_error(4, b, ERR_CORRUPT, "is truncated");
}

TEST(the_name_tells_the_format)
{
    for (unsigned i = 0; i < ARRAY_LEN(formats); i++) {
        char *name = g_strconcat("/logs/a.log", formats[i].end, NULL);
        assert_int_equal(compression_of(bytes_str(name)), formats[i].compression);
        g_free(name);
    }
    assert_int_equal(compression_of(bytes_str("/logs/a.gz.old")), COMPRESSION_NONE);
    assert_int_equal(compression_of(bytes_str("/a")), COMPRESSION_NONE);
}

T_MAIN()
