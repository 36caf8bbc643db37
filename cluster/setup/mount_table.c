/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/setup/mount_table.h"

#include <string.h>

#define BLANKS    " \t\r"
#define BINDS_MAX 16 /* in a chain, which may be a cycle */

/* --- text --- */

/* Moves *at to the end of the next field, if there is one. */
static char *take_field(const char **at)
{
    GString *field = g_string_new(NULL);
    for (const char *p = *at + strspn(*at, BLANKS); !strchr(BLANKS, *p); *at = p)
        if (*p == '\\' && strspn(p + 1, "01234567") >= 3) {
            g_string_append_c(field, (char)((p[1] & 7) << 6 | (p[2] & 7) << 3 | (p[3] & 7)));
            p += 4;
        } else {
            g_string_append_c(field, *p++);
        }
    return g_string_free(field, FALSE);
}

static char *take_path(const char **at)
{
    g_autofree char *field = take_field(at);
    return *field == '/' ? g_canonicalize_filename(field, NULL) : g_steal_pointer(&field);
}

static struct mount_line *line_create(const char *text)
{
    struct mount_line *line = g_new0(struct mount_line, 1);
    const char *at = text[strspn(text, BLANKS)] == '#' ? text + strlen(text) : text;
    line->source = take_path(&at);
    line->target = take_path(&at);
    line->type = take_field(&at);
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
    g_free(line->type);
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
    return line && g_str_equal(line->type, MOUNT_TYPE);
}

struct mount_line *mount_table_bound(const GPtrArray *fstab, const struct mount_line *line)
{
    if (!mount_line_has(line, "bind") && !mount_line_has(line, "rbind"))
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
    return g_str_equal(line->type, MOUNT_TYPE) && !mount_line_has(line, "data") &&
           (line->source[0] == '/' || mount_line_has(line, "conf"));
}

const struct mount_line *mount_table_cluster(const GPtrArray *fstab, const struct mount_line *line)
{
    for (unsigned i = 0; line && i < BINDS_MAX; i++, line = mount_table_bound(fstab, line))
        if (is_cluster(line))
            return line;
    return NULL;
}

/* --- options --- */

bool mount_line_has(const struct mount_line *line, const char *option)
{
    for (const char *p = line->options->str; *p; p += strcspn(p, ","), p += *p == ',')
        if (g_str_has_prefix(p, option) && strchr(",=", p[strlen(option)]))
            return true;
    return false;
}

bool mount_line_is_retried(const struct mount_line *line)
{
    return g_str_equal(line->type, MOUNT_TYPE) && mount_line_has(line, "_netdev") &&
           !mount_line_has(line, "noauto");
}

bool mount_table_allows(const GPtrArray *fstab, const struct mount_line *line, const char *option)
{
    for (unsigned i = 0; line && i < BINDS_MAX; i++, line = mount_table_bound(fstab, line))
        if (mount_line_has(line, option))
            return true;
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
    return !is_cluster(line);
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
