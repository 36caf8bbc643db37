/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/content_digest.h"

#include <glib.h>
#include <isa-l/crc64.h>

void content_digest_add(struct content_digest *d, struct bytes b)
{
    if (d->size < CONTENT_HEAD_BYTES)
        d->head = crc64_ecma_refl(d->head, b.p, MIN(b.n, CONTENT_HEAD_BYTES - d->size));
    d->ecma = crc64_ecma_refl(d->ecma, b.p, b.n);
    d->jones = crc64_jones_refl(d->jones, b.p, b.n);
    d->size += b.n;
}
