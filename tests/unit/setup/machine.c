/* SPDX-License-Identifier: Apache-2.0 */
/* Other spellings of a host. The resolver knows "a" and "b" as one machine, and does not answer for "silent". */
#include "cluster/setup/machine.h"

#include <semaphore.h>
#include "cluster/base/clock.h"
#include "tests/lib/t.h"

#define LONG_MS 60000

static _Atomic unsigned names; /* that were looked up */
static sem_t silence_ends;

typeof(addr_resolve) __wrap_addr_resolve, __real_addr_resolve;

int __wrap_addr_resolve(const struct addr *a, struct errmsg *msg, struct addr_sock *ret, int max)
{
    const bool is_known = g_str_equal(a->host, "a") || g_str_equal(a->host, "b");
    if (addr_is_numeric(a))
        return __real_addr_resolve(a, msg, ret, max);
    names++;
    if (g_str_equal(a->host, "silent"))
        sem_wait(&silence_ends);
    return is_known ? __real_addr_resolve(&(struct addr){.port = a->port, .host = "127.0.0.1"}, msg,
                                          ret, max)
                    : errmsg_set(msg, -ERR_UNREACHABLE, "unknown");
}

TEST(a_host_is_looked_up_once_for_all_comparisons)
{
    names = 0;
    const struct machine_host h = machine_look_up("a:1", clock_deadline(LONG_MS));
    assert_false(machine_is_alias(&h, "c:1"));
    assert_true(machine_is_alias(&h, "b:2"));
    assert_int_equal(names, 3);
    assert_true(machine_is_same_port(&h, "b:1"));
    assert_false(machine_is_same_port(&h, "b:2"));
}

TEST(a_silent_resolver_ends_the_look_ups_at_the_deadline)
{
    sem_init(&silence_ends, 0, 0);
    const struct machine_host h = machine_look_up("127.0.0.1:1", clock_deadline(50));
    assert_false(machine_is_alias(&h, "silent:1"));
    assert_false(machine_is_alias(&h, "a:1"));
    assert_true(machine_is_same_port(&h, "127.0.0.1:1"));
    sem_post(&silence_ends);
}

T_MAIN()
