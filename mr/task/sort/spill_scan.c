/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/sort/spill_scan.h"

int spill_scan_init(struct spill_scan *s, int fd)
{
    *s = (struct spill_scan){.fd = fd};
    spill_reader_init(&s->reader, fd, 0, 0);
    return spill_index_read(fd, &s->index);
}

void spill_scan_finish(struct spill_scan *s)
{
    spill_reader_finish(&s->reader);
    spill_index_finish(&s->index);
}

int spill_scan_next(struct spill_scan *s, struct record *ret)
{
    int rc;
    while ((rc = spill_next(&s->reader, ret)) == 0 && s->partition < s->index.partitions) {
        const struct spill_section *x = &s->index.sections[s->partition++];
        spill_reader_finish(&s->reader);
        spill_reader_init(&s->reader, s->fd, x->off, x->bytes);
    }
    return rc;
}
