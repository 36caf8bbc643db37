/* SPDX-License-Identifier: Apache-2.0 */
/* A name whose resolver does not answer. */
#include "cluster/base/clock.h"
#include "cluster/base/level.h"
#include "cluster/client/wire.h"
#include "tests/lib/resolver.h"

static int open_wire(uint64_t deadline_ns, struct client_cancel *cancel, struct errmsg *msg)
{
    struct wire *w = NULL;
    struct wire_levels levels = {0};
    resolver_hangs = true;
    int err = wire_open(&(struct wire_dial){.address = "hangs.test:1", .levels = &levels},
                        deadline_ns, cancel, &w, msg);
    T_EVENTUALLY(n_hanging == 1); /* nobody has waited for it */
    resolver_hangs = false;
    T_EVENTUALLY(n_hanging == 0);
    return err;
}

TEST(a_look_up_does_not_outlast_the_deadline)
{
    struct errmsg msg = {""};
    T_ERR(ERR_TIMEOUT, open_wire(clock_mono_ns() + 1000000, NULL, &msg));
    T_CONTAINS(msg.text, "hangs.test");
}

TEST(a_look_up_can_be_cancelled)
{
    struct errmsg msg = {""};
    struct client_cancel cancel;
    T_OK(client_cancel_init(&cancel));
    client_cancel_fire(&cancel);
    T_ERR(ERR_CANCELED, open_wire(0, &cancel, &msg));
    client_cancel_finish(&cancel);
}

T_MAIN()
