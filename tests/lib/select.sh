# SPDX-License-Identifier: Apache-2.0
# select.sh - which tests a run includes. Sourced by run.sh, which sets $top, $tier, and $folder or $pattern.
#
# A test is included if the tier has it (tests/tiers), it belongs to the folder, and its name contains the pattern.
#
#   selected_meson DIR SUITE...   prints these tests of a build directory, as meson describes them, one a line
#   selected_shell                prints the names of the shell tests
#   selected_fuzz                 prints the names of the fuzz targets

# shellcheck shell=sh disable=SC2154 # run.sh sets them

# Copies those lines of the input whose first field names a test that this tier has.
in_tier() { # KIND LOWEST: the tier of tests that the table does not name
    awk -v kind="$1" -v lowest="$2" -v tier="$tier" '
        BEGIN { rank["quick"] = 1; rank["default"] = 2; rank["long"] = 3 }
        NR == FNR { if ($1 in rank) for (i = 2; i <= NF; i++) named[$i] = $1; next }
        {
            name = kind == "sh" ? "sh/" substr($1, 1, 3) : $1
            if (rank[name in named ? named[name] : lowest] <= rank[tier]) print
        }' "$top/tests/tiers" -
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

# A regular expression for the numbers of the folder's shell tests.
folder_shell_tests() {
    case $folder in
    '' | tests/sh) echo . ;;
    fs) echo '^([12]|3[2-9])' ;;
    cluster) echo '^(3[01]|[4678])' ;;
    mr) echo '^5' ;;
    *) echo '^$' ;;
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
        in_tier meson quick | cut -d ' ' -f 2-
}

selected_shell() {
    find "$top/tests/sh" -name '[0-9]*.sh' -name "*$pattern*" -printf '%f\n' | sed 's/\.sh$//' | sort |
        grep -E "$(folder_shell_tests)" | in_tier sh default
}

# A target belongs to the folders whose headers it includes.
selected_fuzz() {
    [ "$tier" != quick ] || return 0
    for name in $(fuzz_targets "$build/gcc" | sed 's/^/fuzz:/' | grep -F -- "$pattern" | cut -d : -f 2); do
        case $folder in
        '' | tests/fuzz) echo "$name" ;;
        *) ! grep -q "^#include \"$folder/" "$top/tests/fuzz/$name.c" || echo "$name" ;;
        esac
    done
}
