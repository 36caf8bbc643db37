/* SPDX-License-Identifier: Apache-2.0 */
/* A client keeps what groups promised to tell it: what its listener hears, and when. */
#include "cluster/client/impl.h"
#include "cluster/client/lease.h"
#include "tests/unit/client/fake_listen.h"
#include "tests/unit/client/setup.h"

static struct {
    pthread_mutex_t lock;
    GString *said; /* what the listener was told, in a line each */
    uint64_t until_ns;
    struct late_recall late[CALLBACK_LATE + 1]; /* one for each "!" in a recalled key */
    _Atomic unsigned n_late;
} received = {.lock = PTHREAD_MUTEX_INITIALIZER};

static void say(const char *what, uint32_t gid, uint64_t n)
{
    pthread_mutex_lock(&received.lock);
    g_string_append_printf(received.said, "%s %u %llu\n", what, gid, (unsigned long long)n);
    pthread_mutex_unlock(&received.lock);
}

static void on_forget(void *ctx UNUSED, uint32_t gid)
{
    say("forget", gid, 0);
}

/* With how many recalls the client had acknowledged before. */
static void on_recall(void *ctx UNUSED, struct bytes key)
{
    for (size_t i = 0; i < key.n; i++)
        if (key.p[i] == '!') {
            received.late[received.n_late] = client_delay_recall(x.client);
            received.n_late++;
        }
    say("recall", (uint32_t)key.n, fake_listen(x.fake, 0).done);
}

static void on_lease(void *ctx UNUSED, struct promise p, uint64_t until_ns)
{
    __atomic_store_n(&received.until_ns, until_ns, __ATOMIC_RELEASE);
    say("lease", p.gid, p.term);
}

static bool heard(const char *what)
{
    pthread_mutex_lock(&received.lock);
    bool same = strcmp(received.said->str, what) == 0;
    pthread_mutex_unlock(&received.lock);
    return same;
}

static void hear_anew(void)
{
    pthread_mutex_lock(&received.lock);
    g_string_truncate(received.said, 0);
    pthread_mutex_unlock(&received.lock);
}

static int start(struct fake *fake)
{
    static const struct client_listener listener = {
        .forget = on_forget, .recall = on_recall, .lease = on_lease};
    struct client_options o = {.conf = fake_conf(fake), .name = "a test", .listener = &listener};
    struct errmsg msg;
    x = (struct fixture){.fake = fake};
    received.said = g_string_new(NULL);
    received.n_late = 0;
    T_OK_MSG(client_create(&o, &x.client, &msg), &msg);
    return 0;
}

static int set_up(void **state UNUSED)
{
    return start(fake_create(3));
}

/* Its reads may be answered by any node. */
static int set_up_any(void **state UNUSED)
{
    struct fake *fake = fake_create(3);
    g_autofree char *text = NULL, *longer = NULL;
    assert_true(g_file_get_contents(fake_conf(fake), &text, NULL, NULL));
    longer = g_strconcat(text, "read-from any\n", NULL);
    t_write_file(fake_conf(fake), longer, strlen(longer));
    return start(fake);
}

static int end(void **state UNUSED)
{
    fixture_finish(&x);
    g_string_free(TAKE(received.said), TRUE);
    return 0;
}

static int read_in(unsigned shard, struct promise *ret)
{
    struct txn t CLEANUP(txn_finish) = {.keep = true};
    uint8_t key[3] = {0, (uint8_t)shard, 'k'};
    (void)txn_get(&t, bytes_of(key, sizeof(key)));
    int r = txn_run(x.client, &t, 10000, NULL);
    *ret = t.promise;
    return r;
}

static uint64_t promised_term(void)
{
    struct promise p;
    T_OK(read_in(3, &p));
    assert_int_equal(p.gid, 0);
    return p.term;
}

static bool parked(uint32_t gid)
{
    return fake_listen(x.fake, gid).parked;
}

/* Group 0 promises what is read from now on. */
static void begin(void)
{
    (void)promised_term();
    T_EVENTUALLY(parked(0) && heard("lease 0 5\n"));
    hear_anew();
}

/* --- what is promised ------------------------------------------------------------------------- */

TEST_WITH(a_client_that_only_reads_opens_a_session_and_is_given_promises, set_up, end)
{
    assert_int_equal(promised_term(), 0);
    T_EVENTUALLY(parked(0));
    T_EVENTUALLY(promised_term() == FAKE_TERM);
    assert_int_equal(fake_count(x.fake, MSG_session_open), 1);
    struct fake_seen last = fake_seen(x.fake, MSG_txn, fake_count(x.fake, MSG_txn) - 1);
    assert_int_equal(last.client, client_session(x.client));
    assert_int_equal(last.seq, LISTENER_SEQ);
}

TEST_WITH(a_write_is_promised_too, set_up, end)
{
    struct txn t CLEANUP(txn_finish) = {0};
    begin();
    txn_put(&t, a_key(), bytes_str("value"));
    T_OK(txn_run(x.client, &t, 0, NULL));
    assert_int_equal(t.promise.term, FAKE_TERM);
}

TEST_WITH(a_read_that_keeps_nothing_asks_for_no_promise, set_up, end)
{
    begin();
    T_OK(get_key(x.client, 0, NULL));
    assert_int_equal(fake_seen(x.fake, MSG_txn, fake_count(x.fake, MSG_txn) - 1).client, 0);
}

TEST_WITH(an_answer_to_a_second_attempt_promises_nothing, set_up, end)
{
    begin();
    fake_script(x.fake, 1, STATUS, ERR_BUSY);
    assert_int_equal(promised_term(), 0);
    assert_int_equal(promised_term(), FAKE_TERM);
}

TEST_WITH(the_leader_is_asked_for_promises_though_any_node_may_answer_reads, set_up_any, end)
{
    begin();
    for (unsigned i = 0; i < 8; i++) {
        T_OK(get_key(x.client, 0, NULL)); /* its connections are of no use for promises */
        assert_int_equal(promised_term(), FAKE_TERM);
        assert_int_equal(fake_seen(x.fake, MSG_txn, fake_count(x.fake, MSG_txn) - 1).node, 1);
    }
}

TEST_WITH(each_group_is_listened_to_on_its_own, set_up, end)
{
    struct promise p;
    fake_lead_group(x.fake, 2, 3);
    fake_own(x.fake, 7, 2);
    T_OK(read_in(7, &p));
    T_EVENTUALLY(parked(2) && heard("lease 2 5\n"));
    T_OK(read_in(7, &p));
    assert_int_equal(p.gid, 2);
    assert_int_equal(p.term, FAKE_TERM);
    assert_int_equal(fake_listen(x.fake, 0).n, 0);
    unsigned before = fake_count(x.fake, MSG_txn);
    T_OK(read_in(3, &p)); /* and who leads the other group is known as before */
    assert_int_equal(fake_count(x.fake, MSG_txn), before + 1);
}

/* So no refusal tells the client that the shard went from the one to the other. */
TEST_WITH(a_group_is_listened_to_though_its_leader_leads_the_one_that_was_asked_too, set_up, end)
{
    struct promise p;
    begin();
    fake_lead_group(x.fake, 2, 1);
    fake_own(x.fake, 7, 2);
    T_OK(read_in(7, &p));
    assert_int_equal(p.term, 0);
    T_EVENTUALLY(parked(2) && heard("lease 2 5\n"));
    T_OK(read_in(7, &p));
    assert_int_equal(p.gid, 2);
    assert_int_equal(p.term, FAKE_TERM);
}

/* --- what the listener hears ------------------------------------------------------------------ */

TEST_WITH(a_lease_counts_from_the_sending, set_up, end)
{
    begin();
    uint64_t parked_ns = clock_boot_ns(),
             before = __atomic_load_n(&received.until_ns, __ATOMIC_ACQUIRE);
    fake_renew(x.fake, 0);
    T_EVENTUALLY(heard("lease 0 5\n"));
    uint64_t until_ns = __atomic_load_n(&received.until_ns, __ATOMIC_ACQUIRE);
    assert_true(until_ns > before);
    assert_true(until_ns <= parked_ns + LISTEN_LEASE_NS);
}

TEST_WITH(what_changes_is_told_before_the_lease_and_then_acknowledged, set_up, end)
{
    begin();
    fake_recall(x.fake, 0, bytes_str("a key of it"));
    T_EVENTUALLY(heard("recall 11 0\nlease 0 5\n"));
    T_EVENTUALLY(parked(0) && fake_listen(x.fake, 0).done == 1);
}

TEST_WITH(what_another_leadership_promised_is_forgotten, set_up, end)
{
    begin();
    fake_term(x.fake, 0, 6);
    T_EVENTUALLY(heard("forget 0 0\nlease 0 6\n"));
    T_EVENTUALLY(parked(0) && fake_listen(x.fake, 0).term == 6);
    assert_int_equal(promised_term(), 6);
}

TEST_WITH(a_leader_that_steps_down_is_followed_by_the_next, set_up, end)
{
    begin();
    fake_lead(x.fake, 2);
    T_EVENTUALLY(parked(0));
    fake_term(x.fake, 0, 6);
    T_EVENTUALLY(heard("forget 0 0\nlease 0 6\n"));
}

TEST_WITH(a_leader_that_dies_is_followed_by_the_next, set_up, end)
{
    begin();
    fake_stop(x.fake, 1);
    fake_lead(x.fake, 3);
    fake_term(x.fake, 0, 6);
    T_EVENTUALLY(heard("forget 0 0\nlease 0 6\n"));
}

TEST_WITH(the_sessions_end_forgets_and_the_next_one_listens_anew, set_up, end)
{
    begin();
    uint64_t first = client_session(x.client);
    fake_expire(x.fake);
    fake_renew(x.fake, 0);
    T_EVENTUALLY(heard("lease 0 5\nforget 0 0\n"));
    assert_int_equal(promised_term(), 0);
    T_ERR(ERR_NO_SESSION, put_key(x.client, 0, NULL));
    T_OK(client_new_session(x.client));
    T_EVENTUALLY(heard("lease 0 5\nforget 0 0\nlease 0 5\n"));
    assert_int_not_equal(fake_listen(x.fake, 0).client, first);
}

TEST_WITH(a_client_that_is_refused_keeps_nothing, set_up, end)
{
    begin();
    fake_refuse(x.fake, ERR_DENIED);
    T_EVENTUALLY(heard("forget 0 0\n"));
    assert_int_equal(promised_term(), 0);
    fake_refuse(x.fake, 0);
    T_EVENTUALLY(heard("forget 0 0\nlease 0 5\n"));
}

TEST_WITH(a_client_that_asks_for_nothing_gives_the_lease_up_until_it_asks_again, set_up, end)
{
    begin();
    __atomic_store_n(&x.client->groups[0].asked_ns, 1, __ATOMIC_SEQ_CST);
    fake_renew(x.fake, 0);
    T_EVENTUALLY(parked(0) && fake_listen(x.fake, 0).want == LISTEN_IDLE);
    hear_anew();
    fake_recall(x.fake, 0, bytes_str("key"));
    T_EVENTUALLY(heard("recall 3 0\n"));
    T_EVENTUALLY(parked(0) && fake_listen(x.fake, 0).done == 1);
    assert_int_equal(promised_term(), FAKE_TERM);
    T_EVENTUALLY(parked(0) && fake_listen(x.fake, 0).want == LISTEN_LEASE);
}

static bool has_contact(void)
{
    return client_await_contact(x.client, 3, 0);
}

/* The leader answers as late as over a slow link: when the lease that it grants has expired. */
TEST_WITH(contact_outlasts_the_lease_but_not_a_long_silence, set_up, end)
{
    T_EVENTUALLY(client_await_contact(x.client, 3, clock_deadline(1000)));
    T_EVENTUALLY(parked(0) && !has_contact());
    T_EVENTUALLY(parked(0) && !has_contact() ? (fake_renew(x.fake, 0), false)
                                             : has_contact() && !client_has_lease(x.client, 3));
}

/* --- late recalls ----------------------------------------------------------------------------- */

static bool has_told(uint64_t done, unsigned n_late, uint64_t first_late)
{
    const struct fake_listen l = fake_listen(x.fake, 0);
    return l.parked && l.done == done && l.n_late == n_late && l.first_late == first_late;
}

static void recall(const char *key)
{
    fake_recall(x.fake, 0, bytes_str(key));
}

TEST_WITH(a_late_recall_is_listed_until_it_is_finished_and_holds_up_no_other, set_up, end)
{
    begin();
    recall("early");
    recall("late!");
    recall("prompt");
    T_EVENTUALLY(has_told(3, 1, 2));
    client_finish_recall(x.client, received.late[0]);
    T_EVENTUALLY(has_told(3, 0, 0));
}

TEST_WITH(a_recall_that_is_delayed_twice_is_listed_once_until_both_are_finished, set_up, end)
{
    begin();
    recall("late!!");
    T_EVENTUALLY(has_told(1, 1, 1));
    client_finish_recall(x.client, received.late[1]);
    recall("prompt");
    T_EVENTUALLY(has_told(2, 1, 1));
    client_finish_recall(x.client, received.late[0]);
    T_EVENTUALLY(has_told(2, 0, 0));
}

TEST_WITH(a_recall_is_not_acknowledged_while_too_many_are_late_to_list_it, set_up, end)
{
    begin();
    for (unsigned i = 0; i <= CALLBACK_LATE; i++)
        fake_recall(x.fake, 0, bytes_str("late!"));
    T_EVENTUALLY(received.n_late == CALLBACK_LATE + 1);
    client_finish_recall(x.client, received.late[0]);
    T_EVENTUALLY(has_told(CALLBACK_LATE + 1, CALLBACK_LATE, 2));
}

TEST_WITH(a_recall_that_is_never_finished_is_not_listed_for_ever, set_up, end)
{
    begin();
    recall("late!");
    T_EVENTUALLY((fake_renew(x.fake, 0),
                  fake_listen(x.fake, 0).done == 1 && !fake_listen(x.fake, 0).n_late));
    client_finish_recall(x.client, received.late[0]);
}

TEST_WITH(a_new_leader_hears_of_no_late_recall_of_the_old_one, set_up, end)
{
    begin();
    recall("late!");
    T_EVENTUALLY(parked(0) && fake_listen(x.fake, 0).done == 1);
    fake_term(x.fake, 0, 6);
    T_EVENTUALLY(fake_listen(x.fake, 0).term == 6);
    assert_int_equal(fake_listen(x.fake, 0).n_late, 0);
}

/* --- the end ---------------------------------------------------------------------------------- */

TEST_WITH(destroy_says_that_it_listens_no_more, set_up, end)
{
    begin();
    client_destroy(TAKE(x.client));
    assert_int_equal(fake_listen(x.fake, 0).want, LISTEN_LEAVE);
}

/* It has no deadline of its own: a test that waits for the node never ends. */
TEST_WITH(destroy_does_not_wait_for_a_node_that_is_silent, set_up, end)
{
    begin();
    fake_hang(x.fake, 1, true);
    client_destroy(TAKE(x.client));
    fake_hang(x.fake, 1, false);
}

/* --- reads under the lease -------------------------------------------------------------------- */

/* The term of the lease that a read names; 0: none. */
static uint64_t named_lease(bool leased)
{
    struct txn t CLEANUP(txn_finish) = {.leased = leased};
    unsigned before = fake_count(x.fake, MSG_leased_read);
    (void)txn_get(&t, a_key());
    T_OK(txn_run(x.client, &t, 10000, NULL));
    bool named = fake_count(x.fake, MSG_leased_read) > before;
    return named ? fake_seen(x.fake, MSG_leased_read, before).term : 0;
}

static uint64_t named_after_renewal(bool leased)
{
    fake_renew(x.fake, 0);
    return named_lease(leased);
}

TEST_WITH(a_read_names_the_lease_only_if_it_may_rely_on_it, set_up, end)
{
    T_EVENTUALLY(named_after_renewal(true) == FAKE_TERM);
    assert_int_equal(named_after_renewal(false), 0);
}

TEST_WITH(a_read_names_no_lease_that_has_expired, set_up, end)
{
    T_EVENTUALLY(named_after_renewal(true) == FAKE_TERM);
    T_EVENTUALLY(parked(0) && named_lease(true) == 0);
}

TEST_WITH(a_read_names_no_lease_that_was_given_up, set_up, end)
{
    T_EVENTUALLY(named_after_renewal(true) == FAKE_TERM);
    fake_term(x.fake, 0, 6);
    T_EVENTUALLY(fake_listen(x.fake, 0).term == 6);
    assert_int_not_equal(named_lease(true), FAKE_TERM);
}

TEST_WITH(a_client_that_listens_knows_the_group_of_a_shard_that_it_has_never_used, set_up, end)
{
    fake_lead_group(x.fake, 2, 3);
    fake_own(x.fake, 7, 2);
    begin();
    assert_int_equal(x.client->groups[client_group(x.client, 7)].gid, 2);
    assert_int_equal(fake_count(x.fake, MSG_config_get), 1);
}

static uint32_t group_after_renewal(uint16_t shard)
{
    (void)promised_term(); /* an idle client asks nothing */
    fake_renew(x.fake, 0);
    return x.client->groups[client_group(x.client, shard)].gid;
}

TEST_WITH(a_client_that_finds_one_shard_moved_learns_where_the_others_went, set_up, end)
{
    struct promise unused;
    begin();
    fake_lead_group(x.fake, 2, 3);
    fake_own(x.fake, 7, 2);
    fake_own(x.fake, 8, 2);
    T_OK(read_in(7, &unused));
    T_EVENTUALLY(group_after_renewal(8) == 2);
}

T_MAIN()
