/* group, group show, group delete. The store says which hosts and services a group shall have. The
 * records of the hosts say what they run. */
#include "cmd_group.h"

#include "fleet_keys.h"
#include "fleet_pages.h"
#include "grant.h"
#include "groups.h"
#include "hint.h"
#include "join_commands.h"
#include "overview.h"
#include "site_keys.h"
#include "store_kind.h"
#include "table.h"

enum { LIST_WIDTH_MAX = 60 /* group show has all names */ };

struct view {
    struct grant calls;
    json_t *names, *hosts, *current; /* owned; as in groups.h */
};

/* Fails unless the group exists; NULL asks for no group. */
static struct view view_read(struct cli *cli, const char *group)
{
    struct view v = {.calls.rpc = cli->rpc};
    struct err *e = &v.calls.err;
    int r = groups_read_names(cli->rpc, &v.names, e);

    if (r == 0) {
        r = groups_read_hosts(cli->rpc, &v.hosts, e);
    }
    if (r == 0) {
        r = groups_read_current(cli->rpc, &v.current, e);
    }
    if (r == 0 && group != NULL && groups_index(v.names, group) < 0) {
        r = err_set(e, CMD_SAID_NO, "there is no group %s; see decree group", group);
    }
    v.calls.outcome = r;
    return v;
}

static void view_deinit(struct view *v)
{
    grant_deinit(&v->calls);
    json_decref(v->names);
    json_decref(v->hosts);
    json_decref(v->current);
}

/* {"group", "hosts": [NAME], "services": [NAME]}, the caller's. */
static json_t *summary_of(const struct view *v, const char *group)
{
    json_t *hosts = json_array(), *services = json_array(), *value;
    json_t *defined = json_object_get(json_object_get(v->current, group), "services");
    const char *name;

    json_object_foreach(v->hosts, name, value)
    {
        if (groups_index(value, group) >= 0) {
            (void)json_array_append_new(hosts, json_string(name));
        }
    }
    json_object_foreach(defined, name, value)
    {
        (void)json_array_append_new(services, json_string(name));
    }
    return json_pack("{s:s, s:o, s:o}", "group", group, "hosts", hosts, "services", services);
}

static void add_names(struct table *table, const json_t *names, size_t width_max)
{
    _cleanup_free_ char *text = cmd_join(names, ", ");

    table_add(table, bytes_str(text[0] != '\0' ? text : "-"), width_max);
}

static int run_list(struct cli *cli, const struct args *args _unused_)
{
    _cleanup_(view_deinit) struct view v = view_read(cli, NULL);
    _cleanup_table_ struct table *table = table_new("GROUP|SIZE|SERVICES|HOSTS");
    json_auto_t *all = json_pack("{s:[]}", "groups");

    if (v.calls.outcome != 0) {
        return cmd_fail(v.calls.outcome, &v.calls.err);
    }
    v3_for_each (name, v.names) {
        json_t *group = summary_of(&v, json_string_value(name));

        table_addf(table, "%s", json_string_value(name));
        table_addf(table, "%zu", json_array_size(json_object_get(group, "hosts")));
        add_names(table, json_object_get(group, "services"), LIST_WIDTH_MAX);
        add_names(table, json_object_get(group, "hosts"), LIST_WIDTH_MAX);
        (void)json_array_append_new(json_object_get(all, "groups"), group);
    }
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(all);
    } else if (json_array_size(v.names) > 0) {
        table_print(table, stdout);
    } else {
        hint_printf(
            stderr, "There are no groups. Begin with: decree token create --agent --group web\n");
    }
    return EXIT_DONE;
}

/* ---- show ---- */

void group_advise_consent(const struct host_record *record)
{
    if (record != NULL && !record->head.takes_site) {
        text_printf(stderr,
            "%s takes no services from the store. To allow it, write services-from-store = yes "
            "into its /etc/decree/decree.conf, and run there: systemctl restart decreed-agent\n",
            record->head.name);
    }
}

static json_t *describe_host(
    const struct view *v, const char *group, const char *host, const struct host_record *record)
{
    json_t *services = json_array();
    const struct host_record none = {0};
    bool is_ok = true;

    record = record != NULL ? record : &none;
    host_record_for_each (service, record) {
        if (strcmp(service->from, group) == 0) {
            (void)json_array_append_new(services, service_line_json(service));
            is_ok = is_ok && service->state == SERVICE_OK;
        }
    }
    return json_pack("{s:s, s:O, s:b, s:b, s:b, s:o}", "host", host, "groups",
        json_object_get(v->hosts, host), "alive", record->is_alive, "ok", is_ok, "takes_site",
        record->head.takes_site, "services", services);
}

static json_t *describe_right(const json_t *permission)
{
    _cleanup_free_ char *key_memory = NULL, *end_memory = NULL;
    struct bytes key = v3_bytes(permission, "key", &key_memory);
    struct bytes end = v3_bytes(permission, "range_end", &end_memory);
    _cleanup_free_ char *from = text_escaped(key), *to = text_escaped(end);
    const char *type = v3_text(permission, "permType");
    bool is_prefix = key.len > 0 && key.len == end.len &&
        memcmp(key.data, end.data, key.len - 1) == 0 &&
        key.data[key.len - 1] + 1 == end.data[key.len - 1];

    return json_pack("{s:s, s:s, s:s, s:b}", "right",
        strcmp(type, "READWRITE") == 0   ? "readwrite"
            : strcmp(type, "WRITE") == 0 ? "write"
                                         : "read",
        "key", from, "range_end", to, "prefix", is_prefix);
}

/* NULL if all is well. */
static const char *trouble_of(const json_t *host)
{
    if (!v3_bool(host, "alive")) {
        return "silent";
    }
    return v3_bool(host, "ok") ? NULL : "not ok";
}

static void print_hosts(const json_t *hosts)
{
    _cleanup_table_ struct table *table = table_new("HOST|AGENT|GROUPS|SERVICES");
    _cleanup_overview_ struct overview o = overview_make(stdout, json_array_size(hosts));

    v3_for_each (host, hosts) {
        json_auto_t *states = json_array();
        const char *trouble = trouble_of(host);

        if (!overview_add(&o, trouble != NULL ? trouble : "ok", trouble != NULL)) {
            continue;
        }
        v3_for_each (service, json_object_get(host, "services")) {
            (void)json_array_append_new(states,
                json_sprintf("%s: %s", v3_text(service, "service"), v3_text(service, "state")));
        }
        table_addf(table, "%s", v3_text(host, "host"));
        table_addf(table, "%s", v3_bool(host, "alive") ? "alive" : "silent");
        add_names(table, json_object_get(host, "groups"), 0);
        add_names(table, states, 0);
    }
    overview_print(&o, table);
}

static void print_group(const json_t *group)
{
    _cleanup_table_ struct table *table = table_new("PERMISSION|KEYS");
    _cleanup_free_ char *services = cmd_join(json_object_get(group, "services"), ", ");

    hint_printf(
        stdout, "Services: %s\n", services[0] != '\0' ? services : "none; see decree apply");
    (void)putchar('\n');
    print_hosts(json_object_get(group, "hosts"));
    (void)putchar('\n');
    v3_for_each (right, json_object_get(group, "rights")) {
        const char *key = v3_text(right, "key"), *end = v3_text(right, "range_end");

        table_addf(table, "%s", v3_text(right, "right"));
        if (v3_bool(right, "prefix") || end[0] == '\0') {
            table_addf(table, "%s%s", key, end[0] != '\0' ? "*" : "");
        } else {
            table_addf(table, "[%s, %s)", key, end);
        }
    }
    table_print(table, stdout);
}

static int run_show(struct cli *cli, const struct args *args)
{
    const char *name = args->words[0];
    _cleanup_(view_deinit) struct view v = view_read(cli, name);
    json_auto_t *group = summary_of(&v, name), *role = NULL;
    json_auto_t *hosts = json_array(), *rights = json_array();
    _cleanup_fleet_ struct fleet fleet = {0};
    _cleanup_overview_ struct overview advice =
        overview_make(stderr, json_array_size(json_object_get(group, "hosts")));

    if (grant_call(&v.calls, "/auth/role/get", json_pack("{s:s+}", "role", SITE_GROUP_ROLE, name),
            0, &role)) {
        v.calls.outcome = fleet_read(cli, NULL, &fleet, &v.calls.err);
    }
    if (v.calls.outcome != 0) {
        return cmd_fail(v.calls.outcome, &v.calls.err);
    }
    v3_for_each (host, json_object_get(group, "hosts")) {
        const struct host_record *record = fleet_find(&fleet, json_string_value(host));

        (void)json_array_append_new(
            hosts, describe_host(&v, name, json_string_value(host), record));
        if (record != NULL && !record->head.takes_site && overview_add(&advice, "", true)) {
            group_advise_consent(record);
        }
    }
    v3_for_each (permission, json_object_get(role, "perm")) {
        (void)json_array_append_new(rights, describe_right(permission));
    }
    (void)json_object_set(group, "hosts", hosts);
    (void)json_object_set(group, "rights", rights);
    (cli->format == OUTPUT_JSON ? cmd_print_json : print_group)(group);
    return EXIT_DONE;
}

/* ---- delete ---- */

/* A token must not come to life again with a new group of this name. Returns the ids. */
static json_t *revoke_tokens(struct grant *g, const char *role)
{
    json_auto_t *reply = NULL;
    json_t *ids = json_array();

    (void)grant_call(g, "/auth/token/list", json_object(), DECREE_ENO_CA, &reply);
    v3_for_each (token, json_object_get(reply, "tokens")) {
        if (groups_index(json_object_get(token, "read"), role) >= 0 &&
            grant_call(g, "/auth/token/revoke", json_pack("{s:s}", "id", v3_text(token, "id")),
                DECREE_EJOIN_TOKEN, NULL)) {
            text_printf(stderr, "The token %s is revoked.\n", v3_text(token, "id"));
            (void)json_array_append(ids, json_object_get(token, "id"));
        }
    }
    return ids;
}

static int run_delete(struct cli *cli, const struct args *args)
{
    const char *name = args->words[0];
    _cleanup_(view_deinit) struct view v = view_read(cli, name);
    json_auto_t *group = summary_of(&v, name), *tokens = NULL;
    _cleanup_free_ char *hosts = cmd_join(json_object_get(group, "hosts"), " ");
    _cleanup_free_ char *role = xasprintf(SITE_GROUP_ROLE "%s", name);
    _cleanup_free_ char *below = xasprintf(SITE_GROUP_VALUES "%s/", name);
    struct grant *g = &v.calls;

    if (g->outcome == 0 && hosts[0] != '\0') {
        g->outcome = err_set(&g->err, CMD_SAID_NO,
            "the group has hosts. Take them out first: decree group remove %s %s", name, hosts);
    } else if (g->outcome == 0 && json_array_size(json_object_get(group, "services")) > 0) {
        g->outcome = err_set(&g->err, CMD_SAID_NO,
            "the group has services. Remove %s/ from the site first, and run decree apply --prune",
            name);
    }
    if (g->outcome == 0) { /* etcd has no tokens */
        g->outcome = store_kind_read(cli->rpc, &(struct store_kind){0}, &g->err);
    }
    tokens = revoke_tokens(g, role);
    (void)grant_call(
        g, "/kv/deleterange", grant_keys(GRANT_PREFIX, FLEET_ROLLOUTS, below), 0, NULL);
    (void)grant_call(
        g, "/auth/role/delete", json_pack("{s:s}", "role", role), DECREE_EROLE_NOT_FOUND, NULL);
    if (g->outcome != 0) {
        return cmd_fail(g->outcome, &g->err);
    }
    return cmd_say(cli, json_pack("{s:s, s:O}", "group", name, "revoked_tokens", tokens),
        "The group %s is deleted. Values below %s stay.\n", name, below);
}

const struct command cmd_group = {
    .name = "group",
    .summary = "list the groups of hosts, with their services",
    .details = "The hosts of a group share permissions, services and values. A new host gets its\n"
               "groups from its token: decree token create --agent --group web\n",
    .run = run_list,
};

const struct command cmd_group_show = {
    .name = "group show",
    .usage = "GROUP",
    .summary = "show the hosts of a group, their states, and its permissions",
    .run = run_show,
};

const struct command cmd_group_delete = {
    .name = "group delete",
    .usage = "GROUP",
    .summary = "delete a group without hosts and services, with its role and its tokens",
    .run = run_delete,
};
