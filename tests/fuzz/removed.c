/* SPDX-License-Identifier: Apache-2.0 */
/* A search of a ring's segment: the input has a REMOVED_FIND with its length, and then the segment. */
#include "cluster/activity/search.h"
#include "tests/fuzz/fuzz.h"

#define NOW UINT64_C(1800000000000000000)

void fuzz_one(struct bytes in)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct enc answer CLEANUP(enc_finish) = {0};
    struct dec d = dec_of(in);
    struct msg_removed_find q;
    struct msg_removed_found found;

    if (dec_removed_find(dec_bytes(&d), &a, &q) < 0 || !removed_find_is_valid(&q))
        return;
    struct removed_search *s = removed_search_create(&q, NOW, UINT32_MAX);
    (void)ring_parse_segment(dec_raw(&d, d.n), removed_search_add, s);
    removed_search_answer(s, (struct ring_state){0}, &answer);
    removed_search_destroy(s);
    ASSERT(dec_removed_found(enc_view(&answer), &a, &found) == 0 && removed_found_is_valid(&found));
}

void fuzz_seeds(void)
{
    struct enc question CLEANUP(enc_finish) = {0};
    struct enc e CLEANUP(enc_finish) = {0};
    const uint64_t inodes[] = {1, 2, 3};
    const struct msg_removed_find q = {
        .path = bytes_str("/a/b/c"), .inodes = bytes_of(inodes, sizeof(inodes)), .limit = 2};
    struct removed_name names[] = {
        {.kind = REMOVED_FILE, .command = bytes_str("rm"), .dir = 3, .path = bytes_str("?/c")},
        {.kind = REMOVED_RENAMED, .path = bytes_str("/x"), .to = bytes_str("/a/b")},
        {.kind = REMOVED_FOLDED, .count = 9, .path = bytes_str("/a")},
    };
    const struct msg_removed_entry entry = {
        .name = bytes_str("raftfs web2:/mnt"), .n_removed = ARRAY_LEN(names), .removed = names};

    enc_removed_find(&question, &q);
    enc_bytes(&e, enc_view(&question));
    for (unsigned i = 0; i < 2; i++) {
        FRAME(&e, removed_entry, 0, &entry);
        fuzz_seed(enc_view(&e));
    }
}
