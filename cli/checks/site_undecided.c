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

/* "FILE:LINE", the caller's; or NULL if the user has decided. */
static char *find_place(const struct site *s, const struct service *service)
{
    _cleanup_free_ char *path = xasprintf("%s/conf.d/%s.conf", service->group, service->name);
    const int line = service_is_told(service) ? 0 : find_comment(s, path);

    return line > 0 ? xasprintf("%s:%d", path, line) : NULL;
}

void site_note_undecided(const struct site *s, struct strbuf *ret_lines)
{
    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        for (size_t i = 0; i < g->config->n; i++) {
            _cleanup_free_ char *place = find_place(s, g->config->services[i]);

            if (place != NULL) {
                strbuf_printf(ret_lines,
                    "%s: nothing loads the files of this service. Write its reload, or delete this "
                    "line if it needs none\n",
                    place);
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
            _cleanup_free_ char *place = find_place(s, service);
            _cleanup_free_ char *name = xasprintf("%s/%s", g->name, service->name);

            if (place != NULL && is_changed(g, service->name, last, writes)) {
                (void)json_object_set_new(all, name,
                    json_sprintf("nothing loads its files. Write its reload at %s, or delete that "
                                 "line if it needs none",
                        place));
            }
        }
    }
    return all;
}
