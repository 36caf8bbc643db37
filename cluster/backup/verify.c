/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/verify.h"

#include <fcntl.h>
#include "cluster/backup/verified.h"

/* A backup and those that it builds on, the newest first. */
struct lineage {
    struct backup_file *files[CHAIN_MAX];
    unsigned n;
};

static void set_damage(struct backup_file *f, const char *text)
{
    if (!f->damage)
        f->damage = g_strdup(text);
}

static void on_damage(void *ctx, unsigned stream, const char *text)
{
    const struct lineage *l = ctx;
    set_damage(l->files[stream], text);
}

int verify_stream(struct stream *s, struct errmsg *msg)
{
    struct moment_row row;
    int rc = 0;
    while (rc == 0)
        rc = stream_next(s, &row, msg);
    return rc == 1 && stream_totals(s)->lost > 0 ? stream_gap_error(s, msg) : MIN(rc, 0);
}

static void read_alone(const struct backup_dir *s, struct backup_file *f)
{
    struct stream *CLEANUP(stream_close) stream = NULL;
    struct errmsg msg = {""};
    g_autofree char *path = g_build_filename(s->dir, f->name, NULL);
    if (f->cut)
        f->damage = g_strdup_printf("%s is truncated", path);
    else if (stream_open(path, open(path, O_RDONLY | O_CLOEXEC), s->key, &stream, &msg) < 0 ||
             verify_stream(stream, &msg) < 0)
        set_damage(f, msg.text);
    f->checked = true;
}

/* As a restore would: this also finds a value that is left out, and is in no file below. */
static void read_together(const struct backup_dir *s, struct lineage *l, struct verify_totals *t)
{
    struct chain *CLEANUP(chain_destroy) chain = NULL;
    struct errmsg msg = {""};
    struct moment_row row;
    if (backup_dir_chain(s, l->files[0], &chain, &msg) < 0) {
        set_damage(l->files[0], msg.text);
        return;
    }
    chain_skip_damage(chain, on_damage, l);
    while (chain_next(chain, &row, &msg) == 0) {
        t->keys++;
        t->bytes += row.value.n;
    }
    t->known = true;
    for (unsigned i = 0; i < l->n; i++)
        l->files[i]->checked = true;
}

const struct backup_file *verify_backup(const struct backup_dir *s, struct backup_file *f,
                                        struct verify_totals *ret)
{
    struct lineage l = {.files = {f}, .n = 1};
    struct verify_totals totals = {0};
    const struct backup_file *faulty = NULL;
    bool unread = !f->checked;
    for (struct backup_file *b = backup_dir_base(s, f); b && l.n < CHAIN_MAX;
         b = backup_dir_base(s, b)) {
        l.files[l.n++] = b;
        unread &= !b->checked;
    }
    if (unread && backup_dir_depth(s, f) > 0)
        read_together(s, &l, &totals);
    for (unsigned i = 0; i < l.n; i++)
        if (!l.files[i]->checked)
            read_alone(s, l.files[i]);
    struct backup_file *oldest = l.files[l.n - 1];
    if (oldest->head.base && !oldest->damage)
        oldest->damage =
            g_strdup_printf("%s/%s builds on a backup that is missing", s->dir, oldest->name);
    for (unsigned i = 0; i < l.n && !faulty; i++)
        faulty = l.files[i]->damage ? l.files[i] : NULL;
    if (faulty)
        verified_forget(s->dir);
    if (ret)
        *ret = totals;
    return faulty;
}
