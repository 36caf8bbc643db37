/* SPDX-License-Identifier: Apache-2.0 */
/* For the bundled libstdc++, whose std::random_device calls it. glibc has it only from 2.36 on. */
#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/random.h>

uint32_t arc4random(void)
{
    uint32_t number;
    ssize_t n;
    do
        n = getrandom(&number, sizeof(number), 0);
    while (n < 0 && errno == EINTR);
    if (n != sizeof(number))
        abort();
    return number;
}
