/* SPDX-License-Identifier: Apache-2.0 */
/* What a node may do and has, and its tasks may not and have not. */
#include "mr/task/process/sandbox.h"
#include "tests/lib/t.h"

#include <linux/capability.h>
#include <linux/keyctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define NONE 2 /* this system has no such thing */

static long keyctl(int what, long a, long b, long c)
{
    return syscall(SYS_keyctl, (long)what, a, b, c, 0L);
}

/* A process may read the keys of its session's keyring, whatever its uid. */
static int read_nodes_key(void)
{
    struct sandbox s = {.change_identity = true, .uid = 28200, .gid = 28200};
    struct errmsg msg;
    char text[6];
    if (geteuid() != 0 || keyctl(KEYCTL_JOIN_SESSION_KEYRING, 0, 0, 0) < 0)
        return NONE;
    long key = syscall(SYS_add_key, "user", "raftfs-test", "secret", sizeof text,
                       KEY_SPEC_SESSION_KEYRING);
    if (key < 0 || keyctl(KEYCTL_READ, key, (long)text, sizeof text) < 0)
        return NONE;
    return sandbox_enter(&s, &msg) == 0 &&
           keyctl(KEYCTL_SEARCH, KEY_SPEC_SESSION_KEYRING, (long)"user", (long)"raftfs-test") < 0;
}

/* As systemd's AmbientCapabilities= gives them to a raftfsd that is not root. */
static int keep_capability(void)
{
    struct sandbox s = {.change_identity = false};
    struct errmsg msg;
    struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
    const unsigned cap = CAP_NET_BIND_SERVICE, bit = 1U << CAP_NET_BIND_SERVICE;
    struct __user_cap_data_struct caps[2] = {{bit, bit, bit}};
    if (prctl(PR_SET_KEEPCAPS, 1) < 0 || setresuid(28200, 28200, 28200) < 0 ||
        syscall(SYS_capset, &head, caps) < 0 ||
        prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, cap, 0, 0) < 0)
        return NONE;
    return sandbox_enter(&s, &msg) == 0 &&
           prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_IS_SET, cap, 0, 0) == 0;
}

static void expect_true_in_child(int (*f)(void))
{
    int status;
    pid_t pid = fork();
    if (pid == 0)
        _exit(f());
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    if (WEXITSTATUS(status) == NONE)
        skip();
    assert_int_equal(WEXITSTATUS(status), 1);
}

TEST(no_task_reads_the_keys_of_its_nodes_session)
{
    expect_true_in_child(read_nodes_key);
}

TEST(no_command_gets_the_capabilities_of_its_node)
{
    expect_true_in_child(keep_capability);
}

T_MAIN()
