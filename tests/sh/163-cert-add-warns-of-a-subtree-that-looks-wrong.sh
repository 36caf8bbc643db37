#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl
# It makes the certificate all the same, and needs neither the cluster nor the mount for that.
. "$(dirname "$0")/lib.sh"
cluster_start 1
await_level cluster
n=0
warning_for() { # PATH
    n=$((n + 1))
    ctl cert add "guest$n" --subtree "$1" >cert.log 2>warning.log && [ -e "cluster/guest$n.conf" ]
}
# cert add gives the cluster only two seconds to answer. After that it knows only the mount point.
has_warning() { warning_for "$1" && grep -qF "$2" warning.log; }
has_none() { warning_for "$1" && [ ! -s warning.log ]; }
warns() { wait_for 1 has_warning "$@" || fail "no warning for $1: $(cat warning.log)"; }
accepts() { has_none "$1" || fail "a warning for $1: $(cat warning.log)"; }

say "a cluster that was never mounted has only its root"
accepts /
warns /home "no directory /home"

say "a path must lead to a directory"
cluster_mount mnt || fail "mount"
mkdir -p mnt/home/ann && touch mnt/home/file && ln -s ann mnt/home/link && sync mnt/home || fail "make files"
accepts /home/ann/
for name in bob file link ann/a/b; do warns /home/$name "no directory /home/$name"; done

say "the mount point is no part of it, unless the cluster has such a path"
warns "$T/mnt/home/ann" "begins with the mount point $T/mnt."
warns "$T/mnt" "begins with the mount point"
warns "$T/mnt2" "no directory"
mkdir -p "mnt$T/mnt" && sync "mnt$T" || fail "mkdir"
wait_for 1 has_none "$T/mnt" || fail "a warning for $T/mnt: $(cat warning.log)"

say "without the cluster, only the mount point is known"
node_kill 1
accepts /home/bob
warns "$T/mnt/home/ann" "begins with the mount point"
