/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/state/format.h"

#include <errno.h>
#include <stdio.h>
#include "cluster/store/state/dir.h"
#include "cluster/store/state/rocks_error.h"

#define FORMAT_FILE    "FORMAT"
#define FORMAT_PATTERN "raftfs store %u\n"
#define FORMAT_TABLES  1u
#define FORMAT_PAGES   2u

int store_format_write(const char *dir, bool has_pages)
{
    g_autofree char *text =
        g_strdup_printf(FORMAT_PATTERN, has_pages ? FORMAT_PAGES : FORMAT_TABLES);
    return dir_write_file(dir, FORMAT_FILE, bytes_str(text));
}

static bool is_of_a_store(const char *name)
{
    return g_str_has_suffix(name, ".sst") || g_str_has_suffix(name, ".blob") ||
           g_str_has_suffix(name, ".pages") || g_str_has_prefix(name, "MANIFEST-");
}

/* A new directory gets the version file before anything else; any other must have it. */
static int make_format(const char *dir, struct errmsg *msg)
{
    GPtrArray *files = NULL;
    int err = dir_files(dir, &files);
    if (err < 0)
        return errmsg_set(msg, err, "list %s: %s", dir, err_text(err));
    bool foreign = false, damaged = false;
    for (guint i = 0; i < files->len; i++) {
        foreign |= !g_str_has_prefix(files->pdata[i], FORMAT_FILE);
        damaged |= is_of_a_store(files->pdata[i]);
    }
    g_ptr_array_free(files, TRUE);
    if (damaged)
        return errmsg_set(msg, -ERR_CORRUPT, "%s holds a store, but no %s file", dir, FORMAT_FILE);
    if (foreign)
        return errmsg_set(msg, -ERR_FORMAT,
                          "%s is not empty and has no %s file: not a store of ours", dir,
                          FORMAT_FILE);
    err = store_format_write(dir, false);
    if (err < 0)
        return errmsg_set(msg, err, "write %s/%s: %s", dir, FORMAT_FILE, err_text(err));
    return 0;
}

int store_format_check(const char *dir, bool make, bool *ret_has_pages, struct errmsg *msg)
{
    g_autofree char *path = g_strdup_printf("%s/%s", dir, FORMAT_FILE);
    unsigned version = 0;
    FILE *file = fopen(path, "re");
    if (!file && err_from_errno(errno) != -ERR_NOT_FOUND)
        return errmsg_set(msg, rocks_read_code(errno), "read %s: %s", path, strerror(errno));
    const bool there = file != NULL;
    const bool read = there && fscanf(file, FORMAT_PATTERN, &version) == 1;
    if (file)
        (void)fclose(file);
    int err = 0;
    if (!there && make)
        err = make_format(dir, msg);
    else if (!there)
        err = errmsg_set(msg, -ERR_NOT_FOUND, "%s has no %s file: not a store of ours", dir,
                         FORMAT_FILE);
    else if (!read)
        err = errmsg_set(msg, -ERR_CORRUPT, "%s: not a version file", path);
    else if (version != FORMAT_TABLES && version != FORMAT_PAGES)
        err = errmsg_set(msg, -ERR_FORMAT, "%s: store format %u, this version of raftfs knows %u",
                         path, version, FORMAT_PAGES);
    if (err == 0)
        *ret_has_pages = version == FORMAT_PAGES;
    return err;
}
