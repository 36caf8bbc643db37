# SPDX-License-Identifier: Apache-2.0
# backup_mount.sh - for shell tests that mount backups.

# shellcheck shell=sh
# shellcheck disable=SC2154 # of sh/lib.sh
need_fuse
command -v rsync >/dev/null || skip "no rsync"

backup_mount() { # DIR BACKUPS[,OPTION...]
    mkdir -p "$1" && mounts="$mounts $T/$1" && raftfs -o "log=$T/backup-mounts.log,backup=$2" "$1"
}
# Mounts a new private store on `m`, and makes `store` a link to it. The previous one need not have stopped yet.
new_store_mount() { ln -sfn "store-$1" store && mount_with m -o data="$T/store-$1"; } # NAME
# Backs up the private store into the directory `backups`, and prints the name of the file.
back_up_store() { # [OPTION...]
    raftfsctl -c store/admin.conf backup "$@" backups >/dev/null || fail "backup" >&2
    find backups -name '*.full' -printf '%f\n' -o -name '*.part' -printf '%f\n' | sort | tail -n 1
}
same_tree() { # DIR DIR WHAT
    same "$(rsync -naHAXci --delete --modify-window=-1 --exclude=/jobs --exclude=/.mirrored "$1/" "$2/" 2>&1)" "" "$3"
}
# Files of all kinds.
fill_tree() ( # DIR
    cd "$1" && mkdir -p a/b/c empty && echo text >a/b/c/small && : >a/none &&
        head -c 3000000 /dev/urandom >a/large && seq 100000 >a/numbers &&
        echo end | dd of=a/sparse bs=1M seek=17 status=none &&
        ln a/b/c/small hard && ln -s a/large soft && mkfifo pipe &&
        setfattr -n user.colour -v red a/large && chmod 600 a/numbers
)
# Flips a bit, or flips it back.
flip_byte() { # FILE OFFSET
    # shellcheck disable=SC2059 # an octal escape
    printf "\\$(printf %o $(($(od -An -tu1 -j "$2" -N1 "$1") ^ 1)))" |
        dd of="$1" bs=1 seek="$2" conv=notrunc status=none || fail "damage $1"
}
# Prints where each section but the head begins.
section_offsets() ( # FILE
    at=0
    while at=$((at + 24 + $(od -An -tu4 -j $((at + 4)) -N4 "$1"))) && [ $at -lt "$(wc -c <"$1")" ]; do echo $at; done
)
