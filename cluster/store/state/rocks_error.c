/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/state/rocks_error.h"

#include <errno.h>
#include <rocksdb/c.h>
#include <stdlib.h>
#include <string.h>
#include "cluster/base/lack.h"

int rocks_read_code(int no)
{
    const int err = err_from_errno(no);
    return err_is_lack(err) ? err : -ERR_CORRUPT;
}

/* Removes all codes from the text. Returns the first, or 0. */
static int take_code(char *text)
{
    int first = 0;
    for (char *end, *mark = text; (mark = strchr(mark, ROCKS_CODE_MARK)) != NULL;) {
        const long code = strtol(mark + 1, &end, 10);
        if (code >= 0 || *end != ROCKS_CODE_MARK) {
            mark++;
            continue;
        }
        memmove(mark, end + 1, strlen(end + 1) + 1);
        first = first ? first : (int)code;
    }
    return first;
}

/* RocksDB's own file layer, which writes, ends its messages with the system's text. */
static int errno_at_end(const char *text)
{
    static const int known[] = {ENOSPC, EDQUOT, EACCES, EPERM, EMFILE, ENFILE, ENOMEM, ENOENT};
    g_autofree char *line = g_strchomp(g_strdup(text));
    for (size_t i = 0; i < ARRAY_LEN(known); i++)
        if (g_str_has_suffix(line, strerror(known[i])))
            return known[i];
    return 0;
}

/* Of an error that RocksDB has found by itself. */
static int own_code(const char *text)
{
    const int no = errno_at_end(text);
    if (no == ENOSPC || no == EDQUOT || g_str_has_prefix(text, "IO error: No space left"))
        return -ERR_NO_SPACE;
    if (g_str_has_prefix(text, "IO error: lock hold by current process") ||
        g_str_has_prefix(text, "IO error: While lock file"))
        return -ERR_LOCKED;
    if (no != 0)
        return rocks_read_code(no); /* a lack, or a file that others name is missing */
    return g_str_has_prefix(text, "Corruption") ? -ERR_CORRUPT : -ERR_IO;
}

int rocks_error(char *text, const char *what, struct errmsg *msg)
{
    int code = take_code(text);
    if (code == 0)
        code = own_code(text);
    if (code == -ERR_LOCKED)
        errmsg_set(msg, code, "%s: in use by another process", what);
    else
        errmsg_set(msg, code, "%s: %s", what, text);
    rocksdb_free(text);
    return code;
}
