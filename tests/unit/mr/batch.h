/* SPDX-License-Identifier: Apache-2.0 */
/* batch.h - the job "x" with the key `each`, whose command counts its runs and can be held or broken from outside. */
#pragma once

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "tests/unit/mr/rig.h"

#define BATCH_ITEMS 48 /* so that the first tasks of a job that runs once have three */

struct batch {
    struct rig g;
    const char *dir; /* $D of the command, on the local disk */
};

static inline void batch_begin(struct batch *b, unsigned nodes)
{
    rig_begin(&b->g, nodes);
    rig_mkdir(&b->g, "/in");
    rig_mkdir(&b->g, "/www");
    b->dir = t_tmpdir();
    T_OK(chmod(b->dir, 0777));
    rig_allow(&b->g, b->dir);
}

static inline fs_ino batch_ino(struct batch *b, const char *path)
{
    struct volume_attr a;
    T_OK(volume_resolve(b->g.v, NULL, path, false, &a));
    return a.ino;
}

/* Sets a file of /in in one step; NULL removes it. */
static inline void batch_save(struct batch *b, const char *name, const char *text)
{
    struct rig *g = &b->g;
    if (text)
        rig_put(g, "/saving", text);
    T_OK(text ? volume_rename(g->v, FS_ROOT, "saving", batch_ino(b, "/in"), name, 0, &g->who)
              : volume_unlink(g->v, batch_ino(b, "/in"), name, &g->who));
}

/* The numbers from 100 on, as lines; g_string_free. */
static inline GString *batch_numbers(unsigned n)
{
    GString *all = g_string_new(NULL);
    for (unsigned i = 0; i < n; i++)
        g_string_append_printf(all, "%u\n", 100 + i);
    return all;
}

/* The files /in/100 and so on, each with its name as a line. */
static inline void batch_files(struct batch *b, unsigned n)
{
    for (unsigned i = 100; i < 100 + n; i++) {
        g_autofree char *path = g_strdup_printf("/in/%u", i), *text = g_strdup_printf("%u\n", i);
        rig_put(&b->g, path, text);
    }
}

/* An item with the text T fails while there is a flag bad-T, and waits while there is hold-T. */
static inline void batch_flag(const struct batch *b, const char *name, bool set)
{
    g_autofree char *path = g_build_filename(b->dir, name, NULL);
    assert_true(set ? g_file_set_contents(path, "", 0, NULL) : unlink(path) == 0);
}

/* Each item prints its text, and counts itself; a file is also copied. It fails on nodes whose directory is named
 * in $BROKEN or $BROKEN2. */
static inline void batch_submit(struct batch *b, const char *keys)
{
    g_autofree char *spec = g_strdup_printf(
        "input: /in\nmap: D=%s t=$1; [ -z \"$2\" ] || { read -r t <$1; echo $t >$2; }\n"
        "  echo $t >>$D/runs; echo $t; for i in 1 2; do echo reporter:counter:raftfs,mine,1 >&2; "
        "done\n"
        "  while [ -e $D/hold-$t ]; do sleep 0.05; done\n"
        "  case $PWD in ${BROKEN-x}/* | ${BROKEN2-x}/*) exit 1;; esac; [ ! -e $D/bad-$t ]\n%s",
        b->dir, keys);
    T_OK(rig_submit(&b->g, "x", spec));
}

/* The texts of the items that have run, sorted. */
static inline const char *batch_peek_runs(const struct batch *b)
{
    g_autofree char *path = g_build_filename(b->dir, "runs", NULL), *text = NULL;
    return g_file_get_contents(path, &text, NULL, NULL) ? rig_sorted(text) : "";
}

/* The same, and forgets them. */
static inline const char *batch_runs(const struct batch *b)
{
    const char *runs = batch_peek_runs(b);
    if (*runs)
        batch_flag(b, "runs", false);
    return runs;
}

static inline bool batch_says(struct batch *b, const char *file, const char *text)
{
    return strstr(rig_cat(&b->g, strcmp(file, "last-error") ? "x" : NULL, file), text);
}

static inline void batch_run(struct batch *b, const char *keys, const char *end)
{
    batch_submit(b, keys);
    assert_string_equal(rig_wait(&b->g, "x"), end);
}

static inline void batch_resume(struct batch *b, const char *end)
{
    T_OK(rig_ctl(&b->g, "x", "resume"));
    assert_string_equal(rig_wait(&b->g, "x"), end);
}

/* Changes an input of an incremental job, and returns what has run. */
static inline const char *batch_update(struct batch *b, const char *name, const char *text)
{
    const uint64_t before = rig_counter(&b->g, "x", "updates");
    (void)batch_runs(b);
    batch_save(b, name, text);
    T_EVENTUALLY(rig_counter(&b->g, "x", "updates") > before);
    return batch_runs(b);
}

/* Items leave gaps in the numbers of the parts. */
static inline void batch_expect_output(struct batch *b, const char *want)
{
    g_autoptr(GString) all = g_string_new(NULL);
    for (unsigned i = 0; i < 200; i++) {
        g_autofree char *path = g_strdup_printf("/jobs/x/out/part-%05u", i);
        const char *part = rig_read(&b->g, path);
        g_string_append(all, part ? part : "");
    }
    assert_string_equal(all->str, want);
}
