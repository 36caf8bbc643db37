/* SPDX-License-Identifier: Apache-2.0 */
/* tls.h: who is let in, and what becomes of the bytes; built with a tiny TLS_KEY_RECORDS. */
#include "tests/unit/base/tls_rig.h"

#include <dlfcn.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

/* --- who is there ----------------------------------------------------------------------------- */

TEST(both_ends_learn_who_the_other_is)
{
    struct pair p;
    pair_init(&p, "n2", "ca", "n1", "ca");
    struct tls_peer peer;
    T_ERR(ERR_TLS, tls_peer(p.conn[0], &peer));
    shake_ok(&p);
    T_OK(tls_peer(p.conn[0], &peer));
    assert_int_equal(peer.role, ROLE_NODE);
    assert_int_equal(peer.node, 1);
    assert_true(peer.cluster == CLUSTER);
    assert_false(peer.read_only);
    T_OK(tls_peer(p.conn[1], &peer));
    assert_int_equal(peer.node, 2);
    assert_string_equal(peer.name, "n2");
    pair_finish(&p);
}

TEST(a_clients_role_and_read_only_are_read_from_its_certificate)
{
    struct pair p;
    pair_init(&p, "alice", "ca", "n1", "ca");
    shake_ok(&p);
    struct tls_peer peer;
    T_OK(tls_peer(p.conn[1], &peer));
    assert_int_equal(peer.role, ROLE_CLIENT);
    assert_int_equal(peer.node, 0);
    assert_true(peer.read_only);
    assert_string_equal(peer.name, "alice");
    assert_string_equal(tls_ctx_self(p.ctx[0])->name, "alice");
    pair_finish(&p);

    pair_init(&p, "root", "ca", "n1", "ca");
    shake_ok(&p);
    T_OK(tls_peer(p.conn[1], &peer));
    assert_int_equal(peer.role, ROLE_ADMIN);
    pair_finish(&p);
}

static struct tls_peer peer_of(const char *name)
{
    struct pair p;
    struct tls_peer peer;
    pair_init(&p, name, "ca", "n1", "ca");
    shake_ok(&p);
    T_OK(tls_peer(p.conn[1], &peer));
    pair_finish(&p);
    return peer;
}

TEST(a_guests_certificate_tells_what_it_may_use)
{
    const char *home = "/home/ann/M\303\274hle, alt";
    struct tls_peer who = {
        .role = ROLE_GUEST, .name = "laptop", .one_user = true, .uid = 1000, .gid = 100};
    g_strlcpy(who.directory, home, sizeof(who.directory));
    make("ca", "laptop", who);
    renew("laptop");
    struct tls_peer peer = peer_of("laptop");
    struct guest_rights may = tls_guest_rights(&peer);
    assert_int_equal(peer.role, ROLE_GUEST);
    assert_string_equal(may.directory, home);
    assert_true(may.one_user && may.uid == 1000 && may.gid == 100 && !may.read_only);
    assert_false(may.privileged);

    who.privileged = true;
    make("ca", "builder", who);
    renew("builder");
    peer = peer_of("builder");
    assert_true(tls_guest_rights(&peer).privileged);

    who =
        (struct tls_peer){.role = ROLE_GUEST, .name = "kiosk", .read_only = true, .directory = "/"};
    make("ca", "kiosk", who);
    peer = peer_of("kiosk");
    may = tls_guest_rights(&peer);
    assert_string_equal(may.directory, "/");
    assert_true(may.read_only && !may.one_user);
}

TEST(a_workstations_certificate_keeps_its_ranges_when_it_is_renewed)
{
    struct tls_peer who = {
        .role = ROLE_GUEST, .name = "desk", .one_user = true, .directory = "/home"};
    who.uid = who.gid = ID_NOBODY;
    who.uids = (struct id_ranges){1, {{1000, 1999}}};
    who.gids = (struct id_ranges){2, {{100, 100}, {4000000000, UINT32_MAX - 1}}};
    make("ca", "desk", who);
    renew("desk");
    const struct tls_peer peer = peer_of("desk");
    const struct guest_rights may = tls_guest_rights(&peer);
    assert_true(may.one_user && may.uid == ID_NOBODY && may.gid == ID_NOBODY);
    assert_memory_equal(&may.uids, &who.uids, sizeof(who.uids));
    assert_memory_equal(&may.gids, &who.gids, sizeof(who.gids));
    assert_true(tls_same_rights(&peer, &who));
    who.gids.at[0].last++;
    assert_false(tls_same_rights(&peer, &who));
}

/* --- who is refused --------------------------------------------------------------------------- */

static void both_refuse(struct pair *p, int who, const char *reason)
{
    int r[2];
    shake(p, r);
    assert_int_equal(r[who], -ERR_TLS);
    T_CONTAINS(tls_reason(p->conn[who]), reason);
    assert_true(r[!who] == -ERR_TLS || r[!who] == -ERR_CLOSED);
    assert_string_not_equal(tls_reason(p->conn[!who]), "no error");
    struct tls_peer peer;
    T_ERR(ERR_TLS, tls_peer(p->conn[who], &peer));
    pair_finish(p);
}

TEST(a_client_refuses_a_server_of_another_ca)
{
    struct pair p;
    pair_init(&p, "n1", "ca", "spy", "rogue");
    both_refuse(&p, 0, "peer's certificate refused");
}

TEST(only_a_node_can_be_a_server)
{
    struct pair p;
    pair_init(&p, "n1", "ca", "alice", "ca");
    both_refuse(&p, 0, "purpose");
    pair_init(&p, "n1", "ca", "root", "ca");
    both_refuse(&p, 0, "purpose");
}

/* The rogue CA even claims the same cluster id. */
TEST(a_server_refuses_a_certificate_of_another_ca)
{
    char reason[256];
    T_ERR(ERR_TLS, serve_stranger(TLS1_3_VERSION, "spy", reason, sizeof(reason)));
    T_CONTAINS(reason, "peer's certificate refused: ");
}

TEST(tls_1_2_is_refused)
{
    char reason[256];
    assert_int_equal(serve_stranger(TLS1_3_VERSION, "n2", reason, sizeof(reason)), 0);
    T_ERR(ERR_TLS, serve_stranger(TLS1_2_VERSION, "n2", reason, sizeof(reason)));
    T_CONTAINS(reason, "unsupported protocol");
}

TEST(a_client_without_certificate_is_refused)
{
    char reason[256];
    T_ERR(ERR_TLS, serve_stranger(TLS1_3_VERSION, NULL, reason, sizeof(reason)));
    T_CONTAINS(reason, "did not return a certificate");
}

TEST(plain_text_is_refused)
{
    int fd[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fd), 0);
    struct tls_ctx *ctx = context("n1", "ca");
    struct tls_conn *server = tls_conn_create(ctx, fd[1], true);
    assert_int_equal(write(fd[0], "GET / HTTP/1.1\r\n\r\n", 18), 18);
    T_ERR(ERR_TLS, tls_handshake(server));
    T_ERR(ERR_TLS, tls_handshake(server));
    assert_string_not_equal(tls_reason(server), "no error");
    tls_conn_destroy(server);
    tls_ctx_destroy(ctx);
    close(fd[0]);
    close(fd[1]);
}

/* Signs, with the cluster's CA, a certificate whose subject is given as pairs of field and value.
 */
static void forge(const char *name, const char *const *subject)
{
    FILE *f = fopen(file("ca", ".key"), "re");
    EVP_PKEY *ca_key = PEM_read_PrivateKey(f, NULL, NULL, NULL);
    fclose(f);
    f = fopen(file("ca", ".crt"), "re");
    X509 *ca = PEM_read_X509(f, NULL, NULL, NULL);
    fclose(f);
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *cert = X509_new();
    X509_set_version(cert, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(cert), 7);
    X509_gmtime_adj(X509_getm_notBefore(cert), -60);
    X509_gmtime_adj(X509_getm_notAfter(cert), 3600);
    X509_set_issuer_name(cert, X509_get_subject_name(ca));
    X509_NAME *n = X509_get_subject_name(cert);
    for (; *subject; subject += 2)
        X509_NAME_add_entry_by_txt(n, subject[0], MBSTRING_ASC, (const unsigned char *)subject[1],
                                   -1, -1, 0);
    X509_set_pubkey(cert, key);
    assert_true(X509_sign(cert, ca_key, EVP_sha256()) > 0);
    f = fopen(file(name, ".crt"), "we");
    PEM_write_X509(f, cert);
    fclose(f);
    f = fopen(file(name, ".key"), "we");
    PEM_write_PrivateKey(f, key, NULL, NULL, 0, NULL, NULL);
    fclose(f);
    chmod(file(name, ".key"), 0600);
    X509_free(cert);
    X509_free(ca);
    EVP_PKEY_free(key);
    EVP_PKEY_free(ca_key);
}

#define ORG "raftfs-1234abcd5678ef00"

TEST(a_subject_that_is_not_exactly_ours_is_refused)
{
    static const char *const wrong[][15] = {
        {"O", "raftfs-1234abcd5678ef0", "OU", "node", "CN", "n1"},
        {"O", "raftfs-1234ABCD5678EF00", "OU", "node", "CN", "n1"},
        {"O", "somebody", "OU", "node", "CN", "n1"},
        {"O", ORG, "O", ORG, "OU", "node", "CN", "n1"},
        {"OU", "node", "CN", "n1"},
        {"O", ORG, "CN", "n1"},
        {"O", ORG, "OU", "root", "CN", "n1"},
        {"O", ORG, "OU", "node"},
        {"O", ORG, "OU", "node", "CN", "1"},
        {"O", ORG, "OU", "node", "CN", "n0"},
        {"O", ORG, "OU", "node", "CN", "n01"},
        {"O", ORG, "OU", "node", "CN", "n4294967296"},
        {"O", ORG, "OU", "node", "CN", "n1", "CN", "n2"},
        {"O", ORG, "OU", "client", "OU", "admin", "CN", "x"},
        {"O", ORG, "OU", "admin", "OU", "read-only", "CN", "x"},
        {"O", ORG, "OU", "client", "CN", "a b"},
        {"O", ORG, "OU", "client", "CN", "x", "L", "paris"},
        {"O", "raftfs-0000000000000001", "OU", "client", "CN", "x"},
        {"O", ORG, "OU", "client", "description", "/ann", "CN", "x"},
        {"O", ORG, "OU", "client", "OU", "gid-1", "CN", "x"},
        {"O", ORG, "OU", "guest", "CN", "x"},
        {"O", ORG, "OU", "guest", "description", "ann", "CN", "x"},
        {"O", ORG, "OU", "guest", "description", "/ann/", "CN", "x"},
        {"O", ORG, "OU", "guest", "description", "/ann/../bob", "CN", "x"},
        {"O", ORG, "OU", "guest", "description", "/a", "description", "/b", "CN", "x"},
        {"O", ORG, "OU", "guest", "description", "/", "OU", "uid-1", "CN", "x"},
        {"O", ORG, "OU", "guest", "description", "/", "OU", "uid-1", "OU", "gid--1", "CN", "x"},
        {"O", ORG, "OU", "guest", "description", "/", "OU", "uid-4294967295", "OU", "gid-1", "CN",
         "x"},
        {"O", ORG, "OU", "guest", "description", "/", "OU", "uid-1", "OU", "gid-1", "OU", "uid-2",
         "CN", "x"},
        {"O", ORG, "OU", "guest", "description", "/", "OU", "quota-5", "CN", "x"},
    };
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
        char name[32], reason[256];
        snprintf(name, sizeof(name), "forged%zu", i);
        forge(name, wrong[i]);
        if (serve_stranger(TLS1_3_VERSION, name, reason, sizeof(reason)) != -ERR_TLS)
            fail_msg("subject %zu was taken", i);
        T_CONTAINS(reason, "peer's certificate refused: the certificate");
    }
    static const char *const right[] = {"O", ORG, "OU", "client", "CN", "x@y.z", NULL};
    char reason[256];
    forge("right", right);
    assert_int_equal(serve_stranger(TLS1_3_VERSION, "right", reason, sizeof(reason)), 0);
}

/* Is a guest's certificate with these further units accepted? */
static bool takes_units(const char *units)
{
    const char *subject[32] = {"O", ORG, "OU", "guest", "description", "/", "CN", "x"};
    g_auto(GStrv) each = g_strsplit(units, " ", -1);
    char reason[256];
    for (unsigned i = 0; each[i]; i++) {
        subject[8 + 2 * i] = "OU";
        subject[9 + 2 * i] = each[i];
    }
    forge("units", subject);
    return serve_stranger(TLS1_3_VERSION, "units", reason, sizeof(reason)) == 0;
}

TEST(ranges_are_accepted_only_for_an_unprivileged_nobody)
{
    assert_true(takes_units("uid-65534 gid-65534 uids-5-9 gids-5"));
    assert_false(takes_units("uids-5-9 gids-5"));
    assert_false(takes_units("uid-0 gid-65534 uids-5-9 gids-5"));
    assert_false(takes_units("uid-65534 gid-0 uids-5-9 gids-5"));
    assert_false(takes_units("uid-65534 gid-65534 uids-5-9"));
    assert_false(takes_units("uid-65534 gid-65534 gids-5"));
    assert_false(takes_units("uid-65534 gid-65534 uids-0-9 gids-5"));
    assert_false(takes_units("uid-65534 gid-65534 uids-5-9 gids-5 privileged"));
}

/* Nothing holds its owner to that uid, so it would be a key to everybody's files. */
TEST(a_clients_certificate_for_one_uid_is_refused)
{
    static const char *const subject[] = {"O",        ORG,  "OU", "client", "OU",
                                          "uid-1000", "CN", "x",  NULL};
    char reason[256];
    forge("bound", subject);
    T_ERR(ERR_TLS, serve_stranger(TLS1_3_VERSION, "bound", reason, sizeof(reason)));
    T_CONTAINS(reason, "a client's for one uid");
    T_CONTAINS(reason, "cert add --uid");
}

/* --- data ------------------------------------------------------------------------------------- */

static size_t some_of(struct rng *r, size_t left)
{
    size_t n = (size_t)rng_between(r, 1, 100000); /* MIN would draw twice */
    return MIN(n, left);
}

TEST(bytes_arrive_whole_and_in_order_however_they_are_cut)
{
    struct pair p;
    pair_init(&p, "n2", "ca", "n1", "ca");
    shake_ok(&p);
    struct rng r = t_rng();
    const size_t total = 3000000;
    uint8_t *sent = g_malloc(total), *got = g_malloc(total);
    for (size_t i = 0; i < total; i++)
        sent[i] = (uint8_t)rng_next(&r);
    size_t out = 0, in = 0;
    bool blocked = false;
    while (in < total) {
        while (out < total) {
            int64_t n = tls_write(p.conn[0], sent + out, some_of(&r, total - out));
            if (n == -ERR_BUSY) {
                assert_int_equal(tls_want(p.conn[0]), POLLOUT);
                blocked = true;
                /* The same bytes again: OpenSSL wants at least as many, from any address. */
                while (n == -ERR_BUSY) {
                    int64_t k = tls_read(p.conn[1], got + in, total - in);
                    in += (size_t)MAX(k, 0);
                    n = tls_write(p.conn[0], sent + out, total - out);
                }
            }
            out += (size_t)T_COUNT(n);
        }
        int64_t n = tls_read(p.conn[1], got + in, some_of(&r, total - in));
        if (n == -ERR_BUSY)
            assert_int_equal(tls_want(p.conn[1]), POLLIN);
        else
            in += (size_t)T_COUNT(n);
    }
    assert_true(blocked);
    assert_memory_equal(sent, got, total);
    g_free(sent);
    g_free(got);
    pair_finish(&p);
}

TEST(what_waits_inside_is_known_without_the_socket)
{
    struct pair p;
    pair_init(&p, "n2", "ca", "n1", "ca");
    shake_ok(&p);
    char c[8];
    assert_int_equal(tls_read(p.conn[1], c, 1), -ERR_BUSY);
    assert_false(tls_pending(p.conn[1]));
    assert_int_equal(tls_write(p.conn[0], "ab", 2), 2);
    assert_int_equal(tls_write(p.conn[0], "cd", 2), 2);
    assert_int_equal(tls_read(p.conn[1], c, 1), 1);
    struct pollfd pfd = {.fd = p.fd[1], .events = POLLIN};
    assert_int_equal(poll(&pfd, 1, 0), 0); /* all is read from the socket already */
    assert_true(tls_pending(p.conn[1]));
    assert_int_equal(tls_read(p.conn[1], c, 8), 1);
    assert_int_equal(tls_read(p.conn[1], c, 8), 2);
    assert_memory_equal(c, "cd", 2);
    assert_false(tls_pending(p.conn[1]));
    pair_finish(&p);
}

TEST(a_close_in_order_is_told_from_a_cut)
{
    struct pair p;
    char c;
    pair_init(&p, "n2", "ca", "n1", "ca");
    shake_ok(&p);
    tls_shutdown(p.conn[0]);
    assert_int_equal(tls_read(p.conn[1], &c, 1), 0);
    pair_finish(&p);

    pair_init(&p, "n2", "ca", "n1", "ca");
    shake_ok(&p);
    close(p.fd[0]);
    p.fd[0] = -1;
    assert_int_equal(tls_read(p.conn[1], &c, 1), -ERR_CLOSED);
    pair_finish(&p);
}

/* Under the default action the signal would end this test. */
TEST(writing_to_a_peer_that_is_gone_is_an_error_and_no_signal)
{
    struct pair p;
    pair_init(&p, "n2", "ca", "n1", "ca");
    shake_ok(&p);
    tls_conn_destroy(TAKE(p.conn[0]));
    close(p.fd[0]);
    p.fd[0] = -1;
    assert_int_equal(tls_write(p.conn[1], "x", 1), -ERR_CLOSED);
    assert_int_equal(tls_write(p.conn[1], "x", 1), -ERR_CLOSED);
    pair_finish(&p);
}

TEST(a_changed_byte_on_the_wire_breaks_the_connection)
{
    struct pair p;
    pair_init(&p, "n2", "ca", "n1", "ca");
    shake_ok(&p);
    assert_int_equal(tls_write(p.conn[0], "secret", 6), 6);
    uint8_t wire[200];
    ssize_t n = read(p.fd[1], wire, sizeof(wire));
    assert_true(n > 6);
    assert_null(memmem(wire, (size_t)n, "secret", 6));
    wire[n - 1] ^= 1;
    int fd[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fd), 0);
    dup2(fd[1], p.fd[1]);
    assert_int_equal(write(fd[0], wire, (size_t)n), n);
    char c;
    assert_int_equal(tls_read(p.conn[1], &c, 1), -ERR_TLS);
    close(fd[0]);
    close(fd[1]);
    pair_finish(&p);
}

/* --- keys ------------------------------------------------------------------------------------- */

static unsigned renewals;

/* In the place of OpenSSL's, which it calls. */
int SSL_key_update(SSL *ssl, int type)
{
    int (*real)(SSL *, int) = (int (*)(SSL *, int))dlsym(RTLD_NEXT, "SSL_key_update");
    renewals++;
    return real(ssl, type);
}

TEST(keys_are_renewed_before_too_many_records_were_sent_under_them)
{
    struct pair p;
    pair_init(&p, "n2", "ca", "n1", "ca");
    shake_ok(&p);
    renewals = 0;
    say(&p, 0, TLS_KEY_RECORDS - 1);
    assert_int_equal(renewals, 0);
    say(&p, 0, 2 * TLS_KEY_RECORDS);
    assert_int_equal(renewals, 2);
    say(&p, 1, TLS_KEY_RECORDS);
    assert_int_equal(renewals, 3);
    pair_finish(&p);
}

#define S(fn) cmocka_unit_test_setup(fn, set_up)
T_MAIN(S(both_ends_learn_who_the_other_is), S(a_guests_certificate_tells_what_it_may_use),
       S(a_clients_certificate_for_one_uid_is_refused),
       S(a_workstations_certificate_keeps_its_ranges_when_it_is_renewed),
       S(ranges_are_accepted_only_for_an_unprivileged_nobody),
       S(keys_are_renewed_before_too_many_records_were_sent_under_them),
       S(a_clients_role_and_read_only_are_read_from_its_certificate),
       S(a_server_refuses_a_certificate_of_another_ca), S(a_client_refuses_a_server_of_another_ca),
       S(only_a_node_can_be_a_server), S(tls_1_2_is_refused),
       S(a_client_without_certificate_is_refused), S(plain_text_is_refused),
       S(a_subject_that_is_not_exactly_ours_is_refused),
       S(bytes_arrive_whole_and_in_order_however_they_are_cut),
       S(what_waits_inside_is_known_without_the_socket), S(a_close_in_order_is_told_from_a_cut),
       S(writing_to_a_peer_that_is_gone_is_an_error_and_no_signal),
       S(a_changed_byte_on_the_wire_breaks_the_connection))
