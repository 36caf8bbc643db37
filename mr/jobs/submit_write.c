/* SPDX-License-Identifier: Apache-2.0 */
/* Writes files on behalf of the submitting user. */
#include "mr/jobs/submit_impl.h"

#include <errno.h>

const struct volume_caller submit_itself = {.capable = true};

int submit_write(struct submit *s, fs_ino dir, const char *name, const struct volume_caller *who,
                 uint32_t mode, struct bytes text)
{
    struct volume_file *f;
    int no = volume_unlink(s->o->v, dir, name, &submit_itself);
    if (no < 0 && no != -ENOENT)
        return no;
    no = job_acl_create(s->o->v, dir, dir, name, who, mode, &f);
    if (no < 0)
        return no;
    for (size_t at = 0; at < text.n && no == 0;) {
        int64_t k = volume_write(f, text.p + at, text.n - at, at, who);
        at += k > 0 ? (size_t)k : 0;
        no = (int)MIN(k, 0);
    }
    if (no == 0)
        no = volume_flush(f);
    volume_file_close(f);
    return no;
}
