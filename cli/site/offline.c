/* A mirror gets the keys that an apply would write. For the rest, a render takes the emptiest
 * answer that lets it go on: no instances, no live keys, a mask for a secret. */
#include "offline.h"

#include <errno.h>

#include "scope.h"
#include "service_inputs.h"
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

/* A mark without a final slash mostly names a single secret, which may be a field of a map. */
static void add_masks(struct offline *o)
{
    for (struct bytes rest = strbuf_bytes(&o->site.marks); rest.len > 0;) {
        const struct bytes mark = bytes_cut(&rest, '\n');
        const size_t i = tree_seek(&o->site.values, mark);

        if (mark.data[mark.len - 1] != '/' &&
            (i == o->site.values.n || !bytes_starts_with(o->site.values.entries[i].key, mark))) {
            tree_add(
                &o->keys, (struct tree_entry){.key = mark, .value = BYTES_LITERAL(SECRET_MASK)});
        }
    }
}

int offline_read(
    struct offline *o, const struct site_input *input, bool has_any_host, struct err *reterr)
{
    _cleanup_tree_ struct tree roster = {0};
    struct site *s = &o->site;
    int r = site_read_directory(s, input->directory, reterr);

    o->unknown = json_object();
    o->has_secrets = input->secrets != NULL;
    o->has_roster = input->hosts != NULL;
    r = r != 0 ? r : site_parse(s, reterr);
    r = r != 0 ? r : site_check_sizes(s, reterr);
    if (r == 0 && o->has_secrets) {
        r = site_secrets_read(&o->keys, input->secrets, strbuf_bytes(&s->marks), reterr);
    }
    r = r != 0 ? r : site_check_blanks(&o->keys, strbuf_bytes(&s->marks), reterr);
    r = r != 0 ? r : site_check_blanks(&s->values, strbuf_bytes(&s->marks), reterr);
    r = r != 0 ? r : site_check_marks(s, &o->keys, (struct bytes){0}, reterr);
    if (r != 0) {
        return r;
    }
    site_lint(s);
    read_roster(input->hosts, &roster);
    if (!o->has_secrets) {
        add_masks(o);
    }
    if (!o->has_roster && has_any_host) {
        make_up_roster(s, &roster);
    }
    for (size_t i = 0; i < s->values.n; i++) {
        tree_add(&o->keys, s->values.entries[i]);
    }
    (void)tree_sort(&roster);
    site_derive(s, &roster, &o->keys);
    o->is_read = true;
    return 0;
}

void offline_deinit(struct offline *o)
{
    site_deinit(&o->site);
    tree_deinit(&o->keys);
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
    if (!json_equal(json_array_get(services, json_array_size(services) - 1), name)) {
        (void)json_array_append(services, name);
    }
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

static void add_label(void *labels, const struct template_read *read)
{
    if (strcmp(read->function, "hostLabel") == 0 && read->pattern != NULL) {
        strbuf_printf(labels, "%s=LABEL,", read->pattern);
    }
}

/* Gives the host an address, and with is_needy the labels of the templates. */
static void complete_host(struct service *s, bool is_needy)
{
    _cleanup_strbuf_ struct strbuf labels = {0};
    _cleanup_free_ struct host_facts *given = s->host;
    struct host_facts host = *given;

    for (size_t i = 0; i < s->n_files && is_needy; i++) {
        template_survey(
            s->files[i].template, &(struct template_survey){.data = &labels, .on_read = add_label});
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
        if (service_calls(s, unknowns[i].function)) {
            offline_note(o, s, unknowns[i].text);
            ret = ret || unknowns[i].is_empty;
        }
    }
    if (has_live_keys) {
        offline_note(o, s, "live keys; only those of the site count");
    }
    if (s->host->address[0] == '\0' && service_calls(s, "hostAddress")) {
        offline_note(
            o, s, "the address; " ANY_ADDRESS " stands in, unless site render has --address");
    }
    if (s->host->labels[0] == '\0' && service_calls(s, "hostLabel*")) {
        offline_note(o, s, "the labels; give them to site render with --labels");
    }
    if (!o->has_roster && service_calls(s, "groupHosts")) {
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
               lacks_labels = s->host->labels[0] == '\0' && service_calls(s, "hostLabel");
    const bool may_lack = note_unknowns(o, s);
    int rc;

    s->is_previewed = true;
    s->min_instances.count = 0;
    for (size_t i = 0; i < s->n_minimums; i++) {
        s->minimums[i].n_keys = 0;
    }
    complete_host(s, false);
    rc = service_render(s, (struct render_source){.m = m}, &reads, ret, reterr);
    if (rc < 0 && lacks_labels) {
        complete_host(s, true);
        rc = service_render(s, (struct render_source){.m = m}, &reads, ret, reterr);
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
