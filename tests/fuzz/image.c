/* SPDX-License-Identifier: Apache-2.0 */
/* A snapshot's stream: it becomes files, in its own directory and nowhere else. */
#include "cluster/store/state/image.h"
#include <sys/stat.h>
#include <unistd.h>
#include "tests/fuzz/fuzz.h"

static void remove_image(const char *dir)
{
    GDir *d = g_dir_open(dir, 0, NULL);

    for (const char *name; d && (name = g_dir_read_name(d));) {
        char *path = g_build_filename(dir, name, NULL);
        (void)unlink(path);
        g_free(path);
    }
    if (d)
        g_dir_close(d);
    (void)rmdir(dir);
}

void fuzz_one(struct bytes in)
{
    char *dir = g_build_filename(fuzz_dir(), "image", NULL);
    struct store_image *i;

    ASSERT(image_create(dir, bytes_str("tag"), &i) == 0);
    size_t half = in.n / 2;
    if (image_write(i, in.p, half) == 0 && image_write(i, in.p + half, in.n - half) == 0)
        (void)!image_finish(i);
    else
        image_close(i);
    remove_image(dir);
    ASSERT(rmdir(fuzz_dir()) == 0 && mkdir(fuzz_dir(), 0700) == 0); /* nothing beside it */
    g_free(dir);
}

void fuzz_seeds(void)
{
    char *dir = g_build_filename(fuzz_dir(), "image", NULL);
    char *path = g_build_filename(dir, "CURRENT", NULL),
         *other = g_build_filename(dir, "1.sst", NULL);

    ASSERT(mkdir(dir, 0700) == 0);
    fuzz_write(path, bytes_str("MANIFEST-1\n"));
    fuzz_write(other, BYTES_NONE);
    struct store_image *i = image_open(dir);
    size_t n = (size_t)image_size(i);
    uint8_t *p = g_malloc(n);
    ASSERT(image_read(i, p, n, 0) == (int64_t)n);
    fuzz_seed(bytes_of(p, n));
    g_free(p);
    image_close(i);
    remove_image(dir);
    g_free(path);
    g_free(other);
    g_free(dir);
}
