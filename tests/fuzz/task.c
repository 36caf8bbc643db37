/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What raftfs-task tells its worker: it runs users' commands, so anything may come. Its reader is
 * private to mr/service/worker/process.c, which is read in whole here.
 */
#include "mr/service/worker/process.c" /* NOLINT */
#include "tests/fuzz/fuzz.h"

void attempt_touch(struct attempt *a UNUSED)
{
}

void attempt_count(struct attempt *a UNUSED, struct bytes name, uint64_t value UNUSED,
                   bool user UNUSED)
{
    ASSERT(name.n > 0);
}

void fuzz_one(struct bytes in)
{
    struct attempt a = {.missing = g_ptr_array_new_with_free_func(g_free),
                        .hidden = g_ptr_array_new_with_free_func(g_free),
                        .skipped = g_byte_array_new()};
    struct process p = {.a = &a, .frames = g_byte_array_new()};

    /* As pipes give it: in pieces. */
    while (in.n) {
        size_t n = MIN(in.n, 700);
        take_status(&p, in.p, n);
        in = bytes_of(in.p + n, in.n - n);
    }
    g_byte_array_free(p.frames, TRUE);
    enc_finish(&p.header);
    enc_finish(&p.columns);
    enc_finish(&a.journal.report);
    g_ptr_array_unref(a.missing);
    g_ptr_array_unref(a.hidden);
    g_byte_array_unref(a.skipped);
}

static void add(struct enc *e, enum task_frame type, const void *p, size_t n)
{
    task_frame_head(enc_room(e, TASK_FRAME_HEAD), type, n);
    enc_raw(e, p, n);
}

void fuzz_seeds(void)
{
    struct enc e CLEANUP(enc_finish) = {0};

    add(&e, TASK_PROGRESS, "0123456789abcdef", 16);
    add(&e, TASK_COUNTER, "01234567name", 12);
    add(&e, TASK_JOURNAL, "\00001234567", 9);
    add(&e, TASK_JOURNAL, "", 0);
    add(&e, TASK_DONE, "01234567", 8);
    fuzz_seed(enc_view(&e));
    enc_reset(&e);
    add(&e, TASK_MISSING, "/a/m.py", 7);
    add(&e, TASK_HIDDEN, "/a/m.py", 7);
    add(&e, TASK_SKIPPED, "a bad record", 12);
    add(&e, TASK_FAILED, "\1\0\0\0\0\0\0\0\1exit status 1", 22);
    fuzz_seed(enc_view(&e));
}
