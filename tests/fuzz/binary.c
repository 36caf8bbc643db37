/* SPDX-License-Identifier: Apache-2.0 */
/* Nodes judge samples of users' files, and parse them as Protocol Buffers for that. */
#include "mr/base/binary.h"
#include "mr/base/protobuf.h"
#include "tests/fuzz/fuzz.h"

void fuzz_one(struct bytes in)
{
    struct binary_sample s = {0};
    binary_sample_add(&s, in);
    (void)binary_detect(&s);
    (void)protobuf_detect(in, true); /* a read past the end would not show inside the sample */
}

void fuzz_seeds(void)
{
    fuzz_seed_text("\n\5alice\20\x96\1\35four");
    fuzz_seed_text("\5\n\3ann\5\n\3bob");
    fuzz_seed_text("\1x\4y\5z\n2\1x\4y\5z\n3\1x");
}
