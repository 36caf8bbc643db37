#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest fs/fuse
# What holds for signals and locks while the cluster does not answer also holds on a guest's mount.
here=$(dirname "$0")
export RAFTFS_GUESTS=mnt
sh "$here"/402-*.sh || exit
sh "$here"/405-*.sh || exit
sh "$here"/408-*.sh
