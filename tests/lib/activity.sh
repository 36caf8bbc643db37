# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# activity.sh - for the tests of `raftfsctl top` and `removed`; after sh/lib.sh. A CONDITION is jq's, on one row or record.

need_other_user() {
    [ "$(id -u)" = 0 ] || skip "run as root, to act as other users"
    command -v setpriv >/dev/null || skip "no setpriv"
}
# shellcheck disable=SC2034 # for the tests
as_user='setpriv --reuid 54321 --regid 54321 --clear-groups'

top_has() { ctl top --json | jq -en "any(input.rows[]; $1)"; }
expect_row() { wait_for 60 top_has "$1" || fail "top has no row with $1: $(ctl top 2>&1)"; }
has_record() { ctl removed --json "$1" | jq -en "any(input.records[]; $2)"; }
expect_record() { # PATH CONDITION
    wait_for 60 has_record "$1" "$2" || fail "$1 has no record with $2: $(ctl removed --below / 2>&1)"
}
