/* A recursive descent over the text, which builds the tree on its way. It accepts a little more
 * than TOML: headers and dotted names may add to any table. But each name gets a single value, and
 * each header stands once. */
#include "toml.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <strings.h>

#include "buf.h"
#include "gotext.h"
#include "ini_file.h"
#include "saved_text.h"

struct parser {
    const char *start; /* of the text */
    const char *file;
    const char *p, *end;
    int line;
    struct err *reterr;
};

#define fail(s, fmt, ...)                                                                          \
    err_set((s)->reterr, -EINVAL, "%s:%d: " fmt, (s)->file, (s)->line, ##__VA_ARGS__)

/* ---- the tree ---- */

struct toml *toml_free(struct toml *t)
{
    if (t != NULL) {
        for (size_t i = 0; i < t->n; i++) {
            toml_free(t->at[i]);
        }
        free(t->at);
        free(t->name);
        free(t->text);
        free(t);
    }
    return NULL;
}

static void toml_freep(struct toml **t)
{
    toml_free(*t);
}
#define _cleanup_toml_ _cleanup_(toml_freep)

static struct toml *new_value(const struct parser *s, enum toml_type type)
{
    struct toml *t = xcalloc(1, sizeof(*t));

    t->type = type;
    t->line = s->line;
    return t;
}

static struct toml *append(struct toml *to, struct toml *value_consume)
{
    decree_assert(to->type == TOML_TABLE || to->type == TOML_LIST);
    return LIST_ADD(to->at, to->n) = value_consume;
}

static struct toml *find(const struct toml *table, const char *name)
{
    for (size_t i = 0; i < table->n; i++) {
        if (strcmp(table->at[i]->name, name) == 0) {
            return table->at[i];
        }
    }
    return NULL;
}

const struct toml *toml_get(const struct toml *table, const char *name)
{
    const struct toml *found;

    if (table == NULL || table->type != TOML_TABLE) {
        return NULL;
    }
    found = find(table, name);
    for (size_t i = 0; i < table->n && found == NULL; i++) {
        if (strcasecmp(table->at[i]->name, name) == 0) {
            found = table->at[i];
        }
    }
    return found;
}

const char *toml_type_name(enum toml_type type)
{
    static const char *const names[] = {
        [TOML_STRING] = "a string",
        [TOML_INTEGER] = "a number",
        [TOML_BOOL] = "true or false",
        [TOML_OTHER] = "a date or a fraction",
        [TOML_LIST] = "a list",
        [TOML_TABLE] = "a table",
    };

    return names[type];
}

/* ---- blanks, comments, line ends ---- */

static bool take(struct parser *s, const char *word)
{
    size_t n = strlen(word);

    if ((size_t)(s->end - s->p) < n || memcmp(s->p, word, n) != 0) {
        return false;
    }
    s->p += n;
    return true;
}

static char peek(const struct parser *s)
{
    return s->p < s->end ? *s->p : '\0'; /* the text contains no NUL */
}

static void skip_blanks(struct parser *s)
{
    while (take(s, " ") || take(s, "\t") || take(s, "\xc2\xa0" /* a no-break space */)) {}
}

static bool take_newline(struct parser *s)
{
    if (take(s, "\n")) {
        s->line++;
        return true;
    }
    return false;
}

/* Blanks, and a comment up to the end of the line. */
static void skip_comment(struct parser *s)
{
    skip_blanks(s);
    if (peek(s) == '#' ||
        (peek(s) == ';' && (s->p == s->start || isspace((unsigned char)s->p[-1])))) {
        while (s->p < s->end && *s->p != '\n') {
            s->p++;
        }
    }
}

static void skip_lines(struct parser *s)
{
    do {
        skip_comment(s);
    } while (take_newline(s));
}

/* ---- strings ---- */

static int take_unicode(struct parser *s, int digits, struct strbuf *out)
{
    uint32_t c = 0;

    for (int i = 0; i < digits; i++) {
        char d = peek(s);

        if (!isxdigit((unsigned char)d)) {
            return fail(s, "\\%c needs %d hexadecimal digits", digits == 4 ? 'u' : 'U', digits);
        }
        c = c << 4 | (uint32_t)(isdigit((unsigned char)d) ? d - '0' : (d | 0x20) - 'a' + 10);
        s->p++;
    }
    if (c == 0 || c > 0x10ffff || (c >= 0xd800 && c < 0xe000)) {
        return fail(s, "U+%04X is no character of a text", c);
    }
    text_append_rune(out, c);
    return 0;
}

/* Behind a backslash. */
static int take_escape(struct parser *s, bool is_long, struct strbuf *out)
{
    static const char codes[] = "btnfr\"\\", meanings[] = "\b\t\n\f\r\"\\";
    char c = peek(s);
    const char *code = c != '\0' ? strchr(codes, c) : NULL;
    struct parser ahead = *s;

    if (code != NULL) {
        s->p++;
        strbuf_append_char(out, meanings[code - codes]);
        return 0;
    }
    if (take(s, "u")) {
        return take_unicode(s, 4, out);
    }
    if (take(s, "U")) {
        return take_unicode(s, 8, out);
    }
    skip_blanks(&ahead);
    if (is_long && take_newline(&ahead)) { /* the line goes on: skips all white space */
        do {
            skip_blanks(&ahead);
        } while (take_newline(&ahead));
        *s = ahead;
        return 0;
    }
    return fail(s,
        "\\%c means nothing in \"...\"; write \\\\ for a backslash, or '...' around the text",
        isprint((unsigned char)c) ? c : ' ');
}

/* A string in single or triple quotes, ' or ". */
static int parse_string(struct parser *s, char **ret)
{
    const char quote[] = {peek(s), '\0'}, quotes[] = {quote[0], quote[0], quote[0], '\0'};
    bool is_long = take(s, quotes);
    const char *closing = is_long ? quotes : quote;
    _cleanup_strbuf_ struct strbuf out = {0};
    int began = s->line;

    if (!is_long) {
        s->p++;
    } else {
        (void)take_newline(s); /* directly behind the quotes it does not count */
    }
    while (!take(s, closing)) {
        if (s->p == s->end || (!is_long && (*s->p == '\n' || *s->p == '\r'))) {
            s->line = began;
            return fail(s, "the string has no %s at its end", closing);
        }
        if (quote[0] == '"' && take(s, "\\")) {
            if (take_escape(s, is_long, &out) < 0) {
                return -EINVAL;
            }
        } else if (take_newline(s)) {
            strbuf_append_char(&out, '\n');
        } else {
            strbuf_append_char(&out, *s->p++);
        }
    }
    for (int i = 0; is_long && i < 2 && take(s, quote); i++) { /* """"a"""" ends with a quote */
        strbuf_append_char(&out, quote[0]);
    }
    *ret = strbuf_take_cstr(&out);
    return 0;
}

/* ---- numbers, dates, true and false ---- */

static bool is_integer(const char *word, int64_t *ret)
{
    static const char prefixes[] = "xob";
    static const int bases[] = {16, 8, 2};
    const char *prefix = word[0] == '0' && word[1] != '\0' ? strchr(prefixes, word[1]) : NULL;
    _cleanup_strbuf_ struct strbuf digits = {0};
    char *end;

    if (prefix == NULL && word[0] == '0' && word[1] != '\0') {
        return false; /* 0644 is no number */
    }
    for (const char *c = word + (prefix != NULL ? 2 : 0); *c != '\0'; c++) {
        if (*c != '_') {
            strbuf_append_char(&digits, *c);
        }
    }
    errno = 0;
    *ret = strtoll(strbuf_cstr(&digits), &end, prefix != NULL ? bases[prefix - prefixes] : 10);
    return errno == 0 && *end == '\0' && digits.len > 0;
}

static size_t word_length(const struct parser *s)
{
    size_t n = 0;

    while (s->p + n < s->end && strchr(" \t\r\n,]}#", s->p[n]) == NULL) {
        n++;
    }
    return n;
}

/* Reads a value without quotes or brackets. A digit may also begin a date or a fraction: confd's
 * files have no use for either, so their form is not checked. */
static int parse_word(struct parser *s, struct toml **ret)
{
    size_t n = word_length(s);
    _cleanup_free_ char *word = NULL;
    int64_t number = 0;
    bool is_bool, is_number;

    if (n == 10 && s->p[4] == '-' && s->end - s->p > 11 && s->p[10] == ' ' &&
        isdigit((unsigned char)s->p[11])) {
        s->p += 11; /* a date, a blank and a time */
        n = 11 + word_length(s);
        s->p -= 11;
    }
    word = xstrndup(s->p, n);
    is_bool = isalpha((unsigned char)word[0]) && ini_boolean(word) >= 0;
    is_number = !is_bool && is_integer(word, &number);
    if (n == 0) {
        return fail(s, "a value is missing");
    }
    if (!is_bool && !isdigit((unsigned char)word[word[0] == '+' || word[0] == '-']) &&
        strcmp(word + strspn(word, "+-"), "inf") != 0 &&
        strcmp(word + strspn(word, "+-"), "nan") != 0) {
        return fail(s, "a text needs quotes: \"%s\"", word);
    }
    *ret = new_value(s, is_bool ? TOML_BOOL : is_number ? TOML_INTEGER : TOML_OTHER);
    (*ret)->number = is_bool ? ini_boolean(word) : number;
    (*ret)->text = is_bool || is_number ? NULL : TAKE_PTR(word);
    s->p += n;
    return 0;
}

/* ---- names, lists, tables ---- */

static int parse_value(struct parser *s, int depth, struct toml **ret);

/* One part of a dotted name. */
static int parse_name(struct parser *s, char **ret)
{
    const char *begin = s->p;

    if (peek(s) == '"' || peek(s) == '\'') {
        return parse_string(s, ret);
    }
    while (isalnum((unsigned char)peek(s)) || peek(s) == '_' || peek(s) == '-') {
        s->p++;
    }
    if (s->p == begin) {
        return fail(s, "a name consists of letters, digits, _ and -, or has quotes around it");
    }
    *ret = xstrndup(begin, (size_t)(s->p - begin));
    return 0;
}

static int add(struct parser *s, struct toml *table, char **name, struct toml **value)
{
    if (table->n == TOML_NAMES_MAX) {
        return fail(s, "a table with more than %d names", TOML_NAMES_MAX);
    }
    (*value)->name = TAKE_PTR(*name);
    (void)append(table, TAKE_PTR(*value));
    return 0;
}

static int fail_twice(struct parser *s, const char *name, const struct toml *first)
{
    return fail(s, "'%s' is defined in line %d already", name, first->line);
}

/* Leads *table to the table called *name in it, and makes that table if necessary. [[name]] has
 * many tables: the last counts. */
static int enter(struct parser *s, struct toml **table, char **name)
{
    struct toml *found = find(*table, *name);

    if (found == NULL) {
        _cleanup_toml_ struct toml *made = new_value(s, TOML_TABLE);

        found = made;
        if (add(s, *table, name, &made) < 0) {
            return -EINVAL;
        }
    }
    if (found->type == TOML_LIST && found->n > 0) {
        found = found->at[found->n - 1];
    }
    *table = found;
    return found->type == TOML_TABLE ? 0 : fail_twice(s, *name, found);
}

/* a.b.c: leads *table to b, and yields the name c. */
static int parse_path(struct parser *s, int depth, struct toml **table, char **ret_last)
{
    for (;; depth++) {
        _cleanup_free_ char *name = NULL;

        if (parse_name(s, &name) < 0) {
            return -EINVAL;
        }
        skip_blanks(s);
        if (!take(s, ".")) {
            *ret_last = TAKE_PTR(name);
            return 0;
        }
        skip_blanks(s);
        if (depth >= TOML_DEPTH_MAX) {
            return fail(s, "more than %d tables within each other", TOML_DEPTH_MAX);
        }
        if (enter(s, table, &name) < 0) {
            return -EINVAL;
        }
    }
}

static int parse_pair(struct parser *s, struct toml *table, int depth)
{
    _cleanup_toml_ struct toml *value = NULL;
    _cleanup_free_ char *name = NULL;
    const struct toml *twin;

    if (parse_path(s, depth, &table, &name) < 0) {
        return -EINVAL;
    }
    if (!take(s, "=")) {
        return fail(s, "there is no = behind '%s'", name);
    }
    twin = find(table, name);
    if (twin != NULL) {
        return fail_twice(s, name, twin);
    }
    skip_blanks(s);
    return parse_value(s, depth + 1, &value) < 0 ? -EINVAL : add(s, table, &name, &value);
}

static int parse_list(struct parser *s, int depth, struct toml *list)
{
    for (;;) {
        struct toml *value = NULL;

        skip_lines(s);
        if (take(s, "]")) {
            return 0;
        }
        if (s->p == s->end) {
            s->line = list->line;
            return fail(s, "the list has no ] at its end");
        }
        if (parse_value(s, depth + 1, &value) < 0) {
            return -EINVAL;
        }
        (void)append(list, value);
        skip_lines(s);
        if (!take(s, ",") && peek(s) != ']' && s->p < s->end) {
            return fail(s, "the values of a list have commas between them, and a ] at the end");
        }
    }
}

static int parse_braces(struct parser *s, int depth, struct toml *table)
{
    skip_blanks(s);
    if (take(s, "}")) {
        return 0;
    }
    for (;;) {
        skip_blanks(s);
        if (parse_pair(s, table, depth) < 0) {
            return -EINVAL;
        }
        skip_blanks(s);
        if (take(s, "}")) {
            return 0;
        }
        if (!take(s, ",")) {
            return fail(s, "the table has no } at the end of its line");
        }
    }
}

static int parse_value(struct parser *s, int depth, struct toml **ret)
{
    _cleanup_toml_ struct toml *t = NULL;
    bool is_list = peek(s) == '[';
    int rc;

    if (peek(s) == '"' || peek(s) == '\'') {
        t = new_value(s, TOML_STRING);
        rc = parse_string(s, &t->text);
    } else if (is_list || peek(s) == '{') {
        if (depth >= TOML_DEPTH_MAX) {
            return fail(s, "more than %d lists and tables within each other", TOML_DEPTH_MAX);
        }
        s->p++;
        t = new_value(s, is_list ? TOML_LIST : TOML_TABLE);
        rc = is_list ? parse_list(s, depth, t) : parse_braces(s, depth, t);
    } else {
        rc = parse_word(s, &t);
    }
    *ret = rc == 0 ? TAKE_PTR(t) : NULL;
    return rc;
}

/* The table that [name] or [[name]] begins. */
static int open_table(
    struct parser *s, struct toml *table, char **name, bool is_list, struct toml **ret)
{
    _cleanup_toml_ struct toml *made = NULL;
    struct toml *found = find(table, *name);

    if (found == NULL) {
        made = new_value(s, is_list ? TOML_LIST : TOML_TABLE);
        found = made;
        if (add(s, table, name, &made) < 0) {
            return -EINVAL;
        }
    } else if (found->type != (is_list ? TOML_LIST : TOML_TABLE) || found->has_header != is_list) {
        return fail_twice(s, *name, found);
    }
    found->has_header = true;
    *ret = is_list ? append(found, new_value(s, TOML_TABLE)) : found;
    return 0;
}

static int parse_header(struct parser *s, struct toml *root, struct toml **ret)
{
    _cleanup_free_ char *name = NULL;
    struct toml *table = root;
    bool is_list = take(s, "[[");

    s->p += !is_list;
    skip_blanks(s);
    if (parse_path(s, 0, &table, &name) < 0) {
        return -EINVAL;
    }
    if (!take(s, is_list ? "]]" : "]")) {
        return fail(s, "[%s has no %s at its end", name, is_list ? "]]" : "]");
    }
    return open_table(s, table, &name, is_list, ret);
}

static int parse_text(const char *file, struct bytes text, struct toml **ret, struct err *reterr)
{
    const char *p = text.len > 0 ? (const char *)text.data : "";
    struct parser s = {
        .file = file, .start = p, .p = p, .end = p + text.len, .line = 1, .reterr = reterr};
    _cleanup_toml_ struct toml *root = new_value(&s, TOML_TABLE);
    struct toml *table = root;

    for (skip_lines(&s); s.p < s.end; skip_lines(&s)) {
        int rc = peek(&s) == '[' ? parse_header(&s, root, &table) : parse_pair(&s, table, 0);

        if (rc < 0) {
            return rc;
        }
        skip_comment(&s);
        if (s.p < s.end && !take_newline(&s)) {
            return fail(&s, "a line holds one name and its value; '%.*s' is too much",
                (int)word_length(&s), s.p);
        }
    }
    *ret = TAKE_PTR(root);
    return 0;
}

int toml_parse(const char *file, struct bytes text, struct toml **ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf decoded = {0};

    if (text.len > TOML_TEXT_MAX) {
        return err_set(reterr, -EINVAL, "%s:1: the file is too large; shorten it to %d KiB", file,
            TOML_TEXT_MAX / 1024);
    }
    return saved_text_decode(text, file, &decoded, reterr) < 0
        ? -EINVAL
        : parse_text(file, strbuf_bytes(&decoded), ret, reterr);
}
