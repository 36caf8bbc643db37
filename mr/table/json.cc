/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/table/json.h"

#include <charconv>
#include <cstring>
#include <simdjson.h>
#include <string>
#include <vector>

using namespace simdjson;

static_assert(JSON_PADDING >= SIMDJSON_PADDING);

#define INLINE inline __attribute__((always_inline))

/* Where the tokens of a text begin, by simdjson's first stage. That also checks UTF-8 and strings. */
struct token_index {
    dom::parser parser;
    const char *text = nullptr;
    size_t bytes = 0;             /* 0: there is no index */
    const uint32_t *at = nullptr; /* offsets; `bytes` follows the last one */

    error_code build(const char *p, size_t n)
    {
        bytes = 0;
        error_code e = parser.capacity() < n ? parser.allocate(n + n / 4) : SUCCESS;
        if (e || (e = parser.implementation->stage1(reinterpret_cast<const uint8_t *>(p), n,
                                                    stage1_mode::regular)))
            return e;
        text = p;
        bytes = n;
        at = parser.implementation->structural_indexes.get();
        return SUCCESS;
    }

    /* Advances to the token at p. False if there is none. */
    bool seek(const char *p)
    {
        if (!bytes || p < text || p >= text + bytes)
            return false;
        while (text + *at < p)
            at++;
        return text + *at == p;
    }
};

struct json_parser {
    token_index batch, single;
    ondemand::parser parser;
    std::vector<uint8_t> unescaped;
    std::string repaired;
};

namespace
{

constexpr unsigned DEPTH_MAX = 500; /* it bounds the recursion */
constexpr unsigned LIST_DEPTH = 4;
constexpr size_t BATCH_BYTES = 256 << 10;
constexpr size_t ESCAPE_BYTES = 6; /* of \uXXXX */

INLINE std::string_view trim_end(std::string_view s)
{
    while (!s.empty() && (s.back() == ' ' || s.back() == '\t' || s.back() == '\r'))
        s.remove_suffix(1);
    return s;
}

INLINE bool take_digits(const char *&p, const char *end)
{
    const char *first = p;
    while (p < end && *p >= '0' && *p <= '9')
        p++;
    return p > first;
}

/* simdjson would convert a number, and refuse one that does not fit 64 bits. */
INLINE bool is_number(std::string_view s)
{
    const char *p = s.data(), *end = p + s.size();
    p += p < end && *p == '-';
    if (!take_digits(p, end) || (p < end && *p == '.' && !take_digits(++p, end)))
        return false;
    if (p == end || (*p != 'e' && *p != 'E'))
        return p == end;
    p += 1 + (p + 1 < end && (p[1] == '-' || p[1] == '+'));
    return take_digits(p, end) && p == end;
}

INLINE bool is_literal(std::string_view s)
{
    return is_number(s) || s == "null" || s == "true" || s == "false" || s == "NaN" ||
           s == "Infinity" || s == "-Infinity";
}

/* 0xd800 or 0xdc00 if the escape of a high or low surrogate is at this place; otherwise 0. */
unsigned surrogate_at(std::string_view s, size_t at)
{
    unsigned code = 0;
    if (at + ESCAPE_BYTES <= s.size() && s[at] == '\\' && s[at + 1] == 'u')
        std::from_chars(s.data() + at + 2, s.data() + at + ESCAPE_BYTES, code, 16);
    return (code & 0xf800) == 0xd800 ? code & 0xfc00 : 0;
}

/* JavaScript cuts strings between the halves of a character, and UTF-8 has no form for one half.
 * Returns the contents of the string, or a padded copy that has U+FFFD for each. */
const char *replace_lone_surrogates(std::string_view s, std::string &copy)
{
    copy.clear();
    for (size_t at = 0; (at = s.find('\\', at)) != std::string_view::npos; at += 2) {
        const unsigned half = surrogate_at(s, at);
        if (half == 0xd800 && surrogate_at(s, at + ESCAPE_BYTES) == 0xdc00) {
            at += ESCAPE_BYTES;
        } else if (half) {
            if (copy.empty())
                copy.append(s).append(JSON_PADDING + 1, '"');
            copy.replace(at, ESCAPE_BYTES, "\\ufffd");
        }
    }
    return copy.empty() ? s.data() : copy.data();
}

void clear(json_node *node)
{
    node->n = 0;
    node->present = false;
    for (json_node *c = node->child; c; c = c->sibling)
        clear(c);
}

/* key: within its record, which has no escapes. */
INLINE bool is_member(const char *key, const json_node *node)
{
    size_t i = 0;
    while (i < node->member_bytes && key[i] == node->member[i] && key[i] != '"')
        i++;
    return node->member && i == node->member_bytes && key[i] == '"';
}

/* Checks the grammar of one record, and fills the tree of paths. The functions get a token and
 * return the one after what they have read, or NULL for an error. node: NULL outside the tree. */
struct walker {
    json_parser *parser;
    const char *text; /* of the index */
    uint32_t end;     /* of the record in it */
    const char *record;
    char *scratch;
    bool escapes; /* the record has some */
    error_code error = TAPE_ERROR;

    INLINE char first(const uint32_t *at) const
    {
        return *at < end ? text[*at] : '\0';
    }

    /* From a token up to another one. */
    INLINE std::string_view between(const uint32_t *from, const uint32_t *to) const
    {
        return trim_end({text + *from, std::min(*to, end) - *from});
    }

    /* The contents of a string, until the next call. */
    bool string(const uint32_t *at, std::string_view &ret)
    {
        ret = between(at, at + 1);
        ret = ret.substr(1, ret.size() - 2);
        if (!escapes || ret.find('\\') == std::string_view::npos)
            return true;
        parser->unescaped.resize(ret.size() + JSON_PADDING);
        uint8_t *to = parser->unescaped.data();
        const char *from = replace_lone_surrogates(ret, parser->repaired);
        const ondemand::raw_json_string raw(reinterpret_cast<const uint8_t *>(from));
        error_code e = parser->parser.unescape(raw, to).get(ret);
        error = e ? e : error;
        return !e;
    }

    /* Advances `node` to the sibling that stands for this key, or to NULL. */
    INLINE bool find_member(const uint32_t *at, json_node *&node)
    {
        std::string_view key;
        if (!escapes) {
            while (node && !is_member(text + *at + 1, node))
                node = node->sibling;
            return true;
        }
        if (node && !string(at, key))
            return false;
        while (node && (!node->member || key != std::string_view(node->member, node->member_bytes)))
            node = node->sibling;
        return true;
    }

    INLINE const uint32_t *members(const uint32_t *at, json_node *children, unsigned depth)
    {
        if (first(at + 1) == '}')
            return at + 2;
        do {
            json_node *c = children;
            if (first(at + 1) != '"' || first(at + 2) != ':' || !find_member(at + 1, c) ||
                !(at = value(at + 3, c, depth)))
                return nullptr;
        } while (first(at) == ',');
        return first(at) == '}' ? at + 1 : nullptr;
    }

    INLINE const uint32_t *elements(const uint32_t *at, json_node *children, unsigned depth)
    {
        unsigned index = 0;
        if (first(at + 1) == ']')
            return at + 2;
        do {
            json_node *c = children;
            while (c && (c->member || c->index != index))
                c = c->sibling;
            index++;
            if (!(at = value(at + 1, c, depth)))
                return nullptr;
        } while (first(at) == ',');
        return first(at) == ']' ? at + 1 : nullptr;
    }

    const uint32_t *container(const uint32_t *at, json_node *node, unsigned depth)
    {
        json_node *children = node ? node->child : nullptr;
        if (depth > DEPTH_MAX) {
            error = DEPTH_ERROR;
            return nullptr;
        }
        return text[*at] == '{' ? members(at, children, depth + 1)
                                : elements(at, children, depth + 1);
    }

    bool store(const uint32_t *at, const uint32_t *next, json_node *node)
    {
        std::string_view token;
        const char *start = text + *at;
        if (*start != '"')
            /* NOLINTNEXTLINE(bugprone-string-constructor): null is the empty text */
            token = *start == 'n' ? std::string_view(start, 0) : between(at, next);
        else if (!string(at, token))
            return false;
        else if (token.data() != start + 1)
            token = {
                static_cast<char *>(memcpy(scratch + (start - record), token.data(), token.size())),
                token.size()};
        node->p = token.data();
        node->n = token.size();
        node->present = *start != 'n';
        node->seen = true;
        return true;
    }

    INLINE const uint32_t *value(const uint32_t *at, json_node *node, unsigned depth)
    {
        const char c = first(at);
        const uint32_t *next = at + 1;
        if (node && node->present) /* a duplicate member */
            clear(node);
        if (c == '{' || c == '[')
            next = container(at, node, depth);
        else if (c != '"' && (!c || !is_literal(between(at, next))))
            return nullptr;
        return next && (!node || store(at, next, node)) ? next : nullptr;
    }
};

void list(ondemand::object object, const std::string &prefix, unsigned depth,
          void (*each)(void *ctx, const char *path), void *ctx)
{
    for (auto next : object) {
        ondemand::field field;
        ondemand::object inner;
        std::string_view key;
        if (std::move(next).get(field) || field.unescaped_key().get(key))
            return;
        const char *quote = key.find_first_of(" ,.[=") == std::string_view::npos ? "" : "\"";
        std::string path = prefix + "." + quote + std::string(key) + quote;
        each(ctx, path.c_str());
        if (depth < LIST_DEPTH && !field.value().get_object().get(inner))
            list(inner, path, depth + 1, each, ctx);
    }
}

const char *explain(error_code e)
{
    switch (e) {
    case UTF8_ERROR:
        return "it is not UTF-8; write for example encoding: windows-1252";
    case UNCLOSED_STRING:
        return "a string is not closed";
    case UNESCAPED_CHARS:
        return "a string contains a control character";
    case STRING_ERROR:
        return "a string contains a bad escape";
    case DEPTH_ERROR:
        return "it is nested too deeply";
    case MEMALLOC:
        return "it takes too much memory";
    default:
        return "a value, comma or bracket is missing or wrong";
    }
}

} // namespace

json_parser *json_parser_create(void)
{
    json_parser *j = new json_parser;
    if (j->parser.allocate(JSON_PADDING))
        abort(); /* as when `new` fails */
    return j;
}

void json_parser_destroy(json_parser *j)
{
    delete j;
}

void json_expect(json_parser *j, const char *p, size_t n)
{
    j->batch.bytes = 0;
    if (n &&
        n <= BATCH_BYTES) /* after an error each record is indexed alone, which finds the line */
        (void)j->batch.build(p, n);
}

const char *json_find(json_parser *j, const char *p, size_t n, char *scratch, json_node *root)
{
    size_t start = *p == '{' ? 0 : strspn(p, " \t\r");
    if (start >= n || (p[start] != '{' && p[start] != '['))
        return "it is not an object";
    clear(root);
    token_index &index = j->batch.seek(p + start) ? j->batch : j->single;
    if (error_code e = &index == &j->single ? index.build(p, n) : SUCCESS)
        return explain(e);
    walker w{j, index.text, static_cast<uint32_t>(p + n - index.text),
             p, scratch,    memchr(p, '\\', n) != nullptr};
    const uint32_t *next = w.container(index.at, root, 0);
    if (!next)
        return explain(w.error);
    index.at = next;
    return *next < w.end ? "more text follows the record" : nullptr;
}

void json_list(json_parser *j, const char *p, size_t n, void (*each)(void *ctx, const char *path),
               void *ctx)
{
    ondemand::document doc;
    ondemand::object object;
    if (!j->parser.iterate(p, n, n + JSON_PADDING).get(doc) && !doc.get_object().get(object))
        list(object, "", 1, each, ctx);
}
