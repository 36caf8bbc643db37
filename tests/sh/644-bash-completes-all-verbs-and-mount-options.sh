#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: cluster/install
# Completion reads --help. It must offer exactly the verbs of the manual, all settings, and all mount options of the
# manual and the parser.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/completion.sh"
# From entries such as ".It Cm node add Ar ..." and ".It Cm balance Op Cm auto | manual".
documented_verbs() { # COMMAND
    grep -v ' Ta ' "$top/man/raftfsctl.8" | sed -n 's/ , \(Cm \)\{0,1\}/\n/g; s/^\.It Cm //p' |
        sed -nE "s/^$1 (O[op] )?(Cm )?([a-z]+( \| (Cm )?[a-z]+)*).*/\3/p" | tr ' ' '\n' | grep -x '[[:lower:]]*' | sort -u | xargs
}

commands=$(sed -n '/^\.Ss Commands by task/,/^\.El/{s/ Ta .*//; s/ , /\n/g; s/^\.It Cm //p}' "$top/man/raftfsctl.8" |
    cut -d ' ' -f 1 | sort -u | xargs)
same "$(offers raftfsctl '')" "$commands" "commands"
for command in $commands; do
    case $command in
    help) verbs=$commands ;;
    set) verbs=$(sed -n 's/.*{SETTING_RECORDS "\([a-z-]*\)".*/\1/p' "$top/cluster/base/settings.c" | sort | xargs) ;;
    *) verbs=$(documented_verbs "$command") ;;
    esac
    same "$(offers raftfsctl "$command" '')" "$verbs" "verbs of $command"
done
same "$(offers raftfsctl --conf = admin.conf set --timeout 5 jobs '')" "all default off" "values"
same "$(offers raftfsctl set job-access '')" "all default network none" "values of job-access"
same "$(offers raftfsctl -c '')" "" "in place of a file"
same "$(offers raftfsctl upgrade --j)" --json "options"
PATH=$bin/mr/local:$PATH
same "$(offers raftfs-run --m)" --mount= "options of raftfs-run"

offers raftfs -o '' | tr -d = | tr ' ' '\n' >offered
{
    sed -n '/^\.Sh .*OPTIONS/,/^\.Sh PRIVATE/{s/ Ns .*//; s/ , /\n/g; s/^\.It Cm //p}' "$top/man/raftfs.1"
    sed -n 's/.*OPTION("\([a-z_]\{1,\}\).*/\1/p' "$top/fs/fuse/options.c"
} >known
grep -qx max_read known && grep -qx remount known || fail "the manual or the parser has another form now"
same "$(grep -vxFf offered known | xargs)" "" "mount options that are not offered"
same "$(offers raftfs -o conf = /a,writeb)" /a,writeback "after another option"
same "$(offers raftfs -o conf = wr)" "" "in place of a file"
