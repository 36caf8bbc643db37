# SPDX-License-Identifier: Apache-2.0
# quota.sh - what the shell tests of quotas share. Sourced after sh/lib.sh.
#
#   limit DIR bytes|files VALUE   sets a limit
#   listed MOUNT PATH             prints the fields of that quota in .raftfs/quotas, without the path
#   is_exact MOUNT PATH           its tree is counted, and the usage is what find(1) and getfattr(1) add up
# shellcheck shell=sh
need_fuse
command -v setfattr >/dev/null || skip "no setfattr"
limit() { wait_for 30 setfattr -n "raftfs.quota.$2" -v "$3" "$1" || fail "cannot set the limit of $1"; }
listed() { awk -v path="$2" '$6 == path { print $1, $2, $3, $4, $5 }' "$1/.raftfs/quotas"; }
# Prints the bytes of the names and values of the extended attributes of these files.
xattr_bytes() {
    xargs -r -d '\n' getfattr -h -d -e hex --absolute-names |
        awk -F = '/^user\./ { bytes += length($1) + ($2 ~ /^0x/ ? length($2) / 2 - 1 : 0) } END { print bytes + 0 }'
}
found_in() {
    inodes=$(find "$1" -printf '%i %y %s %p\n' | sort -u -k 1,1)
    printf '%s\n' "$inodes" |
        awk -v bytes="$(printf '%s\n' "$inodes" | cut -d ' ' -f 4- | xattr_bytes)" '
            $2 == "f" { bytes += int(($3 + 4095) / 4096) * 4096 }
            END { printf "%.0f %d\n", bytes, NR }'
}
is_exact() { [ "$(listed "$1" "$2" | awk '$5 != "counting" { print $1, $3 }')" = "$(found_in "$1$2")" ]; }
becomes_exact() {
    wait_for 30 is_exact "$1" "$2" || fail "$2 has $(found_in "$1$2"), but its quota says $(listed "$1" "$2")"
}
