#include "status_own_host.h"

#include "commands.h"
#include "fleet_keys.h"
#include "hint.h"
#include "host_rows.h"
#include "joined_host.h"
#include "lag.h"

static void print_row(const struct host_row *row, const struct host_record *record)
{
    hint_printf(stdout, "This host, %s, is %s. Services: %s.\n", row->name,
        host_state_names[row->state], row->services);
    if (row->reason[0] != '\0') {
        hint_printf(stdout, "%s\n", row->reason);
    }
    if (!record->is_alive) {
        hint_printf(stdout, "For the cause, run: systemctl status decreed-agent\n\n");
        return;
    }
    v3_for_each (note, row->notes) {
        hint_printf(stdout, "%s\n", json_string_value(note));
    }
    (void)putchar('\n');
}

static void print_unknown(const char *name, const char *cause)
{
    hint_printf(stdout,
        "The state of this host, %s, is unknown: %s.\n"
        "For the state of its agent, run: systemctl status decreed-agent\n\n",
        name, cause);
}

static void add_to_members(json_t *rows, const struct host_row *row)
{
    json_auto_t *host = json_loads(row->json, 0, nullptr);

    for (size_t i = 0; i < json_array_size(rows); i++) {
        (void)json_object_set(json_array_get(rows, i), "this_host", host);
    }
}

/* Reads a single key, since a host may read no range of records. */
static int read_key(
    struct rpc *rpc, const char *top, const char *name, json_t **ret, struct err *reterr)
{
    _cleanup_free_ char *key = xasprintf("%s%s", top, name);
    json_t *request = v3_keys(bytes_str(key), BYTES_LITERAL(""));
    json_auto_t *reply = nullptr;

    (void)json_object_set_new(request, "serializable", json_true());
    const int r = rpc_call(rpc, V3_READ, "/kv/range", request, &reply, reterr);

    *ret = json_incref(json_array_get(json_object_get(reply, "kvs"), 0));
    return r;
}

/* On success, *ret has the record of this host. */
static int read_record(struct rpc *rpc, const char *name, struct fleet *ret, struct err *reterr)
{
    json_auto_t *pair = nullptr, *sign_of_life = nullptr;
    _cleanup_free_ char *memory = nullptr;
    int r = read_key(rpc, FLEET_HOSTS, name, &pair, reterr);

    if (r == 0) {
        r = read_key(rpc, FLEET_ALIVE, name, &sign_of_life, reterr);
    }
    if (r != 0) {
        return r;
    }
    struct host_record *record = host_record_parse(v3_bytes(pair, "value", &memory));

    if (record == nullptr) {
        return err_set(reterr, CMD_SAID_NO, "its agent has not reported yet");
    }
    record->head.name = text_keep(&record->memory, name);
    record->is_alive = sign_of_life != nullptr;
    LIST_ADD(ret->hosts, ret->n) = record;
    return lag_mark(rpc, ret, reterr);
}

void status_own_host_show(struct cli *cli, bool is_store_up, json_t *rows)
{
    _cleanup_free_ char *name = joined_host_name(cli);
    _cleanup_fleet_ struct fleet fleet = {};
    _cleanup_err_ struct err e = {};

    if (name == nullptr) {
        return;
    }
    if (!is_store_up || read_record(cli->rpc, name, &fleet, &e) != 0) {
        if (cli->format != OUTPUT_JSON) {
            print_unknown(name, is_store_up ? e.text : "no member answers");
        }
        return;
    }
    const struct host_record *record = fleet.hosts[0];
    _cleanup_(host_row_deinit) struct host_row row = host_row_of_record(record);

    if (cli->format == OUTPUT_JSON) {
        add_to_members(rows, &row);
    } else {
        print_row(&row, record);
    }
}
