/* Warnings about a site that renders, but probably not as its author thinks.
 *
 * The functions of confd see only keys. So the values are searched first for the shapes that these
 * functions get wrong: the traps. Each read in a template is then compared with the traps. */
#include <ctype.h>
#include <fnmatch.h>

#include "haproxy_diff.h"
#include "name_set.h"
#include "replace.h"
#include "scope.h"
#include "secret_keys.h"
#include "services_config.h"
#include "shape.h"
#include "site.h"
#include "site_jobs.h"
#include "survey.h"
#include "table.h"
#include "unit_helper.h"
#include "unit_job.h"
#include "values_txn.h"

enum { ORDERED_ITEMS_MAX = 10, VALUE_WARNINGS_MAX = 20 };

enum trap {
    TRAP_LONG_LIST,
    TRAP_MIXED_LIST,
    TRAP_SLASH,
    TRAP_EMPTY_MAP,
    TRAP_FALSE,
    TRAP_QUOTED,
    TRAP_SECRET_WORD,
    TRAP_LIST,
    TRAP_MAP,
    TRAP_TEMPLATE
};

static const char *const trap_texts[] = {
    [TRAP_LONG_LIST] = "gives the items of the list %s in the order 0, 1, 10, 2",
    [TRAP_MIXED_LIST] = "mixes the list %s with the items and fields of the list that it replaces",
    [TRAP_SLASH] = "cuts a name in %s at its slash",
    [TRAP_EMPTY_MAP] = "misses an empty entry of %s",
    [TRAP_FALSE] = "gives %s as a text, so its false counts as true",
    [TRAP_QUOTED] = "gives %s as a text, which counts as true",
    [TRAP_SECRET_WORD] = "gives %s as a text, which counts as true",
    [TRAP_LIST] = "sees the list %s only as keys below it",
    [TRAP_MAP] = "sees the map %s only as keys below it",
    [TRAP_TEMPLATE] = "gives the text of %s without rendering it",
};

struct lint {
    struct diagnostics *faults; /* of the site; only in site_lint */
    const struct site *site;
    struct tree traps;    /* by setting, NUL and enum trap; with the place of the value */
    struct tree settings; /* the keys of values and shapes, without their layers */
    struct diagnostics *out;
    struct name_set seen; /* the texts of its warnings, since files share templates */
    const struct site_reference *reference;
    const struct service *s;
    const struct service_file *f;
    const char *conf; /* the path of the service's file */
};

static void report(struct lint *l, struct diagnostic warning_consume)
{
    _cleanup_diagnostic_ struct diagnostic warning = warning_consume;
    _cleanup_free_ char *text = diagnostic_text(&warning);

    if (!name_set_has(&l->seen, text)) {
        (void)name_set_add(&l->seen, text);
        (void)diagnostics_add_copy(l->out, &warning);
    }
}

_printf_(3, 4) static void warn(struct lint *l, struct source_place at, const char *format, ...)
{
    va_list ap;

    va_start(ap, format);
    report(l, diagnostic_vmake(at, format, ap));
    va_end(ap);
}

/* ---- traps ---- */

static void add_trap(
    struct lint *l, struct bytes setting, enum trap trap, const struct tree_entry *e)
{
    _cleanup_strbuf_ struct strbuf key = {0};

    strbuf_append_bytes(&key, setting);
    strbuf_append(&key, (const uint8_t[]){0, (uint8_t)trap}, 2);
    tree_add(&l->traps,
        (struct tree_entry){.key = strbuf_bytes(&key),
            .source = e->source != NULL ? e->source : "--secrets",
            .line = e->line});
}

static bool has_key_below(const struct tree *values, struct bytes key, const char *rest)
{
    _cleanup_free_ char *whole = xasprintf("%s%s", (const char *)key.data, rest);

    return tree_has_at_or_below(values, bytes_str(whole));
}

/* Whether a key of the lower layer shows through the list. */
static bool shows_through(const struct tree *values, struct bytes list, const char *layer)
{
    _cleanup_free_ char *lower =
        xasprintf("%s%s/", layer, (const char *)layered_key_parse(list).setting.data);

    for (size_t i = tree_seek(values, bytes_str(lower));
        i < values->n && bytes_starts_with(values->entries[i].key, bytes_str(lower)); i++) {
        if (!has_key_below(
                values, list, (const char *)values->entries[i].key.data + strlen(lower) - 1)) {
            return true;
        }
    }
    return false;
}

static bool is_mixed(const struct site *s, struct bytes list)
{
    const struct layered_key k = layered_key_parse(list);
    bool ret = k.setting.len < list.len && shows_through(&s->values, list, "");

    for (size_t i = 0; i < s->n_groups && k.host.len > 0 && !ret; i++) {
        _cleanup_free_ char *layer = xasprintf(SITE_GROUP_VALUES "%s", s->groups[i].name);

        ret = shows_through(&s->values, list, layer);
    }
    return ret;
}

static void add_shape_traps(struct lint *l, const struct tree *shapes)
{
    static_assert(ORDERED_ITEMS_MAX == 10, "the position below");
    const struct site *s = l->site;

    for (const struct tree_entry *e = shapes->entries; e < shapes->entries + shapes->n; e++) {
        const struct bytes setting = layered_key_parse(e->key).setting;
        const struct tree_entry *value = tree_find(&s->values, e->key);
        const struct bytes parent = layered_key_parse(shapes_parent(shapes, e->key)).setting;
        const struct shape shape = shape_of(e);

        if (shape_is_list(shape) && has_key_below(&s->values, e->key, "/10")) {
            add_trap(l, setting, TRAP_LONG_LIST, e);
        }
        if (shape_is_list(shape) && is_mixed(s, e->key)) {
            add_trap(l, setting, TRAP_MIXED_LIST, e);
        }
        if (shape.n_slashes > 0) {
            add_trap(l, parent, TRAP_SLASH, e);
        } else if (shape.kind == SHAPE_BARE_MAP && !tree_has_at_or_below(&s->values, e->key)) {
            add_trap(l, parent, TRAP_EMPTY_MAP, e);
        }
        if (value == NULL && (shape_is_list(shape) || shape_is_map(shape))) {
            add_trap(l, setting, shape_is_list(shape) ? TRAP_LIST : TRAP_MAP, e);
        }
        if (shape.kind == SHAPE_TEMPLATE) {
            add_trap(l, setting, TRAP_TEMPLATE, e);
        }
        if (shape.kind == SHAPE_BOOL && (value == NULL || !shape_is_true(value->value))) {
            add_trap(l, setting, TRAP_FALSE, e);
        }
    }
}

static void find_traps(struct lint *l)
{
    const struct site *s = l->site;

    add_shape_traps(l, &s->shapes);
    for (const struct tree_entry *e = s->values.entries; e < s->values.entries + s->values.n; e++) {
        if (shape_of_word(e->value) == SHAPE_BOOL && !shape_is_true(e->value) &&
            shapes_find(&s->shapes, e->key).kind == SHAPE_TEXT) {
            add_trap(l, layered_key_parse(e->key).setting, TRAP_QUOTED, e);
        }
    }
    (void)tree_sort(&l->traps);
}

/* ---- reads ---- */

/* Returns the rest of the pattern after the parts that match the setting; or NULL. */
static const char *after_match(const char *pattern, const char *setting)
{
    _cleanup_free_ char *start = NULL;
    size_t len = 0;

    for (const char *slash = setting; (slash = strchr(slash, '/')) != NULL && pattern[len] != '\0';
        slash++) {
        len += 1 + strcspn(pattern + len + 1, "/");
    }
    start = xstrndup(pattern, len);
    return fnmatch(start, setting, FNM_PATHNAME) == 0 ? pattern + len : NULL;
}

static bool gives_texts(const char *function)
{
    return strncmp(function, "get", strlen("get")) == 0 || strcmp(function, "setting") == 0;
}

static bool falls_into(const struct template_read *read, const char *rest, enum trap trap)
{
    const bool is_at = rest[strspn(rest, "/")] == '\0';
    const bool lists = strncmp(read->function, "ls", 2) == 0 || strcmp(read->function, "each") == 0;
    const bool asks_existence =
        strcmp(read->function, "exists") == 0 && strpbrk(read->pattern, "*?[") == NULL;
    const bool globs =
        (strcmp(read->function, "gets") == 0 || strcmp(read->function, "getvs") == 0) &&
        strncmp(rest, "/*", 2) == 0;

    switch (trap) {
    case TRAP_LONG_LIST:
        return (lists && is_at) || globs;
    case TRAP_SLASH:
        return (lists && is_at) || (globs && strcmp(rest, "/*") == 0);
    case TRAP_MIXED_LIST:
        return lists || !is_at;
    case TRAP_EMPTY_MAP:
        return lists && is_at;
    case TRAP_LIST:
        return is_at && (strcmp(read->function, "each") == 0 || asks_existence);
    case TRAP_MAP:
        return is_at && asks_existence;
    case TRAP_TEMPLATE:
        return is_at && gives_texts(read->function);
    case TRAP_SECRET_WORD:
        return is_at && read->is_condition;
    case TRAP_FALSE:
    case TRAP_QUOTED:
        break;
    }
    return read->is_condition && is_at &&
        (trap == TRAP_QUOTED || strcmp(read->function, "getv") == 0 ||
            strcmp(read->function, "setting") == 0);
}

static void try_traps(
    struct lint *l, const struct template_read *read, const char *pattern, struct bytes start)
{
    for (size_t i = tree_seek(&l->traps, start);
        i < l->traps.n && bytes_starts_with(l->traps.entries[i].key, start); i++) {
        const struct tree_entry *e = &l->traps.entries[i];
        const char *setting = (const char *)e->key.data, *rest = after_match(pattern, setting);
        const enum trap trap = e->key.data[e->key.len - 1];
        const bool is_typed = strcmp(read->function, "value") == 0;
        const bool traps_typed = trap == TRAP_QUOTED || trap == TRAP_SECRET_WORD;

        if (rest != NULL && is_typed == traps_typed && falls_into(read, rest, trap)) {
            _cleanup_free_ char *value =
                xasprintf("%s (%s%s%.0u)", setting, e->source, e->line != 0 ? ":" : "", e->line);
            _cleanup_free_ char *text = text_replace(trap_texts[trap], "%s", value);

            if (is_typed) {
                warn(l, read->at, "value %s; %s", text,
                    trap == TRAP_QUOTED ? "remove its quotes" : "write a boolean in YAML: false");
            } else if (strcmp(read->function, "each") == 0 && trap == TRAP_LIST) {
                warn(l, read->at,
                    "each %s, so the files are named 0, 1, 2; let the template use {{.value}}, or "
                    "add name = FIELD",
                    text);
            } else if (strcmp(read->function, "each") == 0) {
                warn(l, read->at, "each %s; let the template use {{.value}}, or add name = FIELD",
                    text);
            } else if (strcmp(read->function, "exists") == 0 && trap >= TRAP_LIST) {
                warn(l, read->at,
                    "exists %s, and is false; write defined (value \"%s\" nil) instead", text,
                    setting + MIN(strlen(l->f->prefix), strlen(setting)));
            } else {
                warn(l, read->at, "%s %s; write value \"%s\" instead", read->function, text,
                    setting + MIN(strlen(l->f->prefix), strlen(setting)));
            }
            return;
        }
    }
}

static void check_traps(struct lint *l, const struct template_read *read, const char *pattern)
{
    const size_t len = strcspn(pattern, "*?[");
    _cleanup_free_ char *above = xstrdup(pattern);

    for (size_t end = 1; end < len; end++) {
        if (pattern[end] == '/') {
            above[end] = '\0';
            try_traps(l, read, pattern, bytes_make(above, end + 1));
            above[end] = '/';
        }
    }
    try_traps(l, read, pattern, bytes_make(pattern, len + (pattern[len] == '\0')));
}

/* A read above the keys is usual: it finds the keys that the file may see. */
static bool is_outside(const struct service_file *f, const char *pattern)
{
    const struct bytes start = bytes_make(pattern, strcspn(pattern, "*?["));

    for (size_t i = 0; i < f->n_scopes; i++) {
        const char *word = strstr(f->scopes[i], SITE_ANY_HOST);
        const struct bytes scope = bytes_make(
            f->scopes[i], word != NULL ? (size_t)(word - f->scopes[i]) : strlen(f->scopes[i]));

        if (scope_covers(scope, start) || scope_covers(start, scope) ||
            (pattern[start.len] != '\0' && bytes_starts_with(scope, start)) ||
            (word != NULL && bytes_starts_with(start, scope))) {
            return false;
        }
    }
    return true;
}

/* With the prefix of the file, the caller's; or NULL. */
static char *pattern_of(const struct lint *l, const struct template_read *read)
{
    if (read->pattern == NULL || read->pattern[0] != '/') {
        return NULL;
    }
    return xasprintf("%s%s", l->f->prefix, read->pattern);
}

static void check_scope(void *data, const struct template_read *read)
{
    struct lint *l = data;
    _cleanup_free_ char *pattern = pattern_of(l, read);

    if (pattern != NULL && is_outside(l->f, pattern)) {
        warn(l, read->at,
            "%s lies outside the keys of this file, so it counts as absent; add it to 'keys' in "
            "%s:%d",
            pattern, l->conf, l->f->line);
    }
}

static void check_read(void *data, const struct template_read *read)
{
    struct lint *l = data;
    _cleanup_free_ char *pattern = pattern_of(l, read);

    if (pattern != NULL && !is_outside(l->f, pattern)) {
        check_traps(l, read, pattern);
    }
}

static void on_field(void *data, struct source_place at, struct bytes name)
{
    struct lint *l = data;
    const bool is_of_set =
        bytes_is(name, "name") || bytes_is(name, "key") || bytes_is(name, "value");

    if (!bytes_is(name, "host") && !(is_of_set && l->f->each != NULL)) {
        struct diagnostic warning = diagnostic_make(at,
            "this template has no .%.*s, so it gives <no value>; for a value write value "
            "\"/path\". For braces that belong to the file, set delimiters = [[ ]] or use copy = "
            "NAME",
            (int)name.len, (const char *)name.data);

        warning.kind = DIAGNOSTIC_NO_VALUE;
        report(l, warning);
    }
}

static void on_habit(void *data, struct source_place at, const char *text)
{
    struct lint *l = data;
    struct diagnostic warning = diagnostic_fixed(at, text);

    if (l->reference != nullptr) {
        diagnostic_relocate(&warning, l->reference->at);
    }
    report(l, warning);
}

/* Its files would be removed. A set without a neighbour in the site gets its keys by puts. */
static void check_each(struct lint *l, const struct service_file *f)
{
    _cleanup_free_ char *parent = xstrndup(f->each, (size_t)(strrchr(f->each, '/') - f->each));
    _cleanup_free_ char *below = scope_below(f->each);

    if (has_key_below(&l->settings, bytes_str(parent), "") && parent[0] != '\0' &&
        !has_key_below(&l->settings, bytes_str(f->each), "") && f->when == NULL &&
        l->s->when == NULL && strstr(f->each, SITE_ANY_HOST) == NULL &&
        !secret_is_marked(strbuf_bytes(&l->site->marks), bytes_str(below)) &&
        !scopes_cover(l->s->live.scopes, l->s->live.n, bytes_str(f->each))) {
        warn(l, AT_LINE(l->conf, f->line),
            "the site has no value %s, so this set has no files. Correct the name; or write it as "
            "{} if its keys come by decree put",
            f->each);
    }
}

static void check_private_key(struct lint *l, const struct service_file *f)
{
    const bool is_public = f->attrs.mode == (mode_t)-1 || (f->attrs.mode & S_IROTH) != 0;

    if (f->kind == FILE_COPY && secret_has_private_key(buf_bytes(f->copy))) {
        warn(l, AT_FILE(f->src),
            "this file has a private key, which each stored version keeps%s. Supply the key with "
            "--secrets, and let a template print it; until then %s mode = 0600 in %s:%d",
            is_public ? ", and each user of a host may read" : "",
            is_public ? "set" : "keep a private mode, such as", l->conf, f->line);
    }
}

static void lint_reload(struct lint *l)
{
    for (char *const *word = l->s->reload.argv; word != NULL && *word != NULL; word++) {
        if (strstr(*word, SERVICE_DEST) != NULL || strstr(*word, "{{ .dest }}") != NULL) {
            warn(l, AT_FILE(l->conf),
                "the reload of a service gets " SERVICE_DEST " with its braces; move this reload "
                "into the section of the file");
        }
    }
}

static void lint_update(struct lint *l, const struct service_file *f)
{
    const struct tree_entry *source = tree_find(&l->site->files, bytes_str(f->src));
    _cleanup_(haproxy_config_deinit) struct haproxy_config config =
        haproxy_config_parse(source != NULL ? source->value : BYTES_LITERAL(""));

    if (template_calls(f->template, "stamp")) {
        warn(l, AT_FILE(f->src),
            "the stamp changes with each file, so each update becomes a reload; remove it, since "
            "the agent proves the reloads of HAProxy by itself");
    }
    for (size_t i = 0; i < config.n_backends; i++) {
        const char *obstacle = haproxy_backend_obstacle(&config.backends[i], config.defaults);

        if (obstacle != NULL && config.backends[i].has_braces) {
            warn(l, AT_FILE(f->src),
                "with %s, each new server needs a reload in place of an update; write the "
                "options, and any id, on each server line",
                obstacle);
        }
    }
}

/* The pattern of {{.key}}, the caller's; or NULL. */
static char *member_of(const struct service_file *f)
{
    return f->each != NULL ? xasprintf("%s/*", f->each + strlen(f->prefix)) : NULL;
}

static void lint_file(struct lint *l, const struct service_file *f)
{
    _cleanup_free_ char *member = member_of(f);

    template_survey(
        f->template, &(struct template_survey){l, member, check_scope, on_field, on_habit, NULL});
    check_private_key(l, f);
    if (l->s->proxy.socket != NULL && f->kind == FILE_TEMPLATE) {
        lint_update(l, f);
    }
    if (f == l->s->files) {
        lint_reload(l);
    }
    if (f->each != NULL && strchr(f->each, '/') != NULL) {
        check_each(l, f);
    }
}

static void check_reads(struct lint *l, const struct service_file *f)
{
    _cleanup_free_ char *member = member_of(f);

    template_survey(f->template,
        &(struct template_survey){.data = l, .member_key = member, .on_read = check_read});
    if (f->each != NULL && !f->reads_shapes) {
        check_traps(l,
            &(struct template_read){AT_LINE(l->conf, f->line), "each", .pattern = f->each},
            f->each);
    }
}

/* ---- values ---- */

/* "{{ name }}", "{{ a.b }}" and "{{ name | filter }}". Go's and Prometheus's forms begin otherwise.
 */
static bool has_jinja(struct bytes text)
{
    static const char *const go_words[] = {"end", "else", "break", "continue"};

    for (size_t at = 0; (at = bytes_find(text, BYTES_LITERAL("{{ "), at)) < text.len; at += 2) {
        const char *name = (const char *)text.data + at + strlen("{{ "), *end = name;
        _cleanup_free_ char *word = NULL;

        while (isalnum((unsigned char)*end) || *end == '_') {
            end++;
        }
        word = xstrndup(name, (size_t)(end - name));
        if (end > name && names_find(go_words, ARRAY_SIZE(go_words), word) < 0 && *end != '\0' &&
            (strchr(".[(|}", *end) != NULL ||
                (*end == ' ' && end[1] != '\0' && strchr("|}", end[1]) != NULL))) {
            return true;
        }
    }
    return bytes_find(text, BYTES_LITERAL("{% "), 0) < text.len;
}

static void find_settings(struct lint *l, const struct tree *all)
{
    for (size_t i = 0; i < all->n; i++) {
        tree_add(&l->settings,
            (struct tree_entry){.key = layered_key_parse(all->entries[i].key).setting});
    }
    (void)tree_sort(&l->settings);
}

static void lint_values(struct lint *l)
{
    const struct site *s = l->site;
    size_t n = 0;

    for (const struct tree_entry *e = s->values.entries;
        e < s->values.entries + s->values.n && n < VALUE_WARNINGS_MAX; e++) {
        const enum shape_kind kind = shapes_find(&s->shapes, e->key).kind;

        if (kind != SHAPE_VERBATIM && kind != SHAPE_TEMPLATE && has_jinja(e->value)) {
            warn(l, AT_LINE(e->source, e->line),
                "%s has Jinja's braces, but only a value with !template is rendered, as in: "
                "!template '{{value \"/app/dir\"}}/log'. Write !!str before a value that shall "
                "keep "
                "its braces",
                (const char *)layered_key_parse(e->key).setting.data);
            n++;
        } else if (kind == SHAPE_TEXT &&
            bytes_find(e->value, BYTES_LITERAL("{{value \"/"), 0) < e->value.len) {
            warn(l, AT_LINE(e->source, e->line),
                "%s refers to a value, but is not rendered; write !template before its quotes",
                (const char *)layered_key_parse(e->key).setting.data);
            n++;
        }
    }
}

static void lint_references(struct lint *l)
{
    for (size_t i = 0; i < l->site->n_references; i++) {
        l->reference = &l->site->references[i];
        template_survey(
            l->reference->template, &(struct template_survey){.data = l, .on_habit = on_habit});
    }
    l->reference = nullptr;
}

/* A version that renames all values deletes each key, and puts another. */
static void check_size_of_values(struct site *s)
{
    size_t bytes = values_txn_bytes(&s->values);

    for (size_t i = 0; i < s->values.n; i++) {
        bytes += s->values.entries[i].key.len + VALUES_TXN_FRAME_BYTES;
    }
    if (bytes > VALUES_TXN_BYTES_MAX) {
        (void)diagnostics_add(&s->warnings, AT_FILE(s->values.entries[s->values.n - 1].source),
            "a change of all %zu values would take up to %s, and one apply or revert changes "
            "at "
            "most %s; move bulk data into files, or store it with decree import",
            s->values.n, text_size(bytes).text, text_size(VALUES_TXN_BYTES_MAX).text);
    }
}

/* Calls the function for each file of each service. */
static void visit_files(struct lint *l, void (*visit)(struct lint *l, const struct service_file *f))
{
    const struct site *s = l->site;

    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        for (size_t i = 0; i < g->config->n; i++) {
            _cleanup_free_ char *conf = service_site_path(g->config->services[i]);

            l->s = g->config->services[i];
            l->conf = conf;
            for (l->f = l->s->files; l->f < l->s->files + l->s->n_files; l->f++) {
                visit(l, l->f);
            }
        }
    }
}

/* A systemd job implies a verify, which only asks whether the unit is active. */
static void note_unverified_proxy(struct lint *l, const struct service_file *f)
{
    const char *program = f == l->s->files ? service_proxy_program(l->s) : NULL;
    char *const *verify = l->s->verify.argv;

    if (program == NULL || l->s->announce.texts[ANNOUNCE_CHECK] != NULL) {
        return;
    }
    if (verify == NULL || unit_job_is_named(verify[0]) || unit_helper_is_named(verify[0])) {
        warn(l, AT_FILE(l->conf),
            "nothing requests a page from %s, so a wrong upstream would reach all hosts; add "
            "verify = https://NAME/PAGE",
            program);
    }
}

/* YAML needs such quotes. They get only a note, since a here-document may have such a line. */
static bool is_quoted_command(struct bytes line)
{
    const bool has_quotes = line.len > 2 && strchr("\"'", line.data[0]) != NULL;
    const struct bytes rest = has_quotes ? bytes_skip(line, 1) : line;

    if (!has_quotes || bytes_find(rest, bytes_make(line.data, 1), 0) != rest.len - 1) {
        return false;
    }
    return bytes_find(rest, BYTES_LITERAL(" "), 0) < rest.len;
}

static void note_quoted_setup(struct lint *l, const struct service_file *f)
{
    struct bytes script = f->purpose == PURPOSE_SETUP ? service_setup(l->s) : (struct bytes){0};

    while (script.len > 0) {
        const struct bytes line = bytes_cut(&script, '\n');

        if (is_quoted_command(line)) {
            warn(l, AT_LINE(l->conf, f->line),
                "setup = %.*s: quotes make the whole command the name of a program; remove the "
                "quotes",
                (int)line.len, (const char *)line.data);
        }
    }
}

static const char *why_unfit_for_url(const struct lint *l, struct bytes key)
{
    if (secret_is_marked(strbuf_bytes(&l->site->marks), key)) {
        return "a secret";
    }
    if (scopes_cover(l->s->live.scopes, l->s->live.n, key)) {
        return "a live key";
    }
    return site_is_unsigned_key(l->site, key) ? "an unsigned key" : NULL;
}

/* The hosts also follow the references of a value. */
static void check_values_of_urls(struct lint *l, const struct service_file *f)
{
    const struct str_list *keys = &l->s->verify.keys;

    for (size_t i = 0; f == l->s->files && i < keys->n; i++) {
        const char *why = why_unfit_for_url(l, bytes_str(keys->items[i]));

        if (why != NULL) {
            (void)diagnostics_add(l->faults, AT_FILE(l->conf),
                "verify: %s is %s; give the URL an ordinary value", keys->items[i], why);
        }
    }
}

static void lint_deinit(struct lint *l)
{
    name_set_deinit(&l->seen);
    tree_deinit(&l->traps);
    tree_deinit(&l->settings);
}

void site_lint(struct site *s)
{
    _cleanup_(lint_deinit) struct lint l = {.site = s, .faults = &s->faults, .out = &s->warnings};

    diagnostics_add_all(&s->warnings, &s->strays);
    check_size_of_values(s);
    find_traps(&l);
    find_settings(&l, &s->values);
    find_settings(&l, &s->shapes);
    visit_files(&l, lint_file);
    visit_files(&l, check_values_of_urls);
    visit_files(&l, check_reads);
    lint_values(&l);
    lint_references(&l);
    site_jobs_lint(s);
    site_find_braces(s);
    if (s->faults.n == 0) { /* a broken service seems to read nothing */
        site_find_typos(s, &s->typos);
        diagnostics_add_all(&s->warnings, &s->typos);
    }
    l.out = &s->notes;
    visit_files(&l, note_unverified_proxy);
    visit_files(&l, note_quoted_setup);
    site_note_free_text(s);
}

/* sops puts quotes around `no`, and each file in a directory of secrets is a text. */
static void add_word_traps(struct lint *l, const struct tree *supplied)
{
    for (size_t i = 0; i < supplied->n; i++) {
        const struct tree_entry *e = &supplied->entries[i];
        const struct bytes setting = layered_key_parse(e->key).setting;
        const struct bytes word =
            bytes_make(e->value.data, strcspn((const char *)e->value.data, "\r\n"));
        const bool is_false = shape_of_word(word) == SHAPE_BOOL && !shape_is_true(word);

        if (is_false && shapes_find(&l->site->secrets.shapes, e->key).kind == SHAPE_TEXT) {
            add_trap(l, setting, TRAP_SECRET_WORD, e);
            add_trap(l, setting, TRAP_FALSE, e);
        }
    }
}

void site_lint_secrets(const struct site *s, const struct tree *supplied, struct diagnostics *out)
{
    _cleanup_(lint_deinit) struct lint l = {.site = s, .out = out};

    add_shape_traps(&l, &s->secrets.shapes);
    add_word_traps(&l, supplied);
    (void)tree_sort(&l.traps);
    visit_files(&l, check_reads);
}
