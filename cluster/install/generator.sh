#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# A systemd.generator(7): each raftfs line of fstab with _netdev and without noauto gets a raftfs-mount@.service.
# So fstab is the only state, and there is no unit to enable or disable.
PATH=/usr/sbin:/usr/bin:/sbin:/bin
wants=${1:?the directory for units}/remote-fs.target.wants
findmnt --fstab --raw --noheadings --types fuse.raftfs --output TARGET,OPTIONS | while read -r target options; do
    case ,$options, in
    *,noauto,*) ;;
    *,_netdev,*)
        # The shell's own printf does not know findmnt's \xNN.
        unit=$(systemd-escape --path --template=raftfs-mount@.service "$(realpath -m "$(env printf %b "$target")")") &&
            mkdir -p "$wants" && ln -sf "${0%/*/*}/system/raftfs-mount@.service" "$wants/$unit"
        ;;
    esac
done
