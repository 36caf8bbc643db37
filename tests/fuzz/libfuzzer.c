/* SPDX-License-Identifier: Apache-2.0 */
/* Connects a target to libFuzzer, and writes its seeds on request. */
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>
#include <string.h>
#include "tests/lib/network.h"

/* What libFuzzer calls. */
int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static const char *seeds; /* directory */
static unsigned n_seeds;

void fuzz_seed(struct bytes in)
{
    char *path = g_strdup_printf("%s/%04u", seeds, n_seeds++);

    fuzz_write(path, in);
    g_free(path);
}

/* `TARGET --seeds DIR` writes them there, and that is all. */
int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    network_isolate();
    if (*argc == 3 && strcmp((*argv)[1], "--seeds") == 0) {
        seeds = (*argv)[2];
        fuzz_seeds();
        exit(0);
    }
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    fuzz_one(bytes_of(p, n));
    return 0;
}
