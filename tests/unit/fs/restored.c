/* SPDX-License-Identifier: Apache-2.0 */
/* What a volume makes of a store that comes out of a backup. */
#include "cluster/base/proto/restoring.h"
#include "fs/lock/range.h"
#include "tests/unit/fs/volume_t.h"

static void mark(struct client *c, enum restoring state)
{
    struct txn t CLEANUP(txn_finish) = {0};
    uint8_t value = (uint8_t)state;
    txn_put(&t, restoring_key(), bytes_of(&value, 1));
    T_OK(txn_run(c, &t, 0, NULL));
}

static bool has_key(struct client *c, struct bytes key)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_get(&t, key);
    T_OK(txn_run(c, &t, 0, NULL));
    return t.reply.reads[0].version > 0;
}

TEST(a_lock_of_the_old_cluster_is_free_though_its_session_number_lives)
{
    struct fake_cluster *k = fake_cluster_create();
    struct client *alive = fake_client_create(k);
    struct mount old = mount_on(k);
    fs_ino ino = make_file(old.v, FS_ROOT, "f");
    mount_end(&old);
    mark(alive, RESTORED);
    struct range held = {
        .session = client_session(alive), .owner = 1, .end = UINT64_MAX, .write = true};
    struct enc CLEANUP(enc_finish) e = {0};
    struct txn t CLEANUP(txn_finish) = {0};
    GArray *list = g_array_new(FALSE, FALSE, sizeof(held));
    g_array_append_val(list, held);
    ranges_encode(list, &e);
    g_array_free(list, TRUE);
    txn_put(&t, KEY(key_lock(ino)), enc_view(&e));
    txn_put(&t, KEY(key_member(client_session(alive))), BYTES_NONE);
    T_OK(txn_run(alive, &t, 0, NULL));

    struct mount m = mount_on(k);
    struct volume_lock want = {.owner = 2, .end = UINT64_MAX, .type = F_WRLCK, .pid = 42};
    T_OK(volume_setlk(m.v, ino, &want, false));
    assert_false(has_key(alive, KEY(key_member(client_session(alive)))));
    assert_false(has_key(alive, restoring_key()));
    mount_end(&m);
    client_destroy(alive);
    fake_cluster_destroy(k);
}

TEST(nobody_mounts_what_is_half_restored)
{
    struct fake_cluster *k = fake_cluster_create();
    struct client *c = fake_client_create(k);
    struct volume_options o = {.client = c};
    struct volume *v;
    struct errmsg msg = {""};
    mark(c, RESTORING);
    T_ERRNO(EBUSY, volume_open(&o, &v, &msg));
    T_CONTAINS(msg.text, "being restored");
    assert_false(has_key(c, KEY(key_super())));
    client_destroy(c);
    fake_cluster_destroy(k);
}

TEST(a_new_store_stays_empty_until_somebody_mounts_it)
{
    struct fake_cluster *k = fake_cluster_create();
    struct client *c = fake_client_create(k);
    struct volume_options o = {.client = c, .existing = true};
    struct volume *v;
    struct errmsg msg = {""};
    T_ERRNO(ENOENT, volume_open(&o, &v, &msg));
    assert_false(has_key(c, KEY(key_super())));
    struct mount m = mount_on(k);
    T_OK_MSG(volume_open(&o, &v, &msg), &msg);
    volume_close(v);
    mount_end(&m);
    client_destroy(c);
    fake_cluster_destroy(k);
}

T_MAIN()
