#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/install
# Which lines get retries, and which units a retry starts. systemctl answers from a table; tests/boot.sh has the real one.
. "$(dirname "$0")/lib.sh"
command -v systemd-escape >/dev/null || skip "no systemd-escape"

say "lines with _netdev and without noauto are retried"
printf '%s\n' '/c /kv/a\0401 fuse.raftfs _netdev,nofail' '/c /lazy fuse.raftfs _netdev,noauto' \
    'none /own fuse.raftfs defaults' 'host:/ /nfs nfs _netdev' >fstab
LIBMOUNT_FSTAB=fstab sh "$top/cluster/install/generator.sh" units || fail "the generator"
same "$(ls units/remote-fs.target.wants)" 'raftfs-mount@kv-a\x201.service' "the units"

say "so are their other forms, and a path that is too long for a unit's name"
long=/$(printf %0235d 0)
hash=$(printf %s "$long" | sha256sum | cut -c 1-64)
printf '%s _netdev\n' 'raftfs#/c /w fuse' '/opt/raftfs#/c /x fuse3' '/c /y fuse./opt/raftfs' 'sshfs#h:/raftfs /z fuse' \
    "/c $long fuse.raftfs" >fstab
LIBMOUNT_FSTAB=fstab sh "$top/cluster/install/generator.sh" more || fail "the generator"
same "$(ls more/remote-fs.target.wants)" "$(printf 'raftfs-mount@%s.service\n' "$hash" w x y)" "the units"
same "$(readlink "more/raftfs-paths/$hash.mount")" "$long" "the path"

cat >table <<'END'
gone.mount LoadState not-found
boot.target Job 7
up.target ActiveState active
kv.mount RequiredBy "a\\x2db.mount" disabled.service stopped.service
a\x2db.mount WantedBy up.target
a\x2db.mount ActiveState failed
a\x2db.mount RequiredBy enabled.service
enabled.service WantedBy boot.target
enabled.service InactiveExitTimestampMonotonic 0
disabled.service InactiveExitTimestampMonotonic 0
stopped.service WantedBy up.target
stopped.service InactiveExitTimestampMonotonic 5
pg.mount RequiredBy early.service late.service once.service
pg.mount ActiveEnterTimestampMonotonic 100000000
early.service InactiveEnterTimestampMonotonic 101000000
once.service InactiveEnterTimestampMonotonic 101000000
once.service Type oneshot
late.service InactiveEnterTimestampMonotonic 900000000
END
for name in early late once; do printf '%s.service %s\n' $name 'ActiveState failed' $name 'WantedBy up.target'; done >>table
ln -s /bin/true sleep
cat >systemctl <<'END'
#!/bin/sh
for unit; do :; done
case $1 in
show) for property in $(echo "${3#*=}" | tr , ' '); do grep -F "$unit $property " table | cut -d ' ' -f 3-; done ;;
start) printf '%s ' "$unit" >>started && [ "$unit" != "$FAILING" ] ;;
esac
END
chmod +x systemctl
attempt() { # UNIT FAILING-UNIT; prints what it has started, and its status
    : >started
    FAILING=$2 PATH=$T:$PATH sh "$top/cluster/install/start-mount.sh" "$1" >attempt.log
    echo $? | cat started -
}

say "an attempt starts only enabled units that have not run, and fails while a mount does"
same "$(attempt kv.mount none)" 'kv.mount a\x2db.mount enabled.service 0' "with a cluster"
same "$(attempt kv.mount kv.mount)" 'kv.mount 1' "without a cluster"
same "$(attempt kv.mount 'a\x2db.mount')" 'kv.mount a\x2db.mount enabled.service 1' "with a bind mount that fails"
same "$(attempt gone.mount none)" 0 "without the line"

say "only a daemon that has failed right after the mount is started again"
same "$(attempt pg.mount none)" 'pg.mount early.service 0' "the units"
