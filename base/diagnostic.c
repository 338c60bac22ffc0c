/* The texts of a diagnostic are const, so that a reader of a record can fill the struct with
 * borrowed texts. Only diagnostic_set and take_part free them. */
#include "diagnostic.h"

#include "buf.h"

#define BEFORE_REMEDY "; "

const char *const diagnostic_kind_names[DIAGNOSTIC_KINDS] = {[DIAGNOSTIC_OTHER] = "other",
    [DIAGNOSTIC_MISSING_KEY] = "missing key",
    [DIAGNOSTIC_MISSING_FIELD] = "missing field",
    [DIAGNOSTIC_NO_VALUE] = "no value",
    [DIAGNOSTIC_WHOLE_VALUE] = "whole value",
    [DIAGNOSTIC_RANGE_OF_NUMBER] = "range of number",
    [DIAGNOSTIC_SKIPPED_ZERO] = "skipped zero",
    [DIAGNOSTIC_REPLACED_ZERO] = "replaced zero",
    [DIAGNOSTIC_BAD_VERB] = "bad verb"};

/* The addresses of all texts. */
#define PARTS_OF(d)                                                                                \
    {&(d)->at.file, &(d)->cause, &(d)->remedy, &(d)->subject, &(d)->context, &(d)->via, &(d)->scope}

static void take_part(const char **part, const char *text_consume)
{
    free((char *)*part);
    *part = text_consume;
}

void diagnostic_set(const char **part, const char *text)
{
    take_part(part, text != nullptr ? xstrdup(text) : nullptr);
}

static void set_place(struct diagnostic *d, struct source_place at)
{
    diagnostic_set(&d->at.file, at.file);
    d->at.line = at.line;
    d->at.column = at.column;
}

/* The text is the cause, or else the cause with BEFORE_REMEDY and the remedy. */
static struct diagnostic divide(struct source_place at, const char *text, size_t cause_bytes)
{
    struct diagnostic d = {.cause = xstrndup(text, cause_bytes)};

    set_place(&d, at);
    if (text[cause_bytes] != '\0') {
        d.remedy = xstrdup(text + cause_bytes + strlen(BEFORE_REMEDY));
    }
    return d;
}

static size_t length_before_remedy(const char *format)
{
    const char *end = strstr(format, BEFORE_REMEDY);

    return end != nullptr ? (size_t)(end - format) : strlen(format);
}

struct diagnostic diagnostic_vmake(struct source_place at, const char *format, va_list ap)
{
    _cleanup_free_ char *format_of_cause = xstrndup(format, length_before_remedy(format));
    va_list again;

    va_copy(again, ap);
    /* The compiler has checked the whole format at the caller, and so its beginning too. */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    _cleanup_free_ char *cause = xvasprintf(format_of_cause, again);
#pragma GCC diagnostic pop
    va_end(again);
    _cleanup_free_ char *whole = xvasprintf(format, ap);

    return divide(at, whole, strlen(cause));
}

struct diagnostic diagnostic_make(struct source_place at, const char *format, ...)
{
    va_list ap;

    va_start(ap, format);
    const struct diagnostic d = diagnostic_vmake(at, format, ap);
    va_end(ap);
    return d;
}

struct diagnostic diagnostic_fixed(struct source_place at, const char *sentence)
{
    return divide(at, sentence, length_before_remedy(sentence));
}

struct diagnostic diagnostic_copy(const struct diagnostic *d)
{
    struct diagnostic copy = *d;
    const char **parts[] = PARTS_OF(&copy);

    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        if (*parts[i] != nullptr) {
            *parts[i] = xstrdup(*parts[i]);
        }
    }
    return copy;
}

void diagnostic_deinit(struct diagnostic *d)
{
    const char **parts[] = PARTS_OF(d);

    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        take_part(parts[i], nullptr);
    }
    *d = (struct diagnostic){};
}

void diagnostic_rewrite(
    struct diagnostic *d, char *(*rewrite)(void *data, const char *text), void *data)
{
    const char **parts[] = PARTS_OF(d);

    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        if (*parts[i] != nullptr) {
            take_part(parts[i], rewrite(data, *parts[i]));
        }
    }
}

void diagnostic_set_remedy_sentence(struct diagnostic *d, const char *sentence)
{
    diagnostic_set(&d->remedy, sentence);
    d->has_remedy_sentence = true;
}

/* ---- places and contexts ---- */

static void put_before(const char **part, const char *text)
{
    take_part(part, *part != nullptr ? xasprintf("%s: %s", text, *part) : xstrdup(text));
}

/* Returns "FILE:LINE:COLUMN", as far as it is known. The caller frees the result. */
static char *place_text(struct source_place at)
{
    if (at.line == 0) {
        return xstrdup(at.file);
    }
    if (at.column == 0) {
        return xasprintf("%s:%u", at.file, at.line);
    }
    return xasprintf("%s:%u:%u", at.file, at.line, at.column);
}

void diagnostic_add_context(struct diagnostic *d, const char *context)
{
    put_before(&d->context, context);
}

void diagnostic_locate(struct diagnostic *d, struct source_place at)
{
    if (d->at.file == nullptr) {
        diagnostic_relocate(d, at);
        return;
    }
    _cleanup_free_ char *place = place_text(at);

    put_before(&d->via, place);
}

void diagnostic_relocate(struct diagnostic *d, struct source_place at)
{
    const struct diagnostic former = {
        .at = d->at, .cause = d->cause, .context = d->context, .via = d->via};

    take_part(&d->cause, diagnostic_text(&former));
    take_part(&d->context, nullptr);
    take_part(&d->via, nullptr);
    set_place(d, at);
}

/* ---- texts ---- */

char *diagnostic_text(const struct diagnostic *d)
{
    _cleanup_free_ char *place = d->at.file != nullptr ? place_text(d->at) : nullptr;
    const char *const before_cause[] = {d->context, d->via, place};
    struct strbuf text = {};

    for (size_t i = 0; i < ARRAY_SIZE(before_cause); i++) {
        if (before_cause[i] != nullptr) {
            strbuf_printf(&text, "%s: ", before_cause[i]);
        }
    }
    strbuf_append_str(&text, d->cause);
    if (d->remedy != nullptr) {
        strbuf_printf(&text, "%s%s", d->has_remedy_sentence ? ". " : BEFORE_REMEDY, d->remedy);
    }
    if (d->scope != nullptr) {
        strbuf_printf(&text, " (%s)", d->scope);
    }
    return strbuf_take_cstr(&text);
}

char *diagnostic_text_without_place(const struct diagnostic *d)
{
    struct diagnostic rest = *d;

    rest.at = NOWHERE;
    rest.via = nullptr;
    return diagnostic_text(&rest);
}

static bool are_equal(const char *a, const char *b)
{
    if (a == nullptr || b == nullptr) {
        return a == b;
    }
    return strcmp(a, b) == 0;
}

bool diagnostic_repeats(const struct diagnostic *a, const struct diagnostic *b)
{
    if (a->kind != b->kind || a->at.line != b->at.line || !are_equal(a->at.file, b->at.file)) {
        return false;
    }
    if (a->kind == DIAGNOSTIC_OTHER) {
        return are_equal(a->cause, b->cause) && are_equal(a->context, b->context);
    }
    return are_equal(a->subject, b->subject);
}

/* ---- lists ---- */

static struct diagnostic *append(struct diagnostics *list, struct diagnostic d_consume)
{
    LIST_ADD(list->all, list->n) = d_consume;
    return &list->all[list->n - 1];
}

struct diagnostic *diagnostics_add(
    struct diagnostics *list, struct source_place at, const char *format, ...)
{
    va_list ap;

    va_start(ap, format);
    struct diagnostic *added = append(list, diagnostic_vmake(at, format, ap));
    va_end(ap);
    return added;
}

struct diagnostic *diagnostics_add_copy(struct diagnostics *list, const struct diagnostic *d)
{
    return append(list, diagnostic_copy(d));
}

void diagnostics_add_all(struct diagnostics *list, const struct diagnostics *from)
{
    for (size_t i = 0; i < from->n; i++) {
        (void)diagnostics_add_copy(list, &from->all[i]);
    }
}

void diagnostics_drop(struct diagnostics *list, size_t position)
{
    diagnostic_deinit(&list->all[position]);
    list->n--;
    memmove(
        list->all + position, list->all + position + 1, (list->n - position) * sizeof(*list->all));
}

bool diagnostics_have(const struct diagnostics *list, const struct diagnostic *d)
{
    for (size_t i = 0; i < list->n; i++) {
        if (diagnostic_repeats(&list->all[i], d)) {
            return true;
        }
    }
    return false;
}

char *diagnostics_text(const struct diagnostics *list)
{
    struct strbuf all = {};

    for (size_t i = 0; i < list->n; i++) {
        _cleanup_free_ char *line = diagnostic_text(&list->all[i]);

        strbuf_printf(&all, "%s%s", i > 0 ? "\n" : "", line);
    }
    return strbuf_take_cstr(&all);
}

void diagnostics_deinit(struct diagnostics *list)
{
    for (size_t i = 0; i < list->n; i++) {
        diagnostic_deinit(&list->all[i]);
    }
    free(list->all);
    *list = (struct diagnostics){};
}
