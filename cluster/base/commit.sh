#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# commit.sh - prints the commit of this tree for --version, such as 8a6a4542, or 8a6a4542-dirty if files differ from it.
#
# A tree without git has it in .commit, which `git archive` and install/copy-source.sh fill in. Git is not asked then,
# because the tree may be inside another repository.
cd "$(dirname "$0")/../.." || exit 1
if [ -e .git ] && commit=$(git rev-parse --verify -q HEAD 2>/dev/null); then
    # Without the option, `sudo meson install` would leave an index that belongs to root.
    [ -z "$(git --no-optional-locks status --porcelain --untracked-files=no)" ] || commit=$commit-dirty
else
    commit=$(grep -sEx '[0-9a-f]+(-dirty)?' .commit) || commit='unknown commit'
fi
echo "$commit" | sed -E 's/^([0-9a-f]{8})[0-9a-f]*/\1/'
