/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/jobs/jobs_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/program.h"
#include "cluster/client/eviction.h"
#include "mr/base/escape.h"
#include "mr/job_acl.h"
#include "mr/preview.h"

#define VERB_MAX 256

static const struct name_of {
    const char *name;
    enum jobs_file id;
    uint32_t mode;
    bool hidden;
} in_jobs[] = {{"README", JOBS_README, 0444, false}, {"last-error", JOBS_LAST_ERROR, 0444, false}},
  in_job[] = {{"status", JOBS_STATUS, 0444, false},     {"progress", JOBS_PROGRESS, 0444, false},
              {"counters", JOBS_COUNTERS, 0444, false}, {"error", JOBS_ERROR, 0444, false},
              {"plan", JOBS_PLAN, 0444, false},         {"ctl", JOBS_CTL, 0644, false},
              {"wait", JOBS_WAIT, 0444, true}};

struct synth_file {
    struct jobs_overlay *o;
    enum jobs_file what;
    char *name; /* of the job; NULL: in /jobs itself */
    uint64_t epoch;
    uint32_t uid; /* of the user, for last-error and wait */
    pthread_mutex_t lock;
    GString *_Atomic text; /* NULL: not made yet (wait) */
};

static int make_jobs_dir(struct jobs_overlay *o)
{
    struct volume_caller root = {.umask = 0, .capable = true};
    struct volume_attr attr;
    int no = volume_lookup(o->v, FS_ROOT, "jobs", &attr);
    if (no == -ENOENT)
        no = volume_mkdir(o->v, FS_ROOT, "jobs", &root, 01777, &attr);
    if (no == -EEXIST)
        no = volume_lookup(o->v, FS_ROOT, "jobs", &attr);
    if (no == 0) {
        o->jobs_ino = attr.ino;
        o->jobs_birth_ns = attr.btime_ns;
    }
    return no;
}

/* --- names ------------------------------------------------------------------------------------ */

static void fill_node(const struct name_of *n, const struct volume_attr *dir,
                      struct synth_node *ret)
{
    *ret = (struct synth_node){
        .name = n->name,
        .id = n->id,
        .mode = S_IFREG | n->mode,
        .uid = dir->uid,
        .gid = dir->gid,
        .birth_ns = dir->btime_ns,
        .hidden = n->hidden,
    };
}

static const struct name_of *find_name(const struct name_of *t, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(t[i].name, name) == 0)
            return &t[i];
    return NULL;
}

static int jobs_lookup(void *ctx, fs_ino dir, const char *name, struct synth_node *ret)
{
    struct jobs_overlay *o = ctx;
    const struct name_of *n;
    if (dir == FS_ROOT) {
        if (strcmp(name, "jobs") == 0)
            (void)make_jobs_dir(o); /* it may have been removed: makes it again */
        return -ENOENT;
    }
    if (dir == o->jobs_ino && (n = find_name(in_jobs, ARRAY_LEN(in_jobs), name))) {
        fill_node(n, &(struct volume_attr){.btime_ns = o->jobs_birth_ns}, ret);
        return 0;
    }
    n = find_name(in_job, ARRAY_LEN(in_job), name);
    if (!n)
        return -ENOENT;
    struct arena a CLEANUP(arena_finish) = {0};
    struct volume_attr attr;
    char *job;
    uint64_t epoch;
    int no = jobs_find_dir(o, &a, dir, &job, &epoch);
    if (no == 0)
        no = volume_getattr(o->v, dir, &attr);
    if (no == 0)
        fill_node(n, &attr, ret);
    return no;
}

static int jobs_readdir(void *ctx, fs_ino dir, bool (*each)(void *arg, const struct synth_node *n),
                        void *arg)
{
    struct jobs_overlay *o = ctx;
    bool top = dir == o->jobs_ino;
    const struct name_of *t = top ? in_jobs : in_job;
    size_t n = top ? ARRAY_LEN(in_jobs) : ARRAY_LEN(in_job);
    if (dir == FS_ROOT || (!top && !jobs_lists_dir(o, dir)))
        return 0;
    for (size_t i = 0; i < n; i++) {
        struct synth_node node;
        fill_node(&t[i], &(struct volume_attr){0}, &node);
        if (!t[i].hidden && !each(arg, &node))
            break;
    }
    return 0;
}

/* --- open files ------------------------------------------------------------------------------- */

static void jobs_release(struct synth_file *f)
{
    if (!f)
        return;
    if (f->text)
        g_string_free(f->text, TRUE);
    pthread_mutex_destroy(&f->lock);
    g_free(f->name);
    g_free(f);
}

static int make_text(struct synth_file *f)
{
    struct state st;
    int rc = jobs_state(f->o, &st);
    if (rc < 0)
        return rc;
    f->text = g_string_new(NULL);
    if (f->what == JOBS_LAST_ERROR)
        return jobs_last_error(&st, f->uid, f->text);
    return jobs_text(&st, f->what, f->name ? bytes_str(f->name) : BYTES_NONE, f->epoch, f->text);
}

/* 0 also if the job still runs and `block` is false; there is no text then. */
static int make_end_text(struct synth_file *f, bool block)
{
    GString *t = g_string_new(NULL);
    int no = jobs_wait(f->o, bytes_str(f->name), f->epoch, f->uid, block, t);
    if (no == 0 && t->len)
        f->text = t;
    else
        g_string_free(t, TRUE);
    return no;
}

/* The plan of a job with `mode: check` ends with its preview, if `who` may read that. */
static void append_preview(struct volume *v, fs_ino dir, const struct volume_caller *who,
                           GString *out)
{
    struct volume_attr attr;
    struct volume_file *file;
    if (volume_lookup(v, dir, PREVIEW_FILE, &attr) < 0 || !S_ISREG(attr.mode) ||
        volume_access(v, &attr, who, R_OK) < 0 ||
        volume_file_open(v, attr.ino, O_RDONLY, who, &file) < 0)
        return;
    g_autofree uint8_t *buf = g_malloc(PREVIEW_MAX);
    int64_t n = volume_read(file, buf, PREVIEW_MAX, 0);
    volume_file_close(file);
    g_string_append_c(out, '\n');
    escape_lines(out, bytes_of(buf, (size_t)MAX(n, 0)));
}

/* Who may not list a private job's directory sees no names or data of its input (mr/job_acl.h). */
static int hide_private(struct synth_file *f, fs_ino dir, const struct volume_caller *who)
{
    struct volume_attr attr;
    if (f->what == JOBS_PROGRESS || f->what == JOBS_WAIT || f->what == JOBS_CTL)
        return 0;
    int no = volume_getattr(f->o->v, dir, &attr);
    if (no == 0)
        no = volume_access(f->o->v, &attr, who, R_OK);
    if (no == -EACCES)
        no = job_acl_is_private(f->o->v, dir);
    if (no <= 0 || f->what != JOBS_STATUS)
        return no > 0 ? -EACCES : no;
    g_auto(GStrv) lines = g_strsplit(f->text->str, "\n", -1);
    g_string_truncate(f->text, 0);
    for (char **l = lines; *l && **l; l++) {
        bool quotes = g_str_has_prefix(*l, "warning ") || g_str_has_prefix(*l, "note ") ||
                      g_str_has_prefix(*l, "header ");
        g_string_append_printf(f->text, quotes ? "%.10s(private)\n" : "%s\n", *l);
    }
    return 0;
}

static int jobs_open(void *ctx, fs_ino dir, uint64_t id, int flags, const struct volume_caller *who,
                     struct synth_file **ret)
{
    struct jobs_overlay *o = ctx;
    struct arena a CLEANUP(arena_finish) = {0};
    char *name = NULL;
    uint64_t epoch = 0;
    bool top = id == JOBS_README || id == JOBS_LAST_ERROR;
    int no = top ? 0 : jobs_find_dir(o, &a, dir, &name, &epoch);
    bool verbs = id == JOBS_CTL && (flags & O_ACCMODE) != O_RDONLY;
    if (no == 0 && id != JOBS_CTL && (flags & O_ACCMODE) != O_RDONLY)
        no = -EACCES;
    if (no < 0)
        return no;
    struct synth_file *f = g_new0(struct synth_file, 1);
    pthread_mutex_init(&f->lock, NULL);
    f->o = o;
    f->what = (enum jobs_file)id;
    f->name = g_strdup(name);
    f->epoch = epoch;
    f->uid = who->uid;
    if (id == JOBS_WAIT)
        no = make_end_text(f, false);
    else if (!verbs)
        no = jobs_errno(make_text(f));
    if (no == 0 && !top)
        no = hide_private(f, dir, who);
    if (no == 0 && id == JOBS_PLAN && g_str_has_prefix(f->text->str, "mode       check\n"))
        append_preview(o->v, dir, who, f->text);
    if (no < 0)
        jobs_release(f);
    else
        *ret = f;
    return no;
}

static uint64_t jobs_size(struct synth_file *f)
{
    const GString *text = f->text;
    return text ? text->len : f->what == JOBS_WAIT ? SYNTH_PENDING : 0;
}

static int64_t jobs_read(struct synth_file *f, void *p, size_t n, uint64_t off)
{
    int no = 0;
    pthread_mutex_lock(&f->lock);
    if (f->what == JOBS_WAIT && !f->text)
        no = make_end_text(f, true);
    size_t k = 0;
    if (f->text && off < f->text->len) {
        k = MIN(n, f->text->len - (size_t)off);
        memcpy(p, f->text->str + off, k);
    }
    pthread_mutex_unlock(&f->lock);
    return no < 0 ? no : (int64_t)k;
}

static int64_t jobs_write(struct synth_file *f, const void *p, size_t n, uint64_t off UNUSED,
                          const struct volume_caller *who)
{
    if (f->what != JOBS_CTL)
        return -EBADF;
    if (n > VERB_MAX)
        return -EINVAL;
    char *verb = g_strstrip(g_strndup(p, n));
    int no = jobs_control(f->o, bytes_str(f->name), f->epoch, verb, who);
    g_free(verb);
    return no < 0 ? no : (int64_t)n;
}

static bool jobs_watches(void *ctx, fs_ino dir, const char *name)
{
    struct jobs_overlay *o = ctx;
    return dir == o->jobs_ino && *name != '.' && g_str_has_suffix(name, ".job") && strlen(name) > 4;
}

/* --- life ------------------------------------------------------------------------------------- */

static const struct synth_ops ops = {
    .lookup = jobs_lookup,
    .readdir = jobs_readdir,
    .open = jobs_open,
    .size = jobs_size,
    .read = jobs_read,
    .write = jobs_write,
    .release = jobs_release,
    .watches = jobs_watches,
    .check = jobs_check,
    .settled = jobs_settled,
    .settled_again = jobs_settled_again,
    .opening = jobs_opening,
};

int jobs_overlay_create(struct volume *v, struct jobs_overlay **ret,
                        struct synth_overlay *ret_overlay, struct errmsg *msg)
{
    struct jobs_overlay *o = g_new0(struct jobs_overlay, 1);
    pthread_mutex_init(&o->lock, NULL);
    o->v = v;
    /* Installed under libexec, else in the build tree. */
    o->task_path = program_beside(
        (const char *const[]){"../libexec/raftfs/raftfs-task", "../../mr/raftfs-task", NULL});
    o->dirs = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
    o->checked = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    int no = make_jobs_dir(o); /* if it is refused, each lookup tries again */
    if (no < 0 && no != -EROFS && no != -EPERM && no != -ENOSPC && no != -EDQUOT &&
        !client_is_evicted(volume_client(v))) {
        jobs_overlay_destroy(o);
        return errmsg_set(msg, no, "/jobs: %s", strerror(-no));
    }
    *ret = o;
    *ret_overlay = (struct synth_overlay){&ops, o};
    return 0;
}

void jobs_overlay_destroy(struct jobs_overlay *o)
{
    if (!o)
        return;
    g_hash_table_unref(o->dirs);
    g_hash_table_unref(o->checked);
    pthread_mutex_destroy(&o->lock);
    g_free(o->task_path);
    g_free(o);
}
