#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# release.sh BUILD [COMMIT] - builds the programs of a release out of git in BUILD/released/COMMIT, unless they are there.
# That takes a minute. Without COMMIT it builds those of --list, the newest first.
# release.sh BUILD COMMIT --optimised - compiles them as for users, in BUILD/released/COMMIT--optimised, for benchmarks.
# release.sh --list [LEVEL] - prints the releases that the tier tests, from LEVEL on: all of data/releases with
# RAFTFS_TIER=long, else only the last.
set -u
. "$(dirname "$0")/prepare.sh"
top=$(cd "$(dirname "$0")/../.." && pwd)
if [ "$1" = --list ]; then
    exec awk -v tier="${RAFTFS_TIER:-}" -v least="${2:-1}" '
        !/^#/ { commit[++n] = $1; level[n] = $2 }
        END { for (i = 1; i <= n; i++) if (level[i] >= least && (tier == "long" || i == n)) print commit[i] }
    ' "$top/tests/data/releases"
elif [ $# = 1 ]; then
    sh "$0" --list | tac | xargs -n 1 sh "$0" "$1"
    exit
fi
release=$2 dir=$1/released/$2${3:-} optimization=0
[ "${3:-}" != --optimised ] || optimization=2
mkdir -p "$dir.source" || exit 1
exec 8>"$dir.lock"
flock 8
[ ! -e "$dir/built" ] || exit 0
rm -rf "$dir"
git -C "$top" archive "$release" | tar -x -C "$dir.source" || exit 1
# 1709617a cannot mount with libfuse 3.15 or later, which has no option "atime".
[ "$release" != 1709617a ] || sed -i 's/"noatime", "atime"/"noatime", "noatime"/' "$dir.source/fs/fuse/options.c"
top=$dir.source targets='raftfsd fs/fuse/raftfs cluster/ctl/raftfsctl mr/raftfs-task'
# Debian's compilers, as when it was released: from GCC 15 on, {0} clears less than these sources expect.
CC="$(command -v ccache) /usr/bin/cc" CXX="$(command -v ccache) /usr/bin/c++"
export CC CXX
set_up_and_build -Doptimization=$optimization -Ddebug=false -Dwarning_level=0 -Dauto_features=disabled -Db_staticpic=false \
    -Dc_args="$(glib_first)" && touch "$dir/built"
