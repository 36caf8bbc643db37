/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a backup's sections in order, and verifies their checksums (stream.h). */
#include "cluster/backup/stream_impl.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "cluster/base/level.h"

#define WINDOW_BYTES (SECTION_HEAD + SECTION_BYTES_MAX)

struct stream {
    char *name;
    int fd;
    uint64_t at; /* where the next section begins */
    uint32_t sections;
    struct cipher *cipher; /* NULL: it is not encrypted, or only its head may be read */
    struct unpacker unpacker;
    /* window[begin, end) has the bytes from `at` on. A pipe cannot seek, so what turned out to be no
     * section is searched here for the next one. */
    uint8_t *window, *unpacked;
    size_t begin, end;
    struct backup_head head;
    struct dec rows; /* left of the section */
    struct backup_totals totals;
    bool ended;
    bool seeks_copies;
    bool lost;       /* the last call failed: `at` may be anywhere */
    bool has_failed; /* some call did */
    size_t last_n;   /* the key of the row before */
    uint8_t last[KEY_MAX];
};

static int damaged(const struct stream *s, struct errmsg *msg, const char *what)
{
    return errmsg_set(msg, -ERR_CORRUPT, "%s is damaged: %s, at byte %" PRIu64, s->name, what,
                      s->at);
}

/* --- sections ----------------------------------------------------------------------------------- */

/* Zeros stand for a sector that cannot be read. Returns how many, or -1. */
static ssize_t skip_sector(struct stream *s, size_t most)
{
    struct stat st;
    off_t at = lseek(s->fd, 0, SEEK_CUR);
    size_t n = MIN(most, SECTOR_BYTES - (size_t)at % SECTOR_BYTES);
    if (at < 0 || fstat(s->fd, &st) < 0 || at >= st.st_size || lseek(s->fd, (off_t)n, SEEK_CUR) < 0)
        return errno = EIO, -1;
    memset(s->window + s->end, 0, n);
    return (ssize_t)n;
}

/* The next n bytes, fewer if the file ends there. They live until the next call. */
static int peek(struct stream *s, size_t n, struct bytes *ret, struct errmsg *msg)
{
    if (s->begin + n > WINDOW_BYTES || s->begin == s->end) {
        memmove(s->window, s->window + s->begin, s->end - s->begin);
        s->end -= s->begin;
        s->begin = 0;
    }
    while (s->end < s->begin + n) {
        ssize_t r = read(s->fd, s->window + s->end, s->begin + n - s->end);
        if (r < 0 && errno == EIO && s->lost)
            r = skip_sector(s, s->begin + n - s->end);
        if (r < 0 && errno == EINTR)
            continue;
        if (r < 0)
            return errmsg_set(msg, err_from_errno(errno), "%s: %s, at byte %" PRIu64, s->name,
                              strerror(errno), s->at + s->end - s->begin);
        if (r == 0)
            break;
        s->end += (size_t)r;
    }
    *ret = bytes_of(s->window + s->begin, MIN(n, s->end - s->begin));
    return 0;
}

static void consume(struct stream *s, size_t n)
{
    s->begin += n;
    s->at += n;
}

/* What the section at s->at stores, if its checksum is right. */
static int peek_stored(struct stream *s, const struct section *f, struct bytes *ret,
                       struct errmsg *msg)
{
    struct bytes b = BYTES_NONE;
    int err = peek(s, SECTION_HEAD + f->stored, &b, msg);
    if (err < 0)
        return err;
    if (b.n < SECTION_HEAD + f->stored)
        return damaged(s, msg, "it is truncated");
    b = bytes_of(b.p + SECTION_HEAD, f->stored);
    if (f->crc != section_crc(s->head.id, b))
        return damaged(s, msg, "a wrong checksum");
    *ret = b;
    return 0;
}

/* The same for its contents, in s->window or s->unpacked. */
static int peek_contents(struct stream *s, const struct section *f, struct bytes *ret,
                         struct errmsg *msg)
{
    struct bytes stored = BYTES_NONE;
    const int err = peek_stored(s, f, &stored, msg);
    if (err < 0)
        return err;
    const enum unpacked result =
        section_unpack(&s->unpacker, s->cipher, f, stored, s->unpacked, ret);
    if (result == UNPACKED)
        return 0;
    return damaged(s, msg,
                   result == ALTERED ? "a section was altered" : "it cannot be decompressed");
}

/* Seeks past a section. Returns false if that fails, or if more than the section's header has been
 * read, which happens only after damage. */
static bool skip_section(struct stream *s, const struct section *f)
{
    if (s->end - s->begin != SECTION_HEAD || lseek(s->fd, f->stored, SEEK_CUR) < 0)
        return false;
    consume(s, SECTION_HEAD);
    s->at += f->stored;
    s->sections++;
    return true;
}

/* The next section's content, in s->window or s->unpacked. */
static int read_section(struct stream *s, char *ret_kind, struct bytes *ret, struct errmsg *msg)
{
    struct bytes b = BYTES_NONE;
    struct section f;
    int err = peek(s, SECTION_HEAD, &b, msg);
    if (err < 0)
        return err;
    if (b.n > 0 && s->sections == 0 && b.p[0] != 'H')
        return errmsg_set(msg, -ERR_CORRUPT, "%s is not a backup", s->name);
    if (b.n < SECTION_HEAD)
        return damaged(s, msg, "it is truncated");
    if (!section_decode(b.p, &f) || f.number != s->sections)
        return damaged(s, msg, "a wrong checksum");
    if (s->seeks_copies && f.kind == 'R' && !f.has_copies && skip_section(s, &f)) {
        *ret_kind = f.kind;
        *ret = BYTES_NONE;
        return 0;
    }
    err = peek_contents(s, &f, ret, msg);
    if (err < 0)
        return err;
    consume(s, SECTION_HEAD + f.stored);
    s->sections++;
    *ret_kind = f.kind;
    return 0;
}

/* Goes to the next intact section, or ends the stream. The checksums of sections include the backup's id,
 * so those of another backup, which a value may hold, are passed over. */
static int find_section(struct stream *s, struct errmsg *msg)
{
    for (;; consume(s, 1)) {
        struct bytes b = BYTES_NONE;
        struct section f;
        int err = peek(s, s->end - s->begin < SECTION_HEAD ? SEARCH_BYTES : SECTION_HEAD, &b, msg);
        if (err < 0 || b.n < SECTION_HEAD) {
            s->ended = true;
            return err;
        }
        if ((b.p[0] == 'R' || section_is_end((char)b.p[0])) && section_decode(b.p, &f) &&
            f.number >= s->sections && peek_contents(s, &f, &b, NULL) == 0) {
            s->sections = f.number;
            return 0;
        }
    }
}

/* --- the head --------------------------------------------------------------------------------- */

static int parse_head(struct stream *s, struct bytes b, struct errmsg *msg)
{
    struct backup_head *h = &s->head;
    struct dec d = dec_of(b);
    struct bytes magic = dec_raw(&d, strlen(STREAM_MAGIC));
    unsigned format = dec_u32(&d);
    if (!bytes_eq(magic, bytes_str(STREAM_MAGIC)))
        return errmsg_set(msg, -ERR_CORRUPT, "%s is not a backup", s->name);
    if (format < STREAM_FORMAT_PLAIN || format > STREAM_FORMAT_ENCRYPTED)
        return errmsg_set(msg, -ERR_FORMAT, "%s has format %u: use a newer raftfsctl", s->name,
                          format);
    h->level = dec_u32(&d);
    h->cluster = dec_u64(&d);
    uint64_t id = dec_u64(&d);
    h->time_ns = dec_u64(&d);
    h->base = dec_u64(&d);
    h->base_time_ns = dec_u64(&d);
    h->shards = dec_u16(&d);
    for (unsigned i = 0; i < h->shards && i < SHARDS_MAX; i++) {
        h->counter[i] = dec_u64(&d);
        h->since[i] = dec_u64(&d);
        h->shares[i] = format >= STREAM_FORMAT_COPIES && dec_u8(&d) != 0;
        if (h->since[i] > h->counter[i] || (h->since[i] && !h->base))
            return damaged(s, msg, "an invalid header");
    }
    h->is_encrypted = format == STREAM_FORMAT_ENCRYPTED;
    if (h->is_encrypted) {
        h->key_id = dec_u32(&d);
        (void)dec_raw(&d, CIPHER_SALT_BYTES + CIPHER_TAG_BYTES);
    }
    if (!dec_done(&d) || h->shards == 0 || h->shards > SHARDS_MAX || id == 0 || id == h->base ||
        h->level > LEVEL_MAX)
        return damaged(s, msg, "an invalid header");
    h->id = id;
    return 0;
}

/* `b` is the head, which was parsed. */
static int use_key(struct stream *s, struct bytes b, const struct backup_key *key,
                   struct errmsg *msg)
{
    const struct backup_head *h = &s->head;
    if (!h->is_encrypted && !key)
        return 0;
    if (!h->is_encrypted)
        return errmsg_set(msg, -ERR_CONFIG, "%s is not encrypted, but a key is given", s->name);
    if (!key)
        return errmsg_set(msg, -ERR_CONFIG, "%s is encrypted with key %08x, and no key is given",
                          s->name, h->key_id);
    if (key->id != h->key_id)
        return errmsg_set(msg, -ERR_CONFIG, "%s is encrypted with key %08x, not with key %08x",
                          s->name, h->key_id, key->id);
    const struct bytes fields = bytes_of(b.p, b.n - CIPHER_TAG_BYTES);
    const struct bytes tag = bytes_of(b.p + fields.n, CIPHER_TAG_BYTES);
    s->cipher = cipher_create(key, STREAM_PURPOSE, tag.p - CIPHER_SALT_BYTES);
    return cipher_open(s->cipher, 0, fields, tag, NULL) ? 0
                                                        : damaged(s, msg, "its header was altered");
}

/* *ret_head lives until the next read. */
static int open_up_to_key(const char *name, int fd, struct stream **ret, struct bytes *ret_head,
                          struct errmsg *msg)
{
    if (fd < 0)
        return errmsg_set(msg, err_from_errno(errno), "%s: %s", name, strerror(errno));
    struct stream *s = g_new0(struct stream, 1);
    char kind = 0;
    *s = (struct stream){.name = g_strdup(name), .fd = fd};
    s->window = g_malloc(WINDOW_BYTES);
    s->unpacked = g_malloc(SECTION_BYTES_MAX);
    int err = read_section(s, &kind, ret_head, msg);
    if (err == 0)
        err = kind == 'H' ? parse_head(s, *ret_head, msg) : damaged(s, msg, "it has no header");
    if (err < 0)
        stream_close(s);
    else
        *ret = s;
    return err;
}

int stream_open_head(const char *name, int fd, struct stream **ret, struct errmsg *msg)
{
    struct bytes head = BYTES_NONE;
    return open_up_to_key(name, fd, ret, &head, msg);
}

int stream_open(const char *name, int fd, const struct backup_key *key, struct stream **ret,
                struct errmsg *msg)
{
    struct stream *s = NULL;
    struct bytes head = BYTES_NONE;
    int err = open_up_to_key(name, fd, &s, &head, msg);
    if (s)
        err = use_key(s, head, key, msg);
    if (err < 0)
        stream_close(s);
    else
        *ret = s;
    return err;
}

void stream_close(struct stream *s)
{
    if (!s)
        return;
    if (s->fd >= 0)
        close(s->fd);
    cipher_destroy(s->cipher);
    unpacker_finish(&s->unpacker);
    g_free(s->window);
    g_free(s->unpacked);
    g_free(s->name);
    g_free(s);
}

const struct backup_head *stream_head(const struct stream *s)
{
    return &s->head;
}

const char *stream_name(const struct stream *s)
{
    return s->name;
}

int stream_fd(const struct stream *s)
{
    return s->fd;
}

const struct cipher *stream_cipher(const struct stream *s)
{
    ASSERT(s->cipher || !s->head.is_encrypted);
    return s->cipher;
}

uint64_t stream_offset(const struct stream *s)
{
    return s->at;
}

void stream_seek_copies(struct stream *s)
{
    s->seeks_copies = true;
}

const struct backup_totals *stream_totals(const struct stream *s)
{
    return &s->totals;
}

/* --- rows ------------------------------------------------------------------------------------- */

bool stream_row_can_be(const struct backup_head *h, struct bytes previous,
                       const struct moment_row *r)
{
    if (r->key.n < 2 || r->key.n > KEY_MAX || r->value.n > VALUE_MAX)
        return false;
    unsigned shard = get_be16(r->key.p);
    if (shard >= h->shards || !head_has(h, shard) || bytes_cmp(previous, r->key) >= 0 ||
        r->version > h->counter[shard])
        return false;
    if (r->is_lost || r->version == 0)
        return r->is_lost;
    if (r->source.n == 0)
        return r->value.p || r->version <= h->since[shard];
    return h->shares[shard] && r->key.n < KEY_MAX && get_be16(r->source.p) == shard &&
           !bytes_eq(r->source, r->key);
}

struct moment_row stream_row_decode(struct dec *d)
{
    struct moment_row r = {.key = dec_raw(d, dec_u16(d))};
    r.version = dec_u64(d);
    uint32_t n = dec_u32(d);
    if (n == COPY) {
        r.follows = dec_u8(d) != 0;
        r.source = dec_raw(d, r.key.n);
    } else if (n == LOST) {
        r.is_lost = true;
    } else if (n != LEFT_OUT) {
        r.value = dec_raw(d, n);
        if (!r.value.p)
            r.value.p = (const uint8_t *)"";
    }
    return r;
}

static int take_row(struct stream *s, struct moment_row *ret, struct errmsg *msg)
{
    const struct moment_row r = stream_row_decode(&s->rows);
    if (!dec_ok(&s->rows) || !stream_row_can_be(&s->head, bytes_of(s->last, s->last_n), &r))
        return damaged(s, msg, "an invalid row");
    memcpy(s->last, r.key.p, r.key.n);
    s->last_n = r.key.n;
    s->totals.rows++;
    s->totals.lost += r.is_lost;
    s->totals.values += r.value.p != NULL;
    s->totals.bytes += r.value.n;
    *ret = r;
    return 0;
}

/* Behind the end section there is nothing. */
static int check_end(struct stream *s, char kind, struct bytes end, struct errmsg *msg)
{
    struct dec d = dec_of(end);
    uint64_t rows = dec_u64(&d), values = dec_u64(&d), bytes = dec_u64(&d);
    struct bytes more = BYTES_NONE;
    s->ended = true;
    if (s->has_failed || s->seeks_copies)
        return 0;
    if (!dec_done(&d) || rows != s->totals.rows || values != s->totals.values ||
        bytes != s->totals.bytes || (kind == 'G') != (s->totals.lost > 0))
        return damaged(s, msg, "its totals are wrong");
    int err = peek(s, 1, &more, msg);
    return err == 0 && more.n > 0 ? damaged(s, msg, "data follows its end") : err;
}

static int next_row(struct stream *s, struct moment_row *ret, struct errmsg *msg)
{
    while (!s->ended && s->rows.n == 0) {
        struct bytes b = BYTES_NONE;
        char kind = 0;
        int err = read_section(s, &kind, &b, msg);
        if (err < 0)
            return err;
        if (section_is_end(kind))
            err = check_end(s, kind, b, msg);
        else if (kind == 'R')
            s->rows = dec_of(b);
        else
            err = damaged(s, msg, "an unknown section");
        if (err < 0)
            return err;
    }
    return s->ended ? 1 : take_row(s, ret, msg);
}

int stream_next(struct stream *s, struct moment_row *ret, struct errmsg *msg)
{
    ASSERT(s->cipher || !s->head.is_encrypted);
    int rc = s->lost && !s->ended ? find_section(s, msg) : 0;
    s->lost = false;
    if (rc == 0)
        rc = next_row(s, ret, msg);
    if (rc < 0) {
        s->lost = s->has_failed = true;
        s->rows = dec_of(BYTES_NONE);
    }
    return rc;
}

int stream_gap_error(const struct stream *s, struct errmsg *msg)
{
    return errmsg_set(msg, -ERR_CORRUPT, "%s has gaps: it lacks data that its cluster had lost",
                      s->name);
}

/* --- the end ---------------------------------------------------------------------------------- */

uint32_t stream_end_bytes(const struct stream *s)
{
    return SECTION_HEAD + END_BYTES + section_tag_bytes(s->head.is_encrypted);
}

bool stream_is_end(const struct stream *s, const struct section *f, struct bytes stored)
{
    struct unpacker unused = {0}; /* nothing is packed */
    uint8_t room[END_BYTES];
    struct bytes totals;
    if (!section_is_end(f->kind) || f->packed || f->bytes != END_BYTES ||
        f->encrypted != s->head.is_encrypted)
        return false;
    return !s->cipher || section_unpack(&unused, s->cipher, f, stored, room, &totals) == UNPACKED;
}

enum stream_ending stream_ending_of(const struct stream *s)
{
    uint8_t p[SECTION_HEAD + END_BYTES + CIPHER_TAG_BYTES];
    const uint32_t n = stream_end_bytes(s);
    struct section f;
    struct stat st;
    if (fstat(s->fd, &st) < 0 || st.st_size <= n ||
        fd_read_all_at(s->fd, p, n, (uint64_t)st.st_size - n) != n || !section_decode(p, &f))
        return STREAM_CUT;
    const struct bytes stored = bytes_of(p + SECTION_HEAD, n - SECTION_HEAD);
    /* Like other damage, this shows when the file is read. */
    if (f.kind == 'E' && f.stored == stored.n && f.crc != section_crc(s->head.id, stored))
        return STREAM_WHOLE;
    if (!stream_is_end(s, &f, stored))
        return STREAM_CUT;
    return f.kind == 'E' ? STREAM_WHOLE : STREAM_WITH_GAPS;
}
