/* The command reads services with the agent's own code, so both find the same mistakes. Only the
 * plan finds those that depend on a host, such as an unknown owner. */
#include "site.h"

#include <errno.h>
#include <fnmatch.h>

#include "catalog.h"
#include "cert.h"
#include "groups.h"
#include "ini_file.h"
#include "replace.h"
#include "secret_marks.h"
#include "service_record.h"
#include "services_config.h"
#include "tree_pack.h"

/* The loader needs a valid name. It becomes SITE_HOST_WORD again in the results. */
#define ANY_HOST "NAME-OF-THE-HOST"

static void forget_meaning(struct site *s)
{
    for (size_t i = 0; i < s->n_groups; i++) {
        free(s->groups[i].name);
        strbuf_deinit(&s->groups[i].bundle);
        json_decref(s->groups[i].current);
        json_decref(s->groups[i].keys);
        json_decref(s->groups[i].digests);
        json_decref(s->groups[i].sections);
    }
    free(s->first);
    free(s->groups);
    tree_deinit(&s->values);
    strbuf_deinit(&s->marks);
    strbuf_deinit(&s->faults);
    strbuf_deinit(&s->warnings);
    *s = (struct site){.files = s->files};
}

void site_deinit(struct site *s)
{
    forget_meaning(s);
    tree_deinit(&s->files);
}

bool site_is_own_file(const char *path)
{
    return fnmatch("*/" SITE_GIVEN_UP, path, FNM_PATHNAME) == 0;
}

void site_drop_own_files(struct site *s)
{
    for (size_t i = 0; i < s->files.n; i++) {
        s->files.entries[i].is_deleted =
            site_is_own_file((const char *)s->files.entries[i].key.data);
    }
    (void)tree_sort(&s->files);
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

/* ---- groups ---- */

static int append_for_any_host(json_t *list, const char *text)
{
    _cleanup_free_ char *as_written = text_replace(text, ANY_HOST, SITE_HOST_WORD);

    return json_array_append_new(list, json_string(as_written));
}

static void add_service(struct site *s, struct site_group *g, const struct service *service)
{
    json_t *dests = json_array(), *keys = json_array();
    int rc = 0;

    for (size_t i = 0; i < service->n_files; i++) {
        const struct service_file *f = &service->files[i];
        _cleanup_free_ char *name = xasprintf("%s/%s", service->name, f->name);

        rc |= append_for_any_host(dests, f->dest);
        (void)json_object_set_new_nocheck(g->sections, name,
            json_pack("{s:O, s:i}", "dest", json_array_get(dests, i), "attrs",
                (int)file_attrs_fields(&f->attrs)));
    }
    for (size_t i = 0; i < service->named.n; i++) {
        rc |= append_for_any_host(keys, service->named.scopes[i]);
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
        strbuf_printf(&s->faults,
            "%s/conf.d/%s.conf: its name, a key or a dest is not UTF-8; save it so\n", g->name,
            service->name);
    }
}

static int load_services(
    struct site *s, struct site_group *g, const struct tree *files, struct err *reterr)
{
    _cleanup_free_ struct config_text *texts = xcalloc(files->n + 1, sizeof(*texts));
    _cleanup_(services_config_deinit) struct services_config c = {0};
    const struct config_bundle bundle = {g->name, texts, files->n};
    const struct config_sources from = {
        .host.name = ANY_HOST, .bundles = &bundle, .n_bundles = 1, .is_elsewhere = true};

    for (size_t i = 0; i < files->n; i++) {
        texts[i] =
            (struct config_text){(const char *)files->entries[i].key.data, files->entries[i].value};
    }
    if (services_config_load(&from, &c, reterr) < 0) {
        return -EINVAL;
    }
    for (size_t i = 0; i < c.n; i++) {
        add_service(s, g, c.services[i]);
    }
    for (size_t i = 0; i < c.n_faults; i++) {
        strbuf_printf(&s->faults, "%s\n", c.faults[i].text);
    }
    for (size_t i = 0; i < c.n_warnings; i++) {
        strbuf_printf(&s->warnings, "%s\n", c.warnings[i]);
    }
    return 0;
}

static int add_group(struct site *s, const char *name, struct err *reterr)
{
    _cleanup_tree_ struct tree files = {0};
    struct site_group *g;

    if (groups_check_name(name, reterr) < 0) {
        err_prefix(reterr, "%s/", name);
        return -EINVAL;
    }
    if (s->n_groups == SITE_GROUPS_MAX) {
        return err_set(reterr, -EINVAL, "%s/: a site has at most %d groups; merge some", name,
            SITE_GROUPS_MAX);
    }
    for (size_t i = 0; i < s->files.n; i++) {
        struct tree_entry e = s->files.entries[i];

        if (bytes_is(bytes_cut(&e.key, '/'), name) && !bytes_is(e.key, SITE_VALUES_FILE)) {
            tree_add(&files, e);
        }
    }
    LIST_ADD(s->groups, s->n_groups) = (struct site_group){.name = xstrdup(name),
        .keys = json_object(),
        .digests = json_object(),
        .sections = json_object()};
    g = &s->groups[s->n_groups - 1];
    tree_pack(&files, &g->bundle);
    if (g->bundle.len > SITE_PART_BYTES_MAX) {
        return err_set(reterr, -EINVAL,
            "%s/: services and templates of a group have at most %d MiB; move some into a further "
            "group",
            name, SITE_PART_BYTES_MAX >> 20);
    }
    g->current =
        json_pack("{s:s, s:{}}", "bundle", site_digest(strbuf_bytes(&g->bundle)).text, "services");
    return load_services(s, g, &files, reterr);
}

/* ---- site.conf ---- */

static int add_mark(struct site *s, struct ini *ini, struct err *reterr)
{
    struct ini_value v;

    if (ini_value(ini, &v, reterr) < 0) {
        return -EINVAL;
    }
    if (!v.is_quoted && strpbrk(v.text, ", \t#;") != NULL) {
        return err_set(reterr, -EINVAL,
            SITE_CONF_FILE ":%d: write a line for each prefix, or quotes around this prefix",
            ini->line);
    }
    if (secret_marks_check(v.text, reterr) < 0) {
        err_prefix(reterr, SITE_CONF_FILE ":%d", ini->line);
        return -EINVAL;
    }
    strbuf_printf(&s->marks, "%s\n", v.text);
    return 0;
}

static int set_first(struct site *s, struct ini *ini, struct err *reterr)
{
    struct ini_value v;

    if (ini_value(ini, &v, reterr) < 0) {
        return -EINVAL;
    }
    if (s->first != NULL) {
        return err_set(reterr, -EINVAL,
            SITE_CONF_FILE
            ":%d: only one group can be first; order the others with 'order' in their services",
            ini->line);
    }
    s->first = xstrdup(v.text);
    if (groups_check_name(s->first, reterr) < 0) {
        err_prefix(reterr, SITE_CONF_FILE ":%d", ini->line);
        return -EINVAL;
    }
    return 0;
}

static int parse_conf(struct site *s, struct bytes text, struct err *reterr)
{
    _cleanup_ini_ struct ini ini = {0};
    int rc = ini_init(&ini, SITE_CONF_FILE, text, reterr);

    while (rc == 0 && (rc = ini_next(&ini, reterr)) > INI_END) {
        if (rc == INI_PAIR && ini_name_is(&ini, "secret")) {
            rc = add_mark(s, &ini, reterr);
        } else if (rc == INI_PAIR && ini_name_is(&ini, "first")) {
            rc = set_first(s, &ini, reterr);
        } else {
            rc = err_set(reterr, -EINVAL,
                SITE_CONF_FILE
                ":%d: this file has only lines such as: secret = /lb/certs/, or: first = staging",
                ini.line);
        }
    }
    return rc;
}

int site_parse(struct site *s, struct err *reterr)
{
    int rc = 0;

    forget_meaning(s);
    (void)tree_sort(&s->files);
    for (size_t i = 0; i < s->files.n && rc == 0; i++) {
        const char *path = (const char *)s->files.entries[i].key.data;
        _cleanup_free_ char *top = xstrndup(path, strcspn(path, "/"));

        if (strcmp(path, SITE_CONF_FILE) == 0) {
            rc = parse_conf(s, s->files.entries[i].value, reterr);
        } else if (strcmp(top, path) != 0 && strcmp(top, SITE_HOSTS_DIRECTORY) != 0 &&
            site_find_group(s, top) == NULL) {
            rc = add_group(s, top, reterr);
        }
    }
    return rc != 0 ? rc : site_values_parse(s, reterr);
}
