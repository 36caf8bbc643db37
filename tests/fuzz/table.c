/* SPDX-License-Identifier: Apache-2.0 */
/* Tables: a spec's keys, a NUL, and a file. Reading the file in two splits gives what reading it whole
 * does, if the second begins where the proof of its quote state says. */
#include "mr/spec/spec.h"
#include "mr/table/padding.h"
#include "mr/table/quote_state.h"
#include "mr/table/reader.h"
#include "mr/table/text_form.h"
#include "tests/fuzz/fuzz.h"

static int put_rows(void *out, const struct rows *rows, struct errmsg *msg UNUSED)
{
    for (size_t i = 0; i < (size_t)rows->n * rows->width && ((GString *)out)->len < MIB(1); i++) {
        ASSERT(!memchr(rows->fields[i].p, '\0', rows->fields[i].n));
        g_string_append_len(out, (const char *)rows->fields[i].p, (gssize)rows->fields[i].n);
        g_string_append_c(out, '\0');
    }
    return 0;
}

static int put_text(void *out, const struct table_text *text, struct errmsg *msg UNUSED)
{
    g_string_append_len(out, (const char *)text->p, (gssize)text->n);
    return 0;
}

static bool read_part(const struct spec *s, struct bytes file, size_t from, size_t to, GString *out)
{
    const struct table_sink sink = {put_rows, put_text, NULL, out};
    struct table_reader *r CLEANUP(table_reader_destroy) = table_reader_create(&s->table, &sink);
    struct errmsg msg;
    table_begin(r, "/t", s->select.n ? &s->select : NULL);
    static char *const first[] = {(char *)"a", (char *)"b", (char *)"c", NULL};
    if (s->table.one_order)
        table_expect_headings(r, first);
    if (!from && to < file.n && table_examine_head(r, file, &msg) < 0)
        return false;
    if ((from && table_resume(r, file, from, &msg) < 0) ||
        table_feed(r, bytes_of(file.p + from, to - from), &msg) < 0 || table_flush(r, &msg) < 0)
        return false;
    struct padding_scan beyond = {s->table.sep};
    padding_scan_feed(&beyond, bytes_of(file.p + to, file.n - to));
    if (beyond.other)
        table_row_follows(r);
    return table_end(r, &msg) == 0;
}

/* The start of a record in the second half; 0: none was found. */
static size_t find_cut(const struct spec *s, struct bytes file)
{
    struct text_form form = text_form_of(&s->table, file);
    size_t from = file.n / 4, half = file.n / 2;
    struct quote_proof proof;
    struct quote_scan scan;
    if (!text_form_splits(&form) || s->table.encoding ||
        from < text_form_title_end(&form, &s->table, file))
        return 0;
    if (s->table.syntax != TABLE_CSV) {
        const uint8_t *newline = memchr(file.p + half, '\n', file.n - half);
        return newline ? (size_t)(newline + 1 - file.p) : 0;
    }
    quote_proof_init(&proof, &form.dialect, false);
    quote_proof_feed(&proof, bytes_of(file.p + from, half - from));
    size_t rest =
        quote_proof_result(&proof, &scan)
            ? quote_scan_record(&scan, &form.dialect, bytes_of(file.p + half, file.n - half))
            : 0;
    return rest ? half + rest : 0;
}

void fuzz_one(struct bytes in)
{
    const uint8_t *nul = in.n ? memchr(in.p, '\0', in.n) : NULL;
    struct spec *s CLEANUP(spec_destroy) = NULL;
    if (!nul || in.n >= TABLE_HEAD_BYTES)
        return;
    g_autofree char *text = g_strconcat("input: /t\n", in.p, NULL);
    if (spec_parse("x.job", text, strlen(text), &s, NULL) < 0 || !s->table.syntax)
        return;
    struct bytes file = bytes_of(nul + 1, (size_t)(in.p + in.n - nul - 1));
    g_autoptr(GString) whole = g_string_new(NULL), parts = g_string_new(NULL);
    size_t cut = read_part(s, file, 0, file.n, whole) ? find_cut(s, file) : 0;
    struct text_form first = text_form_of(&s->table, bytes_of(file.p, cut));
    if (cut && text_form_splits(&first) && read_part(s, file, 0, cut, parts) &&
        read_part(s, file, cut, file.n, parts))
        ASSERT(g_string_equal(whole, parts));
}

#define SEED(text) fuzz_seed(bytes_of(text, sizeof(text) - 1))

void fuzz_seeds(void)
{
    SEED("format: csv\nheader: yes\nwhere: n >= 1.5e0 and \"a b\" !~ ^x\nmap: @select 'a b':1-3 "
         "*\n\0"
         "\xef\xbb\xbf"
         "a b,n\r\n\"x,\"\"y\"\"\n\",2\r\n\n\"z\",3\n\"w\",4\n\"v\",\nu,5");
    SEED("format: csv\nsep: ;\nheader: 2\ndecimal: comma\nencoding: latin1\nwhere: 2 < 2\nmap: "
         "cat\n\0"
         "title\ra;b\r\xfc;1,5\r");
    SEED("format: tsv\nheader: yes\nmap: @select a\n\0\xff\xfe"
         "a\0\t\0b\0\n\0x\0\t\0y\0\n\0");
    SEED("format: csv\ncomment: //\nescape: backslash\ntrim: yes\nskip-lines: 1\nmap: cat\n\0"
         "title\n\n//,\"\na , \"b\\\"\n//\\\\\"\n\"c\", \"\"\"\"\n\"d\",e\n\"f\",g\n");
    SEED("format: tsv\nwhere: 1 !~ ^#\nmap: cat\n\0\n\n\n#\na\n");
    SEED("format: csv\nheader: yes\nmap: cat\n\0c, a, \"b\"\n1, \"x,\ny\", 3\r\n4\n5,6,7,8\n,,\n");
    SEED("sep: ,\nheader: yes\nmap: cat\n\0b,c,a\n1,\"x,y\",3\n4\n5,\"6,7,8\n");
    SEED("format: csv\nheader: yes\nmap: cat\n\0"
         "sep=,\r\na,b\r\n'=1,\"'-x|\"\r\n,\r\n,\r\n,\r\n,\r\n,\r\n,\r\n\"c\",d\r\n,\r\n\r\n,");
    SEED("sep: BLANKS\nmap: @select 2,1:2-\n\0 a  b\tc\nd e\nf g h\n");
    SEED("format: jsonl\nwhere: .n != 0\nmap: @select .u.id,.t[1] .u,.x?\n\0"
         "{\"u\":{\"id\":\"\\u00e4\\n\"},\"t\":[1,[true,null]],\"n\":-1.5e3}\n{\"n\":1}\n{}\n");
}
