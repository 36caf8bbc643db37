#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup cluster/ctl
# backup newkey writes its file only after the key was typed from a copy. Another implementation decrypts format 3.
. "$(dirname "$0")/lib.sh"
type_key() { python3 "$top/tests/lib/type_key.py" "$@" >shown; }

say "wrong answers leave no file"
for answers in "wrong wrong wrong" end; do
    # shellcheck disable=SC2086 # a list
    type_key key $answers
    same "$? $(wc -w <shown) $(echo key*)" "1 9 key*" "the status, the groups and the files after $answers"
done

say "a typing error may be corrected"
type_key key wrong right || fail "newkey"
same "$(grep -v '^#' key) $(stat -c %a key)" "$(cat shown) 600" "the file"

say "it overwrites nothing, and needs a terminal"
expect_fail raftfsctl backup newkey key -- "already exists"
expect_fail raftfsctl backup newkey missing/key -- "No such file"
expect_fail raftfsctl backup newkey other -- "needs a terminal"
expect_fail raftfsctl backup newkey -- "is missing: raftfsctl backup newkey FILE"

say "a printed key is private, and a full disk is an error"
raftfsctl backup newkey - >printed || fail "newkey -"
same "$(wc -w <printed) $(stat -c %a printed)" "9 600" "the groups and the mode"
! raftfsctl backup newkey - >/dev/full 2>said || fail "it has lost a key with status 0"

say "the format is what its description says"
known=$(grep -o '00010203[0-9a-f ]*' "$top/tests/unit/backup/keyed.h")
python3 "$top/tests/lib/decrypt_backup.py" "$known" "$top/tests/data/backup-v3.full" >rows || fail "decrypt"
grep -qa "one one one.*two" rows || fail "the rows: $(od -c rows)"
echo "$known" | raftfsctl backup verify --key /dev/stdin "$top/tests/data/backup-v3.full" >/dev/null || fail "a key from a pipe"
