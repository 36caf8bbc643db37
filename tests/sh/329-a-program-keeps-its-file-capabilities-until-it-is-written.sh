#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/acl
# setcap works, a program has what it was given; a change of its data or owner takes that away, and if
# an ordinary user makes it, suid and sgid as well.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to give capabilities"
command -v setcap >/dev/null || skip "no setcap"
embedded_mount "$T/mnt" -o suid || fail "mount"
as() { setpriv --reuid 65534 --regid 65534 --clear-groups "$@"; }
caps() { getcap "mnt/$1" | sed 's/.* //'; }
given() { cp "$(command -v chown)" mnt/p && chmod 6777 mnt/p && setcap cap_chown=ep mnt/p || fail "setcap"; }

say "it is given back, and holds"
given
same "$(caps p)" "cap_chown=ep" "getcap"
: >mnt/f && chown 65534 mnt/f
chmod 755 mnt/p
as "$T/mnt/p" 1234 "$T/mnt/f" || fail "the program has no CAP_CHOWN"
same "$(stat -c %u mnt/f)" 1234 "owner"
setcap -r mnt/p || fail "setcap -r"
same "$(caps p)" "" "after it was removed"

say "it goes with a change"
change() {
    given
    exec 3<>mnt/p 4>>mnt/p # with a descriptor that was open before, too
    setcap cap_chown=ep mnt/p || fail "setcap"
    eval "$1" || fail "$1"
    exec 3>&- 4>&-
    same "$(caps p) $(stat -c %a mnt/p)" " $2" "capabilities and mode after: $1"
}
change "echo x >&3" 6777
change "echo x >&4" 6777
change "echo x >mnt/p" 6777
change "truncate -s 5 mnt/p" 6777
change "fallocate -l 5 mnt/p" 6777
change "chown 7 mnt/p" 777
change "as sh -c 'echo x >>$T/mnt/p'" 777
change "as sh -c 'echo x 1<>$T/mnt/p'" 777
change "as truncate -s 5 $T/mnt/p" 777
change "as fallocate -l 5 $T/mnt/p" 777

say "root without CAP_FSETID is an ordinary user there"
bound() { setpriv --bounding-set -fsetid "$@"; }
change "bound sh -c 'echo x >>mnt/p'" 777
change "bound sh -c 'echo x >mnt/p'" 777
change "bound truncate -s 5 mnt/p" 777
change "bound fallocate -l 5 mnt/p" 777
unmount "$T/mnt" || fail "unmount"
