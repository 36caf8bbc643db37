/* SPDX-License-Identifier: Apache-2.0 */
/* A mount's large reads go to a node on its machine. The linker lets the test say which nodes are there. */
#include "cluster/client/impl.h"
#include "tests/unit/client/fixture.h"

#define SHARD       3 /* in group 0, which n1 leads */
#define OTHER_SHARD 4 /* in group 1, which n2 leads */

static struct fixture x;
static const char *local_ids;

int __real_wire_address_is_local(const char *address, uint64_t ns, struct client_cancel *cancel);
int __wrap_wire_address_is_local(const char *address, uint64_t ns, struct client_cancel *cancel);

/* The path of a fake node's socket ends with its id. */
int __wrap_wire_address_is_local(const char *address, uint64_t ns UNUSED,
                                 struct client_cancel *cancel UNUSED)
{
    return strchr(local_ids, address[strlen(address) - 1]) != NULL;
}

static void start_read(struct txn *t, uint8_t shard)
{
    const uint8_t key[] = {0, shard, 'k'};
    t->bulk = true;
    txn_get_part(t, bytes_of(key, sizeof(key)), 0, 100);
    T_OK(txn_start(x.client, t));
}

/* The follower that has served a read; 0: it went to the leader. */
static uint32_t follower_of(uint8_t shard)
{
    struct txn t CLEANUP(txn_finish) = {0};
    start_read(&t, shard);
    const uint32_t asked = t.call->local ? x.client->nodes[t.call->node].id : 0;
    T_OK(txn_wait(x.client, &t, 0, NULL));
    assert_int_equal(t.reply.reads[0].value.n, 100);
    return t.bulk ? asked : 0;
}

static void mount_beside(struct fake *f, const char *ids)
{
    const struct client_options o = {.conf = fake_conf(f), .reads_locally = true};
    local_ids = ids;
    fake_lead_group(f, 1, 2);
    fake_own(f, OTHER_SHARD, 1);
    x = (struct fixture){.fake = f};
    T_OK(client_create(&o, &x.client, NULL));
    T_OK(get_key(x.client, 0, NULL));
}

static void begin(const char *ids)
{
    mount_beside(fake_create(3), ids);
    T_EVENTUALLY(follower_of(SHARD) != 0);
}

static int tear_down(void **state UNUSED)
{
    fixture_finish(&x);
    return 0;
}

static uint32_t last_asked(void)
{
    return fake_seen(x.fake, MSG_txn, fake_count(x.fake, MSG_txn) - 1).node;
}

TEST(an_address_is_local_if_this_machine_has_it)
{
    assert_int_equal(__real_wire_address_is_local("127.0.0.2:1", 0, NULL), 1);
    assert_int_equal(__real_wire_address_is_local("localhost:1", 0, NULL), 1);
    assert_int_equal(__real_wire_address_is_local("unix:/run/n1", 0, NULL), 1);
    assert_int_equal(__real_wire_address_is_local("192.0.2.77:1", 0, NULL), 0);
}

TEST_WITH(only_bulk_reads_go_to_the_local_follower, NULL, tear_down)
{
    begin("3");
    assert_int_equal(last_asked(), 3);
    T_OK(get_key(x.client, 0, NULL));
    assert_int_equal(last_asked(), 1);
}

TEST_WITH(a_local_leader_is_preferred, NULL, tear_down)
{
    begin("23");
    fake_lead(x.fake, 2);
    T_OK(get_key(x.client, 0, NULL));
    assert_int_equal(follower_of(SHARD), 0);
    assert_int_equal(last_asked(), 2);
}

TEST_WITH(another_local_node_stands_in_for_one_that_is_down, NULL, tear_down)
{
    begin("23");
    fake_stop(x.fake, 3);
    T_EVENTUALLY(follower_of(SHARD) == 2);
}

TEST_WITH(a_node_that_the_conf_lacks_is_found, NULL, tear_down)
{
    mount_beside(fake_create_joined(3, 2), "3");
    T_OK(client_learn_nodes(x.client, 1, NULL));
    T_EVENTUALLY(follower_of(SHARD) == 3);
}

TEST_WITH(an_error_sends_only_that_read_to_the_leader, NULL, tear_down)
{
    const uint32_t errors[] = {ERR_BUSY, ERR_CORRUPT, ERR_IO, ERR_WRONG_GROUP, ERR_INVALID};
    begin("3");
    for (unsigned i = 0; i < 2 * ARRAY_LEN(errors); i++) {
        fake_script(x.fake, 3, i % 2 ? STATUS : STATUS_REPLY, errors[i / 2]);
        assert_int_equal(follower_of(SHARD), 0);
        assert_int_equal(follower_of(SHARD), 3);
    }
}

TEST_WITH(a_missing_replica_excludes_only_its_group_until_it_is_there, NULL, tear_down)
{
    begin("3");
    fake_script(x.fake, 3, NOT_LEADER, 0);
    assert_int_equal(follower_of(OTHER_SHARD), 0);
    assert_int_equal(follower_of(SHARD), 3);
    assert_int_equal(follower_of(OTHER_SHARD), 0);
    T_EVENTUALLY(follower_of(OTHER_SHARD) == 3);
}

TEST_WITH(a_hung_node_gets_one_read_and_then_none_until_it_answers, NULL, tear_down)
{
    begin("3");
    fake_hang(x.fake, 3, true);
    assert_int_equal(follower_of(SHARD), 0);
    const uint64_t before = retries(x.client);
    for (unsigned i = 0; i < 10; i++)
        assert_int_equal(follower_of(SHARD), 0);
    assert_int_equal(retries(x.client), before);
    fake_hang(x.fake, 3, false);
    T_EVENTUALLY(follower_of(SHARD) == 3);
}

TEST_WITH(a_restarted_node_is_used_again, NULL, tear_down)
{
    begin("3");
    fake_restart(x.fake, 3);
    (void)follower_of(SHARD);
    T_EVENTUALLY(follower_of(SHARD) == 3);
}

/* Waits for a read that n3 has held for so long, while it has answered another. */
static int wait_for_overtaken(unsigned ms, unsigned deadline_ms)
{
    struct txn t CLEANUP(txn_finish) = {0};
    const unsigned before = fake_count(x.fake, MSG_txn);
    fake_script(x.fake, 3, EXECUTE_SILENT, 0);
    start_read(&t, SHARD);
    T_EVENTUALLY(fake_count(x.fake, MSG_txn) > before);
    assert_int_equal(follower_of(SHARD), 3);
    t.call->sent_ns -= ms * UINT64_C(1000000);
    return txn_wait(x.client, &t, deadline_ms, NULL);
}

TEST_WITH(a_read_stays_at_a_busy_node, NULL, tear_down)
{
    begin("3");
    assert_int_equal(wait_for_overtaken(1100, 200), -ERR_TIMEOUT);
    assert_int_equal(follower_of(SHARD), 3);
}

TEST_WITH(a_read_that_is_overtaken_for_too_long_goes_to_the_leader, NULL, tear_down)
{
    begin("3");
    T_OK(wait_for_overtaken(3000, 0));
    assert_int_equal(last_asked(), 1);
}

TEST_WITH(a_read_outlasts_a_short_lag, NULL, tear_down)
{
    struct txn t CLEANUP(txn_finish) = {0};
    begin("3");
    fake_script(x.fake, 3, EXECUTE_SILENT, 0);
    start_read(&t, SHARD);
    assert_int_equal(txn_wait(x.client, &t, 1150, NULL), -ERR_TIMEOUT);
    assert_int_equal(last_asked(), 3);
}

TEST_WITH(read_from_leader_turns_it_off, NULL, tear_down)
{
    struct fake *f = fake_create(3);
    g_autofree char *text = NULL;
    assert_true(g_file_get_contents(fake_conf(f), &text, NULL, NULL));
    g_autofree char *longer = g_strconcat(text, "read-from leader\n", NULL);
    t_write_file(fake_conf(f), longer, strlen(longer));
    mount_beside(f, "3");
    assert_null(x.client->local);
    assert_int_equal(follower_of(SHARD), 0);
}

T_MAIN()
