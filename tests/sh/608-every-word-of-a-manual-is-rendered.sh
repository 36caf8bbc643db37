#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: man
# Every word of each manual's text appears in its rendering, and quotes and brackets close where they seem to.
. "$(dirname "$0")/lib.sh"
for tool in python3 mandoc groff; do command -v $tool >/dev/null || skip "no $tool"; done
check() { python3 "$top/tests/lib/rendering.py" "$@"; }

check "$top"/man/*.[1-8] || fail "the manuals"
for page in "$top"/man/*.[1-8]; do
    groff -mdoc -Tutf8 -rLL=78n "$page" 2>&1 >/dev/null | grep 'break line' && fail "a table in $page is too wide"
done

say "the check finds such mistakes"
is_refused() { # LINE TEXT
    printf '%s\n' '.Dd January 1, 2026' '.Dt T 1' .Os '.Sh NAME' '.Nm t' '.Nd test' '.Sh DESCRIPTION' \
        '.Bl -tag -width Ds' "$1" text .El >t.1
    expect_fail check t.1 -- "t.1:9: $2"
}
for word in No In An At 'Do' So; do is_refused ".It $word replica is intact" "mandoc does not render \"$word\""; done
is_refused '.It Ql ok , Ql full' "a quote or bracket"
is_refused '.It data Pq cached Ta kernel' "a quote or bracket"
