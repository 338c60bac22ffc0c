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
    _cleanup_free_ char *memory = NULL;
    struct host_record *host = host_record_parse(v3_bytes(kv, "value", &memory));

    if (host == NULL && is_selected) {
        _cleanup_free_ char *shown = text_escaped(bytes_str(name));

        (void)fprintf(stderr, "decree: " FLEET_HOSTS "%s is not the record of a host\n", shown);
    }
    if (host == NULL) {
        return;
    }
    host->head.name = (const char *)arena_copy(&host->memory, bytes_str(name)).data;
    host->is_alive = json_object_get(alive, name) != NULL;
    LIST_ADD(f->all, f->n_all) = host;
    if (is_selected) {
        LIST_ADD(f->hosts, f->n) = host;
    }
}

int fleet_read(struct cli *cli, const char *pattern, struct fleet *ret, struct err *reterr)
{
    json_auto_t *records = NULL, *leases = NULL, *alive = json_object();
    int r;

    *ret = (struct fleet){.has_majority = find_majority(cli)};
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

json_t *fleet_read_denied(struct cli *cli, const char *pattern)
{
    json_auto_t *reply = NULL;
    json_t *hosts = json_object();

    (void)read_keys(cli, FLEET_DENIED, FLEET_DENIED_END, false, &reply, NULL);
    v3_for_each (kv, json_object_get(reply, "kvs")) {
        _cleanup_free_ char *name = name_of(kv, FLEET_DENIED), *address = NULL;

        (void)v3_bytes(kv, "value", &address);
        if (pattern == NULL || fnmatch(pattern, name, 0) == 0) {
            (void)json_object_set_new(hosts, name, text_json(address));
        }
    }
    return hosts;
}

void fleet_deinit(struct fleet *f)
{
    for (size_t i = 0; i < f->n_all; i++) {
        (void)host_record_free(f->all[i]);
    }
    free(f->all);
    free(f->hosts);
    *f = (struct fleet){0};
}

static int compare_name(const void *name, const void *host)
{
    return strcmp(name, (*(struct host_record *const *)host)->head.name);
}

const struct host_record *fleet_find(const struct fleet *f, const char *name)
{
    struct host_record **found =
        f->n_all > 0 ? bsearch(name, f->all, f->n_all, sizeof(*f->all), compare_name) : NULL;

    return found != NULL ? *found : NULL;
}

char *fleet_silence_remedy(const char *name)
{
    _cleanup_free_ char *word = shell_word(name);

    return xasprintf(
        "start its agent, or run decree hosts forget %s%s", name[0] == '-' ? "-- " : "", word);
}

void fleet_warn(const struct fleet *f)
{
    if (!f->has_majority) {
        (void)fprintf(stderr,
            "decree: the store has no majority. These are the newest data of a single member, and "
            "hosts that fell silent since may be missing.\n");
    } else if (f->n == 0) {
        (void)fprintf(stderr, "decree: no such host has reported to this store\n");
    }
}
