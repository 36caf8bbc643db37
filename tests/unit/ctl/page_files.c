/* SPDX-License-Identifier: Apache-2.0 */
/* What a rescue and a dump make of a store whose page file is damaged. */
#include <stdlib.h>
#include "cluster/ctl/dump/dump.h"
#include "cluster/ctl/rescue/rescue_copy.h"
#include "cluster/kv/layout.h"
#include "tests/lib/t.h"

#define N_BODIES 3 /* of a page each, in one file */

static struct bytes key_of(unsigned body, struct arena *a)
{
    const uint8_t name[BODY_NAME] = {(uint8_t)body};
    return layout_body_key(a, 1, bytes_of(name, sizeof(name)));
}

static struct bytes page_of(unsigned body, struct arena *a)
{
    return bytes_of(memset(arena_alloc(a, PAGE_BYTES), 'a' + (int)body, PAGE_BYTES), PAGE_BYTES);
}

static void on_flushed(void *arg UNUSED, int err)
{
    T_OK(err);
}

static const char *make_store(void)
{
    struct arena a CLEANUP(arena_finish) = {0};
    const char *dir = t_path(t_tmpdir(), "0");
    struct store *s;
    T_OK(store_rocks_open(dir, &s, NULL));
    for (unsigned i = 0; i < N_BODIES; i++) {
        struct store_patch patch = {.op = PATCH_WRITE, .data = page_of(i, &a)};
        const struct store_edit edit = {.is_new = true, .patches = &patch};
        T_OK(s->ops->write(s, &(struct store_write){STORE_EDIT, key_of(i, &a), .edit = &edit}, 1));
    }
    s->ops->flush(s, on_flushed, NULL);
    s->ops->close(s);
    return dir;
}

/* The copy has the first n_sound bodies, and opens again as a node would open it. Returns its directory. */
static const char *rescues(const char *from, unsigned n_sound)
{
    struct arena a CLEANUP(arena_finish) = {0};
    const char *to = t_path(t_tmpdir(), "0");
    struct errmsg msg = {""};
    unsigned n_patched;
    struct store *s;
    T_OK_MSG(rescue_copy_open(from, to, &s, &n_patched, &msg), &msg);
    assert_int_equal(n_patched, n_sound < N_BODIES);
    s->ops->close(s);
    T_OK_MSG(store_rocks_open(to, &s, &msg), &msg);
    for (unsigned i = 0; i < N_BODIES; i++) {
        struct bytes value = BYTES_NONE;
        int err = s->ops->get(s, NULL, key_of(i, &a), &a, &value);
        assert_int_equal(err, i < n_sound ? 0 : STORE_DAMAGED);
        assert_true(err < 0 || bytes_eq(value, page_of(i, &a)));
    }
    s->ops->close(s);
    return to;
}

TEST(a_rescue_links_page_files)
{
    const char *dir = make_store();
    t_shell("test %s/*.pages -ef %s/*.pages", dir, rescues(dir, N_BODIES));
}

TEST(a_rescue_does_without_an_absent_page_file)
{
    const char *dir = make_store();
    t_shell("rm %s/*.pages", dir);
    (void)rescues(dir, 0);
}

TEST(a_rescue_keeps_the_rest_of_a_short_page_file_and_leaves_the_original)
{
    const char *dir = make_store();
    t_shell("truncate -s 5000 %s/*.pages", dir);
    (void)rescues(dir, 1);
    t_shell("test $(stat -c %%s %s/*.pages) = 5000", dir);
}

TEST(a_dump_names_each_value_that_it_cannot_read)
{
    const char *dir = make_store();
    struct errmsg msg = {""};
    char *printed;
    size_t n;
    t_shell("truncate -s 5000 %s/*.pages", dir);
    FILE *out = open_memstream(&printed, &n);
    T_ERR(ERR_CORRUPT, dump_state(dir, &(struct dump_options){.shard = -1}, out, &msg));
    fclose(out);
    T_CONTAINS(msg.text, "2 bad rows");
    T_CONTAINS(printed, ": its value cannot be read\n");
    T_CONTAINS(printed, "other_rows=1\n");
    free(printed);
}

T_MAIN()
