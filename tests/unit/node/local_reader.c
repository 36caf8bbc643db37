/* SPDX-License-Identifier: Apache-2.0 */
/* How readers ask the loop for a loan; the test is the loop and the node. */
#include "cluster/raftfsd/local_reader.h"

#include "tests/lib/t.h"

struct loan {
    unsigned ended;
};

static struct {
    bool stands_still;
    host_fn *posted;
    void *arg;
    struct loan *loan; /* that the node gives */
} loop;

void host_post(struct host *h, host_fn *fn, void *arg)
{
    assert_null(loop.posted);
    if (!loop.stands_still) {
        fn(arg);
        return;
    }
    loop.posted = fn;
    loop.arg = arg;
}

void node_lend(struct node *n, struct bytes lo, struct bytes hi, node_lend_fn *lent, void *arg)
{
    assert_true(bytes_eq(lo, bytes_str("from")) && bytes_eq(hi, bytes_str("to")));
    lent(arg, loop.loan);
}

int loan_read(struct loan *l, struct local_read *read)
{
    return -ERR_CLOSED;
}

void loan_end(struct loan *l)
{
    if (l)
        l->ended++;
}

/* The keys are gone before a late loop looks at them. */
static struct loan *borrow(struct local_reader *reader)
{
    g_autofree char *lo = g_strdup("from"), *hi = g_strdup("to");
    return reader->borrow(reader, bytes_str(lo), bytes_str(hi));
}

TEST(a_reader_gets_the_loan_that_the_node_gives)
{
    struct local_reader *reader = local_reader_create(NULL, NULL);
    struct loan loan = {0};
    loop.loan = NULL;
    assert_null(borrow(reader));
    loop.loan = &loan;
    assert_ptr_equal(borrow(reader), &loan);
    assert_int_equal(loan.ended, 0);
    local_reader_destroy(reader);
}

TEST(a_loop_that_does_not_answer_is_left_alone_and_its_late_loan_ends)
{
    struct local_reader *reader = local_reader_create(NULL, NULL);
    struct loan loan = {0};
    loop.loan = &loan;
    loop.stands_still = true;
    assert_null(borrow(reader));
    assert_null(borrow(reader)); /* and posts nothing */
    local_reader_destroy(reader);
    loop.stands_still = false;
    TAKE(loop.posted)(loop.arg);
    assert_int_equal(loan.ended, 1);
}

T_MAIN()
