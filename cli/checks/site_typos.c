/* Finds values that nothing reads, and that narrowly miss a name which a template does read.
 *
 * Local services and other programs may read the values for all hosts. So such a value needs a near
 * miss for a warning. Only the services of the site read the values of a group or a host.
 *
 * A template may also read a whole map, and then name its fields. A name within such a map is a
 * typo if no template names it, while another layer or item has the field that it misses. */
#include <ctype.h>

#include "scope.h"
#include "services_config.h"
#include "shape.h"
#include "site.h"
#include "suggest.h"
#include "survey.h"

enum {
    WARNINGS_MAX = 20,
    COMPARISONS_MAX = 1000 * 1000, /* unread values times read names */
    LONG_NAME_BYTES = 8,           /* it may have two wrong letters */
};

struct typos {
    const struct site *site;
    const char *prefix;   /* of the surveyed file */
    struct tree scopes;   /* of all services, up to the name of a host */
    struct tree keys;     /* read with all keys below them */
    struct tree optional; /* the keys among them that may be missing */
    struct tree settings; /* of all layers */
    struct tree starts;   /* of the read patterns; "" for an unknown key */
    struct tree flat;     /* `keys` with _ for each later slash; the values are the keys */
    struct tree fields;   /* each name after a dot in any template */
    struct tree layouts;  /* the settings of all layers, with * for each position in a list */
    size_t n_comparisons;
};

static void typos_deinit(struct typos *t)
{
    struct tree *all[] = {&t->scopes, &t->keys, &t->starts, &t->flat, &t->fields, &t->layouts,
        &t->optional, &t->settings};

    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        tree_deinit(all[i]);
    }
}

static void add_key(struct tree *t, struct bytes key)
{
    tree_add(t, (struct tree_entry){.key = key});
}

/* Ansible's names have no levels: nginx_port. The caller's. */
static char *flatten(const char *setting)
{
    char *flat = xstrdup(setting);

    for (char *c = flat; *c != '\0'; c++) {
        if (c > flat && (*c == '/' || *c == '.')) {
            *c = '_';
        }
    }
    return flat;
}

/* The caller's. */
static char *layout_of(struct bytes setting)
{
    struct strbuf layout = {0};
    size_t unused;

    for (struct bytes rest = bytes_skip(setting, 1); rest.len > 0;) {
        const struct bytes name = bytes_cut(&rest, '/');

        strbuf_append_char(&layout, '/');
        strbuf_append_bytes(&layout, shape_is_index(name, &unused) ? BYTES_LITERAL("*") : name);
    }
    return strbuf_take_cstr(&layout);
}

/* ---- the reads ---- */

static void add_any_read(struct typos *t, const char *prefix, const char *pattern, bool is_required)
{
    _cleanup_free_ char *key = xasprintf("%s%s", prefix, pattern), *flat = flatten(key);
    size_t len = strcspn(key, "*?[");

    if (key[len] != '\0') {
        add_key(&t->starts, bytes_make(key, len));
        return;
    }
    while (len > 0 && key[len - 1] == '/') {
        len--;
    }
    add_key(&t->keys, bytes_make(key, len));
    if (!is_required) {
        add_key(&t->optional, bytes_make(key, len));
    }
    tree_add(&t->flat, (struct tree_entry){.key = bytes_str(flat), .value = bytes_str(key)});
}

static void add_read(struct typos *t, const char *prefix, const char *pattern)
{
    add_any_read(t, prefix, pattern, false);
}

static void on_read(void *data, const struct template_read *read)
{
    struct typos *t = data;

    if (strncmp(read->function, "host", strlen("host")) != 0 &&
        strcmp(read->function, "groupHosts") != 0) {
        add_any_read(t, t->prefix,
            read->pattern != NULL && read->pattern[0] == '/' ? read->pattern : "*",
            read->is_required);
    }
}

static void on_name(void *data, struct bytes name)
{
    add_key(&((struct typos *)data)->fields, name);
}

static void survey(
    struct typos *t, const struct template *template, const char *prefix, const char *member)
{
    t->prefix = prefix;
    template_survey(template,
        &(struct template_survey){
            .data = t, .member_key = member, .on_read = on_read, .on_name = on_name});
}

static void survey_file(struct typos *t, const struct service_file *f)
{
    _cleanup_free_ char *member =
        f->each != NULL ? xasprintf("%s/*", f->each + strlen(f->prefix)) : NULL;

    survey(t, f->template, f->prefix, member);
    if (f->each != NULL) {
        add_read(t, "", f->each);
    }
    if (f->name_field != NULL) {
        add_key(&t->fields, bytes_str(f->name_field));
    }
    if (f->filter.field != NULL) {
        add_key(&t->fields, bytes_str(f->filter.field));
    }
    if (f->when != NULL) {
        add_read(t, f->prefix, f->when);
    }
    /* The survey does not know the functions of this dialect. */
    for (size_t i = 0; f->dialect == TEMPLATE_CONSUL && i < f->n_scopes; i++) {
        add_read(t, "", f->scopes[i]);
    }
}

static void survey_service(struct typos *t, const struct service *s)
{
    for (size_t i = 0; i < s->named.n; i++) {
        const char *scope = s->named.scopes[i], *end = strstr(scope, SITE_ANY_HOST);

        while (end != NULL && end > scope && *end != '/') {
            end--;
        }
        add_key(&t->scopes, bytes_make(scope, end != NULL ? (size_t)(end - scope) : strlen(scope)));
    }
    for (size_t i = 0; i < s->n_files; i++) {
        survey_file(t, &s->files[i]);
    }
    for (size_t i = 0; i < s->verify.keys.n; i++) {
        add_read(t, "", s->verify.keys.items[i]);
    }
    if (s->when != NULL) {
        add_read(t, "", s->when);
    }
}

static void add_layouts(struct typos *t, const struct tree *values)
{
    for (size_t i = 0; i < values->n; i++) {
        _cleanup_free_ char *layout = layout_of(layered_key_parse(values->entries[i].key).setting);

        add_key(&t->layouts, bytes_str(layout));
        add_key(&t->settings, layered_key_parse(values->entries[i].key).setting);
    }
}

static void survey_site(struct typos *t)
{
    const struct site *s = t->site;
    struct tree *all[] = {&t->scopes, &t->keys, &t->starts, &t->flat, &t->fields, &t->layouts,
        &t->optional, &t->settings};

    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        for (size_t i = 0; i < g->config->n; i++) {
            survey_service(t, g->config->services[i]);
        }
    }
    for (size_t i = 0; i < s->n_references; i++) {
        survey(t, s->references[i].template, "", NULL);
    }
    add_layouts(t, &s->values);
    add_layouts(t, &s->defaults.values);
    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        (void)tree_sort(all[i]);
    }
}

/* ---- near misses ---- */

static bool is_swap(const char *a, const char *b)
{
    while (*a != '\0' && *a == *b) {
        a++;
        b++;
    }
    if (a[0] == '\0' || a[1] == '\0' || b[0] == '\0' || b[1] == '\0') {
        return false;
    }
    return a[0] == b[1] && a[1] == b[0] && strcmp(a + 2, b + 2) == 0;
}

/* Names such as web1 and web2 differ on purpose. */
static bool differ_by_digits(const char *a, const char *b)
{
    while (*a != '\0' || *b != '\0') {
        a += strspn(a, "0123456789");
        b += strspn(b, "0123456789");
        if (*a != *b) {
            return false;
        }
        b += *a != '\0';
        a += *a != '\0';
    }
    return true;
}

/* is_loose: any guess counts, since the value is certainly unused. */
static bool is_near(struct typos *t, const char *typed, const char *name, bool is_loose)
{
    const size_t len = strlen(typed), distance_max = len >= LONG_NAME_BYTES ? 2 : 1;
    struct suggestion s = {0};

    if (t->n_comparisons++ > COMPARISONS_MAX || strcmp(typed, name) == 0) {
        return false;
    }
    if (strcasecmp(typed, name) == 0 || is_swap(typed, name)) {
        return true;
    }
    suggestion_offer(&s, typed, name);
    if (s.best == NULL || is_loose) {
        return s.best != NULL;
    }
    if (len < 3 || strlen(name) > len + distance_max) {
        return false;
    }
    return s.distance <= distance_max && !differ_by_digits(typed, name);
}

/* Whether the layer of this value also has the key that begins as its own, and ends with `name`. */
static bool has_both(
    const struct site *s, const struct tree_entry *e, size_t start_len, const char *name)
{
    _cleanup_free_ char *key = xasprintf("%.*s%s", (int)start_len, (const char *)e->key.data, name);
    const struct tree_entry *other = tree_find(&s->values, bytes_str(key));

    if (site_is_default(e)) {
        return tree_has_at_or_below(&s->defaults.values, bytes_str(key)) ||
            tree_find(&s->defaults.shapes, bytes_str(key)) != NULL;
    }
    other = other != NULL ? other : tree_find(&s->shapes, bytes_str(key));
    return other != NULL && !site_is_default(other);
}

static bool is_covered(const struct tree *keys, struct bytes setting)
{
    for (size_t len = 0; len <= setting.len; len++) {
        if ((len == setting.len || setting.data[len] == '/') &&
            tree_find(keys, bytes_make(setting.data, len)) != NULL) {
            return true;
        }
    }
    return false;
}

static bool matches_pattern(const struct typos *t, struct bytes setting)
{
    for (size_t len = 0; len <= setting.len && t->starts.n > 0; len++) {
        if (tree_find(&t->starts, bytes_make(setting.data, len)) != NULL) {
            return true;
        }
    }
    return false;
}

/* The first name of an unread setting below which nothing is read. Returns its position. */
static size_t find_unread_name(const struct typos *t, const char *setting)
{
    size_t at = 1;

    for (size_t end; setting[end = at + strcspn(setting + at, "/")] != '\0'; at = end + 1) {
        if (!tree_has_at_or_below(&t->keys, bytes_make(setting, end))) {
            break;
        }
    }
    return at;
}

/* The error of the render then names both keys, and the template may well have the typo. */
static bool fails_render(const struct typos *t, struct bytes key)
{
    return tree_find(&t->optional, key) == NULL && !tree_has_at_or_below(&t->settings, key);
}

/* Returns the name that a template reads in the place of a name of this value, the caller's. */
static char *find_read_name(struct typos *t, const struct tree_entry *e)
{
    const struct layered_key k = layered_key_parse(e->key);
    const char *setting = (const char *)k.setting.data;
    const size_t at = find_unread_name(t, setting), layer_len = e->key.len - k.setting.len;
    const struct tree_span reads = tree_below(&t->keys, bytes_make(setting, at - 1));
    _cleanup_free_ char *typed = xstrndup(setting + at, strcspn(setting + at, "/"));
    const bool is_loose = k.host.len > 0;

    for (const struct tree_entry *read = reads.first;
        read != reads.end && t->n_comparisons < COMPARISONS_MAX; read++) {
        const char *rest = (const char *)read->key.data + at;
        _cleanup_free_ char *name = xstrndup(rest, strcspn(rest, "/"));

        if (is_near(t, typed, name, is_loose) && !fails_render(t, read->key) &&
            (is_loose || !has_both(t->site, e, layer_len + at, name))) {
            return TAKE_PTR(name);
        }
    }
    return NULL;
}

/* For a value within a map that is read as a whole. Returns the field, the caller's. */
static char *find_field(struct typos *t, const struct tree_entry *e)
{
    const char *key = (const char *)e->key.data, *typed = strrchr(key, '/') + 1;
    _cleanup_free_ char *layout = NULL;

    if (!isalpha((unsigned char)typed[0]) || tree_find(&t->fields, bytes_str(typed)) != NULL) {
        return NULL;
    }
    layout = layout_of(layered_key_parse(e->key).setting);
    layout[strlen(layout) - strlen(typed)] = '\0';
    for (size_t i = 0; i < t->fields.n && t->n_comparisons < COMPARISONS_MAX; i++) {
        const char *field = (const char *)t->fields.entries[i].key.data;
        _cleanup_free_ char *other =
            is_near(t, typed, field, false) ? xasprintf("%s%s", layout, field) : NULL;

        if (other != NULL && tree_has_at_or_below(&t->layouts, bytes_str(other)) &&
            !has_both(t->site, e, (size_t)(typed - key), field)) {
            return xstrdup(field);
        }
    }
    return NULL;
}

/* Returns what the author has probably meant, the caller's; or NULL. */
static char *find_meant(struct typos *t, const struct tree_entry *e)
{
    const struct bytes setting = layered_key_parse(e->key).setting;
    _cleanup_free_ char *flat = flatten((const char *)setting.data);
    const struct tree_entry *nested = tree_find(&t->flat, bytes_str(flat));

    if (tree_find(&t->keys, setting) != NULL || matches_pattern(t, setting)) {
        return NULL;
    }
    if (is_covered(&t->keys, setting)) {
        return find_field(t, e);
    }
    return nested != NULL ? xstrdup((const char *)nested->value.data) : find_read_name(t, e);
}

static bool check_value(struct typos *t, const struct tree_entry *e, struct diagnostics *out)
{
    const struct bytes setting = layered_key_parse(e->key).setting;
    const char *name = (const char *)setting.data;
    const bool is_shared = setting.len == e->key.len;
    const bool is_outside = !is_shared && t->scopes.n > 0 && !is_covered(&t->scopes, setting);
    const struct source_place at = AT_LINE(e->source, e->line);
    _cleanup_free_ char *meant = find_meant(t, e);
    _cleanup_free_ char *guess = meant != NULL ? xasprintf("; did you mean %s?", meant) : NULL;

    if (is_outside) {
        (void)diagnostics_add(out, at,
            "no service reads %s; nest it as in values.yaml, or add it to 'keys'%s", name,
            guess != NULL ? guess : "");
    } else if (meant != NULL) {
        (void)diagnostics_add(out, at, "no template reads %s; did you mean %s?", name, meant);
    }
    return is_outside || meant != NULL;
}

void site_find_typos(const struct site *s, struct diagnostics *out)
{
    _cleanup_(typos_deinit) struct typos t = {.site = s};
    size_t n = 0;

    survey_site(&t);
    for (size_t i = 0; i < s->values.n && n < WARNINGS_MAX; i++) {
        n += check_value(&t, &s->values.entries[i], out);
    }
    for (size_t i = 0; i < s->shapes.n && n < WARNINGS_MAX; i++) {
        if (shape_of(&s->shapes.entries[i]).kind == SHAPE_BARE_LIST) {
            n += check_value(&t, &s->shapes.entries[i], out);
        }
    }
}
