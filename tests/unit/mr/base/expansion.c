/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/expansion.h"

#include "tests/lib/t.h"

static bool refuses(enum compression c, uint32_t ratio, uint64_t text, uint64_t times)
{
    const struct expansion x = expansion_of(c, ratio, EXPANSION_FREE_BYTES);
    return expansion_exceeded(&x, text / times, text);
}

TEST(newlines_are_refused_in_every_format)
{
    assert_true(refuses(COMPRESSION_GZ, 0, GIB(11), 229));
    assert_true(refuses(COMPRESSION_LZ4, 0, GIB(11), 254));
    assert_true(refuses(COMPRESSION_XZ, 0, GIB(11), 6689));
    assert_true(refuses(COMPRESSION_ZST, 0, GIB(11), 31447));
    assert_true(refuses(COMPRESSION_BZ2, 0, GIB(11), 729444));
}

TEST(a_log_passes_at_any_size)
{
    assert_false(refuses(COMPRESSION_GZ, 0, GIB(5000), 40));
    assert_false(refuses(COMPRESSION_XZ, 0, GIB(5000), 487));
}

TEST(any_ratio_passes_within_the_free_bytes)
{
    assert_false(refuses(COMPRESSION_BZ2, 0, EXPANSION_FREE_BYTES, 729444));
}

TEST(the_key_replaces_the_ratio)
{
    assert_false(refuses(COMPRESSION_GZ, 2000, GIB(11), 1029));
    assert_true(refuses(COMPRESSION_XZ, 20, GIB(11), 30));
    assert_false(refuses(COMPRESSION_BZ2, EXPANSION_ANY, GIB(100), GIB(100)));
}

static bool refuses_split(uint64_t length, uint64_t size, uint64_t packed, uint64_t text)
{
    struct expansion x = expansion_of(COMPRESSION_GZ, 0, EXPANSION_FREE_BYTES);
    expansion_share(&x, length, size);
    return expansion_exceeded(&x, packed, text);
}

TEST(a_split_has_its_share_of_the_free_bytes)
{
    assert_true(refuses_split(MIB(4), MIB(160), MIB(4), 600 * MIB(4)));
    assert_false(refuses_split(MIB(4), MIB(16), MIB(4), 600 * MIB(4)));
    assert_true(refuses_split(GIB(1), GIB(1), MIB(20), GIB(11)));
}

TEST(a_monotonous_stretch_of_a_large_log_passes)
{
    assert_false(refuses_split(MIB(16), GIB(50), MIB(2), 600 * MIB(2)));
    assert_false(refuses_split(KIB(64), GIB(50), KIB(64), 600 * KIB(64)));
}

T_MAIN()
