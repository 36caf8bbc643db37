/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/http/exposition.h"

void expose(struct exposition *e, const char *name, enum exposed type, const char *help)
{
    static const char *const types[] = {"gauge", "counter", "histogram"};
    e->name = name;
    g_string_append_printf(e->out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, types[type]);
}

static void add_label(GString *labels, const char *name, const char *text)
{
    g_string_append_printf(labels, "%s%s=\"", labels->len ? "," : "", name);
    g_autofree char *valid = g_utf8_make_valid(text, -1);
    for (const char *p = valid; *p; p++)
        if (*p == '\n')
            g_string_append(labels, "\\n");
        else if (*p == '"' || *p == '\\')
            g_string_append_printf(labels, "\\%c", *p);
        else
            g_string_append_c(labels, *p);
    g_string_append_c(labels, '"');
}

static GString *read_labels(va_list ap)
{
    GString *labels = g_string_new(NULL);
    /* NOLINTNEXTLINE(clang-analyzer-security.VAList): the caller has begun it */
    for (const char *name; (name = va_arg(ap, const char *)) != NULL;)
        add_label(labels, name, va_arg(ap, const char *));
    return labels;
}

static void add_line(struct exposition *e, const char *suffix, const char *labels, double value)
{
    char number[G_ASCII_DTOSTR_BUF_SIZE];
    g_ascii_formatd(number, sizeof(number), "%.15g", value);
    g_string_append_printf(e->out, *labels ? "%s%s{%s} %s\n" : "%s%s%s %s\n", e->name, suffix,
                           labels, number);
}

void expose_value(struct exposition *e, double value, ...)
{
    va_list ap;
    va_start(ap, value);
    GString *labels = read_labels(ap);
    va_end(ap);
    add_line(e, "", labels->str, value);
    g_string_free(labels, TRUE);
}

/* The count is the sum of what was read here: others may add meanwhile. */
void expose_histogram(struct exposition *e, const struct histogram *h, ...)
{
    va_list ap;
    va_start(ap, h);
    GString *labels = read_labels(ap);
    va_end(ap);
    gsize n = labels->len;
    uint64_t count = 0;
    for (unsigned i = 0; i <= HISTOGRAM_BOUNDS; i++) {
        char bound[G_ASCII_DTOSTR_BUF_SIZE] = "+Inf";
        if (i < HISTOGRAM_BOUNDS)
            g_ascii_formatd(bound, sizeof(bound), "%.15g", (double)histogram_bound_ns(i) / 1e9);
        count += __atomic_load_n(&h->counts[i], __ATOMIC_RELAXED);
        add_label(labels, "le", bound);
        add_line(e, "_bucket", labels->str, (double)count);
        g_string_truncate(labels, n);
    }
    add_line(e, "_sum", labels->str, (double)__atomic_load_n(&h->sum_ns, __ATOMIC_RELAXED) / 1e9);
    add_line(e, "_count", labels->str, (double)count);
    g_string_free(labels, TRUE);
}
