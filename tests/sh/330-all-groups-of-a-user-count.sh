#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/acl
# A user may be in thousands of groups; and only a process that may read trusted.* attributes is told their names.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become an ordinary user"
embedded_mount "$T/mnt" || fail "mount"
groups=$(seq -s, 3000 5000)
as() { setpriv --reuid 65534 --regid 65534 --groups "$groups" "$@"; }
for gid in 3000 3063 3064 5000; do
    : >"mnt/$gid" && chown "65534:$gid" "mnt/$gid"
    as chmod 2755 "mnt/$gid" || fail "chmod"
    same "$(stat -c %a "mnt/$gid")" 2755 "the mode of a file of group $gid"
done
as chgrp 4999 mnt/5000 || fail "chgrp"

command -v setfattr >/dev/null || skip "no setfattr"
setfattr -n trusted.mine -v 1 mnt/3000 && setfattr -n user.all -v 1 mnt/3000 || fail "setfattr"
names() { "$@" getfattr --absolute-names -m - "$T/mnt/3000" | grep -v '^#' | paste -sd ' ' | sed 's/ *$//'; }
same "$(names env)" "trusted.mine user.all" "what root sees"
same "$(names as)" "user.all" "what a user sees"
same "$(names setpriv --bounding-set -sys_admin)" "user.all" "what root without CAP_SYS_ADMIN sees"
unmount "$T/mnt" || fail "unmount"
