/* The command renders the file itself, with the agent's code and the keys of the store. So this
 * works for an offline host. The notes say where the host's real file may
 * differ. */
#include "host_view.h"

#include <errno.h>

#include "fleet_facts.h"
#include "gotext.h"
#include "host_files.h"
#include "line_quote.h"
#include "rpc_batch.h"
#include "scope.h"
#include "site_derived.h"

static void borrow_site(struct offline *o, const struct live_site *live)
{
    _cleanup_tree_ struct tree roster = {0};

    roster_add_fleet(&roster, &live->fleet);
    offline_borrow(o, &live->site, strbuf_bytes(&live->marks), &roster);
}

static json_t *describe(struct host_file v)
{
    const enum file_kind kind = v.f->file->kind;
    const char *source = kind == FILE_ABSENT ? "(absent)"
        : kind == FILE_LINK                  ? "(a link)"
                                             : v.f->file->src;

    return json_pack("{s:o, s:s, s:s, s:o}", "dest", text_json(v.f->dest), "service", v.s->name,
        "group", v.s->group, "source", text_json(source));
}

json_t *host_view_files(const struct live_site *live, const struct host_record *host)
{
    const struct host_facts facts = roster_facts_of(host);
    _cleanup_(offline_deinit) struct offline o = {0};
    _cleanup_(host_files_deinit) struct host_files files = {0};
    json_t *rows = json_array();

    borrow_site(&o, live);
    host_files_init(&files, &o, &facts);
    for (size_t i = 0; i < files.dests.n; i++) {
        const struct host_file v = host_files_find(&files, files.dests.entries[i].key);

        if (v.f->file->purpose == PURPOSE_SECTION) {
            (void)json_array_append_new(rows, describe(v));
        }
    }
    return rows;
}

/* ---- the keys of the store ---- */

static void ask_for_scope(struct rpc_batch *batch, const char *scope)
{
    _cleanup_free_ char *below = scope_below(scope);
    _cleanup_strbuf_ struct strbuf end = {0};

    scope_end(bytes_str(below), &end);
    (void)rpc_batch_add(batch, "/kv/range", v3_keys(bytes_str(scope), (struct bytes){0}));
    (void)rpc_batch_add(batch, "/kv/range", v3_keys(bytes_str(below), strbuf_bytes(&end)));
}

/* The hosts of a signed site ignore a put. Keys that the user may not read stay as the site has
 * them. */
static int read_keys(struct offline *o, struct rpc *rpc, const struct host_facts *host,
    bool is_signed, struct err *reterr)
{
    _cleanup_(services_config_deinit) struct services_config c = {0};
    _cleanup_rpc_batch_ struct rpc_batch batch = {0};
    _cleanup_str_list_ struct str_list scopes = {0};
    _cleanup_tree_ struct tree stored = {0};
    int r;

    offline_load(o, host, NULL, &c);
    for (size_t i = 0; i < c.n; i++) {
        for (size_t k = 0; k < c.services[i]->n_scopes; k++) {
            str_list_put(&scopes, c.services[i]->scopes[k]);
        }
    }
    for (size_t i = 0; i < scopes.n; i++) {
        ask_for_scope(&batch, scopes.items[i]);
    }
    r = rpc_batch_run(&batch, rpc, reterr);
    o->has_store = o->has_secrets = true;
    for (size_t i = 0; i < batch.n; i++) {
        values_take_pairs(&stored, json_object_get(batch.items[i].reply, "kvs"));
        o->has_secrets = o->has_secrets && batch.items[i].reply != NULL;
    }
    for (size_t i = 0; i < stored.n; i++) {
        const struct bytes key = stored.entries[i].key;

        stored.entries[i].is_deleted = is_signed && site_signs_key(&o->site, key) &&
            !site_is_derived(key) && tree_find(&o->site.secrets.values, key) == NULL;
    }
    (void)tree_sort(&stored);
    tree_add_all(&o->keys, &stored);
    return r;
}

/* ---- a file ---- */

static json_t *list_notes(
    const struct offline *o, const struct host_record *host, const struct service *s)
{
    const struct service_line *line = host_record_service(host, s->name);
    _cleanup_free_ char *name = xasprintf("%s/%s", s->group, s->name);
    json_t *notes = json_array();
    const json_t *services;
    const char *text;

    if (!host->is_alive) {
        (void)json_array_append_new(
            notes, json_sprintf("%s is offline, so its file may be older", host->head.name));
    } else if (line != NULL && line->state != SERVICE_OK) {
        (void)json_array_append_new(notes,
            json_sprintf("%s is %s on %s, so its file may differ; see decree plan --diff %s",
                s->name, line->state_name, host->head.name, host->head.name));
    }
    json_object_foreach(o->unknown, text, services)
    {
        v3_for_each (service, services) {
            if (strcmp(json_string_value(service), name) == 0) {
                (void)json_array_append_new(notes, json_sprintf("only the host knows %s", text));
            }
        }
    }
    return notes;
}

static json_t *masked_json(const struct host_files *files, struct bytes text)
{
    _cleanup_mask_ struct mask mask = {.marks = strbuf_bytes(&files->site->site.marks)};
    _cleanup_strbuf_ struct strbuf masked = {0};

    host_files_fill_mask(files, &mask);
    mask_apply(&mask, text, &masked);
    return text_json(strbuf_cstr(&masked));
}

static json_t *contents_of(const struct host_files *files, const struct rendered_file *f)
{
    const struct bytes text = strbuf_bytes(&f->contents);

    if (secret_has_private_key(text)) {
        return json_string("(the file has a private key)\n");
    }
    if (bytes_count_byte(text, '\0') > 0) {
        return json_sprintf("(%zu bytes that are not text)\n", text.len);
    }
    return masked_json(files, text);
}

static int add_line(const struct host_files *files, struct host_file v, size_t number, json_t *view,
    struct err *reterr)
{
    _cleanup_str_list_ struct str_list keys = line_quote_keys(v.f, number);
    _cleanup_strbuf_ struct strbuf quote = {0};
    json_t *names = json_array();

    (void)json_object_set_new(view, "keys", names);
    line_quote_append(v.s, v.f, number, &quote);
    if (quote.len == 0) {
        return err_set(reterr, -EINVAL,
            "%s has only %zu lines in the live version; for a version that has failed, see decree "
            "why",
            v.f->dest, bytes_count_byte(strbuf_bytes(&v.f->contents), '\n'));
    }
    for (size_t i = 0; i < keys.n; i++) {
        (void)json_array_append_new(names, masked_json(files, bytes_str(keys.items[i])));
    }
    field_set_count(view, "line", (int64_t)number);
    (void)json_object_set_new(view, "quote", masked_json(files, strbuf_bytes(&quote)));
    if (number <= v.f->origins.n) {
        field_set_text(view, "template", v.f->origins.lines[number - 1].file);
        field_set_count(view, "template_line", v.f->origins.lines[number - 1].line);
    }
    return 0;
}

/* After a failed render, only the sections tell whether a service has the file. */
static int explain_absence(const struct host_files *files, const char *path, struct err *reterr)
{
    for (size_t i = 0; i < files->config.n; i++) {
        const struct service *s = files->config.services[i];
        const struct tree_entry *failure = tree_find(&files->failed, bytes_str(s->name));

        for (size_t k = 0; k < s->n_files && failure != NULL; k++) {
            if (site_dest_matches(s->files[k].dest, path)) {
                _cleanup_free_ char *why = diagnostic_text(&files->errors.all[failure->revision]);

                return err_set(reterr, -EINVAL, "%s renders only on the host: %s", s->name, why);
            }
        }
    }
    return 0;
}

int host_view_read(const struct live_site *live, struct rpc *rpc, struct host_place at,
    json_t **ret, struct err *reterr)
{
    const struct host_facts facts = roster_facts_of(at.host);
    _cleanup_(offline_deinit) struct offline o = {0};
    _cleanup_(host_files_deinit) struct host_files files = {0};
    struct host_file v;
    int r;

    borrow_site(&o, live);
    o.wants_origins = at.line != 0;
    r = read_keys(&o, rpc, &facts, live->versions.all->statement[0] != '\0', reterr);
    if (r != 0) {
        return r;
    }
    host_files_init(&files, &o, &facts);
    v = host_files_find(&files, bytes_str(at.path));
    if (v.f == NULL) {
        return explain_absence(&files, at.path, reterr);
    }
    *ret = describe(v);
    field_set_text(*ret, "host", facts.name);
    (void)json_object_set_new(*ret, "notes", list_notes(&o, at.host, v.s));
    if (at.line != 0) {
        return add_line(&files, v, at.line, *ret, reterr);
    }
    return json_object_set_new(*ret, "contents", contents_of(&files, v.f));
}
