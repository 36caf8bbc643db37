#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# The upgrade of 801, from the sixth release, 0.6.0.
RELEASE=bffc5595 exec sh "$(dirname "$0")/801-a-cluster-is-upgraded-while-it-serves.sh"
