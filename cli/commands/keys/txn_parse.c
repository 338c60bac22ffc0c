/* Reads the lines of a txn. A line is split into words with shell-like quotes. A request is then
 * parsed like the command line of put, get or del, so both know the same flags. */
#include "txn_parse.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "awaited_write.h"
#include "buf.h"
#include "keys_commands.h"
#include "v3.h"

static const struct command put_line = {PUT_SYNTAX()}, del_line = {DEL_SYNTAX()};

/* More words than any put, get or del has. */
enum { WORDS_MAX = 32 };

/* Reads the escape sequence behind a backslash; moves *p to its last character. A zero byte is
 * refused, since words are C strings. */
static int unescape(const char **p, char *ret)
{
    static const char letters[] = "ntr\"\\'", means[] = "\n\t\r\"\\'";
    const char *found = **p != 0 ? strchr(letters, **p) : NULL;

    if (found != NULL) {
        *ret = means[found - letters];
        return 0;
    }
    if (**p == 'x' && isxdigit((unsigned char)(*p)[1]) && isxdigit((unsigned char)(*p)[2])) {
        *ret = (char)strtol((char[]){(*p)[1], (*p)[2], '\0'}, NULL, 16);
        *p += 2;
        return *ret != 0 ? 0 : -EINVAL;
    }
    return -EINVAL;
}

/* Reads a word at *p, up to a blank or a stop character outside quotes. */
static int word_read(const char **p, const char *stop, char **ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf word = {0};
    char quote = 0;

    for (; **p != 0; ++*p) {
        char c = **p;

        if (quote == 0 && (c == ' ' || c == '\t' || strchr(stop, c) != NULL)) {
            break;
        }
        if (quote == 0 && (c == '"' || c == '\'')) {
            quote = c;
            continue;
        }
        if (quote != 0 && c == quote) {
            quote = 0;
            continue;
        }
        if (quote == '"' && c == '\\') {
            ++*p;
            if (unescape(p, &c) < 0) {
                return err_set(reterr, -EINVAL,
                    "a backslash in quotes is followed by n, t, r, \", "
                    "\\ or xNN (not x00)");
            }
        }
        strbuf_append_char(&word, c);
    }
    if (quote != 0) {
        return err_set(reterr, -EINVAL, "the quote %c is not closed", quote);
    }
    *ret = strbuf_take_cstr(&word);
    return 0;
}

static const char *skip_blanks(const char *p)
{
    return p + strspn(p, " \t");
}

void txn_words_free(char **words)
{
    for (size_t i = 0; words != NULL && words[i] != NULL; i++) {
        free(words[i]);
    }
    free(words);
}

int txn_split(const char *line, char ***ret, int *ret_n, struct err *reterr)
{
    char **words = xcalloc(WORDS_MAX + 1, sizeof(*words));
    const char *p = skip_blanks(line);
    int n = 0, r = 0;

    for (; *p != 0; p = skip_blanks(p)) {
        r = n < WORDS_MAX ? word_read(&p, "", &words[n], reterr)
                          : err_set(reterr, -EINVAL, "more than %d words in a line", WORDS_MAX);
        if (r < 0) {
            txn_words_free(words);
            return r;
        }
        n++;
    }
    *ret = words;
    *ret_n = n;
    return 0;
}

struct target {
    const char *name, *brief;
    const char *wire, *field;
};

static const struct target targets[] = {
    {"version", "ver", "VERSION", "version"},
    {"create", "c", "CREATE", "create_revision"},
    {"mod", "m", "MOD", "mod_revision"},
    {"value", "val", "VALUE", "value"},
    {"lease", "l", "LEASE", "lease"},
};

static const struct target *target_find(struct bytes word)
{
    _cleanup_free_ char *name = xstrndup((const char *)word.data, word.len);

    for (size_t i = 0; i < ARRAY_SIZE(targets); i++) {
        const struct target *t = &targets[i];

        if (strcasecmp(name, t->name) == 0 || strcasecmp(name, t->brief) == 0) {
            return t;
        }
    }
    return NULL;
}

static const char *operator_read(const char **p)
{
    static const struct {
        const char *text, *wire;
    } operators[] = {{"!=", "NOT_EQUAL"}, {"=", "EQUAL"}, {"<", "LESS"}, {">", "GREATER"}};

    for (size_t i = 0; i < ARRAY_SIZE(operators); i++) {
        size_t len = strlen(operators[i].text);

        if (strncmp(*p, operators[i].text, len) == 0) {
            *p += len;
            return operators[i].wire;
        }
    }
    return NULL;
}

/* Reads the right side of a compare: bytes for a value, a hexadecimal number for a lease, else a
 * number. */
static json_t *operand(const struct target *t, const char *text, struct err *reterr)
{
    int64_t v;

    if (strcmp(t->wire, "VALUE") == 0) {
        return v3_from_bytes(bytes_str(text));
    }
    if (strcmp(t->wire, "LEASE") == 0 && strcmp(text, "0") != 0) {
        return lease_id_parse(text, &v, reterr) == 0 ? v3_from_int(v) : NULL;
    }
    if (number_parse(text, 10, &v) < 0) {
        (void)err_set(reterr, -EINVAL, "%s is compared with a number", t->name);
        return NULL;
    }
    return v3_from_int(v);
}

int txn_parse_compare(const char *line, json_t **ret, struct err *reterr)
{
    const char *p = skip_blanks(line), *result;
    size_t len = strcspn(p, "(");
    const struct target *t = target_find(bytes_make(p, len));
    _cleanup_free_ char *key = NULL, *text = NULL;
    json_t *value;
    int r;

    if (p[len] != '(' || t == NULL) {
        return err_set(reterr, -EINVAL,
            "a compare looks like mod(\"key\") > \"0\", with create, mod, version, value or lease");
    }
    p = skip_blanks(p + len + 1);
    r = word_read(&p, ")", &key, reterr);
    if (r < 0) {
        return r;
    }
    p = skip_blanks(p);
    if (*p != ')' || key[0] == 0) {
        return err_set(reterr, -EINVAL, "%s(…) needs one key and a closing parenthesis", t->name);
    }
    p = skip_blanks(p + 1);
    result = operator_read(&p);
    if (result == NULL) {
        return err_set(reterr, -EINVAL, "after %s(\"%s\") write =, !=, < or >", t->name, key);
    }
    p = skip_blanks(p);
    r = word_read(&p, "", &text, reterr);
    if (r < 0) {
        return r;
    }
    if (*skip_blanks(p) != 0 && *skip_blanks(p) != '#') {
        return err_set(reterr, -EINVAL,
            "unexpected text after the compare; put quotes around a value with blanks");
    }
    value = operand(t, text, reterr);
    if (value == NULL) {
        return -EINVAL;
    }
    *ret = json_pack("{s:s, s:s, s:o, s:o}", "result", result, "target", t->wire, "key",
        v3_from_bytes(bytes_str(key)), t->field, value);
    return 0;
}

static int request_build(
    const struct command *command, const struct args *args, json_t **ret, struct err *reterr)
{
    json_auto_t *request = json_object();
    const char *field;
    int r;

    if (args_has_any(args, (flag_set){ARRIVAL_FLAGS})) {
        return err_set(reterr, -EINVAL, "only the whole txn can wait: decree txn --wait");
    }
    if (command == &put_line) {
        field = "request_put";
        r = kv_put_request(request, args, false, reterr);
    } else if (command == &cmd_get) {
        field = "request_range";
        r = kv_get_request(request, args, reterr);
    } else {
        field = "request_delete_range";
        r = kv_set_range(request, args, reterr);
    }
    if (r == 0) {
        *ret = json_pack("{s:O}", field, request);
    }
    return r;
}

static const struct command *request_command(const char *word)
{
    static const struct command *const requests[] = {&put_line, &cmd_get, &del_line};

    for (size_t i = 0; i < ARRAY_SIZE(requests); i++) {
        if (strcmp(word, requests[i]->name) == 0) {
            return requests[i];
        }
    }
    return NULL;
}

static int parse_request(const char *line, json_t **ret, struct err *reterr)
{
    const struct command *command;
    struct args args = {0};
    char **words;
    int n, r;

    r = txn_split(line, &words, &n, reterr);
    if (r < 0) {
        return r;
    }
    for (char *c = words[0]; c != NULL && *c != 0; c++) {
        *c = (char)tolower((unsigned char)*c);
    }
    command = n > 0 ? request_command(words[0]) : NULL;
    if (command == NULL) {
        r = err_set(reterr, -EINVAL, "a request is a put, a get or a del");
    } else {
        /* The parser reorders the words and drops flags, so it gets a copy of the list. */
        char **copy = xmemdup(words + 1, (size_t)n * sizeof(*words));

        r = command_args_parse(command, n - 1, copy, &args, reterr);
        r = r != 0 ? r : request_build(command, &args, ret, reterr);
        free(copy);
    }
    txn_words_free(words);
    return r;
}

/* A # begins a comment only behind a complete request: "put /color #fff" has a value. "#z" can also
 * be the end of a range, if a word before it sorts below it. */
int txn_parse_request(const char *line, json_t **ret, struct err *reterr)
{
    const char *p = skip_blanks(line);
    bool is_put = strncasecmp(p, "put", 3) == 0, may_end_range = false;

    for (int n = 0; *p != 0 && n < WORDS_MAX; n++, p = skip_blanks(p)) {
        _cleanup_free_ char *word = NULL, *before = NULL;

        if (*p == '#' && (!may_end_range || p[1] == ' ')) {
            before = xstrndup(line, (size_t)(p - line));
            if (parse_request(before, ret, NULL) == 0) {
                return 0;
            }
        }
        if (word_read(&p, "", &word, NULL) < 0) {
            break;
        }
        may_end_range = may_end_range || (!is_put && (uint8_t)word[0] <= '#');
    }
    return parse_request(line, ret, reterr);
}
