/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/listing_threads.h"

#include <errno.h>
#include <string.h>
#include "cluster/base/thread.h"
#include "mr/input_listing.h"
#include "mr/input_privacy.h"
#include "mr/job_acl.h"
#include "mr/resume.h"
#include "mr/service/coord/carry_over.h"
#include "mr/service/coord/copies.h"
#include "mr/service/coord/incremental.h"
#include "mr/service/coord/job_snapshot.h"
#include "mr/service/compressed_split.h"
#include "mr/service/coord/plan.h"
#include "mr/service/coord/stage_input.h"
#include "mr/service/line_index.h"
#include "mr/side_inputs.h"
#include "mr/stage.h"

#define SEARCHES_MAX 8
#define SEARCH_MS    600000

struct search {
    char *name;
    uint64_t epoch;
    uint64_t version; /* of the job's record when it began */
    uint32_t uid;     /* of the job */
    struct door *door;
    unsigned patience_ms;
    struct arena arena;
    struct volume_caller who;
    GPtrArray *patterns, *side; /* the spec's, which nobody changes */
    const char *output;         /* these four as in struct glob_request */
    fs_ino job_dir;
    bool skips_own;
    struct glob_rules rules;
    uint64_t split;
    bool by_lines;                /* `each: line` */
    char mark;                    /* that ends them */
    bool detect;                  /* compression, by the contents */
    bool binary;                  /* input_may_be_binary */
    bool some_empty, all_empty;   /* as in struct glob_request */
    bool update;                  /* of an incremental job */
    struct bytes before_snapshot; /* the spec's text, if a search in a snapshot may follow */
    bool incomplete;              /* it may have missed inputs */
    uint64_t compares_since;      /* started_ns of a job whose resume compares contents; or 0 */
    _Atomic bool comparing;       /* it has listed the files, and now compares them */
    const char *program;          /* raftfs-task */
    struct successors copies;
    struct source base;
    GPtrArray *other_paths; /* input_privacy_paths; NULL: the input cannot make the job private */
    struct input_privacy privacy;
    _Atomic uint64_t snapshot; /* of the base volume; 0: none so far */
    bool snapshot_kept;
    struct client_cancel *coordinator_cancel;
    struct glob_listing listing;
    struct search_result result;
    struct client_cancel cancel;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool ended;         /* lock */
    bool wanted, heard; /* in this turn */
};

bool search_error_lasts(int rc)
{
    return rc == -ERR_CONFIG || rc == -ERR_DENIED || rc == -ERR_TOO_BIG || rc == -ERR_INVALID ||
           rc == -ERR_NOT_FOUND || rc == -ERR_EXISTS;
}

static int list_files(struct search *x)
{
    const struct glob_request q = {
        .volume = x->base.v,
        .who = &x->who,
        .patterns = x->patterns,
        .time_ms = SEARCH_MS,
        .some_empty = x->some_empty,
        .all_empty = x->all_empty,
        .inexact = x->before_snapshot.n > 0,
        .output = x->output,
        .job_dir = x->job_dir,
        .skips_own = x->skips_own,
        .rules = x->rules,
        .observer = input_privacy_observer(&x->privacy),
    };
    int rc = listing_take(&q, &x->listing, &x->result.msg);
    if (rc < 0)
        return rc;
    x->incomplete |= rc > 0;
    g_array_unref(x->result.files);
    x->result.files = g_array_ref(x->listing.files);
    memcpy(x->result.skipped, x->listing.skipped, sizeof x->result.skipped);
    return 0;
}

static int find_files(struct search *x)
{
    struct state st;
    struct search_result *r = &x->result;
    if (!stage_of(x->epoch))
        return list_files(x);
    int rc = state_init(&st, x->door->client, &x->cancel);
    st.patience_ms = x->patience_ms;
    return rc < 0 ? rc
                  : stage_input(&st, x->door->volume, bytes_str(x->name), x->epoch, &x->arena,
                                r->files, &r->msg);
}

static int find_copies(struct search *x)
{
    struct state st;
    x->comparing = true;
    const int rc = state_init(&st, x->door->client, &x->cancel);
    st.patience_ms = x->patience_ms;
    const struct batch_run run = {&st, &x->arena, bytes_str(x->name), x->epoch};
    const struct digest_reader reader = {x->base.v, &x->who, x->program,
                                         clock_mono_ms() + COPIES_HOURS_MAX * UINT64_C(3600000)};
    return rc < 0 ? rc
                  : carry_over_find_copies(&run, x->compares_since, &reader, x->result.files,
                                           &x->copies, &x->result.msg);
}

/* Those of all stages. Looking at them is all that matters. */
static void recall_side_inputs(struct search *x)
{
    for (unsigned i = 0, n = 1; i < n; i++) {
        struct spec *s CLEANUP(spec_destroy) = NULL;
        if (spec_parse_stage("spec", (const char *)x->before_snapshot.p, x->before_snapshot.n, i,
                             &s, NULL) < 0)
            return;
        n = s->stages;
        struct split_record *found;
        struct errmsg msg;
        x->incomplete |=
            side_inputs_find(x->base.v, &x->who, s->files, &x->arena, &found, &msg) < 0;
    }
}

/* The snapshot may have inputs that the live search did not reach, and then their delegations could be
 * anywhere. An update whose search has failed takes no snapshot, and a failure of the cluster is retried. */
static void recall_missed(struct search *x)
{
    int found = x->result.rc;
    bool missed = found == 0 ? x->incomplete : !x->update && search_error_lasts(found);
    int rc = missed ? job_snapshot_recall_all(x->door->client, x->patience_ms, &x->cancel) : 0;
    if (rc < 0)
        x->result.rc = errmsg_set(&x->result.msg, rc, "snapshot: %s", err_text(rc));
}

static int open_base(struct search *x)
{
    struct search_result *r = &x->result;
    if (r->in_snapshot) {
        int rc = job_snapshot_take(x->door->client, x->name, x->epoch, x->uid, &x->cancel,
                                   &r->snapshot, &r->msg);
        if (rc < 0)
            return rc;
        x->snapshot = r->snapshot.number;
    }
    if (source_open(x->door->volume, x->snapshot, &x->base) < 0)
        return errmsg_set(&r->msg, -ERR_CONFIG, "snapshot: it was removed while the job ran");
    r->volume = x->privacy.volume = x->base.v;
    return 0;
}

/* Also after a failed search, whose message may name files. If the directory is gone, planning fails the job. */
static void keep_private(struct search *x)
{
    if (!x->other_paths || !x->base.v)
        return;
    input_privacy_add_paths(&x->privacy, &x->who, x->other_paths);
    const int no =
        x->privacy.closed ? job_acl_make_private(x->door->volume, x->job_dir) : x->privacy.error;
    if (no < 0 && (!x->privacy.closed || (no != -ENOENT && no != -ESTALE)))
        x->result.rc = errmsg_set(&x->result.msg, err_from_errno(-no),
                                  "cannot keep the job as private as its input: %s", strerror(-no));
}

static void *search_main(void *arg)
{
    struct search *x = arg;
    volume_thread_cancel(&x->cancel);
    (void)volume_thread_patience(x->patience_ms);
    x->result.rc = open_base(x);
    if (x->result.rc == 0 && x->before_snapshot.n)
        recall_side_inputs(x);
    if (x->result.rc == 0)
        x->result.rc = find_files(x);
    if (x->result.rc == 0)
        x->result.rc = side_inputs_find(x->base.v, &x->who, x->side, &x->arena, &x->result.side,
                                        &x->result.msg);
    if (x->before_snapshot.n)
        recall_missed(x);
    keep_private(x);
    if (x->result.rc == 0 && x->compares_since && !x->before_snapshot.n)
        x->result.rc = find_copies(x);
    struct volume *of_input = stage_of(x->epoch) ? x->door->volume : x->base.v;
    if (x->result.rc == 0 && x->by_lines)
        line_index_build(of_input, &x->who, x->mark, x->result.files, &x->arena);
    else if (x->result.rc == 0 && x->split)
        compressed_split_probe(of_input, &x->who, x->split / COMPRESSION_RATIO, x->detect,
                               x->binary, x->result.files);
    volume_thread_cancel(NULL);
    pthread_mutex_lock(&x->lock);
    x->ended = true;
    pthread_cond_signal(&x->changed);
    pthread_mutex_unlock(&x->lock);
    return NULL;
}

static void search_free(struct search *x)
{
    client_cancel_finish(&x->cancel);
    pthread_mutex_destroy(&x->lock);
    pthread_cond_destroy(&x->changed);
    source_close(&x->base);
    if (x->result.snapshot.number && !x->snapshot_kept) /* if that fails, it expires */
        (void)!snapshots_remove(x->door->client, x->snapshot, x->coordinator_cancel, NULL);
    door_leave(x->door);
    g_array_unref(x->result.files);
    g_ptr_array_unref(x->patterns);
    g_ptr_array_unref(x->side);
    if (x->other_paths)
        g_ptr_array_unref(x->other_paths);
    input_privacy_finish(&x->privacy);
    successors_finish(&x->copies);
    glob_listing_finish(&x->listing);
    arena_finish(&x->arena);
    g_free(x->name);
    g_free(x);
}

void search_end(void *search)
{
    struct search *x = search;
    client_cancel_fire(&x->cancel);
    pthread_join(x->thread, NULL);
    search_free(x);
}

static bool compares_contents(const struct coord_job *j)
{
    return carry_over_applies(j) && !j->spec->old_rules;
}

/* Begins a search, with copies of all that it needs from the turn's arena. live: the search that
 * it follows in a snapshot, or NULL. Returns NULL if there is no thread or descriptor for it now. */
static struct search *search_begin(struct coord *c, const struct coord_job *j,
                                   const struct volume_caller *who, const struct search *live)
{
    struct search *x = g_new0(struct search, 1);
    x->name = g_strndup((const char *)j->name.p, j->name.n);
    x->epoch = j->rec.epoch;
    x->version = j->version;
    x->uid = j->rec.uid;
    x->door = c->door;
    x->door->refs++;
    x->patience_ms = c->state.patience_ms;
    x->who = *who;
    x->who.groups = (const uint32_t *)(const void *)arena_copy(
                        &x->arena, bytes_of(who->groups, who->n_groups * sizeof *who->groups))
                        .p;
    x->patterns = g_ptr_array_ref(j->spec->inputs);
    x->side = g_ptr_array_ref(j->spec->files);
    x->output = j->spec->output ? arena_strdup(&x->arena, j->spec->output) : NULL;
    x->job_dir = j->rec.dir;
    x->other_paths = j->spec->old_rules ? NULL : input_privacy_paths(j->spec);
    /* The files that a resumed job has published are no new items. */
    x->skips_own =
        j->spec->incremental || (j->rec.resumed && j->rec.work_dir && !resume_read_output(&j->rec));
    x->split = j->spec->format.kind == FORMAT_FIXED ? 0 : j->spec->split;
    x->by_lines = j->spec->each == EACH_LINE;
    x->mark = format_mark(&j->spec->format);
    x->update = incremental_has_result(j);
    x->rules = glob_rules_of(j->spec, x->update || (j->rec.resumed && j->rec.started_ns));
    x->some_empty = incremental_replaces(j);
    x->all_empty = carry_over_applies(j);
    x->compares_since = compares_contents(j) ? j->rec.started_ns : 0;
    x->program = c->s->o.task_path;
    successors_init(&x->copies);
    x->result.copies = &x->copies;
    x->binary = input_may_be_binary(j->spec);
    x->detect = input_is_detected(j->spec);
    x->result.files = g_array_new(FALSE, FALSE, sizeof(struct glob_file));
    x->result.began_ns = live ? live->result.began_ns : clock_wall_ns();
    x->result.in_snapshot = live != NULL;
    x->snapshot = live ? 0 : j->rec.snapshot;
    x->coordinator_cancel = &c->cancel;
    if (j->spec->snapshot && !j->spec->check && !j->spec->stage && !live)
        x->before_snapshot = arena_copy(&x->arena, j->rec.spec);
    pthread_mutex_init(&x->lock, NULL);
    pthread_cond_init(&x->changed, NULL);
    x->cancel.fd = -1;
    if (client_cancel_init(&x->cancel) < 0 ||
        pthread_create(&x->thread, NULL, search_main, x) != 0) {
        search_free(x);
        return NULL;
    }
    g_ptr_array_add(c->searches, x);
    return x;
}

/* The search for this job; NULL: there is none. *ret_busy: none may begin, for the user has another
 * one, or all places are taken. A comparison may take long, so it delays only other resumes. */
static struct search *search_find(struct coord *c, const struct coord_job *j, bool *ret_busy)
{
    unsigned running = 0, his = 0;
    for (guint i = 0; i < c->searches->len; i++) {
        struct search *x = c->searches->pdata[i];
        if (x->epoch == j->rec.epoch && bytes_eq(bytes_str(x->name), j->name))
            return x;
        if (x->heard || (x->comparing && !compares_contents(j)))
            continue;
        running++;
        his += x->uid == j->rec.uid;
    }
    *ret_busy = his || running >= SEARCHES_MAX;
    return NULL;
}

static bool has_ended(struct search *x, unsigned wait_ms)
{
    const uint64_t until_ns = clock_deadline(wait_ms);
    pthread_mutex_lock(&x->lock);
    while (!x->ended && wait_ms)
        if (!cond_wait_until(&x->changed, &x->lock, until_ns))
            break;
    bool ended = x->ended;
    pthread_mutex_unlock(&x->lock);
    return ended;
}

static const struct search_result *result_of(struct coord *c, struct search *x, unsigned wait_ms)
{
    if (!x)
        return NULL;
    x->wanted = true;
    x->heard = has_ended(x, wait_ms);
    /* A search may take as long as the lease of the snapshot that it has taken. */
    if (!x->heard && x->result.in_snapshot && x->snapshot)
        (void)!job_snapshot_renew(c, x->snapshot, bytes_str(x->result.snapshot.name));
    return x->heard ? &x->result : NULL;
}

const struct search_result *search_inputs(struct coord *c, const struct coord_job *j,
                                          const struct volume_caller *who)
{
    bool busy;
    struct search *x = search_find(c, j, &busy);
    if (x && x->version != j->version) {
        g_ptr_array_remove(c->searches, x);
        x = search_find(c, j, &busy);
    }
    if (x || busy)
        return result_of(c, x, 0);
    return result_of(c, search_begin(c, j, who, NULL), SEARCH_SOON_MS);
}

const struct search_result *search_in_snapshot(struct coord *c, const struct coord_job *j,
                                               const struct volume_caller *who)
{
    bool busy;
    struct search *live = search_find(c, j, &busy), *x = search_begin(c, j, who, live);
    g_ptr_array_remove(c->searches, live);
    return result_of(c, x, SEARCH_SOON_MS);
}

void search_keep_snapshot(struct coord *c, const struct coord_job *j)
{
    bool busy;
    search_find(c, j, &busy)->snapshot_kept = true;
}

void search_turn(struct coord *c)
{
    for (guint i = c->searches->len; i-- > 0;) {
        struct search *x = c->searches->pdata[i];
        if (x->heard || !x->wanted)
            g_ptr_array_remove_index(c->searches, i);
        else
            x->wanted = false;
    }
}
