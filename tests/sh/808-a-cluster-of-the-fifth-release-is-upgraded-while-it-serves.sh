#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# The upgrade of 801, from the fifth release, 0.5.0.
RELEASE=6b41d847 exec sh "$(dirname "$0")/801-a-cluster-is-upgraded-while-it-serves.sh"
