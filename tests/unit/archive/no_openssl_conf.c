/* SPDX-License-Identifier: Apache-2.0 */
#include <glib.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>
#include "tests/lib/t.h"

TEST(a_configuration_that_allows_no_algorithm_is_not_read)
{
    static const char conf[] = "openssl_conf = start\n"
                               "[start]\nalg_section = algorithms\n"
                               "[algorithms]\ndefault_properties = provider=absent\n";
    const int fd = memfd_create("openssl.cnf", MFD_CLOEXEC);
    g_autofree char *path = g_strdup_printf("/proc/self/fd/%d", fd);
    assert_int_equal(write(fd, conf, sizeof(conf) - 1), sizeof(conf) - 1);
    assert_int_equal(setenv("OPENSSL_CONF", path, true), 0);
    EVP_MD *digest = EVP_MD_fetch(NULL, "SHA256", NULL);
    assert_non_null(digest);
    EVP_MD_free(digest);
    close(fd);
}

T_MAIN()
