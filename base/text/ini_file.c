/* inih reads the pairs. Each value stays as written, since only the caller knows whether it is a
 * command. Headers are read here: inih cuts them at 49 bytes, and reports no empty section.
 *
 * Only Debian's inih has options at run time, so this file needs none. */
#include "ini_file.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <ini.h>

#include "diagnostic.h"
#include "saved_text.h"

#define NO_BREAK_SPACE "\xc2\xa0" /* comes with lines from web pages */

static int refuse(const struct ini *ini, const char *why, struct err *reterr)
{
    return err_take(reterr, -EINVAL, diagnostic_fixed(AT_LINE(ini->path, ini->line), why));
}

static size_t blanks_at(const char *text)
{
    size_t n = 0;

    while (isspace((unsigned char)text[n]) || strncmp(text + n, NO_BREAK_SPACE, 2) == 0) {
        n += text[n] == NO_BREAK_SPACE[0] ? 2 : 1;
    }
    return n;
}

static char *trim(char *text)
{
    char *start = text + blanks_at(text), *end = start;

    for (char *c = start; *c != '\0'; c += blanks_at(c)) {
        end = ++c;
    }
    *end = '\0';
    return start;
}

/* Is nothing left but blanks and a comment? */
static bool is_end(const char *text)
{
    return strchr("#;", text[blanks_at(text)]) != NULL;
}

/* ---- lines ---- */

int ini_init(struct ini *ini, const char *path, struct bytes saved, struct err *reterr)
{
    *ini = (struct ini){.path = path};
    if (saved.len > INI_BYTES_MAX) {
        return err_at(reterr, -EINVAL, AT_LINE(path, 1),
            "the file has more than %d bytes; shorten it", INI_BYTES_MAX);
    }
    if (saved_text_decode(saved, path, &ini->text, reterr) < 0) {
        return -EINVAL;
    }
    ini->rest = (char *)ini->text.data;
    return 0;
}

void ini_deinit(struct ini *ini)
{
    strbuf_deinit(&ini->text);
    strbuf_deinit(&ini->value);
}

static int read_section(struct ini *ini, char *line, struct err *reterr)
{
    char *header = trim(strsep(&line, "]") + 1);

    if (line == NULL || !is_end(line)) {
        return refuse(
            ini, "a section must be a line with its name in brackets, and no more", reterr);
    }
    for (char *c = header; isalpha((unsigned char)*c); c++) {
        *c = (char)tolower((unsigned char)*c);
    }
    ini->name = header;
    return INI_SECTION;
}

/* A line on its way through inih, whose buffer may be shorter. */
struct feed {
    char *piece, *next; /* in the line */
    const char *copy;   /* of the piece, in the buffer */
    char *value;        /* in the line, once it is found */
};

/* A letter stands before each piece, and for each semicolon. So inih sees no header, no comment and
 * no continued value in it. */
static char *give_piece(char *buffer, int room, void *data)
{
    struct feed *f = data;
    size_t len = strnlen(f->next, (size_t)room - 4);

    if (len == 0 || f->value != NULL) {
        return NULL;
    }
    f->piece = f->next;
    f->next += len;
    f->copy = buffer + 1;
    (void)snprintf(buffer, (size_t)room, "x%.*s", (int)len, f->piece);
    for (char *c = strchr(buffer, ';'); c != NULL; c = strchr(c, ';')) {
        *c = 'x';
    }
    return buffer;
}

static int take_pair(
    void *data, const char *section _unused_, const char *name _unused_, const char *value)
{
    struct feed *f = data;

    f->value = value != NULL ? f->piece + (value - f->copy) : NULL;
    return 1;
}

static int read_pair(struct ini *ini, char *line, struct err *reterr)
{
    struct feed f = {.next = line};

    (void)ini_parse_stream(give_piece, &f, take_pair, &f); /* fails for a piece of a long name */
    while (f.value != NULL && isspace((unsigned char)f.value[-1])) {
        f.value--; /* a blank before # makes it a comment */
    }
    if (f.value == NULL || f.value - 1 == line || strncmp(f.value - 1, "://", 3) == 0) {
        return refuse(ini,
            "this is neither [section] nor name = value; write each value in one line", reterr);
    }
    f.value[-1] = '\0';
    ini->name = trim(line);
    ini->raw = f.value;
    return INI_PAIR;
}

int ini_next(struct ini *ini, struct err *reterr)
{
    while (ini->rest != NULL && ini->rest[0] != '\0') {
        const size_t n_empty = strspn(ini->rest, "\n");
        char *line;

        ini->rest += n_empty;
        ini->line += (int)n_empty + (ini->rest[0] != '\0');
        line = strsep(&ini->rest, "\n");
        line += blanks_at(line);
        if (strchr(line, '\r') != NULL && strchr(trim(line), '\r') != NULL) {
            return refuse(
                ini, "a carriage return stands within the line; end lines with LF", reterr);
        }
        if (!is_end(line)) {
            return line[0] == '[' ? read_section(ini, line, reterr) : read_pair(ini, line, reterr);
        }
    }
    return INI_END;
}

static int fold(char c)
{
    return c == '_' ? '-' : tolower((unsigned char)c);
}

bool ini_name_is(const struct ini *ini, const char *name)
{
    size_t i = 0;

    while (name[i] != '\0' && fold(name[i]) == fold(ini->name[i])) {
        i++;
    }
    return name[i] == ini->name[i];
}

/* ---- values ---- */

/* Returns the place behind the closing quote, or NULL unless the item ends there. */
static const char *take_quoted(struct strbuf *out, const char *open)
{
    const char *end = strchr(open + 1, *open);

    if (end == NULL || (!is_end(end + 1) && end[1 + blanks_at(end + 1)] != ',')) {
        return NULL;
    }
    strbuf_append(out, open + 1, (size_t)(end - open - 1));
    return end + 1;
}

static bool is_curly_quote(const char *c)
{
    return strncmp(c, "\xe2\x80", 2) == 0 && ((uint8_t)c[2] & 0xf8) == 0x98;
}

int ini_value(struct ini *ini, struct ini_value *ret, struct err *reterr)
{
    const char *c = ini->raw;
    bool begins_item = true, follows_quote = false;

    *ret = (struct ini_value){0};
    strbuf_clear(&ini->value);
    while (*c != '\0' && !((follows_quote || blanks_at(c) > 0) && is_end(c))) {
        size_t blanks = blanks_at(c);

        if (c != ini->raw) {
            strbuf_append(&ini->value, begins_item ? " " : c, begins_item ? blanks > 0 : blanks);
        }
        c += blanks;
        if (begins_item && is_curly_quote(c)) {
            return refuse(ini, "the value has typographic quotes; remove the quotes", reterr);
        }
        follows_quote = begins_item && (*c == '"' || *c == '\'');
        begins_item = *c == ',';
        if (follows_quote) {
            ret->is_quoted = true;
            c = take_quoted(&ini->value, c);
        } else {
            strbuf_append_char(&ini->value, *c++);
        }
        if (c == NULL) {
            return refuse(ini,
                "a quote is not closed at the end of the value; remove the quotes, "
                "or put commas between the items of a list",
                reterr);
        }
    }
    ret->text = strbuf_cstr(&ini->value);
    ret->comment = c + blanks_at(c);
    return 0;
}

/* The value as earlier releases read it, if it differs from v, and names a file with this suffix.
 */
static char *former_value(const struct ini *ini, struct ini_value v, const char *suffix)
{
    struct bytes raw = bytes_str(ini->raw);
    size_t len =
        MIN(bytes_find(raw, BYTES_LITERAL(" ;"), 0), bytes_find(raw, BYTES_LITERAL("\t;"), 0));
    _cleanup_free_ char *copy = xstrndup(ini->raw, len);
    const char *value = trim(copy);
    _cleanup_free_ char *path = xasprintf("%s%s", value, suffix);

    return strcmp(value, v.text) != 0 && access(path, F_OK) == 0 ? xstrdup(value) : NULL;
}

char *ini_former_path(const struct ini *ini, struct ini_value v)
{
    return former_value(ini, v, "");
}

bool ini_names_former_store(const struct ini *ini, struct ini_value v)
{
    bool is_name = ini_name_is(ini, "name");
    _cleanup_free_ char *former = is_name || ini_name_is(ini, "data-dir")
        ? former_value(ini, v, is_name ? ".decree" : "")
        : NULL;

    return former != NULL;
}

/* As in "/srv/data# note", or with the signs of another language. */
static bool has_glued_comment(const char *text)
{
    return fnmatch("*[#;][[:blank:]][!/]*", text, 0) == 0 ||
        fnmatch("*[!,][[:blank:]]//[[:blank:]]*", text, 0) == 0 || fnmatch("*;", text, 0) == 0;
}

int ini_check_comment(const struct ini *ini, struct ini_value v, char sign, struct err *reterr)
{
    _cleanup_free_ char *member = ini_name_is(ini, "name") ? former_value(ini, v, ".decree") : NULL;

    if (member != NULL) {
        char quote = strchr(member, '\'') != NULL ? '"' : '\'';

        return err_at(reterr, -EINVAL, AT_LINE(ini->path, ini->line),
            "the store in '%s.decree' has all of this value as its name; write name = "
            "%c%s%c",
            member, quote, member, quote);
    }
    if (!v.is_quoted && has_glued_comment(v.text) && access(v.text, F_OK) < 0) {
        return err_at(reterr, -EINVAL, AT_LINE(ini->path, ini->line),
            "the value of '%s' seems to end in a comment; write a comment as ' # text', or "
            "put quotes around the value",
            ini->name);
    }
    if (v.is_quoted || v.comment[0] != sign || is_end(v.comment + 1) ||
        blanks_at(v.comment + 1) > 0) {
        return 0;
    }
    return err_at(reterr, -EINVAL, AT_LINE(ini->path, ini->line),
        "the %c may begin a comment, or belong to the value of '%s'; put a blank behind it, "
        "or quotes around the value",
        sign, ini->name);
}

const char *ini_command(struct ini *ini)
{
    const char *start = ini->raw + blanks_at(ini->raw), *end = start;
    char quote = '\0';

    for (const char *c = start; *c != '\0'; c += blanks_at(c)) {
        if (quote == '\0' && *c == '#' && (c != end || (c == start && c != ini->raw))) {
            break;
        }
        if (*c == '\\' && quote != '\'' && c[1] != '\0') {
            c++;
        } else if (quote == *c) {
            quote = '\0';
        } else if (quote == '\0' && (*c == '"' || *c == '\'')) {
            quote = *c;
        }
        end = ++c;
    }
    strbuf_clear(&ini->value);
    strbuf_append(&ini->value, start, (size_t)(end - start));
    return strbuf_cstr(&ini->value);
}

int ini_boolean(const char *text)
{
    static const char *const words[] = {"no", "yes", "false", "true", "off", "on", "0", "1"};

    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        if (strcasecmp(text, words[i]) == 0) {
            return (int)(i % 2);
        }
    }
    return -EINVAL;
}

void ini_append_pair(struct strbuf *out, const char *name, const char *value)
{
    _cleanup_free_ char *raw = xasprintf(" %s", value);
    _cleanup_ini_ struct ini probe = {.path = "", .raw = raw};
    struct ini_value v;
    bool is_plain = ini_value(&probe, &v, NULL) == 0 && strcmp(v.text, value) == 0;
    const char *quote = is_plain ? "" : strchr(value, '"') != NULL ? "'" : "\"";

    strbuf_printf(out, "%s = %s%s%s\n", name, quote, value, quote);
}
