/* Reads a site and its secrets, and makes the keys that an apply would write. */
#include "offline_site.h"

#include <errno.h>

#include "shape.h"
#include "site_derived.h"
#include "survey.h"
#include "v3.h"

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
            roster_add(ret, group, (struct roster_host){SITE_ANY_MEMBER, OFFLINE_ADDRESS, ""});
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

static void take_input(struct offline *o, const struct site_input *input)
{
    o->unknown = json_object();
    o->has_secrets = input->secrets != NULL;
    o->has_roster = input->hosts != NULL;
}

static void copy_secrets(struct offline *o, const struct shaped *secrets)
{
    tree_add_all(&o->secrets.values, &secrets->values);
    tree_add_all(&o->secrets.shapes, &secrets->shapes);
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

static void add_placeholder(void *faults, const struct tree_entry *value, const char *secret)
{
    _cleanup_diagnostic_ struct diagnostic d = site_describe_placeholder(value, secret);

    (void)diagnostics_add_copy(faults, &d);
}

int offline_read(
    struct offline *o, const struct site_input *input, bool has_any_host, struct err *reterr)
{
    struct site *s = &o->site;
    int r = site_load(s, input->directory, input->cluster, reterr);

    take_input(o, input);
    if (r == 0) {
        r = site_check_sizes(s, reterr);
    }
    if (o->given_secrets != NULL) {
        copy_secrets(o, o->given_secrets);
    } else if (r == 0 && o->has_secrets) {
        r = site_secrets_read(&o->secrets, input->secrets, reterr);
    }
    if (r != 0) {
        return r;
    }
    r = site_check_secrets(s, &o->secrets, strbuf_bytes(&s->marks), reterr);
    if (r != 0) {
        return r;
    }
    r = site_check_blanks(&s->values, strbuf_bytes(&s->marks), reterr);
    if (r != 0) {
        return r;
    }
    r = site_check_marks(s, &o->secrets.values, (struct bytes){0}, reterr);
    if (r != 0) {
        return r;
    }
    site_lint(s);
    make_keys(o, input, has_any_host);
    if (o->has_secrets) {
        site_lint_secrets(s, &o->secrets.values, &s->warnings);
        site_find_hidden_secrets(s, add_placeholder, &s->faults);
    }
    return 0;
}

int offline_read_older(struct offline *o, const struct site_input *input,
    const struct offline *newer, struct err *reterr)
{
    const char *only = newer->site.clusters.n == 1 ? newer->site.clusters.items[0] : "";
    const int r = site_load_older(
        &o->site, input->directory, input->cluster != NULL ? input->cluster : only, reterr);

    take_input(o, input);
    if (r != 0) {
        return r;
    }
    if (o->has_secrets) {
        copy_secrets(o, &newer->secrets);
    }
    make_keys(o, input, true);
    return 0;
}

void offline_borrow(
    struct offline *o, const struct site *s, struct bytes marks, const struct tree *roster)
{
    *o = (struct offline){.site = *s,
        .is_borrowed = true,
        .has_roster = true,
        .is_read = true,
        .hides_time = o->hides_time,
        .unknown = json_object()};
    o->site.marks = (struct strbuf){0};
    strbuf_append_bytes(&o->site.marks, strbuf_bytes(&s->marks));
    strbuf_append_bytes(&o->site.marks, marks);
    for (size_t i = 0; i < s->secrets.values.n; i++) {
        tree_add(&o->keys,
            (struct tree_entry){
                .key = s->secrets.values.entries[i].key, .value = BYTES_LITERAL(SECRET_MASK)});
    }
    tree_add_all(&o->keys, &s->values);
    site_derive(s, roster, &o->keys);
    list_references_of_host(o);
}

void offline_deinit(struct offline *o)
{
    if (o->is_borrowed) {
        strbuf_deinit(&o->site.marks);
    } else {
        site_deinit(&o->site);
    }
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
            bundles[from.n_bundles++] = (struct config_bundle){g->name, g->texts, .n = g->n_texts};
        }
    }
    (void)services_config_load(&from, ret, NULL); /* only local files can fail as a whole */
}
