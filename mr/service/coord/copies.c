/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/copies.h"

#include "fs/parallel.h"

enum form { FORM_PLAIN, FORM_EXPANDED, FORMS };

struct candidate {
    const struct listed_file *listed;
    const struct finished_file *namesake; /* the largest that it could expand to; or NULL */
    bool has_size;                        /* of a file that is gone */
    bool has_digest[FORMS];
    struct content_digest digest[FORMS];
    int error;
    bool taken;
};

struct comparison {
    const struct digest_reader *reader;
    const struct input_survey *survey;
    const GPtrArray *gone;
    const struct listed_file **copies;
    GHashTable *heads;   /* of the files that are gone */
    GHashTable *by_head; /* the largest of those that were not compressed, by content_digest.head */
    GArray *candidates;
    struct arena arena;
};

static const struct finished_file *gone_at(const struct comparison *x, guint i)
{
    return x->gone->pdata[i];
}

static struct candidate *candidate_at(const struct comparison *x, size_t i)
{
    return &g_array_index(x->candidates, struct candidate, i);
}

static struct bytes name_of(struct bytes path)
{
    const uint8_t *slash = memrchr(path.p, '/', path.n);
    return slash ? bytes_of(slash + 1, (size_t)(path.p + path.n - slash - 1)) : path;
}

static bool is_compressed(struct bytes path)
{
    return path_stem(path).n < path.n;
}

static struct bytes *key_of(struct comparison *x, struct bytes b)
{
    struct bytes *key = arena_array(&x->arena, 1, sizeof *key);
    *key = b;
    return key;
}

/* --- reading ---------------------------------------------------------------------------------- */

static void note_largest(GHashTable *largest, void *key, struct finished_file *f)
{
    const struct finished_file *other = g_hash_table_lookup(largest, key);
    if (!other || other->input.size < f->input.size)
        g_hash_table_insert(largest, key, f);
}

static void find_candidates(struct comparison *x, const GPtrArray *fresh)
{
    g_autoptr(GHashTable) sizes = g_hash_table_new(g_int64_hash, g_int64_equal);
    g_autoptr(GHashTable) largest = g_hash_table_new(bytes_key_hash, bytes_key_equal);
    for (guint i = 0; i < x->gone->len; i++) {
        struct finished_file *f = x->gone->pdata[i];
        if (!f->entry.has_digest)
            continue;
        note_largest(largest, key_of(x, name_of(f->input.path)), f);
        if (f->input.size && !is_compressed(f->input.path))
            note_largest(x->by_head, &f->entry.digest.head, f);
        g_hash_table_add(sizes, &f->input.size);
        g_hash_table_add(x->heads, &f->entry.digest);
    }
    for (guint i = 0; i < fresh->len; i++) {
        const struct listed_file *f = fresh->pdata[i];
        const struct bytes name = name_of(path_stem(f->input.path));
        struct candidate k = {f};
        k.has_size = f->input.size && g_hash_table_contains(sizes, &f->input.size);
        k.namesake = is_compressed(f->input.path) ? g_hash_table_lookup(largest, &name) : NULL;
        g_array_append_val(x->candidates, k);
    }
}

/* A finished input that was written again as it was, as by rsync, is no copy of another. Unless its digest shows a
 * change, only its size can. */
static bool is_rewritten(const struct comparison *x, const struct candidate *k)
{
    const struct finished_file *before = input_survey_finished(x->survey, k->listed->input.path);
    return before && before->input.size == k->listed->input.size &&
           (!before->entry.has_digest || !k->has_digest[FORM_PLAIN] ||
            content_digest_equal(&before->entry.digest, &k->digest[FORM_PLAIN]));
}

/* Its head shows whether it may be a larger file under another name, as after `mv a b; gzip b`. */
static int expand(const struct comparison *x, struct candidate *k)
{
    struct content_digest *d = &k->digest[FORM_EXPANDED];
    const uint64_t size = MAX(k->namesake ? k->namesake->input.size : 0, CONTENT_HEAD_BYTES);
    int rc = file_digest_expanded(x->reader, k->listed->file, size, d);
    const struct finished_file *like = rc == 0 ? g_hash_table_lookup(x->by_head, &d->head) : NULL;
    if (like && like->input.size > size)
        rc = file_digest_expanded(x->reader, k->listed->file, like->input.size, d);
    k->has_digest[FORM_EXPANDED] = rc > 0;
    return rc == -ERR_FAILED && !k->namesake ? 0 : rc;
}

static int read_candidate(void *comparison, size_t i)
{
    const struct comparison *x = comparison;
    struct candidate *k = candidate_at(x, i);
    const struct glob_file *f = k->listed->file;
    int rc = k->has_size ? file_digest_plain(x->reader, f, x->heads, &k->digest[FORM_PLAIN]) : 0;
    k->has_digest[FORM_PLAIN] = rc > 0;
    k->taken = is_rewritten(x, k);
    if (rc >= 0 && !k->taken &&
        (k->namesake || (g_hash_table_size(x->by_head) && is_compressed(k->listed->input.path))))
        rc = expand(x, k);
    k->error = MIN(rc, 0);
    return k->error;
}

static int refuse(const struct finished_file *old, const struct candidate *k, guint more,
                  struct errmsg *msg)
{
    g_autofree char *others = more ? g_strdup_printf(", and %u more like it", more) : g_strdup("");
    return errmsg_set(msg, -ERR_CONFIG,
                      "input: %s is new, and cannot be compared with the deleted %.*s%s (if it has "
                      "the same data, move it out of the input; otherwise rename it)",
                      k->listed->file->path, (int)old->input.path.n,
                      (const char *)old->input.path.p, others);
}

static int read_candidates(struct comparison *x, struct errmsg *msg)
{
    const int rc = parallel_each(x->candidates->len, read_candidate, x);
    for (guint i = 0; i < x->candidates->len && rc < 0; i++) {
        const struct candidate *k = candidate_at(x, i);
        if (k->error != rc)
            continue;
        if (rc == -ERR_TOO_BIG)
            return errmsg_set(msg, -ERR_CONFIG,
                              "input: comparing %s and other new files with deleted ones takes "
                              "too long (move copies of finished inputs out of the input)",
                              k->listed->file->path);
        if (rc == -ERR_FAILED && k->namesake)
            return refuse(k->namesake, k, 0, msg);
        return errmsg_set(msg, rc, "input: %s: %s", k->listed->file->path, err_text(rc));
    }
    return rc;
}

/* --- pairing ---------------------------------------------------------------------------------- */

/* What must be equal besides the contents, in the order of preference. */
enum likeness { SAME_PATH, SAME_NAME, ANY_NAME, LIKENESSES };

static GBytes *pairing_key(enum likeness how, const struct content_digest *d, struct bytes path)
{
    GByteArray *key = g_byte_array_new();
    const struct bytes name = how == SAME_PATH ? path : name_of(path);
    g_byte_array_append(key, (const guint8 *)d, sizeof *d);
    if (how != ANY_NAME)
        g_byte_array_append(key, name.p, (guint)name.n);
    return g_byte_array_free_to_bytes(key);
}

static void free_key(void *key)
{
    g_bytes_unref(key);
}

static void free_queue(void *queue)
{
    g_queue_free(queue);
}

/* Queues of the indexes of the files that have no copy yet. That two files are empty says nothing. */
static GHashTable *index_gone(const struct comparison *x, enum likeness how)
{
    GHashTable *waiting = g_hash_table_new_full(g_bytes_hash, g_bytes_equal, free_key, free_queue);
    for (guint i = 0; i < x->gone->len; i++) {
        const struct finished_file *f = gone_at(x, i);
        if (x->copies[i] || !f->entry.has_digest || (!f->input.size && how != SAME_PATH))
            continue;
        g_autoptr(GBytes) key = pairing_key(how, &f->entry.digest, f->input.path);
        if (!g_hash_table_contains(waiting, key))
            g_hash_table_insert(waiting, g_bytes_ref(key), g_queue_new());
        g_queue_push_tail(g_hash_table_lookup(waiting, key), GUINT_TO_POINTER(i));
    }
    return waiting;
}

static void pair(struct comparison *x, enum likeness how)
{
    g_autoptr(GHashTable) waiting = index_gone(x, how);
    for (guint i = 0; i < x->candidates->len; i++) {
        struct candidate *k = candidate_at(x, i);
        const struct bytes path = k->listed->input.path;
        for (enum form form = 0; form < FORMS && !k->taken; form++) {
            if (!k->has_digest[form])
                continue;
            g_autoptr(GBytes) key =
                pairing_key(how, &k->digest[form], form == FORM_PLAIN ? path : path_stem(path));
            GQueue *same = g_hash_table_lookup(waiting, key);
            k->taken = same && !g_queue_is_empty(same);
            if (k->taken)
                x->copies[GPOINTER_TO_UINT(g_queue_pop_head(same))] = k->listed;
        }
    }
}

/* Either guess could be wrong: the data would count twice, or its only result would be lost. */
static int check_incomparable(struct comparison *x, struct errmsg *msg)
{
    g_autoptr(GHashTable) by_stem = g_hash_table_new(bytes_key_hash, bytes_key_equal);
    for (guint i = 0; i < x->candidates->len; i++) {
        struct candidate *k = candidate_at(x, i);
        if (!k->taken && !k->listed->known_path)
            g_hash_table_insert(by_stem, key_of(x, path_stem(k->listed->input.path)), k);
    }
    const struct finished_file *first = NULL;
    const struct candidate *its_like = NULL;
    guint n = 0;
    for (guint i = 0; i < x->gone->len; i++) {
        const struct finished_file *f = gone_at(x, i);
        const struct bytes stem = path_stem(f->input.path);
        const struct candidate *k =
            is_compressed(f->input.path) ? g_hash_table_lookup(by_stem, &stem) : NULL;
        if (!k && !f->entry.has_digest)
            k = g_hash_table_lookup(by_stem, &f->input.path);
        if (!k || x->copies[i] || n++)
            continue;
        first = f;
        its_like = k;
    }
    return first ? refuse(first, its_like, n - 1, msg) : 0;
}

int copies_find(const struct digest_reader *r, const struct input_survey *s, const GPtrArray *gone,
                const GPtrArray *fresh, const struct listed_file **ret, struct errmsg *msg)
{
    g_autoptr(GHashTable) heads = file_digest_heads_create();
    g_autoptr(GArray) candidates = g_array_new(FALSE, FALSE, sizeof(struct candidate));
    g_autoptr(GHashTable) by_head = g_hash_table_new(g_int64_hash, g_int64_equal);
    struct comparison x = {r, s, gone, ret, heads, by_head, candidates};
    for (guint i = 0; i < gone->len; i++)
        ret[i] = NULL;
    find_candidates(&x, fresh);
    int rc = read_candidates(&x, msg);
    for (enum likeness how = 0; how < LIKENESSES && rc == 0; how++)
        pair(&x, how);
    if (rc == 0)
        rc = check_incomparable(&x, msg);
    arena_finish(&x.arena);
    return rc;
}
