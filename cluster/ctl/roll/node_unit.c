/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/roll/node_unit.h"

#include <inttypes.h>
#include "cluster/ctl/remote/ssh.h"

/* Exit statuses of the scripts, beyond those of the programs that they run. */
enum { OTHER_PROGRAM = 80, INACTIVE = 81, OTHER_CLUSTER = 82, OUTDATED = 83, OTHER_BUILD = 84 };

static const char probe_script[] =
#include "cluster/ctl/roll/probe_unit.sh.h"
    ;
static const char restart_script[] =
#include "cluster/ctl/roll/restart_unit.sh.h"
    ;

int node_unit_probe(const char *destination, uint64_t cluster, uint32_t node,
                    enum node_unit_state *ret_state, struct errmsg *msg)
{
    g_autofree char *unit = g_strdup_printf("raftfsd@n%u", node);
    g_autofree char *id = g_strdup_printf("%016" PRIx64, cluster);
    const int status =
        ssh_run_script(destination, probe_script, (const char *[]){unit, id, NULL}, NULL, msg);
    switch (status) {
    case 0:
        *ret_state = NODE_UNIT_CURRENT;
        return 0;
    case OUTDATED:
        *ret_state = NODE_UNIT_OUTDATED;
        return 0;
    case INACTIVE:
        *ret_state = NODE_UNIT_INACTIVE;
        return 0;
    case OTHER_PROGRAM:
        return errmsg_set(msg, -ERR_CONFIG,
                          "systemd has no unit %s that runs /usr/local/sbin/raftfsd"
                          ": upgrade by hand, as in raftfs-upgrade(7)",
                          unit);
    case OTHER_CLUSTER:
        return errmsg_set(
            msg, -ERR_CONFIG,
            "%s runs a node of another cluster: upgrade by hand, as in raftfs-upgrade(7)", unit);
    default:
        return status < 0 ? status : errmsg_set(msg, -ERR_IO, "cannot examine %s; see above", unit);
    }
}

int node_unit_restart(const char *destination, uint32_t node, const char *build, struct errmsg *msg)
{
    g_autofree char *unit = g_strdup_printf("raftfsd@n%u", node);
    const int status =
        ssh_run_script(destination, restart_script, (const char *[]){unit, build, NULL}, NULL, msg);
    if (status == OTHER_BUILD)
        return errmsg_set(msg, -ERR_CONFIG, "%s is no longer installed", build);
    if (status > 0)
        return errmsg_set(msg, -ERR_IO, "n%u does not start; see there: journalctl -u %s", node,
                          unit);
    return status;
}

int node_unit_revive(const char *destination, uint32_t node, struct errmsg *msg)
{
    static const char script[] =
        "systemctl -q is-failed \"$1\" || exit 0\n"
        "systemctl reset-failed \"$1\" && systemctl --no-block start \"$1\"\n";
    g_autofree char *unit = g_strdup_printf("raftfsd@n%u", node);
    const int status = ssh_run_script(destination, script, (const char *[]){unit, NULL}, NULL, msg);
    return status > 0 ? errmsg_set(msg, -ERR_IO, "cannot start %s; see above", unit) : status;
}
