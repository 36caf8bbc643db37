/* SPDX-License-Identifier: Apache-2.0 */
/* Takes the place of libfuzzer.c in the ordinary builds: runs a target on its own seeds. */
#include "tests/fuzz/fuzz.h"

#include <stdio.h>
#include "tests/lib/network.h"

static GPtrArray *seeds;

/* The copy has the exact size, so that ASan sees a read beyond it. */
void fuzz_seed(struct bytes in)
{
    g_ptr_array_add(seeds, g_bytes_new(in.p, in.n));
}

int main(void)
{
    network_isolate();
    seeds = g_ptr_array_new_with_free_func((GDestroyNotify)g_bytes_unref);
    fuzz_seeds();
    ASSERT(seeds->len > 0);
    for (guint i = 0; i < seeds->len; i++) {
        gsize size;
        const void *seed = g_bytes_get_data(seeds->pdata[i], &size);
        fuzz_one(bytes_of(size ? seed : "", size));
    }
    printf("%u seeds\n", seeds->len);
    g_ptr_array_unref(seeds);
    return 0;
}
