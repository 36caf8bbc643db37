/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/confine/keyrings.h"

#include <errno.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Programs of 32 bits have other numbers. In each ABI, add_key, request_key and keyctl follow each other. */
#ifdef __x86_64__
#define ARCH_32    AUDIT_ARCH_I386
#define ADD_KEY_32 286
#else
#define ARCH_32    AUDIT_ARCH_ARM
#define ADD_KEY_32 309
#endif
#define X32_BIT 0x40000000u

#define LOAD(member) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, member))
#define REFUSE_THREE_FROM(first)                                                                   \
    LOAD(nr), BPF_STMT(BPF_ALU | BPF_AND | BPF_K, ~X32_BIT),                                       \
        BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, first, 0, 2),                                          \
        BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, (first) + 3, 1, 0),                                    \
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),                                     \
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)
#define REFUSE_LENGTH 6

int keyrings_close(void)
{
    struct sock_filter code[] = {
        LOAD(arch),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ARCH_32, REFUSE_LENGTH, 0),
        REFUSE_THREE_FROM(SYS_add_key),
        REFUSE_THREE_FROM(ADD_KEY_32),
    };
    const struct sock_fprog program = {ARRAY_LEN(code), code};
    /* Without the flag, older kernels slow the process down against Spectre. */
    const unsigned flags = SECCOMP_FILTER_FLAG_SPEC_ALLOW;
    return syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program) < 0 ? -errno : 0;
}
