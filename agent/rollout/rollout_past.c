/* Reads the keys of a service at a revision that the record names, into a mirror of its own. A read
 * that has failed is repeated after a while, if the rules still ask for it. */
#include <inttypes.h>

#include "clock.h"
#include "log.h"
#include "rollout_impl.h"
#include "service_inputs.h"
#include "sync.h"

enum { PAST_AGAIN_MS = 30 * 1000 };

static void on_past_read(void *data)
{
    struct rollout *r = data;

    r->past_state = PAST_READ;
    rollout_wake(r);
}

static void on_past_contact(void *data, enum sync_contact contact, const char *error)
{
    struct rollout *r = data;

    if (contact != SYNC_ONLINE) {
        log_info("cannot read earlier values: %s service=%s rev=%" PRId64, error, r->names.service,
            r->past_revision);
        r->past_state = PAST_FAILED;
        rollout_wake(r);
    }
}

static void on_past_denied(void *data)
{
    on_past_contact(data, SYNC_REFUSED, "permission denied");
}

void rollout_past_start(struct rollout *r, enum rollout_past_id id, int64_t revision)
{
    static const struct sync_handler handler = {.on_settled = on_past_read,
        .on_loaded = on_past_read,
        .on_contact = on_past_contact,
        .on_denied = on_past_denied};
    const struct rollouts_env *env = &r->all->env;

    if (rollout_answer_lost(r)) {
        return;
    }
    r->past_id = id;
    r->past_revision = revision;
    if (r->s->n_scopes == 0) {
        on_past_contact(r, SYNC_REFUSED, "the service has no keys");
        return;
    }
    for (size_t i = 0; i < r->s->n_scopes; i++) {
        if (env->reach(env->data, r->s->scopes[i]) == MIRROR_REACH_NONE) {
            on_past_denied(r);
            return;
        }
    }
    r->past_state = PAST_READING;
    r->past = mirror_new(NULL, env->data);
    (void)mirror_add_service(r->past, r->s->n_scopes, r->s->scopes);
    mirror_set_reach(r->past, env->reach);
    mirror_build(r->past);
    r->past_sync = sync_new(env->loop, env->client, r->past, &handler, r);
    sync_start_at(r->past_sync, revision);
}

static void forget(struct rollout_past *past)
{
    (void)inputs_unref(past->inputs);
    *past = (struct rollout_past){0};
}

void rollout_past_end(struct rollout *r)
{
    struct rollout_past *past = &r->host.pasts[r->past_id];
    bool needs_change = r->past_id != ROLLOUT_PAST_REFUSED;

    for (size_t i = 0; i < ROLLOUT_PASTS && clock_boot_ms() >= r->past_again_ms; i++) {
        if (r->host.pasts[i].inputs == NULL) {
            r->host.pasts[i].revision = 0;
        }
    }
    r->past_sync = sync_free(r->past_sync);
    if (r->past_state == PAST_FAILED) {
        forget(past);
        past->revision = r->past_revision;
        r->past_again_ms = clock_boot_ms() + PAST_AGAIN_MS;
    } else if (r->past_state == PAST_READ && r->s != NULL &&
        (!needs_change || r->host.phase == ROLLOUT_ASKS)) {
        forget(past);
        past->revision = r->past_revision;
        past->inputs = service_inputs(r->s, r->past, r->past_revision);
        if (needs_change) {
            r->handler->describe(r->data, past->inputs, &past->change);
        }
    }
    r->past = mirror_free(r->past);
    r->past_state = PAST_NONE;
}
