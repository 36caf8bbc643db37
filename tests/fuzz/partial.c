/* SPDX-License-Identifier: Apache-2.0 */
/* The values of @sum and its kin, one record a line; and any bytes as their partial result. */
#include "mr/task/builtin/partial.h"
#include "tests/fuzz/fuzz.h"

static void write_sum(struct bytes a, struct bytes b, struct enc *text)
{
    struct enc sum CLEANUP(enc_finish) = {0}, result CLEANUP(enc_finish) = {0};
    if (partial_add(a, b, &sum) < 0)
        return;
    ASSERT(partial_complete(enc_view(&sum), &result) > 0);
    ASSERT(partial_compare(enc_view(&result), enc_view(&result)) == 0);
    partial_write(enc_view(&result), '\t', false, text);
}

void fuzz_one(struct bytes in)
{
    struct enc a CLEANUP(enc_finish) = {0}, b CLEANUP(enc_finish) = {0};
    struct enc one CLEANUP(enc_finish) = {0}, other CLEANUP(enc_finish) = {0};
    struct value_reader v = {
        .kind = in.n % (AGGREGATE_AVG + 1), .sep = '\t', .comma = in.n % 5 == 0};
    struct record lines = record_of_line(in.p, MIN(in.n, 1000), '\n');
    struct errmsg msg;

    (void)!partial_complete(in, &a);
    if (partial_read(&v, &(struct record){.value = lines.key, .has_value = true}, &a, &msg) < 0 ||
        partial_read(&v, &lines, &b, &msg) < 0)
        return;
    write_sum(enc_view(&a), enc_view(&b), &one);
    write_sum(enc_view(&b), enc_view(&a), &other);
    ASSERT(bytes_eq(enc_view(&one), enc_view(&other)));
}

void fuzz_seeds(void)
{
    fuzz_seed_text("1.50\t\t-7\n2e3\t4\t 5");
    fuzz_seed_text("5.551115123125783e-17\n2500000.5");
    fuzz_seed_text("-Infinity\t1e300\nnan\t-1E+300");
    fuzz_seed_text("99999999999999999999999999999999999999\n1");
}
