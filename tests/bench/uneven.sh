#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# uneven.sh - what one slow disk or link costs, beside the death of its node. Asserts nothing. Needs root.
#
#   sh tests/bench/uneven.sh                                      40 seconds for each row and run
#   ONLY='dead|sound|leader.link' RUNS=1 SYSTEMS='raftfs@/src/old/build/gcc raftfs' sh tests/bench/uneven.sh
#
#   variable   default   meaning
#   ONLY       all       a regular expression that chooses rows; uneven_row.sh describes them
#   SYSTEMS    raftfs    raftfs@DIR is another build directory
#   RUNS       3         each on a new cluster; the rows and systems take turns
#   NODES      3         up to 9
#   MBIT       200       the rate of sound links, so that they are the limit and not the processors; 0: none
#   WRITE_S    20        the duration of the write
#   LOGS                 an absolute path; each measurement leaves its logs and findings in a directory there
#   FORMAT     text      of the table; or mdoc
#
#   column     meaning; numbers are medians
#   write      MiB/s stored by one writer from the moment of the fault, so it includes the time to notice that
#   read       MiB/s afterwards, through a new mount
#   saves      small files created and synced in a second, after the read
#   ratio      to the lower of the rows `dead` and `sound`, as far as they were chosen
#   longest    seconds of the longest save during the write, through another mount
#   leaders    changes of leader since the fault
#   verdicts   how often a node has logged that its disk or link is slow
#   named      the runs in which `health` has named n1 and its faulty part
#   health     its findings in any run, at the end of the write; in the rows `*.reads`, after the read
. "$(dirname "$0")/../lib/bench.sh"
need_fuse
export NODES="${NODES:-3}" MBIT="${MBIT:-200}" WRITE_S="${WRITE_S:-20}"
: "${SYSTEMS:=raftfs}" "${RUNS:=3}"

all_rows() {
    printf '%s\n' dead sound
    for role in leader follower; do printf "$role.%s\n" sync disk reads link loss; done
    printf '%s\n' follower.sync+death all.jitter all.syncs all.disks all.links
}
rows=$(all_rows | grep -E "${ONLY:-.}") || fail "ONLY matches none of: $(all_rows | xargs)"

measure() {
    logs=${LOGS:+$LOGS/$(echo "$system" | tr / _)/$row.$run}
    if TMPDIR=$T/memory RAFTFS_BIN=$bin sh "$top/tests/bench/uneven_row.sh" "$system" "$row" "$logs" >measured; then
        sed "s|^|$system $row |" measured >>results
        while read -r column value; do
            case $column in
            write | read | saves) sample "$row, $column" "$value" more ;;
            longest | mean) sample "$row, $column save" "$value" ;;
            esac
        done <measured
        echo "run $run, $system, $row: $(xargs <measured)" >&2
    else
        [ $? = 77 ] || status=1
        echo "run $run, $system, $row: $(cat measured)" >&2
    fi
}

values() { awk -v key="$system $1 $2" '$1 " " $2 " " $3 == key { print $4 }' results; } # ROW COLUMN
ratio() {                                                                               # ROW COLUMN
    yardstick=$(for other in dead sound; do values $other "$2" | median; done | sort -g | head -n 1)
    case $yardstick in '' | 0.00) echo - ;; *) quotient "$(values "$1" "$2" | median)" "$yardstick" ;; esac
}
table() {
    echo row write ratio read ratio saves ratio longest leaders verdicts named health | tr ' ' '\t'
    for row in $rows; do
        printf %s "$row"
        values "$row" write | grep -q . || { printf '\t%s' - - - - - - - - - - - && echo && continue; }
        for column in write read saves; do printf '\t%s' "$(values "$row" $column | median)" "$(ratio "$row" $column)"; done
        for column in longest leaders verdicts; do printf '\t%s' "$(values "$row" $column | median)"; done
        printf '\t%s' "$(values "$row" named | awk '{ n += $1 } END { print NR ? n "/" NR : "-" }')"
        printf '\t%s\n' "$(values "$row" health | sort -u | xargs | grep . || echo -)"
    done
}

tmpfs_mount memory 50% # so that sound disks are equal, and never the limit
: >results
status=0
for run in $(seq "$RUNS"); do
    for row in $rows; do
        for system in $SYSTEMS; do measure; done
    done
done
for system in $SYSTEMS; do
    printf '\n%s, %s nodes, %s Mbit/s; median of %s\n\n' "$system" "$NODES" "$MBIT" "$RUNS"
    table | awk -v format="${FORMAT:-text}" -f "$top/tests/bench/fs_table.awk"
done
exit $status
