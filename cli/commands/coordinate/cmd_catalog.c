/* catalog: lists the instances with their health, from a single revision. */
#include <errno.h>

#include "catalog.h"
#include "coordinate_commands.h"
#include "hint.h"
#include "table.h"

enum { REASON_COLUMNS = 70 };

static json_t *read_prefix(const char *prefix, bool is_serializable)
{
    _cleanup_free_ char *end = xstrdup(prefix);
    json_t *range;

    end[strlen(end) - 1]++;
    range = v3_keys(bytes_str(prefix), bytes_str(end));
    (void)json_object_set_new(range, "serializable", json_boolean(is_serializable));
    return json_pack("{s:o}", "request_range", range);
}

static void fill_view(struct catalog_view *view, const json_t *reply)
{
    v3_for_each (response, json_object_get(reply, "responses")) {
        v3_for_each (kv, json_object_get(json_object_get(response, "response_range"), "kvs")) {
            _cleanup_free_ char *key_memory = NULL, *value_memory = NULL;
            _cleanup_err_ struct err e = {0};
            struct bytes key = v3_bytes(kv, "key", &key_memory);

            if (catalog_view_add(view, key, v3_bytes(kv, "value", &value_memory),
                    (struct catalog_revisions){0}, &e) < 0) {
                _cleanup_free_ char *escaped = text_escaped(key);

                text_printf(stderr, "decree: %s is ignored: %s\n", escaped, e.text);
            }
        }
    }
    catalog_view_finish(view);
}

static const char *reason_of(const struct catalog_instance *x)
{
    if (!x->is_leased && !x->host->is_alive) {
        return "the host is silent";
    }
    for (size_t i = 0; x->health != CATALOG_PASSING && i < x->n_checks + x->host->n_checks; i++) {
        const struct catalog_check *c =
            i < x->n_checks ? &x->checks[i] : &x->host->checks[i - x->n_checks];

        if (c->status == x->health) {
            return c->output[0] != '\0' ? c->output : c->notes[0] != '\0' ? c->notes : c->id;
        }
    }
    return "";
}

static json_t *describe(const struct catalog_instance *x)
{
    json_t *tags = json_array();

    for (size_t i = 0; i < x->n_tags; i++) {
        (void)json_array_append_new(tags, json_string(x->tags[i]));
    }
    return json_pack("{s:s, s:s, s:s, s:s, s:i, s:o, s:s, s:s}", "service", x->service, "node",
        x->node, "id", x->id, "address", catalog_instance_address(x), "port", x->port, "tags", tags,
        "health", catalog_status_name(x->health), "reason", reason_of(x));
}

static void print_table(const json_t *instances)
{
    _cleanup_table_ struct table *t = table_new("SERVICE|NODE|ADDRESS|PORT|HEALTH|TAGS?|REASON");

    v3_for_each (x, instances) {
        _cleanup_free_ char *tags = cmd_join(json_object_get(x, "tags"), ",");

        table_addf(t, "%s", v3_text(x, "service"));
        table_addf(t, "%s", v3_text(x, "node"));
        table_addf(t, "%s", v3_text(x, "address"));
        table_addf(t, "%d", (int)v3_int(x, "port"));
        table_addf(t, "%s", v3_text(x, "health"));
        table_add(t, bytes_str(tags[0] != '\0' ? tags : "-"), REASON_COLUMNS / 2);
        table_add(t, bytes_str(v3_text(x, "reason")), REASON_COLUMNS);
    }
    table_print(t, stdout);
}

static int run_catalog(struct cli *cli, const struct args *args)
{
    const char *service = args->n_words > 0 ? args->words[0] : NULL;
    bool is_serializable = args_has(args, FLAG_SERIALIZABLE), is_well = service == NULL;
    _cleanup_free_ char *prefix =
        service != NULL ? catalog_service_prefix(service) : xstrdup(CATALOG_SERVICES);
    _cleanup_(catalog_view_deinit) struct catalog_view view = {0};
    _cleanup_err_ struct err e = {0};
    json_auto_t *reply = NULL, *instances = json_array();
    int r = service != NULL && !catalog_name_is_valid(service)
        ? err_set(&e, -EINVAL, "the name of a service has letters, digits and _ . -")
        : rpc_read_long(cli->rpc, "/kv/txn",
              json_pack("{s:[o, o, o]}", "success", read_prefix(prefix, is_serializable),
                  read_prefix(CATALOG_NODES, is_serializable),
                  read_prefix(CATALOG_ALIVE, is_serializable)),
              &reply, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    fill_view(&view, reply);
    for (size_t i = 0; i < view.n_instances; i++) {
        is_well |= view.instances[i].health == CATALOG_PASSING;
        (void)json_array_append_new(instances, describe(&view.instances[i]));
    }
    if (cli->format == OUTPUT_JSON) {
        json_auto_t *all = json_pack("{s:O}", "instances", instances);

        cmd_print_json(all);
    } else if (view.n_instances > 0) {
        print_table(instances);
    } else if (service != NULL) {
        hint_printf(
            stderr, "There is no instance of \"%s\". To list all: decree catalog\n", service);
    } else {
        hint_printf(
            stderr, "There is no instance. To add one: decree announce SERVICE --port PORT\n");
    }
    return is_well ? EXIT_DONE : EXIT_SAID_NO;
}

const struct command cmd_catalog = {
    .name = "catalog",
    .usage = "[SERVICE]",
    .summary = "list the announced instances with their health",
    .details = "With SERVICE, the exit code is 1 unless an instance is passing.\n",
    .flags = {FLAG(SERIALIZABLE)},
    .run = run_catalog,
};
