/* A host sends no scope, and none of the places that only lead to the mistake. */
#include "diagnostic_record.h"

#include <limits.h>

constexpr size_t PART_BYTES_MAX = 1024;

static void write_part(json_t *record, const char *name, const char *text)
{
    _cleanup_free_ char *cut =
        text != nullptr ? xstrndup(text, strnlen(text, PART_BYTES_MAX)) : nullptr;

    field_set_text(record, name, cut);
}

json_t *diagnostic_record_write(const struct diagnostic *d)
{
    if (d->at.line == 0) {
        return json_null();
    }
    json_t *record = json_object();

    write_part(record, "path", d->at.file);
    field_set_count(record, "line", d->at.line);
    field_set_count(record, "column", d->at.column);
    write_part(record, "kind", diagnostic_kind_names[d->kind]);
    write_part(record, "subject", d->subject);
    write_part(record, "context", d->context);
    write_part(record, "cause", d->cause);
    write_part(record, "remedy", d->remedy);
    field_set_flag(record, "sentence", d->has_remedy_sentence);
    return record;
}

static const char *keep_part(struct arena *a, const char *text)
{
    if (text == nullptr) {
        return nullptr;
    }
    return (const char *)arena_copy(a, bytes_make(text, strnlen(text, PART_BYTES_MAX))).data;
}

static const char *read_part(struct arena *a, const json_t *record, const char *name)
{
    return keep_part(a, json_string_value(json_object_get(record, name)));
}

static unsigned read_number(const json_t *record, const char *name)
{
    return (unsigned)MIN(field_count(record, name), (int64_t)UINT_MAX);
}

static enum diagnostic_kind read_kind(struct arena *a, const json_t *record)
{
    const int kind =
        names_find(diagnostic_kind_names, DIAGNOSTIC_KINDS, field_text(a, record, "kind"));

    return kind >= 0 ? (enum diagnostic_kind)kind : DIAGNOSTIC_OTHER;
}

struct diagnostic diagnostic_record_read(
    struct arena *a, const json_t *record, const char *whole_text)
{
    const struct source_place at = {
        read_part(a, record, "path"), read_number(record, "line"), read_number(record, "column")};
    const char *cause = read_part(a, record, "cause");

    if (at.file == nullptr || at.line == 0 || cause == nullptr) {
        return (struct diagnostic){.cause = keep_part(a, whole_text)};
    }
    return (struct diagnostic){.at = at,
        .kind = read_kind(a, record),
        .cause = cause,
        .remedy = read_part(a, record, "remedy"),
        .subject = read_part(a, record, "subject"),
        .context = read_part(a, record, "context"),
        .has_remedy_sentence = field_flag(record, "sentence")};
}
