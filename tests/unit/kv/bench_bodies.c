/* SPDX-License-Identifier: Apache-2.0 */
/* What bodies and marks cost one replica on RocksDB, in CPU time of the applying thread. Prints, and
 * asserts nothing. */
#include <stdio.h>
#include <time.h>
#include "tests/unit/kv/marking.h"
#include "tests/unit/store/state/disk_store.h"

#define BLOCKS     1024
#define SMALL_ROWS 20000
#define AT_ONCE    8   /* blocks in a transaction */
#define IN_RANGE   256 /* as the filesystem deletes them */

enum setup { INLINE, BODIES, MARKED, MARKED_INLINE, SETUPS };

static uint8_t noise[KIB(64)];

static double cpu_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

static struct bytes key_of(struct kvt *f, char tag, unsigned i)
{
    uint8_t key[7] = {0, 1, (uint8_t)tag};
    put_be32(key + 3, i);
    return arena_copy(&f->arena, bytes_of(key, sizeof(key)));
}

static unsigned put_small(struct kvt *f)
{
    for (unsigned i = 0; i < SMALL_ROWS; i++) {
        arena_reset(&f->arena);
        EXEC(f, WRITE(put_bytes(key_of(f, 'I', i * 2654435761u), bytes_of(noise, 128))));
    }
    return SMALL_ROWS;
}

static unsigned put_blocks(struct kvt *f)
{
    struct kv_write writes[AT_ONCE];
    for (unsigned i = 0; i < BLOCKS; i += AT_ONCE) {
        for (unsigned k = 0; k < AT_ONCE; k++)
            writes[k] = put_bytes(key_of(f, 'C', i + k), bytes_of(noise, sizeof(noise)));
        EXEC(f, .n_writes = AT_ONCE, .writes = writes);
    }
    return BLOCKS;
}

static unsigned get_blocks(struct kvt *f)
{
    for (unsigned i = 0; i < BLOCKS; i++) {
        arena_reset(&f->arena);
        ASK(f, READ(get(key_of(f, 'C', i))));
    }
    return BLOCKS;
}

static unsigned delete_ranges(struct kvt *f)
{
    for (unsigned i = 0; i < BLOCKS; i += IN_RANGE)
        EXEC(f, WRITE(del_range(key_of(f, 'C', i), key_of(f, 'C', BLOCKS), IN_RANGE)));
    return BLOCKS / IN_RANGE;
}

static const struct step {
    const char *name;
    unsigned (*run)(struct kvt *f);
} steps[] = {
    {"put 128 bytes", put_small}, {"overwrite them", put_small},
    {"put 64 KiB", put_blocks},   {"overwrite them", put_blocks},
    {"get 64 KiB", get_blocks},   {"delete 256 blocks", delete_ranges},
};

static void measure(enum setup setup, double *ret_us)
{
    const char *dir = t_tmpdir();
    struct kvt *f = kvt_on(open_store(t_path(dir, "store")));
    uint64_t marks = 0;
    f->client = kvt_session(f, "bench");
    kvt_hold_rows(f, 4096);
    if (setup == BODIES)
        kvt_bodies(f);
    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        while (setup == MARKED && marks < 100 + i)
            kvt_mark(f, ++marks);
        if (setup == MARKED_INLINE && steps[i].run == delete_ranges)
            kvt_mark(f, 1);
        double begin = cpu_us();
        unsigned n = steps[i].run(f);
        T_OK(kv_settle(f->kv));
        ret_us[i] = (cpu_us() - begin) / n;
        T_OK(flush(f->store));
    }
    kvt_destroy(f);
    t_rmtree(dir);
}

int main(void)
{
    double us[SETUPS][ARRAY_LEN(steps)];
    struct rng rng;
    rng_seed(&rng, 1);
    for (size_t i = 0; i < sizeof(noise); i++)
        noise[i] = (uint8_t)rng_next(&rng);
    for (enum setup s = INLINE; s < SETUPS; s++)
        measure(s, us[s]);
    printf("%-20s %10s %10s %10s %20s\n", "us each", "inline", "bodies", "100 marks",
           "inline, then a mark");
    for (size_t i = 0; i < ARRAY_LEN(steps); i++)
        printf("%-20s %10.1f %10.1f %10.1f %20.1f\n", steps[i].name, us[INLINE][i], us[BODIES][i],
               us[MARKED][i], us[MARKED_INLINE][i]);
    return 0;
}
