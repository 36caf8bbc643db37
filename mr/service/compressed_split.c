/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/compressed_split.h"

#include <fcntl.h>
#include "mr/base/container.h"
#include "mr/service/binary_file.h"

int compressed_split_next(struct volume_file *f, enum compression p, uint64_t at, uint64_t end,
                          uint8_t *buf, uint64_t *ret)
{
    *ret = end;
    while (at < end) {
        int64_t k = volume_read_pinned(
            f, buf, MIN(COMPRESSED_SPLIT_BUFFER, end - at + COMPRESSION_MARK - 1), at);
        if (k < COMPRESSION_MARK) /* the file ends here, and no member is so short */
            return (int)MIN(k, 0);
        size_t found = compression_find_member(p, bytes_of(buf, (size_t)k));
        if (found < (size_t)k) {
            *ret = MIN(at + found, end);
            return 0;
        }
        at += (uint64_t)k - (COMPRESSION_MARK - 1);
    }
    return 0;
}

/* Only files of bgzip and pzstd start with their signature. Every bzip2 file starts with its
 * own, so there a second one is required. */
static bool has_members(struct volume_file *file, enum compression p, uint64_t size, uint8_t *buf)
{
    bool second = p == COMPRESSION_BZ2;
    uint64_t found, look = second ? MIN(size, COMPRESSED_SPLIT_BUFFER) : 1;
    return compressed_split_next(file, p, second, look, buf, &found) == 0 && found < look;
}

/* Errors only cost speed: a file that may be binary stays whole, and the worker reads any other
 * correctly however it is cut. */
static void probe(struct volume *v, const struct volume_caller *who, bool detect, bool binary,
                  struct glob_file *f, uint8_t *buf)
{
    enum compression p = compression_of(bytes_str(f->path));
    struct source from CLEANUP(source_close) = {0};
    struct volume_file *file;
    f->container = binary && !p;
    if ((!p && !detect && !binary) || source_open(v, f->snapshot, &from) < 0 ||
        volume_file_open(from.v, f->ino, O_RDONLY, who, &file) < 0)
        return;
    int64_t k = detect ? volume_read_pinned(file, buf, CONTAINER_HEAD, 0) : 0;
    struct bytes head = bytes_of(buf, (size_t)MAX(k, 0));
    enum compression found = compression_detect(head);
    f->compressed = found || p;
    f->container = !f->compressed && container_detect(bytes_str(f->path), head);
    if (binary && !f->compressed && !f->container &&
        binary_file_detect(file, f->size, &f->container) < 0)
        f->container = true;
    f->members = f->compressed && has_members(file, found ? found : p, f->size, buf);
    volume_file_close(file);
}

void compressed_split_probe(struct volume *v, const struct volume_caller *who, uint64_t size,
                            bool detect, bool binary, GArray *files)
{
    uint8_t *buf = g_malloc(COMPRESSED_SPLIT_BUFFER);
    for (guint i = 0; i < files->len; i++) {
        struct glob_file *f = &g_array_index(files, struct glob_file, i);
        if (f->size > size)
            probe(v, who, detect, binary, f, buf);
    }
    g_free(buf);
}

/* The decompressor at the start of the map may be meant for a side input. */
static bool decompresses_input(const struct spec *s)
{
    const char *text = s->map.text;
    const size_t first = strcspn(text, "|;&\n");
    for (guint i = 0; i < s->files->len; i++) {
        const struct spec_file *f = s->files->pdata[i];
        if (compression_of(bytes_str(f->name)) && g_strstr_len(text, (gssize)first, f->name))
            return false;
    }
    return spec_runs(&s->map) && pipeline_decompresses(text);
}

/* An empty file is not compressed text, but what is left where compressing it went wrong. */
int compressed_split_check(const struct spec *s, const GArray *files, struct errmsg *msg)
{
    bool twice = !s->each && decompresses_input(s);
    const bool never = !s->old_rules && !s->each && input_is_verbatim(s) && s->map_reads_text &&
                       !pipeline_decompresses(s->map.text);
    for (guint i = 0; i < files->len; i++) {
        const struct glob_file *f = &g_array_index(files, struct glob_file, i);
        if (never && compression_of(bytes_str(f->path)))
            return errmsg_set(msg, -ERR_CONFIG,
                              "input: %s stays compressed with split: file, but the command seems "
                              "to read lines (write split: 1T; if that is meant, end the command "
                              "with the comment # MR_INPUT)",
                              f->path);
        if (!input_compression(s, bytes_str(f->path)))
            continue;
        if (!f->size)
            return errmsg_set(msg, -ERR_CONFIG,
                              "input: %s is empty, which is not valid for a compressed file",
                              f->path);
        if (twice)
            return errmsg_set(msg, -ERR_CONFIG,
                              "input: %s is decompressed for the map, whose first command would "
                              "do it again (remove that command, or use split: file)",
                              f->path);
    }
    return 0;
}
