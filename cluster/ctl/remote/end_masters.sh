#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# end_masters.sh DIR SSH - at the end of its input, ends the masters whose sockets are in DIR, and removes DIR.
dir=$1 ssh=$2
trap '' HUP INT TERM # systemd signals all processes of a unit
read -r _

# An ssh that is still logging in then cannot make its socket, and ends.
mv "$dir" "$dir.old" && dir=$dir.old
for socket in "$dir"/*; do
    [ ! -S "$socket" ] || timeout -s KILL 5 "$ssh" -F /dev/null -S "$socket" -O exit master &
done
wait
rm -rf "$dir"
