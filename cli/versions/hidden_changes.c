/* A copy that changes together with the shared file has had its attention, so it is not named. */
#include "hidden_changes.h"

#include "escape.h"
#include "link_mark.h"
#include "services_config.h"
#include "v3.h"

struct naming {
    const struct site *before, *after;
    json_t *found; /* {SHARED PATH: {PLACE: the hosts}} */
};

static bool differs(const struct naming *n, const char *path)
{
    const struct tree_entry *before = tree_find(&n->before->files, bytes_str(path));
    const struct tree_entry *after = tree_find(&n->after->files, bytes_str(path));

    if (before == NULL || after == NULL) {
        return before != after;
    }
    return !bytes_eq(before->value, after->value);
}

static char *without_link_mark(const char *path)
{
    return xstrndup(path, strlen(path) - (path_has_link_mark(path) ? strlen(SITE_LINK_MARK) : 0));
}

static void note(struct naming *n, const char *shared, const char *place, struct texts hosts)
{
    _cleanup_free_ char *path = without_link_mark(shared);

    if (json_object_get(n->found, path) == NULL) {
        (void)json_object_set_new(n->found, path, json_object());
    }
    (void)json_object_set_new(json_object_get(n->found, path), place, texts_json(hosts));
}

static void find_copies(struct naming *n, const struct service *s, const struct service_file *f)
{
    _cleanup_free_ char *rest =
        without_link_mark(f->src + strlen(s->group) + strlen("/" SITE_FILES_DIRECTORY));

    for (size_t i = 0; i < f->hosts.with_copy.n; i++) {
        char *host = (char *)f->hosts.with_copy.items[i];
        _cleanup_free_ char *copy =
            xasprintf("%s/" SERVICE_HOSTS_DIRECTORY "/%s%s", s->group, host, rest);
        _cleanup_free_ char *link = xasprintf("%s" SITE_LINK_MARK, copy);

        if (!differs(n, copy) && !differs(n, link)) {
            note(n, f->src, copy, (struct texts){&host, 1});
        }
    }
}

static void find_sections(struct naming *n, const struct service *s, const struct service_file *f)
{
    for (const struct service_file *own = s->files; own < s->files + s->n_files; own++) {
        const struct str_list *hosts = &own->hosts.only_on;
        _cleanup_free_ char *place = NULL;

        if (hosts->n == 0 || strcmp(own->dest, f->dest) != 0 || strcmp(own->src, f->src) == 0) {
            continue;
        }
        place = xasprintf("%s/conf.d/%s.conf:%d", s->group, s->name, own->line);
        note(n, f->src, place, (struct texts){(char *const *)hosts->items, hosts->n});
    }
}

static void find_in_service(struct naming *n, const struct service *s)
{
    _cleanup_free_ char *conf = xasprintf("%s/conf.d/%s.conf", s->group, s->name);

    if (tree_find(&n->before->files, bytes_str(conf)) == NULL) {
        return;
    }
    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        if (!file_hosts_vary(&f->hosts) || f->hosts.is_missing || !differs(n, f->src)) {
            continue;
        }
        if (f->hosts.with_copy.n > 0) {
            find_copies(n, s, f);
        }
        if (f->hosts.is_replaced) {
            find_sections(n, s, f);
        }
    }
}

static void print(const char *path, json_t *places, struct strbuf *text)
{
    const json_t *hosts;
    const char *place;

    json_object_foreach(places, place, hosts)
    {
        _cleanup_free_ char *names = names_brief(hosts);
        _cleanup_free_ char *line = xasprintf("%s  on %s, by %s", path, names, place);

        strbuf_append_str(text, "hidden   ");
        text_escape(text, bytes_str(line));
        strbuf_append_char(text, '\n');
    }
}

void hidden_changes_name(
    const struct site *before, const struct site *after, json_t *rows, struct strbuf *text)
{
    json_auto_t *found = json_object();
    struct naming n = {before, after, found};
    const char *path;
    json_t *places;

    for (const struct site_group *g = after->groups; g < after->groups + after->n_groups; g++) {
        for (size_t i = 0; i < g->config->n; i++) {
            find_in_service(&n, g->config->services[i]);
        }
    }
    json_object_foreach(found, path, places)
    {
        print(path, places, text);
    }
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);

        places = json_object_get(found, v3_text(row, "path"));
        if (places != NULL) {
            (void)json_object_set(row, "hidden_by", places);
        }
    }
}
