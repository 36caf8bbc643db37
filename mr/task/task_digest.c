/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/task_digest.h"

#include <glib.h>
#include <stdio.h>
#include "cluster/base/fd.h"
#include "mr/base/content_digest.h"
#include "mr/task/io/decompress.h"
#include "mr/task/taskio.h"

#define CHUNK KIB(256)

static int read_more(void *buf, struct bytes *ret)
{
    *ret = bytes_of(buf, fread(buf, 1, CHUNK, stdin));
    return ferror(stdin) ? -ERR_IO : ret->n > 0;
}

int task_digest(struct errmsg *msg)
{
    static uint8_t in[CHUNK], out[CHUNK];
    struct digest_request q;
    struct digest_answer answer = {0};
    if (fread(&q, sizeof q, 1, stdin) != 1 || q.compression == COMPRESSION_NONE ||
        q.compression > COMPRESSION_LZ4)
        return errmsg_set(msg, -ERR_INVALID, "the request is not valid");
    struct decompressor *u = decompressor_create(&(struct decompress_source){
        (enum compression)q.compression, "the file", .next = read_more, .ctx = in});
    size_t n;
    int rc = 1;
    while (answer.digest.size <= q.size_max &&
           (rc = decompressor_read(u, out, sizeof out, &n, msg)) > 0)
        content_digest_add(&answer.digest, bytes_of(out, n));
    decompressor_destroy(u);
    if (rc < 0 && rc != -ERR_CORRUPT && rc != -ERR_FORMAT)
        return rc;
    answer.valid = rc == 0;
    return fd_write_all(TASK_OUT, bytes_of(&answer, sizeof answer)) < 0 ? -ERR_IO : 0;
}
