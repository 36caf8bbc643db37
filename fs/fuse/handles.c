/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/handles.h"

#include <fcntl.h>
#include "fs/data/data.h"
#include "fs/fuse/base/slots.h"
#include "fs/lock/lock.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards these, and handle.refs */
static GHashTable *handles;                              /* number -> struct handle */
static struct saved_number *last_number;

/* With the lock held, if workers run. */
static struct handle *add(struct daemon *d, struct saved_handle *record)
{
    const size_t with_spec = sizeof(*record) + sizeof(struct saved_submitter);
    const struct saved_submitter *s = (const void *)(record + 1);
    struct handle *h = g_new0(struct handle, 1);

    h->refs = 1;
    h->record = record;
    h->checked_earlier = record->checked;
    h->is_spec = saved_size(record) >= with_spec && spec_name_load(d, &s->spec, &h->spec);
    if (h->is_spec) /* no umask: that is for the file that is made, not for what a job makes */
        h->opener = (struct volume_caller){
            .uid = s->uid,
            .gid = s->gid,
            .pid = s->pid,
            .groups = s->groups,
            .n_groups = (unsigned)((saved_size(record) - with_spec) / sizeof(*s->groups)),
            .capable = s->privileged};
    g_hash_table_replace(handles, &record->number, h);
    return h;
}

static struct saved_handle *prepare_for_spec(struct request *r, const struct spec_name *spec)
{
    const struct volume_caller who = request_submitter(r);
    const size_t groups = who.n_groups * sizeof(*who.groups);
    struct saved_handle *record =
        saved_prepare(r->d->saved, sizeof(*record) + sizeof(struct saved_submitter) + groups);
    struct saved_submitter *s = (void *)(record + 1);

    *s = (struct saved_submitter){.spec = spec_name_save(r->d, spec),
                                  .uid = who.uid,
                                  .gid = who.gid,
                                  .pid = who.pid,
                                  .privileged = capable_on_mount(&who, CAP_DAC_OVERRIDE)};
    memcpy(s->groups, who.groups, groups);
    return record;
}

struct handle *handle_create(struct request *r, fuse_ino_t ino)
{
    struct spec_name spec;
    struct saved_handle *record = spec_find(r->d, ino, &spec)
                                      ? prepare_for_spec(r, &spec)
                                      : saved_prepare(r->d->saved, sizeof(*record));

    record->request = slot_unique();
    record->node = ino;
    pthread_mutex_lock(&lock);
    record->number = ++last_number->value;
    struct handle *h = add(r->d, record);
    pthread_mutex_unlock(&lock);
    return h;
}

void handle_publish(struct handle *h, struct fuse_file_info *fi)
{
    fi->fh = h->record->number;
    h->record->flags = fi->flags;
    if (h->snapshot) {
        h->record->snapshot = volume_snapshot(h->snapshot);
        h->record->ino = volume_file_ino(h->file);
    } else if (h->synth) {
        synth_save_as(h->synth, fi->fh);
    } else {
        file_save_as(h->file, fi->fh);
        if ((fi->flags & O_ACCMODE) == O_RDWR)
            page_cache_allow_mapping(&h->pages);
    }
    saved_commit(h->record, SAVED_HANDLE);
}

void handle_release(struct handle *h)
{
    saved_commit(h->record, SAVED_FREE);
    handle_unref(h);
}

struct handle *handle_ref(const struct fuse_file_info *fi)
{
    pthread_mutex_lock(&lock);
    struct handle *h = g_hash_table_lookup(handles, &fi->fh);
    if (h)
        h->refs++;
    pthread_mutex_unlock(&lock);
    return h;
}

bool handle_is_writable(uint64_t number)
{
    pthread_mutex_lock(&lock);
    const struct handle *h = g_hash_table_lookup(handles, &number);
    const bool is = h && (h->record->flags & O_ACCMODE) != O_RDONLY;
    pthread_mutex_unlock(&lock);
    return is;
}

void handle_unref(struct handle *h)
{
    if (!h)
        return;
    pthread_mutex_lock(&lock);
    const bool last = --h->refs == 0;
    if (last)
        g_hash_table_remove(handles, &h->record->number);
    pthread_mutex_unlock(&lock);
    if (!last)
        return;
    saved_remove(h->record);
    if (h->synth)
        synth_release(h->synth);
    page_cache_close(&h->pages);
    volume_file_close(h->file);
    volume_release(h->snapshot);
    g_free(h);
}

void handles_close_all(void)
{
    if (handles)
        g_list_free_full(g_hash_table_get_values(handles), (GDestroyNotify)handle_unref);
}

static bool kernel_has(const struct daemon *d, const struct saved_handle *record)
{
    const GArray *unfinished = slots_unfinished(d->slots);

    for (guint i = 0; i < unfinished->len; i++)
        if (g_array_index(unfinished, struct unfinished_request, i).unique == record->request)
            return false;
    return true;
}

static bool reopen(struct daemon *d, struct handle *h)
{
    const struct saved_handle *r = h->record;

    if (r->snapshot) {
        if (volume_at(d->volume, r->snapshot, &h->snapshot) == 0)
            h->file = file_reopen(h->snapshot, r->ino, r->flags);
    } else if (synth_is(r->node)) {
        h->synth = synth_inherit(d, r->node, r->flags, r->number);
    } else {
        h->file = file_inherit(d->volume, r->number);
        if (h->file)
            page_cache_inherit(d->kcache, r->node, (r->flags & O_ACCMODE) != O_WRONLY, &h->pages);
        if (h->file && (r->flags & O_ACCMODE) == O_RDWR) {
            page_cache_allow_mapping(&h->pages);
            dirty_pages_inherit(r->node);
        }
    }
    return h->file || h->synth;
}

/* The calls that the crash has cut short fail, and so tell their programs of what was lost with it. */
static void report_losses(struct daemon *d)
{
    const GArray *unfinished = slots_unfinished(d->slots);
    struct marks *marks = volume_marks(d->volume);

    for (guint i = 0; i < unfinished->len; i++) {
        const struct unfinished_request *r =
            &g_array_index(unfinished, struct unfinished_request, i);
        const struct handle *h = g_hash_table_lookup(handles, &r->handle);
        if (h && r->fails_fsync)
            (void)marks_fsync(marks, h->record->node, h->record->flags);
        if (h && r->fails_write)
            marks_write_failed(marks, h->record->node, h->record->flags);
    }
}

void handles_restore(struct daemon *d)
{
    g_autoptr(GPtrArray) records = saved_inherit(d->saved, SAVED_HANDLE);

    handles = g_hash_table_new(g_int64_hash, g_int64_equal);
    last_number = saved_inherit_one(d->saved, SAVED_LAST_HANDLE);
    for (guint i = 0; i < records->len; i++) {
        struct handle *h = add(d, records->pdata[i]);
        if (!kernel_has(d, h->record) || !reopen(d, h))
            handle_unref(h);
        else if (lock_owners_has_handle(d->lock_owners, h->record->number))
            barrier_inherit_locks(d->barrier, h->record->node, h->record->number);
    }
    report_losses(d);
    data_close_inherited(d->volume);
    synth_drop_inherited(d->synthetic);
}
