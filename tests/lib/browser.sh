# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154
# browser.sh - a live tab of Chromium, for the tests of the status page. Source it after sh/lib.sh.
#
#   browser_start              its home is $T, and its profile $T/browser. It uses the descriptors 7 and 8
#   browse URL
#   page EXPRESSION            prints its value in the page
#   devtools METHOD JSON       calls a method of the DevTools protocol
#   text_of ID                 prints the text of an element, with blanks between its parts
#   shows ID PATTERN           waits until that matches an extended regular expression, or fails the test
#   lacks ID PATTERN           fails the test if it matches now
#   picture NAME               saves NAME.png in the directory $RAFTFS_PICTURES, if that is set

browser_ask() {
    printf '%s\n' "$*" >&7 && IFS= read -r browser_answer <&8 && printf '%s\n' "$browser_answer"
}
page() { browser_ask eval "$1"; }
devtools() { browser_ask call "$1" "$2" >"$T/.devtools" && ! grep -q '"error' "$T/.devtools" || fail "$1: $(cat "$T/.devtools")"; }

browser_start() {
    command -v chromium >/dev/null || skip "no chromium"
    mkfifo "$T/to-browser" "$T/from-browser" || fail "mkfifo"
    HOME=$T python3 "$top/tests/lib/browser.py" "$T/browser" <"$T/to-browser" >"$T/from-browser" 2>"$T/browser.txt" &
    exec 7>"$T/to-browser" 8<"$T/from-browser"
    [ "$(page '1 + 1')" = 2 ] || skip "chromium does not start here"
}
browse() { devtools Page.navigate "{\"url\": \"$1\"}"; }

text_of() { page "document.getElementById('$1').innerText"; }
text_matches() { text_of "$1" | grep -qE -- "$2"; }
shows() { wait_for 40 text_matches "$1" "$2" || fail "#$1 does not show '$2': $(text_of "$1"); headline: $(text_of health) $(text_of age)"; }
lacks() { ! text_matches "$1" "$2" || fail "#$1 shows '$2': $(text_of "$1")"; }
picture() { [ -z "${RAFTFS_PICTURES:-}" ] || browser_ask shot "$RAFTFS_PICTURES/$1.png" >/dev/null; }
