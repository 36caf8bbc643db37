#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/archive man
# The line of README.md that builds and installs the archive works as it stands: over the programs of its `meson install`,
# and beside an archive that was unpacked earlier.
# A stand-in for mmdebstrap delivers what pack.sh has made of this build; tests/archive.sh has the real one.
. "$(dirname "$0")/lib.sh"
archive=$(sh "$top/tests/lib/archive.sh" "$bin") || exit
mkdir work work/made work/bin && cp "$archive"* work/made && sh "$top/cluster/install/copy-source.sh" work/source ||
    fail "copy the archive and the source"
printf '#!/bin/sh\ncp /run/work/made/* out\n' >work/bin/mmdebstrap && chmod +x work/bin/mmdebstrap
: >work/source/cluster/install/copy-gcc.sh # the machine has no compiler, and the stand-in needs none
grep '^\$ .*cluster/archive/build\.sh' "$top/README.md" | cut -c 3- | grep . >work/line || fail "the README has no such line"

cat >work/main <<'END'
set -e
rmdir /run/systemd/system
mkdir raftfs-0.1.0-earlier && ln -s /bin/false raftfs-0.1.0-earlier/install
cp -r /run/work/source raftfs && cd raftfs
PATH=/run/work/bin:$PATH sh /run/work/line >&2
raftfs-install --status
END
sh "$top/tests/lib/machines.sh" "$bin" "$T/work" 1 sh /run/work/main >status </dev/null || exit
same "$(cat status)" "archive $(tar -xOf "$archive" --wildcards --no-wildcards-match-slash '*/build-info' | sed -n 's/^build=//p')" \
    "what is installed"
