# SPDX-License-Identifier: Apache-2.0
# bare_machines.sh - the machines of systemd_machines.sh, of which only the first has raftfs. Sourced after sh/lib.sh.
#
#   bare_machines N     boots them, and installs /run/work/raftfs.tar.gz on the first; its build is $build
#   one_node            starts a cluster there
#   ctl WORD...         raftfsctl there, read by a shell; it must succeed, and prints into ctl.log
#   said TEXT           ctl.log has it
#   is_bare K | is_installed K      both fail the test otherwise, or if anything is left of a transfer

# shellcheck shell=sh disable=SC2154 # sh/lib.sh sets variables
. "$top/tests/lib/systemd_machines.sh"

bare_machines() {
    boot_machines "$1"
    archive=$(sh "$top/tests/lib/archive.sh" "$bin") || exit
    cp "$archive" "$shared/raftfs.tar.gz" &&
        on 1 'mkdir new && tar xf /run/work/raftfs.tar.gz -C new --strip-components 1 && new/install' >install.log ||
        fail "install the archive"
    build=$(on 1 sed -n s/^build=//p new/build-info)
    bare_files=$(files_on 2)
}

files_on() { on "$1" find /usr/local /srv | sort; }
ctl() { on 1 raftfsctl --timeout 300 "$@" >ctl.log 2>&1 || fail "raftfsctl $*"; }
said() { grep -qF -- "$1" ctl.log || fail "raftfsctl does not say: $1"; }
one_node() { ctl init /srv/raftfs --ssh --node n1=10.0.0.1:7001; }
is_bare() { same "$(files_on "$1")" "$bare_files" "the files of machine $1"; }
is_installed() {
    same "$(on "$1" 'raftfs-install --status; ls -A /usr/local | grep incoming')" "archive $build" "raftfs on machine $1"
}
