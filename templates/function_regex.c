/* Regular expressions by PCRE2, with the results of Go's package regexp.
 *
 * PCRE2 backtracks, and its match limit begins anew at each position of the text (pcre2api). So a
 * callout before each item of the pattern also counts the work as steps of the render. Where
 * backtracking takes long, PCRE2's other algorithm, which does not backtrack, says whether there is
 * a match at all. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <ctype.h>
#include <pcre2.h>

#include "function.h"
#include "gotext.h"

enum {
    MATCH_LIMIT = 1000 * 1000, /* some tens of milliseconds */
    QUICK_MATCH_LIMIT = 20 * 1000,
    DFA_WORKSPACE = 16 * 1024,
    STEPS_PER_PATTERN_BYTE = 8,
    HEAP_KIB_MAX = 32 * 1024,
    STEPS_PER_COMPILE = 100,
    STEPS_PER_ITEM = 4,
    BYTES_PER_STEP = 4,
};

struct regex {
    struct render *r;
    struct bytes text;
    pcre2_code *code; /* all three are owned */
    pcre2_match_data *match;
    pcre2_match_context *context;
    bool needs_no_place; /* of the match */
    size_t position;     /* at the last callout */
};

static void regex_deinit(struct regex *x)
{
    pcre2_match_context_free(x->context);
    pcre2_match_data_free(x->match);
    pcre2_code_free(x->code);
}

static int count_work(pcre2_callout_block *block, void *data)
{
    struct regex *x = data;
    size_t scanned = block->current_position - MIN(x->position, block->current_position);

    x->position = block->current_position;
    return render_steps_left(x->r, STEPS_PER_ITEM + scanned / BYTES_PER_STEP) ? 0
                                                                              : PCRE2_ERROR_CALLOUT;
}

/* The length of the class that begins the text: \w, \pL, \p{L} or [:alnum:]. 0 for anything else.
 */
static size_t class_len(struct bytes s)
{
    if (bytes_starts_with(s, BYTES_LITERAL("[:"))) {
        size_t end = 2;

        while (end < s.len && (isalpha(s.data[end]) || s.data[end] == '^')) {
            end++;
        }
        return bytes_starts_with(bytes_from(s, end), BYTES_LITERAL(":]")) ? end + 2 : 0;
    }
    if (s.len < 2 || s.data[0] != '\\' || s.data[1] == 0) {
        return 0;
    }
    if (s.len > 2 && tolower(s.data[1]) == 'p') {
        return s.data[2] == '{' ? MIN(bytes_find(s, BYTES_LITERAL("}"), 0) + 1, s.len) : 3;
    }
    return strchr("dDsSwW", s.data[1]) != NULL ? 2 : 0;
}

/* Go takes a hyphen after a class as itself, as in [\w-.], and PCRE2 refuses it. */
static void escape_hyphens(struct bytes pattern, struct strbuf *out)
{
    while (pattern.len > 0) {
        const size_t class = class_len(pattern);
        const size_t len = class > 0 ? class : MIN(pattern.data[0] == '\\' ? 2U : 1U, pattern.len);

        strbuf_append(out, pattern.data, len);
        pattern = bytes_skip(pattern, len);
        strbuf_append_str(
            out, class > 0 && bytes_starts_with(pattern, BYTES_LITERAL("-")) ? "\\" : "");
    }
}

/* A text that is not UTF-8 is matched byte by byte. */
static bool compile(struct regex *x, struct bytes pattern)
{
    uint32_t options = PCRE2_AUTO_CALLOUT | PCRE2_DOLLAR_ENDONLY | PCRE2_ALT_CIRCUMFLEX |
        PCRE2_NEVER_BACKSLASH_C | (text_is_valid(x->text) ? PCRE2_UTF : PCRE2_NEVER_UTF);
    _cleanup_strbuf_ struct strbuf source = {0};
    PCRE2_UCHAR message[128];
    size_t offset;
    int error;

    x->text = x->text.len > 0 ? x->text : BYTES_LITERAL("");
    escape_hyphens(pattern, &source);
    x->code =
        pcre2_compile((PCRE2_SPTR)strbuf_cstr(&source), source.len, options, &error, &offset, NULL);
    if (x->code == NULL) {
        (void)pcre2_get_error_message(error, message, sizeof(message));
        return call_fail(
            x->r, "the pattern is malformed at byte %zu: %s", offset, (const char *)message);
    }
    x->match = pcre2_match_data_create_from_pattern(x->code, NULL);
    x->context = pcre2_match_context_create(NULL);
    if (x->match == NULL || x->context == NULL) {
        return call_fail_memory(x->r);
    }
    (void)pcre2_set_heap_limit(x->context, HEAP_KIB_MAX);
    (void)pcre2_set_callout(x->context, count_work, x);
    return render_steps_left(x->r,
        STEPS_PER_COMPILE + STEPS_PER_PATTERN_BYTE * pattern.len + x->text.len / BYTES_PER_STEP);
}

static int backtrack(struct regex *x, size_t from, uint32_t limit)
{
    (void)pcre2_set_match_limit(x->context, limit);
    return pcre2_match(
        x->code, x->text.data, x->text.len, from, PCRE2_NO_UTF_CHECK, x->match, x->context);
}

static int match(struct regex *x, size_t from)
{
    _cleanup_free_ int *workspace = NULL;
    int rc = backtrack(x, from, QUICK_MATCH_LIMIT);

    if (rc != PCRE2_ERROR_MATCHLIMIT) {
        return rc;
    }
    workspace = xcalloc(DFA_WORKSPACE, sizeof(*workspace));
    (void)pcre2_set_match_limit(x->context, MATCH_LIMIT);
    rc = pcre2_dfa_match(x->code, x->text.data, x->text.len, from,
        PCRE2_NO_UTF_CHECK | PCRE2_DFA_SHORTEST, x->match, x->context, workspace, DFA_WORKSPACE);
    if (rc == PCRE2_ERROR_NOMATCH || rc == PCRE2_ERROR_CALLOUT || (rc > 0 && x->needs_no_place)) {
        return rc;
    }
    return backtrack(x, from, MATCH_LIMIT);
}

/* Returns 1 for a match, 0 for none, and -1 after call_fail. */
static int find(struct regex *x, size_t from)
{
    int rc = match(x, from);
    const size_t *found = pcre2_get_ovector_pointer(x->match);

    if (rc == PCRE2_ERROR_NOMATCH || (rc > 0 && from <= found[0] && found[0] <= found[1])) {
        return rc > 0;
    }
    (void)call_fail(x->r,
        "the pattern needs too much work for this text; avoid a repetition within a repetition, "
        "such as (a+)+");
    return -1;
}

/* Empty for a group that does not exist, or has not matched. */
static struct bytes group(const struct regex *x, int64_t number)
{
    const size_t *found = pcre2_get_ovector_pointer(x->match);

    if (number < 0 || number >= pcre2_get_ovector_count(x->match) ||
        found[2 * number] == PCRE2_UNSET) {
        return BYTES_LITERAL("");
    }
    return bytes_make(x->text.data + found[2 * number], found[2 * number + 1] - found[2 * number]);
}

/* Variant: VALUE_BOOL, or VALUE_STRING for the first match. */
bool function_regex_find(struct render *r, const struct call *c, struct value *ret)
{
    _cleanup_(regex_deinit) struct regex x = {
        .r = r, .text = c->args[1].u.s, .needs_no_place = c->variant == VALUE_BOOL};
    int rc = compile(&x, c->args[0].u.s) ? find(&x, 0) : -1;

    *ret = c->variant == VALUE_BOOL ? value_bool(rc > 0)
                                    : value_string(rc > 0 ? group(&x, 0) : BYTES_LITERAL(""));
    return rc >= 0;
}

/* Appends the group that s names after a dollar sign: 1, name, {1} or {name}. Returns the rest. */
static struct bytes append_reference(const struct regex *x, struct bytes s)
{
    size_t braces = bytes_starts_with(s, BYTES_LITERAL("{")) ? 1 : 0, end = braces;
    _cleanup_free_ char *name = NULL;
    bool is_too_large;
    int64_t number;

    while (end < s.len && (isalnum(s.data[end]) || s.data[end] == '_')) {
        end++;
    }
    if (end == braces || (braces > 0 && (end == s.len || s.data[end] != '}'))) {
        strbuf_append_char(&x->r->scratch, '$');
        return bytes_from(s, bytes_starts_with(s, BYTES_LITERAL("$")) ? 1 : 0);
    }
    name = xstrndup((const char *)s.data + braces, end - braces);
    if (!num_parse_int(bytes_str(name), &number, &is_too_large)) {
        number = pcre2_substring_number_from_name(x->code, (PCRE2_SPTR)name);
    }
    strbuf_append_bytes(&x->r->scratch, group(x, number));
    return bytes_from(s, end + braces);
}

static bool append_replacement(const struct regex *x, struct bytes s)
{
    struct render *r = x->r;
    bool ok = render_steps_left(r, s.len);

    while (ok && s.len > 0) {
        size_t at = bytes_find(s, BYTES_LITERAL("$"), 0);

        strbuf_append(&r->scratch, s.data, at);
        s = at < s.len ? append_reference(x, bytes_from(s, at + 1)) : bytes_from(s, at);
        ok = r->scratch.len <= render_memory_left(r) || call_fail_memory(r);
    }
    return ok;
}

/* Variant: the position of the text, 1 or 2; the replacement has the other position. As in Go, an
 * empty match directly after a match does not count. */
bool function_regex_replace(struct render *r, const struct call *c, struct value *ret)
{
    _cleanup_(regex_deinit) struct regex x = {.r = r, .text = c->args[c->variant].u.s};
    size_t copied = 0, from = 0, width;
    int rc = 0;

    if (!compile(&x, c->args[0].u.s)) {
        return false;
    }
    while (from <= x.text.len && (rc = find(&x, from)) > 0) {
        const size_t *found = pcre2_get_ovector_pointer(x.match);

        strbuf_append(&r->scratch, x.text.data + copied, found[0] - copied);
        if ((found[1] > copied || from == 0) &&
            !append_replacement(&x, c->args[3 - c->variant].u.s)) {
            return false;
        }
        copied = found[1];
        (void)text_decode(bytes_from(x.text, from), &width);
        from = copied > from ? copied : from + MAX(width, (size_t)1);
    }
    strbuf_append_bytes(&r->scratch, bytes_from(x.text, copied));
    return rc >= 0 && return_scratch(r, true, ret);
}
