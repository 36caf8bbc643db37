/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/line_filter.h"

int line_filter_check(const struct input *in)
{
    struct task *t = in->t;
    if (!in->container || !t->spec->map_reads_text)
        return 0;
    if (!t->spec->pack) { /* `split: file` says that it is meant */
        remarks_add(&t->remarks, REMARK_WARNING, "container", "%s is %s, not text", in->path,
                    in->container->name);
        return 0;
    }
    /* Not `split: file`, with which compressed text beside it would stay compressed. */
    const int rc = remarks_object(&t->remarks, &t->msg, -ERR_FORMAT, "container",
                                  "%s is %s, not text, but the command seems to read lines (unpack "
                                  "or exclude it; if that is meant, end the command with the "
                                  "comment # MR_INPUT)",
                                  in->path, in->container->name);
    t->fatal |= rc < 0;
    return rc;
}
