# SPDX-License-Identifier: Apache-2.0
# recipe.sh - for shell tests of what a manual tells users to type for other programs.

# shellcheck shell=sh
# Prints the literal block behind the comment `recipe: NAME`, with $T/mnt for /mnt/kv. Its only escape may be \e.
recipe() { # PAGE NAME
    # shellcheck disable=SC2154 # of sh/lib.sh
    sed -n "/^\.\\\\\" recipe: $2\$/,/^\.Ed/p" "$top/man/$1" | sed "/^\./d; s/\\\\e/\\\\/g; s|/mnt/kv|$T/mnt|g" | grep . ||
        fail "$1 has no recipe $2" >&2
}

# Prints an installed manifest for Kubernetes, with $T/mnt for /mnt/kv.
manifest() { sed "s|/mnt/kv|$T/mnt|g" "$top/cluster/install/kubernetes-$1.yaml"; }
