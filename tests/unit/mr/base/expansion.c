/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/expansion.h"

#include "tests/lib/t.h"

static bool refuses(enum compression c, uint32_t own, uint64_t text, uint64_t times)
{
    return expansion_exceeds(expansion_ratio(c, own), text / times, text);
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

TEST(the_key_replaces_the_ratio)
{
    assert_false(refuses(COMPRESSION_GZ, 2000, GIB(11), 1029));
    assert_true(refuses(COMPRESSION_XZ, 20, GIB(11), 30));
    assert_false(refuses(COMPRESSION_BZ2, EXPANSION_ANY, GIB(100), GIB(100)));
}

T_MAIN()
