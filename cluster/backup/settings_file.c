/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/settings_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/backup/cipher.h"
#include "cluster/base/codec.h"
#include "cluster/base/durable.h"
#include "cluster/base/fd.h"

#define MAGIC           "raftfsST"
#define ENCRYPTED_MAGIC "raftfsSE"
#define PURPOSE         "raftfs backup settings"
#define SUFFIX          ".settings"
#define BYTES_MAX       FRAME_BODY_MAX /* all records of a cluster fit a frame */

static int fail(const char *path, struct errmsg *msg)
{
    return errmsg_set(msg, errno == ENOENT ? -ERR_NOT_FOUND : -ERR_IO, "%s: %s", path,
                      strerror(errno));
}

static bool has_namesake(const char *path)
{
    g_autofree char *backup = g_strndup(path, strlen(path) - strlen(SUFFIX));
    struct stat st;
    return lstat(backup, &st) == 0 || errno != ENOENT;
}

/* --- the format ------------------------------------------------------------------------------- */

static void encode(struct enc *e, uint64_t id, const struct backup_key *key,
                   struct saved_settings settings)
{
    enc_raw(e, key ? ENCRYPTED_MAGIC : MAGIC, strlen(MAGIC));
    enc_u64(e, id);
    struct cipher *cipher CLEANUP(cipher_destroy) =
        key ? cipher_create_fresh(key, PURPOSE, enc_room(e, CIPHER_SALT_BYTES)) : NULL;
    const size_t begin = e->n;
    enc_u32(e, settings.n);
    for (uint32_t i = 0; i < settings.n; i++) {
        enc_bytes(e, settings.records[i].name);
        enc_bytes(e, settings.records[i].value);
    }
    if (cipher) {
        const size_t n = e->n - begin;
        (void)enc_room(e, CIPHER_TAG_BYTES);
        cipher_seal(cipher, 0, bytes_of(e->p, begin), bytes_of(e->p + begin, n), e->p + begin);
    }
    enc_u32(e, crc32c(0, e->p, e->n));
}

/* What can be read without a key. */
struct contents {
    uint64_t id;
    const uint8_t *salt; /* NULL: it is not encrypted */
    struct bytes before_records, records;
};

static bool decode(struct bytes in, struct contents *ret)
{
    const size_t n = in.n - MIN(in.n, sizeof(uint32_t));
    struct dec d = dec_of(bytes_of(in.p, n));
    const struct bytes magic = dec_raw(&d, strlen(MAGIC));
    const uint64_t id = dec_u64(&d);
    const uint8_t *salt =
        bytes_eq(magic, bytes_str(ENCRYPTED_MAGIC)) ? dec_take(&d, CIPHER_SALT_BYTES) : NULL;
    if (!dec_ok(&d) || !(salt || bytes_eq(magic, bytes_str(MAGIC))) ||
        get_le32(in.p + n) != crc32c(0, in.p, n))
        return false;
    *ret = (struct contents){id, salt, bytes_of(in.p, n - d.n), bytes_of(d.p, d.n)};
    return true;
}

static bool decode_records(struct bytes in, struct arena *a, struct saved_settings *ret)
{
    struct dec d = dec_of(in);
    const uint32_t n = dec_u32(&d);
    if (n > RECORDS_MAX)
        return false;
    struct kv_record *records = arena_array(a, n, sizeof(*records));
    for (uint32_t i = 0; i < n; i++) {
        records[i] = (struct kv_record){.name = dec_bytes(&d)};
        records[i].value = dec_bytes(&d);
        if (records[i].name.n > RECORD_NAME_MAX || records[i].value.n > RECORD_VALUE_MAX)
            return false;
    }
    if (dec_done(&d))
        *ret = (struct saved_settings){records, n};
    return dec_done(&d);
}

static bool open_records(const struct contents *c, const struct backup_key *key, struct arena *a,
                         struct saved_settings *ret)
{
    if (!key || !c->salt)
        return !key && !c->salt && decode_records(c->records, a, ret);
    struct cipher *cipher CLEANUP(cipher_destroy) = cipher_create(key, PURPOSE, c->salt);
    uint8_t *plain = arena_array(a, c->records.n, 1);
    return cipher_open(cipher, 0, c->before_records, c->records, plain) &&
           decode_records(bytes_of(plain, c->records.n - CIPHER_TAG_BYTES), a, ret);
}

/* --- files ------------------------------------------------------------------------------------ */

int settings_file_write(const struct backup_dir *s, const struct backup_head *h,
                        struct saved_settings settings, struct errmsg *msg)
{
    struct enc e CLEANUP(enc_finish) = {0};
    g_autofree char *name = backup_dir_name(h);
    g_autofree char *path = g_strconcat(s->dir, "/", name, SUFFIX, NULL);
    if (has_namesake(path))
        return errmsg_set(msg, -ERR_EXISTS, "%s belongs to another backup", path);
    encode(&e, h->id, s->key, settings);
    return durable_recreate(path, enc_view(&e), 0600, NULL) < 0 ? fail(path, msg) : 0;
}

static int load(const char *path, struct arena *a, struct contents *ret, struct errmsg *msg)
{
    uint8_t *data = g_malloc(BYTES_MAX);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    const int64_t n = fd < 0 ? -1 : fd_read_all_at(fd, data, BYTES_MAX, 0);
    int err = n < 0 ? fail(path, msg) : 0;
    close_fd(&fd);
    if (n >= 0 && !decode(arena_copy(a, bytes_of(data, (size_t)n)), ret))
        err = errmsg_set(msg, -ERR_CORRUPT, "%s is damaged", path);
    g_free(data);
    return err;
}

static GPtrArray *list_paths(const char *dir)
{
    GPtrArray *paths = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GDir) d = g_dir_open(dir, 0, NULL);
    for (const char *name; d && (name = g_dir_read_name(d));)
        if (g_str_has_suffix(name, ".full" SUFFIX) || g_str_has_suffix(name, ".part" SUFFIX))
            g_ptr_array_add(paths, g_build_filename(dir, name, NULL));
    return paths;
}

static int read_one(const char *path, uint64_t id, const struct backup_key *key, struct arena *a,
                    struct saved_settings *ret, struct errmsg *msg)
{
    struct contents found = {0};
    const int err = load(path, a, &found, msg);
    if (err < 0)
        return err;
    if (found.id != id)
        return errmsg_set(msg, -ERR_NOT_FOUND, "%s belongs to another backup", path);
    return open_records(&found, key, a, ret)
               ? 0
               : errmsg_set(msg, -ERR_CORRUPT, "%s is damaged: it was altered", path);
}

int settings_file_read(const char *dir, const char *name, uint64_t id, const struct backup_key *key,
                       struct arena *a, struct saved_settings *ret, struct errmsg *msg)
{
    g_autofree char *path = g_strconcat(dir, "/", name, SUFFIX, NULL);
    const int err = read_one(path, id, key, a, ret, msg);
    if (err == 0)
        return 0;
    g_autoptr(GPtrArray) paths = list_paths(dir);
    for (guint i = 0; i < paths->len; i++)
        if (read_one(paths->pdata[i], id, key, a, ret, NULL) == 0)
            return 0;
    return err;
}

static bool is_needed(const struct backup_dir *s, const char *path)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct contents found = {0};
    if (has_namesake(path) || load(path, &a, &found, NULL) == -ERR_IO)
        return true;
    for (guint i = 0; i < s->files->len; i++) {
        const struct backup_file *f = s->files->pdata[i];
        if (f->head.id == found.id)
            return true;
    }
    return false;
}

int settings_file_prune(const char *dir, struct errmsg *msg)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    g_autoptr(GPtrArray) paths = list_paths(dir);
    int err = backup_dir_open_heads(dir, NULL, &s, msg);
    for (guint i = 0; i < paths->len && err == 0; i++)
        if (!is_needed(s, paths->pdata[i]) && unlink(paths->pdata[i]) < 0)
            err = fail(paths->pdata[i], msg);
    return err;
}
