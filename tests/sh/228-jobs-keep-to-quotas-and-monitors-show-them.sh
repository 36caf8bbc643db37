#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/quota mr/service
# A job's result is copied to an output under a quota, or the job fails. A node shows the quotas.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/quota.sh"
command -v curl >/dev/null || skip "no curl"
raftfsctl init "$T/cluster" --nodes 1 --port "$(free_port)" >init.log || fail "raftfsctl init"
port=$(free_port)
echo "http 127.0.0.1:$port" >>cluster/n1.conf
nodes_start 1
cluster_mount kv || fail "mount"
mkdir -p kv/ann kv/closed/secret && chmod 755 kv && chmod 700 kv/closed && seq 300000 >kv/numbers || fail "write"
limit kv/ann bytes 5M
limit kv/closed/secret files 0
run() { # NAME MAP
    printf 'input: /numbers\nmap: %s\noutput: /ann/result\noverwrite: yes\ntries: 1\n' "$2" >"kv/jobs/$1.job"
    cat "kv/jobs/$1/wait"
}
exceeds() {
    run "$@" | grep -q "^failed" && grep -q "Disk quota exceeded" "kv/jobs/$1/error" || fail "$1: $(cat "kv/jobs/$1/error")"
}

say "a result and its extra files arrive, and another one replaces it"
for round in 1 2; do
    same "$(run copy$round "mkdir \$MR_OUT/d && echo $round >\$MR_OUT/d/extra && cat" | cut -c 1-4)" "done" "the job"
    diff -r kv/jobs/copy$round/out kv/ann/result || fail "the copy differs"
    same "$(ls -A kv/ann)" result "what is in the directory"
done
becomes_exact kv /ann

say "a result that does not fit leaves the last one"
exceeds large "sed p"
diff -r kv/jobs/copy2/out kv/ann/result || fail "the last result has changed"
same "$(ls -A kv/ann)" result "what is in the directory"
becomes_exact kv /ann

say "the page and the metrics have the quotas, but no private path"
used=$(found_in kv/ann | cut -d ' ' -f 1)
shown() {
    curl -sf "http://127.0.0.1:$port/quotas.json" >quotas.json &&
        jq -e --argjson used "$used" '.quotas | length == 2 and
            any(.directory == "/ann" and .bytes == $used and .bytes_limit == 5242880)' quotas.json
}
wait_for 30 shown || fail "the page has $(cat quotas.json)"
curl -sf "http://127.0.0.1:$port/metrics" >metrics || fail "metrics"
same "$(awk '$1 == "raftfs_quota_used_bytes{directory=\"/ann\"}" { printf "%.0f", $2 }' metrics)" "$used" "the metric"
! grep secret quotas.json metrics || fail "a private path is shown"

say "a quota on /jobs limits what tasks write"
is_clean() { [ -z "$(find kv/jobs -name '.work-*' -o -name '.out-*')" ]; }
wait_for 30 is_clean || fail "the ended jobs keep their working directories" # these would make space later
limit kv/jobs bytes 1
is_counted() { listed kv /jobs | grep -q full; }
wait_for 30 is_counted || fail "/jobs is not counted"
setfattr -n raftfs.quota.bytes -v $(($(listed kv /jobs | cut -d ' ' -f 1) + 100000)) kv/jobs || fail "setfattr"
exceeds task cat
