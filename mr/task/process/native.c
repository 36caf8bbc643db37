/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/native.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include "mr/task/process/native_proxy.h"
#include "mr/task/process/library.h"

#define ALIVE_MS     200
#define COUNTERS_MAX 1000 /* more do not count, as with commands */
#define NAME_BYTES   200

static const char *const role_names[] = {"map", "combine", "reduce"};

struct counted {
    char name[NAME_BYTES]; /* GROUP,NAME */
    uint64_t n;
};

/* A copy with a NUL behind it. */
struct copy {
    char *p;
    size_t n, cap;
};

struct native {
    struct mr_task api; /* what the functions get */
    const struct mr_functions *f;
    struct task *t;
    struct native_position *note;
    const char *library;
    enum native_role role;
    struct native_io io;
    int error;     /* of ours: whatever the functions return then does not matter */
    bool said_why; /* the task's msg has it */
    GByteArray *
        held; /* what is emitted for a record, which may turn out to be bad; NULL: nothing is held */
    GArray *counters;    /* of struct counted */
    uint64_t dropped;    /* calls for counters beyond COUNTERS_MAX */
    struct record ahead; /* the next merged record, borrowed */
    bool have_ahead;
    struct copy key, value;
    uint64_t records;
    uint64_t told_ms;
};

static struct native *native_of(struct mr_task *api)
{
    return (struct native *)api;
}

/* --- what the functions call ------------------------------------------------------------------ */

static int put(struct native *n, const struct record *r)
{
    const struct format *f = &n->t->spec->records;
    if (r->key.n + r->value.n > RECORD_MAX)
        return errmsg_set(&n->t->msg, -ERR_TOO_BIG, "mr_emit: a record is longer than %d MiB",
                          (int)(RECORD_MAX >> 20));
    if (f->kind == FORMAT_FIXED && (r->has_value || r->key.n != f->bytes))
        return errmsg_set(&n->t->msg, -ERR_FORMAT,
                          "mr_emit: a record of this format is a key of %u bytes without a value",
                          f->bytes);
    return n->io.put(n->io.ctx, r, &n->t->msg);
}

struct held_record {
    size_t key_n, value_n;
    bool has_value;
};

static void hold(struct native *n, const struct record *r)
{
    const struct held_record h = {r->key.n, r->value.n, r->has_value};
    g_byte_array_append(n->held, (const uint8_t *)&h, sizeof h);
    if (r->key.n)
        g_byte_array_append(n->held, r->key.p, (guint)r->key.n);
    if (r->value.n)
        g_byte_array_append(n->held, r->value.p, (guint)r->value.n);
}

static int put_held(struct native *n)
{
    const uint8_t *p = n->held->data, *end = p + n->held->len;
    int rc = 0;
    while (p < end && rc == 0) {
        struct held_record h;
        memcpy(&h, p, sizeof h);
        p += sizeof h;
        rc = put(n, &(struct record){{p, h.key_n}, {p + h.key_n, h.value_n}, h.has_value});
        p += h.key_n + h.value_n;
    }
    return rc;
}

static int on_emit(struct mr_task *api, const void *key, size_t key_n, const void *value,
                   size_t value_n)
{
    struct native *n = native_of(api);
    const struct record r = {
        {key ? key : "", key ? key_n : 0}, {value, value ? value_n : 0}, value != NULL};
    if (n->error)
        return n->error;
    if (n->held && r.key.n + r.value.n <= RECORD_MAX)
        hold(n, &r);
    else
        n->error = put(n, &r);
    return n->error;
}

static int look_ahead(struct native *n)
{
    if (n->error || n->have_ahead || !n->io.next)
        return n->error ? n->error : n->have_ahead;
    int rc = n->io.next(n->io.ctx, &n->ahead);
    n->have_ahead = rc > 0;
    n->error = MIN(rc, 0);
    n->records += n->have_ahead;
    return rc;
}

/* In `begin` there is no key yet. */
static bool is_of_key(struct native *n)
{
    return n->key.p && look_ahead(n) > 0 && bytes_eq(n->ahead.key, bytes_of(n->key.p, n->key.n));
}

static void keep_copy(struct copy *c, struct bytes b)
{
    if (b.n + 1 > c->cap) {
        c->cap = MAX(b.n + 1, 2 * c->cap);
        g_free(c->p);
        c->p = g_malloc(c->cap);
    }
    if (b.n)
        memcpy(c->p, b.p, b.n);
    c->p[b.n] = '\0';
    c->n = b.n;
}

/* Says that the task lives, though the worker may have heard nothing for long. */
static void tick(struct native *n)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    uint64_t ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
    if (ms - n->told_ms < ALIVE_MS)
        return;
    n->told_ms = ms;
    task_progress(n->t, false);
}

static int on_next(struct mr_task *api, struct mr_bytes *ret)
{
    struct native *n = native_of(api);
    if (!is_of_key(n))
        return 0;
    keep_copy(&n->value, n->ahead.value);
    *ret = (struct mr_bytes){n->ahead.has_value ? n->value.p : NULL, n->value.n};
    n->have_ahead = false;
    tick(n);
    return 1;
}

static void on_count(struct mr_task *api, const char *group, const char *name, uint64_t by)
{
    struct native *n = native_of(api);
    struct counted c = {.n = by};
    int k = snprintf(c.name, sizeof c.name, "%s,%s", group, name);
    if (k >= (int)sizeof c.name || strpbrk(c.name, "\t\n") || g_str_has_prefix(c.name, "raftfs,"))
        return;
    for (guint i = 0; i < n->counters->len; i++) {
        struct counted *had = &g_array_index(n->counters, struct counted, i);
        if (strcmp(had->name, c.name) == 0) {
            had->n += by;
            return;
        }
    }
    if (n->counters->len < COUNTERS_MAX)
        g_array_append_val(n->counters, c);
    else
        n->dropped++;
}

static void on_status(struct mr_task *api UNUSED, const char *text)
{
    dprintf(TASK_ERR, "reporter:status:%.*s\n", (int)strcspn(text, "\n"), text);
}

PRINTF_LIKE(2, 0) static int on_fail(struct mr_task *api, const char *fmt, va_list args)
{
    struct native *n = native_of(api);
    if (!n->error && !n->said_why)
        (void)vsnprintf(n->t->msg.text, sizeof n->t->msg.text, fmt, args);
    n->said_why = true;
    return -1;
}

static const struct mr_calls calls = {on_emit, on_next, on_count, on_status, on_fail};

/* --- calling them ----------------------------------------------------------------------------- */

static void begin_call(struct native *n, const char *function)
{
    g_snprintf(n->note->what, sizeof n->note->what, "%s: %s", n->library, function);
}

/* Puts before the task's msg where that comes from. */
static int fail(struct native *n, int rc)
{
    struct errmsg why = n->t->msg;
    if (n->api.input && n->note->at != PLACE_UNKNOWN)
        return errmsg_set(&n->t->msg, rc, "%s: %s at %s:%" PRIu64, n->note->what, why.text,
                          n->api.input, n->note->at);
    return errmsg_set(&n->t->msg, rc, "%s: %s%s%s", n->note->what, why.text,
                      n->api.input ? " at " : "", n->api.input ? n->api.input : "");
}

/* rc: what the function has returned. record: that it got, if it is a map. */
static int end_call(struct native *n, int rc, const struct record *record)
{
    if (!n->error && rc == 0 && n->held)
        n->error = put_held(n);
    if (n->held)
        g_byte_array_set_size(n->held, 0);
    if (n->error)
        return fail(n, n->error);
    bool said_why = n->said_why;
    n->said_why = false;
    if (rc == 0)
        return 0;
    if (!said_why)
        errmsg_set(&n->t->msg, -ERR_FAILED, "returned %d", rc);
    if (record && n->io.skipper.leave_out) {
        rc = n->io.skipper.leave_out(n->io.skipper.ctx, record, &n->t->msg);
        return rc; /* after an error msg tells of all that are bad */
    }
    return fail(n, -ERR_FAILED);
}

void native_begin_file(struct native *n, const char *path)
{
    n->api.input = path;
    g_strlcpy(n->note->place, path, sizeof n->note->place);
}

int native_map(struct native *n, struct bytes whole, uint64_t at)
{
    const struct format *f = &n->t->format;
    uint8_t *p = (uint8_t *)(uintptr_t)whole.p, *end = p + whole.n;
    uint64_t first = n->t->first;
    int rc = 0;
    begin_call(n, "map");
    for (size_t k; p < end && rc == 0; p += k + format_has_mark(f)) {
        k = format_first(f, p, (size_t)(end - p));
        uint8_t after = p[k];
        const struct record r = {.key = bytes_of(p, k)};
        n->note->at = first == PLACE_UNKNOWN ? first : first + at + (uint64_t)(p - whole.p);
        p[k] = '\0';
        rc = n->f->map(&n->api, (const char *)p, k);
        p[k] = after;
        if (rc || n->error || n->held || n->said_why)
            rc = end_call(n, rc, &r);
        tick(n);
    }
    return rc;
}

int native_groups(struct native *n, uint64_t *ret_records, uint64_t *ret_groups)
{
    int (*f)(struct mr_task *t, const char *key, size_t n) =
        n->role == NATIVE_REDUCE ? n->f->reduce : n->f->combine;
    uint64_t groups = 0;
    int rc;
    begin_call(n, role_names[n->role]);
    while ((rc = look_ahead(n)) > 0) {
        keep_copy(&n->key, n->ahead.key);
        groups++;
        rc = end_call(n, f(&n->api, n->key.p, n->key.n), NULL);
        if (rc < 0)
            return rc;
        while (is_of_key(n)) /* values that it did not want */
            n->have_ahead = false;
        tick(n);
    }
    *ret_records = n->records;
    *ret_groups = groups;
    return rc;
}

int native_end(struct native *n)
{
    int rc = 0;
    n->note->place[0] = '\0';
    n->api.input = NULL;
    if (n->f->end) {
        begin_call(n, "end");
        rc = end_call(n, n->f->end(&n->api), NULL);
    }
    if (n->dropped && rc == 0)
        task_counter("raftfs\tskipped-counters", n->dropped);
    if (n->counters->len && rc == 0)
        dprintf(TASK_ERR, "\n"); /* ends what the functions may have printed */
    for (guint i = 0; i < n->counters->len && rc == 0; i++) {
        const struct counted *c = &g_array_index(n->counters, struct counted, i);
        dprintf(TASK_ERR, "reporter:counter:%s,%" PRIu64 "\n", c->name, c->n);
    }
    return rc;
}

/* --- life ------------------------------------------------------------------------------------- */

static int load(struct native *n, const struct spec_command *c)
{
    /* It lies in our directory, unless the task was started by hand. */
    char *here = g_strconcat(".", c->library, NULL);
    const GPtrArray *env = n->t->spec->env;
    for (guint i = 0; i < env->len; i++)
        putenv(env->pdata[i]); /* it lives as long as we do */
    begin_call(n, "dlopen");
    stdout = stderr; /* it is the same file (native_proxy.h), and keeps nothing back */
    int rc = library_load(n->t->raw ? c->library : here, c->library, &n->f, &n->t->msg);
    g_free(here);
    n->t->fatal = rc < 0;
    return rc;
}

static int check_functions(struct native *n, bool *ret_there)
{
    *ret_there = n->role == NATIVE_MAP      ? n->f->map != NULL
                 : n->role == NATIVE_REDUCE ? n->f->reduce != NULL
                                            : n->f->combine != NULL;
    if (*ret_there || n->role == NATIVE_COMBINE)
        return 0;
    n->t->fatal = true;
    return errmsg_set(&n->t->msg, -ERR_CONFIG,
                      "%s has no %s function (set .%s in raftfs_mapreduce)", n->library,
                      role_names[n->role], role_names[n->role]);
}

int native_create(struct task *t, const struct spec_command *c, enum native_role role,
                  const struct native_io *io, struct native **ret)
{
    struct native *n = g_new0(struct native, 1);
    bool there = false;
    *n = (struct native){.t = t, .note = t->note, .library = c->library, .role = role, .io = *io};
    n->api.argv = (const char *const *)c->args;
    n->api.argc = (int)g_strv_length(c->args);
    n->api.calls = &calls;
    n->counters = g_array_new(FALSE, FALSE, sizeof(struct counted));
    if (io->skipper.leave_out)
        n->held = g_byte_array_new();
    int rc = load(n, c);
    if (rc == 0)
        rc = check_functions(n, &there);
    if (rc == 0 && there && n->f->begin) {
        begin_call(n, "begin");
        rc = end_call(n, n->f->begin(&n->api), NULL);
    }
    g_strlcpy(t->note->what, c->library, sizeof t->note->what); /* no function runs now */
    if (rc < 0 || !there)
        native_destroy(n);
    if (rc == 0)
        *ret = there ? n : NULL;
    return rc;
}

void native_destroy(struct native *n)
{
    if (!n)
        return;
    if (n->held)
        g_byte_array_unref(n->held);
    g_array_unref(n->counters);
    g_free(n->key.p);
    g_free(n->value.p);
    g_free(n);
}
