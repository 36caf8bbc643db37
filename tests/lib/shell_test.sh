#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# shell_test.sh - runs one shell test for tests/run.sh or meson, says how it went, and exits with 0, 1 or 77.
#
#   shell_test.sh BIN LOGS FILE    with the programs of the build directory BIN; leaves NAME.log, NAME.seconds, NAME.cpu
#                                  and, with its exit status, NAME.status in LOGS
set -u
bin=$1 logs=$2 file=$3
name=$(basename "$file" .sh)
log=$logs/$name.log label=${logs##*/}:$name
mkdir -p "$logs" || exit 1
began=$(date +%s)
# A mount namespace that is made meanwhile, by `ip netns exec` or for a new Debian, has copies of the mounts around
# it, and a raftfs lives as long as one of these. So each test keeps its mounts to itself.
set -- sh "$file"
! unshare -m true 2>/dev/null || set -- sh "$(dirname "$0")/own_mounts.sh" "$@"
limit=900 # ends a test that hangs; beside the unit tests on two cores, an upgrade takes up to eight minutes
[ "${RAFTFS_TIER:-}" != long ] || limit=10800
# A daemon has no terminal to which a sanitizer could report, and the test may not notice its end.
reports=$(mktemp -d) && chmod 1777 "$reports" || exit 1
trap 'rm -rf "$reports"' EXIT
[ -z "${ASAN_OPTIONS:-}" ] ||
    export ASAN_OPTIONS="$ASAN_OPTIONS:log_path=$reports/asan" UBSAN_OPTIONS="${UBSAN_OPTIONS:-}:log_path=$reports/ubsan"
set -- timeout -k 20 "${RAFTFS_SH_TIMEOUT:-$limit}" "$@"
[ ! -x "$bin/tests/lib/cpu_time" ] || set -- "$bin/tests/lib/cpu_time" "$logs/$name.cpu" "$@"
RAFTFS_BIN=$bin "$@" >"$log" 2>&1
status=$?
if grep -qs 'ERROR: \|runtime error' "$reports"/*; then
    status=1
    { echo "== sanitizers" && cat "$reports"/* | head -n 24; } >>"$log"
fi
seconds=$(($(date +%s) - began))
echo $seconds >"$logs/$name.seconds"
echo $status >"$logs/$name.status"
case $status in
0) echo "ok   $label ($seconds s)" ;;
77) echo "skip $label: $(tail -n 1 "$log")" && exit 77 ;;
*)
    # What the test said comes before the logs of its daemons.
    echo "FAIL $label (exit $status); its output ends:
$({ sed '/^== /,$d' "$log" | tail -n 15; sed -n '/^== /,$p' "$log" | tail -n 25; } | sed 's/^/    /')"
    exit 1
    ;;
esac
