/* SPDX-License-Identifier: Apache-2.0 */
/* What hellos say of their programs. */
#include "cluster/base/level.h"
#include "tests/sim/net_impl.h"

void net_user_hello(struct net_conn *nc, enum hello_purpose purpose)
{
    const struct levels levels = {LEVEL_OLDEST, LEVEL_NEWEST, 0};
    char text[LEVELS_TEXT_MAX];
    struct msg_hello hello = {.protocol = HELLO_PROTOCOL,
                              .cluster = SIM_CLUSTER,
                              .purpose = (uint8_t)purpose,
                              .software = levels_say(&levels, text)};
    struct enc e = {0};
    FRAME(&e, hello, 0, &hello);
    nc->net->ops->send(nc, enc_view(&e));
    enc_finish(&e);
}

void net_send_hello(struct sim_conn *c, struct bytes frame)
{
    struct sim *s = c->sim;
    const char *software =
        s->software && c->node && c->end > 0 ? s->software(c->node, c->end) : NULL;
    CLEANUP(arena_finish) struct arena a = {0};
    CLEANUP(enc_finish) struct enc e = {0};
    struct msg_hello hello;
    if (software &&
        dec_hello(bytes_of(frame.p + FRAME_HEAD, frame.n - FRAME_HEAD), &a, &hello) == 0) {
        hello.software = bytes_str(software);
        FRAME(&e, hello, 0, &hello);
        frame = enc_view(&e);
    }
    net_post_frame(c->other, frame, false, net_delay(s));
}
