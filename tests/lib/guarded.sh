# SPDX-License-Identifier: Apache-2.0
# guarded.sh - for tests of check-running.sh, through both the installer and the preinst. Sourced after sh/lib.sh.
#
#   on_machine_with RELEASE...   runs the rest of the test as root on the first of two machines of machines.sh
#   install_release COMMIT       puts its programs into /usr/local, as `meson install` does
#   refuses TEXT...              both refuse, with one process for each TEXT
#   accepts [TEXT...]            both accept, and warn of one process for each TEXT
#   as_ann COMMAND...
#   has_level CONF LEVEL
#   $new                         the unpacked archive of this build

# shellcheck shell=sh disable=SC2154 # sh/lib.sh sets variables
new=/run/work/new

make_preinst() ( # FILE
    mkdir -p package/cluster && cd package && cp -r "$top/cluster/debian" . && cp -r "$top/cluster/install" cluster &&
        printf 'raftfs (1) unstable; urgency=low\n\n  * A test.\n\n -- A <a@raftfs.example>  %s\n' "$(date -R)" >debian/changelog &&
        debian/rules override_dh_installdeb >/dev/null && cp debian/raftfs/DEBIAN/preinst "$1"
)

on_machine_with() {
    if [ "$(readlink /proc/self/ns/mnt)" = "$(cat /run/machine 2>/dev/null)" ]; then
        PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
        rmdir /run/systemd/system # the installer would call the real systemctl
        return
    fi
    command -v dh_installdeb >/dev/null || skip "no debhelper"
    work=$T/work
    archive=$(sh "$top/tests/lib/archive.sh" "$bin") || exit
    for release; do
        need_release "$release"
        install -D -t "$work/$release/bin" "$release_bin/fs/fuse/raftfs" &&
            install -D -t "$work/$release/sbin" "$release_bin/raftfsd" "$release_bin/cluster/ctl/raftfsctl" \
                "$release_bin/mr/raftfs-task" || fail "copy $release"
    done
    mkdir -p "$work/new" "$work/build/gcc/fs/fuse" && tar xf "$archive" -C "$work/new" --strip-components 1 &&
        ln -s $new/bin/raftfs "$work/build/gcc/fs/fuse" && make_preinst "$work/preinst" &&
        (cd "$top" && cp --parents tests/sh/lib.sh "tests/sh/${0##*/}" tests/lib/guarded.sh tests/data/releases "$work") ||
        fail "prepare the machines"
    sh "$top/tests/lib/machines.sh" "$bin" "$work" '1 2' sh "/run/work/tests/sh/${0##*/}" </dev/null
    exit
}

install_release() { cp -r --remove-destination "/run/work/$1"/* /usr/local || fail "install $1"; }
as_ann() { setpriv --reuid ann --regid ann --clear-groups env HOME=/home/ann "$@"; }
has_level() { raftfsctl -c "$1" status | grep -qE "^feature level $2\b"; }

guards() { # STATUS TEXT...
    expected=$1 && shift
    for guard in "$new/install --check --replace" "env PATH=/usr/sbin:/usr/bin /run/work/preinst upgrade 0.1 0.2"; do
        $guard 2>"$T/said.log"
        same $? "$expected" "the status of $guard"
        same "$(grep -c '^  process ' "$T/said.log")" $# "the processes that $guard names"
        [ $# != 0 ] || same "$(cat "$T/said.log")" "" "what $guard says"
        for text; do grep -q -- "$text" "$T/said.log" || fail "$guard does not say: $text"; done
    done
}
refuses() { guards 1 "$@"; }
accepts() { guards 0 "$@"; }
