#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/spec mr/service
# Jobs that a release has accepted end with its result after an upgrade, and an incremental job keeps its column order.
# A private store is stopped for that, so the long form takes the stored jobs of each release that has tables.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
submit() { # NAME LINE...
    name=$1
    shift
    printf '%s\n' "$@" >"$name.job"
    cp "$name.job" mnt/jobs/ || fail "$name: $(cat mnt/jobs/last-error)"
}
# A new store of a release refuses a key until it has reached the feature level of that key.
await_key() { # LINE
    echo a >mnt/probe && printf '%s\n' 'input: /probe' 'map: true' 'mode: check' "$1" >probe.job &&
        wait_for 120 cp probe.job mnt/jobs/ || fail "$1: $(cat mnt/jobs/last-error)"
}
shows() { [ "$(sort "mnt/jobs/$1"/out/part-* | tr '\t\n' '= ')" = "$2" ]; } # NAME ROWS
gives() {
    wait_for 120 shows "$@" || fail "$1 of $release: $(cat "mnt/jobs/$1/error" "mnt/jobs/$1"/out/part-*)"
    grep -q '^map' "mnt/jobs/$1/plan" || fail "the plan of $1"
}
has_ended() { ! mount_pid "$T/mnt"; }
stop() {
    unmount "$T/mnt" && wait_for 120 has_ended || fail "unmount"
}
csv=$(printf 'format: csv\nheader: yes')

# The item b fails until the upgrade. Each item has a task of its own.
begin_items() {
    await_key 'each: line'
    printf 'a\nb\n' >mnt/items
    set -- 'input: /items' 'each: line' 'skip-bad: 1' "map: if [ -e $T/$release.go ]; then echo new-\$1; else [ \$1 = a ] && echo a; fi"
    submit ended "$@" && gives ended 'a '
    submit items "$@" 'mode: keep' && gives items 'a '
    [ "$its_level" -ge 9 ] || wait_for 120 test ! -e mnt/jobs/ended/.work-1 || fail "the job is not cleaned up"
}
resume_items() {
    wait_for 120 sh -c 'echo resume >mnt/jobs/items/ctl' || fail "$(cat mnt/jobs/last-error)"
    gives items 'a new-b '
    if [ "$its_level" -ge 9 ]; then
        wait_for 120 sh -c 'echo resume >mnt/jobs/ended/ctl' || fail "$(cat mnt/jobs/last-error)"
        gives ended 'a new-b '
    else
        ! echo resume 2>/dev/null >mnt/jobs/ended/ctl && grep -q 'earlier release' mnt/jobs/last-error || fail "a job without saved work"
    fi
}

# The file a is finished, and b fails one batch and hangs in the other.
begin_files() {
    mkdir mnt/files && echo a >mnt/files/a && echo b >mnt/files/b || fail "the files"
    set -- 'input: /files' 'each: file' 'mode: local'
    submit failed "$@" "map: tee \$2 <\$1; grep -q a \$1 || [ -e $T/$release.go ]"
    submit killed "$@" "map: tee \$2 <\$1; grep -q a \$1 || [ -e $T/$release.go ] || sleep 999"
    grep -q ^failed mnt/jobs/failed/wait && wait_for 120 grep -q '^maps *2 done 1' mnt/jobs/killed/status &&
        echo kill >mnt/jobs/killed/ctl && rm mnt/files/a || fail "the batches of files"
}
resume_files() {
    await_level "$release"
    for batch in failed killed; do
        wait_for 120 sh -c "echo resume tries: 9 >mnt/jobs/$batch/ctl" || fail "$(cat mnt/jobs/last-error)"
        gives $batch 'a b '
        same "$(cat mnt/jobs/$batch/out/a)" a "the result of the deleted file"
    done
}

for release in $(releases_from 6); do
    say "from $release"
    need_release $release
    PATH=$released
    mount_with "$T/mnt" -o data="$T/$release" || fail "mount"
    PATH=$present
    await_key 'header: yes'
    mkdir mnt/in || fail "mkdir"
    printf 'id,price\n1,10\n' >mnt/in/b
    printf 'Rome;>5\nRome;>5\nOslo;1\n' >mnt/lines
    submit kept 'input: /in' "$csv" 'split: file' 'every: 1s' 'map: cut -d, -f1'
    gives kept '1 '
    held="map: until [ -e $T/$release.go ]; do sleep 0.2; done;"
    submit header 'input: /in/b' "$csv" "$held echo \$MR_HEADER; cat" then: "$csv" 'map: cut -d, -f2'
    [ "$its_level" = 7 ] || # 0.4.0 refused it
        submit lines 'input: /lines' "$held cat" then: 'sep: ;' 'where: 2=>5' 'map: @select 1 2' then: 'reduce: @top 1'
    [ "$its_level" -lt 8 ] || begin_items
    [ "$its_level" -lt 9 ] || begin_files
    wait_for 120 grep -q '^state *running' mnt/jobs/header/status || fail "the job does not start"
    stop

    touch $release.go
    mount_with "$T/mnt" -o data="$T/$release" || fail "mount after the upgrade"
    gives header '10 '
    [ "$its_level" = 7 ] || gives lines 'Rome;>5=2 '
    printf 'price,id\n20,2\n' >mnt/new && mv mnt/new mnt/in/a || fail "a new file"
    gives kept '1 2 '
    [ "$its_level" -lt 8 ] || resume_items
    [ "$its_level" -lt 9 ] || resume_files
    stop
done
