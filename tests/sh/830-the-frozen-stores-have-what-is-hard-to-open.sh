#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/store
# `raftfsctl dump` reads the stores of each release, and finds blobs, unapplied entries, a prepared transaction and a move.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/frozen.sh"

for release in $(frozen_releases); do
    say "$release"
    unpack_stores "$release"
    same "$(missing_features cluster)" '' "what $release lacks"
done
