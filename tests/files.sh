#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# files.sh FOLDER... - prints what each source file in and below the folders is for.
#
# That is the first sentence of the comment with which the file begins. A header speaks for the source of the same
# name. A file without such a comment gets a question mark, which tidy.sh refuses.
set -u
[ $# -gt 0 ] || set -- ""
for folder; do
    [ -d "$folder" ] || {
        echo "usage: files.sh FOLDER..., for example sh tests/files.sh cluster/raft" >&2
        exit 2
    }
done

find "$@" -name '*.[ch]' -o -name '*.cc' | LC_ALL=C sort | awk '
    function purpose(path,    line, text) {
        while ((getline line <path) > 0 && (text != "" || line ~ /^\/\*|^$/)) {
            if (line !~ /SPDX-License/) text = text line (line == "" ? "" : " ")
            if (text ~ /\*\// || line == " *") break
        }
        close(path)
        gsub(/^\/\*|\*\/.*| \* /, " ", text)
        gsub(/  +/, " ", text)
        sub(/^ ([a-z_0-9.]+ - )?/, "", text)
        sub(/\. +([A-Z`].*)?$/, ".", text)
        return text
    }
    { paths[NR] = $0; exists[$0] = 1; if (length > width) width = length }
    END {
        for (i = 1; i <= NR; i++) {
            header = paths[i]
            if (sub(/\.cc?$/, ".h", header) && header in exists) continue
            text = purpose(paths[i])
            printf "%-" width "s  %s\n", paths[i], text == "" ? "?" : text
        }
    }'
