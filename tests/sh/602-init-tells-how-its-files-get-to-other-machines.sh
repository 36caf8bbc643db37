#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/setup
# What raftfsctl init prints for several machines is typed; their ssh is a directory here.
. "$(dirname "$0")/lib.sh"
port=$(free_port)
raftfsctl init "$T/c" --node n1=127.0.0.1:"$port" --node n2=127.0.0.2:"$port" \
    --node n3=127.0.0.3:"$port" >init.log || fail "init"
mkdir bin
cat >bin/ssh <<END
#!/bin/sh
mkdir -p $T/\$1 && sh -c "\$(echo "\$2" | sed "s|$T/c|$T/\$1|g")"
END
chmod +x bin/ssh
sed -n 's/^    \(cd\|tar\) /\1 /p' init.log >typed
same "$(wc -l <typed)" 3 "lines to type"
PATH=$T/bin:$PATH sh -e typed || fail "typed: $(cat typed)"

mv c first
for i in 2 3; do
    say "n$i's machine"
    mv "127.0.0.$i" c || fail "it has nothing"
    raftfsd --check -c "$T/c/n$i.conf" | grep '^ok' || fail "its node does not start"
    same "$(cd c && echo client.* ./*.key)" "client.conf ./machine-n$i.key ./n$i.key" "files"
    grep -q "^key .*/machine-n$i.key" c/client.conf || fail "client.conf has another key"
    mv c "machine$i"
done
