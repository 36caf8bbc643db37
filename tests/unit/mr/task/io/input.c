/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/io/input.h"

#include <fcntl.h>
#include <unistd.h>
#include "tests/lib/t.h"

static const uint8_t *read_split(struct input *in, const char *path)
{
    struct bytes piece;

    input_begin(in, path, 1);
    assert_int_equal(input_next(in, &piece), 1);
    input_end(in);
    return piece.p;
}

TEST(all_files_of_a_task_are_read_into_one_buffer)
{
    struct spec spec = {0};
    struct task t = {.spec = &spec, .raw = true, .in = open("/dev/zero", O_RDONLY | O_CLOEXEC)};
    struct input in = {.t = &t};
    const uint8_t *first = read_split(&in, "first");

    assert_ptr_equal(read_split(&in, "second"), first);
    input_finish(&in);
    (void)close(t.in);
}

T_MAIN()
