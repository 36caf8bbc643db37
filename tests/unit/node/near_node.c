/* SPDX-License-Identifier: Apache-2.0 */
/* How readers ask the loop for a loan; the test is the loop and the node. */
#include "cluster/raftfsd/near_node.h"

#include "tests/lib/t.h"

struct loan {
    int err; /* of each read */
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

void node_lend(struct node *n, unsigned shard, struct bytes txn, node_lend_fn *lent, void *arg)
{
    assert_int_equal(shard, 5);
    lent(arg, loop.loan);
}

int loan_read(struct loan *l, struct near_read *read)
{
    read->got = read->len;
    return l->err;
}

void loan_end(struct loan *l)
{
    if (l)
        l->ended++;
}

static bool read_two(struct near *near)
{
    struct near_read reads[] = {{bytes_of("\0\5a", 3), .len = 1}, {bytes_of("\0\5b", 3), .len = 2}};
    return near->read(near, reads, 2) && reads[0].got == 1 && reads[1].got == 2;
}

TEST(values_are_read_only_if_the_node_lends_them_and_the_loan_ends_in_any_case)
{
    struct near *near = near_node_create(NULL, NULL);
    struct loan loan = {0};
    loop.loan = NULL;
    assert_false(read_two(near));
    loop.loan = &loan;
    assert_true(read_two(near));
    loan.err = -ERR_CLOSED;
    assert_false(read_two(near));
    assert_int_equal(loan.ended, 2);
    near_node_destroy(near);
}

TEST(a_loop_that_does_not_answer_is_left_alone_and_its_late_loan_ends)
{
    struct near *near = near_node_create(NULL, NULL);
    struct loan loan = {0};
    loop.loan = &loan;
    loop.stands_still = true;
    assert_false(read_two(near));
    assert_false(read_two(near)); /* and posts nothing */
    near_node_destroy(near);
    loop.stands_still = false;
    TAKE(loop.posted)(loop.arg);
    assert_int_equal(loan.ended, 1);
}

T_MAIN(T(values_are_read_only_if_the_node_lends_them_and_the_loan_ends_in_any_case),
       T(a_loop_that_does_not_answer_is_left_alone_and_its_late_loan_ends))
