#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# pack.sh OBJECTS DIR [LABEL] - links and packs the archive, puts it into DIR, and prints its path.
#
# OBJECTS is a meson build directory for the prefix /usr/local, in which the programs have been built on this Debian 12.
# Archives with different LABELs are different builds.
set -eu
export LC_ALL=C
umask 022
GLIBC=2.34
# Debian's libgcc_s needs a later glibc, and every system has its own.
FROM_HOST='^lib(c|m|dl|pthread|rt|gcc_s)\.so'
# Each as ninja names it, and where it is installed.
PROGRAMS='fs/fuse/raftfs:bin mr/local/raftfs-run:bin raftfsd:sbin cluster/ctl/raftfsctl:sbin mr/raftfs-task:libexec/raftfs'

die() {
    echo "pack.sh: $*" >&2
    exit 1
}

debian_ldd() { LD_LIBRARY_PATH=$debian_libraries ldd "$@"; }

# The compiler is newer than the libstdc++ that is bundled, and may call what that lacks.
check_libraries() { # PROGRAM
    lacking=$(debian_ldd -r "$1" 2>&1 | sed -n 's/^undefined symbol: \([^\t]*\).*/\1/p' | c++filt)
    [ -z "$lacking" ] || die "${1##*/} needs a newer libstdc++ or other library than Debian's (see cluster/base/strings.cc), for:
$lacking"
}

# Prints "NAME PATH" for each library to bundle, whether a program needs it directly or not.
libraries_of() { debian_ldd "$@" | awk '$2 == "=>" { print $1, $3 }' | grep -Ev "$FROM_HOST" | sort -u; }

install_files() {
    meson install --no-rebuild --quiet --destdir "$work/root" >&2
    [ -d "$work/root/usr/local/sbin" ] || die "$PWD is not configured for the prefix /usr/local"
    cp -rL "$work/root/usr/local" "$tree"
    # A later `meson install` fails if a file has the name of one of its links. bash also finds these names.
    for copy in "$tree"/share/bash-completion/completions/raftfs?*; do mv "$copy" "$copy.bash"; done
    # Only Debian has the directory that meson chose.
    mv "$tree"/lib/*/pkgconfig "$tree/share"
    # Its syntax needs systemd 252, and Ubuntu 22.04 has 249. The installer creates the directory instead.
    rm "$tree/lib/tmpfiles.d/raftfs.conf"
    find "$tree" -type d -empty -delete
    install "$here/install.sh" "$tree/sbin/raftfs-install"
    install "$here/../install/check-running.sh" "$tree/libexec/raftfs/check-running"
}

add_license() { # LIBRARY PATH
    # dpkg may know the file by its name before /usr was merged.
    file=$(realpath "$2")
    package=$(sed -n "s,: \(/usr\)\?${file#/usr}\$,,p" "$work/owners")
    [ -n "$package" ] || die "$2 is in no Debian package, so its license and source are unknown"
    dpkg-query -W -f "$1 \${source:Package} \${source:Version}\n" "$package" >>"$licenses/SOURCES"
    cp -L "/usr/share/doc/${package%:*}/copyright" "$licenses/$1.copyright"
}

# Debian's libstdc++.so needs glibc 2.36. This one is linked from libstdc++.a, and gives each symbol the same version.
# Only Debian's compiler finds Debian's libstdc++.a.
link_libstdcxx() {
    library=$work/libraries/libstdc++.so.6
    nm -D --defined-only --just-symbols "$library" | awk -F @@ '
        NF == 2 { symbols[$2] = symbols[$2] $1 ";\n" }
        END {
            for (version in symbols) print version " { global:\n" symbols[version] "};"
            print "HIDDEN { local: *; };"
        }' >"$work/versions"
    /usr/bin/gcc -O2 -fPIC -shared -shared-libgcc -s -o "$library" "$here/arc4random.c" \
        -Wl,-soname,libstdc++.so.6,-z,defs,-z,relro,--version-script="$work/versions" \
        -Wl,--whole-archive -l:libstdc++.a -Wl,--no-whole-archive -lm
}

collect_libraries() {
    mkdir "$work/libraries" "$licenses"
    dpkg-query -S '*.so.*' >"$work/owners"
    cp -rL /usr/share/common-licenses "$licenses"
    for program in $PROGRAMS; do libraries_of "${program%:*}"; done | sort -u | while read -r library path; do
        install -m 644 "$path" "$work/libraries/$library"
        add_license "$library" "$path"
    done
    link_libstdcxx
}

# Repeats the build's own link command. A DT_RUNPATH serves only the libraries that the program itself names, so it names
# the indirect ones too, and Debian's libraries need no change.
link_program() { # TARGET DIR
    target=$1 dir=$tree/$2
    set -- -o "$dir/${target##*/}" -Wl,--strip-debug,--enable-new-dtags,--no-as-needed \
        -Wl,-rpath,"\$ORIGIN/$(realpath --relative-to="$dir" "$libraries")"
    for library in $(libraries_of "$target" | cut -d ' ' -f 1); do
        case $library in libcrypto.*) set -- "$@" "$work/no_openssl_conf.o" ;; esac
        set -- "$@" "$libraries/$library"
    done
    command=$(ninja -t commands -s "$target")
    eval "${command%%" -o $target "*}" '"$@"' "${command#*" -o $target "}"
    check_glibc "$dir/${target##*/}"
}

check_glibc() { # FILE
    newest=$({ echo $GLIBC && objdump -p "$1" | sed -n 's/.* GLIBC_//p'; } | sort -V | tail -n 1)
    [ "$newest" = $GLIBC ] ||
        die "${1##*/} needs glibc $newest, for: $(nm -Du "$1" | sed -n "s/.* \(.*\)@GLIBC_$newest\$/\1/p" | xargs)"
}

checksums() (cd "$1" && find . -type f -printf '%P\n' | sort | xargs -d '\n' sha256sum)

[ $# = 2 ] || [ $# = 3 ] || die "usage: pack.sh OBJECTS DIR [LABEL]"
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "$2"
out=$(realpath "$2") label=${3:-}
cd "$1"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
debian_libraries=$(sh "$here/../install/debian-libraries.sh" "$work/debian")
for program in $PROGRAMS; do check_libraries "${program%:*}"; done

read -r version commit oldest level <<END
$(./raftfsd --version | sed -E 's/^raftfsd ([^ ]+) \(([^ ,]+).*, feature levels ([0-9]+)-([0-9]+)\)$/\1 \2 \3 \4/')
END
name=raftfs-$version-$(uname -m)
tree=$work/$name
licenses=$tree/share/doc/raftfs/bundled
install_files
collect_libraries

# The programs will contain this name, so the hash is of what they are linked from.
inputs=$(checksums "$tree" && checksums "$work/libraries" && cat "$here/pack.sh" "$here"/*.c && echo "$label")
build=$version-$commit-$(echo "$inputs" | sha256sum | cut -c 1-12)
libraries=$tree/lib/raftfs/$build
mkdir "$tree/lib/raftfs"
mv "$work/libraries" "$libraries"
for library in "$libraries"/*; do check_glibc "$library"; done
/usr/bin/gcc -O2 -fPIC -c -o "$work/no_openssl_conf.o" "$here/no_openssl_conf.c"
for program in $PROGRAMS; do link_program "${program%:*}" "${program#*:}"; done

cat >"$libraries/build-info" <<END
build=$build
version=$version
arch=$(uname -m)
glibc=$GLIBC
oldest=$oldest
level=$level
packed=$(date +%s)
openssl=$(awk '$2 == "openssl" { print $3; exit }' "$licenses/SOURCES")
END
checksums "$tree" >"$work/manifest"
cp "$work/manifest" "$libraries/build-info" "$tree"
ln -s sbin/raftfs-install "$tree/install"

cd "$out"
tar -czf "$name.partial" --sort=name --owner=0 --group=0 --numeric-owner -C "$work" "$name"
mv "$name.partial" "$name.tar.gz"
sha256sum "$name.tar.gz" >"$name.tar.gz.sha256"
echo "$out/$name.tar.gz"
