/* Most hosts have the version when it is written, so the wait is for the untested hosts. */
#include "site_host.h"

/* Returns whether the host was silent, paused or busy in the plan, or has left or missed its turn.
 */
static bool is_mute(const struct site_host_facts *f)
{
    const struct apply_host *entry = f->entry;

    if (entry != nullptr) {
        return entry->turn.state == TURN_SKIPPED &&
            (entry->has_dropped_out || entry->was_busy || !entry->turn.has_claimed);
    }
    if (f->asked == nullptr) {
        return false;
    }
    if (f->asked->is_awaited) {
        /* Slow checks end by their timeout, but an earlier change may hang for ever. */
        return !f->asked->is_working || f->asked->is_returning;
    }
    return f->asked->answer.n_lines > 0 && f->asked->answer.lines[0].result == PLAN_PAUSED;
}

static struct texts list_refusing_services(const struct host_record *record, struct arena *memory)
{
    struct texts names = {};

    host_record_for_each (s, record) {
        if (service_state_has(s->state, TRAIT_REFUSAL)) {
            texts_add(memory, &names, s->name);
        }
    }
    return names;
}

static struct texts list_broken_services(const struct site_host_facts *f, struct arena *memory)
{
    struct texts names;

    if (f->is_left_alone && f->has_failed_live_version) {
        return list_refusing_services(f->record, memory);
    }
    if (f->entry == nullptr) {
        return (struct texts){};
    }
    if (f->entry->turn.state == TURN_HOLDING) {
        return f->entry->set_aside;
    }
    names = texts_without(memory, f->entry->excused, f->entry->set_aside);
    for (size_t i = 0; i < f->entry->set_aside.n; i++) {
        texts_add(memory, &names, f->entry->set_aside.items[i]);
    }
    return names;
}

struct site_host site_host_of(const struct site_host_facts *f, struct arena *memory)
{
    return (struct site_host){.name = f->name,
        .is_unchanged = f->has_plan && (f->asked == nullptr || f->asked->answer.n_lines == 0),
        .is_redefined = f->is_redefined,
        .has_passed = f->entry != nullptr && apply_host_changes(f->entry) &&
            f->entry->turn.state == TURN_HOLDING,
        .is_mute = is_mute(f),
        .is_excused = !f->is_strict && (f->is_left_alone || is_mute(f)),
        .broken = list_broken_services(f, memory)};
}
