#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# A systemd.generator(7): each raftfs line of fstab with _netdev that systemd mounts gets a raftfs-mount@.service.
# So fstab is the only state, and there is no unit to enable or disable.
PATH=/usr/sbin:/usr/bin:/sbin:/bin
set -f
: "${1:?the directory for units}"

# cluster/setup/mount_table.c has the same rule.
is_raftfs() { # TYPES SOURCE
    case ,$1, in
    *,raftfs,* | *,fuse.raftfs,* | *,fuse.*/raftfs,*) ;;
    *,fuse,* | *,fuse3,*) program=${2%%#*} && [ "${program##*/}" = raftfs ] ;;
    *) false ;;
    esac
}

# Prints the units that want the retries. As in systemd, those that the line names replace remote-fs.target, and
# override noauto unless it is an automount. A unit that requires the mount only wants the retries, which may fail.
wanting_units() { # OPTIONS
    case ,$1, in *,noauto,*) case ,$1, in *,x-systemd.automount,*) return ;; esac ;; esac
    case ,$1, in
    *,x-systemd.wanted-by=* | *,x-systemd.required-by=*)
        env printf '%b\n' "$1" | tr , '\n' | sed -nE 's/\\\\/\\/g; s/^x-systemd\.(wanted|required)-by=([[:alnum:]:_.@\\-]+)$/\2/p'
        ;;
    *,noauto,*) ;;
    *) echo remote-fs.target ;;
    esac
}

findmnt --fstab --raw --noheadings --output FSTYPE,SOURCE,TARGET,OPTIONS | while read -r types source target options; do
    is_raftfs "$types" "$source" || continue
    case ,$options, in *,_netdev,*) units=$(wanting_units "$options") ;; *) continue ;; esac
    [ -n "$units" ] || continue
    # The shell's own printf does not know findmnt's \xNN.
    point=$(realpath -m "$(env printf %b "$target")") && instance=$(systemd-escape --path "$point") || continue
    # A unit's name has up to 255 bytes. cluster/ctl/join/units.c computes the same hash, and start-mount reads the link.
    if [ ${#instance} -gt 234 ]; then
        instance=$(printf %s "$point" | sha256sum | cut -c 1-64)
        mkdir -p "$1/raftfs-paths" && ln -sfT "$point" "$1/raftfs-paths/$instance.mount"
    fi
    for unit in $units; do
        mkdir -p "$1/$unit.wants" &&
            ln -sf "${0%/*/*}/system/raftfs-mount@.service" "$1/$unit.wants/raftfs-mount@$instance.service"
    done
done
