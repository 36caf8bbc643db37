/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mounted_paths.h - judges the paths that a job's commands name by where they lead through the raftfs mounts of this
 * machine. That finds what the endings of a path (input_privacy.h) do not show: a mount point, what lies above it,
 * a bind mount, and a symbolic link with an absolute target. It looks up no path of the machine, since that could be
 * a request to this very mount.
 */
#pragma once

#include "mr/input_privacy.h"

/* For one stage. */
void mounted_paths_judge(struct input_privacy *p, const struct volume_caller *who,
                         const struct spec *s);
