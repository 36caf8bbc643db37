/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/http/http.h"

#include <errno.h>
#include <gnutls/abstract.h>
#include <microhttpd.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "cluster/base/log.h"
#include "cluster/base/net/name_watch.h"
#include "cluster/base/net/own_address.h"
#include "cluster/base/net/tls.h"
#include "cluster/base/periodic.h"
#include "cluster/http/auth.h"

/* A browser opens six. With so many open, no other is served until one ends. */
#define CONNECTIONS_MAX   32u
#define IDLE_SECONDS      10u
#define CONNECTION_MEMORY ((size_t)KIB(16)) /* a request's head must fit */
#define FOLLOW_MS         1000u
#define PRIORITIES        "NORMAL:-VERS-ALL:+VERS-TLS1.3"

#define TEXT "text/plain; charset=utf-8"

struct http {
    char *address;
    int fd; /* -1: the daemon has it */
    uint16_t port;
    struct tls_ctx *tls; /* whom it answers; NULL: plain HTTP, on loopback */
    char *cert_file, *key_file, *ca_file;
    char *cert, *key, *ca; /* the texts */
    bool (*is_revoked)(void *ctx, const struct tls_peer *who);
    void *ctx;
    GArray *pages;
    struct MHD_Daemon *daemon;
    struct addr_sock bound;
    struct name_watch *name;  /* NULL: it stays where it is */
    struct periodic follower; /* replaces the daemon when the name has moved */
};

/* --- certificates ----------------------------------------------------------------------------- */

/* GnuTLS asks for a certificate without a context; one server in a process speaks TLS. */
static struct http *the_http;

/* What tls_ctx has accepted, GnuTLS gets as text. */
static bool read_own(struct http *h)
{
    g_autofree char *cert = NULL, *key = NULL;
    if (!g_file_get_contents(h->cert_file, &cert, NULL, NULL) ||
        !g_file_get_contents(h->key_file, &key, NULL, NULL))
        return false;
    g_free(h->cert);
    g_free(h->key);
    h->cert = TAKE(cert);
    h->key = TAKE(key);
    return true;
}

/* From here on the files count as they are now; if they are wrong, those before. */
static void refresh(struct http *h)
{
    struct errmsg msg;
    if (tls_ctx_refresh(h->tls, &msg) == 1)
        (void)read_own(h);
}

/* GnuTLS calls this in each handshake for our certificate and key. It frees them, so they are
 * copies. */
static int show_own(gnutls_session_t s, const struct gnutls_cert_retr_st *info,
                    gnutls_pcert_st **ret_certs, unsigned *ret_n, gnutls_ocsp_data_st **ret_ocsp,
                    unsigned *ret_n_ocsp, gnutls_privkey_t *ret_key, unsigned *ret_flags)
{
    struct http *h = the_http;
    refresh(h);
    const gnutls_datum_t cert_text = {(unsigned char *)h->cert, (unsigned)strlen(h->cert)};
    const gnutls_datum_t key_text = {(unsigned char *)h->key, (unsigned)strlen(h->key)};
    gnutls_pcert_st *cert = gnutls_calloc(1, sizeof(*cert));
    gnutls_privkey_t key = NULL;
    if (gnutls_pcert_import_x509_raw(cert, &cert_text, GNUTLS_X509_FMT_PEM, 0) < 0 ||
        gnutls_privkey_init(&key) < 0 ||
        gnutls_privkey_import_x509_raw(key, &key_text, GNUTLS_X509_FMT_PEM, NULL, 0) < 0) {
        gnutls_pcert_deinit(cert);
        gnutls_free(cert);
        gnutls_privkey_deinit(key);
        return -1;
    }
    *ret_certs = cert;
    *ret_n = 1;
    *ret_key = key;
    *ret_flags = GNUTLS_CERT_RETR_DEINIT_ALL;
    return 0;
}

/* --- answers ---------------------------------------------------------------------------------- */

static const struct {
    const char *name, *value;
} headers[] = {
    {MHD_HTTP_HEADER_CACHE_CONTROL, "no-store"},
    {"X-Content-Type-Options", "nosniff"},
    {"Content-Security-Policy", "default-src 'self'; style-src 'self' 'unsafe-inline'; "
                                "img-src 'self' data:; base-uri 'none'; form-action 'none'; "
                                "frame-ancestors 'none'"},
};

/* Consumes the response. */
static enum MHD_Result answer(struct MHD_Connection *c, unsigned status, const char *type,
                              struct MHD_Response *r)
{
    if (!r)
        return MHD_NO;
    (void)MHD_add_response_header(r, MHD_HTTP_HEADER_CONTENT_TYPE, type);
    for (size_t i = 0; i < ARRAY_LEN(headers); i++)
        (void)MHD_add_response_header(r, headers[i].name, headers[i].value);
    if (status == MHD_HTTP_METHOD_NOT_ALLOWED)
        (void)MHD_add_response_header(r, MHD_HTTP_HEADER_ALLOW, "GET, HEAD");
    enum MHD_Result queued = MHD_queue_response(c, status, r);
    MHD_destroy_response(r);
    return queued;
}

static struct MHD_Response *response_of(GString *text)
{
    size_t n = text->len;
    return MHD_create_response_from_buffer_with_free_callback(n, g_string_free(text, FALSE),
                                                              g_free);
}

static enum MHD_Result refuse(struct MHD_Connection *c, unsigned status, const char *why)
{
    GString *text = g_string_new(why);
    g_string_append_c(text, '\n');
    return answer(c, status, TEXT, response_of(text));
}

static enum MHD_Result answer_page(struct MHD_Connection *c, const struct http_page *p)
{
    if (!p->fill)
        return answer(c, MHD_HTTP_OK, p->type,
                      MHD_create_response_from_buffer(p->fixed.n, (void *)p->fixed.p,
                                                      MHD_RESPMEM_PERSISTENT));
    GString *text = g_string_new(NULL);
    p->fill(p->ctx, text);
    return answer(c, MHD_HTTP_OK, p->type, response_of(text));
}

static enum MHD_Result answer_missing(const struct http *h, struct MHD_Connection *c)
{
    GString *text = g_string_new("There is no such page. There are:\n");
    for (unsigned i = 0; i < h->pages->len; i++)
        g_string_append_printf(text, "%s\n", g_array_index(h->pages, struct http_page, i).path);
    return answer(c, MHD_HTTP_NOT_FOUND, TEXT, response_of(text));
}

static const struct http_page *find(const struct http *h, const char *path)
{
    for (unsigned i = 0; i < h->pages->len; i++) {
        const struct http_page *p = &g_array_index(h->pages, struct http_page, i);
        if (strcmp(p->path, path) == 0)
            return p;
    }
    return NULL;
}

/* At the request, for the connection may be older than what counts now. */
static const char *look_at_certificate(struct http *h, struct MHD_Connection *c)
{
    struct tls_peer who;
    refresh(h);
    const char *refused = auth_client(
        MHD_get_connection_info(c, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session, h->tls, &who);
    if (!refused && h->is_revoked && h->is_revoked(h->ctx, &who))
        refused = "this certificate was revoked";
    return refused;
}

/* NULL, or why this one gets nothing. */
static const char *look_at(struct http *h, struct MHD_Connection *c)
{
    if (h->tls)
        return look_at_certificate(h, c);
    if (auth_host_is_local(MHD_lookup_connection_value(c, MHD_HEADER_KIND, MHD_HTTP_HEADER_HOST)))
        return NULL;
    return "This address only accepts this machine's own host names, such as localhost.";
}

/* Answers at the head of a request: whatever comes behind it is not read. */
static enum MHD_Result on_request(void *arg, struct MHD_Connection *c, const char *path,
                                  const char *method, const char *version, const char *data,
                                  size_t *n_data, void **state)
{
    struct http *h = arg;
    const char *refused = look_at(h, c);
    if (refused)
        return refuse(c, MHD_HTTP_FORBIDDEN, refused);
    if (strcmp(method, MHD_HTTP_METHOD_GET) != 0 && strcmp(method, MHD_HTTP_METHOD_HEAD) != 0)
        return refuse(c, MHD_HTTP_METHOD_NOT_ALLOWED, "These pages can only be read.");
    const struct http_page *p = find(h, path);
    return p ? answer_page(c, p) : answer_missing(h, c);
}

/* --- life ------------------------------------------------------------------------------------- */

static int open_socket(struct http *h, const struct addr_sock *s, struct errmsg *msg)
{
    const int one = 1;
    struct addr_sock own = {.len = sizeof(own.un)};
    struct addr bound;
    h->fd = socket(s->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (h->fd < 0 || setsockopt(h->fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) < 0 ||
        bind(h->fd, &s->any, s->len) < 0 || getsockname(h->fd, &own.any, &own.len) < 0)
        return errmsg_set(msg, -ERR_IO, "http %s: %s", h->address, strerror(errno));
    addr_of_sockaddr(&own.any, own.len, &bound);
    if (!h->port)
        h->port = bound.port;
    return 0;
}

static int load_tls(struct http *h, struct errmsg *msg)
{
    struct tls_ctx *CLEANUP(tls_ctx_destroy) tls = NULL;
    int err = tls_ctx_create(h->cert_file, h->key_file, h->ca_file, msg, &tls);
    if (err < 0)
        return errmsg_prefix(msg, err, "http %s", h->address);
    if (!read_own(h) || !g_file_get_contents(h->ca_file, &h->ca, NULL, NULL))
        return errmsg_set(msg, -ERR_IO, "http %s: cannot read the certificates", h->address);
    h->tls = TAKE(tls);
    return 0;
}

static int find_address(const char *text, struct addr_sock *ret, struct errmsg *msg)
{
    struct addr addr;
    int err = addr_parse(text, msg, &addr);
    if (err < 0)
        return err;
    if (addr.local)
        return errmsg_set(msg, -ERR_CONFIG, "%s: expected host:port", text);
    int n = addr_resolve(&addr, msg, ret, 1);
    return n < 0 ? n : 0;
}

int http_check(const struct http_options *o, struct addr_sock *ret, struct errmsg *msg)
{
    struct addr_sock sock = {0};
    int err = find_address(o->address, &sock, msg);
    if (err < 0)
        return errmsg_prefix(msg, err, "http");
    if (!address_is_loopback(&sock) && !o->ca)
        return errmsg_set(msg, -ERR_CONFIG,
                          "http %s: an address that other machines reach needs the certificates of "
                          "a cluster; without them use 127.0.0.1",
                          o->address);
    *ret = sock;
    return 0;
}

int http_create(const struct http_options *o, struct http **ret, struct errmsg *msg)
{
    struct addr_sock sock = {0};
    int err = http_check(o, &sock, msg);
    if (err < 0)
        return err;
    struct http *h = g_new0(struct http, 1);
    h->fd = -1;
    h->address = g_strdup(o->address);
    h->is_revoked = o->is_revoked;
    h->ctx = o->ctx;
    h->pages = g_array_new(FALSE, FALSE, sizeof(struct http_page));
    h->cert_file = g_strdup(o->cert);
    h->key_file = g_strdup(o->key);
    h->ca_file = g_strdup(o->ca);
    h->bound = sock;
    h->name = o->ca ? name_watch_create(o->address) : NULL;
    err = address_is_loopback(&sock) ? 0 : load_tls(h, msg);
    if (err == 0)
        err = open_socket(h, &sock, msg);
    if (err < 0) {
        http_destroy(h);
        return err;
    }
    *ret = h;
    return 0;
}

void http_add(struct http *h, const struct http_page *page)
{
    ASSERT(!h->daemon && !find(h, page->path));
    g_array_append_val(h->pages, *page);
}

static int start_daemon(struct http *h, struct errmsg *msg)
{
    const struct MHD_OptionItem tls[] = {
        {MHD_OPTION_HTTPS_CERT_CALLBACK2, 0, (void *)show_own},
        {MHD_OPTION_HTTPS_MEM_TRUST, 0, h->ca},
        {MHD_OPTION_HTTPS_PRIORITIES, 0, (void *)PRIORITIES},
        {MHD_OPTION_END, 0, NULL},
    };
    const unsigned flags = MHD_USE_AUTO_INTERNAL_THREAD | MHD_USE_ITC;
    sigset_t all, old;
    if (h->tls) {
        ASSERT(!the_http || the_http == h);
        the_http = h;
    }
    if (listen(h->fd, (int)CONNECTIONS_MAX) < 0)
        return errmsg_set(msg, -ERR_IO, "http %s: %s", h->address, strerror(errno));
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old); /* signals are for the main thread */
    h->daemon = MHD_start_daemon(
        flags | (h->tls ? MHD_USE_TLS : 0), 0, NULL, NULL, on_request, h, MHD_OPTION_LISTEN_SOCKET,
        h->fd, MHD_OPTION_CONNECTION_LIMIT, CONNECTIONS_MAX, MHD_OPTION_CONNECTION_TIMEOUT,
        IDLE_SECONDS, MHD_OPTION_CONNECTION_MEMORY_LIMIT, CONNECTION_MEMORY, MHD_OPTION_ARRAY,
        h->tls ? tls : &tls[ARRAY_LEN(tls) - 1], MHD_OPTION_END);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    if (!h->daemon)
        return errmsg_set(msg, -ERR_IO, "http %s: the server does not start", h->address);
    h->fd = -1;
    return 0;
}

/* Never to loopback, where it would ask for no certificate. */
static bool must_move(const struct http *h, const struct name_addresses *now)
{
    const int rank = h->daemon ? name_addresses_find(now, &h->bound) : -1;
    return !address_is_loopback(&now->all[0]) &&
           (rank < 0 || (rank > 0 && name_address_is_provisional(&h->bound)));
}

static int move_to(struct http *h, const struct addr_sock *to, struct errmsg *msg)
{
    int err = open_socket(h, to, msg);
    if (err == 0 && h->daemon)
        MHD_stop_daemon(TAKE(h->daemon));
    if (err == 0 && !h->tls)
        err = load_tls(h, msg);
    if (err == 0)
        err = start_daemon(h, msg);
    if (err == 0)
        h->bound = *to;
    close_fd(&h->fd);
    return err;
}

static unsigned follow_name(void *http)
{
    struct http *h = http;
    struct name_addresses now;
    struct errmsg msg;
    if (name_watch_poll(h->name, &now) && must_move(h, &now) && move_to(h, &now.all[0], &msg) < 0)
        log_limited(LOG_WARN, "http address", "%s; the name has a new address", msg.text);
    return FOLLOW_MS;
}

int http_start(struct http *h, struct errmsg *msg)
{
    int err = start_daemon(h, msg);
    if (err == 0 && h->name && periodic_start(&h->follower, follow_name, h, FOLLOW_MS) < 0)
        return errmsg_set(msg, -ERR_NO_MEMORY, "http %s: cannot start a thread", h->address);
    return err;
}

void http_destroy(struct http *h)
{
    if (!h)
        return;
    periodic_stop(&h->follower);
    name_watch_destroy(h->name);
    if (h->daemon)
        MHD_stop_daemon(h->daemon);
    if (the_http == h)
        the_http = NULL;
    if (h->fd >= 0)
        close(h->fd);
    if (h->pages)
        g_array_free(h->pages, TRUE);
    tls_ctx_destroy(h->tls);
    g_free(h->address);
    g_free(h->cert_file);
    g_free(h->key_file);
    g_free(h->ca_file);
    g_free(h->cert);
    g_free(h->key);
    g_free(h->ca);
    g_free(h);
}

uint16_t http_port(const struct http *h)
{
    return h->port;
}
