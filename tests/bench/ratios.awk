# SPDX-License-Identifier: Apache-2.0
# ratios.awk - turns the samples of one trial into rows of the table of compare.sh.
#
#   awk -v trial=NAME -f ratios.awk
#
# The input has lines "ROW SYSTEM VALUE less|more" with tabs; a SYSTEM with an @ is the last release.
BEGIN { FS = OFS = "\t" }
!($1 in better) { order[++rows] = $1; better[$1] = $4 }
{
    key = $1 SUBSEP ($2 ~ /@/ ? "old" : "new")
    for (i = ++count[key]; i > 1 && sorted[key, i - 1] > $3 + 0; i--) sorted[key, i] = sorted[key, i - 1]
    sorted[key, i] = $3 + 0
}

function median(row, side,    n) {
    n = count[row, side]
    return (sorted[row, side, int((n + 1) / 2)] + sorted[row, side, int(n / 2) + 1]) / 2
}

END {
    for (r = 1; r <= rows; r++) {
        row = order[r]
        if (!count[row, "old"] || !count[row, "new"]) continue
        old = median(row, "old")
        new = median(row, "new")
        above = better[row] == "more" ? old : new
        below = better[row] == "more" ? new : old
        ratio = below ? sprintf("%.2f", above / below) : above ? "inf" : "1.00"
        print trial, row, count[row, "new"], old, new, ratio, (above && above >= 1.2 * below ? "worse" : "")
    }
}
