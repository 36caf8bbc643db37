#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# probe.sh - prints "ARCH HAS_CTL VERSION PACKED STATUS". STATUS is that of `raftfs-install --status`, also where that is
# absent. VERSION and PACKED are from the installed build-info, or 0.

# Under another prefix, only the unit may give it away.
has_programs() {
    command -v raftfsctl || command -v raftfsd || command -v raftfs || systemctl cat raftfsd@.service
}

info() { sed -n "s/^$1=//p" "/usr/local/lib/raftfs/${status#archive }/build-info" 2>/dev/null | grep . || echo 0; }

status=none has_ctl=no
if [ -x /usr/local/sbin/raftfs-install ]; then
    status=$(/usr/local/sbin/raftfs-install --status) || exit 1
elif [ -e /usr/bin/raftfs ] || [ -e /usr/sbin/raftfsd ]; then
    status=package
elif has_programs >/dev/null 2>&1; then
    status=other
fi
[ ! -x /usr/local/sbin/raftfsctl ] || has_ctl=yes
echo "$(uname -m) $has_ctl $(info version) $(info packed) $status"
