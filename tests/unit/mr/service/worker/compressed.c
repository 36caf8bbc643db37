/* SPDX-License-Identifier: Apache-2.0 */
/* Jobs that read compressed files. tests/sh/531 has those of the usual tools. */
#include <bzlib.h>
#include "mr/base/expansion.h"
#include "mr/service/worker/compress.h"
#include "mr/task/io/decompress.h"
#include "tests/unit/mr/rig.h"

/* --- files that are cut ----------------------------------------------------------------------- */

static void add_member(GByteArray *file, const char *text, size_t n)
{
    char *p = g_malloc(n + n / 50 + 700);
    unsigned size = (unsigned)(n + n / 50 + 700);
    assert_int_equal(
        BZ2_bzBuffToBuffCompress(p, &size, (char *)(uintptr_t)text, (unsigned)n, 1, 0, 0), BZ_OK);
    g_byte_array_append(file, (uint8_t *)p, size);
    g_free(p);
}

/* Lines of all lengths, in members that end anywhere, some of them empty. */
static GString *random_members(struct rng *r, GByteArray *file)
{
    GString *text = g_string_new(NULL);
    for (unsigned i = 0; i < 3000; i++) {
        size_t n = rng_below(r, 50) ? rng_below(r, 12) : rng_below(r, 4000);
        while (n--)
            g_string_append_c(text, (char)('a' + rng_below(r, 26)));
        g_string_append_c(text, '\n');
    }
    if (rng_below(r, 2))
        g_string_append(text, "no newline");
    for (size_t at = 0, n; at < text->len; at += n) {
        n = rng_below(r, 3) ? rng_below(r, 3000) : rng_below(r, 30);
        n = MIN(n, text->len - at);
        add_member(file, text->str + at, n);
    }
    return text;
}

TEST(even_tiny_splits_count_their_text_if_they_expand_too_far)
{
    struct rig g;
    g_autoptr(GByteArray) file = g_byte_array_new();
    g_autofree char *newlines = g_strnfill(KIB(64), '\n');
    for (unsigned i = 0; i < 32; i++)
        add_member(file, newlines, KIB(64));
    rig_begin(&g, 1);
    rig_write(&g, "/a.bz2", (const char *)file->data, file->len);
    T_OK(rig_submit(&g, "x", "input: /a.bz2\nsplit: 1K\nmap: wc -l\n"));
    T_OK(rig_submit(&g, "y", "input: /a.bz2\nsplit: 1K\nmap: wc -l\nexpansion: 5000\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_wait(&g, "y"), "done");
    assert_int_equal(rig_counter(&g, "x", EXPANSION_COUNTER), MIB(2));
    assert_int_equal(rig_counter(&g, "y", EXPANSION_COUNTER), 0);
    rig_end(&g);
}

TEST(each_line_of_a_file_that_is_cut_between_members_is_read_once)
{
    struct rng r = t_rng();
    struct rig g;
    rig_begin(&g, 1);
    for (int round = 0; round < 6; round++) {
        char name[20], spec[100];
        GByteArray *file = g_byte_array_new();
        GString *text = random_members(&r, file);
        g_snprintf(name, sizeof name, "x%d", round);
        g_snprintf(spec, sizeof spec, "input: /a.bz2\nsplit: %uK\nmap: %s\n",
                   1 + (unsigned)rng_below(&r, 60), round % 2 ? "cat" : "@identity");
        rig_write(&g, "/a.bz2", (const char *)file->data, file->len);
        T_OK(rig_submit(&g, name, spec));
        assert_string_equal(rig_wait(&g, name), "done");
        assert_true(rig_exists(&g, t_path("/jobs", t_path(name, "out/part-00003"))));
        if (text->str[text->len - 1] != '\n')
            g_string_append_c(text, '\n');
        assert_string_equal(rig_output(&g, name), text->str);
        g_byte_array_unref(file);
        g_string_free(text, TRUE);
    }
    rig_end(&g);
}

TEST(ranges_are_chosen_by_a_sample_of_all_pieces)
{
    struct rng r = t_rng();
    struct rig g;
    GByteArray *file = g_byte_array_new();
    GString *text = random_members(&r, file);
    rig_begin(&g, 1);
    rig_write(&g, "/a.bz2", (const char *)file->data, file->len);
    T_OK(rig_submit(&g, "x", "input: /a.bz2\nsplit: 9K\nreduces: 3\nreduce: @sort\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    if (text->str[text->len - 1] != '\n')
        g_string_append_c(text, '\n');
    const char *out = rig_output(&g, "x");
    assert_int_equal(strlen(out), text->len);
    assert_string_equal(out + strspn(out, "\n"),
                        rig_sorted(text->str)); /* which leaves out empty lines */
    g_byte_array_unref(file);
    g_string_free(text, TRUE);
    rig_end(&g);
}

TEST(a_line_that_is_too_long_for_cutting_a_file_is_no_silent_loss)
{
    struct rng r = t_rng();
    struct rig g;
    GByteArray *file = g_byte_array_new();
    char *text = g_malloc(KIB(100));
    rig_begin(&g, 1);
    for (unsigned i = 0; i < 40; i++) {
        for (size_t k = 0; k < KIB(100); k++)
            text[k] = (char)(11 + rng_below(&r, 240));
        add_member(file, text, KIB(100));
    }
    rig_write(&g, "/a.bz2", (const char *)file->data, file->len);
    T_OK(rig_submit(&g, "x", "input: /a.bz2\nsplit: 512K\nmap: cat\n"));
    assert_string_equal(rig_wait(&g, "x"), "failed");
    T_CONTAINS(rig_cat(&g, "x", "error"), "set a larger split");
    T_OK(rig_submit(&g, "y", "input: /a.bz2\nsplit: 1G\nmap: wc -c\n"));
    assert_string_equal(rig_wait(&g, "y"), "done");
    assert_string_equal(rig_output(&g, "y"),
                        "4096000\n"); /* It is binary, so no newline is added. */
    g_byte_array_unref(file);
    g_free(text);
    rig_end(&g);
}

/* --- output ----------------------------------------------------------------------------------- */

static void keep(void *ctx, const uint8_t *p, size_t n)
{
    g_byte_array_append(ctx, p, (guint)n);
}

static int all_at_once(void *ctx, struct bytes *ret)
{
    struct bytes *left = ctx;
    *ret = *left;
    *left = BYTES_NONE;
    return ret->n > 0;
}

TEST(compressed_output_can_be_decompressed_whatever_its_size)
{
    struct rng r = t_rng();
    uint8_t *text = g_malloc(MIB(3)), *back = g_malloc(MIB(3));
    for (size_t i = 0; i < MIB(3); i++) /* a part that gets smaller, and one that does not */
        text[i] = (uint8_t)(i < MIB(2) ? i / 9 : rng_below(&r, 256));
    for (int round = 0; round < 40; round++) {
        enum compression how = round % 2 ? COMPRESSION_GZ : COMPRESSION_ZST;
        GByteArray *packed = g_byte_array_new();
        size_t size = round < 6 ? (size_t)round / 2 : rng_below(&r, MIB(3)), n = 0, k;
        struct compressor *p = compressor_create(how, keep, packed);
        for (size_t at = 0; at < size; at += k) {
            k = 1 + rng_below(&r, MIB(1));
            k = MIN(k, size - at);
            compressor_write(p, text + at, k);
        }
        compressor_close(p);
        struct bytes left = bytes_of(packed->data, packed->len);
        struct decompressor *u = decompressor_create(&(struct decompress_source){
            .compression = how, .path = "x", .next = all_at_once, .ctx = &left});
        struct errmsg msg;
        while (n < MIB(3) && T_COUNT(decompressor_read(u, back + n, MIB(3) - n, &k, &msg)) > 0)
            n += k;
        assert_int_equal(n, size);
        assert_memory_equal(back, text, size);
        decompressor_destroy(u);
        g_byte_array_unref(packed);
    }
    g_free(text);
    g_free(back);
}

T_MAIN()
