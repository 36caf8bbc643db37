/* SPDX-License-Identifier: Apache-2.0 */
/* How a reduce gets map output: from another node, which may give back something else, or from its own. */
#include "mr/base/spill.h"
#include "mr/service/service_impl.h"
#include "mr/task/taskio.h"
#include "tests/unit/mr/rig.h"

#include <fcntl.h>
#include <glob.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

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

/* One node; each of so many maps writes 200 KB, which the reduce merges where it lies. Returns the sorted lines. */
static char *begin_large_maps(struct rig *g, unsigned maps)
{
    GString *sorted = g_string_new(NULL);
    rig_begin(g, 1);
    rig_mkdir(g, "/in");
    for (unsigned map = 0; map < maps; map++) {
        g_autoptr(GString) text = g_string_new(NULL);
        g_autofree char *path = g_strdup_printf("/in/%u", map);
        for (unsigned line = 0; line < 200; line++) {
            g_string_append_printf(text, "%01000u\n", line * maps + map);
            g_string_append_printf(sorted, "%01000u\n", map * 200 + line);
        }
        rig_write(g, path, text->str, text->len);
    }
    return g_string_free(sorted, FALSE);
}

TEST(more_map_files_than_a_task_can_be_given_are_all_merged)
{
    struct rig g;
    g_autofree char *sorted = begin_large_maps(&g, TASK_MAP_FILES_MAX + 3);
    T_OK(rig_submit(&g, "x", "input: /in\nsplit: file\nreduce: @sort\nreduces: 2\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_true(strcmp(rig_output(&g, "x"), sorted) == 0);
    rig_end(&g);
}

/* False: the first map has not written all its output yet. */
static bool damage_first_map_file(const struct mr_service *s)
{
    g_autofree char *pattern = g_strconcat(s->o.data, "/jobs/*/m-00000.1", NULL);
    glob_t found = {0};
    struct spill_index index = {0};
    const int fd =
        glob(pattern, 0, NULL, &found) == 0 ? open(found.gl_pathv[0], O_RDWR | O_CLOEXEC) : -1;
    globfree(&found);
    if (fd < 0)
        return false;
    const bool is_whole = spill_index_read(fd, &index) == 0;
    if (is_whole)
        assert_int_equal(pwrite(fd, "bad", 3, (off_t)(index.sections[0].off + KIB(100))), 3);
    spill_index_finish(&index);
    close(fd);
    return is_whole;
}

TEST(map_output_that_is_damaged_on_the_node_of_the_reduce_is_made_again)
{
    struct rig g;
    const char *dir = t_tmpdir(), *gate = t_path(dir, "gate");
    g_autofree char *sorted = begin_large_maps(&g, 1);
    g_autofree char *spec =
        g_strdup_printf("input: /in\nsplit: file\nreduce: @sort\nreduces: 1\ntries: 1\n"
                        "map: grep 0 || until [ -e %s ]; do sleep 0.01; done\n",
                        gate);
    T_OK(chmod(dir, 0755)); /* tasks may run as another user */
    rig_allow(&g, dir);
    rig_put(&g, "/in/last", "its map waits at the gate\n");
    T_OK(rig_submit(&g, "x", spec));
    T_EVENTUALLY(damage_first_map_file(g.node[1]));
    t_write_file(gate, "", 0);
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_true(strcmp(rig_output(&g, "x"), sorted) == 0);
    rig_end(&g);
}

TEST(a_reduce_command_inherits_no_map_file)
{
    struct rig g;
    g_free(begin_large_maps(&g, 3));
    T_OK(rig_submit(&g, "x",
                    "input: /in\nsplit: file\nreduces: 1\n"
                    "reduce: wc -l; ls -l /proc/$$/fd/ | grep -c /m-0; true\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_output(&g, "x"), "600\n0\n");
    rig_end(&g);
}

T_MAIN()
