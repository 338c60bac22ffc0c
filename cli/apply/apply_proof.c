/* Makes the proof, which is a version's record of tests for a group (version_proof.h).
 * fleet/proof_rules.h decides which services and hosts count as tested. */
#include <inttypes.h>

#include "apply_state.h"
#include "proof_rules.h"
#include "site_derived.h"

static int64_t count_hosts(const struct apply *a, const char *group)
{
    int64_t n = 0;

    snapshot_for_each_host (h, &a->store) {
        n += texts_have(h->groups, group);
    }
    return n;
}

static struct proof_facts facts_of(
    const struct apply *a, const struct site_group *g, struct arena *memory)
{
    struct proof_facts f = {.roll = &a->roll,
        .asked = plan_answers_hosts(&a->answers),
        .records = a->store.fleet.hosts,
        .n_records = a->store.fleet.n,
        .group = g->name};
    const json_t *unused;
    const char *service;

    json_object_foreach(g->keys, service, unused)
    {
        texts_add(memory, &f.services, service);
    }
    return f;
}

static struct version_proof read_previous_proof(
    const struct apply *a, const char *group, struct arena *memory)
{
    _cleanup_free_ char *key = xasprintf(SITE_GROUPS "%s" SITE_PROOF, group);
    const struct tree_entry *stored = tree_find(&a->store.group_values, bytes_str(key));
    const int64_t changed_at = snapshot_group(&a->store, group)->changed_at;

    if (stored == NULL || stored->revision != changed_at) {
        return (struct version_proof){.revision = changed_at};
    }
    return version_proof_parse(memory, stored->value, stored->revision);
}

static struct texts list_unchanged(
    const struct apply *a, const struct proof_facts *f, struct arena *memory)
{
    const struct texts changed = changeset_changed_services(&a->change, memory);
    struct texts names = {0};

    for (size_t i = 0; i < f->services.n && !texts_have(changed, "*"); i++) {
        _cleanup_free_ char *name = xasprintf("%s/%s", f->group, f->services.items[i]);

        if (!texts_have(changed, name)) {
            texts_add(memory, &names, f->services.items[i]);
        }
    }
    return names;
}

char *apply_proof(const struct apply *a, const struct site_group *g)
{
    _cleanup_arena_ struct arena memory = {0};
    _cleanup_free_ int64_t *deleted = NULL;
    struct version_proof p = {.plan = a->options.writes_first ? 0 : a->plan.last_number,
        .is_revert = a->policy.is_lenient,
        .is_forced = a->policy.is_forced,
        .reverts_to = a->change.back.revision,
        .reverts_until = a->change.back.until,
        .repairs = a->options.repairs,
        .n_hosts = count_hosts(a, g->name)};
    const struct proof_facts facts = facts_of(a, g, &memory);
    const struct version_proof previous = read_previous_proof(a, g->name, &memory);

    proof_rules_fill(&facts, &memory, &p);
    proof_rules_inherit(&previous, list_unchanged(a, &facts, &memory), &memory, &p);
    for (size_t i = 0; i < a->store.versions.n && p.is_forced; i++) {
        _cleanup_free_ char *revision = xasprintf("%" PRId64, a->store.versions.all[i].revision);

        texts_add(&memory, &p.versions, revision);
    }
    for (size_t i = 0; i < a->change.writes.n && (p.is_forced || p.services.n + p.settled.n > 0);
        i++) {
        const struct bytes key = a->change.writes.entries[i].key;
        const bool is_deleted = a->change.writes.entries[i].is_deleted;

        if (is_deleted && (site_is_derived(key) || site_group_reader(g, key) != NULL)) {
            LIST_ADD(deleted, p.n_deleted) = version_proof_id(key);
        }
    }
    p.deleted = deleted;
    return version_proof_format(&p);
}
