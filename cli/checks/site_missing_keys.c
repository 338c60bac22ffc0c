/* A render knows only that a key is missing. The site knows the names beside it, and their files.
 */
#include "services_config.h"
#include "site.h"
#include "site_message.h"
#include "suggest.h"
#include "survey.h"

struct search {
    struct source_place at;
    const char *missing, *prefix;
    char *key; /* owned; NULL until it is found */
};

static void on_read(void *data, const struct template_read *read)
{
    struct search *x = data;
    const bool is_there = read->at.line == x->at.line && strcmp(read->at.file, x->at.file) == 0;

    if (x->key != NULL || !is_there || !read->is_required || read->pattern == NULL) {
        return;
    }
    if (x->missing != NULL && strcmp(read->pattern, x->missing) == 0) {
        x->key = xasprintf("%s%s", x->prefix, read->pattern);
    }
}

static void search_service(struct search *x, const struct service *s)
{
    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        x->prefix = f->prefix;
        template_survey(f->template, &(struct template_survey){.data = x, .on_read = on_read});
    }
}

static size_t count_equal_bytes(const char *a, const char *b)
{
    size_t n = 0;

    while (a[n] != '\0' && a[n] == b[n]) {
        n++;
    }
    return n;
}

/* Only the first name that differs counts: all keys of a map begin alike. */
static bool is_closer(const char *key, const char *setting, size_t *distance)
{
    const char *slash = memrchr(key, '/', count_equal_bytes(key, setting));
    const size_t start = slash != NULL ? (size_t)(slash - key) + 1 : 0;
    _cleanup_free_ char *typed = xstrndup(key + start, strcspn(key + start, "/"));
    _cleanup_free_ char *name = xstrndup(setting + start, strcspn(setting + start, "/"));
    struct suggestion near = {0};

    if (strcmp(key + start + strlen(typed), setting + start + strlen(name)) != 0) {
        return false;
    }
    suggestion_offer(&near, typed, name);
    if (near.best == NULL || near.distance >= MIN(*distance, strlen(typed))) {
        return false;
    }
    *distance = near.distance;
    return true;
}

static const struct tree_entry *find_nearest(const struct site *s, const char *key)
{
    const struct tree *const trees[] = {&s->values, &s->shapes};
    const struct tree_entry *nearest = NULL;
    size_t distance = SIZE_MAX;

    for (size_t t = 0; t < ARRAY_SIZE(trees); t++) {
        for (size_t i = 0; i < trees[t]->n; i++) {
            const struct tree_entry *e = &trees[t]->entries[i];

            if (is_closer(key, (const char *)layered_key_parse(e->key).setting.data, &distance)) {
                nearest = e;
            }
        }
    }
    return nearest;
}

char *site_advise_on_missing_key(const struct site *s, const struct diagnostic *d)
{
    struct search x = {.at = d->at, .missing = d->subject};
    _cleanup_free_ char *key = NULL;
    const struct tree_entry *nearest;
    const char *setting;

    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        for (size_t i = 0; i < g->config->n; i++) {
            search_service(&x, g->config->services[i]);
        }
    }
    key = x.key;
    if (key == NULL) {
        return NULL;
    }
    if (secret_is_marked(strbuf_bytes(&s->marks), bytes_str(key))) {
        return xstrdup("it is a secret, so give it with --secrets");
    }
    nearest = find_nearest(s, key);
    if (nearest == NULL) {
        return xstrdup("add it to " SITE_VALUES_FILE ", or write a default behind the key");
    }
    setting = (const char *)layered_key_parse(nearest->key).setting.data;
    if (strcmp(setting, key) == 0) {
        return xasprintf("%s:%u has it only for some hosts. Add it to " SITE_VALUES_FILE
                         ", or write a default behind the key",
            nearest->source, nearest->line);
    }
    return xasprintf("did you mean %s, as in %s:%u?", setting, nearest->source, nearest->line);
}
