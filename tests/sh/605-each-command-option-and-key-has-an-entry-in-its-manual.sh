#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: man
# Each command and option that --help lists, and each key that raftfsd accepts in its configuration, has an entry
# (.It) in its manual. A mention in the running text is not enough.
. "$(dirname "$0")/lib.sh"
PATH=$bin/mr/local:$PATH
man=$top/man
: >missing

# Reads --help. Prints each option as mdoc writes it: "Fl j , Fl -json", "Fl -full" or "Fl f".
options() {
    sed -n 's/^  -\([a-zA-Z]\), -\(-[a-z-]*\).*/Fl \1 , Fl \2/p; s/^  -\(-[a-z-]*\).*/Fl \1/p; s/^  -\([a-zA-Z]\) .*/Fl \1/p'
}

# Reads lines of mdoc, at least one. Notes those that are in no entry of FILE.
expect_entries() { # FILE WHERE
    sort -u >expected
    [ -s expected ] || fail "found nothing to look for in $2"
    while read -r item; do
        grep -Eq "^\.It( .*)? $item( |\$)" "$1" || echo "$2 has no entry for: $item"
    done <expected >>missing
}

say "options of the programs"
for page in raftfs.1 raftfs-run.1 raftfsd.8 raftfsctl.8; do
    "${page%.*}" --help | options | expect_entries "$man/$page" "$page"
done
sh "$top/cluster/archive/install.sh" --help | options | expect_entries "$man/raftfs-install.8" raftfs-install.8
raftfs --help | sed -n 's/^  -o \([a-z_]*\)=.*/Cm \1/p' | expect_entries "$man/raftfs.1" raftfs.1

# The entries of one command of raftfsctl, with those nested in them, and of its own page if it has one.
entries_of() { # COMMAND
    awk -v command="$1" '
        /^\.Bl/ { depth++ }
        /^\.El/ { if (--depth == 0) inside = 0 }
        /^\.It/ && depth == 1 { inside = $2 == "Cm" && $3 == command && !/ Ta / }
        inside' "$man/raftfsctl.8"
    [ ! -e "$man/raftfsctl-$1.8" ] || cat "$man/raftfsctl-$1.8"
}

# A verb stands in the usage, "dump wal|state DIR", or begins a line below, "node add nID=...".
verbs_of() { # COMMAND
    raftfsctl "$1" --help | sed -n "s/^  raftfsctl $1 \[OPTION[^]]*\] \(.*\) - .*/\1/p; s/^$1 \([^ ]*\).*/\1/p" | tr '|' '\n' |
        sed -n 's/^ *\([a-z]\{3,\}\)\( .*\)\{0,1\}$/\1/p' | grep -vx "$1"
}

say "commands of raftfsctl, their verbs and their options"
raftfsctl --help | options >common
raftfsctl --help | sed -n '/^Commands:/,/^$/s/^  \([a-z]*\) .*/\1/p' >commands
grep -qx health commands && verbs_of node | grep -qx drain || fail "the help of raftfsctl has another form now"
sed -n '/^\.Ss Commands by task/,/^\.El/s/ Ta .*//p' "$man/raftfsctl.8" | sed 's/ , / , Cm /g' >table
while read -r command; do
    entries_of "$command" >entries
    echo "Cm $command" | expect_entries table "the table of commands in raftfsctl.8"
    raftfsctl "$command" --help | options | grep -vxFf common >own
    {
        echo "Cm $command"
        verbs_of "$command" | sed "s/^/Cm $command /"
        sed 's/.*, //' own
    } | expect_entries entries "raftfsctl.8, $command,"
    # The short form of an option that many commands have, such as -j, is given once.
    cat "$man/raftfsctl.8" >>entries
    [ ! -s own ] || expect_entries entries "raftfsctl.8, $command," <own
done <commands

say "keys of the configuration"
echo "no-such-key-at-all 1" >conf
raftfsd -c conf 2>refusal
[ "$(wc -c <refusal)" -lt 600 ] || fail "the list of keys may be truncated (struct errmsg)"
grep -v ' Ta ' "$man/raftfs.conf.5" >entries
sed -n 's/.*known are: //p' refusal | tr -s ', ' '\n' | sed 's/^/Ic /' | expect_entries entries raftfs.conf.5

[ ! -s missing ] || fail "$(cat missing)"
