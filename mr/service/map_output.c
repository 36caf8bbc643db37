/* SPDX-License-Identifier: Apache-2.0 */
/* Map output on this node's disk: its paths, and the server side of the shuffle (FETCH). */
#include "mr/service/service_impl.h"
#include "mr/service/map_output.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>
#include "mr/spec/spec.h"
#include "mr/base/spill.h"

#define FETCH_MAX MIB(1)

char *spill_dir_path(const struct mr_service *s, struct bytes job, uint64_t epoch)
{
    return g_strdup_printf("%s/jobs/%.*s.%llu", s->o.data, (int)job.n, (const char *)job.p,
                           (unsigned long long)epoch);
}

char *spill_path(const struct mr_service *s, struct bytes job, uint64_t epoch, uint32_t task,
                 uint32_t attempt)
{
    char *dir = spill_dir_path(s, job, epoch);
    char *path = g_strdup_printf("%s/m-%05u.%u", dir, task, attempt);
    g_free(dir);
    return path;
}

/* Reads a piece of a section into *ret_data. */
static int read_section(int fd, const struct spill_section *sec, const struct msg_fetch *m,
                        struct msg_fetch_reply *ret, uint8_t **ret_data)
{
    uint64_t off = MIN(m->off, sec->bytes);
    size_t n = (size_t)MIN(MIN(m->len, FETCH_MAX), sec->bytes - off);
    uint8_t *p = g_malloc(MAX(n, 1));
    if (pread(fd, p, n, (off_t)(sec->off + off)) != (ssize_t)n) {
        g_free(p);
        return -ERR_IO;
    }
    ret->size = sec->bytes;
    ret->data = bytes_of(p, n);
    *ret_data = p;
    return 0;
}

static void list_digests(const struct spill_index *x, struct msg_fetch_reply *ret,
                         uint8_t **ret_data)
{
    uint8_t *p = g_malloc(x->partitions * sizeof(uint64_t) + 1);
    for (uint32_t i = 0; i < x->partitions; i++)
        put_le64(p + i * sizeof(uint64_t), x->sections[i].digest);
    ret->size = x->partitions * sizeof(uint64_t);
    ret->data = bytes_of(p, ret->size);
    *ret_data = p;
}

static int spill_fetch(struct mr_service *s, const struct msg_fetch *m, struct msg_fetch_reply *ret,
                       uint8_t **ret_data)
{
    struct spill_index x;
    if (!job_name_ok((const char *)m->job.p, m->job.n))
        return -ERR_INVALID;
    char *path = spill_path(s, m->job, m->epoch, m->task, m->attempt);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    g_free(path);
    if (fd < 0)
        return errno == ENOENT ? -ERR_NOT_FOUND : -ERR_IO;
    int rc = spill_index_read(fd, &x);
    if (rc == 0) {
        if (m->partition == FETCH_DIGESTS)
            list_digests(&x, ret, ret_data);
        else if (m->partition < x.partitions)
            rc = read_section(fd, &x.sections[m->partition], m, ret, ret_data);
        else
            rc = -ERR_INVALID;
        spill_index_finish(&x);
    }
    close(fd);
    return rc;
}

void mr_service_fetch(struct mr_service *s, const struct msg_fetch *m, struct enc *reply)
{
    struct msg_fetch_reply r = {0};
    uint8_t *data = NULL;
    int rc = spill_fetch(s, m, &r, &data);
    r.status = (uint16_t)-rc;
    if (rc < 0)
        r.detail = bytes_str(err_text(rc));
    enc_fetch_reply(reply, &r);
    g_free(data);
}

int map_output_fetch(struct mr_service *s, struct door *door, uint32_t node,
                     const struct msg_fetch *m, unsigned timeout_ms, struct arena *arena,
                     struct enc *own, struct buf **hold, struct msg_fetch_reply *ret)
{
    int rc = 0;
    if (node == s->o.node) {
        mr_service_fetch(s, m, own);
    } else if (s->o.fetch) {
        rc = s->o.fetch(s->o.ctx, node, m, own);
    } else {
        struct enc q CLEANUP(enc_finish) = {0};
        unsigned type;
        enc_fetch(&q, m);
        rc = client_ask_node(door->client, node, MSG_fetch, enc_view(&q), timeout_ms, &type, hold);
        if (rc == 0 && type != MSG_fetch_reply)
            rc = -ERR_INVALID;
    }
    if (rc == 0)
        rc = dec_fetch_reply(*hold ? buf_bytes(*hold) : enc_view(own), arena, ret);
    return rc < 0 ? rc : -(int)ret->status;
}
