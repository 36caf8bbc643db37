/* SPDX-License-Identifier: Apache-2.0 */
/* Which files count as binary. */
#include "mr/base/binary.h"
#include "tests/lib/t.h"

#include <glib.h>
#include <string.h>

#define IS_BINARY(literal) is_binary(literal, sizeof(literal) - 1)

static bool is_binary(const void *p, size_t n)
{
    struct binary_sample s = {0};
    binary_sample_add(&s, bytes_of(p, n));
    return binary_detect(&s);
}

TEST(text_in_any_encoding_is_text)
{
    assert_false(IS_BINARY(""));
    assert_false(IS_BINARY("x"));
    assert_false(IS_BINARY("K\xf6ln\r\nM\xfcnchen\x1a"));
    assert_false(IS_BINARY("\x1b[1mbold\x1b[m\x0f\b\a"));
    assert_false(IS_BINARY("K\xf6ln\1x\2y\3z\nBonn\1x"));
    assert_false(IS_BINARY("\xff\xfe\x14\4\x30\4 \0x\0"));
    assert_false(IS_BINARY("\0x\0\n\4\x14\0\n"));
}

TEST(a_damaged_log_is_text)
{
    assert_false(IS_BINARY("K\xf6ln\0x"));
    assert_false(IS_BINARY("\0\0\0\0\0\0\0\0one\ntwo"));
    assert_false(IS_BINARY("one\ntwo\0\0\0\0\0\0\0\0"));
    assert_false(IS_BINARY("1\n\x16\3\1\0\xa5\1\0\0\xa1\3\3\n2\n"));
    assert_false(IS_BINARY("the first line\n\x16\3\1\0\xa5\nthe last line"));
}

TEST(even_tiny_images_and_arrays_are_binary)
{
    assert_true(IS_BINARY("\xff\xd8\xff\xe0\0\x10JFIF\0\nand a long comment in it\xff\xd9"));
    assert_true(IS_BINARY("\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\0\1"));
    assert_true(IS_BINARY("%PDF-1.4\n%%EOF"));
    assert_true(IS_BINARY("\xff\xfe\1\0\2\0"));
    assert_true(IS_BINARY("\0\0\x80?\0\0\x80?\0\0\x80?"));
    assert_true(IS_BINARY("\0\0\0\0"));
}

TEST(utf16_with_a_complete_last_line_needs_no_newline)
{
    assert_true(IS_BINARY("\xff\xfex\0\r\0\n\0"));
}

TEST(a_sample_of_a_stream_has_its_two_ends_however_it_arrives)
{
    static uint8_t data[10 * BINARY_WINDOW];
    for (size_t i = 0; i < sizeof data; i++)
        data[i] = (uint8_t)(i % 251);
    for (size_t piece = 7; piece < 2 * sizeof data; piece *= 3) {
        struct binary_sample s = {0};
        for (size_t at = 0; at < sizeof data; at += piece)
            binary_sample_add(&s, bytes_of(data + at, MIN(piece, sizeof data - at)));
        assert_memory_equal(s.bytes, data, BINARY_WINDOW);
        assert_memory_equal(s.bytes + BINARY_WINDOW, data + 8 * BINARY_WINDOW, 2 * BINARY_WINDOW);
    }
}

TEST(hive_rows_with_nested_columns_are_text)
{
    assert_false(IS_BINARY("7\1k\2l\3m\4n\5o\6p\7q\10r\n8\1\4\5\6"));
    assert_false(IS_BINARY("K\xf6ln\1x\4y\n"));
    assert_false(IS_BINARY("k\5v\4l\5w\n"));
}

TEST(the_same_bytes_without_values_between_them_are_binary)
{
    assert_true(IS_BINARY("\1\4\2\6\5\3\1\1"));
}

/* Whether a file of this record, many times over, is binary. */
static bool is_binary_repeated(const char *record)
{
    struct binary_sample s = {0};
    for (size_t i = 0; i < BINARY_WINDOW; i++)
        binary_sample_add(&s, bytes_str(record));
    return binary_detect(&s);
}

TEST(hive_rows_of_equal_width_need_no_last_newline)
{
    assert_false(IS_BINARY("K\xf6ln\1x\4y\5z\nBonn\1x\4y\5z\nUlm\1x\4y\5z"));
    assert_false(IS_BINARY("\1x\4y\5z\n2\1x\4y\5z\n3\1x\4y\5z"));
    assert_false(IS_BINARY("1\tx\4y\5z\n2\tx\4y\5z\n3\tx\4y\5z"));
}

TEST(lengths_and_small_numbers_are_no_separators_of_hive)
{
    assert_true(IS_BINARY("\1\5alice\4Rome"));
    assert_true(IS_BINARY("\x82\xa2id\1\xa1n\4"));  /* MessagePack */
    assert_true(IS_BINARY("\6ann\4NO\nRhone\4FR")); /* Avro */
    assert_true(is_binary_repeated("\5alice\4Rome\nMontevideo"));
}

TEST(a_last_byte_of_10_makes_no_table_of_binary_records)
{
    assert_true(IS_BINARY("\x93\xa1x\1\4\x93\xa1y\1\n\x93\xa1z\1\5\x93\xa1x\2\n"));
    assert_true(IS_BINARY("\5alice\4Rome\n"));
    assert_false(IS_BINARY("\xd6l\1x\4y\5z\n"));
    assert_false(IS_BINARY("\tx\4y\5z\n"));
}

TEST(protocol_buffers_are_binary)
{
    static const char *const records[] = {"\n\5alice\22\4Rome",
                                          "\n\5alice",
                                          "\"\5alice(\1",
                                          "\n\3ann\22\3Ulm",
                                          "\10\1\32\5alice\"\4Rome",
                                          "\n\5alice\20\n",
                                          "\n\r\n\5bruno\22\4Oslo",
                                          "\f\n\3ann\22\3Ulm\30\n"};
    for (size_t i = 0; i < ARRAY_LEN(records); i++) {
        assert_true(is_binary(records[i], strlen(records[i])));
        assert_true(is_binary_repeated(records[i]));
    }
}

TEST(text_that_parses_as_a_protocol_buffer_is_text)
{
    assert_false(IS_BINARY("\tindented"));
    assert_false(IS_BINARY("\n\nten bytes."));
    assert_false(IS_BINARY("(5) alice\0\n"));
    assert_false(IS_BINARY("    17\1Berlin"));
    assert_false(is_binary_repeated("\n\xe2\x82\xac 5\fnext page"));
}

T_MAIN()
