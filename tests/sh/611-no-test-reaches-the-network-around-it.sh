#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: tests
# This test's own network stands for the machine's. Scripts that are started in it cannot reach its listener.
. "$(dirname "$0")/lib.sh"
need_own_network
port=$(free_port)
python3 -m http.server --bind 127.0.0.1 "$port" >listener.log 2>&1 &
kill_at_end $!
url=http://127.0.0.1:$port
wait_for 30 curl -fsS "$url" || fail "the listener does not answer"

cat >inner.sh <<END
. "$top/tests/sh/lib.sh"
touch "$T/ran"
eval "\$1"
END
export RAFTFS_BIN="$bin"
inner() { env -u RAFTFS_NETWORK sh inner.sh "$1"; }

say "a test has only its own loopback, which is up"
same "$(inner "curl -s $url; echo \$?")" 7 "the status of curl"
same "$(inner 'ip -o link | cut -d " " -f 2,3')" "lo: <LOOPBACK,UP,LOWER_UP>" "the links"

say "it uses no proxy"
same "$(export http_proxy="$url" ALL_PROXY="$url" && inner 'echo "${http_proxy:-}${ALL_PROXY:-}none"')" none "the proxies"

say "a variable that names another network does not turn the guard off"
same "$(RAFTFS_NETWORK='net:[1]' sh inner.sh "curl -s $url; echo \$?")" 7 "the status of curl"

say "a test that another one runs shares its network"
sh inner.sh "curl -fsS $url" >/dev/null || fail "the listener is out of reach"

say "if the guard fails, the test does not run"
rm ran
expect_fail setpriv --bounding-set -sys_admin --inh-caps -sys_admin env -u RAFTFS_NETWORK sh inner.sh : -- "not permitted"
[ ! -e ran ] || fail "it ran"
