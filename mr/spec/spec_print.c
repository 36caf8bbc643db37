/* SPDX-License-Identifier: Apache-2.0 */
/* Prints the effective value of every key. */
#include "mr/spec/spec_keys.h"

#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include "mr/base/expansion.h"

/* --- for people ------------------------------------------------------------------------------- */

static void print_block(GString *out, const char *key, const char *text)
{
    if (!strchr(text, '\n')) {
        g_string_append_printf(out, "%-10s %s\n", key, text);
        return;
    }
    g_string_append_printf(out, "%s\n", key);
    char **lines = g_strsplit(text, "\n", -1);
    for (char **l = lines; *l; l++)
        g_string_append_printf(out, "    %s\n", *l);
    g_strfreev(lines);
}

/* Where the result goes, and how the job stands to others. */
static void print_chain(const struct spec *s, GString *out)
{
    if (s->out_compression)
        g_string_append_printf(out, "out-format %s\n", compression_suffix(s->out_compression) + 1);
    for (unsigned i = 0; i < s->after->len; i++)
        g_string_append_printf(out, "after      %s\n", (const char *)s->after->pdata[i]);
    if (s->keep_s)
        g_string_append_printf(out, "keep       %" PRIu64 "h\n", s->keep_s / 3600);
    else if (s->keep_runs == UINT_MAX)
        g_string_append(out, "keep       all\n");
    else
        g_string_append_printf(out, "keep       %u\n", s->keep_runs);
    if (s->output)
        g_string_append_printf(out, "output     %s%s\n", s->output,
                               s->overwrite ? " (replaces an earlier one)" : "");
    if (s->incremental)
        g_string_append_printf(out, "every      %" PRIu64 "ms\n", s->every_ms);
}

static void print_format(const struct spec *s, GString *out)
{
    static const char *const names[] = {"line", "nul", "fixed", "csv"};
    const struct format *f[] = {&s->format, &s->records};
    bool json = s->table.syntax == TABLE_JSON, tsv = s->table.syntax == TABLE_LINES;
    if (!s->format.kind && !s->records.kind && !json && !tsv)
        return;
    g_string_append(out, "format    ");
    for (unsigned i = 0; i < ARRAY_LEN(f); i++) {
        g_string_append_printf(out, "%s %s", i ? " to" : "",
                               !i && json  ? "jsonl"
                               : !i && tsv ? "tsv"
                                           : names[f[i]->kind]);
        if (f[i]->kind == FORMAT_FIXED)
            g_string_append_printf(out, " %u", f[i]->bytes);
    }
    g_string_append_c(out, '\n');
}

void spec_print(const struct spec *s, GString *out)
{
    if (s->check && !s->stage)
        g_string_append(out, "mode       check\n");
    if (s->in_order && !s->stage)
        g_string_append(out, "mode       local\n");
    if (s->snapshot && !s->stage)
        g_string_append(out, "snapshot   yes\n");
    for (unsigned i = 0; i < s->inputs->len; i++)
        print_block(out, "input", s->inputs->pdata[i]);
    for (unsigned i = 0; i < s->files->len; i++) {
        const struct spec_file *f = s->files->pdata[i];
        g_autofree char *value = g_strconcat(f->path, "=", f->name, NULL);
        if (!f->in_command)
            print_block(out, "files", value);
    }
    print_block(out, "map", s->map.text);
    print_block(out, "reduce", s->reduce.text ? s->reduce.text : "none");
    print_block(out, "combine", s->combiner ? s->combiner : s->combine ? "auto" : "none");
    if (s->feeds_files)
        g_string_append(out, "feed       files\n");
    if (s->repeat)
        g_string_append_printf(out, "repeat     %u\n", s->repeat);
    if (s->each)
        print_block(out, "each", s->each == EACH_FILE ? "file" : "line");
    else if (s->even_splits)
        g_string_append(out, "split      by slots\n");
    else if (s->pack)
        g_string_append_printf(out, "split      %" PRIu64 "%s\n", s->pack,
                               s->split ? "" : " (whole files)");
    else
        g_string_append(out, "split      file\n");
    print_format(s, out);
    spec_print_table(s, out);
    spec_print_result(s, out);
    if (s->table.where.n)
        print_block(out, "where", s->table.where.text);
    if (s->blanks)
        g_string_append(out, "sep        BLANKS\n");
    else if (s->sep == '\t')
        g_string_append(out, "sep        TAB\n");
    else
        g_string_append_printf(out, "sep        %c\n", s->sep);
    if (s->own_sort || (s->sort_text && s->reduce.builtin == BUILTIN_SORT))
        print_block(out, "sort", s->sort_text);
    if (s->own_parts || s->range || s->reduce.builtin == BUILTIN_SORT)
        print_block(out, "partition", s->partition_text ? s->partition_text : "hash");
    g_string_append(out, "ok-exit   ");
    for (int i = 0; i < 256; i++)
        if (spec_exit_ok(s, i))
            g_string_append_printf(out, " %d", i);
    g_string_append_printf(out, "\ntries      %u\ntimeout    %" PRIu64 "ms\n", s->tries,
                           s->timeout_ms);
    g_string_append_printf(out, "memory     %" PRIu64 "\ndisk       %" PRIu64 "\n", s->memory,
                           s->disk);
    if (s->own_pipefail)
        g_string_append_printf(out, "pipefail   %s\n", s->pipefail ? "yes" : "no");
    if (s->skip_bad)
        g_string_append_printf(out, "skip-bad   %u\n", s->skip_bad);
    if (spec_is_last_stage(s))
        print_chain(s, out);
    if (!s->backup)
        g_string_append(out, "backup     off\n");
    else if (s->each)
        g_string_append(out, "backup     auto\n");
    if (s->priority && spec_is_last_stage(s))
        g_string_append_printf(out, "priority   %d\n", s->priority);
    if (s->expansion == EXPANSION_ANY)
        g_string_append(out, "expansion  any\n");
    else if (s->expansion)
        g_string_append_printf(out, "expansion  %" PRIu32 "\n", s->expansion);
    if (s->cpu_s)
        g_string_append_printf(out, "cpu        %" PRIu64 "s\n", s->cpu_s);
    for (unsigned i = 0; i < s->env->len; i++)
        g_string_append_printf(out, "env        %s\n", (const char *)s->env->pdata[i]);
}

/* --- names ------------------------------------------------------------------------------------ */

bool job_name_ok(const char *name, size_t n)
{
    if (!n || n > JOB_NAME_MAX || *name == '.' || *name == '-')
        return false;
    for (size_t i = 0; i < n; i++)
        if (!g_ascii_isalnum(name[i]) && !memchr("._+@-", name[i], 5))
            return false;
    return !(n == 6 && memcmp(name, "README", 6) == 0) &&
           !(n == 10 && memcmp(name, "last-error", 10) == 0);
}

char *job_name_of_file(const char *file)
{
    size_t n = strlen(file);
    if (n < 5 || *file == '.' || strcmp(file + n - 4, ".job") != 0)
        return NULL;
    return g_strndup(file, n - 4);
}
