/* SPDX-License-Identifier: Apache-2.0 */
/* The values of @sum and its kin, one record a line; and any bytes as their partial result. */
#include "mr/task/builtin/values.h"
#include "tests/fuzz/fuzz.h"

static void write_sum(struct bytes a, struct bytes b, struct enc *text)
{
    struct enc sum CLEANUP(enc_finish) = {0}, result CLEANUP(enc_finish) = {0};
    if (partial_add(a, b, &sum) < 0)
        return;
    struct enc in_place CLEANUP(enc_finish) = {0};
    int columns = partial_complete(enc_view(&sum), &result);
    if (columns == -ERR_CONFIG) /* a number and a date */
        return;
    ASSERT(columns > 0);
    enc_raw(&in_place, a.p, a.n);
    if (partial_add_to(in_place.p, a.n, b, text))
        ASSERT(bytes_eq(aggregate_shorten(enc_view(&in_place)), enc_view(&sum)));
    ASSERT(partial_compare(enc_view(&result), enc_view(&result)) == 0);
    partial_write(enc_view(&result), '\t', false, text);
}

void fuzz_one(struct bytes in)
{
    struct enc a CLEANUP(enc_finish) = {0};
    struct enc one CLEANUP(enc_finish) = {0}, other CLEANUP(enc_finish) = {0};
    const struct spec_aggregate list[] = {{BUILTIN_SUM + in.n % 4}, {BUILTIN_MAX}, {BUILTIN_COUNT}};
    struct value_reader v CLEANUP(value_reader_finish) = {
        list, 1 + (unsigned)(in.n % 3), .sep = '\t', .comma = in.n % 5 == 0, .times = true};
    struct record lines = record_of_line(in.p, MIN(in.n, 1000), '\n');
    const struct record first = {.value = lines.key, .has_value = true};
    struct bytes b;
    struct errmsg msg;

    (void)!partial_complete(in, &a);
    if (values_read(&v, BYTES_NONE, values_split(&v, &first), &b, &msg) < 0)
        return;
    a.n = 0;
    enc_raw(&a, b.p, b.n);
    if (values_read(&v, BYTES_NONE, values_split(&v, &lines), &b, &msg) < 0)
        return;
    write_sum(enc_view(&a), b, &one);
    write_sum(b, enc_view(&a), &other);
    ASSERT(bytes_eq(enc_view(&one), enc_view(&other)));
}

void fuzz_seeds(void)
{
    fuzz_seed_text("1.50\t\t-7\n2e3\t4\t 5");
    fuzz_seed_text("5.551115123125783e-17\n2500000.5");
    fuzz_seed_text("2026-09-01\t12:30\n2026-09-01T02:00:00.0+02:00\t23:59:60Z");
    fuzz_seed_text("-Infinity\t1e300\nnan\t-1E+300");
    fuzz_seed_text("99999999999999999999999999999999999999\n1");
}
