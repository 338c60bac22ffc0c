/* A service follows whole prefixes, so a misspelt key arrives as well as the right one. Only the
 * times in a host's record tell them apart: this file compares them with the record at the write.
 *
 * The summaries of the wait lack these times, so both records are read. Mostly the first host has
 * changed, and ends the search. */
#include "idle_write.h"

#include "commands.h"
#include "fleet_keys.h"

enum { HOSTS_MAX = 32 }; /* of a request; a transaction has up to 128 reads */

static void add_read(json_t *reads, const char *host, int64_t revision)
{
    _cleanup_free_ char *key = xasprintf(FLEET_HOSTS "%s", host);

    (void)json_array_append_new(reads,
        json_pack("{s:{s:o, s:o}}", "request_range", "key", v3_from_bytes(bytes_str(key)),
            "revision", v3_from_int(revision)));
}

/* The caller's; or NULL. */
static struct host_record *parse_response(const json_t *response)
{
    const json_t *kvs = json_object_get(json_object_get(response, "response_range"), "kvs");
    _cleanup_free_ char *memory = NULL;

    return host_record_parse(v3_bytes(json_array_get(kvs, 0), "value", &memory));
}

static bool is_service_idle(const struct service_line *before, const struct service_line *now)
{
    if (before == NULL) {
        return false;
    }
    return before->file_changed_ms == now->file_changed_ms &&
        before->reloaded_ms == now->reloaded_ms;
}

static bool is_host_idle(struct written_change *c, const json_t *responses, size_t at)
{
    struct host_record *before = parse_response(json_array_get(responses, at));
    struct host_record *now = parse_response(json_array_get(responses, at + 1));
    bool is_idle = now != NULL;

    host_record_for_each (line, now) {
        if (verdict_concerns_service(c, line)) {
            is_idle = is_idle && is_service_idle(host_record_service(before, line->name), line);
        }
    }
    (void)host_record_free(before);
    (void)host_record_free(now);
    return is_idle;
}

static bool are_idle(struct written_change *c, struct rpc *rpc, json_t *reads)
{
    json_auto_t *reply = NULL;
    bool is_idle =
        rpc_call(rpc, V3_READ, "/kv/txn", json_pack("{s:O}", "success", reads), &reply, NULL) == 0;

    for (size_t at = 0; is_idle && at < json_array_size(reads); at += 2) {
        is_idle = is_host_idle(c, json_object_get(reply, "responses"), at);
    }
    return is_idle;
}

bool write_is_idle(const struct arrivals *all, struct rpc *rpc)
{
    size_t n_left = all->counts[ARRIVAL_ARRIVED], n_wanted = 1;
    json_auto_t *reads = json_array();

    for (size_t i = 0; i < all->n_hosts; i++) {
        const struct arrival_host *h = all->hosts[i];

        if (!h->verdict.is_concerned || h->verdict.state != ARRIVAL_ARRIVED) {
            continue;
        }
        add_read(reads, h->name, all->change->revision);
        add_read(reads, h->name, 0);
        n_left--;
        if (json_array_size(reads) == 2 * n_wanted || n_left == 0) {
            if (!are_idle(all->change, rpc, reads)) {
                return false;
            }
            (void)json_array_clear(reads);
            n_wanted = HOSTS_MAX;
        }
    }
    return all->counts[ARRIVAL_ARRIVED] > 0;
}
