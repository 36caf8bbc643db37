/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/tls.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include "cluster/base/net/tls_pem.h"

#define CIPHERS "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
#define GROUPS  "X25519:P-256"

#define READ_BUFFER KIB(64) /* some records */
/* One send takes up to so many records. */
#define GATHER_RECORDS   16u
#define RECORD_BYTES_MAX (SSL3_RT_MAX_PLAIN_LENGTH + 64u)

/* AES-GCM is good for 2^24.5 records under one key (RFC 8446, 5.5), and OpenSSL counts none. */
#ifndef TLS_KEY_RECORDS
#define TLS_KEY_RECORDS (1u << 23)
#endif

/* What is made of the files. */
struct loaded {
    SSL_CTX *ssl;
    struct tls_peer self;
    uint64_t ends, authority_ends;
};

enum { CERT, KEY, CA, FILES };

struct stamp { /* changes with what a path names */
    ino_t ino;
    off_t size;
    struct timespec changed;
};

struct tls_ctx {
    char *paths[FILES];
    pthread_mutex_t lock;
    struct stamp stamps[FILES]; /* lock; of what was read last, also if it was refused */
    struct loaded in_use;       /* lock; `self` never changes */
};

struct tls_conn {
    SSL *ssl;
    int fd;           /* the caller's */
    uint64_t cluster; /* ours, which must be theirs */
    short want;
    uint32_t n_sent; /* records under the present key */
    int broken;      /* the error that every later call repeats, or 0 */
    bool ready;
    bool eof;  /* the last read found the end of the stream */
    struct {
        uint8_t *p; /* NULL: records go straight to the socket */
        size_t n, cap, sent;
        size_t plain; /* the caller's bytes in them */
    } gathered;       /* the records of a large write, until the socket has taken them all */
    struct tls_peer peer;
    const char *refused; /* why verify_peer refused it, or NULL */
    char reason[256];
};

/* --- context ---------------------------------------------------------------------------------- */

static ssize_t send_some(int fd, const void *p, size_t n, int flags)
{
    ssize_t w;
    do
        w = send(fd, p, n, MSG_NOSIGNAL | flags);
    while (w < 0 && errno == EINTR);
    return w;
}

static ssize_t gather(struct tls_conn *c, const void *p, size_t n)
{
    if (c->gathered.n + n > c->gathered.cap) {
        c->gathered.cap = c->gathered.n + n;
        c->gathered.p = g_realloc(c->gathered.p, c->gathered.cap);
    }
    memcpy(c->gathered.p + c->gathered.n, p, n);
    c->gathered.n += n;
    return (ssize_t)n;
}

/* Like OpenSSL's socket, but a peer that is gone is an error and not a SIGPIPE. Nothing overtakes
 * gathered records, not even an alert. */
static int socket_write(BIO *b, const char *p, int n)
{
    struct tls_conn *c = BIO_get_data(b);
    ssize_t w = c->gathered.p ? gather(c, p, (size_t)n) : send_some(c->fd, p, (size_t)n, 0);
    BIO_clear_retry_flags(b);
    if (w < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
        BIO_set_retry_write(b);
    return (int)w;
}

static int socket_read(BIO *b, char *p, int n)
{
    struct tls_conn *c = BIO_get_data(b);
    ssize_t got = read(c->fd, p, (size_t)n);
    BIO_clear_retry_flags(b);
    if (got < 0 && BIO_sock_non_fatal_error(errno))
        BIO_set_retry_read(b);
    c->eof = got == 0;
    return (int)got;
}

/* tls_write sends what it gathers, so a flush succeeds; 0 declines all else, such as kernel TLS. */
static long socket_control(BIO *b, int command, long number UNUSED, void *pointer UNUSED)
{
    const struct tls_conn *c = BIO_get_data(b);
    return command == BIO_CTRL_FLUSH || (command == BIO_CTRL_EOF && c->eof);
}

/* One for all connections, which may outlive what made them; it stays until the process ends. */
static BIO_METHOD *socket_method;

static void make_socket_method(void)
{
    BIO_METHOD *m = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "socket without SIGPIPE");
    bool ok = m && BIO_meth_set_write(m, socket_write) && BIO_meth_set_read(m, socket_read) &&
              BIO_meth_set_ctrl(m, socket_control);
    ASSERT(ok); /* they fail for want of memory only */
    socket_method = m;
}

/* After OpenSSL has checked chain and purpose: is the holder one of ours? Refusing here, not later,
 * lets the peer hear of it. */
static int verify_peer(int ok, X509_STORE_CTX *store)
{
    if (!ok || X509_STORE_CTX_get_error_depth(store) != 0)
        return ok;
    SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls_conn *c = SSL_get_app_data(ssl);
    if (!tls_subject_parse(X509_STORE_CTX_get_current_cert(store), &c->peer, &c->refused))
        ok = 0;
    else if (c->peer.cluster != c->cluster) {
        c->refused = "the certificate belongs to another cluster";
        ok = 0;
    } else {
        c->refused = NULL;
    }
    if (!ok)
        X509_STORE_CTX_set_error(store, X509_V_ERR_APPLICATION_VERIFICATION);
    return ok;
}

/* In words that name the cause: a certificate that is too new is an old clock. */
static const char *verify_error(long err)
{
    if (err == X509_V_ERR_CERT_NOT_YET_VALID)
        return "it is not yet valid: is the clock of one of the machines behind?";
    return X509_verify_cert_error_string(err);
}

/* What every peer would refuse is said at the start instead. */
static int check_own_cert(SSL_CTX *ssl, X509 *cert, const char *const paths[FILES],
                          uint64_t *ret_authority_ends, struct errmsg *msg)
{
    X509_STORE_CTX *store = X509_STORE_CTX_new();
    int r = 0;
    if (!store || X509_STORE_CTX_init(store, SSL_CTX_get_cert_store(ssl), cert, NULL) != 1)
        r = tls_lib_error(msg, -ERR_CONFIG, paths[CERT]);
    else if (X509_verify_cert(store) != 1)
        r = errmsg_set(msg, -ERR_CONFIG, "certificate %s with CA %s: %s", paths[CERT], paths[CA],
                       verify_error(X509_STORE_CTX_get_error(store)));
    *ret_authority_ends = UINT64_MAX;
    for (int i = 1; r == 0 && i < sk_X509_num(X509_STORE_CTX_get0_chain(store)); i++)
        *ret_authority_ends = MIN(
            *ret_authority_ends, tls_cert_ends(sk_X509_value(X509_STORE_CTX_get0_chain(store), i)));
    X509_STORE_CTX_free(store);
    return r;
}

static int set_options(SSL_CTX *ssl, struct errmsg *msg)
{
    SSL_CTX_set_options(ssl, SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION |
                                 SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    /* An idle connection keeps no buffers. */
    SSL_CTX_set_mode(ssl, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                              SSL_MODE_RELEASE_BUFFERS);
    /* One recv for some records, not one for each record's head and one for its body. */
    SSL_CTX_set_read_ahead(ssl, 1);
    SSL_CTX_set_default_read_buffer_len(ssl, READ_BUFFER);
    SSL_CTX_set_verify(ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, verify_peer);
    if (SSL_CTX_set_min_proto_version(ssl, TLS1_3_VERSION) != 1 ||
        SSL_CTX_set_max_proto_version(ssl, TLS1_3_VERSION) != 1 ||
        SSL_CTX_set_num_tickets(ssl, 0) != 1 || SSL_CTX_set_ciphersuites(ssl, CIPHERS) != 1 ||
        SSL_CTX_set1_groups_list(ssl, GROUPS) != 1)
        return tls_lib_error(msg, -ERR_CONFIG, "set up TLS 1.3");
    return 0;
}

static int add_authorities(SSL_CTX *ssl, const char *path, struct errmsg *msg)
{
    g_autoptr(GPtrArray) all = NULL;
    int r = tls_load_certs(path, msg, &all);
    for (guint i = 0; r == 0 && i < all->len; i++)
        if (X509_STORE_add_cert(SSL_CTX_get_cert_store(ssl), g_ptr_array_index(all, i)) != 1)
            r = tls_lib_error(msg, -ERR_CONFIG, path);
    return r;
}

static int use_files(const char *const paths[FILES], struct loaded *l, struct errmsg *msg)
{
    CLEANUP(X509_free) X509 *own = NULL;
    CLEANUP(EVP_PKEY_free) EVP_PKEY *secret = NULL;
    const char *reason;
    int r = add_authorities(l->ssl, paths[CA], msg);
    if (r == 0)
        r = tls_load_cert(paths[CERT], msg, &own);
    if (r == 0)
        r = tls_load_key(paths[KEY], msg, &secret);
    if (r < 0)
        return r;
    if (!tls_subject_parse(own, &l->self, &reason))
        return errmsg_set(msg, -ERR_CONFIG, "%s: %s; make it with raftfsctl", paths[CERT], reason);
    if (X509_check_private_key(own, secret) != 1) {
        ERR_clear_error();
        return errmsg_set(msg, -ERR_CONFIG, "key %s does not belong to certificate %s", paths[KEY],
                          paths[CERT]);
    }
    if (SSL_CTX_use_certificate(l->ssl, own) != 1 || SSL_CTX_use_PrivateKey(l->ssl, secret) != 1)
        return tls_lib_error(msg, -ERR_CONFIG, paths[CERT]);
    l->ends = tls_cert_ends(own);
    return check_own_cert(l->ssl, own, paths, &l->authority_ends, msg);
}

static int load(const char *const paths[FILES], struct loaded *ret, struct errmsg *msg)
{
    ERR_clear_error();
    struct loaded l = {.ssl = SSL_CTX_new(TLS_method())};
    if (!l.ssl)
        return tls_lib_error(msg, -ERR_CONFIG, "set up TLS");
    int r = set_options(l.ssl, msg);
    if (r == 0)
        r = use_files(paths, &l, msg);
    if (r < 0)
        SSL_CTX_free(l.ssl);
    else
        *ret = l;
    return r;
}

static void look_at(const struct tls_ctx *ctx, struct stamp ret[FILES])
{
    for (int i = 0; i < FILES; i++) {
        struct stat st;
        ret[i] = (struct stamp){0};
        if (stat(ctx->paths[i], &st) == 0)
            ret[i] = (struct stamp){st.st_ino, st.st_size, st.st_ctim};
    }
}

/* A daemon leaves its directory, and must still find renewed files. */
static char *lasting_path(const char *path)
{
    g_autofree char *cwd = path[0] == '/' ? NULL : realpath(".", NULL);
    g_autofree char *whole = cwd ? g_build_filename(cwd, path, NULL) : NULL;
    return whole && g_file_test(whole, G_FILE_TEST_EXISTS) ? TAKE(whole) : g_strdup(path);
}

int tls_ctx_create(const char *cert, const char *key, const char *ca, struct errmsg *msg,
                   struct tls_ctx **ret)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_socket_method);
    CLEANUP(tls_ctx_destroy) struct tls_ctx *ctx = g_new0(struct tls_ctx, 1);
    pthread_mutex_init(&ctx->lock, NULL);
    ctx->paths[CERT] = lasting_path(cert);
    ctx->paths[KEY] = lasting_path(key);
    ctx->paths[CA] = lasting_path(ca);
    look_at(ctx, ctx->stamps); /* first: what changes meanwhile is read again */
    int r = load((const char *const *)ctx->paths, &ctx->in_use, msg);
    if (r == 0)
        *ret = TAKE(ctx);
    return r;
}

void tls_ctx_destroy(struct tls_ctx *ctx)
{
    if (!ctx)
        return;
    SSL_CTX_free(ctx->in_use.ssl);
    pthread_mutex_destroy(&ctx->lock);
    for (int i = 0; i < FILES; i++)
        g_free(ctx->paths[i]);
    g_free(ctx);
}

static bool is_same_holder(const struct tls_peer *a, const struct tls_peer *b)
{
    return a->cluster == b->cluster && a->node == b->node && strcmp(a->name, b->name) == 0 &&
           tls_same_rights(a, b);
}

int tls_ctx_refresh(struct tls_ctx *ctx, struct errmsg *msg)
{
    struct stamp now[FILES];
    struct loaded new = {0};
    look_at(ctx, now);
    pthread_mutex_lock(&ctx->lock);
    bool changed = memcmp(now, ctx->stamps, sizeof(now)) != 0;
    memcpy(ctx->stamps, now, sizeof(now));
    int r = changed ? load((const char *const *)ctx->paths, &new, msg) : 0;
    if (r == 0 && changed && !is_same_holder(&new.self, &ctx->in_use.self))
        r = errmsg_set(msg, -ERR_CONFIG, "%s now belongs to another holder, \"%s\"",
                       ctx->paths[CERT], new.self.name);
    if (r == 0 && changed) {
        SSL_CTX *old = ctx->in_use.ssl;
        ctx->in_use.ssl = new.ssl;
        ctx->in_use.ends = new.ends;
        ctx->in_use.authority_ends = new.authority_ends;
        new.ssl = old;
        r = 1;
    }
    pthread_mutex_unlock(&ctx->lock);
    SSL_CTX_free(new.ssl);
    return r;
}

const struct tls_peer *tls_ctx_self(const struct tls_ctx *ctx)
{
    return &ctx->in_use.self;
}

void tls_ctx_ends(struct tls_ctx *ctx, uint64_t *ret_own, uint64_t *ret_authority)
{
    pthread_mutex_lock(&ctx->lock);
    *ret_own = ctx->in_use.ends;
    *ret_authority = ctx->in_use.authority_ends;
    pthread_mutex_unlock(&ctx->lock);
}

/* --- connection ------------------------------------------------------------------------------- */

struct tls_conn *tls_conn_create(struct tls_ctx *ctx, int fd, bool server)
{
    struct tls_conn *c = g_new0(struct tls_conn, 1);
    c->cluster = ctx->in_use.self.cluster;
    pthread_mutex_lock(&ctx->lock);
    c->ssl = SSL_new(ctx->in_use.ssl);
    pthread_mutex_unlock(&ctx->lock);
    BIO *bio = BIO_new(socket_method);
    ASSERT(c->ssl && bio); /* they fail for want of memory only */
    c->fd = fd;
    BIO_set_data(bio, c);
    BIO_set_init(bio, 1);
    SSL_set_bio(c->ssl, bio, bio);
    SSL_set_app_data(c->ssl, c);
    if (server)
        SSL_set_accept_state(c->ssl);
    else
        SSL_set_connect_state(c->ssl);
    return c;
}

void tls_conn_destroy(struct tls_conn *c)
{
    if (!c)
        return;
    SSL_free(c->ssl);
    g_free(c->gathered.p);
    g_free(c);
}

static int broken(struct tls_conn *c, int code, const char *reason)
{
    g_strlcpy(c->reason, reason, sizeof(c->reason));
    c->broken = code;
    return code;
}

/* Each cluster has an authority of its own. */
static bool is_of_another_authority(long err)
{
    return err == X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN ||
           err == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY ||
           err == X509_V_ERR_CERT_SIGNATURE_FAILURE;
}

/* The oldest entry of the queue is the cause. */
static int protocol_error(struct tls_conn *c)
{
    unsigned long e = ERR_peek_error();
    const char *reason = ERR_reason_error_string(e);
    if (ERR_GET_LIB(e) == ERR_LIB_SSL && ERR_GET_REASON(e) == SSL_R_UNEXPECTED_EOF_WHILE_READING)
        return broken(c, -ERR_CLOSED, "the peer closed the connection");
    if (ERR_GET_LIB(e) == ERR_LIB_SSL && ERR_GET_REASON(e) == SSL_R_CERTIFICATE_VERIFY_FAILED) {
        const char *why = c->refused;
        long err = SSL_get_verify_result(c->ssl);
        if (!why)
            why = is_of_another_authority(err) ? "it is of another cluster" : verify_error(err);
        char text[sizeof(c->reason)];
        snprintf(text, sizeof(text), "peer's certificate refused: %s", why);
        return broken(c, -ERR_TLS, text);
    }
    if (ERR_GET_LIB(e) == ERR_LIB_SSL && ERR_GET_REASON(e) == SSL_R_TLSV1_ALERT_UNKNOWN_CA)
        return broken(c, -ERR_TLS, "the peer is of another cluster: it refuses our certificate");
    return broken(c, -ERR_TLS, reason ? reason : "TLS protocol error");
}

/* What a failed call of OpenSSL means; `no` is errno right after it. */
static int failure(struct tls_conn *c, int r, int no)
{
    switch (SSL_get_error(c->ssl, r)) {
    case SSL_ERROR_WANT_READ:
        c->want = POLLIN;
        return -ERR_BUSY;
    case SSL_ERROR_WANT_WRITE:
        c->want = POLLOUT;
        return -ERR_BUSY;
    case SSL_ERROR_ZERO_RETURN:
        return broken(c, -ERR_CLOSED, "the peer closed the connection");
    case SSL_ERROR_SYSCALL:
        return broken(c, -ERR_CLOSED, no ? strerror(no) : "the peer closed the connection");
    default:
        return protocol_error(c);
    }
}

int tls_handshake(struct tls_conn *c)
{
    if (c->broken)
        return c->broken;
    if (c->ready)
        return 0;
    ERR_clear_error();
    errno = 0;
    int r = SSL_do_handshake(c->ssl);
    if (r != 1)
        return failure(c, r, errno);
    c->ready = true;
    return 0;
}

int64_t tls_read(struct tls_conn *c, void *p, size_t n)
{
    if (c->broken)
        return c->broken;
    ASSERT(c->ready && n > 0);
    size_t got = 0;
    ERR_clear_error();
    errno = 0;
    int r = SSL_read_ex(c->ssl, p, n, &got);
    if (r == 1)
        return (int64_t)got;
    int no = errno;
    if (SSL_get_error(c->ssl, r) == SSL_ERROR_ZERO_RETURN)
        return 0; /* still ours to write until tls_shutdown */
    return failure(c, r, no);
}

/* The key that we send with; the peer sees to its own. Were it asked to, both might ask at the same
 * time, and OpenSSL 3.0 breaks off when the two answers meet a write that waits for the socket. */
static void count_record(struct tls_conn *c)
{
    if (++c->n_sent >= TLS_KEY_RECORDS && SSL_key_update(c->ssl, SSL_KEY_UPDATE_NOT_REQUESTED) == 1)
        c->n_sent = 0;
}

static int64_t write_record(struct tls_conn *c, const void *p, size_t n)
{
    size_t put = 0;
    ERR_clear_error();
    errno = 0;
    int r = SSL_write_ex(c->ssl, p, n, &put);
    if (r != 1)
        return failure(c, r, errno);
    count_record(c);
    return (int64_t)put;
}

static int gather_records(struct tls_conn *c, const uint8_t *p, size_t n)
{
    c->gathered.cap = (size_t)GATHER_RECORDS * RECORD_BYTES_MAX;
    c->gathered.p = g_malloc(c->gathered.cap);
    c->gathered.n = c->gathered.sent = c->gathered.plain = 0;
    for (unsigned i = 0; i < GATHER_RECORDS && c->gathered.plain < n; i++) {
        int64_t put = write_record(c, p + c->gathered.plain, n - c->gathered.plain);
        if (put == -ERR_BUSY) /* it cannot be for want of room */
            return broken(c, -ERR_TLS, "the peer has left a TLS message unfinished");
        if (put < 0)
            return (int)put;
        c->gathered.plain += (size_t)put;
    }
    return 0;
}

/* The caller's bytes count as written only once all their records have left. Until then they stay in
 * its queue, and it polls for room. With `more`, the peer need not be woken yet. */
static int64_t send_gathered(struct tls_conn *c, bool more)
{
    while (c->gathered.sent < c->gathered.n) {
        ssize_t w = send_some(c->fd, c->gathered.p + c->gathered.sent,
                              c->gathered.n - c->gathered.sent, more ? MSG_MORE : 0);
        if (w < 0 && errno != EAGAIN)
            return broken(c, -ERR_CLOSED, strerror(errno));
        if (w < 0) {
            c->want = POLLOUT;
            return -ERR_BUSY;
        }
        c->gathered.sent += (size_t)w;
    }
    g_free(TAKE(c->gathered.p));
    return (int64_t)c->gathered.plain;
}

int64_t tls_write(struct tls_conn *c, const void *p, size_t n)
{
    if (c->broken)
        return c->broken;
    ASSERT(c->ready && n > 0);
    if (!c->gathered.p && n <= SSL3_RT_MAX_PLAIN_LENGTH)
        return write_record(c, p, n);
    int err = c->gathered.p ? 0 : gather_records(c, p, n);
    if (err < 0)
        return err;
    ASSERT(n >= c->gathered.plain);
    return send_gathered(c, n > c->gathered.plain);
}

short tls_want(const struct tls_conn *c)
{
    return c->want;
}

bool tls_pending(const struct tls_conn *c)
{
    return SSL_has_pending(c->ssl);
}

void tls_shutdown(struct tls_conn *c)
{
    if (c->broken || !c->ready)
        return;
    ERR_clear_error();
    SSL_shutdown(c->ssl);
    ERR_clear_error();
    broken(c, -ERR_CLOSED, "closed");
}

uint64_t tls_peer_ends(const struct tls_conn *c)
{
    return tls_cert_ends(SSL_get0_peer_certificate(c->ssl));
}

int tls_peer(const struct tls_conn *c, struct tls_peer *ret)
{
    if (!c->ready)
        return -ERR_TLS;
    *ret = c->peer;
    return 0;
}

static bool is_taken(struct tls_ctx *ctx, X509 *cert)
{
    X509_STORE_CTX *store = X509_STORE_CTX_new();
    pthread_mutex_lock(&ctx->lock);
    bool ok =
        store &&
        X509_STORE_CTX_init(store, SSL_CTX_get_cert_store(ctx->in_use.ssl), cert, NULL) == 1 &&
        X509_verify_cert(store) == 1;
    pthread_mutex_unlock(&ctx->lock);
    X509_STORE_CTX_free(store);
    ERR_clear_error();
    return ok;
}

bool tls_still_holds(const struct tls_conn *c, struct tls_ctx *ctx)
{
    return is_taken(ctx, SSL_get0_peer_certificate(c->ssl));
}

bool tls_takes(struct tls_ctx *ctx, struct bytes der)
{
    const unsigned char *at = der.p;
    CLEANUP(X509_free) X509 *cert = d2i_X509(NULL, &at, (long)der.n);
    return is_taken(ctx, cert);
}

const char *tls_reason(const struct tls_conn *c)
{
    return c->reason[0] ? c->reason : "no error";
}
