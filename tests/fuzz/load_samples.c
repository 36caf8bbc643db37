/* SPDX-License-Identifier: Apache-2.0 */
/* The saved graphs of the status page. */
#include "cluster/web/load_samples.h"
#include "tests/fuzz/fuzz.h"

#define NOW_MS UINT64_C(1000000)

void fuzz_one(struct bytes in)
{
    struct load_samples *CLEANUP(load_samples_destroy) h = load_samples_create();
    struct json j;
    load_samples_restore(h, NOW_MS, in);
    json_init(&j);
    load_samples_json(h, &j);
    json_finish(&j);
}

void fuzz_seeds(void)
{
    struct load_samples *CLEANUP(load_samples_destroy) h = load_samples_create();
    struct enc e CLEANUP(enc_finish) = {0};
    load_samples_save(h, NOW_MS / 2, &e);
    fuzz_seed(enc_view(&e));
}
