/* Recursive descent over the decoded text, which ends with a NUL. One grammar covers HCL and JSON,
 * so that the mistakes of both have a line:
 *
 *     file  = pairs | block          pair  = name ("=" | ":") value | name block | name pair
 *     block = "{" pairs "}"          value = string | heredoc | word | list | block
 *
 * Messages never quote a value: it may be a token. */
#include "hcl.h"

#include <ctype.h>
#include <errno.h>
#include <jansson.h>
#include <strings.h>

#include "gotext.h"
#include "saved_text.h"

struct reader {
    const char *file;
    const char *at;
    const char *counted; /* `line` is the line of this byte */
    int line;
    size_t n_values;
    bool is_json;
    struct err *reterr;
};

static int line_of(struct reader *r)
{
    for (; r->counted < r->at; r->counted++) {
        r->line += *r->counted == '\n';
    }
    return r->line;
}

static int fail_at(const struct reader *r, int line, const char *what)
{
    (void)err_set(r->reterr, -EINVAL, "%s:%d: %s", r->file, line, what);
    return -EINVAL;
}

static int fail(struct reader *r, const char *what)
{
    return fail_at(r, line_of(r), what);
}

static bool sees(const struct reader *r, const char *text)
{
    return strncmp(r->at, text, strlen(text)) == 0;
}

static bool take(struct reader *r, const char *text)
{
    bool is_there = sees(r, text);

    r->at += is_there ? strlen(text) : 0;
    return is_there;
}

/* Also comments, and the no-break spaces of text from web pages. */
static int skip_space(struct reader *r)
{
    for (;;) {
        r->at += strspn(r->at, " \t\n");
        if (take(r, "#") || take(r, "//")) {
            r->at += strcspn(r->at, "\n");
        } else if (take(r, "/*")) {
            const char *end = strstr(r->at, "*/");

            if (end == NULL) {
                return fail(r, "the comment has no end; add */");
            }
            r->at = end + 2;
        } else if (!take(r, "\xc2\xa0")) {
            return 0;
        }
    }
}

static char *take_word(struct reader *r)
{
    const char *begin = r->at;

    while (isalnum((unsigned char)*r->at) || (*r->at != '\0' && strchr("_-+.", *r->at) != NULL)) {
        r->at++;
    }
    return xstrndup(begin, (size_t)(r->at - begin));
}

/* ---- strings ---- */

/* Appends the text up to a quote or to "${". HCL has the escapes of Go. */
static int read_escaped(struct reader *r, struct strbuf *out)
{
    const char *begin = r->at;
    _cleanup_free_ char *literal = NULL;
    json_auto_t *json = NULL;

    for (; *r->at != '"' && (r->is_json || !sees(r, "${")); r->at++) {
        r->at += *r->at == '\\';
        if (*r->at == '\0' || *r->at == '\n') {
            return fail(r, "the string does not end on its line; add a quote, or use <<EOF");
        }
    }
    literal = xasprintf("\"%.*s\"", (int)(r->at - begin), begin);
    json = r->is_json ? json_loads(literal, JSON_DECODE_ANY, NULL) : NULL;
    if (json != NULL) {
        strbuf_append_str(out, json_string_value(json));
    } else if (!text_unquote(bytes_str(literal), out)) {
        return fail(r, "the string has an unknown escape; write \\\\ for a backslash");
    }
    return 0;
}

/* "${...}" stays as it is, with its quotes and backslashes. */
static int read_braces(struct reader *r, struct strbuf *out)
{
    size_t len = strlen("${");

    for (int open = 1; open > 0; len++) {
        if (r->at[len] == '\0') {
            return fail(r, "${ in the string has no end; add }");
        }
        open += (r->at[len] == '{') - (r->at[len] == '}');
    }
    strbuf_append(out, r->at, len);
    r->at += len;
    return 0;
}

static int read_string(struct reader *r, char **ret)
{
    _cleanup_strbuf_ struct strbuf out = {0};

    while (!take(r, "\"")) {
        if ((!r->is_json && sees(r, "${") ? read_braces(r, &out) : read_escaped(r, &out)) < 0) {
            return -EINVAL;
        }
    }
    if (bytes_count_byte(strbuf_bytes(&out), 0) > 0) {
        return fail(r, "the string has a zero byte; remove it");
    }
    *ret = strbuf_take_cstr(&out);
    return 0;
}

/* As in HCL 1, a single line without the indent leaves all lines as they are. */
static char *unindent(struct bytes lines, struct bytes indent)
{
    _cleanup_strbuf_ struct strbuf out = {0};

    for (struct bytes rest = lines; rest.len > 0;) {
        struct bytes line = bytes_cut(&rest, '\n');

        if (!bytes_starts_with(line, indent)) {
            return xstrndup((const char *)lines.data, lines.len);
        }
        strbuf_append_bytes(&out, bytes_skip(line, indent.len));
        strbuf_append_char(&out, '\n');
    }
    return strbuf_take_cstr(&out);
}

/* As in HCL 1, the blanks before the last mark belong to the text, unless it begins with <<-. */
static int read_heredoc(struct reader *r, struct hcl *h)
{
    bool is_indented = take(r, "-");
    _cleanup_free_ char *mark = take_word(r);
    size_t mark_len = strlen(mark);

    r->at += strspn(r->at, " \t");
    if (mark_len == 0 || *r->at != '\n') {
        return fail(r, "<< needs a word and then a new line, as <<EOF");
    }
    for (const char *begin = r->at + 1; take(r, "\n"); r->at += strcspn(r->at, "\n")) {
        struct bytes lines = bytes_make(begin, (size_t)(r->at - begin));
        struct bytes indent = bytes_make(r->at, strspn(r->at, " \t"));

        r->at += indent.len;
        if (strncmp(r->at, mark, mark_len) != 0) {
            continue;
        }
        r->at += mark_len + strspn(r->at + mark_len, " \t");
        if (*r->at == '\n' || *r->at == '\0') {
            h->text =
                is_indented ? unindent(lines, indent) : xstrndup(begin, lines.len + indent.len);
            return 0;
        }
    }
    return fail_at(r, h->line, "the text after << has no end; repeat its word on a line alone");
}

/* ---- values ---- */

static int read_word(struct reader *r, struct hcl *h)
{
    _cleanup_free_ char *word = take_word(r);
    char *end;

    if (strcmp(word, "null") == 0) {
        h->type = HCL_NULL;
        return 0;
    }
    (void)strtod(word, &end);
    if ((end == word || *end != '\0') && strcasecmp(word, "true") != 0 &&
        strcasecmp(word, "false") != 0) {
        return fail_at(r, h->line, "expected a value; put text between straight double quotes");
    }
    h->type = HCL_WORD;
    h->text = TAKE_PTR(word);
    return 0;
}

static int read_item(struct reader *r, struct hcl *around, int depth);

/* end is NUL for a file without braces around it. */
static int read_items(struct reader *r, struct hcl *h, char end, int depth)
{
    h->type = end == ']' ? HCL_LIST : HCL_BLOCK;
    while (skip_space(r) == 0) {
        if (*r->at == end) {
            r->at += end != '\0';
            return 0;
        }
        if (*r->at == '\0') {
            return fail_at(r, h->line,
                end == ']' ? "the list has no end; add ]" : "the block has no end; add }");
        }
        if (read_item(r, h, depth + 1) < 0 || skip_space(r) < 0) {
            break;
        }
        if (!take(r, ",") && end == ']' && *r->at != ']' && *r->at != '\0') {
            return fail(r, "expected a comma or ] after a value of the list");
        }
    }
    return -EINVAL;
}

static int read_value(struct reader *r, struct hcl *h, int depth)
{
    return skip_space(r) < 0 ? -EINVAL
        : take(r, "{")       ? read_items(r, h, '}', depth)
        : take(r, "[")       ? read_items(r, h, ']', depth)
        : take(r, "\"")      ? read_string(r, &h->text)
        : take(r, "<<")      ? read_heredoc(r, h)
                             : read_word(r, h);
}

static int read_pair(struct reader *r, struct hcl *h, int depth)
{
    if (isalpha((unsigned char)*r->at) || *r->at == '_') {
        h->name = take_word(r);
    } else if (!take(r, "\"")) {
        return fail(r,
            *r->at == '}' ? "this } closes no block; remove it"
                          : "expected a name, as in: name = \"value\". Comments begin with #");
    } else if (read_string(r, &h->name) < 0) {
        return -EINVAL;
    }
    if (skip_space(r) < 0) {
        return -EINVAL;
    }
    if (take(r, "=") || take(r, ":") || sees(r, "{")) {
        return read_value(r, h, depth);
    }
    if (line_of(r) != h->line || (*r->at != '"' && !isalpha((unsigned char)*r->at))) {
        return fail_at(r, h->line, "expected = or { after the name");
    }
    h->type = HCL_BLOCK; /* a "b" { } means a { b { } } */
    return read_item(r, h, depth + 1);
}

static int read_item(struct reader *r, struct hcl *around, int depth)
{
    struct hcl *h = &LIST_ADD(around->at, around->n);

    *h = (struct hcl){.type = HCL_STRING, .line = line_of(r)};
    if (depth > HCL_DEPTH_MAX || ++r->n_values > HCL_VALUES_MAX) {
        return err_set(r->reterr, -EINVAL, "%s:%d: a file may have at most %d levels and %d values",
            r->file, h->line, HCL_DEPTH_MAX, HCL_VALUES_MAX);
    }
    return around->type == HCL_LIST ? read_value(r, h, depth) : read_pair(r, h, depth);
}

static int read_file(struct reader *r, struct hcl *h)
{
    if (skip_space(r) < 0) {
        return -EINVAL;
    }
    r->is_json = take(r, "{");
    if (read_items(r, h, r->is_json ? '}' : '\0', 0) < 0 || skip_space(r) < 0) {
        return -EINVAL;
    }
    return *r->at == '\0' ? 0 : fail(r, "there is text after the last }; remove it");
}

int hcl_parse(const char *file, struct bytes saved, struct hcl *ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    struct reader r = {.file = file, .line = 1, .reterr = reterr};

    *ret = (struct hcl){.line = 1};
    if (saved.len > HCL_TEXT_MAX) {
        return err_set(
            reterr, -EINVAL, "%s:1: a file may have at most %d bytes", file, HCL_TEXT_MAX);
    }
    if (saved_text_read_utf8(saved, file, &text, reterr) < 0) {
        return -EINVAL;
    }
    r.at = r.counted = strbuf_cstr(&text);
    if (read_file(&r, ret) < 0) {
        hcl_deinit(ret);
        return -EINVAL;
    }
    return 0;
}

void hcl_deinit(struct hcl *h)
{
    for (size_t i = 0; i < h->n; i++) {
        hcl_deinit(&h->at[i]);
    }
    free(h->at);
    free(h->name);
    free(h->text);
    *h = (struct hcl){0};
}
