/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rocks_error.h - what an error of RocksDB means here.
 *
 * RocksDB hands on nothing of an error but its message, which it may wrap in another, remember, or pass
 * to another thread. So our file layer (rocks_nowait.h) puts the code of err.h into the message, in
 * decimal between two ROCKS_CODE_MARK. All reads of files go through that layer.
 */
#pragma once

#ifdef __cplusplus
extern "C" {
#endif

#define ROCKS_CODE_MARK '\x1f'

struct errmsg;

/* The code for a file that cannot be opened or read, by its errno. Unless the process lacks something
 * (lack.h), that is -ERR_CORRUPT: a bad sector is repaired like a flipped bit. */
int rocks_read_code(int no);

/* Frees the error string; returns its code with the text in msg, "what: text". */
int rocks_error(char *text, const char *what, struct errmsg *msg);

#ifdef __cplusplus
}
#endif
