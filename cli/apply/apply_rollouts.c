/* An apply also looks after the rollouts of earlier versions. It retries each version that hosts
 * have refused after its write, since another service may have been the cause. As with `decree
 * rollout retry`, one host goes first, and if it fails, the change is held again. The apply also
 * deletes the rollouts of removed services. Neither step can fail the apply. */
#include "apply_state.h"
#include "clock.h"
#include "fleet_keys.h"
#include "rollouts.h"

enum {
    LOOK_MS = 500,
    IDLE_MS_MAX = 10 * 1000, /* if no host has begun by then, no host is left to try */
};

/* ---- retries ---- */

static bool is_stuck(const struct service_line *s)
{
    return s->state == SERVICE_HELD || service_state_has(s->state, TRAIT_REFUSAL);
}

bool apply_has_stuck_services(const struct apply *a)
{
    for (size_t i = 0; i < a->store.fleet.n; i++) {
        const struct host_record *host = a->store.fleet.hosts[i];

        if (!host->is_alive || host_record_is_ok(host)) {
            continue;
        }
        host_record_for_each (s, host) {
            if (s->from[0] != '\0' && is_stuck(s)) {
                return true;
            }
        }
    }
    return false;
}

static bool is_version(const struct apply *a, int64_t revision)
{
    for (size_t i = 0; i < a->store.versions.n; i++) {
        if (a->store.versions.all[i].revision == revision) {
            return true;
        }
    }
    return false;
}

/* Returns whether the refused change has come from earlier versions, and has no put in it. */
static bool holds_version(const struct apply *a, const struct open_rollout *r)
{
    const struct rollout_record *record = &r->entry.record;
    const struct rollout_change *change = &record->hold.change;
    bool has_version = change->has_new_templates || is_version(a, change->version.revision);

    if (r->entry.state != ROLLOUT_IS_HELD || r->shrunk_host != NULL ||
        rollout_site_group(r).len == 0) {
        return false;
    }
    if (a->result.is_written && change->version.revision >= a->result.revision) {
        return false;
    }
    for (size_t i = 0; i < change->n_keys; i++) {
        const int64_t revision = change->keys[i].mod_revision;

        if (is_version(a, revision)) {
            has_version = true;
        } else if (revision > record->base.revision) {
            return false;
        }
    }
    return has_version;
}

static bool has_waiting_hosts(const struct fleet *f, const char *cohort)
{
    for (size_t i = 0; i < f->n; i++) {
        host_record_for_each (s, f->hosts[i]) {
            const bool waits = is_stuck(s) || service_state_has(s->state, TRAIT_PENDING);

            if (waits && f->hosts[i]->is_alive && strcmp(s->cohort, cohort) == 0) {
                return true;
            }
        }
    }
    return false;
}

/* Returns whether a waiting host of the cohort has never had files. A retry is skipped then:
 * this host would keep the refused files, since it has no other files. */
static bool has_new_host(const struct fleet *f, const char *cohort)
{
    for (size_t i = 0; i < f->n; i++) {
        host_record_for_each (s, f->hosts[i]) {
            const bool lacks_files = s->state == SERVICE_HELD && s->rendered_revision == 0;

            if (lacks_files && f->hosts[i]->is_alive && strcmp(s->cohort, cohort) == 0) {
                return true;
            }
        }
    }
    return false;
}

/* Waits for the result of a retry, and returns it as a text for the user. */
static const char *await_retry(struct apply *a, const char *cohort, uint64_t deadline_ms)
{
    uint64_t busy_ms = clock_boot_ms();

    while (clock_boot_ms() < MIN(deadline_ms, busy_ms + IDLE_MS_MAX)) {
        _cleanup_(rollouts_deinit) struct open_rollouts now = {0};

        if (rpc_pause(a->cli->rpc, LOOK_MS) != 0 ||
            rollouts_read(a->cli, cohort, &now, NULL) != 0) {
            break;
        }
        if (now.n > 0 && rollout_is_stopped(now.items)) {
            return "refused again; see decree why";
        }
        if (now.n > 0) {
            busy_ms = clock_boot_ms();
        } else if (!has_waiting_hosts(&now.fleet, cohort)) {
            return "its hosts have taken the version now";
        }
    }
    return "no result yet; see decree rollout";
}

/* The retries go one at a time, since the services may share a program. */
void apply_retry_versions(struct apply *a)
{
    _cleanup_(rollouts_deinit) struct open_rollouts all = {0};
    const uint64_t deadline_ms = clock_boot_ms() + a->options.timeout_ms;

    if (rollouts_read(a->cli, NULL, &all, NULL) != 0) {
        return;
    }
    for (size_t i = 0; i < all.n && clock_boot_ms() < deadline_ms; i++) {
        const struct open_rollout *r = &all.items[i];
        const char *service = r->entry.service.text;
        json_auto_t *reply = NULL;

        if (!holds_version(a, r) || has_new_host(&all.fleet, r->cohort)) {
            continue;
        }
        if (a->options.is_dry_run) {
            apply_say(
                a, "retry    %s: it has refused an earlier apply, and would try again\n", service);
            continue;
        }
        (void)rpc_call(
            a->cli->rpc, V3_WRITE, "/kv/txn", rollout_order_txn(r, ROLLOUT_RETRIED), &reply, NULL);
        if (v3_bool(reply, "succeeded")) {
            apply_say(a, "retry    %s: it has refused an earlier apply, and one host tries again\n",
                service);
            apply_say(a, "retry    %s: %s\n", service, await_retry(a, r->cohort, deadline_ms));
        }
    }
}

/* ---- removed services ---- */

static bool has_service(const struct site *s, const char *group, const char *service)
{
    const struct site_group *g = site_find_group(s, group);

    return g != NULL && json_object_get(g->keys, service) != NULL;
}

static bool loses_services(const struct apply *a, const struct site_group *last)
{
    const json_t *unused;
    const char *service;

    json_object_foreach(last->keys, service, unused)
    {
        if (!has_service(&a->change.site, last->name, service)) {
            return true;
        }
    }
    return false;
}

/* Deletes the rollouts of the group's removed services. Their keys end with SERVICE@DIGEST. A
 * key newer than this version stays, since it may belong to the next version. */
static void sweep_group(struct apply *a, const char *group)
{
    _cleanup_free_ char *start = xasprintf(FLEET_ROLLOUTS SITE_GROUP_VALUES "%s/", group);
    _cleanup_free_ char *end = xasprintf(FLEET_ROLLOUTS SITE_GROUP_VALUES "%s0", group);
    json_t *range = v3_keys(bytes_str(start), bytes_str(end));
    json_auto_t *reply = NULL;

    (void)json_object_set_new(range, "keys_only", json_true());
    (void)rpc_call(a->cli->rpc, V3_READ, "/kv/range", range, &reply, NULL);
    v3_for_each (kv, json_object_get(reply, "kvs")) {
        _cleanup_free_ char *text = NULL, *service = NULL;
        const struct bytes key = v3_bytes(kv, "key", &text);
        const char *name = text + MIN(strlen(start), key.len), *at = strrchr(name, '@');
        json_auto_t *unused = NULL;

        if (at == NULL || v3_int(kv, "create_revision") > a->result.revision) {
            continue;
        }
        service = xstrndup(name, (size_t)(at - name));
        if (!has_service(&a->change.site, group, service)) {
            (void)rpc_call(a->cli->rpc, V3_WRITE, "/kv/deleterange",
                v3_keys(key, (struct bytes){0}), &unused, NULL);
        }
    }
}

void apply_sweep_rollouts(struct apply *a)
{
    for (size_t i = 0; i < a->store.last.n_groups; i++) {
        if (loses_services(a, &a->store.last.groups[i])) {
            sweep_group(a, a->store.last.groups[i].name);
        }
    }
}
