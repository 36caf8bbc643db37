#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# A systemd.generator(7): each raftfs line of fstab with _netdev and without noauto gets a raftfs-mount@.service.
# So fstab is the only state, and there is no unit to enable or disable.
PATH=/usr/sbin:/usr/bin:/sbin:/bin
wants=${1:?the directory for units}/remote-fs.target.wants

# cluster/setup/mount_table.c has the same rule.
is_raftfs() { # TYPES SOURCE
    case ,$1, in
    *,raftfs,* | *,fuse.raftfs,* | *,fuse.*/raftfs,*) ;;
    *,fuse,* | *,fuse3,*) program=${2%%#*} && [ "${program##*/}" = raftfs ] ;;
    *) false ;;
    esac
}

findmnt --fstab --raw --noheadings --output FSTYPE,SOURCE,TARGET,OPTIONS | while read -r types source target options; do
    is_raftfs "$types" "$source" || continue
    case ,$options, in *,noauto,*) continue ;; *,_netdev,*) ;; *) continue ;; esac
    # The shell's own printf does not know findmnt's \xNN.
    point=$(realpath -m "$(env printf %b "$target")") && instance=$(systemd-escape --path "$point") || continue
    # A unit's name has up to 255 bytes. cluster/ctl/join/units.c computes the same hash, and start-mount reads the link.
    if [ ${#instance} -gt 234 ]; then
        instance=$(printf %s "$point" | sha256sum | cut -c 1-64)
        mkdir -p "$1/raftfs-paths" && ln -sfT "$point" "$1/raftfs-paths/$instance.mount"
    fi
    mkdir -p "$wants" && ln -sf "${0%/*/*}/system/raftfs-mount@.service" "$wants/raftfs-mount@$instance.service"
done
