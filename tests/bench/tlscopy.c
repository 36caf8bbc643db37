/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tlscopy - the yardstick of transfer.sh: copies the files of a directory over one TLS connection on
 * loopback, and makes the copies durable. One thread reads and sends, one receives and writes.
 *
 *   tlscopy CERT KEY FROM TO
 */
#include <err.h>
#include <fcntl.h>
#include <glib.h>
#include <netinet/in.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#define BUFFER_BYTES (512 * 1024)

struct file {
    const char *name;
    size_t size;
};

static GArray *files; /* struct file */
static int from_dir;

static int checked(long result, const char *what)
{
    if (result < 0)
        err(1, "%s", what);
    return (int)result;
}

static void list_files(const char *path)
{
    GDir *dir = g_dir_open(path, 0, NULL);
    struct stat st;
    files = g_array_new(FALSE, FALSE, sizeof(struct file));
    for (const char *name; dir && (name = g_dir_read_name(dir));)
        if (fstatat(from_dir, name, &st, 0) == 0 && S_ISREG(st.st_mode))
            g_array_append_vals(files, &(struct file){g_strdup(name), (size_t)st.st_size}, 1);
}

static SSL *secure(SSL_CTX *ctx, int fd, int (*handshake)(SSL *))
{
    SSL *ssl = SSL_new(ctx);
    SSL_set_read_ahead(ssl, 1);
    if (SSL_set_fd(ssl, fd) != 1 || handshake(ssl) != 1)
        errx(1, "the TLS handshake failed");
    return ssl;
}

static void *send_files(void *address)
{
    static char buffer[BUFFER_BYTES];
    int socket_fd = checked(socket(AF_INET, SOCK_STREAM, 0), "socket");
    checked(connect(socket_fd, (struct sockaddr *)address, sizeof(struct sockaddr_in)), "connect");
    SSL *ssl = secure(SSL_CTX_new(TLS_client_method()), socket_fd, SSL_connect);
    for (guint i = 0; i < files->len; i++) {
        const struct file *f = &g_array_index(files, struct file, i);
        int fd = checked(openat(from_dir, f->name, O_RDONLY), f->name);
        for (size_t left = f->size; left > 0;) {
            int n = checked(read(fd, buffer, MIN(left, sizeof(buffer))), f->name);
            if (SSL_write(ssl, buffer, n) <= 0)
                errx(1, "cannot send %s", f->name);
            left -= (size_t)n;
        }
        close(fd);
    }
    return NULL;
}

static void receive_file(SSL *ssl, int to_dir, const struct file *f)
{
    static char buffer[BUFFER_BYTES];
    int fd = checked(openat(to_dir, f->name, O_WRONLY | O_CREAT | O_EXCL, 0600), f->name);
    for (size_t left = f->size; left > 0;) {
        const size_t want = MIN(left, sizeof(buffer));
        for (size_t got = 0, n; got < want; got += n)
            if (SSL_read_ex(ssl, buffer + got, want - got, &n) != 1)
                errx(1, "cannot receive %s", f->name);
        if (write(fd, buffer, want) != (ssize_t)want)
            err(1, "%s", f->name);
        left -= want;
    }
    (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
    close(fd);
}

int main(int argc, char **argv)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof(address);
    pthread_t sender;
    if (argc != 5)
        errx(2, "usage: tlscopy CERT KEY FROM TO");
    SSL_CTX *ctx = SSL_CTX_new(TLS_server_method());
    if (SSL_CTX_use_certificate_chain_file(ctx, argv[1]) != 1 ||
        SSL_CTX_use_PrivateKey_file(ctx, argv[2], SSL_FILETYPE_PEM) != 1)
        errx(1, "cannot use %s and %s", argv[1], argv[2]);
    from_dir = checked(open(argv[3], O_RDONLY | O_DIRECTORY), argv[3]);
    int to_dir = checked(open(argv[4], O_RDONLY | O_DIRECTORY), argv[4]);
    list_files(argv[3]);

    int listener = checked(socket(AF_INET, SOCK_STREAM, 0), "socket");
    checked(bind(listener, (struct sockaddr *)&address, length), "bind");
    checked(listen(listener, 1), "listen");
    checked(getsockname(listener, (struct sockaddr *)&address, &length), "getsockname");
    if (pthread_create(&sender, NULL, send_files, &address) != 0)
        errx(1, "cannot start a thread");
    SSL *ssl = secure(ctx, checked(accept(listener, NULL, NULL), "accept"), SSL_accept);
    for (guint i = 0; i < files->len; i++)
        receive_file(ssl, to_dir, &g_array_index(files, struct file, i));
    pthread_join(sender, NULL);
    for (guint i = 0; i < files->len; i++) {
        const char *name = g_array_index(files, struct file, i).name;
        int fd = checked(openat(to_dir, name, O_RDONLY), name);
        checked(fsync(fd), name);
        close(fd);
    }
    return checked(fsync(to_dir), argv[4]);
}
