/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/tls_pem.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include "cluster/base/codec.h"
#include "cluster/base/text/id_list.h"

int tls_lib_error(struct errmsg *msg, int code, const char *what)
{
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    errmsg_set(msg, code, "%s: %s", what, reason ? reason : "unknown TLS library error");
    ERR_clear_error();
    return code;
}

#define CERTS_MAX 16 /* in one file */

/* --- files ------------------------------------------------------------------------------------ */

static int open_pem(const char *path, struct errmsg *msg, FILE **ret)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct stat st;
    if (fd < 0 || fstat(fd, &st) < 0) {
        int no = errno;
        if (fd >= 0)
            close(fd);
        return errmsg_set(msg, -ERR_CONFIG, "open %s: %s", path, strerror(no));
    }
    FILE *f = S_ISREG(st.st_mode) ? fdopen(fd, "r") : NULL;
    if (!f) {
        close(fd);
        return errmsg_set(msg, -ERR_CONFIG, "%s is not a plain file", path);
    }
    *ret = f;
    return 0;
}

static void free_cert(gpointer cert)
{
    X509_free(cert);
}

int tls_load_certs(const char *path, struct errmsg *msg, GPtrArray **ret)
{
    FILE *f = NULL;
    X509 *cert;
    int r = open_pem(path, msg, &f);
    if (r < 0)
        return r;
    ERR_clear_error();
    g_autoptr(GPtrArray) all = g_ptr_array_new_with_free_func(free_cert);
    while (all->len < CERTS_MAX && (cert = PEM_read_X509(f, NULL, NULL, NULL)))
        g_ptr_array_add(all, cert);
    bool damaged = ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE;
    fclose(f);
    ERR_clear_error();
    if (all->len == 0)
        return errmsg_set(msg, -ERR_CONFIG, "%s holds no PEM certificate", path);
    if (damaged)
        return errmsg_set(msg, -ERR_CONFIG, "%s: certificate %u in it is damaged", path,
                          all->len + 1);
    *ret = g_steal_pointer(&all);
    return 0;
}

int tls_load_cert(const char *path, struct errmsg *msg, X509 **ret)
{
    g_autoptr(GPtrArray) all = NULL;
    int r = tls_load_certs(path, msg, &all);
    if (r == 0) {
        *ret = g_ptr_array_index(all, 0);
        X509_up_ref(*ret);
    }
    return r;
}

/* A daemon has nobody to ask; without this OpenSSL would prompt on the terminal. */
static int no_passphrase(char *buf, int size, int rwflag, void *arg)
{
    return -1;
}

int tls_load_key(const char *path, struct errmsg *msg, EVP_PKEY **ret)
{
    FILE *f = NULL;
    int r = open_pem(path, msg, &f);
    if (r < 0)
        return r;
    /* The mode of the file that is read, not of what the path may name next. */
    struct stat st;
    if (fstat(fileno(f), &st) < 0 || (st.st_mode & 077)) {
        fclose(f);
        return errmsg_set(msg, -ERR_CONFIG,
                          "key %s may be read by others than its owner (mode %04o); run `chmod 600 "
                          "%s`, and replace the certificate if the key was exposed",
                          path, (unsigned)st.st_mode & 07777, path);
    }
    ERR_clear_error();
    EVP_PKEY *key = PEM_read_PrivateKey(f, NULL, no_passphrase, NULL);
    fclose(f);
    if (!key) {
        ERR_clear_error();
        return errmsg_set(msg, -ERR_CONFIG, "%s holds no PEM private key without passphrase", path);
    }
    *ret = key;
    return 0;
}

/* --- subjects --------------------------------------------------------------------------------- */

static const struct {
    const char *text;
    enum role role;
} roles[] = {
    {"node", ROLE_NODE}, {"client", ROLE_CLIENT}, {"admin", ROLE_ADMIN}, {"guest", ROLE_GUEST}};

#define UID_PREFIX "uid-"
#define GID_PREFIX "gid-"
#define UIDS       "uids-"
#define GIDS       "gids-"
#define READ_ONLY  "read-only"
#define PRIVILEGED "privileged"
#define ID_MAX     (UINT32_MAX - 1) /* the last one means "none" to chown(2) */

/* The text of an entry if it fits. A zero byte is refused rather than cut, or "admin\0x" would read
 * "admin". */
static bool entry_bytes(const X509_NAME_ENTRY *e, char *ret, size_t cap)
{
    const ASN1_STRING *s = X509_NAME_ENTRY_get_data(e);
    int type = ASN1_STRING_type(s);
    size_t n = (size_t)ASN1_STRING_length(s);
    const uint8_t *p = ASN1_STRING_get0_data(s);
    if ((type != V_ASN1_UTF8STRING && type != V_ASN1_PRINTABLESTRING) || n >= cap ||
        memchr(p, 0, n))
        return false;
    memcpy(ret, p, n);
    ret[n] = '\0';
    return true;
}

/* The same if it is plain printable ASCII. */
static bool entry_text(const X509_NAME_ENTRY *e, char *ret, size_t cap)
{
    if (!entry_bytes(e, ret, cap))
        return false;
    for (const char *p = ret; *p; p++)
        if (!g_ascii_isgraph(*p))
            return false;
    return true;
}

/* Decimal without sign or leading zero, at most max. */
static bool parse_decimal(const char *s, uint64_t max, uint64_t *ret)
{
    return !(s[0] == '0' && s[1]) && g_ascii_string_to_unsigned(s, 10, 0, max, ret, NULL);
}

static bool parse_org(const char *s, uint64_t *ret)
{
    if (!g_str_has_prefix(s, TLS_ORG_PREFIX) || strlen(s) != strlen(TLS_ORG_PREFIX) + 16)
        return false;
    uint64_t v = 0;
    for (s += strlen(TLS_ORG_PREFIX); *s; s++) {
        int digit = g_ascii_isupper(*s) ? -1 : g_ascii_xdigit_value(*s);
        if (digit < 0)
            return false;
        v = v << 4 | (uint64_t)digit;
    }
    *ret = v;
    return true;
}

static bool name_ok(const char *s)
{
    size_t n = strlen(s);
    if (n == 0 || n > TLS_NAME_MAX)
        return false;
    for (; *s; s++)
        if (!g_ascii_isalnum(*s) && !strchr("-_.@", *s))
            return false;
    return true;
}

/* What a certificate may hold, in one spelling. */
static bool directory_ok(const char *s)
{
    if (s[0] != '/' || strlen(s) > TLS_DIRECTORY_MAX || !g_utf8_validate(s, -1, NULL))
        return false;
    for (const char *p = s; *p; p++)
        if (g_ascii_iscntrl(*p))
            return false;
    if (!s[1])
        return true;
    g_auto(GStrv) parts = g_strsplit(s + 1, "/", -1);
    for (char **p = parts; *p; p++)
        if (!**p || strcmp(*p, ".") == 0 || strcmp(*p, "..") == 0)
            return false;
    return true;
}

struct subject {
    struct tls_peer peer;
    bool has_uid, has_gid;
};

static bool parse_id(const char *s, const char *prefix, bool *has, uint32_t *ret)
{
    uint64_t id;
    if (*has || !g_str_has_prefix(s, prefix) || !parse_decimal(s + strlen(prefix), ID_MAX, &id))
        return false;
    *ret = (uint32_t)id;
    return *has = true;
}

static bool parse_range(const char *s, const char *prefix, struct id_ranges *ranges)
{
    return g_str_has_prefix(s, prefix) && id_list_add(ranges, s + strlen(prefix), NULL) == 0;
}

/* Ranges add to the rights of nobody, so that each check for one user applies to a workstation too. */
static bool ranges_ok(const struct tls_peer *p)
{
    if (p->uids.n == 0 || p->gids.n == 0)
        return p->uids.n == p->gids.n;
    return p->role == ROLE_GUEST && p->one_user && p->uid == ID_NOBODY && p->gid == ID_NOBODY &&
           !p->privileged;
}

static bool same_ranges(const struct id_ranges *a, const struct id_ranges *b)
{
    return a->n == b->n && memcmp(a->at, b->at, a->n * sizeof(*a->at)) == 0;
}

bool tls_same_rights(const struct tls_peer *a, const struct tls_peer *b)
{
    return a->role == b->role && a->read_only == b->read_only && a->privileged == b->privileged &&
           a->one_user == b->one_user && a->uid == b->uid && a->gid == b->gid &&
           same_ranges(&a->uids, &b->uids) && same_ranges(&a->gids, &b->gids) &&
           strcmp(a->directory, b->directory) == 0;
}

static bool parse_unit(const char *s, struct subject *is)
{
    struct tls_peer *peer = &is->peer;
    if (peer->role == ROLE_NONE) {
        for (size_t i = 0; i < ARRAY_LEN(roles); i++)
            if (strcmp(s, roles[i].text) == 0)
                peer->role = roles[i].role;
        return peer->role != ROLE_NONE;
    }
    if (strcmp(s, READ_ONLY) == 0 && !peer->read_only)
        return peer->read_only = peer->role == ROLE_CLIENT || peer->role == ROLE_GUEST;
    if (strcmp(s, PRIVILEGED) == 0 && !peer->privileged)
        return peer->privileged = peer->role == ROLE_GUEST;
    return peer->role == ROLE_GUEST &&
           (parse_id(s, UID_PREFIX, &is->has_uid, &peer->uid) ||
            parse_id(s, GID_PREFIX, &is->has_gid, &peer->gid) ||
            parse_range(s, UIDS, &peer->uids) || parse_range(s, GIDS, &peer->gids));
}

static bool parse_directory(const X509_NAME_ENTRY *e, struct tls_peer *peer)
{
    return !peer->directory[0] && entry_bytes(e, peer->directory, sizeof(peer->directory)) &&
           directory_ok(peer->directory);
}

static bool parse_name(const char *s, struct tls_peer *peer)
{
    if (peer->name[0] || !name_ok(s))
        return false;
    g_strlcpy(peer->name, s, sizeof(peer->name));
    return true;
}

bool tls_subject_cluster(const X509_NAME *name, uint64_t *ret)
{
    int at = X509_NAME_get_index_by_NID(name, NID_organizationName, -1);
    char text[TLS_NAME_MAX + 1];
    return at >= 0 && X509_NAME_get_index_by_NID(name, NID_organizationName, at) < 0 &&
           entry_text(X509_NAME_get_entry(name, at), text, sizeof(text)) && parse_org(text, ret);
}

static uint64_t hash_key(const X509 *cert)
{
    uint8_t hash[EVP_MAX_MD_SIZE];
    unsigned n;
    int ok = X509_pubkey_digest(cert, EVP_sha256(), hash, &n);
    ASSERT(ok == 1); /* it fails for want of memory only */
    return get_be64(hash);
}

static bool parse_entry(const X509_NAME_ENTRY *e, struct subject *is, const char **ret_reason)
{
    int nid = OBJ_obj2nid(X509_NAME_ENTRY_get_object(e));
    char text[TLS_NAME_MAX + 1];
    if (nid == NID_description)
        return parse_directory(e, &is->peer);
    if (!entry_text(e, text, sizeof(text)))
        return false;
    if (nid == NID_commonName)
        return parse_name(text, &is->peer);
    if (nid != NID_organizationalUnitName)
        return nid == NID_organizationName;
    if (is->peer.role == ROLE_CLIENT && g_str_has_prefix(text, UID_PREFIX))
        *ret_reason = "the certificate is a client's for one uid, which nodes cannot enforce: make "
                      "a guest's with raftfsctl cert add --uid";
    return parse_unit(text, is);
}

bool tls_subject_parse(const X509 *cert, struct tls_peer *ret, const char **ret_reason)
{
    const X509_NAME *name = X509_get_subject_name(cert);
    struct subject is = {0};
    struct tls_peer *peer = &is.peer;
    *ret_reason = "the certificate's subject has no cluster id of raftfs";
    if (!tls_subject_cluster(name, &peer->cluster))
        return false;
    *ret_reason = "the certificate's subject is not one of raftfs";
    for (int i = 0; i < X509_NAME_entry_count(name); i++)
        if (!parse_entry(X509_NAME_get_entry(name, i), &is, ret_reason))
            return false;
    if (peer->role == ROLE_NONE || !peer->name[0] || is.has_uid != is.has_gid ||
        (peer->role == ROLE_GUEST) != (peer->directory[0] != '\0'))
        return false;
    peer->one_user = is.has_uid;
    if (!ranges_ok(peer))
        return false;
    if (peer->role == ROLE_NODE) {
        uint64_t node;
        *ret_reason = "the certificate's CN is not n<node id>";
        if (peer->name[0] != 'n' || !parse_decimal(peer->name + 1, UINT32_MAX, &node) || node == 0)
            return false;
        peer->node = (uint32_t)node;
    }
    peer->key = hash_key(cert);
    *ret = *peer;
    return true;
}

static bool add(X509_NAME *name, const char *field, const char *text)
{
    return X509_NAME_add_entry_by_txt(name, field, MBSTRING_UTF8, (const unsigned char *)text, -1,
                                      -1, 0) == 1;
}

static bool add_id(X509_NAME *name, const char *prefix, uint32_t id)
{
    char text[TLS_NAME_MAX];
    snprintf(text, sizeof(text), "%s%u", prefix, id);
    return add(name, "OU", text);
}

static bool add_ranges(X509_NAME *name, const char *prefix, const struct id_ranges *ranges)
{
    const struct id_list list = id_list_of(ranges);
    g_auto(GStrv) parts = g_strsplit(list.text, ",", -1);
    for (char **part = parts; *part; part++) {
        g_autofree char *text = g_strconcat(prefix, *part, NULL);
        if (!add(name, "OU", text))
            return false;
    }
    return true;
}

static bool add_rights(X509_NAME *name, const struct tls_peer *who)
{
    if (who->read_only && !add(name, "OU", READ_ONLY))
        return false;
    if (who->role != ROLE_GUEST)
        return true;
    if (who->privileged && !add(name, "OU", PRIVILEGED))
        return false;
    if (who->one_user &&
        (!add_id(name, UID_PREFIX, who->uid) || !add_id(name, GID_PREFIX, who->gid)))
        return false;
    return add_ranges(name, UIDS, &who->uids) && add_ranges(name, GIDS, &who->gids) &&
           add(name, "description", who->directory);
}

static int check_rights(const struct tls_peer *who, struct errmsg *msg)
{
    if (who->read_only && who->role != ROLE_CLIENT && who->role != ROLE_GUEST)
        return errmsg_set(msg, -ERR_CONFIG, "only a client's certificate can be read-only");
    if (!ranges_ok(who))
        return errmsg_set(msg, -ERR_CONFIG,
                          "only an unprivileged guest that acts as nobody can have ranges, and "
                          "then of both users and groups");
    if (who->role != ROLE_GUEST)
        return 0;
    if (!directory_ok(who->directory))
        return errmsg_set(msg, -ERR_CONFIG,
                          "\"%s\" cannot be in a certificate: give the directory's whole path as "
                          "seen from the root of raftfs, such as /home/ann, without \"..\", in "
                          "UTF-8 and with at most %d bytes",
                          who->directory, TLS_DIRECTORY_MAX);
    if (who->one_user && (who->uid > ID_MAX || who->gid > ID_MAX))
        return errmsg_set(msg, -ERR_CONFIG, "%u is not a valid uid or gid", UINT32_MAX);
    return 0;
}

int tls_subject_format(const struct tls_peer *who, X509_NAME *name, struct errmsg *msg)
{
    const char *role = NULL;
    for (size_t i = 0; i < ARRAY_LEN(roles); i++)
        if (roles[i].role == who->role)
            role = roles[i].text;
    char cn[TLS_NAME_MAX + 1];
    if (who->role == ROLE_NODE)
        snprintf(cn, sizeof(cn), "n%u", who->node);
    else
        g_strlcpy(cn, who->name, sizeof(cn));
    if (!role || !name_ok(cn) || (who->role == ROLE_NODE && who->node == 0))
        return errmsg_set(msg, -ERR_CONFIG,
                          "\"%s\" cannot be in a certificate; a name has 1 to %d ASCII letters, "
                          "digits, '-', '_', '.', '@', a node an id from 1",
                          cn, TLS_NAME_MAX);
    int err = check_rights(who, msg);
    if (err < 0)
        return err;

    char org[sizeof(TLS_ORG_PREFIX) + 16];
    snprintf(org, sizeof(org), TLS_ORG_PREFIX "%016llx", (unsigned long long)who->cluster);
    if (!add(name, "O", org) || !add(name, "OU", role) || !add_rights(name, who) ||
        !add(name, "CN", cn))
        return tls_lib_error(msg, -ERR_CONFIG, "make the certificate's subject");
    return 0;
}

uint64_t tls_cert_ends(const X509 *cert)
{
    struct tm tm;
    time_t at = ASN1_TIME_to_tm(X509_get0_notAfter(cert), &tm) == 1 ? timegm(&tm) : 0;
    return (uint64_t)MAX(at, 0);
}
