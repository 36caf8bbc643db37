#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs/guest
# What holds for names and removed files between two mounts also holds if the one that looks is a guest.
here=$(dirname "$0")
RAFTFS_GUESTS="new old" sh "$here"/370-*.sh || exit
RAFTFS_GUESTS=b sh "$here"/371-*.sh || exit
RAFTFS_GUESTS=b CALLS=${CALLS:-60} sh "$here"/372-*.sh
