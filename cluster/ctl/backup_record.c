/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/backup_record.h"

#include <string.h>
#include "cluster/base/clock.h"
#include "cluster/base/proto/backup_outcome.h"
#include "cluster/ctl/ctl.h"
#include "cluster/survey/records.h"

#define SECOND_NS    UINT64_C(1000000000)
#define LIMIT_S      5
#define REASON_BYTES 300u

static uint64_t deadline(void)
{
    return clock_mono_ns() + LIMIT_S * SECOND_NS;
}

static bool is_worth_reporting(int err)
{
    return err < 0 && err != -ERR_DENIED;
}

void backup_record_begin(struct client *c)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct errmsg msg;
    if (client_new_session(c) < 0)
        return;
    enc_u64(&e, clock_wall_ns() / SECOND_NS);
    enc_u64(&e, client_session(c));
    (void)!record_put(c, BACKUP_BEGUN_RECORD, enc_view(&e), deadline(), &msg);
}

bool backup_record_has_begun(struct client *c)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_record_list_reply list;
    struct errmsg msg = {""};
    return record_list_ask_leader(c, deadline(), &a, &list, &msg) == 0 &&
           record_list_find(&list, BACKUP_BEGUN_RECORD) != NULL;
}

void backup_record_end(struct client *c, enum backup_result result, const char *text)
{
    const uint64_t deadline_ns = deadline();
    struct enc e CLEANUP(enc_finish) = {0};
    struct errmsg msg = {""};
    g_autofree char *reason = g_utf8_make_valid(text, (gssize)strnlen(text, REASON_BYTES));
    enc_u64(&e, clock_wall_ns() / SECOND_NS);
    enc_u8(&e, result == BACKUP_FAILED);
    enc_raw(&e, reason, strlen(reason));
    int err = result == BACKUP_GOOD
                  ? record_put(c, BACKUP_GOOD_RECORD, enc_view(&e), deadline_ns, &msg)
                  : 0;
    if (err == 0)
        err = record_put(c, BACKUP_LAST_RECORD, enc_view(&e), deadline_ns, &msg);
    if (err == 0)
        err = record_put(c, BACKUP_BEGUN_RECORD, BYTES_NONE, deadline_ns, &msg);
    if (is_worth_reporting(err))
        (void)ctl_error("backup: cannot record this attempt for raftfsctl health: %s", msg.text);
}

void backup_record_clear(struct client *c)
{
    static const char *const names[] = {BACKUP_GOOD_RECORD, BACKUP_LAST_RECORD,
                                        BACKUP_BEGUN_RECORD};
    const uint64_t deadline_ns = deadline();
    struct errmsg msg = {""};
    int err = 0;
    for (size_t i = 0; i < ARRAY_LEN(names) && err == 0; i++)
        err = record_put(c, names[i], BYTES_NONE, deadline_ns, &msg);
    if (is_worth_reporting(err))
        (void)ctl_error("restore: health may report a backup from before the restore: %s",
                        msg.text);
}
