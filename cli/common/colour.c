/* A word has the same colour in each command. The colours are the terminal's own (ECMA-48), so they
 * suit its background. */
#include "colour.h"

#include <unistd.h>

#include "escape.h"
#include "service_state.h"

#define GREEN "\033[32m"
#define YELLOW "\033[33m"
#define RED "\033[31m"
#define CYAN "\033[36m"
#define PLAIN "\033[m"

#define DIFF_INDENT "    "

static bool is_wanted(FILE *out)
{
    const char *term = getenv("TERM"), *refusal = getenv("NO_COLOR");

    if (refusal != NULL && refusal[0] != '\0') {
        return false;
    }
    return isatty(fileno(out)) == 1 && term != NULL && strcmp(term, "dumb") != 0;
}

/* NULL unless the word is the state of a service. */
static const char *colour_of_service(const char *word)
{
    const enum service_state state = service_state_find(word);
    const enum host_state coarse = service_state_coarse(state);

    if (state == SERVICE_UNKNOWN) {
        return NULL;
    }
    return coarse == HOST_DOWN || coarse == HOST_REFUSED ? RED : YELLOW;
}

/* NULL unless the word is a state. */
static const char *colour_of_word(struct bytes bytes)
{
    static const char *const good[] = {
        "ok", "passed", "passing", "arrived", "restarted", "running", "add"};
    static const char *const doubtful[] = {"behind", "silent", "back", "rolled", "testing",
        "timeout", "interrupted", "partial", "untested", "warning", "overlong", "change"};
    static const char *const bad[] = {
        "refused", "failed", "critical", "lost", "missed", "alarm", "conflict", "delete"};
    _cleanup_free_ char *word = xstrndup((const char *)bytes.data, bytes.len);

    if (names_find(good, ARRAY_SIZE(good), word) >= 0) {
        return GREEN;
    }
    if (names_find(doubtful, ARRAY_SIZE(doubtful), word) >= 0) {
        return YELLOW;
    }
    return names_find(bad, ARRAY_SIZE(bad), word) >= 0 ? RED : colour_of_service(word);
}

static struct bytes first_word(struct bytes text)
{
    size_t len = 0;

    while (len < text.len && strchr(" :;,\n", text.data[len]) == NULL) {
        len++;
    }
    return bytes_make(text.data, len);
}

static void print_in(FILE *out, const char *colour, struct bytes text)
{
    const bool has_colour = colour != NULL && text.len > 0;

    if (text.len > 0) {
        (void)fputs(has_colour ? colour : "", out);
        (void)fwrite(text.data, 1, text.len, out);
        (void)fputs(has_colour ? PLAIN : "", out);
    }
}

void colour_print_state(FILE *out, struct bytes text)
{
    const struct bytes word = first_word(text);

    print_in(out, word.len > 0 && is_wanted(out) ? colour_of_word(word) : NULL, word);
    print_in(out, NULL, bytes_skip(text, word.len));
}

/* ---- lines ---- */

static void print_diff_line(struct bytes line)
{
    const bool is_label = bytes_starts_with(line, BYTES_LITERAL("+++ ")) ||
        bytes_starts_with(line, BYTES_LITERAL("--- "));
    const char *colour = NULL;

    if (is_label || bytes_starts_with(line, BYTES_LITERAL("@@"))) {
        colour = CYAN;
    } else if (bytes_starts_with(line, BYTES_LITERAL("+"))) {
        colour = GREEN;
    } else if (bytes_starts_with(line, BYTES_LITERAL("-"))) {
        colour = RED;
    }
    print_in(stdout, colour, line);
}

static void print_report_line(struct bytes line)
{
    const struct bytes word = first_word(line);
    const size_t colon = bytes_find(line, BYTES_LITERAL(": "), 0);
    size_t start = 0;

    if (bytes_starts_with(line, BYTES_LITERAL(DIFF_INDENT))) {
        (void)fputs(DIFF_INDENT, stdout);
        print_diff_line(bytes_skip(line, strlen(DIFF_INDENT)));
        return;
    }
    if (colon < line.len && (word.len == 0 || colour_of_word(word) == NULL)) {
        start = colon + strlen(": ");
    }
    print_in(stdout, NULL, bytes_make(line.data, start));
    colour_print_state(stdout, bytes_skip(line, start));
}

static void print_lines(struct bytes lines, void (*print_line)(struct bytes line))
{
    if (!is_wanted(stdout)) {
        text_print(lines, true);
        return;
    }
    while (lines.len > 0) {
        _cleanup_strbuf_ struct strbuf line = {0};

        while (lines.len > 0 && lines.data[0] != '\n') {
            if (lines.data[0] == '\t') {
                strbuf_append_char(&line, '\t');
                lines = bytes_skip(lines, 1);
            } else {
                text_escape_one(&line, &lines);
            }
        }
        print_line(bytes_str(strbuf_cstr(&line)));
        if (lines.len > 0) {
            (void)putchar('\n');
            lines = bytes_skip(lines, 1);
        }
    }
}

void colour_print_report(struct bytes lines)
{
    print_lines(lines, print_report_line);
}

void colour_print_diff(struct bytes lines)
{
    print_lines(lines, print_diff_line);
}
