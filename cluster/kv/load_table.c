/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/load_table.h"

int load_table(struct store *store, struct arena *a, enum kv_table table, load_row_fn *each,
               void *arg)
{
    struct bytes lo, hi, key, value;
    int err = 0;

    layout_table_range(a, table, &lo, &hi);
    struct store_iter *it = store->ops->iter_open(store, NULL, lo, hi);
    while (!err && store->ops->iter_next(it, &key, &value))
        err = each(arg, key, value);
    int broken = store->ops->iter_close(it);
    return err ? err : broken;
}
