/* A host takes a service without a further canary only if the record names the service, and does
 * not list the host as an exception. */
#include "proof_rules.h"

/* A record lists the untested hosts. With more of them than this, it names no service as tested. */
constexpr size_t UNPROVEN_MAX = 2000;

static bool is_changed(const struct proof_facts *f, const char *service)
{
    return plan_hosts_find_change(f->asked, f->group, service) != nullptr;
}

/* Returns whether the service needs no further canary. In a rollback, this holds for each
 * changed service, even if it fails on all hosts of a kind or has no rollout. */
static bool is_proven(const struct proof_facts *f, const char *service, bool is_rollback)
{
    _cleanup_free_ char *name = xasprintf("%s/%s", f->group, service);

    if (is_rollback && is_changed(f, service)) {
        return true;
    }
    return json_object_get(f->roll->turns->choice.passed, name) != nullptr;
}

/* Returns whether the version leaves this service unchanged, it works on a running host, and no
 * host has held or refused a put for it. */
static bool is_settled(const struct proof_facts *f, const char *service)
{
    bool works = false;

    for (size_t i = 0; i < f->n_records; i++) {
        const struct host_record *r = f->records[i];
        const struct service_line *s;

        if (!r->is_alive || r->head.has_failed_version || !texts_have(r->head.groups, f->group)) {
            continue;
        }
        s = host_record_service_if_troubled(r, service);
        if (s != nullptr &&
            (s->state == SERVICE_HELD || service_state_coarse(s->state) == HOST_REFUSED)) {
            return false;
        }
        works = works || s == nullptr || s->state == SERVICE_OK;
    }
    return works && !is_changed(f, service);
}

static void list_hosts(const struct proof_facts *f, struct arena *memory, struct version_proof *p)
{
    const struct coordinator *turns = f->roll->turns;

    for (size_t i = 0; i < f->roll->n; i++) {
        const struct roll_host *h = &f->roll->hosts[i];

        if (h->coverage == HOST_COVERED || !texts_have(h->groups, f->group)) {
            continue;
        }
        texts_add(memory, &p->except, h->name);
        if (h->coverage == HOST_UNFIT) {
            texts_add(memory, &p->unfit, h->name);
        }
    }
    host_table_for_each (h, turns->all) {
        if (!apply_host_changes(h) || !texts_have(h->groups, f->group)) {
            continue;
        }
        if (h->turn.state == TURN_FAILED) {
            texts_add(memory, &p->failed, h->candidate.host);
        }
        if (!coordinator_has_proven(turns, h)) {
            texts_add(memory, &p->except, h->candidate.host);
        }
    }
}

static void list_services(
    const struct proof_facts *f, struct arena *memory, struct version_proof *p)
{
    for (size_t i = 0; i < f->services.n; i++) {
        const char *service = f->services.items[i];

        if (is_proven(f, service, p->is_revert)) {
            texts_add(memory, &p->services, service);
        } else if (is_settled(f, service)) {
            texts_add(memory, &p->settled, service);
        }
    }
}

void proof_rules_fill(const struct proof_facts *f, struct arena *memory, struct version_proof *p)
{
    list_hosts(f, memory, p);
    if (p->plan != 0 && p->except.n <= UNPROVEN_MAX) {
        list_services(f, memory, p);
    }
    if (p->services.n + p->settled.n == 0) {
        p->except.n = p->unfit.n = 0;
    }
}

void proof_rules_inherit(const struct version_proof *previous, struct texts services,
    struct arena *memory, struct version_proof *p)
{
    struct unchanged_service *all = arena_calloc(memory, services.n + 1, sizeof(*all));

    for (size_t i = 0; i < services.n; i++) {
        all[i] = (struct unchanged_service){text_keep(memory, services.items[i]),
            version_proof_changed_at(previous, services.items[i])};
    }
    p->unchanged = all;
    p->n_unchanged = services.n;
}
