/* Reads the last version and the rights, and finds what the wanted site would change. */
#include <inttypes.h>

#include "apply.h"
#include "checkout.h"
#include "fleet_pages.h"
#include "groups.h"
#include "secret_marks.h"
#include "site_derived.h"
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

void apply_warn(struct apply *a, struct bytes lines)
{
    while (lines.len > 0) {
        _cleanup_free_ char *line = text_escaped(bytes_cut(&lines, '\n'));

        (void)fflush(stdout);
        text_printf(stderr, "warning: %s\n", line);
        json_array_append_new(apply_rows(a, "warnings"), json_string(line));
    }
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

/* A silent host stays in the list: its record outlives its agent. */
static int derive(struct apply *a)
{
    _cleanup_tree_ struct tree roster = {0};
    _cleanup_fleet_ struct fleet fleet = {0};
    const json_t *value;
    bool is_listed = false;
    const char *name;
    int r;

    for (const struct site_group *g = a->site.groups; g < a->site.groups + a->site.n_groups; g++) {
        json_object_foreach(g->listed, name, value)
        {
            is_listed = true;
            if (!apply_group_has_hosts(a, name)) {
                strbuf_printf(&a->text,
                    "The group %s has no host, so groupHosts lists none for %s.\n", name, g->name);
            }
        }
    }
    r = is_listed ? fleet_read(a->cli, NULL, &fleet, &a->error) : 0;
    json_object_foreach(is_listed ? a->hosts : NULL, name, value)
    {
        const struct host_record *record = fleet_find(&fleet, name);

        v3_for_each (group, value) {
            roster_add(&roster, json_string_value(group),
                (struct roster_host){name, record != NULL ? record->head.address : "",
                    record != NULL ? record->head.labels : ""});
        }
    }
    (void)tree_sort(&roster);
    site_derive(&a->site, &roster, &a->derived);
    return r;
}

/* Before the first value is printed. */
static int read_secrets(struct apply *a)
{
    const size_t n_known = a->marks.len;
    int r = 0;

    add_marks(a);
    if (args_has(a->args, FLAG_SECRETS_FROM)) {
        r = site_secrets_read(
            &a->secrets, a->args->values[FLAG_SECRETS_FROM], strbuf_bytes(&a->marks), &a->error);
    }
    if (r != 0 || a->target != NULL) {
        return r;
    }
    r = site_check_marks(&a->site, &a->secrets, bytes_make(a->marks.data, n_known), &a->error);
    r = r != 0 ? r : site_check_blanks(&a->secrets, strbuf_bytes(&a->marks), &a->error);
    return r != 0 ? r : site_check_blanks(&a->site.values, strbuf_bytes(&a->marks), &a->error);
}

static int check_checkout(struct apply *a)
{
    _cleanup_free_ char *text = NULL;

    if (a->target != NULL || !checkout_is_older(a->args->words[0], a->checkout, a->head)) {
        return 0;
    }
    text = xasprintf(
        "%s: its commit %.12s is older than %.12s, from which %s has applied version %" PRId64
        ", so this apply would undo newer work. Run git pull first",
        a->args->words[0], v3_text(a->checkout, "commit"), v3_text(a->head, "commit"),
        v3_text(a->head, "author"), v3_int(a->head, "version"));
    if ((a->site.refuses_stale || a->last.refuses_stale) && !args_has(a->args, FLAG_OVERWRITE)) {
        return err_set(&a->error, CMD_SAID_NO, "%s, or add --overwrite. Nothing is written", text);
    }
    apply_warn(a, bytes_str(text));
    return 0;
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
    r = r != 0 ? r : read_secrets(a);
    r = r != 0 ? r : derive(a);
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
        json_boolean(a->writes.n > 0 || a->rights.needs_root || json_array_size(a->new_marks) > 0 ||
            !json_equal(current, a->current) ||
            strcmp(site_digest(strbuf_bytes(&a->packed)).text, v3_text(a->head, "digest")) != 0));
    r = v3_bool(a->report, "changed") ? check_checkout(a) : 0;
    if (r != 0) {
        return r;
    }
    return a->n_conflicts == 0
        ? apply_check_user(a)
        : err_set(&a->error, CMD_SAID_NO,
              "both the site and somebody else have changed the keys in conflict. Nothing is "
              "written: take the values of the store into the site, or add --overwrite");
}
