/* SPDX-License-Identifier: Apache-2.0 */
/* Ranges of IDs as people write them (id_list.h), and in the cluster's list of certificates (client_cert.h). */
#include "cluster/base/text/id_list.h"

#include <string.h>
#include "cluster/base/proto/client_cert.h"
#include "tests/lib/t.h"

#define LONGEST                                                                                    \
    "4000000010-4000000011,4000000020-4000000021,4000000030-4000000031,4000000040-4000000041,"     \
    "4000000050-4000000051,4000000060-4000000061,4000000070-4000000071,4000000080-4294967294"

static struct id_ranges ranges_of(const char *text)
{
    struct id_ranges r = {0};
    struct errmsg msg;
    T_OK_MSG(id_list_add(&r, text, &msg), &msg);
    return r;
}

static void reads_as(const char *text, const char *expected)
{
    const struct id_ranges r = ranges_of(text);
    const struct id_list list = id_list_of(&r);
    assert_string_equal(list.text, expected);
}

static void is_refused(const char *text, const char *needle)
{
    struct id_ranges r = {0};
    struct errmsg msg;
    T_ERR(ERR_CONFIG, id_list_add(&r, text, &msg));
    T_CONTAINS(msg.text, needle);
}

TEST(equal_sets_have_equal_texts)
{
    reads_as("1000-1999,100", "100,1000-1999");
    reads_as("7-7,7", "7");
    reads_as("20-29,10-19,31", "10-29,31");
    reads_as("1,3,5,7,9,11,13,15,4-10", "1,3-11,13,15");
    reads_as("4294967294,1-4294967293", "1-4294967294");
    reads_as(LONGEST, LONGEST);
}

TEST(a_bad_list_is_refused_with_its_reason)
{
    static const char *const malformed[] = {"",     ",",  "1,",   "ann",   "-5",         "5-",
                                            "1--2", "+5", "1, 2", "1-2-3", "4294967295", "1:2"};
    for (size_t i = 0; i < ARRAY_LEN(malformed); i++)
        is_refused(malformed[i], "expected numbers");
    is_refused("1999-1000", "lower ID first");
    is_refused("100,0-10", "root");
    is_refused("65534", "nobody's");
    is_refused("1,3,5,7,9,11,13,15,17", "at most 8");
}

TEST(the_cluster_lists_the_longest_ranges_beside_the_longest_path)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct tls_peer who = {.role = ROLE_GUEST, .name = "desk", .key = 7, .directory = "/1:2:"};
    who.uids = ranges_of(LONGEST);
    who.gids = ranges_of("100");
    memset(who.directory + 5, 'x', TLS_DIRECTORY_MAX - 5);
    const struct client_cert listed = client_cert_of(&a, &who, 1);
    assert_true(client_cert_is_valid(&listed));
    const struct tls_peer holder = client_cert_holder(&listed);
    assert_true(tls_same_rights(&holder, &who));
}

TEST(a_listed_certificate_with_bad_ranges_is_invalid)
{
    static const char *const bad[] = {"", "/", "1:/", ":1:/", "1:0:/"};
    struct client_cert c = {7, 1, ROLE_GUEST, CERT_RANGES, .name = bytes_str("desk")};
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        c.directory = bytes_str(bad[i]);
        assert_false(client_cert_is_valid(&c));
    }
}

T_MAIN()
