/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slowlan - a network with latency, for kernels without netem. Needs root.
 *
 *   slowlan PREFIX HOSTS ONE_WAY_US [MBIT]
 *
 * Creates the tun devices PREFIX1 to PREFIXn. Each IPv4 packet from one of them is written,
 * ONE_WAY_US later, to the device whose number is the last byte of its destination. Other packets
 * are dropped. The caller gives the devices their namespaces and addresses.
 *
 * With MBIT other than 0, each device receives at most that many Mbit/s. As in a switch, its queue
 * is short, and packets that do not fit are dropped. The caller limits what the devices send.
 *
 * Ends with its parent, or when a device is removed.
 */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <netinet/ip.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#define HOSTS_MAX        32
#define QUEUED_BYTES_MAX ((size_t)1 << 30) /* beyond it packets are dropped, as by a switch */
#define NS_PER_S         INT64_C(1000000000)
#define PORT_QUEUE_NS    (NS_PER_S / 100)

struct packet {
    int64_t due_ns;
    size_t size;
    uint8_t bytes[];
};

/* The way to one device. */
struct port {
    GQueue packets;  /* the head is due first */
    int64_t idle_ns; /* when it will have sent them all */
};

static struct pollfd devices[HOSTS_MAX];
static struct port ports[HOSTS_MAX];
static size_t n_hosts, queued_bytes;
static int64_t delay_ns;
static guint64 mbit;

static int64_t now_ns(void)
{
    struct timespec t;
    if (clock_gettime(CLOCK_MONOTONIC, &t) < 0)
        err(1, "clock_gettime");
    return t.tv_sec * NS_PER_S + t.tv_nsec;
}

static int create_device(const char *prefix, size_t number)
{
    struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
    if (snprintf(request.ifr_name, IFNAMSIZ, "%s%zu", prefix, number) >= IFNAMSIZ)
        errx(2, "the prefix %s is too long", prefix);
    int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 || ioctl(fd, TUNSETIFF, &request) < 0)
        err(1, "cannot create %s", request.ifr_name);
    return fd;
}

static const struct packet *next_due(void)
{
    const struct packet *next = NULL;
    for (size_t i = 0; i < n_hosts; i++) {
        const struct packet *head = g_queue_peek_head(&ports[i].packets);
        if (head && (!next || head->due_ns < next->due_ns))
            next = head;
    }
    return next;
}

static void wait_for_work(void)
{
    const struct packet *next = next_due();
    int64_t left_ns = next ? next->due_ns - now_ns() : 0;
    left_ns = MAX(left_ns, 0);
    struct timespec timeout = {left_ns / NS_PER_S, left_ns % NS_PER_S};
    if (ppoll(devices, n_hosts, next ? &timeout : NULL, NULL) < 0 && errno != EINTR)
        err(1, "ppoll");
}

static void enqueue(struct port *port, const uint8_t *bytes, size_t size)
{
    const int64_t now = now_ns(), leaves_ns = MAX(now, port->idle_ns);
    if (leaves_ns - now > PORT_QUEUE_NS || queued_bytes + size > QUEUED_BYTES_MAX)
        return;
    if (mbit > 0)
        port->idle_ns = leaves_ns + (int64_t)(size * 8 * 1000 / mbit);
    struct packet *p = g_malloc(sizeof *p + size);
    p->due_ns = leaves_ns + delay_ns;
    p->size = size;
    memcpy(p->bytes, bytes, size);
    g_queue_push_tail(&port->packets, p);
    queued_bytes += size;
}

/* Queues all packets that the device has. Returns false if it is gone. */
static bool receive(int fd)
{
    static union {
        struct iphdr ip;
        uint8_t bytes[IP_MAXPACKET];
    } buffer;
    ssize_t n;
    while ((n = read(fd, &buffer, sizeof buffer)) > 0) {
        size_t size = (size_t)n, host = ntohl(buffer.ip.daddr) & 0xff;
        if (size >= sizeof buffer.ip && buffer.ip.version == 4 && host >= 1 && host <= n_hosts)
            enqueue(&ports[host - 1], buffer.bytes, size);
    }
    if (n < 0 && errno != EAGAIN && errno != EBADFD)
        err(1, "read");
    return n == 0 || errno == EAGAIN;
}

static void deliver_due(struct port *port, int fd)
{
    struct packet *p;
    while ((p = g_queue_peek_head(&port->packets)) && p->due_ns <= now_ns()) {
        /* A device that is down or gone loses the packet. */
        if (write(fd, p->bytes, p->size) < 0 && errno != EIO && errno != EBADFD)
            warn("write");
        queued_bytes -= p->size;
        g_free(g_queue_pop_head(&port->packets));
    }
}

int main(int argc, char **argv)
{
    guint64 hosts, delay_us;
    if (argc < 4 || argc > 5 ||
        !g_ascii_string_to_unsigned(argv[2], 10, 2, HOSTS_MAX, &hosts, NULL) ||
        !g_ascii_string_to_unsigned(argv[3], 10, 0, UINT32_MAX, &delay_us, NULL) ||
        (argc == 5 && !g_ascii_string_to_unsigned(argv[4], 10, 0, UINT32_MAX, &mbit, NULL)))
        errx(2, "usage: slowlan PREFIX HOSTS ONE_WAY_US [MBIT], with 2 to %d hosts", HOSTS_MAX);
    n_hosts = hosts;
    delay_ns = (int64_t)delay_us * 1000;
    /* The default timer slack would add up to 50 microseconds to each delay. */
    if (prctl(PR_SET_TIMERSLACK, 1UL) < 0 || prctl(PR_SET_PDEATHSIG, (unsigned long)SIGTERM) < 0)
        err(1, "prctl");
    for (size_t i = 0; i < n_hosts; i++)
        devices[i] = (struct pollfd){.fd = create_device(argv[1], i + 1), .events = POLLIN};

    for (;;) {
        wait_for_work();
        for (size_t i = 0; i < n_hosts; i++)
            if (devices[i].revents && !receive(devices[i].fd))
                return 0;
        for (size_t i = 0; i < n_hosts; i++)
            deliver_due(&ports[i], devices[i].fd);
    }
}
