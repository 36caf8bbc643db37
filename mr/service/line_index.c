/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/line_index.h"

#include <fcntl.h>
#include <string.h>
#include "mr/base/compression.h"
#include "mr/base/format.h"

#define READ_BYTES MIB(1)
#define RESOLUTION 16384 /* A group has at most one in so many of the lines before it. */

struct indexer {
    char mark;
    uint64_t lines; /* of all files so far */
    GArray *groups; /* of the present file */
    uint8_t *buf;
};

static void add_line(struct indexer *x, uint64_t end)
{
    GArray *all = x->groups;
    if (!all->len ||
        g_array_index(all, struct line_group, all->len - 1).lines > x->lines / RESOLUTION)
        g_array_set_size(all, all->len + 1);
    struct line_group *last = &g_array_index(all, struct line_group, all->len - 1);
    last->end = end;
    last->lines++;
    x->lines++;
}

static bool is_plain(const struct glob_file *f, struct bytes head)
{
    return !compression_of(bytes_str(f->path)) && !compression_detect(head) &&
           !format_has_utf16_mark(head);
}

static bool index_file(struct indexer *x, struct volume_file *file, const struct glob_file *f)
{
    for (uint64_t at = 0; at < f->size;) {
        int64_t k = volume_read_pinned(file, x->buf, MIN(READ_BYTES, f->size - at), at);
        if (k <= 0 || (!at && !is_plain(f, bytes_of(x->buf, (size_t)k))))
            return false;
        const uint8_t *end = x->buf + k;
        for (const uint8_t *p = x->buf; (p = memchr(p, x->mark, (size_t)(end - p))); p++)
            add_line(x, at + (uint64_t)(p - x->buf) + 1);
        at += (uint64_t)k;
        if (at == f->size && end[-1] != (uint8_t)x->mark)
            add_line(x, at);
    }
    return true;
}

void line_index_build(struct volume *v, const struct volume_caller *who, char mark, GArray *files,
                      struct arena *a)
{
    g_autoptr(GArray) groups = g_array_new(FALSE, TRUE, sizeof(struct line_group));
    g_autofree uint8_t *buf = g_malloc(READ_BYTES);
    struct indexer x = {.mark = mark, .groups = groups, .buf = buf};
    for (guint i = 0; i < files->len; i++) {
        struct glob_file *f = &g_array_index(files, struct glob_file, i);
        struct source from CLEANUP(source_close) = {0};
        struct volume_file *file;
        if (!f->size || source_open(v, f->snapshot, &from) < 0 ||
            volume_file_open(from.v, f->ino, O_RDONLY, who, &file) < 0)
            continue;
        g_array_set_size(groups, 0);
        if (index_file(&x, file, f))
            f->groups = memcpy(arena_array(a, groups->len, sizeof *f->groups), groups->data,
                               groups->len * sizeof *f->groups);
        volume_file_close(file);
    }
}
