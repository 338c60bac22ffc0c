/* The own runner of a service knows the files only from the disk. So it needs no hand-over: after
 * the write it renders the same files, and finds nothing to do. */
#include "proposed_runners.h"

#include "proposed_cycle.h"
#include "saver.h"
#include "service_inputs.h"
#include "service_record.h"
#include "undo_log.h"

/* The proposed site, while a service that the saved site lacks has files. Its name is a part of the
 * state directory's format. */
static const char file_name[] = "canary";

struct proposed_runner {
    struct proposed_runners *owner;
    struct service *s;     /* a reference */
    struct runner *runner; /* NULL before the start, and once it has stopped */
    bool is_retired;
    bool has_failed; /* by itself */
    bool is_told;    /* on_failure has been called */
};

#define for_each_runner(x, r)                                                                      \
    for (struct proposed_runner * (x) = (r)->all; (x) != NULL && (x) < (r)->all + (r)->n; (x)++)

/* NULL for a new service. A retiring entry only takes back what a crash has left of one. */
static const struct service_entry *own_entry(const struct proposed_runners *r, const char *name)
{
    const struct service_entry *e = service_set_find(r->set, name);

    return e != NULL && !e->is_retiring ? e : NULL;
}

/* ---- before the start ---- */

void proposed_runners_borrow(
    struct proposed_runners *r, struct proposal *p, const struct host_call *call)
{
    decree_assert(r->n == 0 && !r->is_started);
    r->call = call;
    r->all = xcalloc(p->n + 1, sizeof(*r->all));
    r->services = xcalloc(p->n + 1, sizeof(struct service *));
    for (const struct proposed_service *x = p->services; x < p->services + p->n; x++) {
        if (x->s->group != NULL && texts_have(call->services, x->s->name)) {
            r->all[r->n] = (struct proposed_runner){
                .owner = r, .s = service_ref(x->s), .is_retired = x->is_retired};
            r->services[r->n++] = x->s;
            texts_add(&r->memory, &r->lent, x->s->name);
        }
    }
    for (size_t i = 0; i < p->n_leaving; i++) {
        texts_add(&r->memory, &r->lent, p->leaving[i]);
    }
    r->mirror = TAKE_PTR(p->values);
    r->values = (struct feed_values){r->mirror, p->revision, false};
    source_lend(r->set->source, r->lent);
}

bool proposed_runners_are_free(const struct proposed_runners *r)
{
    bool ret = r->set->runners.feeds->n_leaving == 0;

    service_set_for_each (e, r->set) {
        ret = (!feed_is_lent(e->feed) || runner_yield(e->runner)) && ret;
    }
    return ret;
}

/* A mirror does not know when a key was deleted, but the own runner has seen it. */
static int64_t put_revision_of(const struct proposed_runners *r, const struct service *s)
{
    const struct service_entry *e = own_entry(r, s->name);
    _cleanup_inputs_ struct inputs *all = service_inputs(s, r->mirror, r->values.revision);
    int64_t newest = e != NULL ? MIN(runner_put_revision(e->runner), r->values.revision) : 0;

    for (const struct input *input = all->list; input < all->list + all->n; input++) {
        if (input->kind == INPUT_SHARED && input->mod_revision <= r->values.revision) {
            newest = MAX(newest, input->mod_revision);
        }
    }
    return newest;
}

int64_t proposed_runners_put_revision(const struct proposed_runners *r)
{
    int64_t newest = 0;

    for_each_runner (x, r) {
        newest = MAX(newest, x->is_retired ? 0 : put_revision_of(r, x->s));
    }
    return newest;
}

/* ---- the start ---- */

static int save_new_services(
    const struct proposed_runners *r, const struct proposal *p, struct err *reterr)
{
    for_each_runner (x, r) {
        if (own_entry(r, x->s->name) == NULL) {
            _cleanup_strbuf_ struct strbuf saved = {0};

            host_site_encode(&p->site, &saved);
            return file_replace_at(
                r->env.dir->fd, file_name, strbuf_bytes(&saved), &file_attrs_private, reterr);
        }
    }
    return 0;
}

int proposed_runners_start(struct proposed_runners *r, const struct proposal *p, struct err *reterr)
{
    const struct host_call *call = r->call;
    const int rc = save_new_services(r, p, reterr);

    if (rc < 0) {
        return rc;
    }
    r->is_started = true;
    for_each_runner (x, r) {
        const struct service_entry *e = own_entry(r, x->s->name);

        x->runner = runner_new(&r->env, service_ref(x->s), x);
        runner_set_terms(x->runner, e != NULL ? e->feed->s : NULL,
            (struct runner_terms){.policy = proposed_cycle_policy(call, x->s->name),
                .settles = !call->is_revert,
                .trusts_stamp = call->role == CALL_FOLLOWER,
                .repairs = call->repairs});
        if (x->is_retired) {
            runner_retire(x->runner, p->given_up);
        }
    }
    feeds_tell(&r->feeds, FEED_RETRY);
    return 0;
}

void proposed_runners_swap(struct proposed_runners *r)
{
    for_each_runner (x, r) {
        runner_swap(x->runner);
    }
}

/* ---- news ---- */

static void on_status(void *data)
{
    struct proposed_runners *r = ((struct proposed_runner *)data)->owner;

    r->on_news(r);
}

static void on_stopped(void *data)
{
    ((struct proposed_runner *)data)->runner = NULL;
    on_status(data);
}

/* Services may share a program, which must not be reloaded with half of the files. */
static bool others_write(void *data)
{
    const struct proposed_runners *r = ((struct proposed_runner *)data)->owner;

    for_each_runner (x, r) {
        if (x->runner != NULL && cycle_is_writing(runner_cycle(x->runner))) {
            return true;
        }
    }
    return false;
}

static void tell_failure(struct proposed_runner *x)
{
    if (!x->is_told) {
        x->is_told = true;
        x->owner->on_failure(x->owner, x->s, cycle_finding(runner_cycle(x->runner)));
    }
}

static enum changes_state state_of(struct proposed_runner *x)
{
    const enum changes_state state = proposed_cycle_state(runner_cycle(x->runner), x->owner->call);

    x->has_failed = state >= CHANGES_UNFIT;
    return state;
}

enum changes_state proposed_runners_look(struct proposed_runners *r)
{
    enum changes_state state = r->is_started && !r->is_ending ? CHANGES_HOLDING : CHANGES_NONE;

    for_each_runner (x, r) {
        if (x->runner != NULL) {
            runner_go_on(x->runner);
            state = MAX(state, r->is_ending ? CHANGES_INSTALLING : state_of(x));
        }
    }
    return state;
}

const struct runner *proposed_runners_find(const struct proposed_runners *r, const char *name)
{
    for_each_runner (x, r) {
        if (strcmp(x->s->name, name) == 0) {
            return x->runner;
        }
    }
    return NULL;
}

/* ---- live keys ---- */

bool proposed_runners_take_live_news(struct proposed_runners *r)
{
    bool ret = false;

    service_set_for_each (e, r->set) {
        ret = (feed_is_lent(e->feed) && runner_take_live_news(e->runner)) || ret;
    }
    return ret;
}

static void renew(struct proposed_runner *x, const struct proposal *p)
{
    const struct proposed_runners *r = x->owner;
    struct feed *feed = runner_feed(x->runner);
    _cleanup_inputs_ struct inputs *held = service_inputs(x->s, r->mirror, r->values.revision);
    _cleanup_inputs_ struct inputs *newest = service_inputs(x->s, p->values, p->revision);
    _cleanup_inputs_ struct inputs *both = inputs_blend(newest, INPUT_LIVE, held);

    (void)mirror_free(feed->blend);
    feed->blend = service_mirror(x->s, both);
    runner_renew(x->runner);
}

void proposed_runners_renew(struct proposed_runners *r, const struct proposal *p)
{
    for_each_runner (x, r) {
        if (x->s->live.n > 0 && !x->is_retired && own_entry(r, x->s->name) != NULL) {
            renew(x, p);
        }
    }
}

/* ---- the end ---- */

static bool has_failure(const struct proposed_runners *r)
{
    for_each_runner (x, r) {
        if (x->has_failed) {
            return true;
        }
    }
    return false;
}

static bool has_news_at_rest(const struct proposed_runner *x)
{
    const struct cycle *c = runner_cycle(x->runner);

    if (!cycle_is_at_rest(c)) {
        return false;
    }
    return x->has_failed || (cycle_finding(c)->state == SERVICE_DOWN && !has_failure(x->owner));
}

void proposed_runners_conclude(struct proposed_runners *r, int64_t revision)
{
    if (revision != 0 && !r->is_ending) {
        (void)unlinkat(r->env.dir->fd, file_name, 0);
    }
    r->is_ending = true;
    for_each_runner (x, r) {
        if (x->runner == NULL) {
            continue;
        }
        if (has_news_at_rest(x)) {
            tell_failure(x);
        }
        runner_conclude(x->runner, revision);
    }
}

void proposed_runners_abandon(struct proposed_runners *r)
{
    for_each_runner (x, r) {
        if (x->runner != NULL) {
            runner_abandon(x->runner);
        }
    }
}

void proposed_runners_end(struct proposed_runners *r, bool is_written)
{
    /* A change that a stop has abandoned is still undecided. */
    const bool is_decided = !r->set->is_stopping;

    for_each_runner (x, r) {
        const struct service_entry *e = service_set_find(r->set, x->s->name);

        decree_assert(x->runner == NULL);
        if (e != NULL && is_written) {
            runner_note_taken(e->runner);
        } else if (e == NULL && is_decided && undo_log_exists(r->env.dir->undo_fd, x->s->name)) {
            service_set_take_back(r->set, x->s); /* the rollback has failed, and is repeated */
        } else if (e == NULL && is_decided) {
            service_record_remove(r->env.dir->services_fd, x->s->name);
        }
        (void)service_free(x->s);
    }
    if (is_decided && r->is_started) {
        (void)unlinkat(r->env.dir->fd, file_name, 0);
    }
    if (r->call != NULL) {
        source_lend(r->set->source, (struct texts){0});
    }
    free(TAKE_PTR(r->all));
    free(TAKE_PTR(r->services));
    r->mirror = mirror_free(r->mirror);
    arena_deinit(&r->memory);
    r->lent = (struct texts){0};
    r->call = NULL;
    r->n = 0;
    r->is_started = r->is_ending = false;
}

/* ---- life ---- */

void proposed_runners_init(struct proposed_runners *r)
{
    r->feeds.given = &r->values;
    list_init(&r->feeds.all);
    r->env = r->set->runners;
    r->env.feeds = &r->feeds;
    r->env.rollouts = NULL;
    r->env.on_file = NULL;
    r->env.on_condition = NULL;
    r->env.others_write = others_write;
    r->env.on_written = on_status;
    r->env.on_status = on_status;
    r->env.on_stopped = on_stopped;
}

void proposed_runners_recover(struct proposed_runners *r)
{
    _cleanup_strbuf_ struct strbuf saved = {0};
    _cleanup_(host_site_deinit) struct host_site site = {0};
    _cleanup_(services_config_deinit) struct services_config config = {0};

    if (file_read_at(r->env.dir->fd, file_name, SAVER_BYTES_MAX, &saved, NULL) == 0 &&
        host_site_decode(strbuf_bytes(&saved), &site) &&
        source_load_config(r->set->source, &site, &config, NULL) == 0) {
        for (size_t i = 0; i < config.n; i++) {
            if (service_set_find(r->set, config.services[i]->name) == NULL) {
                service_set_take_back(r->set, config.services[i]);
            }
        }
    }
    (void)unlinkat(r->env.dir->fd, file_name, 0);
}
