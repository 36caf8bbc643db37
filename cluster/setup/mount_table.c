/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/setup/mount_table.h"

#include <libmount.h>
#include <string.h>
#include "cluster/base/bytes.h"

#define BLANKS    " \t\r"
#define BINDS_MAX 16 /* in a chain, which may be a cycle */

/* --- text --- */

/* Moves *at to the end of the next field, if there is one. */
static char *take_field(const char **at)
{
    const char *start = *at + strspn(*at, BLANKS);
    const size_t n = strcspn(start, BLANKS);
    if (n == 0)
        return g_strdup("");
    *at = start + n;
    g_autofree char *escaped = g_strndup(start, n);
    char *field = mnt_unmangle(escaped);
    ASSERT(field);
    return field;
}

static char *tidy_path(const char *path)
{
    return *path == '/' ? g_canonicalize_filename(path, NULL) : g_strdup(path);
}

/* mount(8) tries each type of a list. mount.fuse3 runs the subtype, or else what stands before a '#' in the source;
 * then *source moves behind that. */
static char *take_program(const char *types, const char **source)
{
    g_auto(GStrv) list = g_strsplit(types, ",", -1);
    for (char **type = list; *type; type++) {
        if (g_str_equal(*type, "raftfs")) /* by a link named mount.raftfs */
            return g_strdup(*type);
        if (g_str_has_prefix(*type, "fuse."))
            return g_strdup(*type + strlen("fuse."));
        if (g_str_equal(*type, "fuse") || g_str_equal(*type, "fuse3")) {
            const char *program = *source, *end = strchrnul(program, '#');
            *source = *end ? end + 1 : end;
            return g_strndup(program, (size_t)(end - program));
        }
    }
    return g_strdup("");
}

static struct mount_line *line_create(const char *text)
{
    struct mount_line *line = g_new0(struct mount_line, 1);
    const char *at = text[strspn(text, BLANKS)] == '#' ? text + strlen(text) : text;
    g_autofree char *device = take_field(&at), *target = take_field(&at), *types = take_field(&at);
    const char *source = device;
    line->program = take_program(types, &source);
    line->source = tidy_path(source);
    line->target = tidy_path(target);
    line->type_end = (size_t)(at - text);
    g_autofree char *options = take_field(&at);
    line->options = g_string_new(options);
    line->options_end = (size_t)(at - text);
    line->text = g_string_new(text);
    return line;
}

static void line_destroy(void *item)
{
    struct mount_line *line = item;
    g_free(line->source);
    g_free(line->target);
    g_free(line->program);
    g_string_free(line->options, TRUE);
    g_string_free(line->text, TRUE);
    g_free(line);
}

GPtrArray *mount_table_parse(const char *text)
{
    GPtrArray *table = g_ptr_array_new_with_free_func(line_destroy);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    for (char **line = lines; *line; line++)
        g_ptr_array_add(table, line_create(*line));
    return table;
}

int mount_table_read(const char *path, GPtrArray **ret, struct errmsg *msg)
{
    g_autofree char *text = NULL;
    g_autoptr(GError) error = NULL;
    gsize n = 0;
    if (!g_file_get_contents(path, &text, &n, &error) && error->code != G_FILE_ERROR_NOENT)
        return errmsg_set(msg, -ERR_IO, "%s", error->message);
    if (text && strlen(text) != n)
        return errmsg_set(msg, -ERR_IO, "%s has a NUL byte: repair it", path);
    *ret = mount_table_parse(text ? text : "");
    return 0;
}

char *mount_table_format(const GPtrArray *table)
{
    GString *text = g_string_new(NULL);
    for (guint i = 0; i < table->len; i++) {
        const struct mount_line *line = table->pdata[i];
        g_string_append_printf(text, "%s%s", i > 0 ? "\n" : "", line->text->str);
    }
    return g_string_free(text, FALSE);
}

/* --- lines --- */

bool mount_line_is_malformed(const struct mount_line *line)
{
    const char *at = line->text->str + line->options_end;
    for (unsigned i = 0; i < 2; i++) {
        g_autofree char *field = take_field(&at);
        if (*field && !g_ascii_string_to_signed(field, 10, INT64_MIN, INT64_MAX, NULL, NULL))
            return true;
    }
    return false;
}

bool mount_line_is_raftfs(const struct mount_line *line)
{
    return g_str_equal(line->program, "raftfs") || g_str_has_suffix(line->program, "/raftfs");
}

static bool is_bind(const struct mount_line *line)
{
    return mount_line_has(line, "bind") || mount_line_has(line, "rbind");
}

struct mount_line *mount_table_find(const GPtrArray *table, const char *target)
{
    for (guint i = table->len; i-- > 0;) {
        struct mount_line *line = table->pdata[i];
        if (g_str_equal(line->target, target))
            return line;
    }
    return NULL;
}

bool mount_table_has_raftfs(const GPtrArray *table, const char *target)
{
    const struct mount_line *line = mount_table_find(table, target);
    return line && mount_line_is_raftfs(line);
}

struct mount_line *mount_table_bound(const GPtrArray *fstab, const struct mount_line *line)
{
    if (!is_bind(line))
        return NULL;
    g_autofree char *path = g_strdup(line->source);
    for (char *slash; (slash = strrchr(path, '/')); *slash = '\0') {
        struct mount_line *found = mount_table_find(fstab, path);
        if (found && found != line)
            return found;
    }
    return NULL;
}

static bool is_cluster(const struct mount_line *line)
{
    g_autofree char *conf = mount_line_conf(line);
    return conf != NULL;
}

const struct mount_line *mount_table_cluster(const GPtrArray *fstab, const struct mount_line *line)
{
    for (unsigned i = 0; line && i < BINDS_MAX; i++, line = mount_table_bound(fstab, line))
        if (is_cluster(line))
            return line;
    return NULL;
}

/* --- options --- */

/* Returns what follows the name of its last occurrence, or NULL. mnt_optstr_get_option finds the first. */
static const char *find_option(const struct mount_line *line, const char *option)
{
    const char *found = NULL;
    char *at = line->options->str, *name;
    for (size_t n; mnt_optstr_next_option(&at, &name, &n, NULL, NULL) == 0;)
        if (bytes_eq(bytes_of(name, n), bytes_str(option)))
            found = name + n;
    return found;
}

bool mount_line_has(const struct mount_line *line, const char *option)
{
    return find_option(line, option) != NULL;
}

/* fs/fuse/options.c has the same rule. */
char *mount_line_conf(const struct mount_line *line)
{
    static const char *const private_store_sources[] = {"", "none", "raftfs", "fuse", NULL};
    const char *value = find_option(line, "conf");
    if (!mount_line_is_raftfs(line) || is_bind(line) || mount_line_has(line, "data") ||
        mount_line_has(line, "replicas") || mount_line_has(line, "backup"))
        return NULL;
    if (!value || *value != '=')
        return g_strv_contains(private_store_sources, line->source) ? NULL : g_strdup(line->source);
    g_autofree char *path = g_strndup(value + 1, strcspn(value + 1, ","));
    return tidy_path(path);
}

bool mount_line_is_for_users(const struct mount_line *line)
{
    const char *user = find_option(line, "user"); /* user=NAME implies nothing */
    return (user && *user != '=') || mount_line_has(line, "users") ||
           mount_line_has(line, "owner") || mount_line_has(line, "group");
}

/* `unit` is a regular expression. These options may be repeated. */
static bool is_wanted_by(const struct mount_line *line, const char *unit)
{
    g_autofree char *pattern =
        g_strdup_printf("(^|,)x-systemd\\.(wanted|required)-by=%s(,|$)", unit);
    return g_regex_match_simple(pattern, line->options->str, G_REGEX_RAW, 0);
}

bool mount_line_has_retries(const struct mount_line *line)
{
    const bool overrides_noauto =
        is_wanted_by(line, ".*") && !mount_line_has(line, "x-systemd.automount");
    return mount_line_is_raftfs(line) && mount_line_has(line, "_netdev") &&
           (overrides_noauto || !mount_line_has(line, "noauto"));
}

bool mount_line_is_retried(const struct mount_line *line)
{
    return mount_line_has_retries(line) &&
           (!is_wanted_by(line, ".*") ||
            is_wanted_by(line, "(remote-fs|multi-user|default)\\.target"));
}

bool mount_table_allows(const GPtrArray *fstab, const struct mount_line *line, const char *option)
{
    g_autofree char *opposite = g_strconcat("no", option, NULL);
    for (unsigned i = 0; line && i < BINDS_MAX; i++, line = mount_table_bound(fstab, line)) {
        const char *yes = find_option(line, option), *no = find_option(line, opposite);
        if (yes || no)
            return yes && (!no || yes > no);
    }
    return false;
}

/* A bind mount inherits all flags, unless it has one of its own: then mount(8) replaces them all. */
static bool inherits_flags(const struct mount_line *line)
{
    static const char *const flags[] = {"ro",       "nosuid",      "nodev",
                                        "noexec",   "noatime",     "nodiratime",
                                        "relatime", "strictatime", "nosymfollow"};
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        if (mount_line_has(line, flags[i]))
            return false;
    return is_bind(line);
}

static void forbid(const GPtrArray *fstab, struct mount_line *line, const char *option)
{
    g_autofree char *added = g_strconcat(line->options->len > 0 ? ",no" : " no", option, NULL);
    if (mount_line_has(line, added + 1) || mount_table_allows(fstab, line, option))
        return;
    g_string_insert(line->text, (gssize)line->options_end, added);
    line->options_end += strlen(added);
    g_string_append(line->options, added + (*added == ' '));
}

bool mount_table_restrict(const GPtrArray *fstab, struct mount_line *line)
{
    const size_t before = line->text->len;
    if (mount_table_cluster(fstab, line) && !inherits_flags(line)) {
        forbid(fstab, line, "suid");
        forbid(fstab, line, "dev");
    }
    return line->text->len != before;
}

bool mount_table_is_doubtful(const GPtrArray *fstab, const struct mount_line *line, bool is_mounted)
{
    if (inherits_flags(line) || mount_line_is_for_users(line) ||
        ((mount_line_has(line, "nosuid") || mount_line_has(line, "suid")) &&
         (mount_line_has(line, "nodev") || mount_line_has(line, "dev"))))
        return false;
    const bool may_be_raftfs =
        strstr(line->program, "raftfs") || (is_mounted && (line->program[0] || is_bind(line)));
    for (unsigned i = 0; line && i < BINDS_MAX; i++, line = mount_table_bound(fstab, line))
        if (mount_line_is_raftfs(line))
            return false;
    return may_be_raftfs;
}
