/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/state/file_list.h"

#define MAGIC     "raftfsFL"
#define LENGTH_AT 8
#define COUNT_AT  12
#define CRC_BYTES 4

static void clear_file(gpointer p)
{
    g_free(((struct listed_file *)p)->name);
}

GArray *file_list_create(void)
{
    GArray *list = g_array_new(FALSE, FALSE, sizeof(struct listed_file));
    g_array_set_clear_func(list, clear_file);
    return list;
}

static gint compare_names(gconstpointer a, gconstpointer b)
{
    return strcmp(((const struct listed_file *)a)->name, ((const struct listed_file *)b)->name);
}

void file_list_sort(GArray *list)
{
    g_array_sort(list, compare_names);
}

bool file_list_find(const GArray *list, const char *name, guint *ret_index)
{
    guint lo = 0, hi = list->len;
    while (lo < hi) {
        guint mid = lo + (hi - lo) / 2;
        int order = strcmp(file_list_at(list, mid)->name, name);
        if (order == 0) {
            *ret_index = mid;
            return true;
        }
        if (order < 0)
            lo = mid + 1;
        else
            hi = mid;
    }
    return false;
}

void file_list_encode(const GArray *list, struct enc *e)
{
    enc_reset(e);
    enc_raw(e, MAGIC, strlen(MAGIC));
    enc_u32(e, 0);
    enc_u32(e, list->len);
    for (guint i = 0; i < list->len; i++) {
        const struct listed_file *f = file_list_at(list, i);
        enc_bytes(e, bytes_str(f->name));
        enc_u64(e, f->size);
        enc_u64(e, f->mtime_ns);
        enc_u64(e, f->id.random);
        enc_u64(e, f->id.mtime_ns);
        enc_u32(e, f->source);
    }
    put_le32(e->p + LENGTH_AT, (uint32_t)e->n + CRC_BYTES);
    enc_u32(e, crc32c(0, e->p, e->n));
}

int file_list_length(const uint8_t *header, size_t *ret)
{
    size_t length = get_le32(header + LENGTH_AT);
    if (memcmp(header, MAGIC, strlen(MAGIC)) != 0 || length < FILE_LIST_HEADER + CRC_BYTES ||
        length > FILE_LIST_BYTES_MAX)
        return -ERR_CORRUPT;
    *ret = length;
    return 0;
}

static bool is_valid_name(struct bytes name)
{
    if (name.n == 0 || name.n > FILE_LIST_NAME_MAX || name.p[0] == '.')
        return false;
    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] <= ' ' || name.p[i] == '/' || name.p[i] >= 127)
            return false;
    return true;
}

int file_list_decode(struct bytes in, GArray **ret)
{
    size_t length;
    if (in.n < FILE_LIST_HEADER || file_list_length(in.p, &length) < 0 || length != in.n ||
        get_le32(in.p + length - CRC_BYTES) != crc32c(0, in.p, length - CRC_BYTES))
        return -ERR_CORRUPT;
    const uint32_t count = get_le32(in.p + COUNT_AT);
    if (count > FILE_LIST_FILES_MAX)
        return -ERR_CORRUPT;
    struct dec d = dec_of(bytes_of(in.p + FILE_LIST_HEADER, length - FILE_LIST_HEADER - CRC_BYTES));
    g_autoptr(GArray) list = file_list_create();
    struct bytes previous = BYTES_NONE;
    for (uint32_t i = 0; i < count; i++) {
        struct listed_file f;
        const struct bytes name = dec_bytes(&d);
        f.size = dec_u64(&d);
        f.mtime_ns = dec_u64(&d);
        f.id.random = dec_u64(&d);
        f.id.mtime_ns = dec_u64(&d);
        f.source = dec_u32(&d);
        if (!dec_ok(&d) || !is_valid_name(name) || bytes_cmp(previous, name) >= 0 ||
            f.size > FILE_LIST_SIZE_MAX)
            return -ERR_CORRUPT;
        previous = name;
        f.name = g_strndup((const char *)name.p, name.n);
        g_array_append_val(list, f);
    }
    if (!dec_done(&d))
        return -ERR_CORRUPT;
    *ret = TAKE(list);
    return 0;
}
