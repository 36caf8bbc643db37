/* SPDX-License-Identifier: Apache-2.0 */
/* http.h: the server, asked over sockets as a browser or Prometheus would. */
#include "tests/lib/t.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include "cluster/base/net/tlsgen.h"
#include "cluster/http/http.h"

#define CLUSTER 0x1234abcd5678ef00u

/* --- fixture ---------------------------------------------------------------------------------- */

static const char *dir;

static const char *file(const char *name, const char *suffix)
{
    g_autofree char *both = g_strconcat(name, suffix, NULL);
    return t_path(dir, both);
}

static void make(const char *ca, const char *name, struct tls_peer who)
{
    struct errmsg msg;
    T_OK_MSG(tls_make_cert(file(ca, ".crt"), file(ca, ".key"), &who, file(name, ".crt"),
                           file(name, ".key"), &msg),
             &msg);
}

/* "rogue" is an authority that gives itself the same cluster id. */
static int set_up(void **state)
{
    struct errmsg msg;
    dir = t_tmpdir();
    T_OK_MSG(tls_make_ca(CLUSTER, file("ca", ".crt"), file("ca", ".key"), &msg), &msg);
    T_OK_MSG(tls_make_ca(CLUSTER, file("rogue", ".crt"), file("rogue", ".key"), &msg), &msg);
    make("ca", "n1", (struct tls_peer){.role = ROLE_NODE, .node = 1});
    make("ca", "alice", (struct tls_peer){.role = ROLE_CLIENT, .name = "alice"});
    make("rogue", "spy", (struct tls_peer){.role = ROLE_ADMIN, .name = "spy"});
    make("ca", "guest", (struct tls_peer){.role = ROLE_GUEST, .name = "guest", .directory = "/"});
    return 0;
}

static void count(void *ctx, GString *out)
{
    g_string_append_printf(out, "asked %d times", ++*(int *)ctx);
}

static int asked;
static uint64_t revoked; /* the key of a certificate */

static bool is_revoked(void *ctx, const struct tls_peer *who)
{
    return who->key == *(const uint64_t *)ctx;
}

static struct http *serve(const char *address)
{
    const struct http_options o = {.address = address,
                                   .cert = file("n1", ".crt"),
                                   .key = file("n1", ".key"),
                                   .ca = file("ca", ".crt"),
                                   .is_revoked = is_revoked,
                                   .ctx = &revoked};
    struct errmsg msg;
    struct http *h = NULL;
    revoked = 0;
    T_OK_MSG(http_create(&o, &h, &msg), &msg);
    http_add(h, &(struct http_page){
                    .path = "/count", .type = "text/plain", .fill = count, .ctx = &asked});
    http_add(h, &(struct http_page){
                    .path = "/logo", .type = "image/png", .fixed = bytes_of("\0png", 4)});
    T_OK_MSG(http_start(h, &msg), &msg);
    return h;
}

static int connect_to(const struct http *h)
{
    const struct sockaddr_in to = {.sin_family = AF_INET,
                                   .sin_port = htons(http_port(h)),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(connect(fd, (const struct sockaddr *)&to, sizeof(to)), 0);
    return fd;
}

/* The whole answer; it lives until the next call. */
static const char *ask(const struct http *h, const char *line, const char *host)
{
    static char text[4096];
    g_autofree char *request =
        g_strdup_printf("%s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n", line, host);
    int fd = connect_to(h);
    size_t n = 0;
    assert_int_equal(write(fd, request, strlen(request)), strlen(request));
    for (ssize_t r; n < sizeof(text) - 1 && (r = read(fd, text + n, sizeof(text) - 1 - n)) > 0;)
        n += (size_t)r;
    text[n] = '\0';
    close(fd);
    return text;
}

/* --- pages ------------------------------------------------------------------------------------ */

TEST_WITH(a_page_is_written_anew_for_each_request, set_up, NULL)
{
    CLEANUP(http_destroy) struct http *h = serve("127.0.0.1:0");
    asked = 0;
    T_CONTAINS(ask(h, "GET /count", "localhost"), "HTTP/1.1 200 ");
    T_CONTAINS(ask(h, "GET /count?x=1", "localhost"), "\r\n\r\nasked 2 times");
}

TEST_WITH(a_fixed_page_has_its_type_and_length, set_up, NULL)
{
    CLEANUP(http_destroy) struct http *h = serve("127.0.0.1:0");
    const char *text = ask(h, "GET /logo", "localhost");
    T_CONTAINS(text, "Content-Type: image/png");
    T_CONTAINS(text, "Content-Length: 4\r\n");
}

TEST_WITH(head_gives_the_head_alone, set_up, NULL)
{
    CLEANUP(http_destroy) struct http *h = serve("127.0.0.1:0");
    const char *text = ask(h, "HEAD /count", "localhost");
    T_CONTAINS(text, "HTTP/1.1 200 ");
    assert_null(strstr(text, "asked"));
}

TEST_WITH(an_unknown_page_names_those_that_are, set_up, NULL)
{
    CLEANUP(http_destroy) struct http *h = serve("127.0.0.1:0");
    T_CONTAINS(ask(h, "GET /", "localhost"), "HTTP/1.1 404 ");
    T_CONTAINS(ask(h, "GET /", "localhost"), "\n/count\n/logo\n");
}

TEST_WITH(other_methods_than_get_and_head_are_refused, set_up, NULL)
{
    CLEANUP(http_destroy) struct http *h = serve("127.0.0.1:0");
    T_CONTAINS(ask(h, "POST /count", "localhost"), "HTTP/1.1 405 ");
    T_CONTAINS(ask(h, "DELETE /count", "localhost"), "Allow: GET, HEAD");
}

/* --- guards ----------------------------------------------------------------------------------- */

TEST_WITH(on_loopback_only_names_of_this_machine_are_answered, set_up, NULL)
{
    CLEANUP(http_destroy) struct http *h = serve("127.0.0.1:0");
    char own[256] = "";
    gethostname(own, sizeof(own) - 1);
    const char *const good[] = {"localhost",    "LocalHost:9", "127.0.0.1",
                                "127.0.0.1:80", "[::1]:80",    own};
    const char *const bad[] = {"pages.example",  "pages.example:80", "localhost.pages.example",
                               "192.0.2.1",      "[2001:db8::1]:80", "",
                               "unix:/localhost"};
    for (size_t i = 0; i < ARRAY_LEN(good); i++)
        T_CONTAINS(ask(h, "GET /count", good[i]), "HTTP/1.1 200 ");
    asked = 0;
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        T_CONTAINS(ask(h, "GET /count", bad[i]), "HTTP/1.1 403 ");
    assert_int_equal(asked, 0);
}

TEST_WITH(an_address_that_others_reach_needs_certificates, set_up, NULL)
{
    const struct http_options o = {.address = "0.0.0.0:0"};
    struct errmsg msg;
    struct http *h = NULL;
    T_ERR(ERR_CONFIG, http_create(&o, &h, &msg));
    T_CONTAINS(msg.text, "http 0.0.0.0:0: an address that other machines reach needs");
}

/* A connection over TLS; name NULL: of a client without a certificate. */
static SSL *call(const struct http *h, const char *name)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
    if (name) {
        assert_int_equal(SSL_CTX_use_certificate_file(ctx, file(name, ".crt"), SSL_FILETYPE_PEM),
                         1);
        assert_int_equal(SSL_CTX_use_PrivateKey_file(ctx, file(name, ".key"), SSL_FILETYPE_PEM), 1);
    }
    SSL *ssl = SSL_new(ctx);
    SSL_CTX_free(ctx);
    SSL_set_fd(ssl, connect_to(h));
    assert_int_equal(SSL_connect(ssl), 1);
    return ssl;
}

/* The head of the answer. */
static const char *ask_on(SSL *ssl)
{
    static const char request[] = "HEAD /count HTTP/1.1\r\nHost: n1.example\r\n\r\n";
    static char text[4096];
    assert_int_equal(SSL_write(ssl, request, (int)strlen(request)), strlen(request));
    for (int n = 0; n == 0 || !g_str_has_suffix(text, "\r\n\r\n"); text[n] = '\0') {
        int r = SSL_read(ssl, text + n, (int)sizeof(text) - 1 - n);
        assert_true(r > 0);
        n += r;
    }
    return text;
}

static void hang_up(SSL *ssl)
{
    int fd = SSL_get_fd(ssl);
    SSL_free(ssl);
    close(fd);
}

static const char *ask_tls(const struct http *h, const char *name)
{
    SSL *ssl = call(h, name);
    const char *text = ask_on(ssl);
    hang_up(ssl);
    return text;
}

TEST_WITH(elsewhere_only_certificates_of_the_cluster_are_answered, set_up, NULL)
{
    CLEANUP(http_destroy) struct http *h = serve("0.0.0.0:0");
    T_CONTAINS(ask_tls(h, "alice"), "HTTP/1.1 200 ");
    asked = 0;
    T_CONTAINS(ask_tls(h, NULL), "HTTP/1.1 403 ");
    T_CONTAINS(ask_tls(h, "spy"), "HTTP/1.1 403 ");
    T_CONTAINS(ask_tls(h, "guest"), "HTTP/1.1 403 ");
    assert_int_equal(asked, 0);
}

TEST_WITH(certificates_count_as_the_files_say_now, set_up, NULL)
{
    CLEANUP(http_destroy) struct http *h = serve("0.0.0.0:0");
    const char *ca = file("ca", ".crt"), *key = file("ca", ".key");
    struct errmsg msg;
    T_OK_MSG(tls_replace_ca(ca, key, &msg), &msg);
    make("ca", "bob", (struct tls_peer){.role = ROLE_CLIENT, .name = "bob"});
    T_CONTAINS(ask_tls(h, "alice"), "HTTP/1.1 200 ");
    T_CONTAINS(ask_tls(h, "bob"), "HTTP/1.1 200 ");
    T_OK_MSG(tls_renew_cert(ca, key, file("n1", ".crt"), &msg), &msg);
    T_OK_MSG(tls_drop_former_ca(ca, key, &msg), &msg);
    T_CONTAINS(ask_tls(h, "alice"), "HTTP/1.1 403 ");
    T_CONTAINS(ask_tls(h, "bob"), "HTTP/1.1 200 ");
}

TEST_WITH(a_revoked_certificate_is_refused_on_its_open_connection_too, set_up, NULL)
{
    CLEANUP(http_destroy) struct http *h = serve("0.0.0.0:0");
    struct tls_cert alice;
    struct errmsg msg;
    T_OK_MSG(tls_read_cert(file("alice", ".crt"), &alice, &msg), &msg);
    T_CONTAINS(ask_tls(h, "alice"), "HTTP/1.1 200 ");
    SSL *ssl = call(h, "alice");
    revoked = alice.who.key;
    T_CONTAINS(ask_on(ssl), "HTTP/1.1 403 ");
    hang_up(ssl);
}

/* Whether a client sees the certificate that is in the server's file now. */
static bool shows_its_file(const struct http *h)
{
    SSL *ssl = call(h, NULL);
    FILE *f = fopen(file("n1", ".crt"), "re");
    X509 *now = PEM_read_X509(f, NULL, NULL, NULL);
    bool same = X509_cmp(now, SSL_get0_peer_certificate(ssl)) == 0;
    X509_free(now);
    fclose(f);
    hang_up(ssl);
    return same;
}

TEST_WITH(the_server_shows_its_new_certificate_without_a_restart, set_up, NULL)
{
    CLEANUP(http_destroy) struct http *h = serve("0.0.0.0:0");
    struct errmsg msg;
    assert_true(shows_its_file(h));
    T_OK_MSG(tls_renew_cert(file("ca", ".crt"), file("ca", ".key"), file("n1", ".crt"), &msg),
             &msg);
    assert_true(shows_its_file(h));
}

/* --- start ------------------------------------------------------------------------------------ */

TEST_WITH(a_busy_port_is_named, set_up, NULL)
{
    CLEANUP(http_destroy) struct http *h = serve("127.0.0.1:0");
    g_autofree char *address = g_strdup_printf("127.0.0.1:%u", http_port(h));
    const struct http_options o = {.address = address};
    struct errmsg msg;
    struct http *other = NULL;
    T_ERR(ERR_IO, http_create(&o, &other, &msg));
    T_CONTAINS(msg.text, address);
}

TEST_WITH(a_server_that_has_ended_leaves_its_port_free, set_up, NULL)
{
    struct http *h = serve("127.0.0.1:0");
    g_autofree char *address = g_strdup_printf("127.0.0.1:%u", http_port(h));
    http_destroy(h);
    http_destroy(serve(address));
}

TEST_WITH(a_wrong_address_is_named, set_up, NULL)
{
    const struct http_options o = {.address = "9100"};
    struct errmsg msg;
    struct http *h = NULL;
    T_ERR(ERR_CONFIG, http_create(&o, &h, &msg));
    T_CONTAINS(msg.text, "http: \"9100\" is not an address");
}

T_MAIN()
