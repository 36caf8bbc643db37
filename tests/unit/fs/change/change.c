/* SPDX-License-Identifier: Apache-2.0 */
/* The bus of change events. */
#include "fs/change/change.h"

#include <pthread.h>
#include <sched.h>
#include "tests/lib/t.h"

static void note_kind(void *kinds, const struct change *change)
{
    *(unsigned *)kinds |= change->kind;
}

static void publish_each_kind(struct change_bus *bus)
{
    for (unsigned kind = CHANGE_INODE; kind <= CHANGE_ROLLED_BACK; kind <<= 1)
        change_publish(bus, (struct change){.kind = (enum change_kind)kind});
}

TEST(each_subscriber_gets_the_kinds_that_it_asked_for)
{
    struct change_bus bus = {0};
    unsigned a = 0, b = 0;
    change_subscribe(&bus, CHANGE_INODE | CHANGE_NAME, note_kind, &a);
    change_subscribe(&bus, CHANGE_NAME | CHANGE_LOCKS, note_kind, &b);
    publish_each_kind(&bus);
    assert_int_equal(a, CHANGE_INODE | CHANGE_NAME);
    assert_int_equal(b, CHANGE_NAME | CHANGE_LOCKS);
}

TEST(unsubscribing_frees_the_slot_and_leaves_the_others)
{
    struct change_bus bus = {0};
    unsigned stays = 0, goes = 0;
    change_subscribe(&bus, CHANGE_DATA, note_kind, &stays);
    for (unsigned i = 0; i < 2 * CHANGE_SUBSCRIBERS_MAX; i++) {
        change_subscribe(&bus, CHANGE_DATA, note_kind, &goes);
        change_unsubscribe(&bus, note_kind, &goes);
    }
    publish_each_kind(&bus);
    assert_int_equal(stays, CHANGE_DATA);
    assert_int_equal(goes, 0);
}

struct slow {
    struct change_bus bus;
    _Atomic bool entered, returned;
};

static void stay_until_unsubscribed(void *ctx, const struct change *change UNUSED)
{
    struct slow *s = ctx;
    s->entered = true;
    while (s->bus.subscribers[0].kinds)
        (void)sched_yield();
    for (unsigned i = 0; i < 100; i++)
        (void)sched_yield();
    s->returned = true;
}

static void *publisher_main(void *bus)
{
    change_publish(bus, (struct change){.kind = CHANGE_LOCKS});
    return NULL;
}

TEST(unsubscribing_waits_for_a_call_in_progress)
{
    struct slow s = {0};
    pthread_t publisher;
    change_subscribe(&s.bus, CHANGE_LOCKS, stay_until_unsubscribed, &s);
    assert_int_equal(pthread_create(&publisher, NULL, publisher_main, &s.bus), 0);
    while (!s.entered)
        (void)sched_yield();
    change_unsubscribe(&s.bus, stay_until_unsubscribed, &s);
    bool returned = s.returned;
    assert_int_equal(pthread_join(publisher, NULL), 0);
    assert_true(returned);
}

T_MAIN()
