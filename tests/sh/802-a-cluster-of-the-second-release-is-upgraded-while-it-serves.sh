#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node
# The upgrade of 801, from the second release.
RELEASE=1709617a exec sh "$(dirname "$0")/801-a-cluster-is-upgraded-while-it-serves.sh"
