/* SPDX-License-Identifier: Apache-2.0 */
/* Which files the patterns of users name, and what it costs to find them. */
#include "mr/input_listing.h"
#include "tests/unit/fs/volume_t.h"

#include <errno.h>
#include <fnmatch.h>
#include <string.h>

#define TIME_MS 60000

struct tree {
    struct fake_cluster *k;
    struct mount m;
    GPtrArray *files; /* paths, of regular ones */
};

static void tree_begin(struct tree *t)
{
    t->k = fake_cluster_create();
    t->m = mount_on(t->k);
    t->files = g_ptr_array_new_with_free_func(g_free);
}

static void tree_end(struct tree *t)
{
    g_ptr_array_unref(t->files);
    mount_end(&t->m);
    fake_cluster_destroy(t->k);
}

static void add_file(struct tree *t, fs_ino dir, const char *path)
{
    resize(t->m.v, make_file(t->m.v, dir, strrchr(path, '/') + 1), 1);
    g_ptr_array_add(t->files, g_strdup(path));
}

/* The paths that it finds, a line each, or the error's text; *ret_rc: what it returned, or NULL. */
static char *found_with(struct tree *t, const char *pattern, uint64_t time_ms, int *ret_rc)
{
    struct arena a = {0};
    struct errmsg msg = {0};
    GString *s = g_string_new(NULL);
    GPtrArray *patterns = g_ptr_array_new();
    GArray *files = g_array_new(FALSE, FALSE, sizeof(struct glob_file));
    g_ptr_array_add(patterns, (gpointer)(uintptr_t)pattern);
    int rc = glob_inputs(&(struct glob_request){t->m.v, &user, patterns, time_ms}, &a, files, &msg);
    for (guint i = 0; i < files->len && rc == 0; i++)
        g_string_append_printf(s, "%s\n", g_array_index(files, struct glob_file, i).path);
    if (rc < 0)
        g_string_append(s, msg.text);
    if (ret_rc)
        *ret_rc = rc;
    g_array_unref(files);
    g_ptr_array_unref(patterns);
    arena_finish(&a);
    return g_string_free(s, FALSE);
}

static char *found(struct tree *t, const char *pattern, uint64_t time_ms)
{
    return found_with(t, pattern, time_ms, NULL);
}

static void expect(struct tree *t, const char *pattern, const char *want)
{
    char *got = found(t, pattern, TIME_MS);
    assert_string_equal(got, want);
    g_free(got);
}

/* --- what matches ----------------------------------------------------------------------------- */

TEST(stars_match_within_a_name_and_two_of_them_any_directories)
{
    struct tree t;
    tree_begin(&t);
    fs_ino a = make_dir(t.m.v, FS_ROOT, "a"), b = make_dir(t.m.v, a, "b"),
           h = make_dir(t.m.v, a, ".h");
    add_file(&t, FS_ROOT, "/x.c");
    add_file(&t, a, "/a/z.c");
    add_file(&t, a, "/a/.x.c");
    add_file(&t, b, "/a/b/y.c");
    add_file(&t, h, "/a/.h/x.c");
    expect(&t, "/*.c", "/x.c\n");
    expect(&t, "//a///*.c", "/a/z.c\n");
    expect(&t, "/**/*.c", "/x.c\n/a/z.c\n/a/b/y.c\n");
    expect(&t, "/**/**/b/**/?.[a-c]", "/a/b/y.c\n");
    expect(&t, "/a/b", "/a/b/y.c\n");
    expect(&t, "/a/**", "/a/z.c\n/a/b/y.c\n");
    expect(&t, "/a/.h/x.c", "/a/.h/x.c\n");
    expect(&t, "/a/b/../z.c", "/a/b/../z.c\n");
    expect(&t, "/**/none", "input: /**/none matches no file");
    tree_end(&t);
}

/* The definition, however long it takes. */
static bool matches(char **parts, char **names)
{
    if (!*parts || !*names)
        return !*parts && !*names;
    if (strcmp(*parts, "**") == 0)
        return matches(parts + 1, names) || (names[1] && matches(parts, names + 1));
    return fnmatch(*parts, *names, FNM_PERIOD) == 0 && matches(parts + 1, names + 1);
}

static void grow(struct tree *t, struct rng *r, fs_ino dir, const char *path, unsigned depth)
{
    for (int c = 'a'; c < 'd'; c++) {
        char *name = g_strdup_printf("%c", c), *at = g_strdup_printf("%s/%c", path, c);
        if (depth && rng_below(r, 3))
            grow(t, r, make_dir(t->m.v, dir, name), at, depth - 1);
        else if (rng_below(r, 2))
            add_file(t, dir, at);
        g_free(name);
        g_free(at);
    }
}

static int by_text(gconstpointer a, gconstpointer b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static char *sorted(char **lines)
{
    qsort(lines, g_strv_length(lines), sizeof *lines, by_text);
    char *s = g_strjoinv("\n", lines);
    g_strfreev(lines);
    return s;
}

TEST(random_patterns_find_what_their_definition_says)
{
    struct rng r = t_rng();
    static const char *const parts[] = {"**", "*", "a", "[ab]", "?"};
    struct tree t;
    tree_begin(&t);
    grow(&t, &r, FS_ROOT, "", 4);
    for (int i = 0; i < 300; i++) {
        GString *p = g_string_new(NULL), *want = g_string_new(NULL);
        for (uint64_t k = rng_below(&r, 6) + 1; k > 0; k--)
            g_string_append_printf(p, "/%s", parts[rng_below(&r, ARRAY_LEN(parts))]);
        g_string_append(p, "/*"); /* else a directory may be meant */
        char **pattern = g_strsplit(p->str + 1, "/", -1);
        for (guint f = 0; f < t.files->len; f++) {
            char **names = g_strsplit((char *)t.files->pdata[f] + 1, "/", -1);
            if (matches(pattern, names))
                g_string_append_printf(want, "%s\n", (char *)t.files->pdata[f]);
            g_strfreev(names);
        }
        if (!want->len)
            g_string_printf(want, "input: %s matches no file", p->str);
        char *got = found(&t, p->str, TIME_MS);
        char *hint = strstr(got, " but directories"); /* or the nearest name */
        if (g_str_has_prefix(got, "input: ") && (hint || (hint = strstr(got, " ("))))
            *hint = '\0';
        char *x = sorted(g_strsplit(got, "\n", -1)), *y = sorted(g_strsplit(want->str, "\n", -1));
        assert_string_equal(x, y);
        g_free(x);
        g_free(y);
        g_free(got);
        g_strfreev(pattern);
        g_string_free(p, TRUE);
        g_string_free(want, TRUE);
    }
    tree_end(&t);
}

/* --- what it costs ---------------------------------------------------------------------------- */

TEST(each_directory_is_read_once_however_many_stars_there_are)
{
    struct tree t;
    GString *p = g_string_new(NULL), *path = g_string_new(NULL);
    fs_ino dir = FS_ROOT;
    tree_begin(&t);
    for (int i = 0; i < 100; i++) {
        dir = make_dir(t.m.v, dir, "a");
        g_string_append(path, "/a");
    }
    add_file(&t, dir, g_string_append(path, "/file")->str);
    for (int i = 0; i < 50; i++)
        g_string_append(p, "/**/a");
    g_string_append(p, "/**/file");
    unsigned before = fake_reads(t.m.client);
    expect(&t, p->str, g_string_append(path, "\n")->str);
    assert_in_range(fake_reads(t.m.client) - before, 1, 500);
    g_string_free(p, TRUE);
    g_string_free(path, TRUE);
    tree_end(&t);
}

TEST(a_search_ends_when_its_time_is_over)
{
    struct tree t;
    fs_ino dir = FS_ROOT;
    tree_begin(&t);
    for (int i = 0; i < 50; i++)
        dir = make_dir(t.m.v, dir, "a");
    char *text = found(&t, "/**/a", 0);
    T_CONTAINS(text, "searching takes too long");
    g_free(text);
    tree_end(&t);
}

/* find, rsync and a shell go on and tell. A job has nobody who hears it. */
TEST(a_directory_that_may_not_be_read_is_named_and_not_left_out)
{
    struct tree t;
    struct volume_attr a = {.mode = 0700};
    tree_begin(&t);
    fs_ino logs = make_dir(t.m.v, FS_ROOT, "logs"), ours = make_dir(t.m.v, logs, "ours"),
           theirs = make_dir(t.m.v, logs, "theirs");
    add_file(&t, ours, "/logs/ours/a.txt");
    add_file(&t, theirs, "/logs/theirs/b.txt");
    T_OK(volume_setattr(t.m.v, theirs, &root, VOLUME_MODE, &a, &a));
    char *text = found(&t, "/logs/**/*.txt", TIME_MS);
    T_CONTAINS(text, "input: /logs/theirs: uid 1000 has no access");
    T_CONTAINS(text, "patterns that leave it out");
    g_free(text);
    expect(&t, "/logs/[!t]*/**/*.txt", "/logs/ours/a.txt\n");
    tree_end(&t);
}

/* Else the coordinator would take it for a fault of the cluster, and the job would wait for ever. */
TEST(a_link_that_leads_to_itself_is_the_specs_fault)
{
    struct tree t;
    struct volume_attr a;
    int rc;
    tree_begin(&t);
    T_OK(volume_mknod(t.m.v, FS_ROOT, "loop", &root, S_IFLNK, 0, "loop", &a));
    char *text = found_with(&t, "/*", TIME_MS, &rc);
    assert_int_equal(rc, -ERR_CONFIG);
    T_CONTAINS(text, "input: /loop: Too many levels of symbolic links");
    g_free(text);
    tree_end(&t);
}

/* --- files that move -------------------------------------------------------------------------- */

#define DIRS 6

/* Changes /d0 ... /d5 through another mount, between the reads of a listing. */
struct mover {
    struct tree t;
    struct mount other;
    struct rng rng;
    fs_ino dir[DIRS];
    unsigned at;    /* the directory of the file that moves */
    unsigned moves; /* that are still to come; then files are created if `uploads` */
    unsigned uploads;
};

static void after_read(void *arg)
{
    struct mover *m = arg;
    unsigned to = (unsigned)rng_below(&m->rng, DIRS);
    if (m->moves && to != m->at && rng_below(&m->rng, 2)) {
        T_OK(volume_rename(m->other.v, m->dir[m->at], "f", m->dir[to], "f", 0, &root));
        m->at = to;
        m->moves--;
    } else if (m->uploads) {
        g_autofree char *name = g_strdup_printf("new%u", m->uploads++);
        make_file(m->other.v, m->dir[to], name);
    }
    fake_after_read(m->t.m.client, after_read, m);
}

/* How often the file `f` is found, or an error; -ERR_STALE for a listing that is inexact. */
static int list_with(uint64_t seed, struct mover m, bool inexact, struct errmsg *msg)
{
    struct glob_listing l;
    g_autoptr(GPtrArray) patterns = g_ptr_array_new();
    g_ptr_array_add(patterns, (gpointer) "/**");
    rng_seed(&m.rng, seed);
    tree_begin(&m.t);
    m.other = mount_on(m.t.k);
    for (unsigned i = 0; i < DIRS; i++) {
        m.dir[i] = make_dir(m.other.v, FS_ROOT, (char[]){'d', (char)('0' + i), 0});
        make_file(m.other.v, m.dir[i], "stays");
    }
    make_file(m.other.v, m.dir[0], "f");
    fake_after_read(m.t.m.client, after_read, &m);
    const struct glob_request q = {m.t.m.v, &user, patterns, TIME_MS, .inexact = inexact};
    int rc = listing_take(&q, &l, msg);
    fake_after_read(m.t.m.client, NULL, NULL);
    if (rc > 0) {
        glob_listing_finish(&l);
        rc = -ERR_STALE;
    } else if (rc == 0) {
        for (guint i = 0; i < l.files->len; i++)
            rc += g_str_has_suffix(g_array_index(l.files, struct glob_file, i).path, "/f");
        glob_listing_finish(&l);
    }
    mount_end(&m.other);
    tree_end(&m.t);
    return rc;
}

static int list_while_moving(uint64_t seed, unsigned moves, bool uploads, struct errmsg *msg)
{
    return list_with(seed, (struct mover){.moves = moves, .uploads = uploads}, false, msg);
}

TEST(a_file_that_moves_during_a_listing_is_found_once)
{
    struct errmsg msg;
    for (unsigned seed = 0; seed < 30; seed++)
        assert_int_equal(list_while_moving(seed, 1 + seed % 5, seed % 2, &msg), 1);
}

TEST(a_listing_fails_if_files_never_stop_moving)
{
    struct errmsg msg = {0};
    unsigned failed = 0;
    for (unsigned seed = 0; seed < 10; seed++) {
        int found = list_while_moving(seed, UINT_MAX, false, &msg);
        assert_true(found == 1 || found == -ERR_CONFIG);
        failed += found < 0;
    }
    assert_true(failed);
    T_CONTAINS(msg.text, "files keep moving");
}

TEST(an_inexact_listing_reports_that_it_may_lack_files)
{
    struct errmsg msg;
    unsigned reported = 0;
    for (unsigned seed = 0; seed < 10; seed++) {
        int found = list_with(seed, (struct mover){.moves = UINT_MAX}, true, &msg);
        assert_true(found == 1 || found == -ERR_STALE);
        reported += found < 0;
    }
    assert_true(reported);
}

TEST(new_files_alone_do_not_make_a_listing_fail)
{
    struct errmsg msg;
    for (unsigned seed = 0; seed < 5; seed++)
        assert_int_equal(list_while_moving(seed, 0, true, &msg), 1);
}

T_MAIN()
