/* A template may indent a value, quote it, encode or decode it as base64, or take a field of its
 * JSON. So each line of each such form is a piece to hide. mask_search.c finds the pieces.
 *
 * A render shows the other forms: if a function gets a piece, and its result lacks this piece, the
 * result is a piece too.
 *
 * A secret may be a whole file of configuration. The prose of its comments shares runs with almost
 * any message, so a comment is hidden only as a whole line. Its settings share runs with the names
 * in Decree's own sentences; these names come from the public service file, and stay visible. */
#include "mask.h"

#include <ctype.h>
#include <fnmatch.h>
#include <jansson.h>

#include "base64.h"
#include "mask_search.h"
#include "scope.h"
#include "secret_keys.h"
#include "service_inputs.h"
#include "service_render.h"
#include "shape.h"

#define HIDDEN_LINES_NOTE                                                                          \
    "# removed lines may have earlier secrets; decree apply shows them with --with-secrets\n"

void mask_deinit(struct mask *m)
{
    tree_deinit(&m->pieces);
    tree_deinit(&m->comments);
    tree_deinit(&m->names);
    tree_deinit(&m->derived);
    tree_deinit(&m->known_lines);
    tree_deinit(&m->secret_files);
}

/* ---- pieces ---- */

static struct bytes trimmed(struct bytes b)
{
    while (b.len > 0 && isspace(b.data[0])) {
        b = bytes_skip(b, 1);
    }
    while (b.len > 0 && isspace(b.data[b.len - 1])) {
        b.len--;
    }
    return b;
}

static void add_lines(struct tree *pieces, struct bytes text, size_t bytes_min)
{
    while (text.len > 0) {
        struct bytes line = trimmed(bytes_cut(&text, '\n'));

        if (line.len >= bytes_min) {
            tree_add(pieces, (struct tree_entry){.key = line});
        }
    }
}

/* As between the quotes of JSON; toJson also escapes the characters of HTML. */
static void add_quoted(struct tree *pieces, struct bytes value)
{
    json_auto_t *string = json_stringn((const char *)value.data, value.len);
    _cleanup_free_ char *text = string != NULL ? json_dumps(string, JSON_ENCODE_ANY) : NULL;
    _cleanup_strbuf_ struct strbuf html = {0};
    struct bytes inner = text != NULL ? bytes_make(text + 1, strlen(text) - 2) : (struct bytes){0};

    add_lines(pieces, inner, MASK_BYTES_MIN);
    if (text == NULL || strpbrk(text, "<>&") == NULL) {
        return;
    }
    for (size_t i = 0; i < inner.len; i++) {
        if (strchr("<>&", inner.data[i]) != NULL) {
            strbuf_printf(&html, "\\u%04x", inner.data[i]);
        } else {
            strbuf_append(&html, inner.data + i, 1);
        }
    }
    add_lines(pieces, strbuf_bytes(&html), MASK_BYTES_MIN);
}

/* A password may begin with such a sign too, but prose has blanks. */
static bool is_comment(struct bytes line)
{
    if (line.len == 0 || memchr(line.data, ' ', line.len) == NULL) {
        return false;
    }
    if (line.data[0] == '#' || line.data[0] == ';') {
        return true;
    }
    return bytes_starts_with(line, BYTES_LITERAL("//")) ||
        bytes_starts_with(line, BYTES_LITERAL("-- "));
}

/* A comment may keep a password, as `# password = …` does. Prose rarely mixes letters and digits.
 */
static void add_passwords(struct mask *m, struct bytes comment)
{
    enum { WORD_BYTES_MIN = 8 };

    while (comment.len > 0) {
        bool has_letter = false, has_digit = false;
        size_t n = 0;

        for (; n < comment.len && strchr(" \t\"'=", comment.data[n]) == NULL; n++) {
            has_letter = has_letter || isalpha(comment.data[n]);
            has_digit = has_digit || isdigit(comment.data[n]);
        }
        if (has_letter && has_digit) {
            add_lines(&m->comments, bytes_make(comment.data, n), WORD_BYTES_MIN);
        }
        comment = bytes_skip(comment, MIN(n + 1, comment.len));
    }
}

/* Adds the comments of a text, and appends its other lines. A single line is no file. */
static void take_comments(struct mask *m, struct bytes text, struct strbuf *ret_rest)
{
    const struct bytes core = trimmed(text);
    const bool is_file = bytes_find(core, BYTES_LITERAL("\n"), 0) < core.len;

    for (struct bytes rest = core; rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');

        if (is_file && is_comment(trimmed(line))) {
            add_lines(&m->comments, line, MASK_BYTES_MIN);
            add_quoted(&m->comments, trimmed(line));
            add_passwords(m, line);
        } else {
            strbuf_append_bytes(ret_rest, line);
            strbuf_append_str(ret_rest, rest.len > 0 ? "\n" : "");
        }
    }
}

static void add_text(struct mask *m, struct tree *pieces, struct bytes text, size_t bytes_min)
{
    _cleanup_strbuf_ struct strbuf settings = {0};

    take_comments(m, text, &settings);
    add_lines(pieces, strbuf_bytes(&settings), bytes_min);
}

/* jansson limits the depth. */
static void add_fields(struct mask *m, json_t *node)
{
    if (json_is_string(node)) {
        add_text(m, &m->pieces, bytes_str(json_string_value(node)), MASK_BYTES_MIN);
    }
    for (size_t i = 0; i < json_array_size(node); i++) {
        add_fields(m, json_array_get(node, i));
    }
    for (void *it = json_object_iter(node); it != NULL; it = json_object_iter_next(node, it)) {
        add_fields(m, json_object_iter_value(it));
    }
}

void mask_add(struct mask *m, struct bytes key, struct bytes value)
{
    _cleanup_strbuf_ struct strbuf settings = {0}, encoded = {0}, decoded = {0};
    json_auto_t *fields = NULL;
    struct bytes core = trimmed(value);

    if (core.len == 0 || !secret_is_marked(m->marks, key)) {
        return;
    }
    /* A mask on each "false" of a text would tell the value, and hide all other switches. */
    if (shape_of_word(core) == SHAPE_BOOL) {
        return;
    }
    take_comments(m, core, &settings);
    add_lines(&m->pieces, strbuf_bytes(&settings), MASK_BYTES_MIN);
    add_quoted(&m->pieces, strbuf_bytes(&settings));
    base64_encode(&encoded, value);
    add_lines(&m->pieces, strbuf_bytes(&encoded), MASK_BYTES_MIN);
    if (base64_decode(&decoded, core) == 0) {
        add_text(m, &m->pieces, strbuf_bytes(&decoded), MASK_BYTES_MIN);
    }
    fields = json_loadb((const char *)core.data, core.len, 0, NULL);
    add_fields(m, fields);
}

static bool add_entry(void *mask, const struct mirror_entry *e)
{
    mask_add(mask, mirror_key(e), mirror_value(e));
    return true;
}

/* ---- texts ---- */

static size_t common_bytes(struct bytes a, struct bytes b)
{
    size_t n = 0;

    while (n < a.len && n < b.len && a.data[n] == b.data[n]) {
        n++;
    }
    return n;
}

/* The number of bytes of a piece at the start of the text. Of sorted pieces, a neighbour of the
 * text has the longest common beginning with it, and a binary search meets both neighbours. */
static size_t secret_bytes(const struct tree *pieces, struct bytes text)
{
    size_t low = 0, high = pieces->n, n = 0;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        size_t common = common_bytes(pieces->entries[middle].key, text);

        n = MAX(n, common);
        if (bytes_cmp(pieces->entries[middle].key, text) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    while (n > 0 && n < MASK_RUN_BYTES && tree_find(pieces, bytes_make(text.data, n)) == NULL) {
        n--;
    }
    return n;
}

/* The length of the longest key of a sorted tree at the start of the text, or 0. Each such key also
 * begins the text's predecessor in the tree. */
static size_t whole_bytes(const struct tree *t, struct bytes text)
{
    while (text.len > 0 && tree_find(t, text) == NULL) {
        const size_t at = tree_seek(t, text);

        text.len = at > 0 ? common_bytes(t->entries[at - 1].key, text) : 0;
    }
    return text.len;
}

static bool contains(struct bytes text, struct bytes part)
{
    return bytes_find(text, part, 0) < text.len;
}

static void on_derived(void *data, struct bytes input, struct bytes output)
{
    enum { RECENT_MAX = 64 }; /* a pipeline takes a result on at once */
    struct mask *m = data;
    const size_t n_comments = m->comments.n;
    bool is_changed = false;

    for (size_t i = 0, n; i < input.len && !is_changed; i += MAX(n, (size_t)1)) {
        n = secret_bytes(&m->pieces, bytes_skip(input, i));
        n = n > 0 ? n : whole_bytes(&m->comments, bytes_skip(input, i));
        is_changed = n > 0 && !contains(output, bytes_make(input.data + i, n));
    }
    for (size_t i = m->derived.n; i > 0 && i + RECENT_MAX > m->derived.n && !is_changed; i--) {
        is_changed = contains(input, m->derived.entries[i - 1].key) &&
            !contains(output, m->derived.entries[i - 1].key);
    }
    if (is_changed) {
        add_text(m, &m->derived, output, MASK_BYTES_MIN);
    }
    if (m->comments.n > n_comments) {
        (void)tree_sort(&m->comments);
    }
}

static void add_private_keys(struct mask *m, const struct service *s)
{
    enum { LINE_BYTES_MIN = 16 }; /* the file may also have ordinary words */

    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        if (f->kind == FILE_COPY && secret_has_private_key(buf_bytes(f->copy))) {
            add_text(m, &m->pieces, buf_bytes(f->copy), LINE_BYTES_MIN);
        }
    }
}

/* The files have the signed values, also if the store has other values. */
static void add_signed_values(struct mask *m, const struct service *s, const struct mirror *values)
{
    _cleanup_gated_ struct gated g = service_gate(s, values);

    for (size_t i = 0; i < g.values->n && g.ignored.n > 0; i++) {
        mask_add(m, g.values->list[i].key, g.values->list[i].value);
    }
}

static void note_files(struct mask *m, const struct rendered *r)
{
    for (const struct rendered_file *f = r->files; f < r->files + r->n; f++) {
        if (f->file->kind == FILE_TEMPLATE) {
            add_lines(&m->known_lines, strbuf_bytes(&f->contents), 0);
        }
        if (f->is_secret) {
            tree_add(&m->secret_files, (struct tree_entry){.key = bytes_str(f->dest)});
        }
    }
}

/* A plain word, such as "nginx", may also be a part of a password. */
static void add_names_of(struct mask *m, const struct command *c)
{
    for (char *const *word = c->argv; word != NULL && *word != NULL; word++) {
        if (fnmatch("*.service", *word, 0) == 0 || fnmatch("http*://*", *word, 0) == 0) {
            add_lines(&m->names, bytes_str(*word), MASK_RUN_BYTES);
        }
    }
}

static void add_names(struct mask *m, const struct service *s)
{
    add_names_of(m, &s->reload);
    add_names_of(m, &s->verify);
    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        if (f->tree == NULL) {
            add_lines(&m->names, bytes_str(f->dest), MASK_RUN_BYTES);
        }
    }
}

void mask_add_service(
    struct mask *m, const struct service *s, const struct mirror *values, struct recall *recall)
{
    _cleanup_(readset_deinit) struct readset reads = {
        .marks = m->marks, .on_derived = on_derived, .data = m};
    _cleanup_(rendered_deinit) struct rendered files = {0};
    const bool is_diffed = m->diffed != NULL && strcmp(m->diffed, s->name) == 0;
    size_t n_before;

    add_names(m, s);
    add_private_keys(m, s);
    n_before = m->pieces.n;
    for (size_t i = 0; i < s->n_scopes && m->marks.len > 0; i++) {
        _cleanup_strbuf_ struct strbuf end = {0};

        scope_end(bytes_str(s->scopes[i]), &end);
        mirror_walk_as(values, true, bytes_str(s->scopes[i]), strbuf_bytes(&end), add_entry, m);
    }
    if (s->signed_values != NULL && m->marks.len > 0) {
        add_signed_values(m, s, values);
    }
    if (m->pieces.n == n_before && !is_diffed) {
        return;
    }
    (void)tree_sort(&m->pieces);
    (void)tree_sort(&m->comments);
    (void)service_render(s,
        (struct render_source){.m = values,
            .recall = recall,
            .awaits_setup = true,
            .ignores_minimums = m->ignores_minimums},
        &reads, &files, NULL);
    if (is_diffed) {
        note_files(m, &files);
    }
    for (size_t i = 0; i < m->derived.n; i++) {
        tree_add(&m->pieces, m->derived.entries[i]);
    }
    tree_deinit(&m->derived);
}

static void flag_each(struct tree *t, struct bytes text, bool flag, bool *is_hidden)
{
    (void)tree_sort(t);
    for (size_t i = 0; i < text.len && t->n > 0; i++) {
        memset(is_hidden + i, flag, whole_bytes(t, bytes_skip(text, i)));
    }
}

/* A single run of a blank and a part of a longer word, as "ication " in "authentication method". */
static bool is_coincidence(struct bytes text, size_t from, size_t to)
{
    if (to - from != MASK_RUN_BYTES) {
        return false;
    }
    for (size_t i = from + 1; i < to - 1; i++) {
        if (!islower(text.data[i])) {
            return false;
        }
    }
    if (text.data[from] == ' ') {
        return to < text.len && islower(text.data[to - 1]) && islower(text.data[to]);
    }
    if (text.data[to - 1] == ' ') {
        return from > 0 && islower(text.data[from - 1]) && islower(text.data[from]);
    }
    return false;
}

static void show_coincidences(struct tree *pieces, struct bytes text, bool *is_hidden)
{
    bool has_shown = false;

    for (size_t from = 0, to = 0; from < text.len; from = ++to) {
        while (is_hidden[to]) {
            to++;
        }
        if (is_coincidence(text, from, to)) {
            memset(is_hidden + from, false, to - from);
            has_shown = true;
        }
    }
    if (has_shown) { /* a whole piece is no coincidence */
        flag_each(pieces, text, true, is_hidden);
    }
}

void mask_apply(struct mask *m, struct bytes text, struct strbuf *out)
{
    _cleanup_free_ bool *is_hidden = mask_search(&m->pieces, text);

    show_coincidences(&m->pieces, text, is_hidden);
    flag_each(&m->comments, text, true, is_hidden);
    /* A text may pass several masks. */
    add_lines(&m->names, BYTES_LITERAL(SECRET_MASK "\n" HIDDEN_LINES_NOTE), 1);
    /* Private files such as pg_hba.conf have this address, and so do many errors. */
    add_lines(&m->names, BYTES_LITERAL("127.0.0.1"), 1);
    flag_each(&m->names, text, false, is_hidden);
    for (size_t i = 0; i < text.len; i++) {
        const bool is_first = i == 0 || !is_hidden[i - 1];
        const bool is_lone_blank = is_first && !is_hidden[i + 1] && text.data[i] == ' ';

        if (!is_hidden[i] || is_lone_blank) { /* as beside a name */
            strbuf_append(out, text.data + i, 1);
        } else if (is_first) {
            strbuf_append_str(out, SECRET_MASK);
        }
    }
}

/* ---- diffs ---- */

/* A removed line may begin with dashes too, so all three lines of a file's head count. */
static bool begins_file(struct bytes diff)
{
    return bytes_starts_with(bytes_cut(&diff, '\n'), BYTES_LITERAL("--- ")) &&
        bytes_starts_with(bytes_cut(&diff, '\n'), BYTES_LITERAL("+++ ")) &&
        bytes_starts_with(diff, BYTES_LITERAL("@@"));
}

static bool is_unknown_removal(const struct mask *m, struct bytes line)
{
    return line.len > 1 && line.data[0] == '-' &&
        tree_find(&m->known_lines, trimmed(bytes_skip(line, 1))) == NULL;
}

void mask_unknown_lines(struct mask *m, struct bytes diff, struct strbuf *out)
{
    bool is_secret = false, has_hidden = false;

    (void)tree_sort(&m->known_lines);
    (void)tree_sort(&m->secret_files);
    while (diff.len > 0) {
        const bool is_head = begins_file(diff);
        struct bytes line = bytes_cut(&diff, '\n');

        if (is_head) {
            is_secret = tree_find(&m->secret_files, bytes_skip(line, strlen("--- "))) != NULL;
        } else if (is_secret && is_unknown_removal(m, line)) {
            has_hidden = has_hidden || !bytes_is(line, "-" SECRET_MASK);
            line = BYTES_LITERAL("-" SECRET_MASK);
        }
        strbuf_append_bytes(out, line);
        strbuf_append_char(out, '\n');
    }
    if (has_hidden) {
        strbuf_append_str(out, HIDDEN_LINES_NOTE);
    }
}

static void add_key_lines(struct tree *lines, struct bytes text)
{
    bool is_within = false; /* between the first and the last line of a key */

    for (size_t len; text.len > 0; text = bytes_skip(text, len)) {
        struct bytes line;

        len = MIN(bytes_find(text, BYTES_LITERAL("\n"), 0) + 1, text.len);
        line = bytes_make(text.data, len);
        if (is_within || secret_has_private_key(line)) {
            add_lines(lines, line, 1);
            is_within = is_within || contains(line, BYTES_LITERAL("-----BEGIN "));
            is_within = is_within && !contains(line, BYTES_LITERAL("-----END "));
        }
    }
}

void mask_private_keys(
    struct bytes diff, struct bytes before, struct bytes after, struct strbuf *out)
{
    _cleanup_tree_ struct tree lines = {0};

    add_key_lines(&lines, before);
    add_key_lines(&lines, after);
    (void)tree_sort(&lines);
    while (diff.len > 0) {
        const struct bytes line = bytes_cut(&diff, '\n');

        if (line.len > 0 && tree_find(&lines, trimmed(bytes_skip(line, 1))) != NULL) {
            strbuf_printf(out, "%c" SECRET_MASK, line.data[0]);
        } else {
            strbuf_append_bytes(out, line);
        }
        strbuf_append_char(out, '\n');
    }
}

static char *mask_part(void *m, const char *text)
{
    struct strbuf masked = {};

    mask_apply(m, bytes_str(text), &masked);
    return strbuf_take_cstr(&masked);
}

void mask_diagnostic(struct mask *m, struct diagnostic *d)
{
    diagnostic_rewrite(d, mask_part, m);
}
