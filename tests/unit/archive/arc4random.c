/* SPDX-License-Identifier: Apache-2.0 */
/* The archive's arc4random(). meson.build gives it the getrandom() of this file. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include "tests/lib/t.h"

static unsigned interruptions;
static uint8_t random_byte;

ssize_t fake_getrandom(void *buffer, size_t length, unsigned flags)
{
    if (interruptions > 0) {
        interruptions--;
        errno = EINTR;
        return -1;
    }
    memset(buffer, random_byte, length);
    return (ssize_t)length;
}

TEST(all_bits_come_from_the_kernel)
{
    random_byte = 0xa5;
    assert_int_equal(arc4random(), 0xa5a5a5a5);
}

TEST(an_interrupted_call_is_repeated)
{
    random_byte = 0x3c;
    interruptions = 2;
    assert_int_equal(arc4random(), 0x3c3c3c3c);
}

T_MAIN()
