# SPDX-License-Identifier: Apache-2.0
# disks.sh - nodes on small disks of their own. Sourced after sh/lib.sh; needs root.
#
#   node_disk I MIB            moves the data directory of a node that has not started to diskI (disk_mount)
#   fill_with_files DIR MIB    copies the file `sample` until so much is written or a write fails; prints the MiB
#   mib_available DIR          as df says

# shellcheck shell=sh

node_disk() {
    disk_mount "disk$1" "$2"
    mv "cluster/n$1" "disk$1" && sed -i "s|^data .*|data $T/disk$1/n$1|" "cluster/n$1.conf" || fail "move n$1"
}

fill_with_files() {
    [ -e sample ] || head -c 2M /dev/urandom >sample
    written=0
    while [ $written -lt "$2" ] && mkdir -p "$1/$((written / 64))" &&
        dd if=sample of="$1/$((written / 64))/$written" bs=1M conv=fsync status=none; do
        written=$((written + 2))
    done 2>>fill.log
    echo $written
}

mib_available() { df -m --output=avail "$1" | tail -n 1 | tr -d ' '; }
