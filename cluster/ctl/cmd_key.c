/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl get, put, del, scan: raw keys as SHARD:REST. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "cluster/client/scanner.h"
#include "cluster/ctl/commands.h"
#include "cluster/base/text/key_text.h"
#include "cluster/base/text/refusal.h"

#define SCAN_PAGE 256
#define KEY_SYNTAX                                                                                 \
    "KEY is SHARD:REST, e.g. 7:hello; \\xNN stands for any byte, \\\\ for a backslash."

static struct {
    gboolean no_newline, keys;
} given;

/* --- keys as text ----------------------------------------------------------------------------- */

/* SHARD:REST to bytes. Returns CTL_OK, or CTL_USAGE after telling. */
static int parse_key(const char *text, GByteArray *out)
{
    char *p;
    const uint64_t shard = g_ascii_strtoull(text, &p, 10);
    if (!g_ascii_isdigit(*text) || *p != ':')
        return ctl_usage("key \"%s\": expected SHARD:REST, e.g. 7:hello", text);
    if (shard >= SHARDS_MAX)
        return ctl_usage("key \"%s\": shards are numbered from 0 to at most %d", text,
                         SHARDS_MAX - 1);
    uint8_t head[2];
    put_be16(head, (uint16_t)shard);
    g_byte_array_append(out, head, sizeof(head));
    if (!unescape_bytes(p + 1, out))
        return ctl_usage("key \"%s\": a backslash begins \\xNN (two hex digits) or \\\\", text);
    if (out->len > KEY_MAX)
        return ctl_usage("key: %u bytes; at most %d are allowed", out->len, KEY_MAX);
    return CTL_OK;
}

static struct bytes bytes_of_array(const GByteArray *a)
{
    return bytes_of(a->data, a->len);
}

/* The end of the range of all keys that begin with it (never empty: a shard number is in front). */
static void next_prefix(GByteArray *a)
{
    while (a->len > 0 && a->data[a->len - 1] == 0xff)
        g_byte_array_set_size(a, a->len - 1);
    if (a->len > 0)
        a->data[a->len - 1]++;
    while (a->len < 2) /* behind shard 255: 01 00 */
        g_byte_array_append(a, (const uint8_t *)"", 1);
}

/* Connects for a command on this key. CTL_OK, or what to return after telling. */
static int connect_for(struct ctl *ctl, const GByteArray *key)
{
    if (!ctl_open(ctl))
        return CTL_FAILED;
    unsigned shards = client_shards(ctl->client), shard = get_be16(key->data);
    if (shard >= shards)
        return ctl_usage("key: no shard %u: this cluster has 0 to %u", shard, shards - 1);
    return CTL_OK;
}

/* The same for a key that is given as text, which is left in `key`. */
static int open_key(struct ctl *ctl, const char *text, GByteArray *key)
{
    int status = parse_key(text, key);
    return status == CTL_OK ? connect_for(ctl, key) : status;
}

/* --- one key ---------------------------------------------------------------------------------- */

static int run_txn(struct ctl *ctl, struct txn *t, const char *what)
{
    int err = txn_run(ctl->client, t, ctl->timeout_s * 1000, NULL);
    if (err == 0 || err == -ERR_FAILED)
        return err;
    struct errmsg msg;
    (void)refusal_set(&msg, err, 0, BYTES_NONE);
    (void)ctl_error("%s: %s", what, msg.text);
    return err;
}

static int run_get(struct ctl *ctl, char **args)
{
    struct txn CLEANUP(txn_finish) t = {0};
    g_autoptr(GByteArray) key = g_byte_array_new();
    int status = open_key(ctl, args[0], key);
    if (status != CTL_OK)
        return status;
    txn_get(&t, bytes_of_array(key));
    if (run_txn(ctl, &t, "get") < 0)
        return CTL_FAILED;
    const struct kv_result *r = &t.reply.reads[0];
    if (r->version == 0)
        return ctl_error("get: key %s not found", args[0]);
    fwrite(r->value.p, 1, r->value.n, stdout);
    if (!given.no_newline)
        putchar('\n');
    return CTL_OK;
}

static int read_stdin(GByteArray *out)
{
    uint8_t chunk[KIB(16)];
    ssize_t n;
    while ((n = read(STDIN_FILENO, chunk, sizeof(chunk))) != 0) {
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return ctl_error("put: standard input: %s", strerror(errno));
        if (out->len + (size_t)n > VALUE_MAX)
            return ctl_error("put: the value is larger than %u bytes", (unsigned)VALUE_MAX);
        g_byte_array_append(out, chunk, (guint)n);
    }
    return CTL_OK;
}

static int run_put(struct ctl *ctl, char **args)
{
    struct txn CLEANUP(txn_finish) t = {0};
    g_autoptr(GByteArray) key = g_byte_array_new();
    int status = parse_key(args[0], key);
    g_autoptr(GByteArray) value = g_byte_array_new();
    struct bytes v = bytes_str(args[1]);
    if (status == CTL_OK && strcmp(args[1], "-") == 0) {
        status = read_stdin(value);
        v = bytes_of_array(value);
    }
    if (status == CTL_OK)
        status = connect_for(ctl, key);
    if (status != CTL_OK)
        return status;
    txn_put(&t, bytes_of_array(key), v);
    return run_txn(ctl, &t, "put") < 0 ? CTL_FAILED : CTL_OK;
}

static int run_del(struct ctl *ctl, char **args)
{
    struct txn CLEANUP(txn_finish) t = {0};
    g_autoptr(GByteArray) key = g_byte_array_new();
    int status = open_key(ctl, args[0], key);
    if (status != CTL_OK)
        return status;
    txn_exists(&t, bytes_of_array(key));
    txn_delete(&t, bytes_of_array(key));
    int err = run_txn(ctl, &t, "del");
    if (err == -ERR_FAILED)
        return ctl_error("del: key %s not found", args[0]);
    return err < 0 ? CTL_FAILED : CTL_OK;
}

/* --- scan ------------------------------------------------------------------------------------- */

static void print_pair(const struct kv_pair *p, bool keys_only)
{
    g_autoptr(GString) line = g_string_new(NULL);
    escape_key(line, p->key);
    if (!keys_only) {
        g_string_append_c(line, ' ');
        escape_bytes(line, p->value);
    }
    puts(line->str);
}

struct scan_source {
    struct client *client;
    unsigned timeout_ms;
};

static int run_page(void *ctx, struct txn *t)
{
    const struct scan_source *from = ctx;
    return txn_run(from->client, t, from->timeout_ms, NULL);
}

/* Prints all keys that begin with lo. */
static int scan_prefix(struct ctl *ctl, GByteArray *lo)
{
    g_autoptr(GByteArray) hi = g_byte_array_new();
    g_byte_array_append(hi, lo->data, lo->len);
    next_prefix(hi);
    struct scan_source from = {ctl->client, ctl->timeout_s * 1000};
    struct scanner s CLEANUP(scanner_finish) = {run_page, &from, -ERR_INVALID};
    txn_scan(&s.request, bytes_of_array(lo), bytes_of_array(hi), SCAN_PAGE, given.keys);
    for (const struct kv_pair *p; (p = scanner_next(&s));) {
        if (p->key.n < 2)
            return ctl_error("scan: the node returned a key without a shard");
        print_pair(p, given.keys);
    }
    struct errmsg msg;
    if (s.err)
        (void)refusal_set(&msg, s.err, 0, BYTES_NONE);
    return s.err ? ctl_error("scan: %s", msg.text) : CTL_OK;
}

static int run_scan(struct ctl *ctl, char **args)
{
    g_autoptr(GByteArray) prefix = g_byte_array_new();
    if (args[0]) {
        int found = open_key(ctl, args[0], prefix);
        return found == CTL_OK ? scan_prefix(ctl, prefix) : found;
    }
    if (!ctl_open(ctl))
        return CTL_FAILED;
    int status = CTL_OK;
    for (unsigned i = 0; i < client_shards(ctl->client) && status == CTL_OK; i++) {
        uint8_t shard[2];
        put_be16(shard, (uint16_t)i);
        g_byte_array_set_size(prefix, 0);
        g_byte_array_append(prefix, shard, sizeof(shard));
        status = scan_prefix(ctl, prefix);
    }
    return status;
}

/* --- the commands ----------------------------------------------------------------------------- */

const struct ctl_command cmd_get = {
    "get", "print the value of a key", KEY_SYNTAX,
    CTL_OPTIONS(CTL_FLAG("no-newline", 'n', &given.no_newline, "No newline after the value")),
    CTL_VERBS({NULL, "KEY", 1, 1, run_get}),
};

const struct ctl_command cmd_put = {
    "put", "set the value of a key",
    KEY_SYNTAX "\nVALUE is taken as it is; - reads it from standard input.",
    .verbs = CTL_VERBS({NULL, "KEY VALUE", 2, 2, run_put}),
    .needs_explicit_conf = true,
};

const struct ctl_command cmd_del = {
    "del", "delete a key", KEY_SYNTAX,
    .verbs = CTL_VERBS({NULL, "KEY", 1, 1, run_del}),
    .needs_explicit_conf = true,
};

const struct ctl_command cmd_scan = {
    "scan", "list keys and values in order",
    "PREFIX is the beginning of a KEY, at least \"SHARD:\". Without it, all shards are listed.",
    CTL_OPTIONS(CTL_FLAG("keys", 'k', &given.keys, "Keys only, no values")),
    CTL_VERBS({NULL, "[PREFIX]", 0, 1, run_scan}),
};
