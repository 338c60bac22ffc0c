/* A record outlives its rollout, and its cohort. So a record counts only while it is open and has
 * hosts, or while hosts are in their turn. */
#include "rollouts.h"

#include "fleet_keys.h"
#include "fleet_pages.h"
#include "lock.h"
#include "secret_keys.h"

bool rollout_is_stopped(const struct open_rollout *r)
{
    return r->entry.state == ROLLOUT_IS_HELD || r->entry.state == ROLLOUT_IS_ABORTED;
}

struct bytes rollout_site_group(const struct open_rollout *r)
{
    return layered_key_parse(bytes_str(r->cohort)).group;
}

json_t *rollout_turns(const struct open_rollout *r, const char *list)
{
    _cleanup_free_ char *prefix = xasprintf(FLEET_TURNS "%s/%s", r->cohort, list);

    return lock_range(prefix);
}

json_t *rollout_order_txn(const struct open_rollout *r, enum rollout_order order)
{
    _cleanup_free_ char *key = xasprintf(FLEET_ROLLOUTS "%s", r->cohort), *text = NULL;
    struct rollout_entry entry = r->entry;

    rollout_entry_order(&entry, order);
    text = json_take_text(rollout_entry_json(&entry));
    return json_pack("{s:[o], s:[o, {s:o}, {s:o}]}", "compare",
        v3_compare_mod(
            v3_keys(bytes_str(key), (struct bytes){0}), "EQUAL", entry.record.mod_revision),
        "success", v3_put_operation(bytes_str(key), bytes_str(text), 0), "request_delete_range",
        rollout_turns(r, "slots"), "request_delete_range", rollout_turns(r, "queue"));
}

json_t *rollout_json(const struct open_rollout *r)
{
    json_t *json = rollout_entry_json(&r->entry);

    (void)json_object_update_new(json,
        json_pack("{s:o, s:I, s:O, s:O, s:o*, s:o*, s:o*}", "group", text_json(r->cohort),
            "mod_revision", (json_int_t)r->entry.record.mod_revision, "slots", r->slots, "queue",
            r->queue, "keys", r->line != NULL ? texts_json(r->line->keys) : NULL, "own",
            r->line != NULL && r->line->own.n > 0 ? texts_json(r->line->own) : NULL, "live",
            r->line != NULL && r->line->live.n > 0 ? texts_json(r->line->live) : NULL));
    if (r->shrunk_host != NULL) { /* an entry has room only for short texts in ASCII */
        field_set_flag(json, "shrunk", true);
        field_set_text(json, "service", r->line->name);
        field_set_text(json, "host", r->shrunk_host);
        field_set_text(json, "reason", r->line->reason.cause);
    }
    return json;
}

static void rollout_deinit(struct open_rollout *r)
{
    free(r->cohort);
    json_decref(r->slots);
    json_decref(r->queue);
}

void rollouts_deinit(struct open_rollouts *all)
{
    for (size_t i = 0; i < all->n; i++) {
        rollout_deinit(&all->items[i]);
    }
    free(all->items);
    fleet_deinit(&all->fleet);
}

/* ---- reading ---- */

static int read_range(struct cli *cli, json_t *range_consume, json_t **ret, struct err *reterr)
{
    (void)json_object_set_new(range_consume, "serializable", json_true());
    return rpc_call(cli->rpc, V3_READ, "/kv/range", range_consume, ret, reterr);
}

static int read_names(struct cli *cli, json_t *range_consume, json_t *names, struct err *reterr)
{
    json_auto_t *reply = NULL;
    int r = read_range(cli, range_consume, &reply, reterr);

    v3_for_each (kv, json_object_get(reply, "kvs")) {
        _cleanup_free_ char *name = NULL;

        (void)v3_bytes(kv, "value", &name);
        (void)json_array_append_new(names, json_string(name));
    }
    return r;
}

/* Sets r->line. Returns false if the cohort is deserted: all hosts of the service report other
 * cohorts, or no host has the service of a site any more. */
static bool find_line(const struct fleet *f, struct open_rollout *r)
{
    bool has_moved = f->n > 0 && rollout_site_group(r).len > 0;

    for (size_t i = 0; i < f->n; i++) {
        host_record_for_each (s, f->hosts[i]) {
            if (strcmp(s->cohort, r->cohort) == 0) {
                r->line = s;
                return true;
            }
            has_moved =
                has_moved || (s->cohort[0] != '\0' && strcmp(s->name, r->entry.service.text) == 0);
        }
    }
    return !has_moved;
}

static bool is_wanted(
    const struct open_rollouts *all, const char *name, const char *service, const char *cohort)
{
    for (size_t i = 0; i < all->n; i++) {
        if (strcmp(all->items[i].cohort, cohort) == 0) {
            return false;
        }
    }
    return name == NULL || strcmp(name, service) == 0 || strcmp(name, cohort) == 0;
}

/* A shrunk change takes the place of its cohort's record: the command that a shrunk host prints
 * must not resume a refused change. */
static void add_shrunk(struct open_rollouts *all, const char *name, const struct host_record *host)
{
    host_record_for_each (s, host) {
        if (s->state == SERVICE_SHRUNK && host->is_alive && s->cohort[0] == '/' &&
            is_wanted(all, name, s->name, s->cohort)) {
            LIST_ADD(all->items, all->n) = (struct open_rollout){.cohort = xstrdup(s->cohort),
                .entry = {.record = {.last.revision = s->revision,
                              .base.revision = s->rendered_revision},
                    .state = ROLLOUT_IS_HELD},
                .line = s,
                .shrunk_host = host->head.name,
                .slots = json_array(),
                .queue = json_array()};
        }
    }
}

static int add_record(struct cli *cli, struct open_rollouts *all, const char *name,
    const json_t *kv, struct err *reterr)
{
    _cleanup_free_ char *key = NULL, *value = NULL;
    size_t len = v3_bytes(kv, "key", &key).len;
    struct open_rollout r = {
        .entry = rollout_entry_parse(v3_bytes(kv, "value", &value), v3_int(kv, "mod_revision"))};
    int rc;

    if (len <= strlen(FLEET_ROLLOUTS) || len != strlen(key) || r.entry.record.mod_revision == 0 ||
        !is_wanted(all, name, r.entry.service.text, key + strlen(FLEET_ROLLOUTS))) {
        return 0;
    }
    r.cohort = xstrdup(key + strlen(FLEET_ROLLOUTS));
    r.slots = json_array();
    r.queue = json_array();
    rc = read_names(cli, rollout_turns(&r, "slots"), r.slots, reterr);
    if (rc == 0) {
        rc = read_names(cli, rollout_turns(&r, "queue"), r.queue, reterr);
    }
    if ((find_line(&all->fleet, &r) &&
            (rollout_is_stopped(&r) || r.entry.state == ROLLOUT_IS_TRYING)) ||
        json_array_size(r.slots) + json_array_size(r.queue) > 0) {
        LIST_ADD(all->items, all->n) = r;
    } else {
        rollout_deinit(&r);
    }
    return rc;
}

int rollouts_read(struct cli *cli, const char *name, struct open_rollouts *ret, struct err *reterr)
{
    json_auto_t *reply = NULL;
    int r;

    *ret = (struct open_rollouts){0};
    /* A user who may not read the records of hosts sees deserted cohorts too. */
    (void)fleet_read(cli, NULL, &ret->fleet, NULL);
    for (size_t i = 0; i < ret->fleet.n; i++) {
        add_shrunk(ret, name, ret->fleet.hosts[i]);
    }
    r = read_range(cli, lock_range(FLEET_ROLLOUTS), &reply, reterr);
    v3_for_each (kv, json_object_get(reply, "kvs")) {
        if (r != 0) {
            return r;
        }
        r = add_record(cli, ret, name, kv, reterr);
    }
    return r;
}
