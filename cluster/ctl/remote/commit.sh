#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# commit.sh DIR BUILD [--replace] - installs what stage.sh has left in DIR, and removes DIR. On failure it prints why,
# and otherwise which edited files were set aside.
dir=$1 build=$2
shift 2
exec 2>&1
trap '' HUP PIPE # It finishes without the connection.
trap 'rm -rf "$dir"' EXIT

if [ -d "$dir" ]; then
    if output=$(flock "$dir" "$dir/tree/install" "$@" 2>&1); then
        printf '%s\n' "$output" | grep -F ' is kept as '
        exit 0
    fi
    printf '%s\n' "$output"
else
    # One machine may be listed under two names.
    [ "$(raftfs-install --status 2>/dev/null)" != "archive $build" ] || exit 0
    echo "another command has removed $dir"
fi
exit 1
