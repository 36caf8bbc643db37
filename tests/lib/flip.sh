# SPDX-License-Identifier: Apache-2.0
# flip.sh - damages the files of a store. Sourced after lib.sh.
#
#   flip FILE OFFSET
#   value N           prints the file `million` without its first N bytes: equal pages would make equal maps
#   has_value N KEY
#   has_maps STORE    it has flushed the maps of a dozen values of 1 MB, which fill most of such a table
#   flip_maps STORE   damages each such table in a block that opening the store does not read
#   expect_agreement  the replicas are equal, and have no damage

# shellcheck shell=sh

expect_damage
flip() { printf XXXX | dd of="$1" bs=1 seek="$2" conv=notrunc 2>/dev/null; }
value() { tail -c +$(($1 + 1)) million; }
has_value() { value "$1" >"$T/.value" && ctl get "$2" | head -c $((1000000 - $1)) | cmp -s - "$T/.value"; }
tables_of_maps() { find "$1" -maxdepth 1 -name '*.sst' -size +24k; }
# A table is written before the manifest names it. A node that is killed in between does not use it.
has_maps() { tables_of_maps "$1" | grep -q . && [ -z "$(find "$1" -maxdepth 1 -name '*.sst' -newer "$1/$(cat "$1/CURRENT")")" ]; }
flip_maps() { tables_of_maps "$1" | while read -r table; do flip "$table" $(($(stat -c %s "$table") / 2)); done; }
replicas_agree() { ctl check >"$T/.check"; }
damage_reports() { cat "$T"/n*.log | grep -c 'damaged gid='; }
# A node may answer late. But a check that finds damage starts a repair, which would let a later one pass.
expect_agreement() {
    reports_before=$(damage_reports)
    wait_for 20 replicas_agree || fail "the replicas differ: $(cat "$T/.check")"
    same "$(damage_reports)" "$reports_before" "the reports of damage after a check"
}
