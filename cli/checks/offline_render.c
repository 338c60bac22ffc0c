/* A mirror gets the keys of the site. For the rest, a render takes the emptiest answer to go on
 * with: no instances, no live keys, a mask for a secret.
 *
 * A failure may come from such an answer. So each section of a failed service is rendered alone,
 * and its failure is certain unless this section has read something unknown. */
#include <errno.h>

#include "offline_site.h"
#include "scope.h"
#include "service_inputs.h"
#include "site_derived.h"
#include "survey.h"

enum { CATALOG_UNKNOWNS = 2 }; /* the first rows */

static const struct {
    const char *function; /* a pattern of fnmatch */
    const char *text;
    bool is_empty; /* a template may fail for want of the real answer */
} unknowns[] = {
    {"service*", "the catalog; it counts as empty", true},
    {"node*", "the catalog; it counts as empty", true},
    {"lookup*", "names in DNS; they count as unknown", true},
    {"*[eE]nv*", "the agent's environment; it counts as empty", true},
    {"file*", "the files of the host; they count as absent", true},
    {"hostFact", "the facts of the host; those of this machine stand in", false},
    {"stamp", "the stamp; zeros stand in", false},
};

/* ---- unknowns ---- */

void offline_note(struct offline *o, const struct service *s, const char *text)
{
    json_auto_t *name = json_sprintf("%s/%s", s->group, s->name);
    json_t *services;

    if (json_object_get(o->unknown, text) == NULL) {
        (void)json_object_set_new(o->unknown, text, json_array());
    }
    services = json_object_get(o->unknown, text);
    for (size_t i = json_array_size(services); i > 0; i--) {
        if (json_equal(json_array_get(services, i - 1), name)) {
            return;
        }
    }
    (void)json_array_append(services, name);
}

static bool may_read_secrets(const struct offline *o, const struct service *s)
{
    for (struct bytes rest = strbuf_bytes(&o->site.marks); rest.len > 0 && !o->has_secrets;) {
        const struct bytes mark = bytes_cut(&rest, '\n');

        for (size_t i = 0; i < s->parts.fixed.n; i++) {
            const struct bytes scope = bytes_str(s->parts.fixed.scopes[i]);

            if (scope_covers(scope, mark) || bytes_starts_with(scope, mark)) {
                return true;
            }
        }
    }
    return false;
}

static bool may_read(const struct service *s, const struct site_reference *reference)
{
    return scopes_cover(s->parts.values.scopes, s->parts.values.n, bytes_str(reference->key));
}

/* As service_calls, also for the values of the service. */
static bool calls(const struct offline *o, const struct service *s, const char *function)
{
    for (size_t i = 0; i < o->n_of_host; i++) {
        if (may_read(s, o->of_host[i]) && template_calls(o->of_host[i]->template, function)) {
            return true;
        }
    }
    return service_calls(s, function);
}

static void add_label(void *labels, const struct template_read *read)
{
    if (strcmp(read->function, "hostLabel") == 0 && read->pattern != NULL) {
        strbuf_printf(labels, "%s=LABEL,", read->pattern);
    }
}

/* Gives the host an address, and with is_needy the labels of the templates. */
static void complete_host(const struct offline *o, struct service *s, bool is_needy)
{
    _cleanup_strbuf_ struct strbuf labels = {0};
    _cleanup_free_ struct host_facts *given = s->host;
    struct host_facts host = *given;

    for (size_t i = 0; i < s->n_files && is_needy; i++) {
        template_survey(
            s->files[i].template, &(struct template_survey){.data = &labels, .on_read = add_label});
    }
    for (size_t i = 0; i < o->n_of_host && is_needy; i++) {
        template_survey(o->of_host[i]->template,
            &(struct template_survey){.data = &labels, .on_read = add_label});
    }
    strbuf_append_str(&labels, host.labels);
    host.labels = strbuf_cstr(&labels);
    host.address = host.address[0] != '\0' ? host.address : OFFLINE_ADDRESS;
    s->host = host_facts_copy(&host);
}

static void note_unknowns(struct offline *o, const struct service *s)
{
    const bool has_live_keys = s->live.n > (s->parts.catalog.n > 0 ? 1U : 0U);

    for (size_t i = 0; i < ARRAY_SIZE(unknowns); i++) {
        const bool is_known = o->has_store && i < CATALOG_UNKNOWNS;
        const bool is_made_up = o->has_made_up_catalog && i < CATALOG_UNKNOWNS;

        if (!is_known && calls(o, s, unknowns[i].function)) {
            offline_note(o, s,
                is_made_up ? "the catalog; the site's announce lines stand in" : unknowns[i].text);
        }
    }
    if (has_live_keys && !o->has_store) {
        offline_note(o, s, "live keys; only those of the site count");
    }
    if (s->host->address[0] == '\0' && calls(o, s, "hostAddress")) {
        offline_note(
            o, s, "the address; " OFFLINE_ADDRESS " stands in, unless decree render has --address");
    }
    if (s->host->labels[0] == '\0' && calls(o, s, "hostLabel*")) {
        offline_note(o, s, "the labels; give them to decree render with --labels");
    }
    if (!o->has_roster && calls(o, s, "groupHosts")) {
        offline_note(o, s, "the hosts of groups; give them with --hosts");
    }
    if (may_read_secrets(o, s)) {
        offline_note(o, s,
            o->has_store ? "secrets, which you may not read; " SECRET_MASK " stands in"
                         : "secrets; " SECRET_MASK " stands in, unless you add --secrets");
    }
}

/* ---- rendering ---- */

static void add_inputs(
    const struct tree *keys, const struct service_scopes *list, struct inputs *all)
{
    for (size_t k = 0; k < list->n; k++) {
        const struct bytes scope = bytes_str(list->scopes[k]);
        const struct tree_span span = scope_span(scope, keys);

        for (const struct tree_entry *e = span.first; e < span.end; e++) {
            if (scope_covers(scope, e->key)) {
                inputs_add(
                    all, (struct input){.key = e->key, .value = e->value, .mod_revision = 1});
            }
        }
    }
}

/* A service follows whole layers, but its templates see only their own part of each. */
static struct mirror *mirror_for(const struct offline *o, const struct service *s)
{
    _cleanup_inputs_ struct inputs *all = inputs_new(NULL);

    add_inputs(&o->keys, &s->parts.values, all);
    add_inputs(&o->keys, &s->parts.catalog, all);
    inputs_sort(all);
    return service_mirror(s, all);
}

/* The renders of a service. */
struct renders {
    const struct offline *o;
    const struct service *s;
    struct render_source source;
    bool lacks_labels;
    bool lacks_secret, lacks_other; /* of the last render */
};

static bool has_mark_below(struct bytes marks, struct bytes prefix)
{
    while (marks.len > 0) {
        if (bytes_starts_with(bytes_cut(&marks, '\n'), prefix)) {
            return true;
        }
    }
    return false;
}

static void on_read(void *data, struct bytes key, bool is_prefix)
{
    struct renders *a = data;
    const struct bytes marks = strbuf_bytes(&a->o->site.marks);

    if (site_is_derived(key)) {
        return;
    }
    if (secret_is_marked(marks, key) || (is_prefix && has_mark_below(marks, key))) {
        a->lacks_secret = !a->o->has_secrets;
    }
    for (size_t i = 0; i < a->s->live.n; i++) {
        const struct bytes scope = bytes_str(a->s->live.scopes[i]);

        if (scope_covers(scope, key) || (is_prefix && bytes_starts_with(scope, key))) {
            a->lacks_other = true;
        }
    }
}

static bool calls_unknown(const struct renders *a, const struct service *s)
{
    for (size_t i = 0; i < ARRAY_SIZE(unknowns); i++) {
        if (unknowns[i].is_empty && calls(a->o, s, unknowns[i].function)) {
            return true;
        }
    }
    return a->lacks_labels && calls(a->o, s, "hostLabel");
}

/* only: a section of the service, or NULL for all. */
static int render(
    struct renders *a, struct service_file *only, struct rendered *ret, struct err *reterr)
{
    _cleanup_(readset_deinit) struct readset reads = {
        .marks = strbuf_bytes(&a->o->site.marks), .on_read = on_read, .data = a};
    struct service part = *a->s;
    int rc;

    if (only != NULL) {
        part.files = only;
        part.n_files = 1;
    }
    a->lacks_secret = a->lacks_other = false;
    rc = service_render(&part, a->source, &reads, ret, reterr);
    if (rc < 0 && (ret->n_stand_ins > 0 || calls_unknown(a, &part))) {
        a->lacks_other = true;
    }
    return rc;
}

static bool is_excused(const struct renders *a, int rc)
{
    return rc != -ENOKEY && (a->lacks_secret || a->lacks_other);
}

static bool reads_values(const struct service_file *f)
{
    return f->kind == FILE_TEMPLATE || f->when != NULL || f->each != NULL;
}

/* Returns whether a section fails without an excuse, and then replaces the error. */
static bool find_certain_failure(struct renders *a, struct rendered *all, struct err *reterr)
{
    for (struct service_file *f = a->s->files; f < a->s->files + a->s->n_files; f++) {
        _cleanup_(rendered_deinit) struct rendered r = {0};
        _cleanup_err_ struct err e = {0};
        const int rc = render(a, f, &r, &e);

        if (rc < 0 && !is_excused(a, rc)) {
            (void)err_copy(reterr, &e);
            all->lacks_own_key = r.lacks_own_key;
            return true;
        }
    }
    return false;
}

/* Keeps the warnings of the sections without unknown secrets. Returns whether such a section has
 * left out a member. */
static bool keep_certain_warnings(struct renders *a, struct rendered *all)
{
    bool has_left_out = false;

    diagnostics_deinit(&all->warnings);
    for (struct service_file *f = a->s->files; f < a->s->files + a->s->n_files; f++) {
        _cleanup_(rendered_deinit) struct rendered r = {0};

        if (!reads_values(f) || render(a, f, &r, NULL) != 0 || a->lacks_secret) {
            continue;
        }
        for (size_t i = 0; i < r.warnings.n; i++) {
            rendered_warn(all, &r.warnings.all[i]);
        }
        has_left_out = has_left_out || r.n_left_out > 0;
    }
    return has_left_out;
}

/* A template may build the name of a key from a secret. */
static void mask_messages(const struct renders *a, struct rendered *r, struct err *error)
{
    _cleanup_mask_ struct mask mask = {
        .marks = strbuf_bytes(&a->o->site.marks), .ignores_minimums = true};

    mask_add_service(&mask, a->s, a->source.m, NULL);
    if (error->code != 0) {
        struct diagnostic masked = diagnostic_copy(error->parts);

        mask_diagnostic(&mask, &masked);
        (void)err_take(error, error->code, masked);
    }
    mask_diagnostic(&mask, &r->why_left_out);
    for (size_t i = 0; i < r->warnings.n; i++) {
        mask_diagnostic(&mask, &r->warnings.all[i]);
    }
}

int offline_render(struct offline *o, struct service *s, struct rendered *ret, bool *ret_is_guess,
    struct err *reterr)
{
    struct mirror *m = mirror_for(o, s);
    struct renders a = {.o = o,
        .s = s,
        .source = {.m = m,
            .hides_time = o->hides_time,
            .wants_origins = o->wants_origins,
            .is_previewed = true,
            .ignores_minimums = true},
        .lacks_labels = s->host->labels[0] == '\0' && calls(o, s, "hostLabel")};
    int rc;

    note_unknowns(o, s);
    complete_host(o, s, false);
    rc = render(&a, NULL, ret, reterr);
    if (rc < 0 && a.lacks_labels) {
        complete_host(o, s, true);
        rc = render(&a, NULL, ret, reterr);
    }
    *ret_is_guess = false;
    if (rc < 0) {
        *ret_is_guess = is_excused(&a, rc) && !find_certain_failure(&a, ret, reterr);
        mask_messages(&a, ret, reterr);
    } else if (ret->warnings.n > 0 || ret->n_left_out > 0) {
        *ret_is_guess = a.lacks_secret && !keep_certain_warnings(&a, ret);
        mask_messages(&a, ret, reterr);
    }
    (void)mirror_free(m);
    return rc;
}

void offline_fill_mask(const struct offline *o, const struct service *s, struct mask *mask)
{
    struct mirror *m = mirror_for(o, s);

    mask->ignores_minimums = true;
    mask_add_service(mask, s, m, NULL);
    (void)mirror_free(m);
}
