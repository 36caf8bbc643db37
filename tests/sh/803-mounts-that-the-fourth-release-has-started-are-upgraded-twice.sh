#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs/fuse fs/saved
# The restarts of 806, with the holders of 0.4.0, the first release that has them. A restart never replaces a holder.
STARTED_BY=5368616e exec sh "$(dirname "$0")/806-mounts-of-the-last-release-are-upgraded-in-place-and-back.sh"
