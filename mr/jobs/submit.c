/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Submission: a spec that was written becomes a job. A dirty FLUSH checks it and makes the job
 * `submitted` (again, if more is written); the RELEASE launches it: `queued`, once.
 */
#include "cluster/base/proc.h"
#include "mr/jobs/submit_impl.h"
#include "mr/preview.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>
#include "cluster/base/clock.h"
#include "mr/stage.h"

#define RECORD_TRIES 5

/* --- reading the text ------------------------------------------------------------------------- */

/* Is it the first group of another user, too? Lists of members leave such users out. All threads
 * share one place in the list of users. */
static bool is_first_of_others(uint32_t uid, uint32_t gid)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    const struct passwd *pw;
    bool found = false;
    pthread_mutex_lock(&lock);
    setpwent();
    while (!found && (pw = getpwent()))
        found = pw->pw_gid == gid && pw->pw_uid != uid;
    endpwent();
    pthread_mutex_unlock(&lock);
    return found;
}

/* Some distributions give each user a group of the same name, and umask 002. If nobody else is in
 * that group, only the user can write what the group may write. */
static bool is_group_of_one(uint32_t uid, uint32_t gid)
{
    struct passwd pw, *user = NULL;
    struct group gr, *group = NULL;
    char names[4096], members[4096];
    getpwuid_r(uid, &pw, names, sizeof names, &user);
    getgrgid_r(gid, &gr, members, sizeof members, &group);
    bool own = user && group && strcmp(group->gr_name, user->pw_name) == 0;
    for (char **m = own ? group->gr_mem : NULL; m && *m && own; m++)
        own = strcmp(*m, user->pw_name) == 0;
    return own && !is_first_of_others(uid, gid);
}

/* The file was opened as a spec. If it has another name by now, or a second one, a program may
 * write to it that knows nothing of jobs. And another user with the right to write to it could have
 * commands run as the submitter. */
static int check_file(struct submit *s, fs_ino dir, fs_ino ino)
{
    struct volume_attr a;
    int no = volume_lookup(s->o->v, dir, s->file, &a);
    if (no < 0)
        return no == -ENOENT ? 0 : no;
    s->here = a.ino == ino && a.nlink == 1 && S_ISREG(a.mode);
    /* The run's group is the submitter's; a file that was moved here may have another one. */
    uint32_t group = a.gid == s->who->gid ? S_IRGRP : S_IROTH;
    s->readers = (a.mode & S_IROTH) | (a.mode & group ? S_IRGRP : 0);
    s->acl.n = 0;
    no = s->here && a.has_acl ? job_acl_read(s->o->v, ino, ACL_XATTR_ACCESS, &s->acl) : 0;
    if (no < 0)
        return no;
    s->gid = a.gid;
    s->is_own = a.uid == s->who->uid;
    unsigned writers = job_acl_writers(&s->acl, &a);
    if (!s->here || (s->is_own && !(a.mode & S_IWOTH) &&
                     (!writers || (writers == ACL_GROUP_OBJ && is_group_of_one(a.uid, a.gid)))))
        return 0;
    errmsg_set(&s->msg, -ERR_DENIED,
               "%s: it must belong to the user who submits it, and nobody else may write to it "
               "(%s)",
               s->file,
               a.has_acl ? "its ACL counts too: see getfacl"
                         : "remove it, and copy it with umask 022");
    return -EPERM;
}

static int read_file(struct submit *s, fs_ino ino)
{
    struct volume_file *f;
    int no = volume_file_open(s->o->v, ino, O_RDONLY, &submit_itself, &f);
    if (no < 0)
        return no;
    s->text = g_malloc(SPEC_BYTES_MAX + 1);
    while (s->n <= SPEC_BYTES_MAX) {
        int64_t k = volume_read(f, s->text + s->n, SPEC_BYTES_MAX + 1 - s->n, s->n);
        no = (int)MIN(k, 0);
        if (k <= 0)
            break;
        s->n += (size_t)k;
    }
    volume_file_close(f);
    return no;
}

/* --- the directory ---------------------------------------------------------------------------- */

/* The directory may be older than the line `output`, if the spec is written in pieces. */
static int write_files(struct submit *s, fs_ino dir)
{
    int no = s->is_private ? job_acl_make_private(s->o->v, dir) : 0;
    if (no == 0)
        no = submit_write(s, dir, "spec", s->who, 0444, bytes_of(s->text, s->n));
    return no < 0 || !s->preview.n ? no
                                   : submit_write(s, dir, PREVIEW_FILE, s->who, 0444, s->preview);
}

/* A mount may have died after it wrote the record. */
static bool has_spec_file(struct submit *s, fs_ino dir)
{
    struct volume_attr attr;
    return volume_lookup(s->o->v, dir, "spec", &attr) == 0 && attr.size == s->n;
}

bool submit_is_removed(struct submit *s, fs_ino dir)
{
    struct volume_attr attr;
    int no = volume_getattr(s->o->v, dir, &attr);
    return no == 0 ? attr.nlink == 0 : no == -ENOENT || no == -ESTALE;
}

/* Removes /jobs/NAME if it is empty, the submitter's, and the inode `only` (0: any). A concurrent
 * submission then tries again. One that has succeeded is safe: its directory contains `spec`. */
static bool remove_empty_dir(struct submit *s, fs_ino only)
{
    struct volume_attr attr;
    const char *name = (const char *)s->name.p;
    return volume_lookup(s->o->v, s->o->jobs_ino, name, &attr) == 0 && attr.uid == s->who->uid &&
           (!only || attr.ino == only) && volume_rmdir(s->o->v, s->o->jobs_ino, name, s->who) == 0;
}

static int make_dir(struct submit *s, struct job_record *j)
{
    struct volume_attr attr;
    struct enc e CLEANUP(enc_finish) = {0};
    const char *name = (const char *)s->name.p;
    uint32_t mode = 0700 | s->readers | s->readers >> 2; /* r: and x */
    if (s->refusal.n) { /* private, even from those whom the ACL names: a reason can quote data */
        mode &= s->acl.n ? 0700 : 0711;
        s->acl.n = 0;
    }
    int no = volume_mkdir(s->o->v, s->o->jobs_ino, name, s->who, mode, &attr);
    if (no == -EEXIST && remove_empty_dir(s, 0)) /* a mount may have died before the record */
        no = volume_mkdir(s->o->v, s->o->jobs_ino, name, s->who, mode, &attr);
    if (no == -EEXIST) {
        errmsg_set(&s->msg, -ERR_CONFIG,
                   "%s: /jobs/%s exists and is not an earlier run of this job (move it away)",
                   s->file, name);
        return -EEXIST;
    }
    if (no == 0)
        no = job_acl_open_dir(s->o->v, &attr, mode & ~s->who->umask, &s->acl, s->gid, s->who);
    if (no < 0)
        return no;
    j->dir = attr.ino;
    enc_u64(&e, j->epoch);
    enc_raw(&e, s->name.p, s->name.n);
    return jobs_errno(state_put(&s->st, key_dir(&s->arena, attr.ino), enc_view(&e)));
}

/* --- the record ------------------------------------------------------------------------------- */

/* The kernel tells a file system the umask only when a file is created, and a specification may also be
 * rewritten or renamed. The process may be gone, and its number used again. */
static uint32_t umask_of(const struct volume_caller *who)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/status", (int)proc_number((pid_t)who->pid));
    g_autofree char *fsuid = g_strdup_printf("\t%u\nGid:", who->uid), *status = NULL;
    if (who->umask)
        return who->umask & 0777;
    bool found = g_file_get_contents(path, &status, NULL, NULL) && strstr(status, fsuid);
    const char *line = found ? strstr(status, "\nUmask:") : NULL;
    return line ? (uint32_t)g_ascii_strtoull(line + strlen("\nUmask:"), NULL, 8) & 0777
                : JOB_USUAL_UMASK;
}

void submit_fill_groups(struct submit *s, struct job_record *j)
{
    j->gid = s->who->gid;
    j->n_groups = s->who->n_groups;
    j->groups = arena_array(&s->arena, j->n_groups, sizeof *j->groups);
    if (j->n_groups)
        memcpy(j->groups, s->who->groups, j->n_groups * sizeof *j->groups);
}

static void submit_fill(struct submit *s, struct job_record *j)
{
    j->uid = s->who->uid;
    submit_fill_groups(s, j);
    j->unprivileged = j->uid == 0 && !capable_on_mount(s->who, CAP_DAC_OVERRIDE);
    j->exact_tables = true;
    j->new_rules = !s->old_rules;
    j->umask = s->umask;
    j->has_umask = j->umask != JOB_USUAL_UMASK;
    j->submitted_ns = clock_wall_ns();
    j->spec = s->refusal.n ? BYTES_NONE : bytes_of(s->text, s->n);
    j->error = s->refusal;
}

/* A valid spec must not lose to a placeholder, whose RELEASE may change the record at any time. */
static int put_record(struct submit *s, const struct job_record *j, uint64_t version)
{
    struct job_record now;
    int rc = state_put_job(&s->st, s->name, j, version);
    for (int i = 0; i < RECORD_TRIES && rc == -ERR_FAILED && !job_is_placeholder(j); i++) {
        if (state_job(&s->st, &s->arena, s->name, &now, &version) < 0 ||
            !job_is_placeholder(&now) || now.epoch > j->epoch)
            break;
        rc = state_put_job(&s->st, s->name, j, version);
    }
    return rc;
}

/* Puts the old run's directory into .history, makes a new one, then writes the record. A placeholder leaves
 * no history, and passes on its number, so that its readers of `wait` follow the new run. */
int submit_run(struct submit *s, const struct job_record *old, uint64_t version)
{
    const bool keep = version && !(job_is_placeholder(old) && refusal_remove_dir(s, old));
    struct job_record j = {.state = JOB_SUBMITTED, .epoch = version ? run_of(old->epoch) + keep : 1};
    int no = keep ? earlier_runs_keep(s, old) : 0;
    submit_fill(s, &j);
    if (no == 0)
        no = make_dir(s, &j);
    if (no == 0 && version) /* not earlier: the row of some directory must lead to the record */
        no = earlier_runs_delete_rows(s, old);
    if (no < 0)
        return no;
    int rc = put_record(s, &j, version);
    if (rc < 0) {
        (void)remove_empty_dir(s, j.dir);
        return rc == -ERR_FAILED ? -EBUSY : jobs_errno(rc);
    }
    jobs_note_dir(s->o, j.dir);
    if (job_is_placeholder(&j))
        return 0;
    s->run = j.epoch;
    return write_files(s, j.dir);
}

static int try_record(struct submit *s)
{
    struct job_record j;
    uint64_t version = 0;
    int rc = state_job(&s->st, &s->arena, s->name, &j, &version);
    if (rc == -ERR_NOT_FOUND)
        return submit_run(s, NULL, 0);
    if (rc < 0)
        return jobs_errno(rc);
    if (job_ended(j.state) || job_is_placeholder(&j) ||
        (j.state == JOB_SUBMITTED && (j.uid != s->who->uid || submit_is_removed(s, j.dir)))) {
        int no = submit_run(s, &j, version);
        bool deleted =
            no == -EBUSY && state_job(&s->st, &s->arena, s->name, &j, &version) == -ERR_NOT_FOUND;
        return deleted ? submit_run(s, NULL, 0) : no; /* just now, as that of a removed job */
    }
    if (j.state != JOB_SUBMITTED) { /* a rename has succeeded although the job runs */
        errmsg_set(&s->msg, -ERR_LOCKED, "%s: not submitted: the previous run has not ended",
                   s->file);
        return -ETXTBSY;
    }
    s->run = j.epoch;
    if (bytes_eq(j.spec, bytes_of(s->text, s->n)))
        return has_spec_file(s, j.dir) ? 0 : write_files(s, j.dir);
    submit_fill(s, &j); /* more of the same file was written */
    rc = state_put_job(&s->st, s->name, &j, version);
    return rc < 0 ? jobs_errno(rc) : write_files(s, j.dir);
}

/* A concurrent submission may remove the directory, write the same files, or change the record. It may
 * then lose the race itself, so this one must not give up. */
static int submit_record(struct submit *s)
{
    for (int i = 0; i < RECORD_TRIES; i++) {
        int no = try_record(s);
        if (s->msg.text[0] || (no != -ENOENT && no != -ESTALE && no != -EEXIST && no != -EAGAIN))
            return no;
        s->run = 0;
    }
    return -EBUSY;
}

static int submit_begin(struct submit *s)
{
    char *name = job_name_of_file(s->file);
    s->name = bytes_str(name ? arena_strdup(&s->arena, name) : "");
    g_free(name);
    return jobs_errno(jobs_state(s->o, &s->st));
}

/* Checks and records a spec. Sets s->run to its run, which must be rejected if s->msg is set. */
static int submit_spec(struct submit *s, fs_ino dir, fs_ino ino)
{
    int rc, no = submit_begin(s);
    if (no == 0)
        no = check_file(s, dir, ino);
    if (no == 0 && s->here)
        no = read_file(s, ino);
    if (no == 0) /* a job must not outlive the input that this mount wrote for it */
        no = volume_sync(s->o->v);
    if (no < 0 || s->n == 0)
        return no; /* `echo ... > f` flushes once before it writes */
    s->umask = umask_of(s->who);
    rc = submit_check_text(s);
    if (rc == 0)
        no = submit_check_count(s, s->who->uid);
    if (rc == 0 && no == 0) {
        no = submit_record(s);
        s->lost = !s->run;
    }
    if (rc == 0 && no == 0)
        rc = submit_check_circle(s);
    if (rc == 0 && no == 0 && s->preview_error) /* not refused, so that its preview can be read */
        errmsg_set(&s->msg, -ERR_FORMAT, "%s: %s", s->file, s->preview_error);
    if (rc == 0)
        return no;
    return rc == -ERR_CONFIG ? -EINVAL : jobs_errno(rc);
}

/* A file can be open twice, so the key includes the address of the opener (fs/synth.h). */
static char *checked_key(const struct submit *s, fs_ino ino)
{
    return g_strdup_printf("%llu %p", (unsigned long long)ino, (const void *)s->who);
}

/* Keeps the result of a spec's FLUSH until its RELEASE. run 0: there is nothing to launch. */
static void note_checked(const struct submit *s, fs_ino ino, uint64_t run)
{
    pthread_mutex_lock(&s->o->lock);
    g_hash_table_insert(s->o->checked, checked_key(s, ino), g_memdup2(&run, sizeof run));
    pthread_mutex_unlock(&s->o->lock);
}

/* Moves that result to s->run. false: there is none. */
static bool take_checked(struct submit *s, fs_ino ino)
{
    g_autofree char *key = checked_key(s, ino);
    pthread_mutex_lock(&s->o->lock);
    const uint64_t *run = g_hash_table_lookup(s->o->checked, key);
    s->run = run ? *run : 0;
    bool known = g_hash_table_remove(s->o->checked, key);
    pthread_mutex_unlock(&s->o->lock);
    return known;
}

static void explain_error(struct submit *s, int no)
{
    if (no < 0 && !s->msg.text[0])
        errmsg_set(&s->msg, err_from_errno(-no), "%s: not submitted: %s", s->file,
                   no == -EBUSY ? "another submission of this job was faster" : strerror(-no));
}

int jobs_check(void *ctx, fs_ino dir, const char *name, fs_ino ino, const struct volume_caller *who)
{
    struct submit s = {.o = ctx, .who = who, .file = name};
    int no = submit_spec(&s, dir, ino);
    /* The outcome is unknown, and many programs take an interrupted close(2) for a success. */
    if (!s.msg.text[0] && (no == -EINTR || no == -ETIMEDOUT || no == -EIO)) {
        (void)take_checked(&s, ino); /* so the RELEASE tries again */
    } else {
        explain_error(&s, no);
        if (s.msg.text[0])
            refusal_record(&s, no);
        note_checked(&s, ino, no == 0 ? s.run : 0);
    }
    g_free(s.text);
    arena_finish(&s.arena);
    return no;
}

/* Makes the run that was checked `queued`. The job is put into the list of active jobs first: a
 * listed job that is not queued only costs a look. */
static int submit_launch(struct submit *s)
{
    struct job_record j;
    uint64_t version;
    uint8_t uid[4];
    int rc;
    put_le32(uid, s->who->uid);
    do {
        rc = state_job(&s->st, &s->arena, s->name, &j, &version);
        if (rc < 0 || j.state != JOB_SUBMITTED || j.epoch != s->run || j.uid != s->who->uid ||
            job_is_placeholder(&j))
            return rc == -ERR_NOT_FOUND ? 0 : rc;
        rc = state_put(&s->st, key_active(&s->arena, s->name), bytes_of(uid, sizeof uid));
        j.state = JOB_QUEUED;
        if (rc == 0)
            rc = state_put_job(&s->st, s->name, &j, version);
    } while (rc == -ERR_FAILED);
    return rc < 0 ? rc : state_ring(&s->st);
}

/* The text that the FLUSH has checked is run, byte for byte. The file is not read again: it may
 * have been changed or removed since. */
void jobs_settled(void *ctx, fs_ino dir, const char *name, fs_ino ino,
                  const struct volume_caller *who)
{
    struct submit s = {.o = ctx, .who = who, .file = name};
    int no = take_checked(&s, ino) ? submit_begin(&s) : submit_spec(&s, dir, ino);
    explain_error(&s, no);
    if (no == 0 && s.run && !s.msg.text[0] && submit_launch(&s) < 0)
        errmsg_set(&s.msg, -ERR_IO, "%s: launching failed; copy it again", name);
    if (s.msg.text[0])
        refusal_record(&s, no);
    else if (no == 0 && s.run > 1)
        earlier_runs_prune(&s);
    if (s.msg.text[0] || !s.run)
        refusal_settle(&s);
    g_free(s.text);
    arena_finish(&s.arena);
}

/* It makes no new run, because the first call may have launched one that has ended since. */
void jobs_settled_again(void *ctx, const char *name, const struct volume_caller *who)
{
    struct submit s = {.o = ctx, .who = who, .file = name};
    struct job_record j;
    uint64_t version;
    if (submit_begin(&s) == 0 && state_job(&s.st, &s.arena, s.name, &j, &version) == 0) {
        s.run = j.epoch;
        if (submit_launch(&s) < 0 || state_ring(&s.st) < 0) {
            errmsg_set(&s.msg, -ERR_IO, "%s: launching failed; copy it again", name);
            refusal_record(&s, -EIO);
        }
        refusal_settle(&s);
    }
    arena_finish(&s.arena);
}

int jobs_opening(void *ctx, fs_ino dir UNUSED, const char *name, fs_ino ino UNUSED)
{
    struct jobs_overlay *o = ctx;
    struct arena a CLEANUP(arena_finish) = {0};
    struct state st;
    struct job_record j;
    uint64_t version;
    char *job = job_name_of_file(name);
    int rc = job ? jobs_state(o, &st) : -ERR_NOT_FOUND;
    if (rc == 0)
        rc = state_job(&st, &a, bytes_str(job), &j, &version);
    bool busy = rc == 0 && j.state > JOB_SUBMITTED && !job_ended(j.state);
    if (busy) { /* only its user may write to it, and reads this */
        char *line = arena_printf(&a,
                                  "%s: the job has not ended (wait for it: cat /jobs/%s/wait; or "
                                  "end it: echo kill > /jobs/%s/ctl)\n",
                                  name, job, job);
        (void)!state_put(&st, key_last_error(&a, j.uid), bytes_str(line));
    }
    g_free(job);
    if (rc < 0)
        return rc == -ERR_NOT_FOUND ? 0 : jobs_errno(rc);
    return busy ? -ETXTBSY : 0;
}
