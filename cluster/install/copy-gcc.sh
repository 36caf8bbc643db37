#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# copy-gcc.sh DIR - copies a GCC 16 to DIR/lib/gcc-16, for a Debian whose own is too old. DIR/bin gets cc, gcc, c++ and g++,
# which use the headers and libraries of the system in which they run. DIR may be moved.
#
# It copies the GCC that is installed in the directory $RAFTFS_GCC, or else the one that `gcc` belongs to.
set -eu
[ $# = 1 ] || { echo "usage: copy-gcc.sh DIR" >&2 && exit 2; }
libgcc=$(gcc -print-libgcc-file-name 2>/dev/null) || :
from=$(realpath -m "${RAFTFS_GCC:-${libgcc%/lib/gcc/*}/}")
# One in /usr needs the libraries of its own system.
case $from in / | /usr | /usr/local) found= ;; *) found=$(cd "$from" 2>/dev/null && printf '%s\n' lib/gcc/*/*/libgcc.a) || : ;; esac
IFS=/ read -r _ _ target version _ <<END
$found
END
[ "${version%%.*}" -ge 16 ] 2>/dev/null && [ -x "$from/bin/$target-g++" ] || {
    cat >&2 <<END
copy-gcc.sh: $from has no GCC 16 with C++ that can be copied. Get one from conda-forge (see raftfs-install(8)):
    micromamba create -y -p ~/conda-gcc -c conda-forge gxx_impl_linux-$(uname -m | sed s/x86_//)=16
    export RAFTFS_GCC=~/conda-gcc
END
    exit 1
}

copy=$1/lib/gcc-16 multiarch=$(uname -m)-linux-gnu
for path in "$1"/bin/cc "$1"/bin/gcc "$1"/bin/c++ "$1"/bin/g++ "$copy"; do
    [ ! -e "$path" ] && [ ! -L "$path" ] || { echo "copy-gcc.sh: $path exists; name another directory" >&2 && exit 1; }
done
mkdir -p "$1/bin" "$1/lib"
mkdir "$copy"
# conda-forge's specs would have each program look for its libraries in $from. The rest is large and unused.
tar -c -C "$from" --exclude=specs --exclude=sysroot --exclude='cc1obj*' --exclude='libstdc++*.a' . |
    tar -x --no-same-owner -C "$copy"
# A program that needs a newer libstdc++ than the system's must fail when it is linked, not when it starts.
ln -sf "/usr/lib/$multiarch/libstdc++.so.6" "$copy/lib/gcc/$target/$version/libstdc++.so"

for name in cc:gcc gcc:gcc c++:g++ g++:g++; do
    wrapper=$1/bin/${name%:*} driver=bin/$target-${name#*:}
    cat >"$wrapper" <<END
#!/bin/sh
exec "\${0%/*}/../lib/gcc-16/$driver" --sysroot=/ -B/usr/lib/$multiarch "\$@"
END
    chmod 755 "$wrapper"
    touch -r "$from/$driver" "$wrapper" # ccache knows a compiler by its size and time
done
