# SPDX-License-Identifier: Apache-2.0
# frozen.sh - the stores and backups that the releases have written (data/stores/README.md). Sourced after sh/lib.sh.

# shellcheck shell=sh
# shellcheck disable=SC2154 # of sh/lib.sh

# The files in expected/ have this form, so it must not change.
describe_tree() ( # DIR
    cd "$1" || exit
    find . -type d -printf '%p d %m %U:%G %T@\n' -o -printf '%p %y %m %U:%G %T@ %s %n %l\n' | LC_ALL=C sort
    find . -type f | LC_ALL=C sort | xargs -d '\n' sha256sum
    find . | LC_ALL=C sort | xargs -d '\n' getfattr -h -d -e hex -m '^user\.|^system\.posix_acl' |
        awk '/^# file: / { file = substr($0, 9); next } NF { print file, $0 }' | LC_ALL=C sort
)

# Prints what the data directories of a release of $its_level should have, but those in DIR lack.
missing_features() ( # DIR
    for node in n1 n2 n3; do
        find "$1/$node/groups" -name '*.blob' | grep -q . || echo "blobs on $node"
        [ "$its_level" -lt 7 ] || find "$1/$node/groups" -name '*.pages' -size +0 | grep -q . || echo "pages on $node"
        raftfsctl dump state "$1/$node" >"$node.state" && raftfsctl dump wal "$1/$node" >"$node.wal" || echo "a dump of $node"
    done
    ls -d "$1"/n?/mr/jobs/running.1/m-* >/dev/null 2>&1 || echo "the output of a running job"
    [ "$its_level" -lt 5 ] || ls -d "$1"/n?/mr/jobs/incremental.1/m-* >/dev/null 2>&1 || echo "the output of an incremental job"
    LC_ALL=C awk -v level="$its_level" '
        function need(is_there, what) { if (!is_there) print what }
        # What both n1 and n2 have logged is committed. It is unfinished if neither has logged its end.
        function unfinished(kind,    key, part) {
            for (key in begun) {
                split(key, part, SUBSEP)
                if (part[1] == kind && begun[key] == 2 && !(key in ended)) return 1
            }
        }
        FNR == 1 { node = substr(FILENAME, 2, 1) }
        /^group [0-9]+ of / { group = "gid=" $2 }
        /^applied / { applied[node, group] = substr($2, 7) + 0 }
        $1 != "entry" { next }
        { last[node, $2] = substr($3, 7) + 0 }
        last[node, $2] <= applied[node, $2] { next }
        { unapplied[node, $2]++ }
        node == 3 { next }
        $8 == "prepare" { begun["txn", $2, $9, $10, $11]++ }
        $8 == "outcome" { ended["txn", $2, $9, $10, $11] }
        $9 == "shard_move" && $8 == "begin" { begun["move", $10, $11]++ }
        $9 == "shard_move" && $8 == "delete" { ended["move", $10, $11] }
        /writes=.* op=12 / { clone = 1 }
        /writes=.* op=9 / { delegation = 1 }
        $8 == "snapshot_change" { snapshot = 1 }
        $8 ~ /^side=/ && !/absent$/ { side_file = 1 }
        END {
            for (gid = 0; gid <= 3; gid++) {
                for (node = 1; node <= 3; node++) entries[node] += last[node, "gid=" gid]
                need(unapplied[1, "gid=" gid] && unapplied[2, "gid=" gid], "unapplied entries of group " gid)
            }
            need(entries[1] != entries[2] && entries[3] < entries[1] && entries[3] < entries[2], "three different points")
            need(unfinished("txn"), "a prepared transaction")
            need(unfinished("move"), "a shard move")
            need(level < 6 || clone, "an unapplied clone")
            need(level < 6 || delegation, "an unapplied write delegation")
            need(level < 6 || snapshot, "an unapplied snapshot")
            need(level < 7 || side_file, "an unapplied entry with a side file")
        }' n1.state n2.state n3.state n1.wal n2.wal n3.wal
)

frozen_releases() { awk -v least="${1:-1}" '!/^#/ && $2 >= least { print $1 }' "$top/tests/data/releases"; } # [LEVEL]
level_of() { sed -n "s/^$1 //p" "$top/tests/data/releases"; }

# Certificates expire, so the archives have none.
make_certificates() ( # DIR
    cd "$1" && openssl genpkey -algorithm ec -pkeyopt ec_paramgen_curve:P-256 -out ca.key || exit
    subject=/O=raftfs-$(sed -n 's/^cluster //p' admin.conf)
    openssl req -config /dev/null -x509 -key ca.key -days 3650 -subj "$subject/CN=CA" -out ca.crt \
        -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign || exit
    for owner in node/n1 node/n2 node/n3 admin/admin client/client; do
        name=${owner#*/}
        openssl req -config /dev/null -x509 -CA ca.crt -CAkey ca.key -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc \
            -keyout "$name.key" -days 3650 -subj "$subject/OU=${owner%/*}/CN=$name" -out "$name.crt" \
            -addext extendedKeyUsage=serverAuth,clientAuth || exit
    done
)

# Unpacks a release's cluster into $T/cluster, and sets $release and $its_level.
unpack_stores() { # COMMIT
    release=$1 its_level=$(level_of "$1")
    rm -rf cluster && mkdir cluster || fail "mkdir"
    for part in common n1 n2 n3; do tar -xf "$top/tests/data/stores/$1/$part.tar.xz" -C cluster || fail "unpack $part of $1"; done
    sed -i "s|@DIR@|$T/cluster|" cluster/*.conf || fail "the configurations"
}
certify_nodes() { make_certificates cluster 2>openssl.txt || fail "certificates: $(cat openssl.txt)"; }
# Makes it ready to start. Its nodes have fixed ports, and its jobs belong to root.
thaw() { # COMMIT
    need_own_network
    unpack_stores "$1"
    certify_nodes
}

# Runs this test once for each line of standard input, with its words as arguments, and ends it. The runs mostly wait, so
# AT_ONCE overlap, each in a network of its own.
run_each() { # AT_ONCE
    need_own_network
    need_fuse
    # shellcheck disable=SC2016 # for the inner shell
    RAFTFS_NETWORK='' xargs -L 1 -P "$1" sh -c 'said=$(sh "$0" "$@" 2>&1); result=$?
        echo "-- $*" && [ $result = 0 ] || echo "$said"
        [ $result != 77 ] || touch skipped; [ $result = 0 ] || [ $result = 77 ]' "$top/tests/sh/${0##*/}" || fail "see above"
    [ ! -e skipped ] || skip "see above"
}
# All lines of standard input in the long form, else one that the seed chooses.
all_or_one() { awk -v all="$(by_tier 0 1)" -v seed="$RAFTFS_SEED" '{ line[NR] = $0 } all; END { if (!all) print line[seed % NR + 1] }'; }

is_migrated() { ctl --timeout 2 status --json | jq -e '.level >= 10'; }
await_migration() { wait_for 90 is_migrated || fail "the level does not rise: $(ctl status 2>&1)"; }
matches() { # DIR NAME-IN-EXPECTED
    describe_tree "$1" 2>&1 | diff "${expected:-cluster/expected}/$2" - || fail "$1 of $release is not as in expected/$2"
}

# What all three nodes had.
has_early_files() { # MOUNT
    matches "$1/early" early
    (cd "$1" && sha256sum --quiet -c "$T/cluster/expected/bulk") || fail "the large file"
    same "$(cat "$1"/jobs/ended/out/part-*)" 600 "the result of the ended job"
    [ "$its_level" -lt 6 ] || matches "$1/.snap/first/early" first
    [ "$its_level" -lt 6 ] || same "$(getfattr --only-values -n raftfs.quota.bytes "$1/early/limited")" 1048576 "the quota"
}
has_late_files() { # MOUNT
    matches "$1/late" late
    [ "$its_level" -lt 6 ] || matches "$1/.snap/second/late" second
    same "$(cd "$1" && xargs cat <"$T/cluster/expected/moved")" "$(cut -d / -f 2 cluster/expected/moved)" "the renamed files"
}
has_all_data() { # MOUNT
    has_early_files "$1"
    has_late_files "$1"
    same "$(ctl get 9:value | head -c -1 | sha256sum)" "$(cat cluster/expected/value)" "the key"
    same "$(cat "$1/dead/file")" synced "the file of the dead mount"
    for k in 1 2 3; do same "$(cat "$1"/p[io]ng$k/*)" token "the file that was being renamed"; done
    for k in 1 2; do same "$(find "$1/from$k" "$1/to$k" -type f -printf '%f\n' | sort | uniq -d)" '' "files in both directories"; done
    [ "$its_level" -lt 8 ] || ctl set | grep -q '^removed-keep 7d' || fail "the setting: $(ctl set)"
}

job_rows() { LC_ALL=C sort "$1"/out/part-* | paste -sd ' '; } # JOB-DIR
job_has_rows() { [ "$(job_rows "$1")" = "$2" ]; }
job_gives_rows() { wait_for 120 job_has_rows "$@" || fail "$1 of $release gives '$(job_rows "$1")', not '$2': $(cat "$1/status")"; }
# A blank line is a row in a table of one column, and in the output of a command. Outputs of earlier dialects count otherwise.
jobs_end_right() { # MOUNT
    job_gives_rows "$1/jobs/running" 600
    [ "$its_level" -ge 5 ] || return 0
    job_gives_rows "$1/jobs/running-csv" '"b,c",3 ,6 a,3'
    printf 'a\n\n' >"$1/new" && mv "$1/new" "$1/tables/narrow4" || fail "a new table"
    job_gives_rows "$1/jobs/incremental" '"b,c",3 ,4 a,4'
}

replicas_agree() {
    await_shards
    wait_for 90 ctl check || fail "check: $(ctl check 2>&1)"
}

# --- for tests that run a release itself, after need_release -------------------------------------

old_level() { ctl --timeout 2 status --json | jq -e "(.level // 1) == $its_level"; }
start_old_cluster() {
    PATH=$released
    cluster_start 3
    await_shards
    wait_for 60 old_level || fail "$1 does not reach its level"
}
start_as() { # PATH NODE...
    PATH=$1
    shift
    for node; do node_start "$node"; done
}
# Those below level 10; in the short form only the newest.
older_releases() { awk '!/^#/ && $2 < 10 { print $1 }' "$top/tests/data/releases" | tail -n "$(by_tier 1 +1)"; }
