/* Reads the hosts that have joined or returned since the apply began. fleet/newcomers.h decides
 * which of them get a call, and for which services. */
#include "apply_state.h"
#include "fleet_pages.h"
#include "groups.h"
#include "newcomers.h"

enum { SINGLE_READS_MAX = 8 }; /* with more absent hosts, all records are read */

static bool is_known(const struct apply *a, const char *name)
{
    return snapshot_host(&a->store, bytes_str(name)) != NULL;
}

static bool is_concerned(const struct apply *a, const json_t *groups)
{
    v3_for_each (group, groups) {
        if (texts_have(a->touched, json_string_value(group))) {
            return true;
        }
    }
    return false;
}

static struct texts list_redefined(const void *data, const char *group, struct arena *memory)
{
    const struct changeset *change = data;
    const struct site_group *g = site_find_group(&change->site, group);

    return g != NULL ? changeset_redefined(change, g, memory) : (struct texts){0};
}

static void admit(struct apply *a, const struct host_record *record, struct texts groups)
{
    const char *first = a->change.site.first;

    newcomer_admit(&a->roll,
        &(struct newcomer_terms){.asked = plan_answers_hosts(&a->answers),
            .writes = &a->change.writes,
            .redefined = list_redefined,
            .data = &a->change},
        &(struct roll_facts){.name = record->head.name,
            .groups = groups,
            .record = record,
            .asked = plan_answers_find(&a->answers, record->head.name),
            .is_first = first != NULL && texts_have(groups, first)});
}

/* Reads the records matching the pattern, or all if it is NULL, and admits each absent host that
 * runs now. */
static int admit_running(struct apply *a, const char *pattern, json_t *absent)
{
    _cleanup_fleet_ struct fleet now = {0};
    const int r = pattern != NULL ? fleet_read(a->cli, pattern, &now, &a->error)
                                  : fleet_read_brief(a->cli->rpc, &now, &a->error);

    for (size_t i = 0; i < now.n && r == 0; i++) {
        const char *name = now.hosts[i]->head.name;

        if (json_object_get(absent, name) != NULL) {
            admit(a, now.hosts[i], field_texts(&a->memory, absent, name));
        }
    }
    return r;
}

int apply_admit_newcomers(struct apply *a)
{
    json_auto_t *all = NULL, *absent = json_object();
    const char *name;
    json_t *groups;
    int r = groups_read_hosts(a->cli->rpc, &all, &a->error);

    json_object_foreach(all, name, groups)
    {
        if (newcomer_is_expected(&a->roll, name) && is_concerned(a, groups)) {
            (void)json_object_set(absent, name, groups);
        }
    }
    if (r != 0) {
        return r;
    }
    if (json_object_size(absent) > SINGLE_READS_MAX) {
        return admit_running(a, NULL, absent);
    }
    json_object_foreach(absent, name, groups)
    {
        r = admit_running(a, name, absent);
        if (r != 0) {
            return r;
        }
    }
    return 0;
}

json_t *apply_settle_newcomers(struct apply *a)
{
    json_auto_t *all = NULL;
    json_t *uncalled = json_array(), *groups;
    const char *name;

    host_table_for_each (h, a->turns.all) {
        if (h->is_newcomer && h->turn.state != TURN_SKIPPED && !is_known(a, h->candidate.host)) {
            snapshot_add_host(&a->store, h->candidate.host, h->groups);
        }
    }
    /* The list only informs the user, so a failure is ignored. */
    (void)groups_read_hosts(a->cli->rpc, &all, NULL);
    json_object_foreach(all, name, groups)
    {
        const bool is_new = !is_known(a, name) && apply_host_named(a, name) == NULL;

        if (is_new && is_concerned(a, groups)) {
            json_array_append_new(uncalled, text_json(name));
        }
    }
    return uncalled;
}
