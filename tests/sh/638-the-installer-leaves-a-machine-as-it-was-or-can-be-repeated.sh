#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/archive
# What the installer refuses changes nothing, and what it began is finished by repeating it.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/oldest_system.sh"
boot_oldest_system
unpack_archive first
unpack_archive next
inside mount -t tmpfs -o mode=755 tmpfs /usr/local || fail "a disk for /usr/local"
local=/proc/$init/root/usr/local
all_files() { find "$local" "$system/usr/sbin" "$system/srv" -type d -print -o -printf '%p %i %T@\n' | sort; }
status_is() { same "$(inside first/install --status)" "$1" "the status"; }
resize() { inside "mount -o remount,size=$1 /usr/local" || fail "resize"; }
succeeds() { inside "$@" >said.log 2>&1 || fail "$*"; }
refuses() { # COMMAND -- TEXT
    all_files >before
    expect_fail inside "$@"
    all_files | diff before - || fail "$1 has changed the machine"
}
with_file() { # FILE CONTENTS COMMAND...
    changed=$system/$1
    mv "$changed" saved && printf %b "$2" >"$changed" && chmod +x "$changed" || fail "replace $1"
    shift 2
    "$@"
    mv saved "$changed"
}
without_file() { # FILE COMMAND...
    changed=$system/$1
    shift
    mv "$changed" saved && "$@" && mv saved "$changed"
}
upgrade_is_killed_at() { # FILE
    with_file bin/mv "case \$3 in */$1) kill -KILL \$PPID; exit ;; esac\n$(tail -n 1 "$system/bin/mv")" inside next/install
}

say "a damaged or incomplete archive is refused"
with_file root/first/bin/raftfs damage refuses first/install -- damaged
without_file root/first/sbin/raftfsctl refuses first/install -- damaged
with_file root/first/manifest "$(head -n 3 "$system/root/first/manifest")\n" refuses first/install -- damaged

say "a machine that does not fit is told what it needs"
with_file bin/uname 'echo aarch64' refuses first/install -- -aarch64.tar.gz
with_file bin/getconf 'echo glibc 2.9' refuses first/install -- "needs glibc 2.34"
without_file bin/fusermount3 refuses first/install -- "first: fuse3"
without_file lib64/libgcc_s.so.1 refuses first/install -- "package libgcc"

say "it never installs beside a package"
: >"$system/usr/bin/raftfs"
status_is package
refuses 'first/install --replace' -- "a package has installed"
rm "$system/usr/bin/raftfs"

say "a disk that is full, or forbids programs, stays empty"
resize 10m
refuses first/install -- "No space left"
resize 1g,noexec
refuses first/install -- noexec
resize 1g,exec
status_is none

say "it replaces other programs only when asked"
install -D "$bin/raftfsd" "$local/sbin/raftfsd"
refuses first/install -- --replace
succeeds first/install --replace
status_is "archive $(build_of first)"

say "a repetition leaves the programs alone"
inode=$(stat -c %i "$local/sbin/raftfsd")
succeeds first/install
same "$(stat -c %i "$local/sbin/raftfsd")" "$inode" "the inode"

say "it needs no ln that can replace a link in /sbin, and no sync that syncs a file without -d: uutils has neither"
ln -sfn elsewhere "$system/usr/sbin/mount.fuse.raftfs"
with_file bin/ln "case \$1 in -*f*) exit 1 ;; esac\n$(tail -n 1 "$system/bin/ln")" succeeds first/install
same "$(readlink "$system/usr/sbin/mount.fuse.raftfs")" mount.fuse3 "the link"
with_file bin/sync '[ "$1" != -d ]' refuses next/install -- "nothing was installed"

say "the host's openssl.cnf, which may ask for modules that the archive lacks, is not read"
mkdir -p "$system/usr/lib/ssl" && printf '%s\n' 'openssl_conf = init' '[init]' 'alg_section = algorithms' '[algorithms]' \
    'default_properties = fips=yes' >"$system/usr/lib/ssl/openssl.cnf" || fail "write openssl.cnf"
succeeds 'raftfsctl init /tmp/trial --nodes 1 && raftfsd --check -c /tmp/trial/n1.conf'

say "it keeps a whole copy of the archive"
succeeds 'mkdir copy && tar xf "$(raftfs-install --archive)" -C copy && copy/raftfs-*/install --check'

say "an upgrade that fills the disk leaves the old build"
resize $(($(du -sm "$local" | cut -f 1) + 10))m
refuses next/install -- "No space left"
resize 1g

say "after an upgrade was killed before its first rename, the old archive cleans up"
upgrade_is_killed_at manifest
succeeds first/install
same "$(ls "$local/lib/raftfs" && find "$local" -name '*.new')" "$(build_of first)" "what is left"

say "after an upgrade was killed between two programs, both run, and no archive is offered"
echo '# edited' >>"$local/share/raftfs/alerts.yml"
upgrade_is_killed_at sbin/raftfsd
status_is partial
succeeds 'raftfs --version && raftfsd --version'
expect_fail inside raftfs-install --archive -- "not those of one archive"

say "a repetition finishes it, also with RHEL's shell, and keeps what the administrator has edited"
succeeds bash --posix next/install
status_is "archive $(build_of next)"
grep -qx '# edited' "$local/share/raftfs/alerts.yml.old" || fail "the edited file is lost"

say "an old build stays while its program is held open, as by a mount between a crash and its restart"
inside 'exec 5</usr/local/bin/raftfs && first/install && raftfs-install --prune' >said.log || fail "go back"
[ -e "$local/lib/raftfs/$(build_of next)/libfuse3.so.3" ] || fail "its libraries are gone"

say "removal is refused while fstab names raftfs"
for line in '/srv/raftfs/client.conf /mnt/kv fuse.raftfs _netdev' 'raftfs#/srv/raftfs/client.conf /mnt/kv fuse defaults'; do
    with_file etc/fstab "$line\n" refuses 'raftfs-install --remove' -- "fstab remove"
done

say "removal leaves only data, and files that were edited or added"
printf '%s\n' '/dev/sdb /srv/raftfs ext4 defaults' '#none /mnt/kv fuse.raftfs defaults' >"$system/etc/fstab"
echo data >"$system/srv/raftfs/ca.key"
echo >>"$local/share/raftfs/grafana.json"
install -D /dev/null "$local/lib/raftfs/plugins/own.so"
install -D /dev/null "$local/.raftfs-incoming.0123abcd/archive" # of an interrupted --ssh
succeeds raftfs-install --remove
same "$(find "$local" "$system/usr/sbin" "$system/srv" ! -type d -printf '%f\n' | sort | xargs)" \
    "alerts.yml.old ca.key grafana.json mount.fuse3 own.so" "what is left"
status_is none
