/* Finds what an older agent does not know in the part of a site that reaches its host.
 * It fails with a new function or option, and keeps its files. But release 0.2.0 would print a
 * value with !template as it is, and pass {{.dest}} to a reload with its braces. */
#include "cron.h"
#include "service_job.h"
#include "services_config.h"
#include "shape.h"
#include "site.h"
#include "survey.h"
#include "v3.h"

static void note(struct site_news *news, bool is_misread, char *text_consume)
{
    if (news->text != NULL && (news->is_misread || !is_misread)) {
        free(text_consume);
        return;
    }
    free(news->text);
    *news = (struct site_news){text_consume, "0.3.0", is_misread};
}

static void note_fact(void *news, const struct template_read *read)
{
    if (strcmp(read->function, "hostFact") != 0 || read->pattern == NULL) {
        return;
    }
    if (strcmp(read->pattern, "fqdn") == 0 || strcmp(read->pattern, "addresses") == 0) {
        note(news, false,
            xasprintf("the fact %s (%s:%u)", read->pattern, read->at.file, read->at.line));
    }
}

static void note_file(struct site_news *news, const struct service *s, const struct service_file *f)
{
    static const char *const functions[] = {
        "defined", "fallback", "has", "sort", "kindOf", "versionAtLeast"};

    if (f->reloads_each) {
        note(news, true,
            xasprintf(
                SERVICE_DEST " in reload (%s/conf.d/%s.conf:%d)", s->group, s->name, f->line));
    }
    if (f->kind != FILE_TEMPLATE) {
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(functions); i++) {
        if (template_calls(f->template, functions[i])) {
            note(news, false, xasprintf("the function %s (%s)", functions[i], f->src));
        }
    }
    template_survey(f->template, &(struct template_survey){.data = news, .on_read = note_fact});
}

static void note_services(struct site_news *news, const struct site_group *g)
{
    for (size_t i = 0; i < g->config->n; i++) {
        const struct service *s = g->config->services[i];

        for (size_t k = 0; k < s->n_files; k++) {
            note_file(news, s, &s->files[k]);
        }
    }
}

static bool is_in_layers(struct bytes key, const char *host, struct texts groups)
{
    const struct layered_key k = layered_key_parse(key);

    for (size_t i = 0; i < groups.n; i++) {
        if (bytes_is(k.group, groups.items[i])) {
            return true;
        }
    }
    return k.group.len == 0 && (k.host.len == 0 || bytes_is(k.host, host));
}

static void note_references(struct site_news *news, const struct site *s,
    const struct site_group *g, const char *host, struct texts groups)
{
    for (size_t i = 0; i < s->n_references && !news->is_misread; i++) {
        const struct bytes key = bytes_str(s->references[i].key);
        const struct tree_entry *shape = tree_find(&s->shapes, key);

        if (shape_of(shape).kind == SHAPE_TEMPLATE && is_in_layers(key, host, groups) &&
            site_group_reader(g, key) != NULL) {
            note(news, true, xasprintf("!template (%s:%u)", shape->source, shape->line));
        }
    }
}

static const char *function_of_0_4(const struct template *t)
{
    if (template_calls(t, "sha1sum")) {
        return "the function sha1sum";
    }
    return template_calls(t, "md5sum") ? "the function md5sum" : NULL;
}

/* Returns the name of a feature of release 0.4.0 which has no option of its own, or NULL. */
static const char *feature_of_0_4(const struct service *s, const struct service_file *f)
{
    if (f->tree != NULL && f->kind == FILE_LINK) {
        return "a link in a tree";
    }
    if (f->is_shadowed) {
        return "a section for a file of a tree";
    }
    if (f->filter.field != NULL) {
        return "when with a field";
    }
    for (const struct service_file *other = s->files; f->each != NULL && other < f; other++) {
        if (strcmp(other->dest, f->dest) == 0) {
            return "two sets with the same dest";
        }
    }
    if (f->kind == FILE_TEMPLATE && f->dialect != TEMPLATE_CONSUL) {
        return function_of_0_4(f->template);
    }
    return NULL;
}

static void note_0_4(struct site_news *news, const struct service *s)
{
    for (const struct service_file *f = s->files; f < s->files + s->n_files && news->text == NULL;
         f++) {
        const char *feature = feature_of_0_4(s, f);

        if (feature != NULL) {
            news->text =
                xasprintf("%s (%s/conf.d/%s.conf:%d)", feature, s->group, s->name, f->line);
            news->release = "0.4.0";
        }
    }
}

static void note_references_of_0_4(struct site_news *news, const struct site *s,
    const struct site_group *g, const char *host, struct texts groups)
{
    for (size_t i = 0; i < s->n_references && news->text == NULL; i++) {
        const struct site_reference *value = &s->references[i];
        const char *function = function_of_0_4(value->template);
        const struct bytes key = bytes_str(value->key);

        if (function != NULL && is_in_layers(key, host, groups) &&
            site_group_reader(g, key) != NULL) {
            news->text = xasprintf("%s (%s)", function, value->key);
            news->release = "0.4.0";
        }
    }
}

static void note_options(struct site_news *news, const struct service *s, const char *release)
{
    const struct service_feature *f = &s->newest;

    if (news->text == NULL && f->release != NULL && strverscmp(release, f->release) < 0) {
        news->text = xasprintf("%s (%s/conf.d/%s.conf:%d)", f->name, s->group, s->name, f->line);
        news->release = f->release;
    }
}

static bool is_schedule_key(const struct site_group *g, struct bytes setting)
{
    for (size_t i = 0; i < g->config->n; i++) {
        const struct service *s = g->config->services[i];

        for (size_t k = 0; k < s->n_files; k++) {
            if (s->files[k].job != NULL && bytes_is(setting, s->files[k].job->on)) {
                return true;
            }
        }
    }
    return false;
}

static void note_cron_values(struct site_news *news, const struct site *s,
    const struct site_group *g, const char *host, struct texts groups)
{
    for (size_t i = 0; i < s->values.n && news->text == NULL; i++) {
        const struct tree_entry *e = &s->values.entries[i];

        if (cron_is_schedule(e->value) && is_in_layers(e->key, host, groups) &&
            is_schedule_key(g, layered_key_parse(e->key).setting)) {
            news->text = xasprintf("a schedule of cron (%s:%u)", e->source, e->line);
            news->release = "0.5.0";
        }
    }
}

struct site_news site_find_news(
    const struct site *s, const char *host, const char *release, struct texts groups)
{
    struct site_news news =
        groups.n > 0 ? site_signers_find_news(s, release) : (struct site_news){0};

    for (size_t k = 0; k < groups.n; k++) {
        const struct site_group *g = site_find_group(s, groups.items[k]);

        for (size_t i = 0; g != NULL && i < g->config->n; i++) {
            note_options(&news, g->config->services[i], release);
        }
        if (g != NULL && strverscmp(release, "0.5.0") < 0) {
            note_cron_values(&news, s, g, host, groups);
        }
        if (g == NULL || strverscmp(release, "0.4.0") >= 0) {
            continue;
        }
        for (size_t i = 0; i < g->config->n; i++) {
            note_0_4(&news, g->config->services[i]);
        }
        note_references_of_0_4(&news, s, g, host, groups);
        if (strverscmp(release, "0.3.0") < 0) {
            note_services(&news, g);
            note_references(&news, s, g, host, groups);
        }
    }
    return news;
}
