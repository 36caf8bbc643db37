/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/key.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>
#include "cluster/backup/cipher.h"
#include "cluster/base/codec.h"
#include "cluster/base/fd.h"

#define GROUP_BYTES    4
#define NUMBER_BYTES   (BACKUP_KEY_BYTES + GROUP_BYTES) /* the secret, then the ID */
#define DIGITS         (2 * NUMBER_BYTES)
#define FILE_BYTES_MAX KIB(16)

static int key_create(const uint8_t secret[BACKUP_KEY_BYTES], struct backup_key **ret,
                      struct errmsg *msg)
{
    if (!cipher_is_available())
        return errmsg_set(
            msg, -ERR_CONFIG,
            "this machine's OpenSSL lacks ChaCha20-Poly1305 or HKDF, as in FIPS mode");
    struct backup_key *k = g_new(struct backup_key, 1);
    memcpy(k->secret, secret, sizeof(k->secret));
    k->id = cipher_key_id(k);
    *ret = k;
    return 0;
}

int backup_key_generate(struct backup_key **ret, struct errmsg *msg)
{
    uint8_t secret[BACKUP_KEY_BYTES];
    cipher_random(secret, sizeof(secret));
    const int err = key_create(secret, ret, msg);
    explicit_bzero(secret, sizeof(secret));
    return err;
}

void backup_key_destroy(struct backup_key *k)
{
    if (k)
        explicit_bzero(k, sizeof(*k));
    g_free(k);
}

void backup_key_forbid_core_dumps(void)
{
    (void)prctl(PR_SET_DUMPABLE, 0);
}

/* --- text ------------------------------------------------------------------------------------- */

void backup_key_format(const struct backup_key *k, char ret[BACKUP_KEY_TEXT])
{
    int n = 0;
    for (size_t i = 0; i < BACKUP_KEY_BYTES; i += GROUP_BYTES)
        n += g_snprintf(ret + n, (gulong)(BACKUP_KEY_TEXT - n), "%08x ", get_be32(k->secret + i));
    (void)g_snprintf(ret + n, (gulong)(BACKUP_KEY_TEXT - n), "%08x", k->id);
}

enum encoding { ONE_BYTE, UTF_16_LE, UTF_16_BE };

/* Windows saves UTF-16, with or without a byte order mark. Only there does a text have zero bytes. */
static enum encoding encoding_of(struct bytes text)
{
    size_t zeros[2] = {0, 0};
    for (size_t i = 0; i < text.n; i++)
        zeros[i % 2] += text.p[i] == 0;
    if (zeros[0] + zeros[1] < DIGITS / 2)
        return ONE_BYTE;
    return zeros[1] > zeros[0] ? UTF_16_LE : UTF_16_BE;
}

/* A space stands for all that is not ASCII. */
static char next_character(struct dec *d, enum encoding encoding)
{
    uint16_t c = encoding == ONE_BYTE ? dec_u8(d) : dec_u16(d);
    if (encoding == UTF_16_BE)
        c = GUINT16_SWAP_LE_BE(c);
    return c < 0x80 ? (char)c : ' ';
}

static int digit_value(char c)
{
    if (strchr("oO", c))
        return 0;
    return strchr("iIlL", c) ? 1 : g_ascii_xdigit_value(c);
}

/* `number` begins as zeros. */
static int parse_number(struct bytes text, uint8_t number[NUMBER_BYTES], struct errmsg *msg)
{
    const enum encoding encoding = encoding_of(text);
    bool in_comment = false;
    unsigned n = 0;
    for (struct dec d = dec_of(text); d.n > 0;) {
        const char c = next_character(&d, encoding);
        in_comment = c == '#' || (in_comment && c != '\n' && c != '\r');
        if (in_comment || !g_ascii_isalnum(c))
            continue;
        const int value = digit_value(c);
        if (value < 0)
            return errmsg_set(msg, -ERR_CONFIG,
                              "no key, or a mistyped key: character %u is no hex digit (begin a "
                              "line of other text with #)",
                              n + 1);
        if (n < DIGITS)
            number[n / 2] = (uint8_t)(number[n / 2] << 4 | value);
        n++;
    }
    return n == DIGITS
               ? 0
               : errmsg_set(msg, -ERR_CONFIG,
                            "no key, or a mistyped key: it has %u digits instead of %d", n, DIGITS);
}

int backup_key_parse(struct bytes text, struct backup_key **ret, struct errmsg *msg)
{
    struct backup_key *k = NULL;
    uint8_t number[NUMBER_BYTES] = {0};
    int err = parse_number(text, number, msg);
    if (err == 0)
        err = key_create(number, &k, msg);
    if (k && k->id != get_be32(number + BACKUP_KEY_BYTES))
        err = errmsg_set(msg, -ERR_CONFIG,
                         "a mistyped key: its last group does not match the other digits");
    explicit_bzero(number, sizeof(number));
    if (err < 0)
        backup_key_destroy(k);
    else
        *ret = k;
    return err;
}

/* --- files ------------------------------------------------------------------------------------ */

/* Returns the number of bytes, or a negative errno. */
static ssize_t read_file(const char *path, uint8_t *p, size_t most)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    ssize_t n = fd < 0 ? -errno : 0;
    for (ssize_t got = 1; n >= 0 && got > 0 && (size_t)n < most;) {
        got = TEMP_FAILURE_RETRY(read(fd, p + n, most - (size_t)n));
        n = got < 0 ? -errno : n + got;
    }
    close_fd(&fd);
    return n;
}

/* Also a mistyped one. It must not get into a message, which may be logged, or shown on the status page. */
static bool looks_like_key(const char *name)
{
    unsigned digits = 0;
    for (const char *p = name; *p; p++)
        digits += g_ascii_isxdigit(*p) ? 1 : 0;
    return digits >= DIGITS / 2 && !strchr(name, '/');
}

int backup_key_load(const char *path, struct backup_key **ret, struct errmsg *msg)
{
    uint8_t text[FILE_BYTES_MAX] = {0};
    backup_key_forbid_core_dumps();
    const ssize_t n = read_file(path, text, sizeof(text));
    if (n < 0 && looks_like_key(path))
        return errmsg_set(msg, -ERR_CONFIG, "give the name of a file, not the key itself");
    const int err = n < 0 ? errmsg_set(msg, -ERR_CONFIG, "%s", strerror((int)-n))
                          : backup_key_parse(bytes_of(text, (size_t)n), ret, msg);
    explicit_bzero(text, sizeof(text));
    return err < 0 ? errmsg_prefix(msg, err, "key file %s", path) : 0;
}
