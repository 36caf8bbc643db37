#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# stage.sh DIR SHA256 [--replace] - unpacks the archive on standard input into DIR/tree, and has it check this machine.
# On failure it prints why, and removes DIR.
dir=$1 sha256=$2
shift 2
exec 2>&1
umask 022

die() {
    printf '%s\n' "$*"
    exit 1
}

# On a full disk tar complains of every file, so only the first line counts.
must() { # COMMAND...
    errors=$("$@" 2>&1) && return
    reason=$(printf '%s\n' "$errors" | head -n 1)
    case $errors in
    *'No space left'* | *'Wrote only'* | *'quota exceeded'*) reason='No space left on device; free 150 MB there' ;;
    esac
    die "cannot unpack the archive in ${dir%/*}: $reason"
}

receive() { cat >"$dir/archive"; }

missing=
for tool in tar gzip sed grep flock sha256sum; do
    command -v $tool >/dev/null || missing="$missing $tool"
done
[ -z "$missing" ] || die "install these programs there first:$missing"

# Interrupted commands leave these. An installer that still reads one holds its lock.
for old in "${dir%.*}".*; do
    [ ! -e "$old" ] || flock -w 300 "$old" rm -rf "$old" || die "another installation still uses $old"
done

trap 'rm -rf "$dir"' EXIT
trap 'exit 1' HUP INT PIPE TERM
must mkdir -m 700 "$dir"
must receive
[ "$(sha256sum <"$dir/archive")" = "$sha256  -" ] || die "the archive was damaged on its way: its SHA-256 differs"
must mkdir "$dir/tree"
must tar -xzf "$dir/archive" -C "$dir/tree" --strip-components 1 --no-same-owner
rm "$dir/archive"
"$dir/tree/install" --check "$@" >/dev/null || exit 1
echo || exit 1 # fails if the caller has gone
trap - EXIT
