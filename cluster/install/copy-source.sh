#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# copy-source.sh DIR - copies this checkout or unpacked tarball into DIR, with its commit but without its builds.
set -eu
mkdir -p "$1"
copy=$(realpath "$1")
cd "$(dirname "$0")/../.."
if [ -e .git ]; then
    git ls-files -z --cached --others --exclude-standard | xargs -0 cp --parents -a -t "$copy"
    sh cluster/base/commit.sh >"$copy/.commit"
else
    find . -mindepth 1 -maxdepth 1 ! -name 'build*' -exec cp -a -t "$copy" {} +
fi
