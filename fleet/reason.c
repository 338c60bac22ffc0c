/* A stored reason has a sentence for people, and its facts as fields. But a saved refusal keeps
 * only the sentence, so the facts must sometimes be parsed from these forms:
 *
 *     CAUSE; see PATH on HOST, or run decree why
 *     left out NAME, NAME and more (NAME: CAUSE)
 *
 * This file is the only reader of these sentences. A name may contain ", " and " (", and the list
 * may be cut. So a list that cannot be parsed with certainty counts as incomplete (is_cut). */
#include "reason.h"

#include "buf.h"

#define SEE "; see "
#define LEFT_OUT "left out "

static bool is_empty(const char *text)
{
    return text == NULL || text[0] == '\0';
}

char *reason_sentence(const struct reason *r, const char *host)
{
    const char *cause = r->cause != NULL ? r->cause : "";

    return is_empty(r->output_path) ? xstrdup(cause)
                                    : xasprintf("%s" SEE "%s on %s, or run decree why", cause,
                                          r->output_path, host != NULL ? host : "this host");
}

struct bytes reason_reported_output(const struct reason *r, struct bytes output)
{
    struct bytes rest = output;
    int64_t n_lines = 0;

    for (size_t i = 0; i < output.len && r->is_reported; i++) {
        n_lines += output.data[i] == '\n';
    }
    for (int64_t i = r->n_added_lines; i < n_lines; i++) {
        (void)bytes_cut(&rest, '\n');
    }
    return bytes_make(output.data, output.len - rest.len);
}

/* ---- stored sentences ---- */

static char *keep(struct arena *a, struct bytes text)
{
    return (char *)arena_copy(a, text).data;
}

static void find_output(struct arena *a, struct bytes sentence, struct reason *r)
{
    size_t at = bytes_find(sentence, BYTES_LITERAL(SEE "/"), 0);
    _cleanup_free_ char *cause = NULL;
    struct bytes path;

    if (at >= sentence.len) {
        return;
    }
    path = bytes_skip(sentence, at + strlen(SEE));
    path.len = MIN(path.len, bytes_find(path, BYTES_LITERAL(" on "), 0));
    cause = xasprintf(
        "%.*s%s", (int)at, sentence.data, sentence.data[sentence.len - 1] == ')' ? ")" : "");
    r->cause = keep(a, bytes_str(cause));
    r->output_path = keep(a, path);
}

static void find_left_out(struct arena *a, struct bytes list, struct reason *r)
{
    char **names = arena_calloc(a, REASON_NAMES_MAX, sizeof(*names));
    size_t end = MIN(list.len, bytes_find(list, BYTES_LITERAL(" ("), 0));
    struct bytes why = bytes_skip(list, MIN(end + 2, list.len));
    bool is_clear = false;

    list.len = end;
    r->is_cut = bytes_find(list, BYTES_LITERAL(" and more"), 0) < list.len;
    r->left_out.items = names;
    while (list.len > 0 && r->left_out.n < REASON_NAMES_MAX) {
        struct bytes name = {list.data, MIN(list.len, bytes_find(list, BYTES_LITERAL(", "), 0))};

        is_clear = is_clear ||
            (bytes_starts_with(why, name) &&
                bytes_starts_with(bytes_skip(why, name.len), BYTES_LITERAL(": ")));
        names[r->left_out.n++] = keep(a, name);
        list = bytes_skip(list, MIN(name.len + 2, list.len));
    }
    r->is_cut = r->is_cut || !is_clear || list.len > 0;
}

struct reason reason_of_sentence(struct arena *a, const char *sentence)
{
    struct bytes text = bytes_str(sentence);
    struct reason r = {.cause = text.len > 0 ? keep(a, text) : "", .output_path = ""};

    find_output(a, text, &r);
    if (bytes_starts_with(text, BYTES_LITERAL(LEFT_OUT))) {
        find_left_out(a, bytes_skip(text, strlen(LEFT_OUT)), &r);
    }
    return r;
}

/* ---- fields ---- */

struct reason reason_read(struct arena *a, const json_t *line, const char *name)
{
    const char *sentence = json_string_value(json_object_get(line, name));

    if (json_object_get(line, "cause") == NULL) {
        return reason_of_sentence(a, sentence != NULL ? sentence : "");
    }
    return (struct reason){.cause = field_text(a, line, "cause"),
        .output_path = field_text(a, line, "output_path"),
        .left_out = field_texts(a, line, "left_out"),
        .is_cut = field_flag(line, "left_out_cut"),
        .is_kept_edit = field_flag(line, "kept_edit"),
        .has_never_worked = field_flag(line, "never_worked"),
        .is_left_down = field_flag(line, "left_down"),
        .is_reported = field_flag(line, "reported"),
        .n_added_lines = field_count(line, "added_lines"),
        .is_host_defect = field_flag(line, "host_defect")};
}

void reason_write(const struct reason *r, json_t *line, const char *name)
{
    _cleanup_free_ char *sentence = reason_sentence(r, NULL);
    struct texts names = {r->left_out.items, MIN(r->left_out.n, (size_t)REASON_NAMES_MAX)};

    (void)json_object_set_new(line, name, text_json(sentence));
    field_set_text(line, "cause", r->cause);
    field_set_text(line, "output_path", r->output_path);
    if (names.n > 0) {
        (void)json_object_set_new(line, "left_out", texts_json(names));
    }
    field_set_flag(line, "left_out_cut", r->is_cut || names.n < r->left_out.n);
    field_set_flag(line, "kept_edit", r->is_kept_edit);
    field_set_flag(line, "never_worked", r->has_never_worked);
    field_set_flag(line, "left_down", r->is_left_down);
    field_set_flag(line, "host_defect", r->is_host_defect);
    field_set_flag(line, "reported", r->is_reported);
    field_set_count(line, "added_lines", r->is_reported ? r->n_added_lines : 0);
}
