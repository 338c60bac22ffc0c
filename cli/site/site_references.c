/* The values with !template. Hosts render them (templates/reference.c). The command parses them
 * first, also the hidden defaults, so a mistake shows before any file reads the value. */
#include <fnmatch.h>

#include "groups.h"
#include "replace.h"
#include "scope.h"
#include "shape.h"
#include "site.h"
#include "survey.h"
#include "v3.h"

struct surveying {
    struct site *s;
    struct bytes key;
    struct source_place at;
};

void site_references_deinit(struct site *s)
{
    for (size_t i = 0; i < s->n_references; i++) {
        free((char *)s->references[i].key);
        free((char *)s->references[i].at.file);
        (void)template_free(s->references[i].template);
    }
    free(s->references);
}

bool site_scope_covers(const char *scope, struct bytes key)
{
    const struct bytes setting = layered_key_parse(key).setting;
    _cleanup_free_ char *pattern = NULL;

    if (strstr(scope, SITE_HOST_WORD) == NULL) {
        return scope_covers(bytes_str(scope), setting);
    }
    pattern = text_replace(scope, SITE_HOST_WORD, "*");
    return fnmatch(pattern, (const char *)setting.data, FNM_LEADING_DIR | FNM_NOESCAPE) == 0;
}

const char *site_group_reader(const struct site_group *g, struct bytes key)
{
    const char *service;
    const json_t *keys;

    json_object_foreach(g->keys, service, keys)
    {
        v3_for_each (scope, keys) {
            if (site_scope_covers(json_string_value(scope), key)) {
                return service;
            }
        }
    }
    return NULL;
}

/* Each group that may read the value needs the list of hosts. */
static void note_listed(void *data, const struct template_read *read)
{
    const struct surveying *x = data;

    if (strcmp(read->function, "groupHosts") != 0 || read->pattern == NULL ||
        groups_check_name(read->pattern, NULL) < 0) {
        return;
    }
    for (struct site_group *g = x->s->groups; g < x->s->groups + x->s->n_groups; g++) {
        if (site_group_reader(g, x->key) != NULL) {
            (void)json_object_set_new(g->listed, read->pattern, json_true());
        }
    }
}

static void refuse_field(void *data, struct source_place at, struct bytes name)
{
    const struct surveying *x = data;

    if (!bytes_is(name, "host")) {
        (void)diagnostics_add(&x->s->faults, x->at,
            "%s: a value has no .%.*s; for another value write value \"/path/%.*s\"", at.file,
            (int)name.len, (const char *)name.data, (int)name.len, (const char *)name.data);
    }
}

static void add_reference(struct site *s, const struct tree_entry *value)
{
    const char *name = (const char *)layered_key_parse(value->key).setting.data;
    _cleanup_err_ struct err e = {0};
    struct surveying x = {s, value->key, AT_LINE(value->source, value->line)};
    struct template *t;

    if (template_parse_value(name, value->value, &t, &e) < 0) {
        diagnostic_relocate(diagnostics_add_copy(&s->faults, e.parts), x.at);
        return;
    }
    template_survey(
        t, &(struct template_survey){.data = &x, .on_read = note_listed, .on_field = refuse_field});
    LIST_ADD(s->references, s->n_references) = (struct site_reference){
        xstrdup((const char *)value->key.data), t, AT_LINE(xstrdup(value->source), value->line)};
}

static void add_references(
    struct site *s, const struct tree *values, const struct tree *shapes, bool of_defaults)
{
    for (size_t i = 0; i < shapes->n; i++) {
        const struct tree_entry *shape = &shapes->entries[i];
        const bool is_wanted =
            shape_of(shape).kind == SHAPE_TEMPLATE && site_is_default(shape) == of_defaults;
        const struct tree_entry *value = is_wanted ? tree_find(values, shape->key) : NULL;

        if (value != NULL) {
            add_reference(s, value);
        }
    }
}

void site_references_parse(struct site *s)
{
    add_references(s, &s->values, &s->shapes, false);
    add_references(s, &s->defaults.values, &s->defaults.shapes, true);
}
