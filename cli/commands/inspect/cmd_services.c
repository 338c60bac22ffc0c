/* services: a row for each service, from the records of the hosts. */
#include "cmd_services.h"

#include "fleet_pages.h"
#include "inspect_commands.h"
#include "progress.h"
#include "table.h"
#include "tree.h"

#define STATE_OK "ok"

json_t *services_list(const struct fleet *fleet, const char *only)
{
    json_auto_t *all = json_object();
    _cleanup_tree_ struct tree ids = {0};
    json_t *rows = json_array();

    for (size_t i = 0; i < fleet->n; i++) {
        const struct host_record *host = fleet->hosts[i];

        host_record_for_each (s, host) {
            _cleanup_free_ char *id = xasprintf("%s\t%s", s->name, s->from);

            if (only != NULL && strcmp(only, s->name) != 0) {
                continue;
            }
            if (json_object_get(all, id) == NULL) {
                (void)json_object_set_new(all, id,
                    json_pack("{s:o, s:o, s:{}}", "service", text_json(s->name), "group",
                        text_json(s->from), "states"));
                tree_add(&ids, (struct tree_entry){.key = bytes_str(id)});
            }
            names_add(json_object_get(json_object_get(all, id), "states"),
                host->is_alive ? s->state_name : host_state_names[HOST_SILENT], host->head.name);
        }
    }
    (void)tree_sort(&ids);
    for (size_t i = 0; i < ids.n; i++) {
        (void)json_array_append(rows, json_object_get(all, (const char *)ids.entries[i].key.data));
    }
    return rows;
}

static void add_row(struct table *t, const json_t *row)
{
    json_t *states = json_object_get(row, "states");
    _cleanup_strbuf_ struct strbuf troubles = {0};
    const json_t *hosts;
    const char *state;
    size_t n = 0;

    json_object_foreach(states, state, hosts)
    {
        _cleanup_free_ char *names = names_brief(hosts);

        n += json_array_size(hosts);
        if (strcmp(state, STATE_OK) != 0) {
            strbuf_printf(&troubles, "%s%s on %s", troubles.len > 0 ? "; " : "", state, names);
        }
    }
    table_addf(t, "%s", v3_text(row, "service"));
    table_addf(t, "%s", v3_text(row, "group")[0] != '\0' ? v3_text(row, "group") : "(local)");
    table_addf(t, "%zu of %zu ok", json_array_size(json_object_get(states, STATE_OK)), n);
    table_addf(t, "%s", troubles.len > 0 ? strbuf_cstr(&troubles) : STATE_OK);
}

void services_print(const json_t *rows)
{
    _cleanup_table_ struct table *t = table_new("SERVICE|GROUP|HOSTS|STATE");

    v3_for_each (row, rows) {
        add_row(t, row);
    }
    table_print(t, stdout);
}

static int run_services(struct cli *cli, const struct args *args _unused_)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_fleet_ struct fleet fleet = {0};
    json_auto_t *rows = NULL;
    const int r = fleet_read_brief(cli->rpc, &fleet, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    rows = services_list(&fleet, NULL);
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(rows);
    } else {
        services_print(rows);
    }
    return EXIT_DONE;
}

const struct command cmd_services = {
    .name = "services",
    .summary = "list the services, with their states on all hosts",
    .details = "For the cause of a trouble, run: decree why SERVICE\n",
    .run = run_services,
};
