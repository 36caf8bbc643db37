/* SPDX-License-Identifier: Apache-2.0 */
/* Concatenates the skipped records of the winning attempts (mr/service/skipped.h). */
#include "mr/service/skipped.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include "mr/base/escape.h"
#include "mr/base/remarks.h"
#include "mr/job_acl.h"
#include "mr/service/coord/incremental.h"
#include "mr/service/remedy.h"
#include "mr/stage.h"
#include "mr/task/taskio.h"

#define COPY_BYTES  KIB(256)
#define NAMED_BYTES 300 /* of the places in an error */

uint64_t coord_skipped_by(const struct task_record *t)
{
    return t->winner ? counters_get(t->counters, t->n_counters, TASK_SKIPPED_COUNTER, 0) : 0;
}

struct gathering {
    struct volume *volume;
    fs_ino work_dir;
    struct volume_caller who; /* the job's user */
    struct volume_file *to;
    uint64_t at;
    uint8_t *buf;
    GString *places;
};

/* The first columns of the lines, as far as they fit an error. */
static void name_places(struct gathering *g, const uint8_t *p, size_t n)
{
    for (const uint8_t *end = p + n, *nl; p < end && g->places->len < NAMED_BYTES; p = nl + 1) {
        nl = memchr(p, '\n', (size_t)(end - p));
        const uint8_t *tab = nl ? memchr(p, '\t', (size_t)(nl - p)) : NULL;
        if (!tab)
            return;
        g_string_append(g->places, g->places->len ? ", " : "");
        escape_line(g->places, bytes_of(p, (size_t)(tab - p)));
    }
}

static int copy(struct gathering *g, struct volume_file *from)
{
    uint64_t at = 0;
    int64_t k;
    while ((k = volume_read(from, g->buf, COPY_BYTES, at)) > 0 && g->at < SKIPPED_BYTES_MAX) {
        if (!at)
            name_places(g, g->buf, (size_t)k);
        at += (uint64_t)k;
        int no = skipped_write(g->to, g->buf, (size_t)k, &g->at, &g->who);
        if (no < 0)
            return no;
    }
    return (int)MIN(k, 0);
}

static int gather_tasks(struct gathering *g, const struct state_task *t, uint32_t n)
{
    int no = 0;
    for (uint32_t i = 0; i < n && no == 0; i++) {
        char name[SKIPPED_NAME_MAX];
        struct volume_attr attr;
        struct volume_file *f = NULL;
        if (!coord_skipped_by(&t[i].rec))
            continue;
        skipped_file_name(name, (char)t[i].rec.kind, i, t[i].rec.winner);
        no = volume_lookup(g->volume, g->work_dir, name, &attr);
        if (no == 0 && S_ISREG(attr.mode))
            no = volume_file_open(g->volume, attr.ino, O_RDONLY, &g->who, &f);
        else
            no = no == 0 ? -ENOENT : no;
        if (no < 0)
            break;
        no = copy(g, f);
        volume_file_close(f);
    }
    return no;
}

/* Never privileged, for the user may have replaced the files. */
static struct volume_caller user_of(const struct job_record *r)
{
    return (struct volume_caller){
        .uid = r->uid, .gid = r->gid, .groups = r->groups, .n_groups = r->n_groups, .umask = 022};
}

/* Makes /jobs/NAME/skipped, whole. Another coordinator may do the same at the same time. */
static int gather(struct coord *c, const struct coord_job *j, GString *places)
{
    struct gathering g = {
        .volume = c->door->volume,
        .work_dir = j->rec.work_dir,
        .who = user_of(&j->rec),
        .places = places,
    };
    char name[48], mark[STAGE_MARK_MAX];
    const char *to = arena_printf(&c->arena, "%sskipped", stage_mark(mark, j->rec.epoch));
    g_snprintf(name, sizeof name, "skipped.%" PRIu64, c->number);
    int no = volume_unlink(g.volume, g.work_dir, name, &g.who);
    if (no == 0 || no == -ENOENT)
        no = job_acl_create(g.volume, j->rec.dir, g.work_dir, name, &g.who, 0644, &g.to);
    if (no < 0)
        return no;
    g.buf = g_malloc(COPY_BYTES);
    no = gather_tasks(&g, j->maps, j->rec.maps);
    if (no == 0)
        no = gather_tasks(&g, j->reduces, j->rec.reduces);
    no = skipped_close(g.to, no);
    g_free(g.buf);
    if (no == 0)
        no = volume_rename(g.volume, g.work_dir, name, j->rec.dir, to, 0, &g.who);
    return no == -EISDIR ? 0 : no; /* a user has put a directory in its place */
}

uint64_t coord_skipped(const struct coord_job *j)
{
    uint64_t n = 0;
    for (uint32_t i = 0; j->spec->skip_bad && i < j->rec.maps; i++)
        n += coord_skipped_by(&j->maps[i].rec);
    for (uint32_t i = 0; j->spec->skip_bad && i < j->rec.reduces; i++)
        n += coord_skipped_by(&j->reduces[i].rec);
    return n;
}

/* The list of an earlier update names records that are gone or valid now. */
static int remove_skipped(struct coord *c, const struct coord_job *j)
{
    struct volume_caller who = user_of(&j->rec);
    int no = volume_unlink(c->door->volume, j->rec.dir, "skipped", &who);
    return no == -ENOENT || no == -EISDIR ? 0 : no;
}

int coord_publish_skipped(struct coord *c, const struct coord_job *j)
{
    if ((j->spec->skip_bad || j->rec.resumed) && incremental_replaces(j) && !coord_skipped(j))
        return remove_skipped(c, j);
    GString *places = g_string_new(NULL);
    int no = coord_skipped(j) ? gather(c, j, places) : 0;
    g_string_free(places, TRUE);
    return no;
}

static bool append_remedy(GString *text, const struct state_task *tasks, uint32_t n)
{
    struct remark r;
    for (uint32_t i = 0; i < n; i++)
        for (uint32_t k = 0; coord_skipped_by(&tasks[i].rec) && k < tasks[i].rec.n_counters; k++)
            if (remark_parse(tasks[i].rec.counters[k].name, &r) &&
                bytes_eq(r.topic, bytes_str(REMEDY_TOPIC))) {
                g_string_append(text, "\nremedy:  ");
                escape_line(text, r.text);
                return true;
            }
    return false;
}

void skipped_append_remedy(GString *text, const struct coord_job *j)
{
    if (!append_remedy(text, j->maps, j->rec.maps))
        append_remedy(text, j->reduces, j->rec.reduces);
}

int coord_fail_skipped(struct coord *c, struct coord_job *j)
{
    GString *places = g_string_new(NULL), *text = g_string_new(NULL);
    char mark[STAGE_MARK_MAX];
    int no = gather(c, j, places);
    g_string_printf(text, "%" PRIu64 " bad records, and skip-bad allows %u: at %s",
                    coord_skipped(j), j->spec->skip_bad, places->str);
    if (no == 0)
        g_string_append_printf(text, "\nThey are in /jobs/%.*s/%sskipped.", (int)j->name.n,
                               (const char *)j->name.p, stage_mark(mark, j->rec.epoch));
    skipped_append_remedy(text, j);
    int rc = coord_fail(c, j, text->str);
    g_string_free(places, TRUE);
    g_string_free(text, TRUE);
    return rc;
}
