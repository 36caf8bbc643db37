#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node
# The upgrade of 801, from the third release.
RELEASE=8a6a4542 exec sh "$(dirname "$0")/801-a-cluster-is-upgraded-while-it-serves.sh"
