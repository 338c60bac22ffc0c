/* The services of the agent, and the events for them: changed keys, changed files. A change of a
 * key makes a service dirty when its last render read this key. Dirty services are woken once all
 * changes of a revision have arrived in their group. */
#include "agent_impl.h"
#include "clock.h"
#include "local_values.h"
#include "log.h"
#include "preview.h"
#include "secret_keys.h"
#include "service_record.h"

/* ---- status ---- */

static void report(struct agent *a, bool is_urgent)
{
    if (a->reporter != NULL && a->state != AGENT_STOPPING) {
        reporter_wake(a->reporter, is_urgent);
    }
}

/* Whether a change has got its outcome, for which a command may wait. */
static bool take_outcome(struct agent_service *as)
{
    struct service_status s = reconciler_status(as->reconciler);
    bool is_redefining = s.is_redefined && !s.is_settled && s.condition == SERVICE_OK;
    bool ret = as->was_redefining && !is_redefining;

    as->was_redefining = is_redefining;
    if (as->awaited != 0 && !as->has_news && !as->is_dirty && !is_redefining &&
        (s.is_settled || s.rendered_revision >= as->awaited)) {
        as->awaited = 0;
        return true;
    }
    return ret;
}

static void report_service(struct agent *a, struct agent_service *as)
{
    struct service_status s = reconciler_status(as->reconciler);
    bool is_new = s.condition != as->condition;

    if (is_new && as->condition == SERVICE_OK) {
        as->success_ms = clock_wall_ms();
    } else if (s.condition == SERVICE_OK) {
        as->success_ms = 0;
    }
    as->condition = s.condition;
    report(a, take_outcome(as) || is_new);
}

/* ---- services ---- */

struct agent_service *agent_service_named(struct agent *a, const char *name)
{
    list_for_each (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);

        if (!as->is_leaving && strcmp(reconciler_service(as->reconciler)->name, name) == 0) {
            return as;
        }
    }
    return NULL;
}

/* Two services must never work on the same files. While a service leaves the configuration, its
 * files may already belong to another service, so all services wait for its end. */
static bool service_source(
    void *data, const struct mirror **ret_mirror, int64_t *ret_revision, bool *ret_is_stale)
{
    const struct agent_service *as = data;
    const struct agent *a = as->agent;

    if (a->consul != NULL && !agent_consul_inform(as)) {
        return false;
    }
    *ret_mirror = a->mirror;
    if (reconciler_service(as->reconciler)->n_scopes == 0) {
        *ret_revision = 1;
        *ret_is_stale = false;
        return a->n_leaving == 0;
    }
    *ret_revision = agent_group_revision(as);
    *ret_is_stale = a->o->values == NULL &&
        (a->consul != NULL ? !a->is_online : a->sync == NULL || !sync_current(a->sync));
    if (a->origin != NULL && as->origin != ORIGIN_ACCEPTED && as->origin != ORIGIN_SAVED) {
        return false;
    }
    return *ret_revision != 0 && (!*ret_is_stale || a->stale_allowed) && a->n_leaving == 0 &&
        !agent_site_withholds(as);
}

static void on_service_status(void *data)
{
    struct agent_service *as = data;
    struct agent *a = as->agent;

    if (as->reconciler != NULL && !as->is_leaving) {
        const struct service *s = reconciler_service(as->reconciler);

        report_service(a, as);
        for (size_t i = 0; i < s->n_files && a->drift != NULL; i++) {
            drift_watch(a->drift, s->files[i].dest);
        }
    }
    agent_check_once_later(a);
}

void agent_wake_all(struct agent *a, void (*wake)(struct reconciler *r))
{
    list_for_each (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);

        if (!as->is_leaving) {
            as->is_dirty = agent_site_withholds(as);
            wake(as->reconciler);
        }
    }
}

static void preview(void *data, const struct rendered *rendered)
{
    struct agent *a = ((struct agent_service *)data)->agent;
    int outcome = a->o->preview == PREVIEW_DRY
        ? preview_show_dry(rendered)
        : preview_show(rendered, a->o->preview == PREVIEW_DIFFS);

    a->preview_outcome = MAX(a->preview_outcome, outcome);
}

static void on_service_growth(void *data)
{
    (void)agent_plan_again(((struct agent_service *)data)->agent);
}

static void on_service_stopped(void *data)
{
    struct agent_service *as = data;
    struct agent *a = as->agent;
    const char *name = reconciler_service(as->reconciler)->name;

    list_del(&as->link);
    if (as->is_leaving) {
        a->n_leaving--;
        service_record_remove(a->services_fd, name);
        (void)unlinkat(a->output_fd, name, 0);
        reconciler_forget_values(as->reconciler);
    }
    host_record_memo_deinit(&as->memo);
    free(as);
    report(a, true);
    if (a->state == AGENT_RUNNING) {
        agent_wake_all(a, reconciler_wake);
    }
    agent_stop_if_idle(a);
}

void agent_add_service(struct agent *a, struct service *s_consume)
{
    struct agent_service *as = xcalloc(1, sizeof(*as));
    const struct reconciler_env env = {
        .loop = &a->loop,
        .rollouts = a->rollouts,
        .marks = a->marks,
        .services_fd = a->services_fd,
        .replaced_fd = a->replaced_fd,
        .output_fd = a->output_fd,
        .is_sandboxed = a->o->is_sandboxed,
        .state_dir = a->o->state_dir,
        .repairs_drift = a->o->once || a->o->interval_ms != 0,
        .is_once = a->o->once,
        .source = service_source,
        .preview = a->o->preview != PREVIEW_NONE ? preview : NULL,
        .on_growth = on_service_growth,
        .program = a->program,
        .always_signals = a->o->ct != NULL,
        .others_write = a->o->ct != NULL || a->program != NULL ? agent_is_writing : NULL,
        .on_status = on_service_status,
        .on_stopped = on_service_stopped,
        .data = as,
    };

    as->agent = a;
    as->is_dirty = true;
    as->reconciler = reconciler_new(&env, s_consume);
    list_add_tail(&a->services, &as->link);
}

void agent_drop_service(struct agent *a, struct agent_service *as)
{
    agent_origin_drop(as);
    as->is_leaving = true;
    a->n_leaving++;
    reconciler_stop(as->reconciler);
}

/* ---- files on this host ---- */

static bool is_same_file(const struct service_file *f, const char *directory, const char *name)
{
    const char *dest_name = strrchr(f->dest, '/') + 1;
    size_t len = (size_t)(dest_name - 1 - f->dest);

    return strlen(directory) == len && memcmp(f->dest, directory, len) == 0 &&
        (name == NULL || f->each != NULL || strcmp(dest_name, name) == 0);
}

static void on_file_changed(void *data, const char *directory, const char *name)
{
    struct agent *a = data;

    list_for_each (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);
        const struct service *s = reconciler_service(as->reconciler);

        for (size_t i = 0; i < s->n_files && !as->is_touched; i++) {
            as->is_touched = is_same_file(&s->files[i], directory, name);
        }
    }
}

/* A service that is busy is looked at later. */
static bool on_files_settled(void *data)
{
    struct agent *a = data;
    bool all = true;

    list_for_each (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);

        if (as->is_touched && reconciler_is_at_rest(as->reconciler)) {
            as->is_touched = false;
            reconciler_look_for_edits(as->reconciler);
        }
        all = all && !as->is_touched;
    }
    return all;
}

const struct drift_handler agent_drift_handler = {on_file_changed, on_files_settled};

/* ---- the store ---- */

static void on_changed(void *data, size_t group, struct bytes key)
{
    struct agent *a = data;
    int64_t revision = mirror_revision(a->mirror, group);
    bool is_rare = a->reporter != NULL &&
        (bytes_is(layered_key_parse(key).setting, SITE_NOTICE) ||
            reporter_note_change(a->reporter, revision, key));

    list_for_each (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);

        if (as->group == group) {
            as->has_news = true;
            as->awaited = is_rare ? MAX(as->awaited, revision) : as->awaited;
            if (reconciler_reads(as->reconciler, key)) {
                as->is_dirty = true;
                reconciler_note_change(as->reconciler, agent_group_revision(as));
            }
        }
    }
}

static void on_loaded(void *data)
{
    struct agent *a = data;

    list_for_each (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);

        if (as->origin != ORIGIN_ACCEPTED || mirror_load_differs(a->mirror, as->group)) {
            as->has_news = as->is_dirty = as->group != AGENT_NO_GROUP;
            reconciler_note_change(as->reconciler, 0);
        }
    }
    agent_origin_note(a);
    agent_origin_reset(a);
    agent_site_on_loaded(a);
    if (a->o->once) {
        (void)uv_timer_again(&a->timer); /* the read may have used nearly all the time */
    }
}

void agent_on_settled(void *data)
{
    struct agent *a = data;
    bool is_urgent = false;

    agent_origin_judge(a);
    agent_site_on_settled(a);
    list_for_each (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);

        if (agent_site_withholds(as)) {
            continue;
        }
        if (as->has_news) {
            as->has_news = false;
            as->revision = agent_group_revision(as);
        }
        if (as->is_dirty) {
            as->is_dirty = false;
            reconciler_wake(as->reconciler);
        } else {
            reconciler_touch(as->reconciler);
        }
        is_urgent = take_outcome(as) || is_urgent;
    }
    report(a, is_urgent); /* also without news: a put of the same value has a new revision */
    if (a->saver != NULL) {
        saver_wake(a->saver);
    }
}

void agent_log_contact(const struct agent *a, enum sync_contact contact, const char *error)
{
    const char *endpoint = v3_client_endpoint(a->client);
    const char *files = a->has_saved_keys && !a->has_followed
        ? "files are rendered from the keys of the last run"
        : "files stay as they are";

    if (contact == SYNC_ONLINE) {
        log_info("following the store endpoint=%s", endpoint);
    } else if (contact == SYNC_REFUSED) {
        log_error("the store refuses this host, %s: %s%s%s", files, error,
            a->has_joined ? "" : ". ", a->has_joined ? "" : a->o->login_advice);
    } else if (!a->has_followed && strncmp(endpoint, "unix:", strlen("unix:")) == 0) {
        /* The store on this host starts together with the agent. */
        log_info("waiting for the store on this host, %s until it answers: %s", files, error);
    } else {
        log_warn("the store does not answer, %s until it does: %s", files, error);
    }
}

static void on_contact(void *data, enum sync_contact contact, const char *error)
{
    struct agent *a = data;
    bool online = contact == SYNC_ONLINE;

    agent_log_contact(a, contact, error);
    a->is_online = online;
    a->is_refused = contact == SYNC_REFUSED;
    a->has_followed = a->has_followed || online;
    if (!online && !a->stale_allowed) {
        a->stale_allowed = true;
        agent_wake_all(a, reconciler_wake);
    } else if (online && a->consul != NULL) { /* a load may not follow */
        agent_wake_all(a, reconciler_wake);
    }
    list_for_each (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);

        reconciler_touch(as->reconciler);
    }
    report(a, false);
    agent_check_once_later(a);
}

struct mirror *agent_plan(struct agent *a)
{
    struct mirror *m = mirror_new(on_changed, a);

    list_for_each (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);
        const struct service *s = reconciler_service(as->reconciler);
        _cleanup_free_ char *denial = agent_denial(a, s);

        /* Until the build, this is the number of the service. */
        as->group = denial == NULL && s->n_scopes > 0
            ? mirror_add_service(m, s->n_scopes, s->scopes)
            : AGENT_NO_GROUP;
    }
    agent_site_plan(a, m);
    mirror_set_reach(m, agent_reach);
    mirror_build(m);
    list_for_each (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);

        if (as->group != AGENT_NO_GROUP) {
            as->group = mirror_group_of(m, as->group);
        }
    }
    return m;
}

bool agent_plan_again(struct agent *a)
{
    struct mirror *m;
    bool has_news;

    agent_origin_note(a); /* while the services have their groups in the present mirror */
    m = agent_plan(a);
    has_news = a->o->values != NULL || !mirror_same_plan(a->mirror, m);
    if (has_news) {
        agent_origin_reset(a);
        a->sync = sync_free(a->sync);
        mirror_free(a->mirror);
        a->mirror = m;
        agent_follow(a);
    } else {
        mirror_free(m);
        agent_origin_judge(a);
    }
    list_for_each (it, &a->services) {
        struct reconciler *r = list_entry(it, struct agent_service, link)->reconciler;
        _cleanup_free_ char *denial = agent_denial(a, reconciler_service(r));

        has_news = reconciler_set_denial(r, denial) || has_news;
    }
    return has_news;
}

/* Values of the environment or of a file: there is nothing to follow. */
static void load_local(struct agent *a)
{
    _cleanup_err_ struct err e = {0};

    if (local_values_load(a->o->values, a->mirror, ++a->local_revision, &e) < 0) {
        log_error("cannot read the values, the files stay as they are: %s", e.text);
        a->is_refused = true;
        return;
    }
    agent_on_settled(a);
}

/* No news of the store would wake a new service without keys. */
static void wake_keyless(struct agent *a)
{
    list_for_each (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);

        if (as->is_dirty && reconciler_service(as->reconciler)->n_scopes == 0) {
            as->is_dirty = false;
            reconciler_wake(as->reconciler);
        }
    }
}

/* consul-template's -once and -dry follow the store too, but are no host in it. */
static void on_plan(void *data)
{
    if (((struct agent *)data)->reporter != NULL) {
        agent_on_plan(data);
    }
}

const struct sync_handler agent_sync_handler = {.on_settled = agent_on_settled,
    .on_loaded = on_loaded,
    .on_contact = on_contact,
    .on_denied = agent_on_denied,
    .on_plan = on_plan};

void agent_follow(struct agent *a)
{
    if (a->o->values != NULL) {
        load_local(a);
        return;
    }
    wake_keyless(a);
    if (a->consul != NULL) {
        consul_follow(a->consul, a->mirror);
        return;
    }
    a->sync = sync_new(&a->loop, a->client, a->mirror, &agent_sync_handler, a);
    sync_start(a->sync, !a->o->once || a->o->ct != NULL);
}
