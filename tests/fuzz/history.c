/* SPDX-License-Identifier: Apache-2.0 */
/* The saved graphs of the status page. */
#include "cluster/page/history.h"
#include "tests/fuzz/fuzz.h"

#define NOW_MS UINT64_C(1000000)

void fuzz_one(struct bytes in)
{
    struct history *CLEANUP(history_destroy) h = history_create();
    struct json j;
    history_load(h, NOW_MS, in);
    json_init(&j);
    history_json(h, &j);
    json_finish(&j);
}

void fuzz_seeds(void)
{
    struct history *CLEANUP(history_destroy) h = history_create();
    struct enc e CLEANUP(enc_finish) = {0};
    history_save(h, NOW_MS / 2, &e);
    fuzz_seed(enc_view(&e));
}
