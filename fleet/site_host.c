/* Most hosts have the version when it is written, so the wait is for the untested hosts. */
#include "site_host.h"

/* Returns whether the host was silent or paused in the plan, or has left or missed its turn. */
static bool is_mute(const struct site_host_facts *f)
{
    const struct apply_host *entry = f->entry;

    if (entry != nullptr) {
        return entry->turn.state == TURN_SKIPPED &&
            (entry->has_dropped_out || !entry->turn.has_claimed);
    }
    if (f->asked == nullptr) {
        return false;
    }
    if (f->asked->is_awaited) {
        return !f->asked->is_working;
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
    if (f->is_left_alone && f->has_failed_live_version) {
        return list_refusing_services(f->record, memory);
    }
    if (f->entry == nullptr) {
        return (struct texts){};
    }
    return f->entry->turn.state == TURN_HOLDING ? f->entry->set_aside : f->entry->excused;
}

struct site_host site_host_of(const struct site_host_facts *f, struct arena *memory)
{
    return (struct site_host){.name = f->name,
        .is_unchanged = f->has_plan && (f->asked == nullptr || f->asked->answer.n_lines == 0),
        .is_excused = !f->is_strict && (f->is_left_alone || is_mute(f)),
        .broken = list_broken_services(f, memory)};
}
