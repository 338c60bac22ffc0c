/* The command reads services with the agent's own code, so both find the same mistakes. Only the
 * plan finds those that depend on a host, such as an unknown owner. */
#include "site.h"

#include <errno.h>
#include <fnmatch.h>

#include "catalog.h"
#include "cert.h"
#include "groups.h"
#include "replace.h"
#include "services_config.h"
#include "survey.h"
#include "tree_pack.h"

static void packed_deinit(struct packed *p)
{
    strbuf_deinit(&p->whole);
    pieces_deinit(&p->pieces);
    strbuf_deinit(&p->list);
    *p = (struct packed){0};
}

static void pack(const struct site *s, struct tree_entry *files, size_t n, struct packed *ret)
{
    packed_deinit(ret);
    tree_pack(&(struct tree){.entries = files, .n = n}, &ret->whole);
    if (s->has_large_files) {
        pieces_cut(&ret->pieces, strbuf_bytes(&ret->whole));
        pieces_encode(&ret->pieces, &ret->list);
    }
}

static void forget_meaning(struct site *s)
{
    for (size_t i = 0; i < s->n_groups; i++) {
        free(s->groups[i].name);
        packed_deinit(&s->groups[i].bundle);
        json_decref(s->groups[i].current);
        json_decref(s->groups[i].keys);
        json_decref(s->groups[i].digests);
        json_decref(s->groups[i].sections);
        json_decref(s->groups[i].dests);
        json_decref(s->groups[i].holders);
        json_decref(s->groups[i].shaped);
        json_decref(s->groups[i].listed);
        free(s->groups[i].texts);
        services_config_deinit(s->groups[i].config);
        free(s->groups[i].config);
    }
    packed_deinit(&s->rest);
    free(s->first);
    str_list_deinit(&s->clusters);
    free(s->groups);
    tree_deinit(&s->values);
    tree_deinit(&s->shapes);
    shaped_deinit(&s->defaults);
    site_references_deinit(s);
    free(s->mark_lines);
    strbuf_deinit(&s->marks);
    strbuf_deinit(&s->unsigned_scopes);
    diagnostics_deinit(&s->faults);
    diagnostics_deinit(&s->warnings);
    diagnostics_deinit(&s->notes);
    diagnostics_deinit(&s->typos);
    *s = (struct site){.files = s->files,
        .without_keys = s->without_keys,
        .secrets = s->secrets,
        .signers = s->signers,
        .signers_memory = s->signers_memory,
        .strays = s->strays};
}

void site_deinit(struct site *s)
{
    forget_meaning(s);
    tree_deinit(&s->files);
    tree_deinit(&s->without_keys);
    shaped_deinit(&s->secrets);
    diagnostics_deinit(&s->strays);
    arena_deinit(&s->signers_memory);
}

bool site_is_list_file(const char *path)
{
    return strcmp(path, SITE_SEALED_FILE) == 0 ||
        bytes_starts_with(bytes_str(strchrnul(path, '/')), BYTES_LITERAL("/" SITE_LISTS));
}

bool site_is_own_file(const char *path)
{
    return fnmatch("*/" SITE_GIVEN_UP, path, FNM_PATHNAME) == 0 || site_is_list_file(path);
}

void site_drop_own_files(struct site *s)
{
    for (size_t i = 0; i < s->files.n; i++) {
        s->files.entries[i].is_deleted =
            site_is_own_file((const char *)s->files.entries[i].key.data);
    }
    (void)tree_sort(&s->files);
}

bool site_is_group_name(const char *name)
{
    return groups_check_name(name, NULL) == 0;
}

const struct site_group *site_find_group(const struct site *s, const char *name)
{
    for (size_t i = 0; i < s->n_groups; i++) {
        if (strcmp(s->groups[i].name, name) == 0) {
            return &s->groups[i];
        }
    }
    return NULL;
}

bool site_dest_matches(const char *dest, const char *path)
{
    static const char *const words[] = {SERVICE_SET_NAME, SITE_HOST_WORD, SITE_ANY_HOST};
    _cleanup_free_ char *pattern = xstrdup(dest);

    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        _cleanup_free_ char *before = pattern;

        pattern = text_replace(before, words[i], "*");
    }
    return strcmp(dest, path) == 0 || fnmatch(pattern, path, FNM_PATHNAME | FNM_NOESCAPE) == 0;
}

void site_group_list_announced(const struct site_group *g, struct str_list *names)
{
    for (size_t i = 0; i < g->config->n; i++) {
        const char *name = g->config->services[i]->announce.texts[ANNOUNCE_SERVICE];

        if (name != NULL) {
            str_list_put(names, name);
        }
    }
}

bool site_group_makes(const struct site_group *g, const char *path)
{
    const json_t *unused;
    const char *dest;

    json_object_foreach(g->dests, dest, unused)
    {
        if (site_dest_matches(dest, path)) {
            return true;
        }
    }
    return false;
}

struct str_list site_group_restarted_units(const struct site_group *g, const char *service)
{
    struct str_list units = {0};

    for (size_t i = 0; i < g->config->n; i++) {
        if (strcmp(g->config->services[i]->name, service) == 0) {
            unit_command_list(&g->config->services[i]->restart.units, UNIT_ANY_VERB, &units);
        }
    }
    return units;
}

struct bytes site_group_setup(const struct site_group *g, const char *service)
{
    for (size_t i = 0; g != NULL && g->config != NULL && i < g->config->n; i++) {
        if (strcmp(g->config->services[i]->name, service) == 0) {
            return service_setup(g->config->services[i]);
        }
    }
    return (struct bytes){0};
}

const char *site_group_dest_below(const struct site_group *g, const char *directory)
{
    const json_t *unused;
    const char *dest;

    json_object_foreach(g != NULL ? g->dests : NULL, dest, unused)
    {
        if (bytes_starts_with(bytes_str(dest), bytes_str(directory))) {
            return dest;
        }
    }
    return NULL;
}

bool site_has_setups(const struct site *s)
{
    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        for (size_t i = 0; g->config != NULL && i < g->config->n; i++) {
            if (service_setup(g->config->services[i]).len > 0) {
                return true;
            }
        }
    }
    return false;
}

bool site_group_can_restart(const struct site_group *g, const char *service)
{
    for (size_t i = 0; i < g->config->n; i++) {
        if (strcmp(g->config->services[i]->name, service) == 0) {
            return g->config->services[i]->restart.argv != NULL;
        }
    }
    return false;
}

bool site_group_verifies(const struct site_group *g)
{
    for (size_t i = 0; g->config != NULL && i < g->config->n; i++) {
        const struct service *s = g->config->services[i];

        if (s->verify.argv != NULL || s->announce.texts[ANNOUNCE_SERVICE] != NULL) {
            return true;
        }
    }
    return false;
}

bool site_reports_output(const struct site *site, struct texts groups, const char *service)
{
    for (size_t k = 0; k < groups.n; k++) {
        const struct site_group *g = site_find_group(site, groups.items[k]);

        for (size_t i = 0; g != NULL && g->config != NULL && i < g->config->n; i++) {
            if (strcmp(g->config->services[i]->name, service) == 0) {
                return g->config->services[i]->reports_output;
            }
        }
    }
    return false;
}

json_t *site_currents(const struct site *s)
{
    json_t *ret = json_object();

    for (size_t i = 0; i < s->n_groups; i++) {
        json_object_set(ret, s->groups[i].name, s->groups[i].current);
    }
    return ret;
}

struct digest_id site_digest(struct bytes packed)
{
    struct digest digest = cert_digest(packed);

    return digest_id(&digest);
}

bool site_is_copy(const char *path)
{
    _cleanup_free_ char *shared = site_shared_path(path);

    return shared != NULL ||
        fnmatch("*/" SITE_FILES_DIRECTORY "/*", path, FNM_PATHNAME | FNM_LEADING_DIR) == 0;
}

char *site_shared_path(const char *path)
{
    const char *group_end = strchr(path, '/');

    if (fnmatch("*/" SERVICE_HOSTS_DIRECTORY "/*/*", path, FNM_PATHNAME | FNM_LEADING_DIR) != 0) {
        return NULL;
    }
    return xasprintf("%.*s/" SITE_FILES_DIRECTORY "%s", (int)(group_end - path), path,
        strchr(group_end + strlen("/" SERVICE_HOSTS_DIRECTORY "/"), '/'));
}

void site_list_sources(const struct tree_entry *conf, json_t *ret)
{
    const char *path = (const char *)conf->key.data;
    _cleanup_free_ char *group = xstrndup(path, strcspn(path, "/"));
    _cleanup_free_ char *templates = xasprintf("%s/templates", group);
    const struct service_origin origin = {.template_dir = templates,
        .group = group,
        .host = &(struct host_facts){.name = SITE_ANY_HOST},
        .is_elsewhere = true,
        .may_lack_keys = true};
    struct service *s = NULL;

    (void)service_parse_ini("", path, conf->value, &origin, &s, NULL);
    for (size_t i = 0; s != NULL && i < s->n_files; i++) {
        if (s->files[i].kind == FILE_COPY) {
            json_array_append_new(ret, json_string_nocheck(s->files[i].src));
        }
    }
    (void)service_free(s);
}

/* ---- groups ---- */

static int append_for_any_host(json_t *list, const char *text)
{
    _cleanup_free_ char *as_written = text_replace(text, SITE_ANY_HOST, SITE_HOST_WORD);

    return json_array_append_new(list, json_string(as_written));
}

static void note_listed(void *group, const struct template_read *read)
{
    if (strcmp(read->function, "groupHosts") == 0 && read->pattern != NULL &&
        groups_check_name(read->pattern, NULL) == 0) {
        (void)json_object_set_new(((struct site_group *)group)->listed, read->pattern, json_true());
    }
}

static void note_holders(struct site_group *g, const struct service_file *f, const char *dest)
{
    json_t *hosts = json_object();

    for (size_t i = 0; i < f->hosts.with_copy.n; i++) {
        field_set_flag(hosts, f->hosts.with_copy.items[i], true);
    }
    (void)json_object_set_new(g->holders, dest, hosts);
}

/* A tree is a single section, whose dest ends with a slash. Returns nonzero unless it is UTF-8. */
static int add_file(
    struct site_group *g, const struct service *s, const struct service_file *f, json_t *dests)
{
    _cleanup_free_ char *name = xasprintf("%s/%s", s->name, f->tree != NULL ? f->tree : f->name);
    _cleanup_free_ char *top =
        xstrndup(f->dest, f->tree != NULL ? f->dirs.from + 1 : strlen(f->dest));
    _cleanup_free_ char *dest = text_replace(f->dest, SITE_ANY_HOST, SITE_HOST_WORD);
    const int attrs =
        f->kind > FILE_COPY && f->tree == NULL ? ATTR_ALL : (int)file_attrs_fields(&f->attrs);
    int rc = f->is_shadowed ? 0 : json_object_set_new(g->dests, dest, json_integer(attrs));

    if (f->tree != NULL && f->hosts.is_missing) {
        note_holders(g, f, dest);
    }
    template_survey(f->template, &(struct template_survey){.data = g, .on_read = note_listed});
    if (json_object_get(g->sections, name) == NULL && append_for_any_host(dests, top) == 0) {
        json_t *last = json_array_get(dests, json_array_size(dests) - 1);

        rc |= json_object_set_new(g->dests, json_string_value(last), json_integer(attrs));
        (void)json_object_set_new_nocheck(g->sections, name,
            json_pack("{s:O, s:i, s:b, s:b}", "dest", last, "attrs", attrs, "unit", f->unit != NULL,
                "when", s->when != NULL || f->when != NULL || f->hosts.is_off));
    }
    return rc;
}

static void add_service(struct site *s, struct site_group *g, const struct service *service)
{
    json_t *dests = json_array(), *keys = json_array();
    const bool reads_shapes = service_reads_shapes(service);
    int rc = 0;

    for (size_t i = 0; i < service->n_files; i++) {
        if (service->files[i].purpose == PURPOSE_SECTION) { /* a host removes the rest by itself */
            rc |= add_file(g, service, &service->files[i], dests);
        }
    }
    for (size_t i = 0; i < service->named.n; i++) {
        rc |= append_for_any_host(keys, service->named.scopes[i]);
    }
    for (size_t i = 0; reads_shapes && i < json_array_size(keys); i++) {
        (void)json_object_set_new(
            g->shaped, json_string_value(json_array_get(keys, i)), json_true());
    }
    if (service->announce.texts[ANNOUNCE_SERVICE] != NULL) {
        _cleanup_free_ char *prefix =
            catalog_service_prefix(service->announce.texts[ANNOUNCE_SERVICE]);

        json_array_append_new(
            keys, json_sprintf(CATALOG_ANNOUNCE "%s", prefix + strlen(CATALOG_SERVICES)));
    }
    rc |= json_object_set_new(json_object_get(g->current, "services"), service->name, dests);
    rc |= json_object_set_new(g->keys, service->name, keys);
    rc |= json_object_set_new(g->digests, service->name, json_integer(service->templates_digest));
    if (rc != 0) {
        _cleanup_free_ char *conf = service_site_path(service);

        (void)diagnostics_add(
            &s->faults, AT_FILE(conf), "its name, a key or a dest is not UTF-8; save it so");
    }
}

static int load_services(struct site *s, struct site_group *g, struct err *reterr)
{
    const struct config_bundle bundle = {g->name, g->texts, .n = g->n_texts};
    const struct config_sources from = {
        .host.name = SITE_ANY_HOST, .bundles = &bundle, .n_bundles = 1, .is_elsewhere = true};
    const struct services_config *c = g->config;

    if (services_config_load(&from, g->config, reterr) < 0) {
        return -EINVAL;
    }
    for (size_t i = 0; i < c->n; i++) {
        add_service(s, g, c->services[i]);
    }
    for (size_t i = 0; i < c->n_faults; i++) {
        (void)diagnostics_add_copy(&s->faults, &c->faults[i].parts);
    }
    diagnostics_add_all(&s->warnings, &c->warnings);
    return 0;
}

/* Returns the bytes of its templates and copies. */
static size_t collect_files(const struct site *s, struct site_group *g)
{
    _cleanup_free_ char *prefix = xasprintf("%s/", g->name);
    _cleanup_free_ struct tree_entry *entries = NULL;
    size_t bytes = 0, n = 0;

    for (size_t i = tree_seek(&s->files, bytes_str(prefix));
        i < s->files.n && bytes_starts_with(s->files.entries[i].key, bytes_str(prefix)); i++) {
        struct tree_entry e = s->files.entries[i];

        if (!site_is_values_file((const char *)e.key.data)) {
            e.key = bytes_skip(e.key, strlen(prefix));
            LIST_ADD(entries, n) = e;
            LIST_ADD(g->texts, g->n_texts) =
                (struct config_text){(const char *)e.key.data, e.value};
            bytes += bytes_starts_with(e.key, BYTES_LITERAL("conf.d/")) || e.key.data[0] == '.'
                ? 0
                : e.value.len;
        }
    }
    pack(s, entries, n, &g->bundle);
    return bytes;
}

static int check_group_size(
    const struct site *s, const char *name, size_t bytes, struct err *reterr)
{
    if (bytes > SITE_LARGE_GROUP_BYTES_MAX) {
        return err_set(reterr, -EINVAL,
            "%s/: the templates and files of a group have at most %d MiB, also with large_files; "
            "move "
            "some into a further group",
            name, SITE_LARGE_GROUP_BYTES_MAX >> 20);
    }
    if (bytes > SITE_GROUP_BYTES_MAX && !s->has_large_files) {
        return err_set(reterr, -EINVAL,
            "%s/: the templates and files of a group have at most %d MiB; for %d MiB, set "
            "large_files = yes in " SITE_CONF_FILE,
            name, SITE_GROUP_BYTES_MAX >> 20, SITE_LARGE_GROUP_BYTES_MAX >> 20);
    }
    return 0;
}

static int add_group(struct site *s, const char *name, struct err *reterr)
{
    struct site_group *g;

    if (groups_check_name(name, reterr) < 0) {
        err_prefix(reterr, "%s/", name);
        return -EINVAL;
    }
    if (s->n_groups == SITE_GROUPS_MAX) {
        return err_set(reterr, -EINVAL, "%s/: a site has at most %d groups; merge some", name,
            SITE_GROUPS_MAX);
    }
    LIST_ADD(s->groups, s->n_groups) = (struct site_group){.name = xstrdup(name),
        .config = xcalloc(1, sizeof(*g->config)),
        .keys = json_object(),
        .digests = json_object(),
        .sections = json_object(),
        .dests = json_object(),
        .holders = json_object(),
        .shaped = json_object(),
        .listed = json_object()};
    g = &s->groups[s->n_groups - 1];
    if (check_group_size(s, name, collect_files(s, g), reterr) < 0) {
        return -EINVAL;
    }
    g->current =
        json_pack("{s:s, s:{}}", "bundle", site_digest(packed_stored(&g->bundle)).text, "services");
    return load_services(s, g, reterr);
}

/* The group whose directory has the file, the caller's; or NULL. */
static char *group_of(const char *path)
{
    _cleanup_free_ char *top = xstrndup(path, strcspn(path, "/"));

    if (strcmp(top, path) == 0 || strcmp(top, SITE_HOSTS_DIRECTORY) == 0) {
        return NULL;
    }
    if (site_is_cluster_file(path) || site_is_cluster_signers(path)) {
        return NULL;
    }
    if (strcmp(top, SITE_VALUES_DIRECTORY) == 0 || strcmp(top, SITE_DEFAULTS_DIRECTORY) == 0) {
        return site_is_values_file(path) ? NULL : TAKE_PTR(top);
    }
    return TAKE_PTR(top);
}

static void pack_rest(struct site *s)
{
    _cleanup_free_ struct tree_entry *files = NULL;
    size_t n = 0;

    for (const struct tree_entry *e = s->files.entries; e < s->files.entries + s->files.n; e++) {
        _cleanup_free_ char *group = group_of((const char *)e->key.data);

        if (group == NULL || site_is_values_file((const char *)e->key.data)) {
            LIST_ADD(files, n) = *e;
        }
    }
    pack(s, files, n, &s->rest);
}

void site_repack(struct site *s)
{
    for (struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        free(TAKE_PTR(g->texts));
        g->n_texts = 0;
        (void)collect_files(s, g);
        field_set_text(g->current, "bundle", site_digest(packed_stored(&g->bundle)).text);
    }
    if (s->has_large_files) {
        pack_rest(s);
    }
}

int site_parse(struct site *s, struct err *reterr)
{
    const struct tree_entry *conf;
    int rc;

    forget_meaning(s);
    (void)tree_sort(&s->files);
    conf = tree_find(&s->files, BYTES_LITERAL(SITE_CONF_FILE));
    rc = conf != NULL ? site_conf_parse(s, conf->value, reterr) : 0;
    for (size_t i = 0; i < s->files.n && rc == 0; i++) {
        _cleanup_free_ char *group = group_of((const char *)s->files.entries[i].key.data);

        if (group != NULL && site_find_group(s, group) == NULL) {
            rc = add_group(s, group, reterr);
        }
    }
    if (rc == 0 && s->has_large_files) {
        pack_rest(s);
    }
    if (rc == 0) {
        rc = site_values_parse(s, reterr);
    }
    if (rc != 0) { /* the services have got no keys yet */
        diagnostics_deinit(&s->faults);
        diagnostics_deinit(&s->warnings);
        return rc;
    }
    site_references_parse(s);
    s->is_parsed = true;
    return 0;
}

static int check_copies(const struct service *s, struct err *reterr)
{
    size_t bytes = 0;

    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        bytes += f->kind == FILE_COPY ? f->copy->len + strlen(f->dest) : 0;
        if (bytes > SITE_COPIES_BYTES_MAX) {
            _cleanup_free_ char *conf = service_site_path(s);

            return err_at(reterr, -EINVAL, AT_LINE(conf, f->line),
                "the copies and trees of a service have at most %d MiB, and "
                "each dest counts; use link for further names of a file, or split the service",
                SITE_COPIES_BYTES_MAX >> 20);
        }
    }
    return 0;
}

int site_check_sizes(const struct site *s, struct err *reterr)
{
    size_t bytes = 0;

    for (size_t i = 0; i < s->files.n; i++) {
        bytes += s->files.entries[i].key.len + s->files.entries[i].value.len;
    }
    if (bytes > SITE_BYTES_MAX && !s->has_large_files) {
        return err_set(reterr, -EINVAL,
            "a site may have at most %d MiB; for %d MiB, set large_files = yes in " SITE_CONF_FILE,
            SITE_BYTES_MAX >> 20, SITE_LARGE_BYTES_MAX >> 20);
    }
    if (bytes > SITE_LARGE_BYTES_MAX && site_is_signed(s)) {
        return err_set(reterr, -EINVAL,
            "a site may have at most %d MiB, also with large_files; give its services narrower "
            "keys",
            SITE_LARGE_BYTES_MAX >> 20);
    }
    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        for (size_t i = 0; i < g->config->n; i++) {
            if (check_copies(g->config->services[i], reterr) < 0) {
                return -EINVAL;
            }
        }
    }
    return 0;
}

const char *site_first_order(const struct site *s)
{
    const char *first = NULL;

    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        for (size_t i = 0; i < g->config->n; i++) {
            const char *order = g->config->services[i]->order;

            if (order != NULL && (first == NULL || strcmp(order, first) < 0)) {
                first = order;
            }
        }
    }
    return first;
}
