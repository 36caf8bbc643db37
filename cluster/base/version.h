/* SPDX-License-Identifier: Apache-2.0 */
/*
 * version.h - the version of this build. The number is that of the top meson.build.
 *
 * version.c changes with each commit. So it is a library of its own (version_dep) that only the
 * programs link, and a commit rebuilds no other library and no test.
 */
#pragma once

/* The number alone, such as "0.4.0". */
extern const char version_number[];
/* For --version, such as "0.4.0 (8a6a4542, feature levels 1-7)". */
extern const char version_full[];
