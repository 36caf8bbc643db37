#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/data fs/fuse
# After each change, every way to read or stat an open file shows the truth, although the kernel may have an old mtime.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"

cluster_start 1
await_level cluster
mount_kind second

for kind in $(by_tier plain 'plain writeback'); do
    say "$kind"
    mount_kind "$kind"
    mkdir -p "$kind/$kind" empty overlay || fail "mkdir"
    overlay=
    if mount -t overlay none -o "ro,lowerdir=$T/$kind/$kind:$T/empty" overlay 2>/dev/null; then
        overlay=$T/overlay
        tmpfs="$tmpfs $overlay"
    else
        say "without overlayfs"
    fi
    expect_restart
    expect_restart
    python3 "$top/tests/lib/page_model.py" "$T/$kind/$kind" "$T/second/$kind" "$(by_tier 15 150)" \
        "$(mount_pid "$T/$kind")" ${overlay:+"$overlay"} >steps.log || fail "the model"
    [ -z "$overlay" ] || umount -l "$overlay" || fail "umount"
done
