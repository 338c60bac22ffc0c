/* Outside of an action the lexer searches for the next {{; inside, the first character decides
 * about the kind of the token. */
#include "lexer.h"

#include "gotext.h"

static bool is_space(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static struct bytes rest(const struct lexer *l)
{
    decree_assert(l->pos <= l->input.len);
    return bytes_from(l->input, l->pos);
}

/* The byte at pos + i; 0 behind the end, which is no valid character of an action. */
static uint8_t peek(const struct lexer *l, size_t i)
{
    decree_assert(l->pos <= l->input.len);
    return l->pos + i < l->input.len ? l->input.data[l->pos + i] : 0;
}

static void skip(struct lexer *l, size_t n)
{
    decree_assert(n <= l->input.len - l->pos);
    l->line += (uint32_t)bytes_count_byte(bytes_make(rest(l).data, n), '\n');
    l->pos += n;
}

static bool skip_spaces(struct lexer *l)
{
    size_t n = 0;

    decree_assert(l->pos <= l->input.len);
    while (is_space(peek(l, n))) {
        n++;
    }
    skip(l, n);
    return n > 0;
}

static void skip_line_break(struct lexer *l)
{
    const size_t n = peek(l, 0) == '\r' ? 1 : 0;

    if (peek(l, n) == '\n') {
        skip(l, n + 1);
    }
}

/* Returns the next n bytes as a token. */
static struct token take(struct lexer *l, enum token_kind kind, size_t n)
{
    struct token t = {.kind = kind, .line = l->line, .pos = l->pos};

    decree_assert(kind != TOKEN_ERROR); /* fail makes these */
    t.text = bytes_make(rest(l).data, n);
    skip(l, n);
    return t;
}

static struct token fail(const struct lexer *l, size_t n, const char *error)
{
    struct token t = {.kind = TOKEN_ERROR, .line = l->line, .pos = l->pos, .error = error};

    decree_assert(l->pos <= l->input.len);
    t.text = bytes_make(rest(l).data, MIN(n, l->input.len - l->pos));
    return t;
}

static bool is_trimming_end(const struct lexer *l, struct bytes s)
{
    return s.len > 0 && s.data[0] == '-' && bytes_starts_with(bytes_from(s, 1), l->right);
}

/* ---- text ---- */

/* Skips a comment, which begins at pos with {{, and its trimming. mark: the length of the beginning
 * up to the slash. Returns false when the comment has no end. */
static bool skip_comment(struct lexer *l, size_t mark)
{
    size_t end = bytes_find(l->input, BYTES_LITERAL("*/"), l->pos + mark + 2) + 2;
    bool trim = false;

    decree_assert(peek(l, mark) == '/' && peek(l, mark + 1) == '*');
    if (end <= l->input.len) {
        struct bytes s = bytes_from(l->input, end);

        trim = s.len > 0 && is_space(s.data[0]) && is_trimming_end(l, bytes_from(s, 1));
        if (trim || bytes_starts_with(s, l->right)) {
            skip(l, end + l->right.len + (trim ? 2 : 0) - l->pos);
            (void)(trim && skip_spaces(l));
            if (l->trims_blocks) {
                skip_line_break(l);
            }
            return true;
        }
    }
    return false;
}

static struct token lex_text(struct lexer *l)
{
    decree_assert(!l->in_action);
    for (;;) {
        size_t len = bytes_find(l->input, l->left, l->pos) - l->pos, kept = len;
        bool trim = peek(l, len + l->left.len) == '-' && is_space(peek(l, len + l->left.len + 1));
        size_t mark = l->left.len + (trim ? 2 : 0); /* "{{- " */
        struct token t;

        while (trim && kept > 0 && is_space(peek(l, kept - 1))) {
            kept--;
        }
        if (kept > 0) {
            t = take(l, TOKEN_TEXT, kept);
            skip(l, len - kept);
            return t;
        }
        skip(l, len);
        if (l->pos == l->input.len) {
            return take(l, TOKEN_EOF, 0);
        }
        if (peek(l, mark) != '/' || peek(l, mark + 1) != '*') {
            l->in_action = true;
            l->action_pos = l->pos;
            l->action_line = l->line;
            t = take(l, TOKEN_LEFT_DELIM, l->left.len);
            skip(l, trim ? 1 : 0);
            return t;
        }
        if (!skip_comment(l, mark)) {
            return fail(l, SIZE_MAX, "the comment has no end */}}");
        }
    }
}

/* ---- actions ---- */

static const struct {
    const char *word;
    enum token_kind kind;
} keywords[] = {
    {"block", TOKEN_BLOCK},
    {"break", TOKEN_BREAK},
    {"continue", TOKEN_CONTINUE},
    {"define", TOKEN_DEFINE},
    {"else", TOKEN_ELSE},
    {"end", TOKEN_END},
    {"if", TOKEN_IF},
    {"nil", TOKEN_NIL},
    {"range", TOKEN_RANGE},
    {"template", TOKEN_TEMPLATE},
    {"with", TOKEN_WITH},
    {"true", TOKEN_BOOL},
    {"false", TOKEN_BOOL},
};

/* Length of the letters, digits and underscores at the offset i from pos. */
static size_t word_len(const struct lexer *l, size_t i)
{
    size_t n = i, width;

    decree_assert(l->pos + i <= l->input.len);
    for (;; n += width) {
        uint32_t rune = text_decode(bytes_from(l->input, MIN(l->pos + n, l->input.len)), &width);

        if (width == 0 || !(rune == '_' || rune_is_digit(rune) || rune_is_letter(rune))) {
            return n - i;
        }
    }
}

/* A word with a mark of its own in front ($ or .), which n counts. */
static struct token lex_word(struct lexer *l, enum token_kind kind, size_t n)
{
    uint8_t next = peek(l, n);
    struct token t;

    decree_assert(n > 0);
    if (next != 0 && !is_space(next) && strchr(".,|:)(", next) == NULL &&
        !bytes_starts_with(bytes_from(l->input, l->pos + n), l->right)) {
        size_t width;

        skip(l, n);
        (void)text_decode(rest(l), &width);
        return fail(l, width, "unexpected character");
    }
    t = take(l, kind, n);
    for (size_t i = 0; kind == TOKEN_IDENTIFIER && i < ARRAY_SIZE(keywords); i++) {
        if (bytes_eq(t.text, bytes_str(keywords[i].word))) {
            t.kind = keywords[i].kind;
        }
    }
    return t;
}

/* Takes all characters of numbers, in any order. The parser checks the order. */
static struct token lex_number(struct lexer *l)
{
    size_t n = 1;

    decree_assert(l->in_action && l->pos < l->input.len);
    for (;; n++) {
        uint8_t c = peek(l, n);
        bool sign = (c == '+' || c == '-') && strchr("eEpP", peek(l, n - 1)) != NULL;

        if (c == 0 ||
            !(sign || c == '.' || c == '_' || (c < 0x80 && rune_is_letter(c)) ||
                rune_is_digit(c))) {
            return take(l, TOKEN_NUMBER, n);
        }
    }
}

/* A string, or a character constant, which ends in its line. */
static struct token lex_quoted(struct lexer *l, uint8_t quote)
{
    size_t n = 1;

    decree_assert(peek(l, 0) == quote);
    for (; peek(l, n) != quote; n++) {
        n += peek(l, n) == '\\';
        if (l->pos + n >= l->input.len || peek(l, n) == '\n') {
            return fail(l, n, "the closing quote is missing");
        }
    }
    return take(l, quote == '"' ? TOKEN_STRING : TOKEN_CHAR, n + 1);
}

static struct token lex_raw_string(struct lexer *l)
{
    size_t end = bytes_find(l->input, BYTES_LITERAL("`"), l->pos + 1);

    decree_assert(peek(l, 0) == '`');
    return end < l->input.len ? take(l, TOKEN_STRING, end + 1 - l->pos)
                              : fail(l, SIZE_MAX, "the closing backquote is missing");
}

static struct token lex_token(struct lexer *l)
{
    static const enum token_kind signs[] = {['('] = TOKEN_LEFT_PAREN,
        [')'] = TOKEN_RIGHT_PAREN,
        ['|'] = TOKEN_PIPE,
        [','] = TOKEN_COMMA,
        ['='] = TOKEN_ASSIGN};
    uint8_t c = peek(l, 0);
    bool digit_follows = rune_is_digit(peek(l, 1));
    size_t n = word_len(l, 0);

    decree_assert(l->in_action && l->pos < l->input.len);
    if (c < ARRAY_SIZE(signs) && signs[c] != TOKEN_EOF) {
        return take(l, signs[c], 1);
    }
    switch (c) {
    case ':':
        return peek(l, 1) == '=' ? take(l, TOKEN_DECLARE, 2) : fail(l, 1, "expected :=");
    case '"':
    case '\'':
        return lex_quoted(l, c);
    case '`':
        return lex_raw_string(l);
    case '$':
        return lex_word(l, TOKEN_VARIABLE, 1 + word_len(l, 1));
    case '.':
        if (!digit_follows) {
            n = word_len(l, 1);
            return lex_word(l, n > 0 ? TOKEN_FIELD : TOKEN_DOT, 1 + n);
        }
        return lex_number(l);
    default:
        break;
    }
    if (c == '+' || c == '-' || rune_is_digit(c)) {
        return lex_number(l);
    }
    if (n > 0) {
        return lex_word(l, TOKEN_IDENTIFIER, n);
    }
    if (bytes_starts_with(rest(l), BYTES_LITERAL("/*"))) {
        return fail(l, SIZE_MAX, "a comment begins with {{/* or {{- /*, without another space");
    }
    if (c == '}') {
        return fail(l, 1, "an action ends with two braces; add the second");
    }
    if (c == '!' || c == '<' || c == '>' || c == '&') {
        return fail(l, 1, "there are no operators; write eq A B, ne, lt, gt, and or not");
    }
    (void)text_decode(rest(l), &n);
    return fail(l, n, "unexpected character");
}

static struct token lex_action(struct lexer *l)
{
    bool spaced = skip_spaces(l);
    bool trim = spaced && is_trimming_end(l, rest(l));
    struct token t;

    decree_assert(l->action_pos < l->pos);
    if (trim || bytes_starts_with(rest(l), l->right)) {
        t = take(l, TOKEN_RIGHT_DELIM, l->right.len + (trim ? 1 : 0));
        l->in_action = false;
        (void)(trim && skip_spaces(l));
        if (l->drops_break) {
            skip_line_break(l);
        }
        return t;
    }
    if (l->pos == l->input.len) {
        l->pos = l->action_pos;
        l->line = l->action_line;
        return fail(l, SIZE_MAX, "the action has no end }}");
    }
    t = lex_token(l);
    t.spaced = spaced;
    return t;
}

/* ---- trim_blocks ---- */

static bool has_pipe(struct lexer ahead)
{
    for (;;) {
        const enum token_kind kind = lex_action(&ahead).kind;

        if (kind == TOKEN_PIPE || kind == TOKEN_RIGHT_DELIM || kind == TOKEN_ERROR) {
            return kind == TOKEN_PIPE;
        }
    }
}

/* Whether Jinja writes the action that begins here as {% … %}. */
static bool is_statement(struct lexer ahead)
{
    const struct token first = lex_action(&ahead);

    switch (first.kind) {
    case TOKEN_BLOCK:
    case TOKEN_BREAK:
    case TOKEN_CONTINUE:
    case TOKEN_DEFINE:
    case TOKEN_ELSE:
    case TOKEN_END:
    case TOKEN_IF:
    case TOKEN_RANGE:
    case TOKEN_WITH:
        return true;
    case TOKEN_VARIABLE: {
        const enum token_kind second = lex_action(&ahead).kind;

        return second == TOKEN_DECLARE || second == TOKEN_ASSIGN;
    }
    case TOKEN_IDENTIFIER:
        return bytes_is(first.text, "include") && !has_pipe(ahead);
    default:
        return false;
    }
}

struct token lexer_next(struct lexer *l)
{
    decree_assert(l->line > 0 && l->action_pos <= l->pos);
    const struct token t = l->in_action ? lex_action(l) : lex_text(l);

    if (t.kind == TOKEN_LEFT_DELIM) {
        l->drops_break = l->trims_blocks && is_statement(*l);
    }
    return t;
}
