#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# session_nice.sh COMMAND... - runs it, and makes its nice value count against other Unix sessions.
#
# meson calls setsid(2) for each test. With autogroup (sched(7)), the kernel then gives each test as much processor time
# as all shell tests together, whatever its nice value.
read -r _ _ _ _ _ leader _ </proc/self/stat
[ "$leader" != $$ ] || nice 2>/dev/null >/proc/self/autogroup
exec "$@"
