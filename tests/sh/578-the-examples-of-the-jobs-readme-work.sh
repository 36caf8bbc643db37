#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/spec
# Each specification in /jobs/README runs as it is shown, and gives the result that its title promises.
. "$(dirname "$0")/lib.sh"
need_fuse
embedded_mount "$T/mnt" || fail "mount"
mkdir mnt/books mnt/sales mnt/logs mnt/events mnt/reports
chmod 777 mnt/reports
echo 'to be or not to be' >mnt/books/a.txt
printf '%s\n' time,user,country,city,amount '2026-09-01 10:00,7,DE,Bonn,1.50' '2026-09-01 11:00,8,DE,Bonn,2.25' \
    '2026-09-02 09:00,7,FR,Nice,-3' | gzip >mnt/sales/1.csv.gz
printf 'id,name\n7,"Doe, J"\n' >mnt/users.csv
printf '10.0.0.1 - - [01/Sep/2026:10:00:00 +0000] "GET %s HTTP/1.1" 200 5\n' /a '/b c' /a >mnt/logs/access.log
echo '10.0.0.1 - - [01/Sep/2026:10:00:01 +0000] "-" 408 0' >>mnt/logs/access.log
printf '{"user":{"country":"%s"}}\n' DE FR DE >mnt/events/1.jsonl

# A line that ends with "NAME.job:", and the indented lines below it.
awk '!/^ / || !/:/ { file = "" } file { print substr($0, 5) >file } /\.job:$/ { file = $NF; sub(/:$/, "", file) }' mnt/jobs/README
for job in *.job; do cp "$job" mnt/jobs/ || fail "$(cat mnt/jobs/last-error)"; done

gives() { # NAME LINE...
    name=$1
    shift
    grep -Eq '^(done|kept)' "mnt/jobs/$name/wait" || fail "$name: $(cat "mnt/jobs/$name/error")"
    same "$(cat "mnt/jobs/$name/out"/part-*)" "$(printf '%b\n' "$@")" "the result of $name"
    rm "$name.job"
}
gives wc 'be\t2' 'not\t1' 'or\t1' 'to\t2'
gives sum country,city,sum_amount DE,Bonn,3.75
gives top '/a\t2' '/b\t1'
gives json 'DE\t2' 'FR\t1'
gives join '7,"Doe, J",2026-09-01 10:00,DE,Bonn,1.50' '7,"Doe, J",2026-09-02 09:00,FR,Nice,-3'
gives daily 2026-09-01,2 2026-09-02,1
gives live '200 3' '408 1'
same "$(echo ./*.job)" './*.job' "examples that are not checked here"
echo kill >mnt/jobs/live/ctl
unmount "$T/mnt" || fail "unmount"
