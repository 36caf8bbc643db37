/* SPDX-License-Identifier: Apache-2.0 */
/*
 * replimit DIR MIB - what three durable copies over TLS cost on this machine, with nothing else.
 *
 * A sender streams MIB pieces of 1 MiB over loopback to a leader, which forwards them to two followers.
 * Each of the three checks the piece's CRC32C and writes it once, past the page cache, to a file in DIR;
 * a second thread writes and syncs whatever has arrived. The clock stops when all three have synced all.
 * The cipher and the checksum are those of raftfs. There is no FUSE, no index and no consensus.
 * It prints the rate, and the CPU time of each role. DIR needs 3 * MIB of free space; no file is left.
 */
#include <err.h>
#include <fcntl.h>
#include <isa-l/crc.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define MUST(x) ((x) ? (void)0 : err(1, "%s", #x))
enum { PIECE = 1 << 20, SLOTS = 8, TLS_BUFFER = 128 << 10 };
enum { SENDER, LEADER, FOLLOWER_1, FOLLOWER_2, ROLES };

static long pieces;
static unsigned char *ring;  /* SLOTS pieces; each process has its own */
static sem_t filled, vacant; /* slots that wait for the disk; slots that are free */
static SSL_CTX *tls;

static unsigned char *slot(long i)
{
    return ring + i % SLOTS * PIECE;
}
static unsigned checksum(long i)
{
    return crc32_iscsi(slot(i), PIECE, (unsigned)i);
}
static double ms(struct timeval t)
{
    return (double)t.tv_sec * 1e3 + (double)t.tv_usec / 1e3;
}

/* The certificate is made up and nobody verifies it: only the cost of the cipher matters. */
static void make_tls(void)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *cert = X509_new();
    MUST(key && cert && X509_set_pubkey(cert, key));
    X509_gmtime_adj(X509_getm_notBefore(cert), 0);
    X509_gmtime_adj(X509_getm_notAfter(cert), 3600);
    MUST(X509_sign(cert, key, EVP_sha256()) && (tls = SSL_CTX_new(TLS_method())));
    MUST(SSL_CTX_use_certificate(tls, cert) && SSL_CTX_use_PrivateKey(tls, key));
    MUST(SSL_CTX_set_min_proto_version(tls, TLS1_3_VERSION));
    MUST(SSL_CTX_set_ciphersuites(tls, "TLS_AES_128_GCM_SHA256"));
    SSL_CTX_set_read_ahead(tls, 1);
    SSL_CTX_set_default_read_buffer_len(tls, TLS_BUFFER);
}

static void tcp_pair(int fd[2])
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t n = sizeof(a);
    struct sockaddr *address = (struct sockaddr *)&a;
    int l = socket(AF_INET, SOCK_STREAM, 0);
    MUST(bind(l, address, n) == 0 && listen(l, 1) == 0 && getsockname(l, address, &n) == 0);
    MUST((fd[0] = socket(AF_INET, SOCK_STREAM, 0)) >= 0 && connect(fd[0], address, n) == 0);
    MUST((fd[1] = accept(l, NULL, NULL)) >= 0);
    for (int i = 0, on = 1; i < 2; i++)
        MUST(setsockopt(fd[i], IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0);
    close(l);
}

/* Records are gathered: one system call for each 16 KiB would cost more than this copy. */
static SSL *secure(int fd, int (*handshake)(SSL *))
{
    SSL *s = SSL_new(tls);
    BIO *out = BIO_new(BIO_f_buffer());
    MUST(s && out && BIO_set_write_buffer_size(out, TLS_BUFFER));
    SSL_set_bio(s, BIO_new_socket(fd, BIO_NOCLOSE), BIO_push(out, BIO_new_socket(fd, BIO_NOCLOSE)));
    MUST(handshake(s) == 1);
    return s;
}

static void get(SSL *s, void *p, size_t n)
{
    for (size_t done = 0, got; done < n; done += got)
        MUST(SSL_read_ex(s, (char *)p + done, n - done, &got));
}

static void put_word(SSL *s, unsigned word)
{
    MUST(SSL_write(s, &word, sizeof(word)) > 0 && BIO_flush(SSL_get_wbio(s)) > 0);
}

static void put_piece(SSL *s, long i, unsigned crc)
{
    MUST(SSL_write(s, slot(i), PIECE) == PIECE);
    put_word(s, crc);
}

/* One write and one sync for all that has arrived, up to half the ring; the other half fills meanwhile. */
static void *write_pieces(void *dir)
{
    int fd = open(dir, O_TMPFILE | O_WRONLY, 0600);
    MUST(fd >= 0 && fallocate(fd, 0, 0, pieces * PIECE) == 0);
    if (fcntl(fd, F_SETFL, O_DIRECT) < 0)
        warnx("no direct writes in %s: using the page cache", (char *)dir);
    for (long i = 0, n; i < pieces; i += n) {
        MUST(sem_wait(&filled) == 0);
        for (n = 1; (i + n) % (SLOTS / 2) && sem_trywait(&filled) == 0;)
            n++;
        MUST(pwrite(fd, slot(i), (size_t)n * PIECE, i * PIECE) == n * PIECE && fdatasync(fd) == 0);
        for (long k = 0; k < n; k++)
            sem_post(&vacant);
    }
    return NULL;
}

static void replica(char *dir, SSL *from, SSL **to, int n_to)
{
    pthread_t writer;
    unsigned word;
    MUST(sem_init(&filled, 0, 0) == 0 && sem_init(&vacant, 0, SLOTS) == 0);
    MUST(pthread_create(&writer, NULL, write_pieces, dir) == 0);
    for (long i = 0; i < pieces; i++) {
        MUST(sem_wait(&vacant) == 0);
        get(from, slot(i), PIECE);
        get(from, &word, sizeof(word));
        MUST(word == checksum(i));
        sem_post(&filled);
        for (int k = 0; k < n_to; k++)
            put_piece(to[k], i, word);
    }
    pthread_join(writer, NULL);
    for (int k = 0; k < n_to; k++)
        get(to[k], &word, sizeof(word));
    put_word(from, 0);
}

static void sender(SSL *leader)
{
    struct timespec a, b;
    unsigned word;
    MUST(RAND_bytes(ring, SLOTS * PIECE) == 1);
    clock_gettime(CLOCK_MONOTONIC, &a);
    for (long i = 0; i < pieces; i++)
        put_piece(leader, i, checksum(i));
    get(leader, &word, sizeof(word));
    clock_gettime(CLOCK_MONOTONIC, &b);
    printf("%.0f MiB/s, ", (double)pieces / ((double)(b.tv_sec - a.tv_sec) +
                                             (double)(b.tv_nsec - a.tv_nsec) / 1e9));
}

/* link[r] leads to role r. Each keeps only its own ends, so that one's failure ends all. */
static void play(int role, char *dir, int link[ROLES][2])
{
    SSL *from = NULL, *to[2];
    int n_to = 0;
    for (int r = LEADER; r < ROLES; r++) {
        int source = r == LEADER ? SENDER : LEADER;
        if (role != source)
            close(link[r][0]);
        if (role != r)
            close(link[r][1]);
        if (role == source)
            to[n_to++] = secure(link[r][0], SSL_connect);
        if (role == r)
            from = secure(link[r][1], SSL_accept);
    }
    MUST((ring = aligned_alloc(4096, SLOTS * PIECE)));
    if (role == SENDER)
        sender(to[0]);
    else
        replica(dir, from, to, n_to);
    exit(0);
}

int main(int argc, char **argv)
{
    int link[ROLES][2], status, failed = 0;
    pid_t pid[ROLES];
    double cpu[ROLES], total = 0;
    if (argc != 3 || (pieces = atol(argv[2])) <= 0)
        errx(2, "usage: replimit DIR MIB");
    make_tls();
    for (int r = LEADER; r < ROLES; r++)
        tcp_pair(link[r]);
    for (int r = 0; r < ROLES; r++) {
        MUST((pid[r] = fork()) >= 0);
        if (pid[r] == 0)
            play(r, argv[1], link);
    }
    for (int r = LEADER; r < ROLES; r++) {
        close(link[r][0]);
        close(link[r][1]);
    }
    for (int r = 0; r < ROLES; r++) {
        struct rusage u;
        MUST(wait4(pid[r], &status, 0, &u) == pid[r]);
        failed |= status != 0;
        cpu[r] = (ms(u.ru_utime) + ms(u.ru_stime)) / (double)pieces;
        total += cpu[r];
    }
    if (!failed)
        printf("%.2f CPU ms per MiB (sender %.2f, leader %.2f, followers %.2f and %.2f)\n", total,
               cpu[SENDER], cpu[LEADER], cpu[FOLLOWER_1], cpu[FOLLOWER_2]);
    return failed;
}
