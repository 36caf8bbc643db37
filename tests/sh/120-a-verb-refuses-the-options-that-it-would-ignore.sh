#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/install
# Each verb of raftfsctl takes its own options, -c and --timeout, and no others. None of this needs a cluster.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/completion.sh"

ends() { # STATUS MESSAGE WORD...
    status=$1 message=$2
    shift 2
    raftfsctl -c absent.conf "$@" >out 2>said
    same "$?" "$status" "the exit status of $*"
    grep -qF -- "$message" said || fail "$*: expected \"$message\", got: $(cat said)"
}
refuses() { ends 2 "$@"; }
# The command gets as far as the file that is missing.
accepts() { ends 1 absent "$@"; }

say "the refusal names the verb, and those that take the option"
refuses 'node list does not take --force, which is for node add, remove or drain' node list --force
refuses 'session dismiss does not take --json' session dismiss --json
refuses 'cert list does not take --finish' cert list --finish
refuses 'backup verify does not take --rate' backup verify --rate 1M absent
refuses 'scrub status does not take --no-wait' scrub status --no-wait
refuses 'upgrade does not take --ssh' upgrade --ssh

say "an option is refused in its short form, before the verb, and with its default value"
refuses 'backup prune does not take --json' backup prune -j --keep 1 absent
refuses 'node list does not take --zone' node --zone add list
refuses 'group join does not take --count' group join 1 --count 1

say "a verb's own options may stand before it, and -c and --timeout anywhere"
accepts node --force drain n1
accepts node --zone list --ssh add n2=127.0.0.1:1
accepts backup --timeout 5 verify -c absent.conf absent

say "a word behind -- is no option"
accepts snapshot remove -- --dry-run

say "a directory of backups may have the name of a verb"
refuses 'backup list: an argument is missing' backup list
mkdir list
accepts backup --full list

say "on a terminal, a mistyped verb of backup is not taken for a new directory"
typed() { script -qec "raftfsctl -c absent.conf backup $1" /dev/null </dev/null; }
for word in stats ls help; do
    typed $word >said
    same "$?" 2 "the exit status of backup $word"
    grep -qF "write ./$word" said || fail "backup $word: $(cat said)"
done
typed ./stats | grep -q absent.conf || fail "a path is refused"
accepts backup stats

say "a wrong verb gets the list of the right ones, and a wrong count gets the usage"
refuses 'a verb is missing: expected list, evict or dismiss' session
refuses 'unknown verb "kill": expected list, evict or dismiss' session kill 1
refuses 'raftfsctl node address nID HOST:PORT' node address n1
refuses 'node drain: unexpected argument "n2"' node drain n1 n2

say "the help and the completion of a verb have only its options"
same "$(offers raftfsctl node drain --)" "--conf= --force --help --timeout=" "options"
same "$(raftfsctl help node drain)" "$(raftfsctl node drain --help)" "help"
