#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# debian-libraries.sh DIR - links Debian's own libstdc++ and libgcc_s into DIR, and prints its path for LD_LIBRARY_PATH or -L.
#
# Where a newer GCC is installed, its libraries come first, and ldconfig may even have turned Debian's links to them.
set -eu
arch=$(dpkg --print-architecture)
libstdcxx=$(dpkg-query -L "libstdc++6:$arch" | grep '/libstdc++\.so\.6\.[0-9.]*$')
libgcc=$(dpkg-query -L "libgcc-s1:$arch" | grep '/libgcc_s\.so\.1$')
mkdir -p "$1"
cd "$1"
ln -sf "$libstdcxx" libstdc++.so.6
ln -sf "$libstdcxx" libstdc++.so
ln -sf "$libgcc" .
pwd
