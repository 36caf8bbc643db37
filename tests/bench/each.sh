#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# each.sh - the key `each`: short items beside xargs, long ones beside the ideal, and the cost of one more
# file for an incremental job. Prints times; asserts the results.
#
#   FILES=2000 KB=300 ITEMS=60 FEW=200 MANY=20000 UPDATES=3 sh tests/bench/each.sh [gzip] [sleep] [keep]
#
# The first two run on three nodes with two slots each, and `keep` on a private store. Its CPU seconds are those
# of raftfsd and its tasks. The listing is measured as an interval without a new file, and subtracted.
. "$(dirname "$0")/../lib/bench.sh"
: "${FILES:=2000}" "${KB:=300}" "${ITEMS:=60}" "${FEW:=200}" "${MANY:=20000}" "${UPDATES:=3}"
parts=${*:-gzip sleep keep} slots=6
wanted() { case " $parts " in *" $1 "*) ;; *) false ;; esac; }
row() { # WHAT SECONDS PEER SECONDS GOAL
    awk -v what="$1" -v a="$2" -v peer="$3" -v b="$4" -v goal="$5" 'BEGIN {
        printf "%-36s %7.3f s   %-12s %7.3f s   ratio %.2f (goal %s)\n", what, a, peer, b, (b > 0 ? a / b : 0), goal }'
}
submit() { # NAME
    cat >"mnt/jobs/$1.job" || fail "$(cat mnt/jobs/last-error)"
    grep -Eq '^(done|kept)' "mnt/jobs/$1/wait" || fail "$(cat "mnt/jobs/$1/error")"
}
make_files() { # DIR NUMBER BYTES
    mkdir "$1" && python3 - "$@" <<'END' || fail "write the input"
import base64, os, sys
from concurrent.futures import ThreadPoolExecutor
top, number, size = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
def fill(k):
    os.mkdir(f"{top}/{k}")
    for i in range(k, number, 16):
        with open(f"{top}/{k}/{i}", "wb") as f:
            f.write(base64.encodebytes(os.urandom(size))[:size])
list(ThreadPoolExecutor(16).map(fill, range(16)))
END
}

bench_gzip() {
    make_files mnt/in "$FILES" $((KB * 1000))
    unmount "$T/mnt" && cluster_mount "$T/mnt" || fail "mount again, without a cache"
    begin=$(now)
    (cd mnt/in && find . -type d | sed 's,^,../xargs/,' | xargs mkdir -p &&
        find . -type f -print0 | xargs -0 -P $slots -n 1 sh -c 'gzip <"$1" >"../xargs/$1.gz"' sh) || fail "xargs"
    peer=$(since "$begin") begin=$(now)
    printf 'input: /in/**\neach: file\nmap: gzip <"$1" >"$2.gz"\n' | submit gzip
    row "gzip of $FILES files of $KB KB" "$(since "$begin")" "xargs -P $slots" "$peer" 1
    same "$(find mnt/jobs/gzip/out/ -name '*.gz' | wc -l)" "$FILES" "files in the result"
    diff -r mnt/xargs/0 mnt/jobs/gzip/out/0 || fail "the result"
}

bench_sleep() {
    seq "$ITEMS" >mnt/lines
    begin=$(now)
    printf 'input: /lines\neach: line\nmap: sleep 1; echo "$1"\n' | submit sleep
    row "$ITEMS lines of 1 s on $slots slots" "$(since "$begin")" ideal $(((ITEMS + slots - 1) / slots)) 1.2
    cat mnt/jobs/sleep/out/part-* | cmp - mnt/lines || fail "the result"
}

# Of the daemon, of the children that it has waited for, and of its fork server.
cpu() {
    for pid in $daemon $(pgrep -P "$daemon"); do cat "/proc/$pid/stat"; done 2>/dev/null |
        awk -v hz="$(getconf CLK_TCK)" '{ n += $14 + $15 + $16 + $17 } END { print n / hz }'
}
add_file() { # NUMBER NAME
    echo new >"mnt/in$1/0/$2"
    wait_for 120 test -e "mnt/jobs/keep$1/out/0/$2.gz" || fail "no update: $(cat "mnt/jobs/keep$1/status")"
}
update_cost() { # NUMBER
    make_files "mnt/in$1" "$1" 100
    printf 'input: /in%s/**\neach: file\nevery: 3s\nmap: gzip <"$1" >"$2.gz"\n' "$1" | submit "keep$1"
    for i in 1 2; do add_file "$1" "warm$i"; done # The result alternates between two directories.
    sleep 1 # Both measurements begin and end between two listings.
    before=$(cpu) begin=$(now)
    for i in $(seq "$UPDATES"); do add_file "$1" "new$i"; done
    sleep 1
    between=$(cpu)
    sleep "$(since "$begin")"
    echo "$before $between $(cpu) $UPDATES" | awk '{ print (2 * $2 - $1 - $3) / $4, ($3 - $2) / $4 }' >"cost$1"
    echo kill >"mnt/jobs/keep$1/ctl"
}

if wanted gzip || wanted sleep; then
    raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" ${groups:+--groups "$groups"} >init.log || fail "init"
    for i in 1 2 3; do echo "job-slots = 2" >>"cluster/n$i.conf"; done
    nodes_start 3
    await_level cluster
    cluster_mount "$T/mnt" || fail "mount"
    ! wanted sleep || bench_sleep
    ! wanted gzip || bench_gzip
    unmount "$T/mnt" || fail "unmount"
    for i in 1 2 3; do node_end $i; done
    rm -rf cluster
fi
if wanted keep; then
    embedded_mount "$T/mnt" || fail "mount"
    await_level store
    daemon=$(pgrep -f -- "raftfsd.*$T/store")
    update_cost "$FEW"
    update_cost "$MANY"
    read -r few few_listing <"cost$FEW"
    read -r many many_listing <"cost$MANY"
    row "CPU for one more file after $MANY" "$many" "after $FEW" "$few" 3
    row "  subtracted for the listing" "$many_listing" "after $FEW" "$few_listing" none
fi
