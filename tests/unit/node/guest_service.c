/* SPDX-License-Identifier: Apache-2.0 */
/* Which requests the guest service admits. It is stopped, so it answers those with STOPPED. */
#include "cluster/base/msg.h"
#include "cluster/raftfsd/guest_service.h"
#include "fs/guest/protocol.h"
#include "tests/lib/t.h"

static struct guest_service *service;
static int status; /* of the last reply */

uint64_t node_conn_token(struct node *n UNUSED, struct net_conn *c UNUSED)
{
    return 1;
}

void node_answer(struct node *n UNUSED, uint64_t conn_token UNUSED, struct bytes frame)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_files_reply m;

    T_OK(dec_files_reply(bytes_of(frame.p + FRAME_HEAD, frame.n - FRAME_HEAD), &a, &m));
    status = m.status;
}

/* Sends the first n bytes of a request's header. */
static int status_of(enum role role, uint32_t opcode, size_t n)
{
    const struct fuse_in_header h = {.len = sizeof(h), .opcode = opcode};
    const struct net_peer from = {.role = role, .guest.directory = "/"};
    struct enc e CLEANUP(enc_finish) = {0};

    enc_files(&e, &(struct msg_files){.request = bytes_of(&h, n)});
    status = 0;
    assert_true(guest_service_serve(service, NULL, &from, MSG_files, 1, enc_view(&e)));
    return status;
}

TEST(a_node_may_only_settle_fetch_and_confirm)
{
    static const struct daemon_conf conf = {.node = 1};
    const size_t whole = sizeof(struct fuse_in_header);

    service = guest_service_create(&conf, "", NULL, NULL, NULL);
    guest_service_stop(service);
    for (uint32_t opcode = 0; opcode < 2 * GUEST_WATCH; opcode++) {
        const bool may = opcode == GUEST_SETTLE || opcode == GUEST_FETCH || opcode == GUEST_CONFIRM;
        assert_int_equal(status_of(ROLE_GUEST, opcode, whole), ERR_STOPPED);
        assert_int_equal(status_of(ROLE_NODE, opcode, whole), may ? ERR_STOPPED : ERR_INVALID);
    }
    for (size_t n = 0; n < whole; n++)
        assert_int_equal(status_of(ROLE_NODE, GUEST_SETTLE, n), ERR_INVALID);
    guest_service_destroy(service);
}

T_MAIN()
