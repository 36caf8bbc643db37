/* SPDX-License-Identifier: Apache-2.0 */
/* Which inode is a job's spec or a synthetic file, as the kernel looks names up and forgets them. */
#include "fs/fuse/daemon.h"
#include "tests/lib/t.h"

/* There is no kernel here. */
int notify_inval_attr(int device, uint64_t id)
{
    return 0;
}

void notify_grow(int device, uint64_t id, uint64_t size)
{
}

void channel_set_birth(uint64_t birth_ns)
{
}

void request_identify(struct request *r)
{
}

void request_groups(struct request *r)
{
}

static bool watches(void *ctx, fs_ino dir, const char *name)
{
    return g_str_has_suffix(name, ".job");
}

/* Another mount has replaced the file: the kernel hears of it when it looks the name up, forgets
 * that lookup and looks again. Both are under way at once. */
TEST(a_spec_is_known_until_its_last_lookup_is_forgotten)
{
    static const struct synth_ops ops = {.watches = watches};
    struct daemon d = {.overlays = {{.ops = &ops}}, .n_overlays = 1};
    struct spec_name found;
    d.specs = specs_create(NULL);
    spec_remember(&d, 5, "a.job", 7, 1);
    spec_remember(&d, 5, "a.job", 7, 1);
    spec_remember(&d, 5, "a.txt", 8, 1);
    spec_forget(&d, 7, 1);
    assert_true(spec_find(&d, 7, &found));
    assert_string_equal(found.name, "a.job");
    assert_false(spec_find(&d, 8, &found));
    spec_forget(&d, 7, 1);
    assert_false(spec_find(&d, 7, &found));
    specs_destroy(d.specs);
}

static int lookup(void *ctx, fs_ino dir, const char *name, struct synth_node *ret)
{
    *ret = (struct synth_node){.id = 1, .mode = S_IFREG};
    return 0;
}

static struct fuse_entry_out look_and_forget(struct daemon *d, fs_ino dir)
{
    struct fuse_entry_out e;
    T_OK(synth_lookup(d, dir << 32, "status", &e));
    synth_forget(d, e.nodeid, 1);
    return e;
}

/* cp compares the st_ino of stat and fstat. A mount that sees many jobs must not grow for that. */
TEST(a_synthetic_file_keeps_its_number_between_inodes_while_it_is_in_use)
{
    static const struct synth_ops ops = {.lookup = lookup};
    struct daemon d = {.overlays = {{.ops = &ops}}, .n_overlays = 1};
    T_OK(synth_table_create(&d, &d.synthetic));
    struct fuse_entry_out used = look_and_forget(&d, 1), unused = look_and_forget(&d, 2);
    for (fs_ino dir = 3; dir < 10000; dir++) {
        (void)look_and_forget(&d, dir);
        struct fuse_entry_out again = look_and_forget(&d, 1);
        assert_int_not_equal(again.nodeid, used.nodeid);
        assert_int_equal(again.attr.ino, used.attr.ino);
    }
    assert_int_not_equal(look_and_forget(&d, 2).attr.ino, unused.attr.ino);
    synth_table_destroy(d.synthetic);
}

T_MAIN(T(a_spec_is_known_until_its_last_lookup_is_forgotten),
       T(a_synthetic_file_keeps_its_number_between_inodes_while_it_is_in_use))
