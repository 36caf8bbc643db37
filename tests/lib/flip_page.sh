# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# flip_page.sh - damages file data on the disk of a node, which may be running. For shell tests, after sh/lib.sh.

command -v python3 >/dev/null || skip "no python3"
expect_damage

# Flips a bit in each page file and blob file under DIR that has the 32 bytes which FILE has at OFFSET. Fails if none has.
flip_page() { # DIR FILE OFFSET
    python3 - "$@" <<'END'
import pathlib, re, sys
wanted, found = open(sys.argv[2], "rb").read()[int(sys.argv[3]):][:32], 0
for path in [p for kind in ("pages", "blob") for p in pathlib.Path(sys.argv[1]).glob("groups/*/*." + kind)]:
    with open(path, "r+b") as f:
        for match in re.finditer(re.escape(wanted), f.read()):
            f.seek(match.start())
            found += f.write(bytes([wanted[0] ^ 4]))
sys.exit(not found)
END
}

# The same, once the node has written that page.
damage() { wait_for 60 flip_page "$@" || fail "$1 has no page with byte $3 of $2"; }
