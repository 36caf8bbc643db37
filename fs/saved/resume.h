/* SPDX-License-Identifier: Apache-2.0 */
/* resume.h - the command by which a user accepts all losses of a mount. */
#pragma once

#define WRITEBACK_XATTR  "raftfs.writeback"
#define WRITEBACK_RESUME "resume"
/* The mount point follows it. */
#define WRITEBACK_RESUME_COMMAND "setfattr -n " WRITEBACK_XATTR " -v " WRITEBACK_RESUME
