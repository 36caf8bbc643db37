/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/io/input.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>
#include "mr/task/io/held_text.h"

#define PIECE_BYTES MIB(1)

/* --- what the worker sends -------------------------------------------------------------------- */

static int next_raw(struct input *in, input_reserve *reserve, void *ctx, struct bytes *ret)
{
    uint8_t *p = reserve(ctx, PIECE_BYTES);
    ssize_t k = read(in->t->in, p, PIECE_BYTES);
    if (k < 0)
        return errmsg_set(&in->t->msg, -ERR_IO, "input: %s", strerror(errno));
    *ret = bytes_of(p, (size_t)k);
    in->ended = k == 0;
    return k > 0;
}

/* Also reads the head of what follows. */
static int read_place(struct input *in, enum task_frame *ret_type, size_t *ret_n)
{
    uint8_t at[8];
    int rc = task_read_body(in->t, at, sizeof at);
    if (rc == 0)
        in->t->first = get_le64(at);
    return rc < 0 ? rc : task_read_head(in->t, ret_type, ret_n);
}

/* The same for a frame TASK_HEAD of *n bytes. */
static int read_file_head(struct input *in, enum task_frame *ret_type, size_t *n)
{
    g_autofree uint8_t *p = g_malloc(*n);
    int rc = task_read_body(in->t, p, *n);
    if (rc == 0)
        enc_raw(&in->file_head, p, *n);
    return rc < 0 ? rc : task_read_head(in->t, ret_type, n);
}

static int read_piece(struct input *in, size_t n, struct bytes *ret)
{
    uint8_t p[8];
    int rc = n == sizeof p ? task_read_body(in->t, p, n) : -ERR_INVALID;
    uint32_t off = rc == 0 ? get_le32(p) : 0, len = rc == 0 ? get_le32(p + 4) : 0;
    if (rc == 0 && (!in->t->shm || off < INPUT_SHM_HEADROOM || off > INPUT_SHM_BYTES ||
                    len >= INPUT_SHM_BYTES - off))
        rc = -ERR_INVALID;
    if (rc == -ERR_INVALID)
        return errmsg_set(&in->t->msg, rc, "a piece outside the shared memory");
    in->in_shm = rc == 0;
    *ret = bytes_of(in->t->shm + off, len);
    return rc < 0 ? rc : 1;
}

/* If the worker is gone, the next read reports it. */
static void give_back_piece(struct input *in)
{
    while (in->in_shm && write(in->t->in, "", 1) < 0 && errno == EINTR)
        ;
    in->in_shm = false;
}

/* 0: the segment is over, or our part of it. */
static int next_sent(struct input *in, input_reserve *reserve, void *ctx, struct bytes *ret)
{
    enum task_frame type;
    size_t n;
    if (in->ended)
        return 0;
    if (in->t->raw)
        return next_raw(in, reserve, ctx, ret);
    give_back_piece(in);
    int rc = task_read_head(in->t, &type, &n);
    if (rc == 0 && type == TASK_HEAD && !in->file_head.n)
        rc = read_file_head(in, &type, &n);
    if (rc == 0 && type == TASK_GROWN && n == 0 && !in->held) {
        in->held = held_text_create(in->t->spec, in->at_start);
        rc = task_read_head(in->t, &type, &n);
    }
    if (rc == 0 && type == TASK_AT && n == 8)
        rc = read_place(in, &type, &n);
    if (rc == 0 && type == TASK_ROW_FOLLOWS && n == 0) {
        in->beyond.other = true;
        rc = task_read_head(in->t, &type, &n);
    }
    if (rc == 0 && type == TASK_BINARY && n == 0) {
        in->t->one_record = true;
        rc = task_read_head(in->t, &type, &n);
    }
    if (rc < 0)
        return rc;
    if (type == TASK_SEGMENT_END && n == 0) {
        in->ended = true;
        return 0;
    }
    if (type == TASK_REST && n == 1 && in->decompressor && !in->marked) {
        uint8_t cut;
        rc = task_read_body(in->t, &cut, 1);
        in->marked = true;
        in->cut = rc == 0 && cut;
        return rc;
    }
    if (type == TASK_PIECE)
        return read_piece(in, n, ret);
    if (type != TASK_DATA)
        return errmsg_set(&in->t->msg, -ERR_INVALID, "frame '%c' within a segment", type);
    uint8_t *p = reserve(ctx, n);
    *ret = bytes_of(p, n);
    rc = task_read_body(in->t, p, n);
    return rc < 0 ? rc : 1;
}

static uint8_t *reserve_frame(void *buffer, size_t n)
{
    uint8_t **p = buffer;
    ASSERT(n <= TASK_FRAME_MAX);
    if (!*p)
        *p = g_malloc(TASK_FRAME_MAX);
    return *p;
}

static int next_packed(void *ctx, struct bytes *ret)
{
    struct input *in = ctx;
    int rc = next_sent(in, reserve_frame, &in->packed, ret);
    in->packed_bytes += rc > 0 ? ret->n : 0;
    return rc;
}

/* --- compressed files ------------------------------------------------------------------------- */

/* An archive or a disk image is not read as records, and may well consist of zeros. */
static bool is_overexpanded(struct input *in)
{
    if (in->t->spec->old_rules || in->container ||
        !expansion_exceeds(in->ratio, in->packed_bytes, in->text_bytes))
        return false;
    if (in->sample && binary_detect(in->sample))
        in->ratio = EXPANSION_ANY;
    return in->ratio != EXPANSION_ANY;
}

static int check_expansion(struct input *in)
{
    if (in->text_bytes <= EXPANSION_FREE_BYTES || !is_overexpanded(in))
        return 0;
    return errmsg_set(&in->t->msg, -ERR_TOO_BIG,
                      "%s expands to more than %" PRIu32 " times its size " EXPANSION_REMEDY,
                      in->path, in->ratio);
}

/* Called when the members of the segment are over, before any that only complete its last line. */
static void count_expansion(struct input *in)
{
    const bool is_split = in->marked || !in->at_start;
    if (is_split && !in->t->sample && is_overexpanded(in))
        task_counter(EXPANSION_COUNTER, in->text_bytes);
    in->text_bytes = 0; /* The end may be met again. */
}

static int decompress_more(struct input *in, uint8_t *p, size_t n, size_t *ret_n)
{
    int rc = decompressor_read(in->decompressor, p, n, ret_n, &in->t->msg);
    in->text_bytes += rc > 0 ? *ret_n : 0;
    if (rc > 0 && check_expansion(in) < 0)
        rc = -ERR_TOO_BIG;
    in->t->fatal = rc == -ERR_CORRUPT || rc == -ERR_FORMAT || rc == -ERR_TOO_BIG;
    return rc;
}

static int decompress_ahead(struct input *in)
{
    size_t n = 0, k;
    int rc = 1;
    while (n < sizeof in->head &&
           (rc = decompress_more(in, in->head + n, sizeof in->head - n, &k)) > 0)
        n += k;
    in->ahead = bytes_of(in->head, n);
    in->ends_ahead = rc == 0;
    return rc;
}

static int decompress(struct input *in, uint8_t *p, size_t *ret_n)
{
    if (in->ahead.n) {
        memcpy(p, in->ahead.p, in->ahead.n);
        *ret_n = in->ahead.n;
        in->ahead.n = 0;
        return 1;
    }
    if (!in->ends_ahead)
        return decompress_more(in, p, PIECE_BYTES, ret_n);
    in->ends_ahead = false;
    return 0;
}

/* Leaves of n bytes what is ours; returns how many that are. */
static size_t keep_own(struct input *in, uint8_t *p, size_t n)
{
    bool all = !in->rest && !in->skipping;
    const uint8_t *nl = all ? NULL : memchr(p, format_mark(&in->t->format), n);
    size_t line = nl ? (size_t)(nl - p) + 1 : n;
    if (all)
        return n;
    if (in->rest) {
        in->complete = nl != NULL;
        padding_scan_feed(&in->beyond, bytes_of(p + line, n - line));
        return line;
    }
    in->skipping = !nl;
    memmove(p, p + line, n - line);
    return n - line;
}

/* Our text is over. A line that ends after it, or begins there, is ours, too, unless none of ours came
 * before. */
static void begin_rest(struct input *in)
{
    in->rest = true;
    in->complete = in->skipping;
    decompressor_resume(in->decompressor);
}

int input_discard(struct input *in)
{
    struct bytes none;
    int rc = 0;
    while (rc >= 0 && !in->ended)
        rc = next_sent(in, reserve_frame, &in->packed, &none);
    return MIN(rc, 0);
}

/* Only the task can do this for a compressed file. The worker sends enough for far more rows than a spreadsheet has. */
static int scan_beyond(struct input *in, uint8_t *p)
{
    size_t n;
    int rc = in->complete && !in->skipping && table_from_spreadsheet(&in->t->spec->table);
    while (rc > 0 && !in->beyond.other && (rc = decompress(in, p, &n)) > 0)
        padding_scan_feed(&in->beyond, bytes_of(p, n));
    in->beyond.other |= in->cut;
    return MIN(rc, 0);
}

static int end_text(struct input *in, uint8_t *p, size_t *ret_n)
{
    if (in->rest && !in->complete && in->cut)
        return errmsg_set(&in->t->msg, -ERR_TOO_BIG,
                          "%s has a line that is too long to split the file (set a larger split)",
                          in->path);
    int rc = scan_beyond(in, p);
    if (rc == 0)
        rc = input_discard(in);
    /* A table may have other line ends, and its reader ends the last line. */
    if (rc < 0 || !in->open_line || in->held || !format_has_mark(&in->t->format) ||
        in->t->spec->table.syntax)
        return rc;
    in->open_line = false;
    in->added_mark = true;
    *p = (uint8_t)format_mark(&in->t->format);
    *ret_n = 1;
    return 1;
}

static int not_text(struct input *in, const char *remedy)
{
    in->t->fatal = true;
    return errmsg_set(&in->t->msg, -ERR_FORMAT, "%s is %s, not text (%s)", in->path,
                      in->container->name, remedy);
}

/* Judges what was decompressed, once that is all of the file or of its first split. The plan cannot keep
 * such a file whole, because nodes do not decompress. Its pieces may be right for the command. */
static int check_binary(struct input *in)
{
    struct task *t = in->t;
    g_autofree struct binary_sample *sample = TAKE(in->sample);
    if (!sample || !binary_detect(sample))
        return 0;
    if (!in->marked) {
        t->one_record = true;
        in->open_line = false;
        return 0;
    }
    if (t->spec->own_split || t->sample) {
        remarks_add(&t->remarks, REMARK_WARNING, "binary",
                    "%s is not text, but the command got it in pieces (write split: 1T)", in->path);
        return 0;
    }
    const int rc = remarks_object(&t->remarks, &t->msg, -ERR_FORMAT, "binary",
                                  "%s is not text, but the command got it in pieces (write split: "
                                  "1T; or split: 16M, if pieces are meant)",
                                  in->path);
    t->fatal |= rc < 0;
    return rc;
}

static int next_text(struct input *in, uint8_t *p, size_t *ret_n)
{
    size_t n = 0;
    while (!n) {
        int rc = in->complete ? 0 : decompress(in, p, &n);
        if (rc > 0 && in->sample)
            binary_sample_add(in->sample, bytes_of(p, n));
        if (rc == 0 && !in->rest)
            count_expansion(in);
        if (rc == 0 && !in->container)
            rc = check_binary(in);
        if (rc < 0)
            return rc;
        if (in->container && in->marked)
            return not_text(in, "it cannot be split, so write split: file");
        if (rc == 0 && (in->rest || !in->marked))
            return end_text(in, p, ret_n);
        if (rc == 0)
            begin_rest(in);
        else
            n = keep_own(in, p, n);
    }
    in->open_line = !in->container && p[n - 1] != (uint8_t)format_mark(&in->t->format);
    *ret_n = n;
    return 1;
}

/* As next_text, but without the unfinished record at the end of a file that has grown. Only the first bytes tell
 * whether it has. */
static int next_records(struct input *in, uint8_t *p, size_t *ret_n)
{
    for (;;) {
        *ret_n = in->held ? held_text_take(in->held, p, PIECE_BYTES) : 0;
        if (*ret_n || in->all_held)
            return *ret_n > 0;
        int rc = next_text(in, p, ret_n);
        if (rc < 0 || !in->held || in->container)
            return rc;
        in->all_held = rc == 0;
        if (rc > 0)
            held_text_add(in->held, bytes_of(p, *ret_n));
        else if (held_text_end(in->held, in->t->one_record))
            task_counter(TASK_UNFINISHED_COUNTER, 1);
    }
}

/* --- a segment -------------------------------------------------------------------------------- */

int input_take_compression(struct input *in, size_t n)
{
    uint8_t code = 0;
    int rc = n == 1 ? task_read_body(in->t, &code, 1) : 0;
    if (rc == 0 && (code == COMPRESSION_NONE || code > COMPRESSION_LZ4))
        rc = errmsg_set(&in->t->msg, -ERR_INVALID, "an unknown compression");
    if (rc == 0)
        in->detected = (enum compression)code;
    return rc;
}

int input_each_file(struct input *in, input_file_fn *each, void *ctx)
{
    uint8_t *frame = reserve_frame(&in->piece, TASK_FRAME_MAX);
    for (;;) {
        enum task_frame type;
        size_t n;
        int rc = task_read_head(in->t, &type, &n);
        if (rc < 0 || type == TASK_END)
            return rc;
        if (type == TASK_COMPRESSION) {
            rc = input_take_compression(in, n);
        } else if (type != TASK_SEGMENT || n < TASK_SEGMENT_HEAD) {
            rc = errmsg_set(&in->t->msg, -ERR_INVALID, "frame '%c' between segments", type);
        } else if ((rc = task_read_body(in->t, frame, n)) == 0) {
            g_autofree char *path =
                g_strndup((const char *)frame + TASK_SEGMENT_HEAD, n - TASK_SEGMENT_HEAD);
            rc = each(ctx, path, get_le64(frame + 8));
        }
        if (rc < 0)
            return rc;
    }
}

void input_begin(struct input *in, const char *path, uint64_t offset)
{
    enum compression named = input_compression(in->t->spec, bytes_str(path));
    struct decompress_source s = {.compression = in->detected ? in->detected : named,
                                  .path = path,
                                  .sample = in->t->sample,
                                  .mid_file = offset > 0,
                                  .next = next_packed,
                                  .ctx = in};
    *in = (struct input){
        .t = in->t, .packed = in->packed, .piece = in->piece, .path = path, .skipping = offset > 0};
    in->unexamined = !offset && input_is_examined(in->t->spec);
    in->beyond.sep = in->t->spec->table.sep;
    in->t->place = path;
    in->t->first = offset ? PLACE_UNKNOWN : 0;
    in->compression = s.compression;
    in->at_start = !offset;
    in->ratio = expansion_ratio(s.compression, in->t->spec->expansion);
    if (s.compression)
        in->decompressor = decompressor_create(&s);
    if (s.compression && !offset && input_may_be_binary(in->t->spec))
        in->sample = g_new0(struct binary_sample, 1);
}

int input_examine(struct input *in)
{
    if (!in->unexamined)
        return 0;
    in->unexamined = false;
    int rc = in->decompressor ? decompress_ahead(in) : next_packed(in, &in->ahead);
    if (rc < 0)
        return rc;
    in->container = container_detect(bytes_str(in->path), in->ahead);
    const char *remedy = in->container ? spec_container_remedy(in->t->spec, in->container) : NULL;
    return remedy ? not_text(in, remedy) : 0;
}

static int next_ahead(struct input *in, input_reserve *reserve, void *ctx, struct bytes *ret)
{
    *ret = in->ahead;
    if (!in->in_shm)
        ret->p = memcpy(reserve(ctx, ret->n), ret->p, ret->n);
    in->ahead.n = 0;
    return 1;
}

static int next_of_head(void *ctx, struct bytes *ret)
{
    struct bytes *left = ctx;
    *ret = *left;
    left->n = 0;
    return ret->n > 0;
}

int input_read_head(struct input *in, uint8_t *p, size_t n, size_t *ret_n)
{
    struct enc stored CLEANUP(enc_finish) = in->file_head;
    struct bytes left = enc_view(&stored);
    size_t got = 0, k;
    int rc = 0;
    in->file_head = (struct enc){0};
    if (!left.n)
        return errmsg_set(&in->t->msg, -ERR_INVALID, "the head of %s is missing", in->path);
    if (!in->compression) {
        *ret_n = MIN(left.n, n);
        memcpy(p, left.p, *ret_n);
        return 0;
    }
    struct decompress_source s = {in->compression, in->path, true, false, next_of_head, &left};
    struct decompressor *u = decompressor_create(&s);
    while (got < n && (rc = decompressor_read(u, p + got, n - got, &k, &in->t->msg)) > 0)
        got += k;
    decompressor_destroy(u);
    if (rc >= 0)
        *ret_n = got;
    return MIN(rc, 0);
}

int input_next_into(struct input *in, input_reserve *reserve, void *ctx, struct bytes *ret)
{
    size_t n = 0;
    int rc = input_examine(in);
    if (rc < 0)
        return rc;
    if (!in->decompressor)
        return in->ahead.n ? next_ahead(in, reserve, ctx, ret) : next_sent(in, reserve, ctx, ret);
    uint8_t *p = reserve(ctx, PIECE_BYTES);
    rc = next_records(in, p, &n);
    *ret = bytes_of(p, n);
    return rc;
}

int input_next(struct input *in, struct bytes *ret)
{
    return input_next_into(in, reserve_frame, &in->piece, ret);
}

void input_end(struct input *in)
{
    decompressor_destroy(TAKE(in->decompressor));
    g_free(TAKE(in->sample));
    held_text_destroy(TAKE(in->held));
    enc_finish(&in->file_head);
    in->file_head = (struct enc){0};
}

void input_finish(struct input *in)
{
    g_free(TAKE(in->packed));
    g_free(TAKE(in->piece));
}
