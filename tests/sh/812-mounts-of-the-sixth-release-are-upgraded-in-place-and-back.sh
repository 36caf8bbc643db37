#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/saved
# The restarts of 806, to and from the sixth release, 0.6.0.
RELEASE=bffc5595 exec sh "$(dirname "$0")/806-mounts-of-the-fourth-release-are-upgraded-in-place-and-back.sh"
