#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# raftfs-install(8): installs, upgrades and removes the archive of raftfs.
#
# The only record of an installation is the manifest of each build. What is installed follows from the checksums of the
# programs, so no interruption can leave a record that is wrong. Paths in a manifest have no blanks.
set -eu
export LC_ALL=C PATH=/usr/sbin:/usr/bin:/sbin:/bin
umask 022
PREFIX=/usr/local
BUILDS=$PREFIX/lib/raftfs
INSTALLER=sbin/raftfs-install
PROGRAMS='bin/raftfs bin/raftfs-run libexec/raftfs/raftfs-task sbin/raftfsd sbin/raftfsctl'

usage() {
    cat <<END
usage: DIR/install [--check] [--replace]
       raftfs-install --status | --archive | --prune | --remove
Installs or upgrades raftfs in $PREFIX from the archive that is unpacked in DIR. It restarts nothing.
  --check     only check the archive and this machine
  --replace   also replace programs that no archive has installed
  --status    print what is installed
  --archive   print the path of a copy of the installed archive
  --prune     delete the earlier builds that no process uses
  --remove    uninstall, but keep all data and keys
END
}

die() {
    printf 'raftfs-install: %s\n' "$*" >&2
    exit 1
}

has() { command -v "$1" >/dev/null; }

# Ubuntu's coreutils are uutils. Without -d, its sync waits for all filesystems, and reports no error.
make_durable() { sync -d "$@"; }

# Its `ln -f` fails in a directory that is itself a link, such as /sbin.
set_link() { # TARGET LINK
    [ "$(readlink "$2")" = "$1" ] || { rm -f "$2" && ln -s "$1" "$2"; }
}

lock() {
    [ "$(id -u)" = 0 ] || die "only root may change $PREFIX: use sudo"
    has flock || die "this machine lacks flock: install the package util-linux"
    (umask 077 && : >>/run/raftfs-install.lock)
    exec 9>/run/raftfs-install.lock
    flock -w 600 9 || die "another raftfs-install is still running; try again when it has ended"
    # A lost connection must not end the work.
    trap '' HUP PIPE
    trap 'exit 1' INT TERM
}

# --- what is installed ---

has_package() { [ -e /usr/bin/raftfs ] || [ -e /usr/sbin/raftfsd ]; }
files_of() { cut -c 67- "$1"; } # MANIFEST

# Prints those of the manifests that list the installed file as it is now. Fails if there is none.
listed_in() ( # FILE MANIFEST...
    cd $PREFIX && [ -f "$1" ] && line=$(sha256sum "$1") && shift && grep -slxF "$line" "$@"
)

# Prints none, other, partial or "archive BUILD". Each program contains the name of its build, so it is in one manifest.
state() (
    found=$(for program in $PROGRAMS; do
        if [ -e "$PREFIX/$program" ]; then listed_in "$program" "$BUILDS"/*/manifest || echo other; else echo none; fi
    done | sort -u)
    case $found in
    *other) echo other ;;
    none) if [ -e $PREFIX/$INSTALLER ]; then echo partial; else echo none; fi ;;
    *[[:space:]]*) echo partial ;;
    *) echo "archive $(basename "${found%/manifest}")" ;;
    esac
)

installed_build() {
    now=$(state)
    [ "${now% *}" = archive ] ||
        die "the programs in $PREFIX are not those of one archive: unpack an archive, and run its \`install\`"
    echo "${now#* }"
}

print_archive() {
    build=$(installed_build)
    [ -f "$BUILDS/$build/archive.tar.gz" ] || die "$BUILDS/$build/archive.tar.gz is missing: install the archive again"
    echo "$BUILDS/$build/archive.tar.gz"
}

processes_using() { grep -slF "$(realpath -m "$1")/" /proc/[0-9]*/maps | cut -d / -f 3; } # DIR

# After a crash, a mount starts the program that it holds open, whose libraries no process may map at that moment.
is_in_use() { # BUILD
    [ -n "$(processes_using "$BUILDS/$1")" ] ||
        find /proc/[0-9]*/fd -lname '*/bin/raftfs (deleted)' -exec grep -lF "/lib/raftfs/$1" {} + 2>/dev/null | grep -q .
}

# Prints the names of all builds, also of those that were only staged.
builds() {
    for dir in "$BUILDS"/*; do
        if [ -e "$dir/manifest" ] || [ -e "$dir/.manifest.new" ]; then echo "${dir##*/}"; fi
    done
}

# --- checks before an installation ---

info() { sed -n "s/^$1=//p" "$source/build-info"; }

# A manifest that was cut short would verify, so the files are also compared with it.
check_archive() (
    cd "$source"
    sha256sum --check --strict --quiet manifest >&2 &&
        [ "$(files_of manifest)" = "$(find bin include lib libexec sbin share -type f | sort)" ] &&
        [ "$(cat build-info)" = "$(cat "lib/raftfs/$(info build)/build-info")" ] ||
        die "the archive in $source is damaged, or was unpacked over another: unpack a good copy in an empty directory"
)

check_tools() {
    missing=
    for need in fusermount3:fuse3 find:findutils flock:util-linux gzip:gzip tar:tar; do
        has "${need%:*}" || missing="$missing ${need#*:}"
    done
    [ -z "$missing" ] || die "install these packages first:$missing"
}

check_platform() {
    [ "$(uname -m)" = "$(info arch)" ] ||
        die "this archive is for $(info arch), but this machine needs raftfs-$(info version)-$(uname -m).tar.gz"
    glibc=$(getconf GNU_LIBC_VERSION 2>/dev/null) && printf '%s\n' "$(info glibc)" "${glibc#* }" | sort -CV ||
        die "raftfs needs glibc $(info glibc) or later, but this machine has ${glibc:-another C library}"
}

check_runs() { # PROGRAM
    "$1" --version >/dev/null ||
        die "raftfs cannot run here. It needs libgcc_s.so.1 (package libgcc or libgcc-s1), and $PREFIX without noexec"
}

check() {
    [ "$source" != "$(realpath $PREFIX)" ] || die "to upgrade, unpack an archive and run its \`install\`; see also --help"
    check_tools
    check_archive
    check_platform
    # It may have been unpacked on a filesystem with noexec.
    [ ! -x "$source/sbin/raftfsd" ] || check_runs "$source/sbin/raftfsd"
    ! has_package || die "a package has installed raftfs in /usr: upgrade that package, or remove it first"
    [ "$(id -u)" != 0 ] || { [ -w $PREFIX ] && [ -w /sbin/ ]; } || die "$PREFIX and /sbin must not be read-only"
    before=$(state) build=$(info build)
    [ "$before" != other ] || $replace ||
        die "$PREFIX has programs of raftfs that are from no archive, as after \`meson install\`; --replace replaces them"
    # This archive's raftfsctl serves only where none is installed.
    PATH=$PREFIX/sbin:$PATH:$source/sbin sh "$source/libexec/raftfs/check-running" || exit 1
}

# --- installing ---

# A new file waits beside its place, so that a rename installs it. systemd ignores such a name.
staged() { echo "$PREFIX/${1%/*}/.${1##*/}.new"; }

make_directory() {
    [ ! -d "$1" ] || return 0
    make_directory "${1%/*}"
    mkdir "$1"
    new_directories="$1 $new_directories"
}

stage() { # FILE COMMAND...: the command prints its contents
    file=$1 copy=$(staged "$1")
    shift
    make_directory "${copy%/*}"
    new_files="$new_files $file" copies="$copies $copy"
    : >"$copy"
    # Before the contents, so that the mode becomes durable with their size.
    case $file in bin/* | sbin/* | libexec/* | *-generators/*) chmod 755 "$copy" ;; esac
    "$@" >"$copy"
}

repack() {
    { echo build-info && echo manifest && echo install && files_of "$source/manifest"; } |
        tar -c -I 'gzip -1' --owner=0 --group=0 --transform "s,^,raftfs-$(info version)-$(info arch)/,S" -C "$source" -T -
}

# Takes all the space that the installation needs, and changes no file.
stage_all() {
    stage "lib/raftfs/$build/manifest" cat "$source/manifest"
    for file in $(files_of "$source/manifest"); do
        rm -f "$(staged "$file")" # of an installation that was killed
        listed_in "$file" "$source/manifest" >/dev/null || stage "$file" cat "$source/$file"
    done
    gzip -t "$BUILDS/$build/archive.tar.gz" 2>/dev/null || stage "lib/raftfs/$build/archive.tar.gz" repack
    # shellcheck disable=SC2086,SC2046 # they are several
    make_durable $copies $(for dir in $new_directories; do echo "${dir%/*}"; done)
}

# shellcheck disable=SC2086 # they are several
undo_staging() {
    rm -f $copies
    case "$new_directories" in *"$BUILDS/$build "*) rm -r "${BUILDS:?}/$build"/* 2>/dev/null || : ;; esac
    [ -z "$new_directories" ] || rmdir $new_directories || :
    die "nothing was installed; correct the error above, and repeat the command"
}

# Renames the staged files that match, durably.
commit() { # PATTERN
    directories=$PREFIX
    for file in $new_files; do
        # shellcheck disable=SC2254 # it is a pattern
        case $file in $1) copy=$(staged "$file") ;; *) continue ;; esac
        [ -e "$copy" ] || continue
        mv -fT "$copy" "$PREFIX/$file"
        directories="$directories ${copy%/*}"
    done
    # shellcheck disable=SC2086 # they are several
    make_durable $directories
}

# Keeps the units, alert rules and dashboards that an administrator may have edited.
save_edited_files() {
    for file in $new_files; do
        case $file in lib/systemd/* | share/raftfs/*) ;; *) continue ;; esac
        [ -f "$PREFIX/$file" ] && ! listed_in "$file" "$BUILDS"/*/manifest >/dev/null || continue
        rm -f "$PREFIX/$file.old"
        ln "$PREFIX/$file" "$PREFIX/$file.old"
        echo "$PREFIX/$file is from no archive, so it is kept as ${file##*/}.old" || :
    done
}

reload_systemd() { [ ! -d /run/systemd/system ] || systemctl daemon-reload; }

# mount(8) and umount(8) look for their helpers only in /sbin. Without the first link they need mount.fuse, which on RHEL
# is not part of fuse3.
integrate() {
    set_link mount.fuse3 /sbin/mount.fuse.raftfs
    set_link $PREFIX/bin/raftfs /sbin/umount.fuse.raftfs
    ! has systemd-sysusers || SYSTEMD_LOG_LEVEL=warning systemd-sysusers raftfs.conf
    [ -e /srv/raftfs ] || install -d -m 700 /srv/raftfs
    # SELinux gives a new directory the label of its parent, and that of lib is wrong for units.
    ! has restorecon || restorecon -R $PREFIX/lib/systemd $PREFIX/libexec/raftfs
    reload_systemd
}

report() {
    echo "installed raftfs $build in $PREFIX"
    echo "It has its own OpenSSL $(info openssl), which this system's updates do not reach."
    case $before in none | "archive $build") return ;; esac
    echo "Nodes and mounts run the earlier programs until they are restarted; see raftfs-upgrade(7)."
}

install_archive() {
    # Now rather than at the end, when a program of the outgoing build may just be starting.
    [ "${before% *}" != archive ] || prune "$build"
    new_files='' new_directories='' copies=''
    trap undo_staging EXIT
    stage_all
    commit "lib/raftfs/*"
    [ ! -e "$(staged sbin/raftfsd)" ] || check_runs "$(staged sbin/raftfsd)"

    trap 'die "the installation is unfinished; correct the error above, and repeat the command"' EXIT
    save_edited_files
    for part in $INSTALLER 'include/*' 'share/*' 'lib/*' 'libexec/*' 'bin/*' sbin/raftfsd; do commit "$part"; done
    integrate
    # raftfsctl comes last: a machine on which it runs is ready to join.
    commit '*'
    trap - EXIT
    report
}

# --- removing ---

# Deletes the files of a build that are unchanged and not in the list. Its manifest goes last, for a repetition.
delete_build() { # BUILD LIST
    dir=$BUILDS/$1
    [ -e "$dir/manifest" ] || mv "$dir/.manifest.new" "$dir/manifest"
    for file in $(files_of "$dir/manifest" | grep -vxF "$2"); do
        rm -f "$(staged "$file")"
        ! listed_in "$file" "$dir/manifest" >/dev/null || rm "$PREFIX/$file"
    done
    rm -f "$dir"/.*.new "$dir/archive.tar.gz" "$dir/manifest"
    rmdir --ignore-fail-on-non-empty "$dir"
}

prune() { # [BUILD to keep]
    current=$(installed_build)
    for old in $(builds | grep -vxF -e "$current" -e "${1:-}"); do
        is_in_use "$old" || delete_build "$old" "$(files_of "$BUILDS/$current/manifest")"
    done
}

check_unused() {
    running=$(for pid in $(processes_using $BUILDS); do printf ' %s (%s)' "$(cat "/proc/$pid/comm")" "$pid"; done)
    [ -z "$running" ] || die "raftfs still runs:$running. Unmount it, and stop the nodes: systemctl stop 'raftfsd@*'"
    # A package takes these lines over.
    has_package || ! grep -sE '^\s*([^#[:space:]]*raftfs#|[^#[:space:]]\S*\s+\S+\s+(fuse3?\.)?raftfs(\s|$))' /etc/fstab >&2 ||
        die "/etc/fstab still has the lines above; remove each with: raftfsctl fstab remove DIR"
}

remove_link() { [ "$(readlink "$1")" != "$2" ] || rm "$1"; }

remove() {
    [ -e $PREFIX/$INSTALLER ] || [ -n "$(builds)" ] || die "no archive is installed in $PREFIX"
    [ "$(state)" != other ] ||
        die "other programs have replaced those of the archive, and share its files: run its \`install --replace\` first"
    check_unused
    rm -f $PREFIX/sbin/raftfsctl
    remove_link /sbin/mount.fuse.raftfs mount.fuse3
    remove_link /sbin/umount.fuse.raftfs $PREFIX/bin/raftfs
    for old in $(builds); do delete_build "$old" $INSTALLER; done
    for dir in "$PREFIX"/lib/raftfs "$PREFIX"/libexec/raftfs "$PREFIX"/include/raftfs "$PREFIX"/share/raftfs \
        "$PREFIX"/share/doc/raftfs; do
        [ ! -d "$dir" ] || find "$dir" -type d -empty -delete
    done
    rm -rf "$PREFIX"/.raftfs-incoming.* # of an interrupted `raftfsctl --ssh`
    reload_systemd
    rm -f $PREFIX/$INSTALLER
    echo "removed raftfs from $PREFIX; edited files, all data and keys, and the user raftfs remain"
}

source=$(realpath "$0")
source=${source%/*/*}
case " $* " in *' --replace '*) replace=true ;; *) replace=false ;; esac
case $* in
'' | --replace)
    lock
    check
    install_archive
    ;;
--check | '--check --replace' | '--replace --check') check ;;
--status) if has_package; then echo package; else state; fi ;;
--archive) print_archive ;;
--prune | --remove)
    lock
    "${1#--}"
    ;;
-h | --help) usage ;;
*)
    usage >&2
    exit 2
    ;;
esac
