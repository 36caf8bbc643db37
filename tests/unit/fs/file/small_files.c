/* SPDX-License-Identifier: Apache-2.0 */
/* Small files are read together, each with its attributes. */
#include "tests/unit/fs/volume_t.h"

#define FILES 20

static struct pair p;
static struct volume_small_file files[FILES];
static char names[FILES][2];
static uint8_t contents[FILES];

/* Each file holds its name, which is a letter. */
static void begin(void)
{
    p = pair_begin();
    for (unsigned i = 0; i < FILES; i++) {
        names[i][0] = (char)('a' + i);
        struct volume_file *f = create_file(p.a.v, names[i], O_WRONLY);
        put(f, names[i], 0);
        files[i] = (struct volume_small_file){.ino = volume_file_ino(f), .p = &contents[i], .n = 1};
        volume_file_close(f);
    }
    T_OK(volume_sync(p.a.v));
    memset(contents, 0, sizeof contents);
}

TEST(twenty_files_and_their_attributes_take_one_request)
{
    begin();
    const unsigned before = fake_reads(p.b.client);
    T_OK(volume_read_small_files(p.b.v, files, FILES));
    assert_int_equal(fake_reads(p.b.client) - before, 1);
    for (unsigned i = 0; i < FILES; i++) {
        assert_int_equal(contents[i], names[i][0]);
        assert_int_equal(files[i].attr.size, 1);
    }
    pair_end(&p);
}

TEST(a_file_without_a_name_is_not_read_but_the_others_are)
{
    begin();
    T_OK(volume_unlink(p.a.v, FS_ROOT, "b", &root));
    T_OK(volume_read_small_files(p.b.v, files, FILES));
    assert_int_equal(files[1].error, -ESTALE);
    assert_int_equal(contents[2], 'c');
    pair_end(&p);
}

TEST(a_rewritten_file_gives_its_new_contents)
{
    begin();
    struct volume_file *f = open_file(p.a.v, files[1].ino, O_WRONLY | O_TRUNC);
    put(f, "!", 0);
    volume_file_close(f);
    assert_int_not_equal(content_of(p.b.v, files[1].ino).id, files[1].ino);
    T_OK(volume_read_small_files(p.b.v, files, FILES));
    assert_memory_equal(contents, "a!c", 3);
    pair_end(&p);
}

TEST(holes_read_as_zeros)
{
    static uint8_t got[FS_INODE_STRIPE], want[FS_INODE_STRIPE] = {'a'};
    begin();
    resize(p.a.v, files[0].ino, sizeof got);
    files[0].p = memset(got, 1, sizeof got);
    files[0].n = sizeof got;
    T_OK(volume_read_small_files(p.b.v, files, FILES));
    assert_memory_equal(got, want, sizeof got);
    assert_int_equal(contents[1], 'b');
    pair_end(&p);
}

TEST(several_files_are_given_up_if_their_request_gets_no_answer)
{
    begin();
    const struct key row = key_inode(files[0].ino);
    fake_mute(p.b.client, key_view(&row));
    T_ERRNO(ETIMEDOUT, volume_read_small_files(p.b.v, files, FILES));
    fake_mute(p.b.client, BYTES_NONE);
    pair_end(&p);
}

T_MAIN()
