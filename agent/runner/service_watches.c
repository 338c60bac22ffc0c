/* Implements the callbacks of struct runner_env that concern setups, crashes and edited files.
 * Each event goes to all affected runners. */
#include "service_watches.h"

#include "record_store.h"
#include "service_facts.h"
#include "setup_record.h"

/* ---- setups ---- */

/* An apply may take over a setup that a new host has not finished yet. The host's other services
 * still need what it installs, so their first files keep waiting for it. */
static bool shares_setups(const struct service_entry *own, const struct service_entry *e)
{
    if (e->feed->is_in_tryout == own->feed->is_in_tryout) {
        return true;
    }
    return e->feed->is_in_tryout && !setups_know_service(own->set->runners.dir, own->feed->s);
}

static bool is_in_circle(
    const struct service_entry *own, struct service_entry *e, enum setup_circle circle)
{
    if (circle == SETUPS_ALL) {
        return true;
    }
    if (e == own || !shares_setups(own, e)) {
        return false;
    }
    if (!e->feed->is_in_tryout && e->set->runners.awaits_version(e) != NULL) {
        return false;
    }
    return circle == SETUPS_OF_OTHERS || strcmp(e->name, own->name) < 0;
}

static bool has_due_setup(void *data, enum setup_circle circle)
{
    const struct service_entry *own = data;

    service_set_for_each_with_guests (e, own->set) {
        if (!e->is_leaving && runner_has_due_setup(e->runner) && is_in_circle(own, e, circle)) {
            return true;
        }
    }
    return false;
}

static bool has_setups(void *data)
{
    service_set_for_each_with_guests (e, ((const struct service_entry *)data)->set) {
        if (runner_has_setup(e->runner)) {
            return true;
        }
    }
    return false;
}

static bool awaits_first_files_for(const struct service_entry *e, const char *unit)
{
    _cleanup_str_list_ struct str_list units = service_units(e->feed->s, UNIT_GETS_JOB);
    _cleanup_record_set_ struct record_set record = {0};

    if (e->is_leaving || runner_is_off(e->runner) || !str_list_has(&units, unit)) {
        return false;
    }
    record = record_store_service(e->set->runners.dir, e->name);
    return setups_awaits_first_files(&record);
}

static bool lacks_first_files(const struct service_set *set, const char *unit)
{
    service_set_for_each_with_guests (e, set) {
        if (awaits_first_files_for(e, unit)) {
            return true;
        }
    }
    return false;
}

/* A unit that a setup has started runs with the defaults of its package, so the first files of a
 * service restart it. Once all services of the unit have their files, this removes the unit from
 * the setup's record, so that a service added later does not restart it. */
static void on_kept(void *data)
{
    const struct service_entry *own = data;
    const char *directory = own->set->setups.directory;
    _cleanup_str_list_ struct str_list units = service_units(own->feed->s, UNIT_GETS_JOB);

    for (size_t i = 0; i < units.n; i++) {
        const char *unit = units.items[i];

        if (setup_record_has_unit(directory, unit) && !lacks_first_files(own->set, unit)) {
            setup_record_remove_unit(directory, unit);
        }
    }
}

static bool on_setups_tick(struct setups *all)
{
    bool is_waiting = false;

    service_set_for_each_with_guests (e, container_of(all, struct service_set, setups)) {
        is_waiting = runner_poll_setup(e->runner) || is_waiting;
    }
    return is_waiting;
}

static void on_setups_news(struct setups *all)
{
    struct service_set *set = container_of(all, struct service_set, setups);

    set->on_status(set->data, true);
}

static void init_setups(struct service_set *set)
{
    set->setups = (struct setups){
        .command = set->runners.command, .on_tick = on_setups_tick, .on_news = on_setups_news};
    setups_init(&set->setups, set->o->state_dir);
    if (set->o->preview == PREVIEW_NONE && !set->o->sync_only) {
        set->runners.setups = &set->setups;
    }
}

/* ---- crashes ---- */

/* A dependent unit may exit and restart during a change without counting as crashed. The unit may
 * belong to another service, so all runners are asked first, and then all get the answer. */
static void on_crash(void *data, const char *unit)
{
    struct service_set *set = data;
    bool is_retry = false;

    service_set_for_each_with_guests (e, set) {
        is_retry = runner_take_retry(e->runner, unit) || is_retry;
    }
    service_set_for_each_with_guests (e, set) {
        runner_take_crash(e->runner, unit, is_retry);
    }
}

static void on_unit(void *data, const char *unit)
{
    crash_watch_add(((struct service_entry *)data)->set->crashes, unit);
}

void service_watches_add_units(const struct service_set *set, const struct service *s)
{
    _cleanup_str_list_ struct str_list units = service_units(s, UNIT_ANY_VERB);

    for (size_t i = 0; i < units.n; i++) {
        crash_watch_add(set->crashes, units.items[i]);
    }
}

/* ---- files on this host ---- */

void service_watches_add_file(void *data, const char *dest)
{
    const struct service_set *set = ((struct service_entry *)data)->set;

    if (set->drift != NULL && !set_names_directory(dest)) {
        drift_watch(set->drift, dest);
    }
}

static bool is_same_file(const struct service_file *f, const char *directory, const char *name)
{
    const char *dest_name = strrchr(f->dest, '/') + 1;
    size_t len = (size_t)(dest_name - 1 - f->dest);

    if (f->each != NULL && set_names_directory(f->dest)) {
        _cleanup_free_ char *path = xasprintf("%s/%s", directory, name != NULL ? name : dest_name);
        _cleanup_free_ char *member = set_name_in(f->dest, path);

        return member != NULL;
    }
    return strlen(directory) == len && memcmp(f->dest, directory, len) == 0 &&
        (name == NULL || f->each != NULL || strcmp(dest_name, name) == 0);
}

static void on_file_changed(void *data, const char *directory, const char *name)
{
    service_set_for_each (e, (struct service_set *)data) {
        if (e->feed->is_in_tryout) { /* It writes its files itself, and a round follows its end. */
            continue;
        }
        for (size_t i = 0; i < e->feed->s->n_files && !e->is_touched; i++) {
            e->is_touched = is_same_file(&e->feed->s->files[i], directory, name);
        }
    }
}

/* Sends EVENT_EDIT to each idle service with an edited file. Returns false if a busy service
 * must be told later. */
static bool on_files_settled(void *data)
{
    bool all = true;

    service_set_for_each (e, (struct service_set *)data) {
        /* a tryout ignores edits, since a round follows its end */
        e->is_touched = e->is_touched && !e->feed->is_in_tryout;
        if (e->is_touched && cycle_is_at_rest(runner_cycle(e->runner))) {
            e->is_touched = false;
            runner_tell(e->runner, (struct cycle_event){.kind = EVENT_EDIT});
        }
        all = all && !e->is_touched;
    }
    return all;
}

/* ---- life ---- */

void service_watches_start(struct service_set *set)
{
    static const struct drift_handler handler = {on_file_changed, on_files_settled};
    const struct agent_options *o = set->o;
    struct runner_env *env = &set->runners;

    env->has_due_setup = has_due_setup;
    env->has_setups = has_setups;
    env->on_kept = on_kept;
    env->on_file = service_watches_add_file;
    env->on_unit = on_unit;
    init_setups(set);
    set->drift = !o->once && o->ct == NULL ? drift_new(env->command.loop, &handler, set) : NULL;
    set->crashes = !o->once ? crash_watch_new(env->command.loop, on_crash, set) : NULL;
}
