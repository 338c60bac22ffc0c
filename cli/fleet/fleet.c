#include "fleet.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "commands.h"
#include "fleet_keys.h"
#include "host_watch.h"
#include "shell_word.h"
#include "table.h"

/* Prefers a member with a leader. Returns false if no member has a leader. */
static bool find_majority(struct cli *cli)
{
    json_auto_t *urls = cmd_split(cli->endpoints);
    json_auto_t *rows = rpc_statuses(cli->rpc, urls, cli->timeout_ms);
    bool ret = false;

    for (size_t i = json_array_size(rows); i-- > 0;) {
        const json_t *status = json_object_get(json_array_get(rows, i), "status");

        if (status != NULL && (v3_uint(status, "leader") != 0 || !ret)) {
            ret = v3_uint(status, "leader") != 0;
            rpc_start_at(cli->rpc, i);
        }
    }
    return ret;
}

static int read_keys(struct cli *cli, const char *start, const char *end, bool keys_only,
    json_t **ret, struct err *reterr)
{
    int r = rpc_call(cli->rpc, V3_READ, "/kv/range",
        json_pack("{s:o, s:o, s:b, s:b, s:i}", "key", v3_from_bytes(bytes_str(start)), "range_end",
            v3_from_bytes(bytes_str(end)), "serializable", 1, "keys_only", keys_only, "limit",
            HOST_PAGE_KEYS),
        ret, reterr);

    return r != 0 ? r : host_pages_read(cli->rpc, *ret, end, true, reterr);
}

/* The name behind the prefix of the key; the caller's. */
static char *name_of(const json_t *kv, const char *prefix)
{
    _cleanup_free_ char *key = NULL;
    struct bytes b = v3_bytes(kv, "key", &key);

    return xstrdup(b.len > strlen(prefix) ? key + strlen(prefix) : "");
}

static void add_host(
    struct fleet *f, const json_t *kv, const char *name, const json_t *alive, bool is_selected)
{
    json_t *host = host_parse(kv);

    if (host == NULL && is_selected) {
        _cleanup_free_ char *shown = text_escaped(bytes_str(name));

        (void)fprintf(stderr, "decree: " FLEET_HOSTS "%s is not the record of a host\n", shown);
    }
    if (host == NULL) {
        return;
    }
    (void)json_object_set_new(host, "host", json_string(name)); /* no change if it is not UTF-8 */
    (void)json_object_set_new(host, "alive", json_boolean(json_object_get(alive, name) != NULL));
    (void)json_array_append_new(f->all, host);
    (void)json_object_set(f->by_name, name, host);
    if (is_selected) {
        (void)json_array_append(f->hosts, host);
    }
}

int fleet_read(struct cli *cli, const char *pattern, struct fleet *ret, struct err *reterr)
{
    json_auto_t *records = NULL, *leases = NULL, *alive = json_object();
    int r;

    *ret = (struct fleet){.hosts = json_array(),
        .all = json_array(),
        .by_name = json_object(),
        .has_majority = find_majority(cli)};
    r = read_keys(cli, FLEET_HOSTS, FLEET_HOSTS_END, false, &records, reterr);
    r = r == 0 ? read_keys(cli, FLEET_ALIVE, FLEET_ALIVE_END, true, &leases, reterr) : r;
    v3_for_each (kv, json_object_get(leases, "kvs")) {
        _cleanup_free_ char *name = name_of(kv, FLEET_ALIVE);

        (void)json_object_set_new(alive, name, json_true());
    }
    v3_for_each (kv, json_object_get(records, "kvs")) {
        _cleanup_free_ char *name = name_of(kv, FLEET_HOSTS);

        add_host(ret, kv, name, alive, pattern == NULL || fnmatch(pattern, name, 0) == 0);
    }
    return r;
}

void fleet_deinit(struct fleet *f)
{
    json_decref(f->hosts);
    json_decref(f->all);
    json_decref(f->by_name);
    f->hosts = f->by_name = f->all = NULL;
}

const json_t *fleet_find(const struct fleet *f, const char *name)
{
    return json_object_get(f->by_name, name);
}

char *fleet_silence_remedy(const char *name)
{
    _cleanup_free_ char *word = shell_word(name);

    return xasprintf(
        "start its agent, or run decree hosts forget %s%s", name[0] == '-' ? "-- " : "", word);
}

uint64_t fleet_count_services(const json_t *host)
{
    const json_t *count;
    const char *state;
    uint64_t n = 0;

    json_object_foreach(json_object_get(host, "states"), state, count)
    {
        n += (uint64_t)json_integer_value(count);
    }
    return n;
}

void fleet_warn(const struct fleet *f)
{
    if (!f->has_majority) {
        (void)fprintf(stderr,
            "decree: the store has no majority. These are the newest data of a single member, and "
            "hosts that fell silent since may be missing.\n");
    } else if (json_array_size(f->hosts) == 0) {
        (void)fprintf(stderr, "decree: no such host has reported to this store\n");
    }
}
