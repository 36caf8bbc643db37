/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/backup_record.h"

#include <string.h>
#include "cluster/base/backup_outcome.h"
#include "cluster/base/clock.h"
#include "cluster/base/level.h"
#include "cluster/ctl/ctl.h"
#include "cluster/survey/records.h"

#define SECOND_NS    UINT64_C(1000000000)
#define LIMIT_S      5
#define RETRY_US     100000
#define REASON_BYTES 300u

static int put(struct client *c, const char *name, const char *failure, uint64_t deadline_ns,
               struct errmsg *msg)
{
    struct enc e CLEANUP(enc_finish) = {0};
    g_autofree char *reason = g_utf8_make_valid(failure, (gssize)strnlen(failure, REASON_BYTES));
    int err;
    enc_u64(&e, clock_wall_ns() / SECOND_NS);
    enc_u8(&e, failure[0] != '\0');
    enc_raw(&e, reason, strlen(reason));
    while ((err = record_put(c, name, enc_view(&e), deadline_ns, msg)) == -ERR_BUSY)
        g_usleep(RETRY_US);
    return err;
}

void backup_record(struct client *c, bool made, const char *failure)
{
    const uint64_t deadline_ns = clock_mono_ns() + LIMIT_S * SECOND_NS;
    struct errmsg msg = {""};
    /* The level may have risen since the client has heard of it, so only the answer tells. */
    int err = made ? put(c, BACKUP_GOOD_RECORD, "", deadline_ns, &msg) : 0;
    if (err == 0)
        err = put(c, BACKUP_LAST_RECORD, failure, deadline_ns, &msg);
    if (err < 0 && err != -ERR_DENIED && client_level(c) >= LEVEL_6)
        (void)ctl_error("backup: health will not know of this attempt: %s", msg.text);
}
