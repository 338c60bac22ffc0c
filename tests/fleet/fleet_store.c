/* The store: all versions of the keys, and the records and turns of each group. Key number N is the
 * Nth letter. Hosts are in the order of their numbers. */
#include "fleet.h"
#include "proof_rules.h"

const struct keyspace *store_now(const struct world *w)
{
    return &w->history[w->n_history - 1];
}

void store_put(struct world *w, unsigned mask, const uint8_t values[KEYS])
{
    struct keyspace next = w->n_history > 0 ? *store_now(w) : (struct keyspace){0};

    next.revision = ++w->revision;
    for (unsigned k = 0; k < KEYS; k++) {
        if ((mask >> k & 1) != 0) {
            next.values[k] = values[k];
            next.mod_revisions[k] = next.revision;
            trace(w, "put %c=%u, mistake %d", 'a' + k, values[k], w->mistakes[values[k]]);
        }
    }
    LIST_ADD(w->history, w->n_history) = next;
    for (unsigned i = 0; i < w->n_hosts; i++) {
        host_tell(w, &w->hosts[i], mask);
    }
}

struct inputs *store_inputs(const struct world *w, const struct host *h, int64_t revision)
{
    const struct keyspace *at = store_now(w);
    struct inputs *all;

    if (revision < w->compacted) {
        return NULL;
    }
    while (at->revision > revision) {
        at--;
    }
    all = inputs_new(NULL);
    all->version.revision = revision;
    all->definition = h->group + 1;
    for (unsigned k = 0; k < KEYS; k++) {
        uint8_t name = (uint8_t)('a' + k);

        if (at->values[k] != 0) {
            inputs_add(all,
                (struct input){bytes_make(&name, 1), bytes_make(&at->values[k], 1),
                    at->mod_revisions[k], k < SHARED_KEYS ? INPUT_SHARED : INPUT_LIVE, false, false,
                    false});
        }
        if (at->values[k] != 0 && k < SHARED_KEYS) {
            all->version.newest = MAX(all->version.newest, at->mod_revisions[k]);
            all->version.n_keys++;
        }
    }
    return all;
}

void store_read(const struct world *w, struct host *h)
{
    const struct group *g = &w->groups[h->group];
    struct rollout_view *v = &h->turns.view;

    *v = (struct rollout_view){
        .revision = w->revision, .record = g->record, .own = g->keys[h->number]};
    for (unsigned i = 0; i < w->n_hosts; i++) {
        struct rollout_keys keys = i != h->number ? g->keys[i] : (struct rollout_keys){0};

        v->n_slots += keys.has_slot;
        v->n_listed += keys.is_listed;
        v->n_queued += keys.is_queued;
        v->n_listed_before += keys.is_listed && i < h->number;
        v->n_queued_before += keys.is_queued && i < h->number;
    }
    h->turns.view_revision = w->revision;
    h->turns.is_fresh = true;
    h->turns.rules.has_restarted =
        h->turns.rules.has_restarted && rollout_turn_is_own(&v->record.trial, &h->turns.rules);
}

/* As the watches do: only hosts that wait hear of a change. */
static void announce(struct world *w, unsigned group)
{
    for (struct host *h = w->hosts; h < w->hosts + w->n_hosts; h++) {
        h->turns.is_fresh = h->turns.is_fresh && h->group != group;
        if (h->group == group &&
            (h->turns.rules.phase == ROLLOUT_ASKS ||
                rollout_record_is_open(&h->turns.view.record))) {
            turns_wake(w, h);
        }
    }
}

static void write_record(struct world *w, struct group *g, const struct rollout_record *r)
{
    bool is_held = rollout_turn_exists(&r->hold);

    totals.holds += is_held && !rollout_turn_exists(&g->record.hold);
    if (is_held && r->order != ROLLOUT_ABORTED && w->n_mistakes == 0 && w->n_vanished < 2) {
        violate(w, "progress: %s holds a good change", r->hold.host.text);
    }
    g->record = *r;
    g->record.mod_revision = w->revision;
    if (w->seed % 16 == 0 || w->is_traced) { /* JSON is slow */
        _cleanup_free_ char *text = rollout_record_format(r, "app");

        trace(w, "%s", text);
        g->record = rollout_record_parse(bytes_str(text), w->revision);
    }
}

static bool carry_out(struct world *w, const struct host *h, const struct turn_write *write)
{
    const struct rollout_step *s = &write->step;
    struct group *g = &w->groups[write->group];
    bool is_unchanged = g->record.mod_revision == write->record_revision;

    for (unsigned i = 0; i < w->n_hosts; i++) {
        is_unchanged =
            is_unchanged && (!g->keys[i].has_slot || g->slot_revisions[i] <= write->view_revision);
    }
    if (!is_unchanged && (s->writes_record || s->keys.has_slot)) {
        return false;
    }
    w->revision++;
    trace(w, "h%u in group %u: listed %d, queued %d, slot %d", h->number, write->group,
        s->keys.is_listed, s->keys.is_queued, s->keys.has_slot);
    if (!g->keys[h->number].has_slot) {
        g->slot_revisions[h->number] = w->revision;
    }
    g->keys[h->number] = s->keys;
    if (s->writes_record) {
        write_record(w, g, &s->record);
    }
    announce(w, write->group);
    return true;
}

bool store_write(struct world *w, struct host *h, const struct rollout_step *s)
{
    enum { ABANDON_PERMILLE = 200 };
    const struct turn_write write = {
        *s, h->group, h->turns.view_revision, h->turns.view.record.mod_revision};
    const bool has_copy = h->alarms_ms[ALARM_COPY] != NEVER;

    if (w->delays_writes && !has_copy && chance_permille(&w->network, ABANDON_PERMILLE)) {
        h->copy = write;
        h->copy_attempt = late_writer_abandon(&h->writer);
        h->alarms_ms[ALARM_COPY] = w->now_ms + chance_below(&w->network, LATE_COPY_MS_MAX);
    }
    late_writer_send(&h->writer);
    return carry_out(w, h, &write);
}

void store_deliver_copy(struct world *w, struct host *h)
{
    if (late_writer_lets_land(&h->writer, h->copy_attempt)) {
        trace(w, "a late write of h%u lands", h->number);
        (void)carry_out(w, h, &h->copy);
    } else {
        totals.fenced_copies++;
    }
}

void store_drop_keys(struct world *w, const struct host *h)
{
    trace(w, "h%u loses its keys", h->number);
    w->revision++;
    w->groups[h->group].keys[h->number] = (struct rollout_keys){0};
    announce(w, h->group);
}

void store_order(struct world *w, unsigned group, enum rollout_order order)
{
    struct group *g = &w->groups[group];

    trace(w, "order %d for group %u", order, group);
    rollout_record_obey(&g->record, order);
    g->record.mod_revision = ++w->revision;
    for (unsigned i = 0; i < w->n_hosts; i++) {
        g->keys[i].has_slot = g->keys[i].is_queued = false;
    }
    memset(g->harmed, 0, sizeof(g->harmed)); /* the operator has taken the risk */
    announce(w, group);
}

void store_put_version(struct world *w, unsigned mask, const uint8_t values[KEYS])
{
    w->proof = (struct version_proof){
        .revision = w->revision + 1, .plan = w->revision, .deleted = w->deleted};
    for (unsigned k = 0; k < KEYS; k++) {
        const uint8_t name = (uint8_t)('a' + k);

        if ((mask >> k & 1) != 0 && values[k] == 0) {
            w->deleted[w->proof.n_deleted++] = version_proof_id(bytes_make(&name, 1));
        }
    }
    store_put(w, mask, values);
    w->last_version = w->proof;
    w->versioned_at = w->revision;
    totals.versions++;
}

void store_put_other_version(struct world *w)
{
    static char *const unchanged[] = {"app"};
    struct version_proof next = {.plan = w->revision};
    _cleanup_free_ char *text = nullptr;

    proof_rules_inherit(&w->last_version, (struct texts){unchanged, 1}, &w->memory, &next);
    text = version_proof_format(&next);
    w->last_version = version_proof_parse(&w->memory, bytes_str(text), ++w->revision);
    w->proof.revision = 0; /* the new record does not name the service */
}
