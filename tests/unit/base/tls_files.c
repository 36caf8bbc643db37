/* SPDX-License-Identifier: Apache-2.0 */
/* tls.h and tlsgen.h: certificates and keys as files, which may change while programs run. */
#include "tests/unit/base/tls_rig.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

/* --- files ------------------------------------------------------------------------------------ */

TEST_WITH(a_key_that_others_may_read_is_refused, set_up, NULL)
{
    struct errmsg msg;
    struct tls_ctx *ctx = NULL;
    static const mode_t modes[] = {0644, 0640, 0604, 0660};
    for (size_t i = 0; i < ARRAY_LEN(modes); i++) {
        chmod(file("n1", ".key"), modes[i]);
        T_ERR(ERR_CONFIG, tls_ctx_create(file("n1", ".crt"), file("n1", ".key"), file("ca", ".crt"),
                                         &msg, &ctx));
        T_CONTAINS(msg.text, "chmod 600");
        T_CONTAINS(msg.text, file("n1", ".key"));
    }
    chmod(file("n1", ".key"), 0400);
    tls_ctx_destroy(context("n1", "ca"));
}

static void create_fails(const char *cert, const char *key, const char *ca, const char *needle)
{
    struct errmsg msg;
    struct tls_ctx *ctx = NULL;
    T_ERR(ERR_CONFIG, tls_ctx_create(cert, key, ca, &msg, &ctx));
    assert_null(ctx);
    T_CONTAINS(msg.text, needle);
}

TEST_WITH(wrong_files_are_named_at_the_start, set_up, NULL)
{
    const char *crt = file("n1", ".crt"), *key = file("n1", ".key"), *ca = file("ca", ".crt");
    create_fails(file("none", ".crt"), key, ca, "none.crt");
    create_fails(crt, file("none", ".key"), ca, "none.key");
    create_fails(crt, key, file("none", ".crt"), "none.crt");
    create_fails(key, key, ca, "holds no PEM certificate");
    create_fails(tls_dir, key, ca, "not a plain file");
    create_fails(crt, file("n2", ".key"), ca, "does not belong");
    create_fails(crt, key, file("rogue", ".crt"), "rogue.crt");
    create_fails(ca, file("ca", ".key"), ca, "raftfsctl");
    t_write_file(file("empty", ".key"), "", 0);
    chmod(file("empty", ".key"), 0600);
    create_fails(crt, file("empty", ".key"), ca, "holds no PEM private key");
}

static mode_t mode_of(const char *path)
{
    struct stat st;
    assert_int_equal(stat(path, &st), 0);
    return st.st_mode & 07777;
}

TEST_WITH(a_new_key_is_private_from_its_creation, set_up, NULL)
{
    mode_t old = umask(0);
    make("ca", "n9", (struct tls_peer){.role = ROLE_NODE, .node = 9});
    umask(old);
    assert_int_equal(mode_of(file("n9", ".key")), 0600);
    assert_int_equal(mode_of(file("n9", ".crt")), 0644);
    assert_int_equal(mode_of(file("ca", ".key")), 0600);
}

TEST_WITH(no_file_is_overwritten_or_left_half_made, set_up, NULL)
{
    struct errmsg msg;
    struct tls_peer who = {.role = ROLE_NODE, .node = 5};
    T_ERR(ERR_EXISTS, tls_make_ca(CLUSTER, file("ca", ".crt"), file("new", ".key"), &msg));
    T_CONTAINS(msg.text, "ca.crt");
    assert_int_not_equal(access(file("new", ".key"), F_OK), 0);
    T_ERR(ERR_EXISTS, tls_make_cert(file("ca", ".crt"), file("ca", ".key"), &who,
                                    file("new", ".crt"), file("n1", ".key"), &msg));
    assert_int_not_equal(access(file("new", ".crt"), F_OK), 0);
    tls_ctx_destroy(context("n1", "ca"));
}

static void refuse_subject(struct tls_peer who, const char *needle)
{
    struct errmsg msg;
    T_ERR(ERR_CONFIG, tls_make_cert(file("ca", ".crt"), file("ca", ".key"), &who, file("x", ".crt"),
                                    file("x", ".key"), &msg));
    T_CONTAINS(msg.text, needle);
    assert_int_not_equal(access(file("x", ".key"), F_OK), 0);
}

TEST_WITH(a_certificate_that_nobody_would_take_is_not_made, set_up, NULL)
{
    refuse_subject((struct tls_peer){.role = ROLE_NODE}, "id from 1");
    refuse_subject((struct tls_peer){.role = ROLE_CLIENT}, "letters");
    refuse_subject((struct tls_peer){.role = ROLE_CLIENT, .name = "a/b"}, "letters");
    refuse_subject((struct tls_peer){.role = ROLE_ADMIN, .read_only = true, .name = "x"},
                   "only a client");
    refuse_subject((struct tls_peer){.role = ROLE_NONE, .name = "x"}, "x");
    refuse_subject((struct tls_peer){.role = ROLE_ADMIN, .name = "x", .cluster = 1},
                   "CA of cluster 1234abcd5678ef00");
    struct tls_peer guest = {.role = ROLE_GUEST, .name = "x", .directory = "home/ann"};
    refuse_subject(guest, "the directory's whole path");
    g_strlcpy(guest.directory, "/\374", sizeof(guest.directory));
    refuse_subject(guest, "UTF-8");
    guest = (struct tls_peer){
        .role = ROLE_GUEST, .name = "x", .directory = "/", .one_user = true, .uid = UINT32_MAX};
    refuse_subject(guest, "is not a valid uid");
}

TEST_WITH(a_certificate_is_valid_for_ten_years, set_up, NULL)
{
    FILE *f = fopen(file("n1", ".crt"), "re");
    X509 *cert = PEM_read_X509(f, NULL, NULL, NULL);
    fclose(f);
    int days, seconds;
    assert_int_equal(ASN1_TIME_diff(&days, &seconds, NULL, X509_get0_notAfter(cert)), 1);
    assert_in_range(days, 3648, 3650);
    assert_int_equal(ASN1_TIME_diff(&days, &seconds, X509_get0_notBefore(cert), NULL), 1);
    assert_in_range(days * 86400 + seconds, 14 * 3600, 3 * 86400);
    assert_int_equal(EVP_PKEY_get_bits(X509_get0_pubkey(cert)), 256);
    X509_free(cert);
}

TEST_WITH(a_renewed_certificate_goes_with_the_old_key, set_up, NULL)
{
    struct errmsg msg;
    struct tls_cert c;
    renew("alice");
    meet("alice", "ca", "n1", "ca");
    T_OK_MSG(tls_read_cert(file("alice", ".crt"), &c, &msg), &msg);
    assert_string_equal(c.who.name, "alice");
    assert_true(c.who.read_only && c.who.role == ROLE_CLIENT && !c.authority);
}

TEST_WITH(a_renewed_ca_and_the_old_one_take_the_same_certificates, set_up, NULL)
{
    char *text;
    size_t n;
    assert_true(g_file_get_contents(file("ca", ".crt"), &text, &n, NULL));
    assert_true(g_file_set_contents(file("old", ".crt"), text, (gssize)n, NULL));
    g_free(text);
    renew("ca");
    meet("n2", "ca", "n1", "old");
    meet("n2", "old", "n1", "ca");
    renew("n2"); /* signed by the new one */
    meet("n2", "ca", "n1", "old");
    meet("n2", "old", "n1", "ca");
}

TEST_WITH(a_certificate_of_another_ca_is_not_renewed, set_up, NULL)
{
    struct errmsg msg;
    struct tls_cert before, after;
    T_OK_MSG(tls_make_ca(CLUSTER + 1, file("other", ".crt"), file("other", ".key"), &msg), &msg);
    T_OK_MSG(tls_read_cert(file("n1", ".crt"), &before, &msg), &msg);
    T_ERR(ERR_CONFIG,
          tls_renew_cert(file("other", ".crt"), file("other", ".key"), file("n1", ".crt"), &msg));
    T_CONTAINS(msg.text, "is not of the cluster of");
    T_OK_MSG(tls_read_cert(file("n1", ".crt"), &after, &msg), &msg);
    assert_true(after.ends == before.ends);
    meet("n2", "ca", "n1", "ca");
}

/* --- files that change under a program --------------------------------------------------------- */

static void refreshes(struct tls_ctx *ctx, int result)
{
    struct errmsg msg = {""};
    int r = tls_ctx_refresh(ctx, &msg);
    if (r != result)
        fail_msg("%d: %s", r, msg.text);
}

TEST_WITH(new_files_are_taken_into_use_while_connections_go_on, set_up, NULL)
{
    struct pair p;
    pair_init(&p, "n2", "ca", "n1", "ca");
    shake_ok(&p);
    refreshes(p.ctx[1], 0);
    renew("n1");
    refreshes(p.ctx[1], 1);
    refreshes(p.ctx[1], 0);
    say(&p, 0, 1);
    tls_ctx_destroy(TAKE(p.ctx[1]));
    say(&p, 1, 1);
    pair_finish(&p);
}

TEST_WITH(wrong_files_are_told_once_and_those_before_stay_in_use, set_up, NULL)
{
    struct tls_ctx *ctx = context("n1", "ca");
    g_autofree char *text = NULL;
    size_t n;
    assert_true(g_file_get_contents(file("n1", ".crt"), &text, &n, NULL));
    t_write_file(file("n1", ".crt"), text, n / 2);
    refreshes(ctx, -ERR_CONFIG);
    refreshes(ctx, 0);
    struct pair p;
    pair_init(&p, "n2", "ca", "n2", "ca");
    tls_conn_destroy(p.conn[1]);
    p.conn[1] = tls_conn_create(ctx, p.fd[1], true);
    shake_ok(&p);
    pair_finish(&p);
    t_write_file(file("n1", ".crt"), text, n);
    refreshes(ctx, 1);
    tls_ctx_destroy(ctx);
}

static void make_alice(bool read_only)
{
    (void)unlink(file("alice", ".crt"));
    (void)unlink(file("alice", ".key"));
    make("ca", "alice",
         (struct tls_peer){.role = ROLE_CLIENT, .read_only = read_only, .name = "alice"});
}

/* What a mount may do is settled when it begins. */
static void keeps_rights(bool read_only)
{
    struct pair p;
    struct tls_peer seen;
    make_alice(read_only);
    pair_init(&p, "alice", "ca", "n1", "ca");
    make_alice(!read_only);
    refreshes(p.ctx[0], -ERR_CONFIG);
    tls_conn_destroy(p.conn[0]);
    p.conn[0] = tls_conn_create(p.ctx[0], p.fd[0], false);
    shake_ok(&p);
    T_OK(tls_peer(p.conn[1], &seen));
    assert_int_equal(seen.read_only, read_only);
    assert_int_equal(tls_ctx_self(p.ctx[0])->read_only, read_only);
    pair_finish(&p);
}

TEST_WITH(a_certificate_with_other_rights_is_not_taken_into_use, set_up, NULL)
{
    keeps_rights(true);
    keeps_rights(false);
}

/* --- another authority ------------------------------------------------------------------------ */

static void replace_authority(void)
{
    struct errmsg msg;
    T_OK_MSG(tls_replace_ca(file("ca", ".crt"), file("ca", ".key"), &msg), &msg);
}

TEST_WITH(while_the_authority_changes_certificates_of_both_are_taken, set_up, NULL)
{
    struct errmsg msg;
    bool is_signed = true;
    replace_authority();
    meet("n2", "ca", "n1", "ca");
    renew("n2");
    meet("n2", "ca", "n1", "ca");
    meet("n1", "ca", "n2", "ca");
    T_OK_MSG(
        tls_is_signed(file("ca", ".crt"), file("ca", ".key"), file("n1", ".crt"), &is_signed, &msg),
        &msg);
    assert_false(is_signed);
    T_ERR(ERR_EXISTS, tls_replace_ca(file("ca", ".crt"), file("ca", ".key"), &msg));
}

TEST_WITH(a_former_authority_opens_nothing, set_up, NULL)
{
    struct errmsg msg;
    char reason[256];
    replace_authority();
    renew("n1");
    renew("ca"); /* the other one stays in the file */
    assert_int_equal(serve_stranger(TLS1_3_VERSION, "n2", reason, sizeof(reason)), 0);
    T_OK_MSG(tls_drop_former_ca(file("ca", ".crt"), file("ca", ".key"), &msg), &msg);
    T_ERR(ERR_TLS, serve_stranger(TLS1_3_VERSION, "n2", reason, sizeof(reason)));
}

T_MAIN()
