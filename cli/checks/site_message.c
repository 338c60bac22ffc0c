/* A message with a line shows only the place of the mistake, and not the service that leads to it.
 * A pipe gets cause and remedy on the line of the place, for editors and grep. */
#include "site_message.h"

#include <ctype.h>

#include "fleet_json.h"
#include "site.h"
#include "table.h"
#include "table_layout.h"

static const char *const severity_names[SITE_SEVERITIES] = {
    [SITE_ERROR] = "error", [SITE_WARNING] = "warning", [SITE_NOTE] = "note"};

/* Returns the path, which the caller frees. */
static char *path_from_here(const char *directory, const char *file)
{
    if (directory == nullptr || directory[0] == '\0' || strcmp(directory, ".") == 0) {
        return xstrdup(file);
    }
    return xasprintf("%s%s%s", directory, directory[strlen(directory) - 1] == '/' ? "" : "/", file);
}

static struct site_message message_make(
    const struct site_sources *from, enum site_severity severity, const struct diagnostic *d)
{
    struct site_message m = {.severity = severity, .found = diagnostic_copy(d)};

    if (from == nullptr || d->at.file == nullptr) {
        return m;
    }
    const struct tree_entry *file = tree_find(&from->site->files, bytes_str(d->at.file));

    if (file == nullptr) {
        return m;
    }
    m.file = path_from_here(from->directory, d->at.file);
    if (d->at.line != 0) {
        m.source = source_lines_find(from, file, d->at.line);
    }
    if (d->kind == DIAGNOSTIC_MISSING_KEY) {
        m.advice = site_advise_on_missing_key(from->site, d);
    }
    return m;
}

static void message_deinit(struct site_message *m)
{
    diagnostic_deinit(&m->found);
    free(m->file);
    source_lines_deinit(&m->source);
    free(m->advice);
    json_decref(m->clusters);
}

/* ---- texts ---- */

static char *take_escaped(char *text_consume)
{
    _cleanup_free_ char *text = text_consume;

    return text_escaped(bytes_str(text));
}

static const char *remedy_of(const struct site_message *m)
{
    return m->advice != nullptr ? m->advice : m->found.remedy;
}

/* Returns the text after the severity, which the caller frees. No editor can follow a place without
 * a line, so such a place stays in this text. */
static char *body_of(const struct site_message *m, const char *remedy)
{
    struct diagnostic d = m->found;

    d.remedy = remedy;
    if (m->source.line == 0) {
        return take_escaped(diagnostic_text(&d));
    }
    return take_escaped(diagnostic_text_without_place(&d));
}

/* Returns the first line of the output, which the caller frees. */
static char *head_of(const struct site_message *m, const char *remedy)
{
    _cleanup_free_ char *body = body_of(m, remedy);
    struct strbuf head = {};

    if (m->source.line != 0) {
        text_escape(&head, bytes_str(m->file));
        strbuf_printf(&head, ":%u", m->source.line);
        if (m->found.at.column != 0) {
            strbuf_printf(&head, ":%u", m->found.at.column);
        }
        strbuf_append_str(&head, ": ");
    }
    strbuf_printf(&head, "%s: %s", severity_names[m->severity], body);
    return strbuf_take_cstr(&head);
}

static void print_remedy(const char *text, FILE *out)
{
    _cleanup_free_ char *sentence = text_escaped(bytes_str(text));

    sentence[0] = (char)toupper((unsigned char)sentence[0]);
    for (struct bytes rest = bytes_str(sentence); rest.len > 0;) {
        const struct bytes line = text_take_line(&rest, text_width_of(out) - 2);

        text_printf(out, "  %.*s\n", (int)line.len, (const char *)line.data);
    }
}

void site_message_print(const struct site_message *m, FILE *out)
{
    const bool has_remedy_below = isatty(fileno(out)) == 1 && m->source.line != 0;
    _cleanup_free_ char *head = head_of(m, has_remedy_below ? nullptr : remedy_of(m));

    if (m->is_repeated) {
        return;
    }
    (void)fflush(stdout);
    text_printf(out, "%s\n", head);
    for (size_t i = 0; i < m->source.n_quoted; i++) {
        text_printf(out, "%5u | %s\n", m->source.quoted[i].number, m->source.quoted[i].text);
    }
    if (has_remedy_below && remedy_of(m) != nullptr) {
        print_remedy(remedy_of(m), out);
    }
}

/* ---- JSON ---- */

static void set_escaped(json_t *json, const char *name, const char *text)
{
    if (text != nullptr) {
        _cleanup_free_ char *escaped = text_escaped(bytes_str(text));

        field_set_text(json, name, escaped);
    }
}

static json_t *source_json(const struct source_lines *source)
{
    json_t *json = json_object();

    for (size_t i = 0; i < source->n_quoted; i++) {
        _cleanup_free_ char *number = xasprintf("%u", source->quoted[i].number);

        field_set_text(json, number, source->quoted[i].text);
    }
    return json;
}

static json_t *message_json(const struct site_message *m)
{
    _cleanup_free_ char *body = body_of(m, remedy_of(m));
    json_t *json = json_object();

    if (m->file != nullptr) {
        set_escaped(json, "file", m->file);
        set_escaped(json, "path", m->found.at.file);
    }
    if (m->source.line != 0) {
        field_set_count(json, "line", m->source.line);
        field_set_count(json, "column", m->found.at.column);
        (void)json_object_set_new(json, "source", source_json(&m->source));
    }
    field_set_text(json, "text", body);
    field_set_text(json, "severity", severity_names[m->severity]);
    field_set_text(json, "kind", diagnostic_kind_names[m->found.kind]);
    set_escaped(json, "cause", m->found.cause);
    set_escaped(json, "remedy", remedy_of(m));
    if (m->clusters != nullptr) {
        (void)json_object_set(json, "clusters", m->clusters);
    }
    return json;
}

/* ---- lists ---- */

/* Notes the text, and returns whether it is new. */
static bool note_text(
    struct site_messages *list, enum site_severity severity, const struct diagnostic *d)
{
    _cleanup_free_ char *text = take_escaped(diagnostic_text(d));
    const size_t n_before = list->texts[severity].n;

    return name_set_add(&list->texts[severity], text) == n_before;
}

static const struct site_message *append(struct site_messages *list, struct site_message m_consume)
{
    _cleanup_free_ char *look = head_of(&m_consume, remedy_of(&m_consume));

    m_consume.is_repeated = name_set_has(&list->looks, look);
    (void)name_set_add(&list->looks, look);
    LIST_ADD(list->all, list->n) = m_consume;
    return &list->all[list->n - 1];
}

const struct site_message *site_messages_add(struct site_messages *list,
    const struct site_sources *from, enum site_severity severity, const struct diagnostic *d)
{
    if (!note_text(list, severity, d)) {
        return nullptr;
    }
    return append(list, message_make(from, severity, d));
}

void site_messages_move(struct site_messages *list, struct site_message *m)
{
    if (note_text(list, m->severity, &m->found)) {
        (void)append(list, *m);
        *m = (struct site_message){.severity = m->severity};
    }
}

size_t site_messages_count(const struct site_messages *list, enum site_severity severity)
{
    return list->texts[severity].n;
}

json_t *site_messages_texts(const struct site_messages *list, enum site_severity severity)
{
    json_t *texts = json_array();

    for (size_t i = 0; i < list->texts[severity].n; i++) {
        (void)json_array_append_new(texts, text_json(list->texts[severity].items[i]));
    }
    return texts;
}

json_t *site_messages_json(const struct site_messages *list)
{
    json_t *all = json_array();

    for (size_t i = 0; i < list->n; i++) {
        if (!list->all[i].is_repeated) {
            (void)json_array_append_new(all, message_json(&list->all[i]));
        }
    }
    return all;
}

void site_messages_deinit(struct site_messages *list)
{
    for (size_t i = 0; i < list->n; i++) {
        message_deinit(&list->all[i]);
    }
    free(list->all);
    for (size_t i = 0; i < SITE_SEVERITIES; i++) {
        name_set_deinit(&list->texts[i]);
    }
    name_set_deinit(&list->looks);
    *list = (struct site_messages){};
}
