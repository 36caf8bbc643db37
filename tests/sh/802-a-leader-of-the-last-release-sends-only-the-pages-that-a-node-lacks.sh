#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node cluster/store
# The return of 470, to a leader of the last release.
LEADER=released exec sh "$(dirname "$0")/470-a-node-that-returns-is-sent-only-the-pages-that-it-lacks.sh"
