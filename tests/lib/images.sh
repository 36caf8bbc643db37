# shellcheck shell=sh
# SPDX-License-Identifier: Apache-2.0
# Images of data directories, and what the files `lives` say (cluster/node/member/lives.h).

hex_of() { od -An -v -tx1 "$@" | tr -d ' \n'; }
present_life() { # DIR
    count=$(od -An -tu4 -j8 -N4 "$1/lives") && hex_of -j $((12 + (count - 1) * 16)) -N8 "$1/lives"
}
# Has the node in OTHER stored that the one in DIR has got further than IMAGE?
knows_more_than() { # OTHER DIR IMAGE
    life=$(present_life "$2") && [ "$life" != "$(present_life "$3")" ] && hex_of "$1/lives" | grep -q "$life"
}
take_image() { cp -a "$1" "$2" || fail "copy $1"; }
put_back() { rm -r "$2" && cp -a "$1" "$2" || fail "restore $2"; } # IMAGE DIR
health_says() { ctl --timeout 3 health >said; grep -q "$1" said; }

# Takes an image of n1, which n2 then knows to be old, and stops n2.
leave_n2_behind() {
    wait_for 30 [ -e cluster/n1/lives ] || fail "n1 stores no life"
    node_end 1
    take_image cluster/n1 image
    node_start 1
    wait_for 30 knows_more_than cluster/n2 cluster/n1 image || fail "n2 has not heard of n1"
    node_kill 2
}
