/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/daemon_conf.h"

#include "tests/lib/t.h"

static uint64_t store_cache_mib(const char *value)
{
    const char *path = t_path(t_tmpdir(), "n1.conf");
    g_autofree char *text = g_strdup_printf("cluster 0123456789abcdef\nnode n1\ndata /data\n"
                                            "listen unix:/n1\npeer n1 unix:/n1\nstore-cache %s\n",
                                            value);
    struct errmsg msg = {""};
    struct daemon_conf c;
    t_write_file(path, text, strlen(text));
    T_OK_MSG(daemon_conf_load(path, &c, &msg), &msg);
    const uint64_t mib = c.store_cache_mib;
    daemon_conf_finish(&c);
    return mib;
}

TEST(a_store_cache_of_one_mebibyte_is_automatic)
{
    assert_int_equal(store_cache_mib("1M"), 0);
    assert_int_equal(store_cache_mib("1m"), 0);
    assert_int_equal(store_cache_mib("1024K"), 0);
}

TEST(other_sizes_of_the_store_cache_keep_their_meaning)
{
    assert_int_equal(store_cache_mib("8M"), 8);
    assert_int_equal(store_cache_mib("8192K"), 8);
    assert_int_equal(store_cache_mib("2K"), 2048);
    assert_int_equal(store_cache_mib("512K"), 512 * 1024);
    assert_int_equal(store_cache_mib("1T"), 1048576);
    assert_int_equal(store_cache_mib("1048576"), 1048576);
}

T_MAIN()
