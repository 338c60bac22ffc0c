/* Reads the last version and the rights, and finds what the wanted site would change. */
#include <inttypes.h>

#include "apply.h"
#include "groups.h"
#include "secret_marks.h"
#include "site_diff.h"
#include "table.h"
#include "tree_pack.h"

void apply_say(struct apply *a, const char *format, ...)
{
    va_list ap;

    va_start(ap, format);
    strbuf_vprintf(&a->text, format, ap);
    va_end(ap);
    if (a->cli->format != OUTPUT_JSON) {
        text_print(strbuf_bytes(&a->text), true);
        (void)fflush(stdout);
    }
    strbuf_clear(&a->text);
}

bool apply_group_has_hosts(const struct apply *a, const char *group)
{
    const json_t *groups;
    const char *host;

    json_object_foreach(a->hosts, host, groups)
    {
        if (groups_index(groups, group) >= 0) {
            return true;
        }
    }
    return false;
}

json_t *apply_redefined(const struct apply *a, const struct site_group *g)
{
    const struct site_group *last = site_find_group(&a->last, g->name);
    json_t *ret = json_array(), *before = last != NULL ? last->digests : NULL, *digest;
    const char *service;

    json_object_foreach(g->digests, service, digest)
    {
        if (!json_equal(json_object_get(before, service), digest)) {
            json_array_append_new(ret, json_string(service));
        }
    }
    json_object_foreach(before, service, digest)
    {
        if (json_object_get(g->digests, service) == NULL) {
            json_array_append_new(ret, json_string(service));
        }
    }
    return ret;
}

/* The head comes first: its guard then covers all later reads. */
int apply_read_store(struct apply *a)
{
    struct rpc *rpc = a->cli->rpc;
    json_auto_t *auth = NULL;
    int r = rpc_call(rpc, V3_READ, "/auth/status", json_object(), &auth, &a->error);

    if (r == 0 && !v3_bool(auth, "enabled")) {
        return err_set(&a->error, V3_REFUSED,
            "services run commands as root, so a site needs a store with authentication: start it "
            "with --secure, or see decree auth enable");
    }
    r = r != 0 ? r : versions_read(rpc, &a->records, &a->error);
    a->head = json_array_get(a->records, 0);
    a->progress = progress_of(a->cli, apply_number(a));
    r = r != 0 ? r : versions_load(rpc, a->head, &a->last, &a->error);
    r = r != 0 ? r : groups_read_names(rpc, &a->groups, &a->error);
    r = r != 0 ? r : groups_read_hosts(rpc, &a->hosts, &a->error);
    r = r != 0 ? r : groups_read_current(rpc, &a->current, &a->error);
    r = r != 0 ? r : secret_marks_read(rpc, &a->marks, &a->error);
    return r != 0 ? r : arrival_prepare(&a->arrival, a->cli, a->args, &a->error);
}

static void add_marks(struct apply *a)
{
    for (struct bytes rest = strbuf_bytes(&a->site.marks); rest.len > 0;) {
        struct bytes mark = bytes_cut(&rest, '\n');

        if (!secret_is_marked(strbuf_bytes(&a->marks), mark)) {
            json_array_append_new(
                a->new_marks, json_stringn_nocheck((const char *)mark.data, mark.len));
            strbuf_printf(&a->marks, "\n%.*s\n", (int)mark.len, mark.data);
        }
    }
}

/* Their names may be misspelt, so this comes before the question. */
static void name_parts_without_hosts(struct apply *a)
{
    struct bytes previous = {0};

    for (const struct site_group *g = a->site.groups; g < a->site.groups + a->site.n_groups; g++) {
        if (!apply_group_has_hosts(a, g->name)) {
            apply_say(a, "The group %s has no host yet: decree token create --agent --group %s\n",
                g->name, g->name);
        }
    }
    if (a->site.first != NULL && !apply_group_has_hosts(a, a->site.first)) {
        apply_say(a, "The group %s has no host, so 'first' in " SITE_CONF_FILE " has no effect.\n",
            a->site.first);
    }
    for (size_t i = 0; i < a->site.values.n; i++) {
        struct bytes host = layered_key_parse(a->site.values.entries[i].key).host;

        if (host.len > 0 && !bytes_eq(host, previous) &&
            json_array_size(json_object_getn(a->hosts, (const char *)host.data, host.len)) == 0) {
            apply_say(a, "No group has a host %.*s yet, so its values are unused.\n", (int)host.len,
                host.data);
        }
        previous = host;
    }
}

int apply_compare(struct apply *a)
{
    _cleanup_strbuf_ struct strbuf given_up = {0};
    int r = apply_give_up_files(a, &given_up);
    json_auto_t *current = site_currents(&a->site);

    r = r != 0 ? r : groups_check_overlap(a->hosts, current, &a->error);
    if (r != 0 && json_array_size(apply_rows(a, "kept_services")) > 0) {
        err_prefix(&a->error, "a service that has moved stays in its old group without --prune");
    }
    add_marks(a);
    if (r == 0 && args_has(a->args, FLAG_SECRETS_FROM)) {
        r = site_secrets_read(
            &a->secrets, a->args->values[FLAG_SECRETS_FROM], strbuf_bytes(&a->marks), &a->error);
    }
    site_diff_files(&a->last, &a->site, true, apply_rows(a, "files"), &a->text);
    strbuf_append_bytes(&a->text, strbuf_bytes(&given_up));
    v3_for_each (name, apply_rows(a, "kept_services")) {
        strbuf_printf(&a->text,
            "keep     service %s, with its values: it has left the directory, and --prune removes "
            "it\n",
            json_string_value(name));
    }
    r = r != 0 ? r : apply_compare_values(a);
    r = r != 0 ? r : apply_compare_rights(a);
    if (r != 0) {
        return r;
    }
    apply_say(a, "%s", a->text.len > 0 ? "\n" : "");
    name_parts_without_hosts(a);
    tree_pack(&a->site.files, &a->packed);
    json_object_set_new(a->report, "changed",
        json_boolean(a->writes.n > 0 || a->needs_root || json_array_size(a->new_marks) > 0 ||
            !json_equal(current, a->current) ||
            strcmp(site_digest(strbuf_bytes(&a->packed)).text, v3_text(a->head, "digest")) != 0));
    return a->n_conflicts == 0
        ? apply_check_user(a)
        : err_set(&a->error, CMD_SAID_NO,
              "both the site and somebody else have changed the keys in conflict. Nothing is "
              "written: take the values of the store into the site, or add --overwrite");
}
