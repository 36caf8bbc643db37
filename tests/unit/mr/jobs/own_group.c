/* SPDX-License-Identifier: Apache-2.0 */
/* A group may write to a specification if its user is alone in it. Here are the users of a system.
 */
#include "tests/unit/mr/rig.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>

#define ANN 1000 /* and her group */

static struct passwd users[] = {{.pw_name = (char *)"ann", .pw_uid = ANN, .pw_gid = ANN},
                                {.pw_name = (char *)"bob", .pw_uid = 1001, .pw_gid = 1001}};
static char *members[] = {NULL, NULL};
static unsigned next;

/* In the place of libc's. */

int getpwuid_r(uid_t uid, struct passwd *pw, char *buf UNUSED, size_t n UNUSED, struct passwd **ret)
{
    *ret = NULL;
    for (unsigned i = 0; i < ARRAY_LEN(users) && !*ret; i++)
        if (users[i].pw_uid == uid)
            *(*ret = pw) = users[i];
    return 0;
}

int getgrgid_r(gid_t gid, struct group *gr, char *buf UNUSED, size_t n UNUSED, struct group **ret)
{
    *gr = (struct group){.gr_name = (char *)"ann", .gr_gid = ANN, .gr_mem = members};
    *ret = gid == ANN ? gr : NULL;
    return 0;
}

void setpwent(void)
{
    next = 0;
}

struct passwd *getpwent(void)
{
    return next < ARRAY_LEN(users) ? &users[next++] : NULL;
}

void endpwent(void)
{
}

/* Ann closes a specification that her group may write to. */
static int submit(void)
{
    struct rig g;
    struct volume_attr jobs, a;
    rig_begin(&g, 1);
    g.who.uid = g.who.gid = ANN;
    rig_put(&g, "/in", "one\n");
    rig_put(&g, "/jobs/x.job", "input: /in\nmap: cat\n");
    T_OK(volume_resolve(g.v, NULL, "/jobs/x.job", false, &a));
    a.mode = 0664;
    T_OK(volume_setattr(g.v, a.ino, &g.who, VOLUME_MODE, &a, &a));
    T_OK(volume_resolve(g.v, NULL, "/jobs", false, &jobs));
    int no = g.overlay.ops->check(g.overlay.ctx, jobs.ino, "x.job", a.ino, &g.who);
    rig_end(&g);
    return no;
}

TEST(a_group_with_nobody_else_in_it_may_write_to_a_spec)
{
    assert_int_equal(submit(), 0);
}

TEST(a_group_with_another_member_may_not)
{
    members[0] = users[1].pw_name;
    assert_int_equal(submit(), -EPERM);
    members[0] = NULL;
}

/* The list of members does not name him. */
TEST(a_group_that_is_another_users_first_may_not)
{
    users[1].pw_gid = ANN;
    assert_int_equal(submit(), -EPERM);
    users[1].pw_gid = 1001;
}

T_MAIN()
