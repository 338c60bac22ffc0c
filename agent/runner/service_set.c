/* Keeps the list of services, and implements the callbacks of struct runner_env. An entry lives
 * until its runner has stopped, which is always in a later iteration of the event loop. So no
 * entry disappears while a function walks the list. */
#include "service_set.h"

#include "argv.h"
#include "clock.h"
#include "first_services.h"
#include "log.h"
#include "preview.h"
#include "saved_values.h"
#include "service_facts.h"
#include "service_watches.h"
#include "state_queue.h"

static struct service_entry *find_with_guests(const struct service_set *set, const char *name)
{
    service_set_for_each_with_guests (e, set) {
        if (!e->is_leaving && strcmp(e->name, name) == 0) {
            return e;
        }
    }
    return NULL;
}

struct service_entry *service_set_find(const struct service_set *set, const char *name)
{
    struct service_entry *e = find_with_guests(set, name);

    return e != NULL && !e->is_guest ? e : NULL;
}

bool service_set_any(const struct service_set *set, bool (*is)(const struct cycle *c))
{
    service_set_for_each_with_guests (e, set) {
        if (is(runner_cycle(e->runner))) {
            return true;
        }
    }
    return false;
}

void service_set_fill_mask(const struct service_set *set, struct mask *mask)
{
    service_set_for_each_with_guests (e, set) {
        runner_fill_mask(e->runner, mask);
    }
}

void service_set_mask(void *set, struct bytes text, struct strbuf *out)
{
    _cleanup_mask_ struct mask mask = {
        .marks = marks_known(((struct service_set *)set)->runners.marks)};

    service_set_fill_mask(set, &mask);
    mask_apply(&mask, text, out);
}

static bool has_reporting_job(struct job_mask *m)
{
    service_set_for_each_with_guests (e, container_of(m, struct service_set, job_mask)) {
        if (runner_has_reporting_job(e->runner)) {
            return true;
        }
    }
    return false;
}

static void fill_job_mask(struct job_mask *m, struct mask *mask)
{
    service_set_fill_mask(container_of(m, struct service_set, job_mask), mask);
}

static void init_job_mask(struct service_set *set)
{
    set->job_mask = (struct job_mask){.dir = set->runners.dir,
        .marks = set->runners.marks,
        .is_needed = has_reporting_job,
        .fill = fill_job_mask};
    if (set->o->preview == PREVIEW_NONE && set->runners.marks != NULL) {
        job_mask_open(&set->job_mask, set->runners.command.loop);
    }
}

void service_set_mask_proposed(const struct service_set *set, const struct service *s,
    const struct mirror *values, struct mask *mask)
{
    _cleanup_(recall_deinit) struct recall recall = {0};

    kept_recall_load(set->runners.dir, s->name, &recall);
    mask_add_service(mask, s, values, &recall);
}

/* ---- news of runners ---- */

static bool take_outcome(struct service_entry *e)
{
    struct service_line s = runner_status(e->runner);
    struct feed *f = e->feed;
    bool is_redefining = s.is_redefined && !s.is_settled && s.state == SERVICE_OK;
    bool ret = (e->was_redefining && !is_redefining) || s.state != e->state;

    e->was_redefining = is_redefining;
    e->state = s.state;
    if (f->awaited != 0 && !f->has_news && !f->is_dirty && !is_redefining &&
        (s.is_settled || s.rendered_revision >= f->awaited)) {
        f->awaited = 0;
        return true;
    }
    return ret;
}

bool service_set_take_outcomes(struct service_set *set)
{
    bool ret = false;

    service_set_for_each (e, set) {
        ret = take_outcome(e) || ret;
    }
    return ret;
}

static void leave(struct service_entry *e)
{
    e->is_leaving = true;
    source_drop(e->set->source, e->feed);
    runner_stop(e->runner);
}

static void on_status(void *data)
{
    struct service_entry *e = data;
    struct service_set *set = e->set;

    for (size_t i = 0; !e->is_leaving && i < e->feed->s->n_files; i++) {
        if (e->feed->s->files[i].tree == NULL) {
            service_watches_add_file(e, e->feed->s->files[i].dest);
        }
    }
    set->on_status(set->data, take_outcome(e));
}

/* Ends a removed service once its files are gone. If the removal fails, the runner retries, and
 * this is not called yet. */
static void on_retired(void *data)
{
    struct service_entry *e = data;

    if (!e->is_leaving) {
        log_info("no longer configured, and has given its files up service=%s", e->name);
        leave(e);
    }
}

static void tell_listener(const struct service_set *set)
{
    if (set->listener.on_step != NULL) {
        set->listener.on_step(set->listener.data);
    }
}

/* Removes the generated files of a service. They may contain secrets, and if the service
 * returns, its hook must get all keys again. */
static int remove_generated(const struct state_dir *dir, const char *name)
{
    _cleanup_free_ char *keys = xasprintf(STATE_GENERATED "/%s" SERVICE_KEYS_SUFFIX, name);
    _cleanup_free_ char *setup = xasprintf(STATE_GENERATED "/%s" SERVICE_SETUP_SUFFIX, name);
    _cleanup_free_ char *memory = xasprintf(STATE_HOOKS "/%s", name);

    (void)unlinkat(dir->fd, keys, 0);
    (void)unlinkat(dir->fd, setup, 0);
    (void)dir_remove_at(dir->fd, memory);
    return 0;
}

/* Removes the saved state of a service, except for the records of its paths. */
static void forget_service(const struct state_dir *dir, const char *name)
{
    static const char *const directories[] = {
        STATE_COHORTS, STATE_VALUES, STATE_INSTANCES, STATE_JOURNALS, STATE_LEFT_DOWN, STATE_FIRST};

    state_queue_call(dir, record_store_remove_service, name);
    state_queue_call(dir, remove_generated, name);
    for (size_t i = 0; i < ARRAY_SIZE(directories); i++) {
        state_queue_write(dir, directories[i], name, (struct bytes){0});
    }
    (void)unlinkat(dir->output_fd, name, 0);
}

static void on_stopped(void *data)
{
    struct service_entry *e = data;
    struct service_set *set = e->set;

    list_del(&e->link);
    if (e->is_leaving && !e->is_guest) {
        forget_service(set->runners.dir, e->name);
    }
    service_line_memo_deinit(&e->memo);
    free(e->name);
    free(e);
    if (set->stop == STOP_NONE) {
        /* Services get no values while another service is leaving, so wake them now. */
        feeds_tell(set->runners.feeds, FEED_WAKE);
    }
    tell_listener(set);
    set->on_status(set->data, true);
}

static void preview(void *data, const struct rendered *rendered)
{
    struct service_set *set = ((struct service_entry *)data)->set;
    int outcome = set->o->preview == PREVIEW_DRY
        ? preview_show_dry(rendered)
        : preview_show(rendered, set->o->preview == PREVIEW_DIFFS);

    set->preview_outcome = MAX(set->preview_outcome, outcome);
}

/* Returns whether the service may share its program with other services. This is so in exec
 * mode, with consul-template's options, and during a tryout. */
static bool may_share_program(const struct service_entry *e)
{
    return e->set->o->ct != NULL || e->set->o->program != NULL || e->feed->is_in_tryout;
}

/* Returns whether `own` must delay its reload while `other` stops units. It must only if they
 * may share a program, or if its own units may need the port of a stopping unit. */
static bool waits_for_stop(const struct service_entry *own, const struct service_entry *other)
{
    const bool stops =
        other->stops_units || runner_cycle(other->runner)->attempt.state == ATTEMPT_STOPPING_UNITS;

    if (!stops || runner_cycle(own->runner)->attempt.is_live_only) {
        return false;
    }
    return service_first_reload(other->feed->s) != NULL || runner_has_unit_tasks(own->runner);
}

static bool is_any_writing(const struct service_set *set)
{
    service_set_for_each_with_guests (e, set) {
        if (may_share_program(e) && cycle_is_writing(runner_cycle(e->runner))) {
            return true;
        }
    }
    return false;
}

static bool others_write(void *data)
{
    const struct service_entry *own = data;

    if (!may_share_program(own)) {
        return false;
    }
    service_set_for_each_with_guests (e, own->set) {
        if (may_share_program(e) && waits_for_stop(own, e)) {
            return true;
        }
    }
    return is_any_writing(own->set);
}

static bool is_any_runner(const struct service_entry *own, bool (*is_such)(const struct runner *r))
{
    service_set_for_each_with_guests (e, own->set) {
        if (is_such(e->runner)) {
            return true;
        }
    }
    return false;
}

static bool others_delay_checks(void *data)
{
    return is_any_runner(data, runner_delays_checks);
}

static bool others_swap(void *data)
{
    return is_any_runner(data, runner_swaps_step);
}

static uint64_t step_id(const struct service_set *set)
{
    uint64_t id = 0;

    service_set_for_each_with_guests (e, set) {
        id += runner_step_id(e->runner);
    }
    return id;
}

static const struct trial_base *find_base(void *data)
{
    const struct service_entry *own = data;
    struct step_base *base = &own->set->step_base;
    const uint64_t id = step_id(own->set);
    _cleanup_(step_files_deinit) struct step_files step = {0};

    if (id == runner_step_id(own->runner)) {
        return NULL;
    }
    if (!step_base_is_current(base, id)) {
        service_set_for_each_with_guests (e, own->set) {
            runner_add_to_step(e->runner, &step);
        }
        step_base_renew(base, &step, id);
    }
    return &base->trial;
}

static void on_step(void *data, bool has_written)
{
    const struct service_entry *own = data;

    if (runner_cycle(own->runner)->state == CYCLE_STAGING) {
        /* Renew the mask for jobs before any file has the new secrets. */
        job_mask_wake(&own->set->job_mask);
    }
    if (own->set->step_base.trial.is_open && step_id(own->set) == 0) {
        trial_base_close(&own->set->step_base.trial);
    }
    if (own->feed->is_in_tryout && !others_delay_checks(data)) {
        service_set_for_each_with_guests (e, own->set) {
            runner_check_step(e->runner);
        }
    }
    if (has_written && may_share_program(own) && !is_any_writing(own->set)) {
        service_set_for_each_with_guests (e, own->set) {
            runner_go_on(e->runner);
        }
    }
    tell_listener(own->set);
}

void service_set_end_stop(struct service_entry *e)
{
    if (e->stops_units) {
        e->stops_units = false;
        on_step(e, true);
    }
}

const struct finding *service_set_awaits_version(const struct service_entry *e)
{
    const struct service_set_listener *l = &e->set->listener;

    return l->awaits_version != NULL ? l->awaits_version(l->data, e) : NULL;
}

static const struct finding *awaits_version(void *data)
{
    return service_set_awaits_version(data);
}

static struct wanted_paths *wanted_paths(void *data)
{
    const struct service_entry *e = data;

    return e->is_dropped ? NULL : e->set->paths;
}

/* ---- the configuration ---- */

/* A service with a wrong configuration goes on as before, unless its files belong to another
 * service.
 */
static bool keeps_files(const struct services_config *c, const struct service *s)
{
    for (size_t i = 0; i < s->n_files; i++) {
        const struct claim *claim = claims_find(&c->claims, s->files[i].dest);

        if (claim != NULL && strcmp(claim->service, s->name) != 0) {
            return false;
        }
    }
    return true;
}

bool service_set_keeps(const struct services_config *c, const struct service *s)
{
    for (size_t i = 0; i < c->n; i++) {
        if (strcmp(c->services[i]->name, s->name) == 0) {
            return true;
        }
    }
    for (size_t i = 0; i < c->n_faults; i++) {
        if (strcmp(c->faults[i].name, s->name) == 0) {
            return keeps_files(c, s);
        }
    }
    return false;
}

static bool shares_dest(const struct service *s, const struct service *other)
{
    for (const struct service_file *f = other->files; f < other->files + other->n_files; f++) {
        const char *pattern = service_file_pattern(f);

        if (f > other->files && strcmp(pattern, service_file_pattern(f - 1)) == 0) {
            continue;
        }
        for (size_t i = 0; i < s->n_files; i++) {
            if (pattern_matches(pattern, s->files[i].dest)) {
                return true;
            }
        }
    }
    return false;
}

bool service_set_has_new_commands(
    const struct service_set *set, const struct service *previous, const struct service *s)
{
    if (previous != NULL) {
        return !service_acts_alike(previous, s);
    }
    service_set_for_each (e, set) {
        const struct service *other = runner_installed(e->runner);

        if (other == NULL || runner_is_installed_off(e->runner) || strcmp(e->name, s->name) == 0) {
            continue;
        }
        if (service_acts_alike(other, s) && shares_dest(s, other)) {
            return false;
        }
    }
    return true;
}

/* Returns whether a removed service must keep running. A late host keeps the service, so that the
 * previous version is still complete if the new version fails. The exception is a service whose
 * file another service writes already. */
static bool outlives_removal(const struct service_entry *dropped)
{
    bool is_late = false;

    if (!service_is_tested_in_applies(dropped->feed->s) ||
        service_set_awaits_version(dropped) == NULL) {
        return false;
    }
    service_set_for_each (e, dropped->set) {
        if (e->is_dropped || e->is_leaving || e->is_retiring) {
            continue;
        }
        if (service_set_awaits_version(e) != NULL) {
            is_late = true;
        } else if (shares_dest(e->feed->s, dropped->feed->s)) {
            return false;
        }
    }
    return is_late;
}

static void end_dropped(struct service_entry *e)
{
    e->is_dropped = false;
    if (e->feed->s->group != NULL && wanted_paths_remove_files(e->set->paths)) {
        e->is_retiring = true;
        runner_retire(e->runner);
    } else {
        log_info("no longer configured, the files stay as they are service=%s", e->name);
        leave(e);
    }
}

static void drop_services(struct service_set *set, const struct services_config *c)
{
    service_set_for_each (e, set) {
        e->is_dropped = !e->is_leaving && !e->is_retiring && !service_set_keeps(c, e->feed->s);
    }
}

static void apply_options(const struct agent_options *o, struct service *s)
{
    if (o->sync_only) {
        command_set(&s->check, NULL);
        command_set(&s->reload, NULL);
        command_set(&s->verify, NULL);
        command_set(&s->restart, NULL);
        for (size_t i = 0; i < s->n_files; i++) {
            command_set(&s->files[i].check, NULL);
            command_set(&s->files[i].reload, NULL);
        }
    }
    if (o->program != NULL && s->reload.argv == NULL) {
        (void)argv_split(SERVICE_COMMAND_PROGRAM, &s->reload.argv, NULL);
    }
}

static struct service_entry *add_entry(struct service_set *set, struct service *s_consume)
{
    struct service_entry *e = xmalloc(sizeof(*e));

    *e = (struct service_entry){.set = set, .name = xstrdup(s_consume->name)};
    e->runner = runner_new(&set->runners, s_consume, e);
    e->feed = runner_feed(e->runner);
    list_add_tail(&set->entries, &e->link);
    return e;
}

static void take_back(struct service_entry *e)
{
    e->is_retiring = true;
    runner_retire(e->runner);
}

void service_set_take_back(struct service_set *set, const struct service *s)
{
    take_back(add_entry(set, service_ref(s)));
}

void service_set_add_dropped(struct service_set *set, const struct service *s)
{
    struct service_entry *e = add_entry(set, service_ref(s));

    e->is_dropped = true;
    service_watches_add_units(set, s);
    runner_configure(e->runner);
}

static bool is_host_new(struct service_set *set, const struct services_config *c)
{
    service_set_for_each_with_guests (e, set) {
        if (first_services_has_files(set->runners.dir, e->feed->s)) {
            return false;
        }
    }
    for (size_t i = 0; i < c->n; i++) {
        if (first_services_has_files(set->runners.dir, c->services[i])) {
            return false;
        }
    }
    return true;
}

static void take_service(struct service_set *set, struct service **s, bool is_new_host)
{
    struct service_entry *e = find_with_guests(set, (*s)->name);

    apply_options(set->o, *s);
    service_watches_add_units(set, *s);
    if (e == NULL) {
        e = add_entry(set, TAKE_PTR(*s));
        e->feed->is_of_new_host = first_services_note(set->runners.dir, e->feed->s, is_new_host);
        runner_configure(e->runner);
        return;
    }
    if (!e->is_retiring && !e->is_guest && service_equal(e->feed->s, *s)) {
        runner_set_config_error(e->runner, NULL);
    } else {
        e->is_retiring = e->is_guest = false;
        runner_set_service(e->runner, TAKE_PTR(*s));
    }
}

static void take_faults(struct service_set *set, struct services_config *c)
{
    service_faults_free(set->faults, set->n_faults);
    set->faults = TAKE_PTR(c->faults);
    set->n_faults = c->n_faults;
    c->n_faults = 0;
    set->faults_since_ms = clock_wall_ms();
    for (size_t i = 0; i < set->n_faults; i++) {
        const struct service_fault *f = &set->faults[i];
        struct service_entry *e = service_set_find(set, f->name);

        log_error("the configuration of a service is wrong, %s: %s service=%s",
            e != NULL ? "the previous one stays in use" : "its files stay as they are", f->text,
            f->name);
        if (e != NULL) {
            runner_set_config_error(e->runner, f->text);
        }
    }
}

/* Returns whether the saved state of this service is still needed. A service with a wrong
 * configuration needs it too, and so does a service that is still stopping. */
static bool has_service(const struct service_set *set, const char *name)
{
    service_set_for_each_with_guests (e, set) {
        if (strcmp(e->name, name) == 0) {
            return true;
        }
    }
    for (size_t i = 0; i < set->n_faults; i++) {
        if (strcmp(set->faults[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

/* Forgets the saved state of removed services, and returns whether there were any. A single run
 * (once) forgets nothing, since it may use another configuration with the same state directory. */
static bool forget_lost_services(const struct service_set *set)
{
    _cleanup_str_list_ struct str_list names = record_store_list_services(set->runners.dir);
    bool has_forgotten = false;

    if (set->o->once || site_follower_is_unread(set->runners.feeds->site)) {
        return false;
    }
    for (size_t i = 0; i < names.n; i++) {
        if (!has_service(set, names.items[i])) {
            forget_service(set->runners.dir, names.items[i]);
            has_forgotten = true;
        }
    }
    return has_forgotten;
}

static void end_all_dropped(struct service_set *set)
{
    service_set_for_each (e, set) {
        if (e->is_dropped && !e->feed->is_in_tryout && !outlives_removal(e)) {
            end_dropped(e);
        }
    }
}

void service_set_end_dropped(struct service_set *set)
{
    if (set->stop != STOP_NONE) {
        return;
    }
    end_all_dropped(set);
    if (forget_lost_services(set)) { /* other services inherit their paths */
        feeds_tell(set->runners.feeds, FEED_WAKE);
    }
    service_set_announce(set);
}

/* ---- instances ---- */

static const struct service *announced(void *data)
{
    const struct service_entry *e = data;

    if (e->announced != NULL) {
        return e->announced;
    }
    if (e->is_guest || e->is_leaving || e->is_retiring) {
        return NULL;
    }
    return service_set_awaits_version(e) != NULL ? runner_installed(e->runner) : e->feed->s;
}

/* Returns whether the announced definition `s` is switched off. */
static bool is_off(const struct service_entry *e, const struct service *s)
{
    if (e->announced != NULL) {
        return runner_is_off(e->runner);
    }
    return s == e->feed->s ? runner_is_stored_off(e->runner) : runner_is_installed_off(e->runner);
}

void service_set_announce(const struct service_set *set)
{
    if (set->runners.announcer == NULL || set->stop != STOP_NONE) {
        return;
    }
    service_set_for_each_with_guests (e, set) {
        const struct service *s = announced(e);

        if (s != NULL && !is_off(e, s)) {
            announcer_want(set->runners.announcer, &s->announce);
        }
    }
    announcer_commit(set->runners.announcer);
}

static void on_condition(void *data)
{
    const struct service_entry *e = data;

    if (!e->feed->is_in_tryout) {
        service_set_announce(e->set);
    }
}

void service_set_doubt(void *set, const struct announce_spec *spec)
{
    service_set_for_each (e, (struct service_set *)set) {
        if (announce_spec_equal(&e->feed->s->announce, spec)) {
            runner_tell(e->runner, (struct cycle_event){.kind = EVENT_DOUBT});
        }
    }
}

void service_set_take_drain_news(void *set)
{
    service_set_for_each_with_guests (e, (struct service_set *)set) {
        runner_go_on(e->runner);
    }
    tell_listener(set);
}

/* ---- turns ---- */

struct service_entry *service_set_begin_tryout(struct service_set *set, const struct service *s)
{
    struct service_entry *e = find_with_guests(set, s->name);

    if (e == NULL) {
        e = add_entry(set, service_ref(s));
        e->is_guest = true;
    }
    service_watches_add_units(set, s);
    runner_begin_tryout(e->runner);
    return e;
}

static void stop_entry(const struct service_entry *e)
{
    if (e->feed->is_in_tryout) { /* service_set_release stops it when its tryout ends. */
        return;
    }
    runner_stop(e->runner);
    if (e->set->stop == STOP_ABANDONS && runner_cycle(e->runner)->state != CYCLE_STOPPED) {
        log_warn("stopping: a reload is still running and is left to finish service=%s", e->name);
        runner_tell(e->runner, (struct cycle_event){.kind = EVENT_ABANDON});
    }
}

/* Ends a service that only the tryout had. If its files stay, its record stays too, for the
 * coming configuration. */
static void end_guest(struct service_entry *e, bool has_files)
{
    e->is_guest = has_files;
    if (!has_files && undo_log_exists(e->set->runners.dir->undo_fd, e->name)) {
        take_back(e); /* the rollback has failed, and is repeated */
    } else {
        leave(e);
    }
}

void service_set_release(struct service_entry *e, bool has_files)
{
    e->announced = NULL;
    runner_release(e->runner);
    if (e->set->stop != STOP_NONE) {
        stop_entry(e);
    } else if (e->is_guest) {
        end_guest(e, has_files);
    } else if (e->is_dropped && (has_files || !outlives_removal(e))) {
        end_dropped(e);
    } else if (e->is_retiring || e->feed->feeds->is_paused) {
        /* No new values will wake a removed or paused service. */
        runner_wake(e->runner, EVENT_WAKE);
    }
}

/* ---- life ---- */

void service_set_configure(struct service_set *set, struct services_config *c_consume)
{
    const bool is_new_host = is_host_new(set, c_consume);

    wanted_paths_replace(&set->paths, c_consume->paths);
    drop_services(set, c_consume);
    for (size_t i = 0; i < c_consume->n; i++) {
        take_service(set, &c_consume->services[i], is_new_host);
    }
    take_faults(set, c_consume);
    services_config_deinit(c_consume);
    end_all_dropped(set);
    service_set_announce(set);
    set->on_status(set->data, true);
    (void)forget_lost_services(set);
}

void service_set_init(struct service_set *set)
{
    const struct agent_options *o = set->o;
    struct runner_env *env = &set->runners;

    list_init(&set->entries);
    env->preview = o->preview != PREVIEW_NONE ? preview : NULL;
    env->command.mask = service_set_mask;
    env->command.mask_data = set;
    env->others_write = others_write;
    env->others_delay_checks = others_delay_checks;
    env->others_swap = others_swap;
    env->find_base = find_base;
    env->awaits_version = awaits_version;
    env->wanted_paths = wanted_paths;
    env->announced = announced;
    env->on_step = on_step;
    env->on_status = on_status;
    env->on_condition = on_condition;
    env->on_stopped = on_stopped;
    env->on_retired = on_retired;
    service_watches_start(set);
    init_job_mask(set);
}

void service_set_stop(struct service_set *set)
{
    set->stop = STOP_ASKED;
    set->drift = drift_free(set->drift);
    job_mask_close(&set->job_mask);
    service_set_for_each (e, set) {
        stop_entry(e);
    }
}

void service_set_abandon(struct service_set *set)
{
    set->stop = STOP_ABANDONS;
    service_set_for_each (e, set) {
        stop_entry(e);
    }
}

void service_set_deinit(struct service_set *set)
{
    set->drift = drift_free(set->drift);
    set->crashes = crash_watch_free(set->crashes);
    setups_close(&set->setups);
    job_mask_close(&set->job_mask);
    wanted_paths_replace(&set->paths, NULL);
    service_faults_free(set->faults, set->n_faults);
}
