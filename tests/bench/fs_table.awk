# SPDX-License-Identifier: Apache-2.0
# fs_table.awk - formats a table of fs.sh. Its input has the heading first, and tabs between cells.
#
#   awk -v format=text|markdown|mdoc -f fs_table.awk
#
# Markdown is for README.md, and leaves out the null daemon and the row of memory. mdoc is for raftfs-performance(7).
BEGIN { FS = "\t" }
format == "markdown" && /^Memory/ { next }
{
    rows++
    for (i = 1; i <= NF; i++) {
        cell[rows, i] = $i
        if (length($i) > length(widest[i])) widest[i] = $i
    }
    columns = NF
}

function text(    r, i) {
    for (r = 1; r <= rows; r++) {
        printf "%-" length(widest[1]) "s", cell[r, 1]
        for (i = 2; i <= columns; i++) printf "  %" length(widest[i]) "s", cell[r, i]
        print ""
    }
}

function markdown(    r, i, rule) {
    for (r = 1; r <= rows; r++) {
        printf "| %s |", (r == 1 ? "seconds" : cell[r, 1])
        rule = "|---|"
        for (i = 2; i <= columns; i++) {
            if (cell[1, i] == "null") continue
            printf " %s |", (r == 1 && cell[r, i] == "writeback" ? "raftfs, `-o writeback`" : cell[r, i])
            rule = rule "---:|"
        }
        print (r == 1 ? "\n" rule : "")
    }
}

function mdoc(    r, i) {
    printf ".Bl -column"
    for (i = 1; i <= columns; i++) printf " \"%s\"", widest[i]
    print ""
    for (r = 1; r <= rows; r++) {
        for (i = 1; i <= columns; i++) printf "%s %s%s", (i == 1 ? ".It" : " Ta"), (r == 1 ? "Sy " : ""), cell[r, i]
        print ""
    }
    print ".El"
}

END {
    if (format == "markdown") markdown()
    else if (format == "mdoc") mdoc()
    else text()
}
