#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node
# The upgrade of 801, from the fourth release, 0.4.0.
RELEASE=5368616e exec sh "$(dirname "$0")/801-a-cluster-is-upgraded-while-it-serves.sh"
