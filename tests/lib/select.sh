# SPDX-License-Identifier: Apache-2.0
# select.sh - which tests a run includes. Sourced by run.sh, which sets $top, $build, $tier, $tiers, and $folder or $pattern.
#
# A test is included if it is in one of the tiers, belongs to the folder, and its name contains the pattern. A shell test
# names its tier and its folders in its third line, and its name must also match $shell_regex. For the others, tests/tiers
# has the tiers.
#
#   selected_meson DIR SUITE...   prints these tests of a build directory, as meson describes them, one a line
#   for_build LABEL               copies names of such tests, except those that --ci runs only on another build
#   selected_shell                prints the names of the shell tests, the slow ones first
#   selected_fuzz                 prints the names of the fuzz targets

# shellcheck shell=sh disable=SC2154 # run.sh sets them

# Copies those lines of the input whose first field names a test of meson in these tiers.
in_tiers() {
    awk -v tiers=" $tiers " '
        NR == FNR { if (!/^#/) for (i = 2; i <= NF; i++) tier[$i] = $1 ~ /^ci-/ ? "ci" : $1; next }
        index(tiers, " " ($1 in tier ? tier[$1] : "quick") " ")' "$top/tests/tiers" -
}

for_build() {
    case $tier:$1 in ci:plain) other=ci-asan ;; ci:asan) other=ci-plain ;; *) other=none ;; esac
    grep -vxF "$(sed -n "s/^$other //p" "$top/tests/tiers" | tr ' ' '\n')"
}

# A regular expression for the sources of the folder's unit tests.
folder_sources() {
    case $folder in
    '') echo . ;;
    cluster) echo '/tests/(unit/(?!fs/|mr/)|trace/|sim/|course/)' ;;
    cluster/raft) echo '/tests/(unit/raft|trace)/' ;;
    cluster/node*) echo '/tests/(unit/node|sim)/' ;;
    cluster/*) echo "/tests/unit/${folder#cluster/}/" ;;
    tests/*) echo "/$folder/" ;;
    *) echo "/tests/unit/$folder/" ;;
    esac
}

selected_meson() {
    info=$1/meson-info
    shift
    jq -r --arg pattern "$pattern" --arg sources "$(folder_sources)" --slurpfile targets "$info/intro-targets.json" '
        ($targets[0] | map(select(.type == "executable") |
            {key: .filename[0], value: any(.target_sources[].sources[]?; test($sources))}) | from_entries) as $in_folder |
        .[] | select(.suite - ($ARGS.positional | map("raftfs:" + .)) != .suite and (.name | contains($pattern))
            and ($sources == "." or $in_folder[.cmd[0]])) | "\(.name) \(tojson)"' "$info/intro-tests.json" --args "$@" |
        in_tiers | cut -d ' ' -f 2-
}

selected_shell() {
    awk -v tiers=" $tiers " -v folder="${folder#tests/sh}" -v pattern="$pattern" '
        FILENAME !~ /\.sh$/ { if ($1 == "first") for (i = 2; i <= NF; i++) rank[$i] = ++slow; next }
        FNR == 3 {
            name = FILENAME
            gsub(/.*\/|\.sh$/, "", name)
            in_folder = folder == ""
            for (i = 5; i <= NF; i++) if (index($i "/", folder "/") == 1) in_folder = 1
            number = "sh/" substr(name, 1, 3)
            if (in_folder && index(tiers, " " substr($3, 1, length($3) - 1) " ") && (pattern == "" || index(name, pattern)))
                print (number in rank ? rank[number] : 1000), name
        }' "$top/tests/tiers" "$top"/tests/sh/[0-9]*.sh | sort -n | cut -d ' ' -f 2 | sed -nE "/$shell_regex/p"
}

# A target belongs to the folders whose headers it includes.
selected_fuzz() {
    for name in $(fuzz_targets "$build/gcc" | sed 's/^/fuzz:/' | grep -F -- "$pattern" | cut -d : -f 2); do
        case $folder in
        '' | tests/fuzz) echo "$name" ;;
        *) ! grep -q "^#include \"$folder/" "$top/tests/fuzz/$name.c" || echo "$name" ;;
        esac
    done
}
