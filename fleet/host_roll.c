/* A host is changed if its answer to the plan has a service of the site that would change. Each
 * other running host may become a witness. */
#include "host_roll.h"

void host_roll_deinit(struct host_roll *roll)
{
    free(roll->turns->all.hosts);
    free(roll->hosts);
    name_set_deinit(&roll->names);
    arena_deinit(&roll->memory);
    *roll = (struct host_roll){.turns = roll->turns};
}

const struct roll_host *host_roll_find(const struct host_roll *roll, const char *name)
{
    size_t i;

    return name_set_find(&roll->names, name, &i) ? &roll->hosts[i] : nullptr;
}

struct apply_host *host_roll_entry(const struct host_roll *roll, const char *name)
{
    const struct roll_host *h = host_roll_find(roll, name);

    return h != nullptr && h->has_entry ? &roll->turns->all.hosts[h->position] : nullptr;
}

static struct roll_host *enrol(struct host_roll *roll, const struct roll_facts *f)
{
    const size_t i = name_set_add(&roll->names, f->name);

    if (i == roll->n) {
        LIST_ADD(roll->hosts, roll->n) =
            (struct roll_host){.name = roll->names.items[i], .groups = f->groups};
    }
    return &roll->hosts[i];
}

static struct apply_host new_entry(
    struct host_roll *roll, const struct roll_host *h, const struct roll_facts *f)
{
    _cleanup_free_ char *groups_text = json_take_text(texts_json(f->groups));

    return (struct apply_host){.candidate = {.host = h->name,
                                   .is_first = f->is_first,
                                   .order = "",
                                   .groups = text_keep(&roll->memory, groups_text),
                                   .state = CANDIDATE_HEALTHY},
        .groups = f->groups,
        .zone = ""};
}

static bool can_be_witness(const struct host_record *record, const struct plan_host *asked)
{
    if (!record->is_alive || !record->head.takes_site || record->head.pause.is_set) {
        return false;
    }
    /* If the pin has other groups or another name, the host watches the wrong key for its call. */
    if (record->head.pin == PIN_OTHER_HOST) {
        return false;
    }
    return asked == nullptr || !plan_host_is_absent(asked);
}

void host_roll_add(struct host_roll *roll, const struct roll_facts *f)
{
    struct host_table *all = &roll->turns->all;
    struct roll_host *h = enrol(roll, f);
    struct apply_host entry = new_entry(roll, h, f);

    h->has_record = f->record != nullptr;
    entry.has_failed_before = f->has_failed_before;
    if (f->asked != nullptr) {
        h->coverage = host_entry_add_answer(&roll->memory, &entry, f->record, &f->asked->answer);
    }
    if (f->record == nullptr || f->groups.n == 0) {
        return;
    }
    entry.zone = f->zone;
    entry.is_beside_member = f->record->head.is_beside_member;
    host_entry_add_record(&entry, f->record);
    if (apply_host_changes(&entry) || can_be_witness(f->record, f->asked)) {
        h->has_entry = true;
        h->position = all->n;
        LIST_ADD(all->hosts, all->n) = entry;
    }
}

void host_roll_count_group(struct host_roll *roll, struct plan_hosts asked, const char *group)
{
    plan_hosts_for_each (h, asked) {
        if (h->is_needed && texts_have(h->groups, group)) {
            turnout_add_asked(&roll->turns->turnout, group, plan_host_is_absent(h));
        }
    }
}

/* The coordinator must still be able to read the old table while it takes the new one. */
static void append_newcomer(struct coordinator *turns, const struct apply_host *entry)
{
    const struct host_table before = turns->all;
    const struct host_table all = {xcalloc(before.n + 1, sizeof(*entry)), before.n + 1};

    memcpy(all.hosts, before.hosts, before.n * sizeof(*entry));
    all.hosts[before.n] = *entry;
    coordinator_take_newcomer(turns, all);
    free(before.hosts);
}

void host_roll_add_newcomer(
    struct host_roll *roll, const struct roll_facts *f, const struct plan_answer *answer)
{
    struct roll_host *h = enrol(roll, f);
    struct apply_host entry = new_entry(roll, h, f);
    const enum host_coverage coverage =
        host_entry_add_answer(&roll->memory, &entry, f->record, answer);

    if (coverage != HOST_COVERED) {
        h->coverage = coverage;
    }
    if (!apply_host_changes(&entry)) {
        return;
    }
    entry.has_dropped_out = f->asked != nullptr && f->asked->is_awaited;
    h->has_entry = true;
    h->position = roll->turns->all.n;
    append_newcomer(roll->turns, &entry);
    if (h->coverage == HOST_ABSENT) {
        h->coverage = HOST_COVERED;
    }
}
