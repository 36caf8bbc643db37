#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/store cluster/ctl
# The held upgrade of 807, from the sixth release, 0.6.0, and back.
RELEASE=bffc5595 exec sh "$(dirname "$0")/807-a-held-upgrade-goes-back-with-all-its-data.sh"
