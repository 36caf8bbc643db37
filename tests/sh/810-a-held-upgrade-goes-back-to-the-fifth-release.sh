#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node cluster/store cluster/ctl
# The held upgrade of 807, from the fifth release, 0.5.0, and back.
RELEASE=6b41d847 exec sh "$(dirname "$0")/807-a-held-upgrade-goes-back-with-all-its-data.sh"
