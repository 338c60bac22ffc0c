/* A survey sees all branches, taken or not. */
#include "site_uses.h"

#include <fnmatch.h>

#include "fleet_json.h"
#include "key_inference.h"
#include "replace.h"
#include "services_config.h"
#include "survey.h"
#include "v3.h"

struct search {
    const char *setting, *prefix;
    const char *dest; /* or NULL */
    json_t *rows;
};

static bool overlaps(const char *pattern, const char *setting)
{
    for (struct bytes a = bytes_str(pattern), b = bytes_str(setting); a.len > 0 && b.len > 0;) {
        const struct bytes wanted = bytes_cut(&a, '/'), name = bytes_cut(&b, '/');
        _cleanup_free_ char *x = xstrndup((const char *)wanted.data, wanted.len);
        _cleanup_free_ char *y = xstrndup((const char *)name.data, name.len);

        if (fnmatch(x, y, 0) != 0) {
            return false;
        }
    }
    return true;
}

static void add_use(struct search *x, struct source_place at, const char *pattern)
{
    _cleanup_free_ char *whole = xasprintf("%s%s", x->prefix, pattern);
    _cleanup_free_ char *dest =
        x->dest != NULL ? text_replace(x->dest, SITE_ANY_HOST, SITE_HOST_WORD) : NULL;
    json_auto_t *row = json_pack("{s:o, s:i}", "file", text_json(at.file), "line", (int)at.line);

    if (!overlaps(whole, x->setting)) {
        return;
    }
    field_set_text(row, "dest", dest);
    v3_for_each (other, x->rows) {
        if (json_equal(other, row)) {
            return;
        }
    }
    (void)json_array_append(x->rows, row);
}

static void on_read(void *data, const struct template_read *read)
{
    if (read->pattern != NULL && read->pattern[0] == '/') {
        add_use(data, read->at, read->pattern);
    }
}

static void search_service(struct search *x, const struct service *s)
{
    _cleanup_free_ char *conf = xasprintf("%s/conf.d/%s.conf", s->group, s->name);

    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        const struct source_place section = AT_LINE(conf, f->line);

        x->prefix = f->prefix;
        x->dest = f->tree != NULL ? f->tree_dest : f->dest;
        template_survey(f->template, &(struct template_survey){.data = x, .on_read = on_read});
        if (f->each != NULL) {
            add_use(x, section, f->each + strlen(f->prefix));
        }
        if (f->when != NULL) {
            add_use(x, section, f->when);
        }
        x->prefix = "";
        if (s->when != NULL && f == s->files) {
            add_use(x, section, s->when);
        }
    }
}

json_t *site_uses_of_value(const struct site *s, const char *setting)
{
    struct search x = {.setting = setting, .rows = json_array()};

    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        for (size_t i = 0; i < g->config->n; i++) {
            search_service(&x, g->config->services[i]);
        }
    }
    for (size_t i = 0; i < s->n_references; i++) {
        const struct tree_entry *value = tree_find(&s->values, bytes_str(s->references[i].key));
        _cleanup_str_list_ struct str_list paths = {0};

        x = (struct search){setting, "", NULL, x.rows};
        key_inference_add_paths(s->references[i].template, &paths);
        for (size_t k = 0; k < paths.n && value != NULL; k++) {
            add_use(&x, AT_LINE(value->source, value->line), paths.items[k]);
        }
    }
    return x.rows;
}

static json_t *describe_section(
    const struct service *s, const struct service_file *f, const char *path)
{
    const struct texts own = {(char **)f->hosts.with_copy.items, f->hosts.with_copy.n};

    return json_pack("{s:o, s:s, s:s, s:o, s:i, s:o, s:o}", "dest", text_json(path), "group",
        s->group, "service", s->name, "section_file",
        json_sprintf("%s/conf.d/%s.conf", s->group, s->name), "section_line", f->line, "source",
        text_json(f->kind <= FILE_COPY && !f->hosts.is_missing ? f->src : ""), "own_copies",
        texts_json(own));
}

json_t *site_uses_of_path(const struct site *s, const char *path)
{
    json_t *rows = json_array();

    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        for (size_t i = 0; i < g->config->n; i++) {
            const struct service *service = g->config->services[i];

            for (const struct service_file *f = service->files;
                f < service->files + service->n_files; f++) {
                if (site_dest_matches(f->dest, path)) {
                    (void)json_array_append_new(rows, describe_section(service, f, path));
                }
            }
        }
    }
    return rows;
}
