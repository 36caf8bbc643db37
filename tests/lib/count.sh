#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# count.sh DIR - in a new Debian: an ordinary user counts words in the mount DIR, as tr, sort and uniq do. A command
# does not see the node's /tmp.
set -eux
cd "$1"
mkdir text
cp /usr/share/common-licenses/* text
printf 'input: /text/*\nmap: @words\nreduce: @count\n' >/tmp/wc.job
chmod 644 /tmp/wc.job
setpriv --reuid 1234 --regid 1234 --clear-groups cp /tmp/wc.job jobs/
cat jobs/wc/wait
cat jobs/wc/out/part-* | LC_ALL=C sort >/tmp/ours
cat text/* | tr -cs A-Za-z '\n' | sed '/^$/d' | LC_ALL=C sort | uniq -c | awk '{ print $2 "\t" $1 }' | LC_ALL=C sort >/tmp/theirs
cmp /tmp/ours /tmp/theirs
# With the whole path the task would fail, for having gone on without a hidden file.
printf 'input: /text/*\nmap: cd /tmp && [ ! -e wc.job ] && cat >/tmp/own\ntries: 1\n' >jobs/confined.job
grep ^done jobs/confined/wait
