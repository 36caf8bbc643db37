#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: cluster/base
# Each program prints the version of meson.build, its commit and its feature levels, and the table of versions in
# raftfs-upgrade(7) has them. The commit is known in a checkout and in a tarball. package.sh checks the Debian package.
. "$(dirname "$0")/lib.sh"
need_git
PATH=$bin/mr/local:$bin/mr:$PATH
number=$(sed -n "s/^  version: '\(.*\)',/\1/p" "$top/meson.build")
level() { sed -n "s/^#define LEVEL_$1 [A-Z_]*//p" "$top/cluster/base/level.h"; }

say "all programs print the same"
version=$(raftfsd --version | cut -d ' ' -f 2-)
echo "$version" | grep -Eqx "$number \(([0-9a-f]{8}(-dirty)?|unknown commit), feature levels $(level OLDEST)-$(level NEWEST)\)" ||
    fail "raftfsd prints $version"
for program in raftfsd raftfsctl raftfs-run raftfs-task; do
    same "$($program --version)" "$program $version" "$program --version"
done
same "$(raftfsctl version)" "raftfsctl $version" "raftfsctl version"
same "$(raftfs --version | sed 's/ (libfuse [0-9.a-z-]*)$//')" "raftfs $version" "raftfs --version"

say "the manual's table has this version with its level"
grep -q "^\.It $number Ta $(level NEWEST) Ta " "$top/man/raftfs-upgrade.7" || fail "no row in VERSIONS of raftfs-upgrade(7)"

commit_of() { sh "$1/cluster/base/commit.sh"; }
say "a checkout names its commit, and says if files differ from it"
mkdir -p checkout/cluster/base checkout/tarball
cp "$top/cluster/base/commit.sh" checkout/cluster/base && cp "$top/.gitattributes" checkout || fail "cp"
# shellcheck disable=SC2016 # this tree may be a tarball, whose own file is filled in
echo '$Format:%H$' >checkout/.commit
same "$(commit_of checkout)" "unknown commit" "a copy of the files"
in_checkout() { git -C checkout -c user.name=test -c user.email=test@example.org "$@" || fail "git $*"; }
in_checkout init -q
in_checkout add .
in_checkout commit -qm first
first=$(in_checkout rev-parse HEAD | cut -c 1-8)
same "$(commit_of checkout)" "$first" "a checkout"
in_checkout archive HEAD | tar -x -C checkout/tarball || fail "tar"
echo >>checkout/.gitattributes
same "$(commit_of checkout)" "$first-dirty" "a changed checkout"

say "a tarball names its own commit, also inside another repository"
in_checkout commit -qam second
same "$(commit_of checkout/tarball)" "$first" "a tarball"
