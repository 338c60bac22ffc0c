/* A mirror gets the keys that an apply would write. For the rest, a render takes the emptiest
 * answer that lets it go on: no instances, no live keys, a mask for a secret. */
#include "offline.h"

#include <errno.h>

#include "scope.h"
#include "service_inputs.h"
#include "shape.h"
#include "site_derived.h"
#include "survey.h"
#include "v3.h"

/* Of RFC 5737. */
#define ANY_ADDRESS "192.0.2.1"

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

/* ---- reading ---- */

static void read_roster(const json_t *all, struct tree *ret)
{
    v3_for_each (host, json_object_get(all, "hosts")) {
        v3_for_each (group, json_object_get(host, "groups")) {
            roster_add(ret, json_is_string(group) ? json_string_value(group) : "",
                (struct roster_host){
                    v3_text(host, "host"), v3_text(host, "address"), v3_text(host, "labels")});
        }
    }
}

static void make_up_roster(const struct site *s, struct tree *ret)
{
    const json_t *unused;
    const char *group;

    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        json_object_foreach(g->listed, group, unused)
        {
            roster_add(ret, group, (struct roster_host){"HOST", ANY_ADDRESS, ""});
        }
    }
}

static bool has_given_keys(const struct tree *t, struct bytes start)
{
    for (size_t i = tree_seek(t, start); i < t->n && bytes_starts_with(t->entries[i].key, start);
         i++) {
        if (!site_is_default(&t->entries[i]) || t->entries[i].key.len > start.len) {
            return true;
        }
    }
    return false;
}

/* A mark without a final slash mostly names a single secret, which may be a field of a map. */
static void add_masks(struct offline *o)
{
    for (struct bytes rest = strbuf_bytes(&o->site.marks); rest.len > 0;) {
        const struct bytes mark = bytes_cut(&rest, '\n');
        const struct shape shape = shapes_find(&o->site.shapes, mark);

        if (mark.data[mark.len - 1] == '/' || shape_is_list(shape) || shape_is_map(shape)) {
            continue;
        }
        if (!has_given_keys(&o->site.values, mark)) {
            tree_add(&o->secrets.values,
                (struct tree_entry){.key = mark, .value = BYTES_LITERAL(SECRET_MASK)});
        }
    }
    (void)tree_sort(&o->secrets.values);
}

static void list_references_of_host(struct offline *o)
{
    for (size_t i = 0; i < o->site.n_references; i++) {
        if (template_calls(o->site.references[i].template, "*[hH]ost*")) {
            LIST_ADD(o->of_host, o->n_of_host) = &o->site.references[i];
        }
    }
}

static int read_site(struct offline *o, const struct site_input *input, struct err *reterr)
{
    int r = site_read_directory(&o->site, input->directory, reterr);

    o->unknown = json_object();
    o->has_secrets = input->secrets != NULL;
    o->has_roster = input->hosts != NULL;
    return r != 0 ? r : site_parse(&o->site, reterr);
}

static void make_keys(struct offline *o, const struct site_input *input, bool has_any_host)
{
    _cleanup_tree_ struct tree roster = {0};
    struct site *s = &o->site;

    read_roster(input->hosts, &roster);
    if (!o->has_roster && has_any_host) {
        make_up_roster(s, &roster);
    }
    (void)tree_sort(&roster);
    if (!o->has_secrets) {
        add_masks(o);
    }
    site_set_secrets(s, &o->secrets);
    tree_add_all(&o->keys, &o->secrets.values);
    tree_add_all(&o->keys, &s->values);
    site_derive(s, &roster, &o->keys);
    list_references_of_host(o);
    o->is_read = true;
}

int offline_read(
    struct offline *o, const struct site_input *input, bool has_any_host, struct err *reterr)
{
    struct site *s = &o->site;
    int r = read_site(o, input, reterr);

    r = r != 0 ? r : site_check_sizes(s, reterr);
    if (r == 0 && o->has_secrets) {
        r = site_secrets_read(&o->secrets, input->secrets, reterr);
    }
    r = r != 0 ? r : site_check_secrets(s, &o->secrets, strbuf_bytes(&s->marks), reterr);
    r = r != 0 ? r : site_check_blanks(&s->values, strbuf_bytes(&s->marks), reterr);
    r = r != 0 ? r : site_check_marks(s, &o->secrets.values, (struct bytes){0}, reterr);
    if (r != 0) {
        return r;
    }
    site_lint(s);
    make_keys(o, input, has_any_host);
    if (o->has_secrets) {
        site_lint_secrets(s, &s->warnings);
    }
    return 0;
}

int offline_read_older(struct offline *o, const struct site_input *input,
    const struct offline *newer, struct err *reterr)
{
    const int r = read_site(o, input, reterr);

    if (r != 0) {
        return r;
    }
    if (o->has_secrets) {
        tree_add_all(&o->secrets.values, &newer->secrets.values);
        tree_add_all(&o->secrets.shapes, &newer->secrets.shapes);
    }
    make_keys(o, input, true);
    return 0;
}

void offline_deinit(struct offline *o)
{
    site_deinit(&o->site);
    shaped_deinit(&o->secrets);
    tree_deinit(&o->keys);
    free((void *)o->of_host);
    json_decref(o->unknown);
}

void offline_load(const struct offline *o, const struct host_facts *host, const char *only,
    struct services_config *ret)
{
    _cleanup_free_ struct config_bundle *bundles = xcalloc(host->n_groups + 1, sizeof(*bundles));
    struct config_sources from = {
        .host = *host, .bundles = bundles, .is_elsewhere = true, .only = only};

    for (size_t i = 0; i < host->n_groups; i++) {
        const struct site_group *g = site_find_group(&o->site, host->groups[i]);

        if (g != NULL) {
            bundles[from.n_bundles++] = (struct config_bundle){g->name, g->texts, g->n_texts};
        }
    }
    (void)services_config_load(&from, ret, NULL); /* only local files can fail as a whole */
}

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
    host.address = host.address[0] != '\0' ? host.address : ANY_ADDRESS;
    s->host = host_facts_copy(&host);
}

/* Returns whether a template may fail for want of a real answer. */
static bool note_unknowns(struct offline *o, const struct service *s)
{
    const bool has_live_keys = s->live.n > (s->parts.catalog.n > 0 ? 1U : 0U);
    bool ret = has_live_keys;

    for (size_t i = 0; i < ARRAY_SIZE(unknowns); i++) {
        if (calls(o, s, unknowns[i].function)) {
            offline_note(o, s, unknowns[i].text);
            ret = ret || unknowns[i].is_empty;
        }
    }
    if (has_live_keys) {
        offline_note(o, s, "live keys; only those of the site count");
    }
    if (s->host->address[0] == '\0' && calls(o, s, "hostAddress")) {
        offline_note(
            o, s, "the address; " ANY_ADDRESS " stands in, unless site render has --address");
    }
    if (s->host->labels[0] == '\0' && calls(o, s, "hostLabel*")) {
        offline_note(o, s, "the labels; give them to site render with --labels");
    }
    if (!o->has_roster && calls(o, s, "groupHosts")) {
        offline_note(o, s, "the hosts of groups; give them with --hosts");
    }
    return ret;
}

/* ---- rendering ---- */

static struct mirror *mirror_for(const struct offline *o, const struct service *s)
{
    _cleanup_inputs_ struct inputs *all = inputs_new(NULL);

    for (size_t k = 0; k < s->parts.values.n; k++) {
        const struct bytes scope = bytes_str(s->parts.values.scopes[k]);

        for (size_t i = tree_seek(&o->keys, scope);
             i < o->keys.n && bytes_starts_with(o->keys.entries[i].key, scope); i++) {
            if (scope_covers(scope, o->keys.entries[i].key)) {
                inputs_add(all,
                    (struct input){.key = o->keys.entries[i].key,
                        .value = o->keys.entries[i].value,
                        .mod_revision = 1});
            }
        }
    }
    inputs_sort(all);
    return service_mirror(s, all);
}

int offline_render(struct offline *o, struct service *s, struct rendered *ret, bool *ret_is_guess,
    struct err *reterr)
{
    _cleanup_(readset_deinit) struct readset reads = {.marks = strbuf_bytes(&o->site.marks)};
    struct mirror *m = mirror_for(o, s);
    const bool lacks_secrets = may_read_secrets(o, s),
               lacks_labels = s->host->labels[0] == '\0' && calls(o, s, "hostLabel");
    const bool may_lack = note_unknowns(o, s);
    const struct render_source source = {.m = m, .hides_time = o->hides_time};
    int rc;

    s->is_previewed = true;
    s->min_instances.count = 0;
    for (size_t i = 0; i < s->n_minimums; i++) {
        s->minimums[i].n_keys = 0;
    }
    complete_host(o, s, false);
    rc = service_render(s, source, &reads, ret, reterr);
    if (rc < 0 && lacks_labels) {
        complete_host(o, s, true);
        rc = service_render(s, source, &reads, ret, reterr);
    }
    if (lacks_secrets) {
        offline_note(o, s, "secrets; " SECRET_MASK " stands in, unless you add --secrets");
    }
    *ret_is_guess = rc < 0
        ? rc != -ENOKEY && (may_lack || lacks_secrets || lacks_labels || ret->n_stand_ins > 0)
        : lacks_secrets;
    (void)mirror_free(m);
    return rc;
}

void offline_fill_mask(const struct offline *o, const struct service *s, struct mask *mask)
{
    struct mirror *m = mirror_for(o, s);

    mask_add_service(mask, s, m, NULL);
    (void)mirror_free(m);
}
