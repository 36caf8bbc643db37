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
    const int rc = remarks_object(&t->remarks, &t->msg, -ERR_FORMAT, "container",
                                  "%s is %s, not text, but the command seems to read lines (unpack "
                                  "or exclude it; if that is meant, write split: file%s)",
                                  in->path, in->container->name,
                                  in->compression ? ", and decompress it in the command" : "");
    t->fatal |= rc < 0;
    return rc;
}
