#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/writeback
# A write-back mount is killed at random moments under PostgreSQL, which commits, creates and drops tables and makes
# checkpoints. The server recovers with each commit that it acknowledged, and its checksums and indexes are right.
# PostgreSQL is the installed one, or that which run.sh has unpacked.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
programs=$(find /usr/lib/postgresql/*/bin/postgres 2>/dev/null | sort -V | tail -n 1)
if [ -z "$programs" ] && cp -r "$bin/../postgresql/usr" . 2>/dev/null; then # the server's user may not reach the build
    programs=$(find "$T"/usr/lib/postgresql/*/bin/postgres)
fi
[ -n "$programs" ] || skip "no PostgreSQL"
PATH=${programs%/*}:$PATH
mkdir home
as_owner='' options=''
if [ "$(id -u)" = 0 ]; then # the server refuses to run as root
    as_owner="setpriv --reuid 65534 --regid 65534 --clear-groups" options=-oallow_other
    chown 65534 home
fi
groups=2
cluster_start 1

sql() { psql -XqAt -v ON_ERROR_STOP=1 -h "$T/home" -U test postgres "$@"; }
start_server() {
    $as_owner postgres -D "$T/a/pg" -k "$T/home" -c listen_addresses= -c restart_after_crash=off \
        -c dynamic_shared_memory_type=mmap -c shared_buffers=1MB >>postgres.log 2>&1 &
    postmaster=$!
    wait_for 120 sql -c '' || fail "PostgreSQL does not start"
}
transactions() { # FIRST: each prints its number once it is committed
    awk -v n="$1" 'BEGIN { for (;; n++) {
        printf "begin; insert into t values(%d, repeat(md5(random()::text), 50));\n", n
        printf "create table t%d as select %d as n; drop table if exists t%d; commit; select %d;\n", n + 3, n, n, n
        if (n % 20 == 0) print "checkpoint;"
    } }'
}

$as_owner initdb -D home/pg -U test -A trust --no-sync --no-locale --data-checksums --wal-segsize=1 >initdb.log 2>&1 ||
    fail "initdb"
# shellcheck disable=SC2086
writeback_mount a $options && cp -a home/pg a/pg && sync a || fail "copy the database"
has_logged a
start_server
sql -c 'create table t(n int primary key, padding text)' || fail "create table"
stored=0
for round in $(seq "$(by_tier 1 15)"); do
    : >acknowledged
    transactions $((stored + 1)) | sql >acknowledged 2>client.log &
    client=$!
    wait_for 60 [ -s acknowledged ] || fail "no commit"
    kill -0 $client || fail "a transaction has failed"
    kill_at_random "$round" 2
    wait $client
    kill -QUIT "$postmaster" 2>/dev/null
    wait "$postmaster"
    forget_mount a
    # shellcheck disable=SC2086
    writeback_mount a $options || fail "mount again"
    start_server
    last=$(tail -n 1 acknowledged) stored=$(sql -c 'select max(n) from t')
    say "round $round: $last commits acknowledged, $stored stored"
    [ "$stored" -ge "$last" ] || fail "commits are lost"
    same "$(sql -c 'select count(*) from t' -c "select n from t$((stored + 3))" | uniq)" "$stored" "the rows and the last table"
done
if [ "$(by_tier short long)" = long ]; then
    pg_amcheck -h "$T/home" -U test --install-missing --heapallindexed postgres || fail "pg_amcheck"
fi
kill -INT "$postmaster" && wait "$postmaster" || fail "PostgreSQL does not shut down"
[ "$(by_tier short long)" = short ] || $as_owner pg_checksums --check a/pg >checksums.log || fail "pg_checksums"
unmount "$T/a" || fail "unmount"
