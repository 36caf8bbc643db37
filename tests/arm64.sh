#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# arm64.sh [cluster | unit] - builds for arm64, and tests that under qemu-user. By default it does both:
#
#   cluster   the demo, and a cluster of both architectures
#   unit      the unit tests; with $RAFTFS_PASSED only those that have not passed before
#
# The libraries are those of this machine's release, unpacked into a sysroot: no foreign architecture is added to dpkg.
# The compiler is Clang, since Debian 12 and 13 have no GCC 16 to cross-compile with.
# The tests run in a user namespace, whose own binfmt_misc hands arm64 programs to qemu. Before Linux 6.7 there is none,
# and the machine's has to do that.
#
# $RAFTFS_ARM64 names a directory that keeps the sysroot and the build for the next time; every user must be able to
# read it. $MIRROR names another mirror of Debian. Needs root. Exits 77 where it cannot be tried.
set -eu
. "$(dirname "$0")/lib/prepare.sh"
. "$top/tests/lib/passed.sh"
build=${RAFTFS_BUILD:-$top/build}
skip() {
    echo "arm64: skipped: $*"
    exit 77
}
fail() {
    echo "arm64: failed: $*"
    exit 1
}

# qemu-user ignores MADV_REMOVE and limits of memory, and adds its own to a process's; it has no seccomp, ptrace or
# subreaper, and its vfork does not wait. No task is short there, and sending 32 MiB through TLS takes longer than a test waits.
not_emulated='a_missing_program_gives_its_errno
a_program_can_lead_its_own_session
the_child_of_a_holder_that_exits_stays_fenced_until_its_own_exit
a_command_may_reserve_more_addresses_than_it_may_use_memory
a_function_that_goes_wrong_ends_its_attempt_and_no_more
a_limit_that_ends_a_part_of_a_command_is_named
a_truncated_file_counts_although_it_is_gone
a_process_counts_in_any_process_group
a_process_counts_although_it_blocks_the_signal
a_script_may_handle_a_lower_limit_of_its_own
signals_and_threads_work_under_limits
the_default_limit_ends_a_command_before_its_file_is_truncated
a_script_fails_if_any_of_its_processes_exceeds_a_limit
memory_stays_bounded_under_a_heavy_load
removed_records_give_their_memory_back
jobs_run_in_a_container_that_forbids_clone3
a_slot_goes_on_with_another_task_by_itself_and_each_runs_once
over_its_bound_a_queue_refuses_frames_and_later_takes_them_again'

make_sysroot() {
    mmdebstrap --variant=extract --architectures=arm64 --include="$libraries" \
        --setup-hook='mkdir -p "$1/usr/lib" && ln -s usr/lib "$1/lib"' "$release" "$sysroot" "$mirror" || return
    find "$sysroot/usr/lib" -lname '/*' | while read -r link; do ln -sfn "$sysroot$(readlink "$link")" "$link"; done
}

# The programs find their loader and libraries by themselves, for tasks start with an empty environment.
cross_file() {
    cache=$(command -v ccache) && cache="'$cache', "
    link="['-Wl,--dynamic-linker=$sysroot/lib/ld-linux-aarch64.so.1',
        '-Wl,--disable-new-dtags,-rpath,$sysroot/lib/aarch64-linux-gnu']"
    cat <<END
[binaries]
c = [$cache'clang-22', '--target=aarch64-linux-gnu', '--sysroot=$sysroot']
cpp = [$cache'clang++-22', '--target=aarch64-linux-gnu', '--sysroot=$sysroot']
ar = 'aarch64-linux-gnu-ar'
strip = 'aarch64-linux-gnu-strip'
pkgconfig = 'pkg-config'
[built-in options]
c_link_args = $link
cpp_link_args = $link
[properties]
sys_root = '$sysroot'
pkg_config_libdir = ['$sysroot/usr/lib/aarch64-linux-gnu/pkgconfig', '$sysroot/usr/share/pkgconfig']
needs_exe_wrapper = false
[host_machine]
system = 'linux'
cpu_family = 'aarch64'
cpu = 'aarch64'
endian = 'little'
END
}

# Runs this script again, as root of a user namespace that has all users. unshare(1) can map no more than one by itself.
in_user_namespace() { # ARGUMENT...
    unshare --user sh -c 'until grep -q . /proc/self/uid_map; do sleep 0.1; done; exec unshare --mount sh "$@"' sh "$0" "$@" &
    child=$!
    while [ "$(readlink /proc/$child/ns/user)" = "$(readlink /proc/self/ns/user)" ]; do sleep 0.1; done
    for map in gid_map uid_map; do
        awk '{ print $1, $1, $3 }' /proc/self/$map >/proc/$child/$map || skip "no user namespace with all users"
    done
    wait $child
}

test_cluster() {
    # shellcheck disable=SC2034 # for build_into
    targets='raftfsd fs/fuse/raftfs cluster/ctl/raftfsctl mr/raftfs-task'
    build_into "$work/build"
    export RAFTFS_JOB_ACCESS=all # qemu-user cannot confine commands
    echo "== the demo"
    RAFTFS_BIN=$work/build timeout -k 20 900 sh "$top/tests/demo.sh" >"$work/log" 2>&1 || fail "$(tail -n 60 "$work/log")"
    tail -n 1 "$work/log"
    echo "== a cluster of both architectures"
    RAFTFS_BIN=$build/gcc timeout -k 20 900 sh "$top/tests/lib/mixed_cluster.sh" "$work/build"
}

test_unit() {
    targets=
    build_into "$work/build"
    echo "== the unit tests"
    export RAFTFS_SKIP="$not_emulated"
    names=$(jq -er '.[] | select(.suite - ["raftfs:unit", "raftfs:trace"] != .suite or .name == "raft-random") | .name' \
        "$work/build/meson-info/intro-tests.json")
    names=$(echo "$names" | pending arm64 "$work/build")
    [ -n "$names" ] || return 0
    # shellcheck disable=SC2086 # they are several
    recording arm64 "$work/build" meson test -C "$work/build" --no-rebuild \
        --wrapper "env RAFTFS_TASK=$task GCONV_PATH=$work/sysroot/usr/lib/aarch64-linux-gnu/gconv" \
        --num-processes $(($(nproc) * 2)) --timeout-multiplier 5 --print-errorlogs $names >"$work/log" 2>&1 ||
        fail "$(grep -vE ' OK +[0-9.]+s$|^\[ +(RUN|OK) +\]' "$work/log" | tail -n 80)"
    grep '^Ok:' "$work/log"
    ! grep ' SKIP ' "$work/log" || skip "these tests did not run"
}

build_and_test() { # DIR WHAT...
    work=$1
    shift
    export QEMU_CPU=cortex-a72 # that of small boards, and much cheaper to emulate than the default
    if mount -t binfmt_misc binfmt_misc /proc/sys/fs/binfmt_misc 2>/dev/null; then
        cat /usr/lib/binfmt.d/qemu-aarch64.conf >/proc/sys/fs/binfmt_misc/register
    fi
    "$work/sysroot/lib/ld-linux-aarch64.so.1" --version >/dev/null 2>&1 ||
        skip "this kernel hands no arm64 programs to qemu (binfmt_misc)"

    echo "== the build for arm64"
    [ -f "$work/build/build.ninja" ] ||
        meson setup "$work/build" "$top" --cross-file "$work/cross.ini" -Dwerror=true -Ddebug=false >"$work/log" 2>&1 ||
        fail "meson setup: $(tail -n 20 "$work/log")"
    # raftfsd looks here first.
    task=$work/libexec/raftfs/raftfs-task
    install -D "$build/gcc/tests/lib/emulated_task" "$task"
    ln -sf "$work/build/mr/raftfs-task" "$task.emulated"
    ln -sfn "$work/sysroot/usr/lib/aarch64-linux-gnu/gconv" "$task.gconv"
    for what; do "test_$what"; done
}

case $* in
--inside*)
    shift
    build_and_test "$@"
    exit
    ;;
'') set -- cluster unit ;;
cluster | unit) ;;
*) fail "usage: arm64.sh [cluster | unit]" ;;
esac
begin_recording

[ "$(id -u)" = 0 ] || skip "run as root"
release=$(sed -nE 's/^VERSION_CODENAME=(bookworm|trixie)$/\1/p' /etc/os-release)
[ -n "$release" ] || skip "this is neither Debian 12 nor 13"
[ "$(dpkg --print-architecture)" = amd64 ] || skip "this is no amd64 machine"
unshare --user true || skip "no user namespaces"
[ -w /dev/fuse ] || skip "no /dev/fuse to write to"
# shellcheck disable=SC2046 # lists of names
install_packages $(build_packages) $(test_packages default) clang-22 binutils-aarch64-linux-gnu qemu-user-static

work=${RAFTFS_ARM64:-$(mktemp -d /var/tmp/raftfs-arm64.XXXXXX)} child=
clean_up() {
    [ -z "$child" ] || kill "$child" 2>/dev/null || :
    [ -n "${RAFTFS_ARM64:-}" ] || rm -rf --one-file-system "$work"
}
trap clean_up EXIT
trap 'exit 130' INT TERM
mkdir -p "$work"
[ -n "${RAFTFS_ARM64:-}" ] || chmod 755 "$work"
work=$(realpath "$work")
sysroot=$work/sysroot

libraries=$(build_packages | grep '^lib' | paste -sd ,),libcmocka-dev,libstdc++-$(/usr/bin/g++ -dumpversion)-dev
if [ "$(cat "$work/libraries" 2>/dev/null)" != "$libraries" ]; then
    echo "== the libraries of $release for arm64"
    mirror=${MIRROR:-http://deb.debian.org/debian}
    curl -sfIL -o "$work/log" --retry 3 "$mirror/dists/$release/Release" || skip "$mirror is not in reach"
    rm -rf --one-file-system "$sysroot" "$work/build"
    make_sysroot >"$work/log" 2>&1 || fail "the sysroot: $(tail -n 30 "$work/log")"
    cross_file >"$work/cross.ini"
    echo "$libraries" >"$work/libraries"
fi
# shellcheck disable=SC2034 # for build_into
targets='raftfsd fs/fuse/raftfs cluster/ctl/raftfsctl mr/raftfs-task tests/lib/emulated_task'
build_into "$build/gcc"
in_user_namespace --inside "$work" "$@"
child=
echo "arm64: ok"
