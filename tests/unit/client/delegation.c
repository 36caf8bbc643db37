/* SPDX-License-Identifier: Apache-2.0 */
/* What the client does for the holder of a write delegation, and for those that meet one. */
#include "tests/unit/client/setup.h"

#include <pthread.h>
#include <semaphore.h>
#include "cluster/base/proto/delegation.h"
#include "cluster/client/impl.h"

static int one_with_session(void **state UNUSED)
{
    fixture_init(&x, fake_create(1));
    T_OK(put_key(x.client, 0, NULL));
    return 0;
}

static uint16_t shard(void)
{
    return get_be16(a_key().p);
}

static void take(void)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_take(&t, shard(), &(struct delegation_claim){bytes_str("I"), .first = 1, .end = 9});
    T_OK(txn_run(x.client, &t, 0, NULL));
}

static int batch(void)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_delegated(&t, shard(), 1);
    txn_put(&t, a_key(), bytes_str("value"));
    return txn_run(x.client, &t, 10000, NULL);
}

static struct fake_seen last(void)
{
    return fake_seen(x.fake, MSG_txn, fake_count(x.fake, MSG_txn) - 1);
}

TEST_WITH(a_read_and_a_write_that_meet_a_delegation_are_sent_again, one_with_session, tear_down)
{
    fake_script(x.fake, 1, STATUS, ERR_DELEGATED);
    T_OK(get_key(x.client, 0, NULL));
    fake_script(x.fake, 1, STATUS, ERR_DELEGATED);
    T_OK(put_key(x.client, 0, NULL));
    assert_int_equal(last().seq, 2);
}

TEST_WITH(a_speculative_read_that_meets_a_delegation_is_busy, one_with_session, tear_down)
{
    struct txn t CLEANUP(txn_finish) = {.speculative = true};
    txn_get(&t, a_key());
    fake_script(x.fake, 1, STATUS, ERR_DELEGATED);
    assert_int_equal(txn_run(x.client, &t, 0, NULL), -ERR_BUSY);
    assert_int_equal(last().acked_below, READ_SPECULATIVE);
}

TEST_WITH(a_write_that_waits_for_a_delegation_gives_up_its_place_in_the_window, one_with_session,
          tear_down)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_put(&t, a_key(), bytes_str("waits"));
    fake_script(x.fake, 1, STATUS, ERR_DELEGATED);
    T_OK(txn_start(x.client, &t));
    T_EVENTUALLY(fake_count(x.fake, MSG_txn) == 2);
    for (unsigned i = 0; i < SESSION_WINDOW / 2; i++)
        T_OK(put_key(x.client, 0, NULL));
    T_OK(txn_wait(x.client, &t, 0, NULL));
    assert_int_equal(last().seq, 2 + SESSION_WINDOW / 2 + 1);
    assert_int_equal(last().acked_below, last().seq);
}

TEST_WITH(reads_name_the_session_once_it_has_sent_a_take, one_with_session, tear_down)
{
    T_OK(get_key(x.client, 0, NULL));
    assert_int_equal(last().client, 0);
    take();
    T_OK(get_key(x.client, 0, NULL));
    assert_int_equal(last().client, client_session(x.client));
    assert_int_equal(last().seq, 0); /* it asks for no promise */
}

TEST_WITH(a_batch_waits_for_space, one_with_session, tear_down)
{
    fake_script(x.fake, 1, STATUS, ERR_NO_SPACE);
    T_OK(batch());
    fake_script(x.fake, 1, STATUS, ERR_NO_SPACE);
    assert_int_equal(put_key(x.client, 0, NULL), -ERR_NO_SPACE);
}

/* Takes the answer only when the semaphore is posted, so its write is outstanding until then. */
static void *put_slowly(void *go)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_put(&t, a_key(), bytes_str("slow"));
    int rc = txn_start(x.client, &t);
    (void)sem_wait(go);
    return GINT_TO_POINTER(rc < 0 ? rc : txn_wait(x.client, &t, 0, NULL));
}

TEST_WITH(other_writes_of_a_holder_leave_places_in_the_window_to_its_batches, one_with_session,
          tear_down)
{
    sem_t go;
    pthread_t thread;
    void *rc;
    assert_int_equal(sem_init(&go, 0, 0), 0);
    take();
    assert_int_equal(pthread_create(&thread, NULL, put_slowly, &go), 0);
    T_EVENTUALLY(fake_count(x.fake, MSG_txn) == 3);
    for (unsigned i = 0; i < SESSION_WINDOW - 1 - WINDOW_RESERVED; i++)
        T_OK(put_key(x.client, 0, NULL));
    assert_int_equal(put_key(x.client, 20, NULL), -ERR_TIMEOUT);
    for (unsigned i = 0; i < WINDOW_RESERVED; i++)
        T_OK(batch());
    sem_post(&go);
    pthread_join(thread, &rc);
    sem_destroy(&go);
    assert_null(rc);
}

T_MAIN()
