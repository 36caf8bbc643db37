#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse cluster/kv
# The present permissions of DIR decide who enters DIR/.snap, and those of the snapshot decide below it.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become other users"
for tool in setpriv setfacl setcap; do command -v $tool >/dev/null || skip "no $tool"; done
export LC_ALL=C
embedded_mount "$T/mnt" -o suid || fail "mount"
await_level store
ann() { setpriv --reuid 1001 --regid 1001 --clear-groups "$@"; }
bob() { setpriv --reuid 1002 --regid 1002 --groups 2000 "$@"; }
sees() { same "$("$1" cat mnt/d/.snap/old/file 2>&1)" old "what $1 reads $2"; }
is_shut_out() { expect_fail "$1" cat mnt/d/.snap/old/file -- "Permission denied"; }

mkdir mnt/d mnt/d/team mnt/d/private && echo old >mnt/d/file && echo secret >mnt/d/secret &&
    chown 1001:2000 mnt/d && chmod 775 mnt/d && chgrp 2000 mnt/d/team && chmod 750 mnt/d/team &&
    chmod 700 mnt/d/private && chmod 600 mnt/d/secret && setfacl -m u:1002:r mnt/d/secret || fail "make files"
for program in plain setuid setgid capable; do cp "$(command -v id)" mnt/d/$program || fail "copy a program"; done
chmod u+s mnt/d/setuid && chmod g+s mnt/d/setgid && setcap cap_net_raw+p mnt/d/capable || fail "give privileges"
mkdir mnt/.snap/old || fail "take"
chmod 644 mnt/d/secret && rm mnt/d/file && touch mnt/d/team/new mnt/d/private/new && mkdir mnt/.snap/new || fail "change"

say "the owner and who may write enter; a change of the directory counts at once"
sees ann "as the owner"
sees bob "by his group"
chmod 755 mnt/d && is_shut_out bob
expect_fail bob ls mnt/d/.snap -- "Permission denied"
chmod 1777 mnt/d && is_shut_out bob
chmod 755 mnt/d && setfacl -m u:1002:rwx mnt/d && sees bob "by an ACL"
setfacl -m u:1002:rx,u:1003:rwx mnt/d && is_shut_out bob
setfacl -b mnt/d && chown 1002 mnt/d && is_shut_out ann
sees bob "as the new owner"
chown 1001 mnt/d && chmod 775 mnt/d || fail "chown"

say "below it, the permissions of then count"
expect_fail ann cat mnt/d/.snap/old/secret -- "Permission denied"
same "$(ann cat mnt/d/.snap/new/secret) $(bob cat mnt/d/.snap/old/secret)" "secret secret" "the secret"
same "$(ann cat mnt/d/.snap/old..new | tr '\n' ,)" "- file,? private/,M secret,? team/," "ann's list of changes"
same "$(bob cat mnt/d/.snap/old..new | tr '\n' ,)" "- file,? private/,M secret,+ team/new," "bob's list of changes"

say "only root takes and removes snapshots"
chown 1001:2000 mnt && chmod 775 mnt || fail "give the root away"
expect_fail ann mkdir mnt/.snap/mine -- "Operation not permitted"
expect_fail ann rmdir mnt/.snap/old -- "Operation not permitted"
expect_fail bob rmdir mnt/.snap/old -- "Permission denied"

say "privileged programs keep their mode, and do not run"
same "$(ann mnt/d/.snap/old/plain -u) $(stat -c %a mnt/d/.snap/old/setuid)" "1001 4755" "a plain program, and the mode"
for program in setuid setgid capable; do expect_fail ann mnt/d/.snap/old/$program -- "Permission denied"; done
unmount "$T/mnt" || fail "unmount"
