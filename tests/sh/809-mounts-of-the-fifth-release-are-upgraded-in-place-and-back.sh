#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/saved
# The restarts of 806, to and from the fifth release, 0.5.0.
RELEASE=6b41d847 exec sh "$(dirname "$0")/806-mounts-of-the-fourth-release-are-upgraded-in-place-and-back.sh"
