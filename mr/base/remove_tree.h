/* SPDX-License-Identifier: Apache-2.0 */
/* remove_tree.h - removes what commands have left on the local disk. */
#pragma once

/* Others may change the tree meanwhile, though not the directory that holds it. In a user's
 * directory, directories of other users stay. Errors are ignored. */
void remove_tree(const char *path);
/* The same for a name in `dir`, whose owner may replace it. */
void remove_tree_in(const char *dir, const char *name);
