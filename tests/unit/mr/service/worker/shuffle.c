/* SPDX-License-Identifier: Apache-2.0 */
/* Map output that another node holds, and gives back otherwise than it was written. */
#include "mr/service/service_impl.h"
#include "tests/unit/mr/rig.h"

#include <string.h>

static int (*honest)(void *ctx, uint32_t node, const struct msg_fetch *m, struct enc *reply);
static void (*spoil)(GByteArray *data);
static _Atomic unsigned spoiled;

/* What first attempts have written is spoiled whenever it is fetched from another node. */
static int fetch_spoiled(void *ctx, uint32_t node, const struct msg_fetch *m, struct enc *reply)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct enc e CLEANUP(enc_finish) = {0};
    struct msg_fetch_reply r;
    int rc = honest(ctx, node, m, &e);
    if (rc < 0)
        return rc;
    T_OK(dec_fetch_reply(enc_view(&e), &a, &r));
    GByteArray *data = g_byte_array_new();
    g_byte_array_append(data, r.data.p, (guint)r.data.n);
    if (m->attempt == 1 && data->len) {
        spoil(data);
        spoiled++;
    }
    r.data = bytes_of(data->data, data->len);
    enc_fetch_reply(reply, &r);
    g_byte_array_unref(data);
    return 0;
}

/* Four map tasks take the four slots of two nodes, so a reduce task has to fetch some output. */
static void expect_made_again(void (*how)(GByteArray *data))
{
    struct rig g;
    rig_begin(&g, 2);
    rig_mkdir(&g, "/in");
    for (unsigned i = 0; i < 4; i++)
        rig_put(&g, t_path("/in", (const char[]){(char)('a' + i), '\0'}), "one\ntwo\n");
    honest = g.node[1]->o.fetch;
    spoil = how;
    spoiled = 0;
    g.node[1]->o.fetch = g.node[2]->o.fetch = fetch_spoiled;
    T_OK(rig_submit(&g, "x",
                    "input: /in\nmap: sleep 0.3; cat\nsplit: file\nreduce: @count\n"
                    "reduces: 1\ntries: 1\n"));
    const char *end = rig_wait(&g, "x");
    if (strcmp(end, "done") != 0)
        print_message("%s", rig_cat(&g, "x", "error"));
    assert_string_equal(end, "done");
    assert_string_equal(rig_output(&g, "x"), "one\t4\ntwo\t4\n");
    assert_true(spoiled > 0);
    rig_end(&g);
}

static void flip_a_bit(GByteArray *data)
{
    data->data[data->len - 1] ^= 1;
}

static void send_more(GByteArray *data)
{
    g_byte_array_append(data, (const guint8 *)"more", 4);
}

TEST(map_output_that_its_disk_has_damaged_is_made_again)
{
    expect_made_again(flip_a_bit);
}

TEST(map_output_that_comes_with_more_than_there_is_is_made_again)
{
    expect_made_again(send_more);
}

T_MAIN()
