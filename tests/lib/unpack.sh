# SPDX-License-Identifier: Apache-2.0
# unpack.sh - programs that tests need, but that Debian lacks or whose installation would start a server. They are
# unpacked into BUILD/NAME instead. Sourced by run.sh, which sets $build.
#
#   unpack_programs   promtool and DuckDB (sh/592), which it adds to PATH; smbd (sh/241); PostgreSQL (sh/395, sh/705);
#                     Redis (sh/705); sshd and sudo (sshd.sh); glibc 2.34 (oldest_system.sh)
#   unpack_kubernetes its control plane and etcd (sh/618), which it adds to PATH

# shellcheck shell=sh disable=SC2154 # run.sh sets it

unpack() { # NAME PACKAGE...
    into=$build/$1
    shift
    [ "$(cat "$into/packages" 2>/dev/null)" != "$*" ] || return 0
    rm -rf "$into" && mkdir -p "$into" && (
        cd "$into" && apt-get -qq download "$@" &&
            for deb in ./*.deb; do dpkg-deb -x "$deb" . && rm "$deb" || exit 1; done && echo "$*" >packages
    ) >/dev/null 2>&1
}

unpack_conda() { # NAME PACKAGE...
    into=$build/$1
    shift
    [ "$(cat "$into/packages" 2>/dev/null)" != "$*" ] || return 0
    rm -rf "$into" &&
        micromamba create -y -r "$build/conda" -p "$into" --override-channels -c conda-forge "$@" >"$into.log" 2>&1 &&
        echo "$*" >"$into/packages"
}

# A download of 156 MB that only a long test needs. The version is the one that raftfs-tasks(7) names.
unpack_kubernetes() {
    PATH=$PATH:$build/kubernetes/bin
    unpack_conda kubernetes kubernetes-server=1.34 kubernetes-client=1.34 etcd ||
        echo "Kubernetes cannot be had: its manifests are not tested. Install it, or micromamba; see $build/kubernetes.log"
}

unpack_programs() {
    # Debian 12 has it only in the package of the server.
    PATH=$PATH:$build/promtool/usr/bin
    command -v promtool >/dev/null || unpack promtool promtool || unpack promtool prometheus ||
        echo "promtool cannot be had: the alert rules are not evaluated"

    # Samba's libraries come with smbclient, and must have the same version.
    version=$(dpkg-query -W -f '${Version}' samba-libs)
    { [ -x /usr/sbin/smbd ] && ls /usr/lib/*/samba/vfs/shadow_copy2.so >/dev/null 2>&1; } ||
        unpack samba "samba=$version" "samba-vfs-modules=$version" ||
        echo "smbd cannot be had: the recipe for Samba is not tested"

    # Its libraries come with postgresql-client.
    version=$(find /usr/lib/postgresql/*/bin/psql | cut -d / -f 5 | sort -n | tail -n 1)
    [ -x "/usr/lib/postgresql/$version/bin/postgres" ] ||
        unpack postgresql "postgresql-$version" "postgresql-client-$version" ||
        echo "PostgreSQL cannot be had: it is not tested on a write-back mount"

    # The server is a link to a program of redis-tools, whose installation brings the libraries.
    command -v redis-server >/dev/null || unpack redis redis-server redis-tools ||
        echo "Redis cannot be had: real programs are not tested under faults"

    wtmpdb=libwtmpdb0
    ! grep -qx VERSION_CODENAME=bookworm /etc/os-release || wtmpdb=
    unpack sshd openssh-server libwrap0 sudo $wtmpdb || echo "sshd cannot be had: --ssh is not tested"

    PATH=$PATH:$build/duckdb/bin
    command -v duckdb >/dev/null || unpack_conda duckdb duckdb-cli ||
        echo "DuckDB cannot be had: the recipes with it are not tested. Install it, or micromamba; see $build/duckdb.log"

    unpack_conda glibc-2.34 sysroot_linux-64=2.34 libgcc-ng=11 ||
        echo "glibc 2.34 cannot be had: the archive is not tested with it. Install micromamba; see $build/glibc-2.34.log"
}
