/* Many files need no reload, so its absence says nothing. Adoption therefore writes a comment, and
 * only a service with this comment is undecided. Agents of any release ignore the comment. */
#include "site_undecided.h"

#include "fleet_json.h"
#include "saved_text.h"
#include "service.h"
#include "services_config.h"
#include "v3.h"

/* 0 if the file lacks the comment. */
static int find_comment(const struct site *s, const char *path)
{
    const struct tree_entry *file = tree_find(&s->files, bytes_str(path));
    _cleanup_strbuf_ struct strbuf text = {0};
    struct bytes rest;

    if (file == NULL || saved_text_decode(file->value, path, &text, NULL) < 0) {
        return 0;
    }
    rest = strbuf_bytes(&text);
    for (int number = 1; rest.len > 0; number++) {
        const struct bytes line = bytes_cut(&rest, '\n');

        if (bytes_find(line, BYTES_LITERAL(SITE_UNDECIDED_LINE), 0) < line.len) {
            return number;
        }
    }
    return 0;
}

/* Returns the line of the comment in the service's file, or 0 if the user has decided. */
static int find_line(const struct site *s, const struct service *service, const char *path)
{
    return service_is_told(service) ? 0 : find_comment(s, path);
}

void site_note_undecided(const struct site *s, struct diagnostics *out)
{
    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        for (size_t i = 0; i < g->config->n; i++) {
            _cleanup_free_ char *path = service_site_path(g->config->services[i]);
            const int line = find_line(s, g->config->services[i], path);

            if (line > 0) {
                diagnostic_set_remedy_sentence(diagnostics_add(out, AT_LINE(path, line),
                                                   "nothing loads the files of this service"),
                    "Write its reload, or delete this line if it needs none");
            }
        }
    }
}

static bool is_changed(const struct site_group *g, const char *service, const struct site *last,
    const struct tree *writes)
{
    const struct site_group *before = site_find_group(last, g->name);

    if (before == NULL ||
        !json_equal(
            json_object_get(g->digests, service), json_object_get(before->digests, service))) {
        return true;
    }
    v3_for_each (scope, json_object_get(g->keys, service)) {
        for (size_t i = 0; i < writes->n; i++) {
            if (site_scope_covers(json_string_value(scope), writes->entries[i].key)) {
                return true;
            }
        }
    }
    return false;
}

json_t *site_find_undecided_changes(
    const struct site *s, const struct site *last, const struct tree *writes)
{
    json_t *all = json_object();

    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        for (size_t i = 0; i < g->config->n; i++) {
            const struct service *service = g->config->services[i];
            _cleanup_free_ char *path = service_site_path(service);
            const int line = find_line(s, service, path);
            _cleanup_free_ char *name = xasprintf("%s/%s", g->name, service->name);

            if (line > 0 && is_changed(g, service->name, last, writes)) {
                (void)json_object_set_new(all, name,
                    json_sprintf(
                        "nothing loads its files. Write its reload at %s:%d, or delete that "
                        "line if it needs none",
                        path, line));
            }
        }
    }
    return all;
}
