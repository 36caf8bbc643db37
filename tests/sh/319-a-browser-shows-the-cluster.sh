#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/web
# The status page in a real browser, over TLS with a client certificate: what a person reads there of mounts, jobs, quotas
# and backups, and what stays private.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/browser.sh"
need_own_network
need_fuse
for tool in certutil pk12util openssl curl setfacl; do command -v $tool >/dev/null || skip "no $tool"; done

tmpfs_mount cluster 1g
raftfsctl init "$T/cluster" --nodes 1 --groups 1 --port "$(free_port)" >init.log || fail "raftfsctl init"
port=$(free_port)
printf 'http 0.0.0.0:%s\njob-slots 2\n' "$port" >>cluster/n1.conf
nodes_start 1
await_shards
cluster_mount kv && chmod 755 kv && seq 1000 >kv/numbers || fail "mount"

say "a browser with a certificate of the cluster gets the page"
ctl cert add viewer --read-only >/dev/null || fail "cert add"
mkdir -p .pki/nssdb browser/Default && certutil -N --empty-password -d sql:.pki/nssdb &&
    openssl pkcs12 -export -in cluster/viewer.crt -inkey cluster/viewer.key -passout pass:secret -out viewer.p12 &&
    pk12util -i viewer.p12 -W secret -d sql:.pki/nssdb >/dev/null || fail "import the certificate"
echo '{"profile": {"content_settings": {"exceptions": {"auto_select_certificate": {"*,*": {"setting": {"filters": [{}]}}}}}}}' \
    >browser/Default/Preferences # a person would choose it in a dialog
browser_start
devtools Security.setIgnoreCertificateErrors '{"ignore": true}' # the node's certificate has no host name
browse "https://127.0.0.1:$port/"
shows nodes '^n1 .* left for writes on a disk of '
shows disks 'Space for data'
shows figures 'requests per second'
shows history '^Messages'
shows jobs '^None'
shows findings 'no backup has been made'
ctl snapshot take "<i>monday" >/dev/null || fail "snapshot take"

say "mounts of each kind are listed and counted"
mkdir -m 700 kv/hidden && mkdir kv/hidden/secret && ctl cert add visitor --subtree /hidden/secret >/dev/null || fail "cert add"
long=$(printf 'w%.0s' $(seq 200))
guest_mount visitor && ls visitor && mount_with "$long" -o conf="$T/cluster/viewer.conf" || fail "mount"

say "quotas appear as they were set"
set_limit() { wait_for 20 setfattr -n "raftfs.quota.$2" -v "$3" "kv/$1" || fail "set a quota on $1"; }
reversed=$(printf 'a\342\200\256b')
mkdir kv/large kv/tight kv/home "kv/$reversed" && install -d -o 1001 kv/home/ann || fail "mkdir"
set_limit large bytes 50G
set_limit tight bytes 10M
set_limit home user-bytes 1M
set_limit "$reversed" bytes 2GB
set_limit hidden/secret files 4
truncate -s 9728K kv/tight/file || fail "fill a quota"

say "each state of a job has its name"
submit() { printf '%b' "$2" >"kv/jobs/$1.job"; }
ends_as() { cut -d ' ' -f 1 "kv/jobs/$1/wait" | grep -q "^$2" || fail "$1: $(cat "kv/jobs/$1/wait")"; }
submit broken 'input: /numbers\ntries: 1\nmap: echo "<script>document.title=1</script>" >&2; false\n'
(umask 077 && submit shy 'input: /numbers\ntries: 1\nmap: echo secret >&2; false\n')
submit typo 'secret: /numbers\n' 2>/dev/null
ends_as broken failed
ends_as shy failed
for i in $(seq 14); do submit "fine$i" 'input: /numbers\nmap: @words\n'; done
for i in $(seq 14); do ends_as "fine$i" "done"; done
echo good >kv/feed
submit fresh 'input: /numbers\nmap: cat\nmode: keep\n'
submit stuck 'input: /feed\nmap: grep good || exit 3\nmode: keep\nevery: 1s\ntries: 1\n'
ends_as fresh kept
ends_as stuck kept
echo bad >kv/feed
submit staged 'input: /numbers\nmap: cat\nthen:\nmap: tail -f /dev/null\n'
submit patient 'input: /numbers\nmap: cat\nafter: staged\n'
shows jobs 'staged running stage 2 of 2, 0 of 1 task done, uid 0 started .* ago'
shows jobs 'stuck kept, update failed .*exit status 3'
shows jobs 'patient queued .*fresh kept uid 0 last result'
shows figures ' 1 job running, 1 queued, 2 kept'
shows findings 'incremental jobs: 1 of 2 cannot update'

say "failures stay in sight behind newer jobs, with their reason or its place"
shows jobs-summary '3 failed, 14 done'
shows jobs 'fine14 done 1 of 1 task done, uid 0 ended .* ago, at .* and 2 more$'
shows jobs 'typo failed .* Its spec was refused. The reason is private; its owner finds it in /jobs/typo/error'
grep -q secret kv/jobs/typo/error || fail "the reason is not where the page says"
shows jobs 'shy failed .* /jobs/shy/error'

say "what a user wrote is text"
shows jobs 'broken failed .*<script>document.title=1</script>'
shows snapshots '<i>monday manual'
shows quotas '/a<U\+202E>b 0 % 0 B of 2 GB'

say "the mounts and the quotas"
shows figures ' 3 mounts'
shows mounts "/kv .*/visitor guest of n1"
shows mounts "www read-only"
shows quotas '/large 0 % 0 B of 50 GiB'
shows quotas '/tight 95 % 9.5 MiB of 10 MiB'
shows findings '1 quota is nearly full: /tight'
shows quotas 'private directory #[0-9]+ 25 % .* run as root in a mount: find '
same "$(cd kv && eval "$(text_of quotas | grep -o 'find \. .*-quit')")" ./hidden/secret "what the advice finds"

say "a user who has reached the limit for each user is said at the top, and in the metrics"
setpriv --reuid 1001 --regid 1001 --clear-groups truncate -s 1M kv/home/ann/file || fail "fill a home"
shows findings '1 quota is full: /home \(for a user\)'
shows quotas '^/home full .*Limit for each user; the largest has 1 MiB of 1 MiB 1 user has reached it'
get() { curl -sfk --cert cluster/viewer.crt --key cluster/viewer.key "https://127.0.0.1:$port/$1"; }
same "$(get metrics | grep -cE '^raftfs_quota_user_(max|limit)_bytes\{directory="/home"\} 1048576$')" 2 "metrics of that limit"
shows health 'needs attention'

say "no document has a private name"
for document in page.json jobs.json mounts.json quotas.json metrics; do
    get $document >got || fail "get $document"
    ! grep secret got || fail "$document has a private name"
done

say "nothing is wider than a telephone"
devtools Emulation.setDeviceMetricsOverride '{"width": 1200, "height": 800, "deviceScaleFactor": 1, "mobile": false}'
picture wide
devtools Emulation.setDeviceMetricsOverride '{"width": 360, "height": 800, "deviceScaleFactor": 1, "mobile": false}'
picture narrow
same "$(page '[document.documentElement, ...document.querySelectorAll(".card:not(.wide)")].filter(e => e.scrollWidth > e.clientWidth).length')" \
    0 "elements that overflow"

say "a selection outlasts changes around it"
page '{ const text = [...document.querySelectorAll("#findings span")].find(e => e.innerText.includes("grep")).firstChild; '\
'getSelection().setBaseAndExtent(text, text.data.indexOf("grep"), text, text.length); }' >/dev/null
finding=$(text_of findings | grep -o 'was current [0-9]* [a-z]*')
age_has_changed() { ! text_matches findings "$finding"; }
rm kv/home/ann/file && echo >not-a-directory
! ctl backup "$T/not-a-directory/backup" 2>/dev/null || fail "a backup into a file"
wait_for 90 age_has_changed || fail "the finding stays: $(text_of findings)"
same "$(page 'String(getSelection())')" 'grep ^error /jobs/*/status' "the selection"

say "a backup that has failed is no good news"
shows findings 'the last backup failed'
same "$(page '[...document.querySelectorAll("#findings li")].find(e => e.innerText.includes("backup")).className')" degraded "its look"

say "an ACL on /jobs makes names and errors private"
setfacl -m u:1002:- kv/jobs || fail "setfacl"
shows jobs '^.private name. running'
lacks jobs 'broken|exit status'

say "a disk that takes no writes is full, although the node's reserve is free"
fallocate -l $(($(df -m --output=avail cluster | tail -n 1) - 90))M cluster/padding || fail "fallocate"
shows findings 'n1: its disk (is full|has only 0 MiB left)' # as much as the jobs have just freed may be written again
shows figures ' [0-9.]+ k?B left for writes'
shows nodes 'its disk of 1.1 GB is full| k?B left for writes'
rm cluster/padding
shows nodes ' MB left for writes'

say "a certificate that is revoked meanwhile is named as the cause"
ctl cert revoke viewer >/dev/null 2>&1 || fail "cert revoke"
shows age 'this certificate was revoked'
