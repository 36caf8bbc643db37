/* SPDX-License-Identifier: Apache-2.0 */
/* Names with several addresses. The linker puts __wrap_addr_resolve in the place of addr_resolve.
 */
#include "tests/unit/client/fixture.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>
#include "cluster/base/net/addr.h"

int __real_addr_resolve(const struct addr *a, struct errmsg *msg, struct addr_sock *ret, int max);
int __wrap_addr_resolve(const struct addr *a, struct errmsg *msg, struct addr_sock *ret, int max);

/* Stands before the real one; len 0: nothing does. */
static struct addr_sock first;

int __wrap_addr_resolve(const struct addr *a, struct errmsg *msg, struct addr_sock *ret, int max)
{
    if (!first.len)
        return __real_addr_resolve(a, msg, ret, max);
    ret[0] = first;
    int n = __real_addr_resolve(a, msg, ret + 1, max - 1);
    return n < 0 ? n : n + 1;
}

/* An address from which no answer comes, not even a refusal: its queue is full. */
static void be_silent(int ret_fds[2])
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof(to);
    for (unsigned i = 0; i < 2; i++)
        ret_fds[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(ret_fds[0], (struct sockaddr *)&to, sizeof(to)), 0);
    assert_int_equal(listen(ret_fds[0], 0), 0);
    assert_int_equal(getsockname(ret_fds[0], (struct sockaddr *)&to, &len), 0);
    assert_int_equal(connect(ret_fds[1], (struct sockaddr *)&to, sizeof(to)), 0);
    first = (struct addr_sock){.len = sizeof(to), .v4 = to};
}

TEST(a_silent_address_leaves_time_for_the_others_of_a_name)
{
    struct fixture x;
    int fds[2];
    be_silent(fds);
    fixture_init(&x, fake_create_tls(1));
    T_OK(get_key(x.client, 5000, NULL));
    fixture_finish(&x);
    close(fds[0]);
    close(fds[1]);
}

T_MAIN(T(a_silent_address_leaves_time_for_the_others_of_a_name))
