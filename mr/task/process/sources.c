/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/sources.h"

#include <string.h>
#include "mr/task/confine/tripwires.h"

#define TEXT_PROOF_BYTES KIB(4) /* a file with a NUL in so many is no script */
#define HEAD_BYTES       MIB(8) /* of any file but a compiled program are searched */

static GString *text_of_spec(const struct spec *s)
{
    GString *text = g_string_new(s->map.text);
    g_string_append_printf(text, "\n%s\n", s->reduce.text ? s->reduce.text : "");
    for (guint i = 0; i < s->env->len; i++)
        g_string_append_printf(text, "%s\n", (const char *)s->env->pdata[i]);
    return text;
}

static GPtrArray *paths_in_spec(const struct spec *s)
{
    g_autoptr(GString) text = text_of_spec(s);
    return spec_command_paths(text->str);
}

/* NULL unless it is a regular file with contents. */
static GBytes *map_file(const char *path)
{
    if (!g_file_test(path, G_FILE_TEST_IS_REGULAR))
        return NULL;
    g_autoptr(GMappedFile) file = g_mapped_file_new(path, FALSE, NULL);
    return file && g_mapped_file_get_length(file) ? g_mapped_file_get_bytes(file) : NULL;
}

static struct bytes view(GBytes *b)
{
    return bytes_of(g_bytes_get_data(b, NULL), g_bytes_get_size(b));
}

static bool is_binary(GBytes *file)
{
    return memchr(view(file).p, '\0', MIN(view(file).n, TEXT_PROOF_BYTES));
}

/* Only a compiled program counts to its end. Other large files are data, which every task would read. */
static void add_file(GPtrArray *all, const char *path, bool is_side_input, bool compiled)
{
    g_autoptr(GBytes) file = map_file(path);
    if (!file)
        return;
    if (compiled && is_binary(file) && g_file_test(path, G_FILE_TEST_IS_EXECUTABLE))
        g_ptr_array_add(all, TAKE(file));
    else if (is_side_input || !is_binary(file)) /* byte code is binary, but not executable */
        g_ptr_array_add(all, g_bytes_new_from_bytes(file, 0, MIN(view(file).n, HEAD_BYTES)));
}

/* Of GBytes. compiled: also programs on this machine that are no scripts. */
static GPtrArray *collect(const struct spec *s, bool compiled)
{
    GPtrArray *all = g_ptr_array_new_with_free_func((GDestroyNotify)g_bytes_unref);
    g_ptr_array_add(all, g_string_free_to_bytes(text_of_spec(s)));
    for (guint i = 0; i < s->files->len; i++)
        add_file(all, ((const struct spec_file *)s->files->pdata[i])->name, true, compiled);
    g_autoptr(GPtrArray) paths = paths_in_spec(s);
    for (guint i = 0; i < paths->len; i++)
        if (!tripwires_lie_on(paths->pdata[i]))
            add_file(all, paths->pdata[i], false, compiled);
    return all;
}

void sources_append(const struct spec *s, size_t limit, GString *to)
{
    g_autoptr(GPtrArray) all = collect(s, false);
    for (guint i = 0; i < all->len; i++) {
        const struct bytes b = view(all->pdata[i]);
        g_string_append_len(to, (const char *)b.p, (gssize)MIN(b.n, limit));
    }
}

bool sources_mention(const struct spec *s, const char *word)
{
    g_autoptr(GPtrArray) all = collect(s, true);
    for (guint i = 0; i < all->len; i++) {
        const struct bytes b = view(all->pdata[i]);
        if (memmem(b.p, b.n, word, strlen(word)))
            return true;
    }
    return false;
}

bool sources_have_files(const struct spec *s)
{
    g_autoptr(GPtrArray) paths = paths_in_spec(s);
    return s->files->len || paths->len;
}
