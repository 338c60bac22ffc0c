/*   recheck_rights ──> read_site ──> read_values ──> fetch_proposed ──> finish
 *
 * A proposal has a mirror of its own: the agent's mirror may lag behind the plan, and must never
 * hold a proposed value. It begins as a copy, and the store sends only the newer keys. */
#include "proposal.h"

#include <inttypes.h>

#include "catalog_keys.h"
#include "host_rights.h"
#include "joining.h"
#include "log.h"
#include "plan_keys.h"
#include "plan_service.h"
#include "site_read.h"

enum {
    SITE_RETRY_MS = 100,
    REGIONS_MAX = 16, /* in a txn; an etcd may allow few operations */
};

static void on_timer(uv_timer_t *timer)
{
    struct proposal *p = timer->data;

    p->next(p);
}

static void go_on(struct proposal *p, void (*next)(struct proposal *p), uint64_t ms)
{
    p->next = next;
    (void)uv_timer_start(&p->timer, on_timer, ms, 0);
}

static const struct host_site *present_site(const struct proposal *p)
{
    return site_follower_site(p->env.set->runners.feeds->site);
}

static struct host_site *spare_site(const struct proposal *p)
{
    return site_follower_spare(p->env.set->runners.feeds->site);
}

static void read_values(struct proposal *p);

/* The proposal keeps no services, so no check runs and no file changes. */
static void refuse(struct proposal *p, const char *cause, enum plan_control control)
{
    for (; p->n > 0; p->n--) {
        (void)service_free(p->services[p->n - 1].s);
    }
    p->is_refused = true;
    p->env.handler.on_fault(p->env.handler.data,
        &(struct plan_line){
            .service = "", .result = PLAN_REFUSED, .reason.cause = cause, .control = control});
    go_on(p, read_values, 0);
}

/* Returns false if the read goes on. */
static bool gives_up(struct proposal *p, enum read_failure failure, const char *error)
{
    const enum read_remedy remedy = read_remedy_for(failure, &p->n_errors);

    if (remedy == READ_AS_BROKEN_HOST) {
        p->env.handler.done(p->env.handler.data, error);
    } else if (remedy == READ_FAILS_PLAN) {
        _cleanup_free_ char *cause =
            xasprintf("cannot read the proposal from the store: %s", error);

        refuse(p, cause, PLAN_CONTROL_NONE);
    }
    return remedy != READ_AGAIN;
}

/* ---- values ---- */

/* To the mirror, the proposed values are the events of the next revision. */
static void overlay(struct proposal *p, size_t region)
{
    struct mirror *m = p->values;
    const struct tree *all = &p->proposed;

    for (size_t i = tree_seek(all, mirror_region_start(m, region));
        i < all->n && bytes_cmp(all->entries[i].key, mirror_region_end(m, region)) < 0; i++) {
        const struct tree_entry *e = &all->entries[i];

        mirror_push(m, region, bytes_is(e->value, PLAN_DELETE), e->key, bytes_skip(e->value, 1),
            p->revision + 1);
    }
    mirror_confirm(m, region, p->revision + 1);
}

static void finish(struct proposal *p)
{
    const size_t n_regions = mirror_n_regions(p->values);

    p->revision = n_regions > 0 ? mirror_received(p->values, 0) : p->env.number;
    (void)tree_sort(&p->proposed);
    for (size_t i = 0; i < n_regions; i++) {
        overlay(p, i);
    }
    for (size_t i = 0; i < n_regions; i++) {
        if (mirror_region_group(p->values, i) == i) {
            (void)mirror_settle(p->values, i);
        }
    }
    (void)tree_sort(&p->changed);
    p->env.handler.done(p->env.handler.data, NULL);
}

static void fetch_proposed(struct proposal *p);

/* Returns false if somebody has changed a key of the plan. */
static bool take_proposed(struct proposal *p, const json_t *range)
{
    v3_for_each (kv, json_object_get(range, "kvs")) {
        _cleanup_free_ char *key_memory = NULL, *value_memory = NULL;
        const struct bytes key = proposed_value_key(v3_bytes(kv, "key", &key_memory));
        const struct bytes value = v3_bytes(kv, "value", &value_memory);
        const enum proposed_origin origin = proposed_value_origin(p->env.number, kv);

        if (origin == PROPOSED_AND_CHANGED) {
            return false;
        }
        if (origin == PROPOSED_BY_PLAN && key.len > 0 && value.len > 0) {
            tree_add(&p->proposed, (struct tree_entry){.key = key, .value = value});
        }
    }
    return true;
}

static void take_proposed_ranges(struct proposal *p, const json_t *reply)
{
    v3_for_each (response, json_object_get(reply, "responses")) {
        if (!take_proposed(p, json_object_get(response, "response_range"))) {
            refuse(p, "somebody has changed a proposed value below " PLAN_VALUES "; try again",
                PLAN_CONTROL_NONE);
            return;
        }
    }
    p->n_fetched += REGIONS_MAX;
    fetch_proposed(p);
}

static void on_proposed(void *data, const struct v3_reply *reply)
{
    struct proposal *p = data;

    p->request = NULL;
    if (v3_bool(reply->body, "succeeded")) {
        take_proposed_ranges(p, reply->body);
        return;
    }
    if (reply->outcome == V3_OK) { /* the plan has ended, and the owner will hear of that */
        go_on(p, fetch_proposed, READ_AGAIN_MS);
        return;
    }
    log_warn("cannot answer a plan: %s plan=%" PRId64, reply->error, p->env.number);
    if (!gives_up(p, read_failure_of(reply), reply->error)) {
        go_on(p, fetch_proposed, READ_AGAIN_MS);
    }
}

static void add_secrets_of(
    const struct proposal *p, const char *kind, const char *name, json_t *reads)
{
    _cleanup_free_ char *role = xasprintf("%s%s", kind, name);

    if (str_list_has(&p->secret_roles, role)) {
        (void)json_array_append_new(reads, proposed_secrets_read(p->env.number, role));
    }
}

static void add_secrets(const struct proposal *p, json_t *reads)
{
    const struct host_site *site = p->site.n > 0 ? &p->site : present_site(p);

    add_secrets_of(p, JOIN_HOST_PREFIX, p->env.set->o->name, reads);
    for (size_t i = 0; i < site->n; i++) {
        add_secrets_of(p, SITE_GROUP_ROLE, site->groups[i], reads);
    }
}

static void fetch_proposed(struct proposal *p)
{
    const size_t n_regions = mirror_n_regions(p->values);
    json_t *reads;

    p->sync = sync_free(p->sync);
    if (p->n_fetched >= n_regions || p->env.lacks_values) {
        finish(p);
        return;
    }
    reads = json_array();
    for (size_t i = p->n_fetched; i < MIN(n_regions, p->n_fetched + REGIONS_MAX); i++) {
        const struct bytes start = mirror_region_start(p->values, i);

        /* A plan proposes no instances, and a host may not read their place in it. */
        if (!bytes_starts_with(start, BYTES_LITERAL(CATALOG_KEYS))) {
            (void)json_array_append_new(
                reads, proposed_values_read(p->env.number, start, mirror_region_end(p->values, i)));
        }
    }
    if (p->n_fetched == 0) {
        add_secrets(p, reads);
    }
    /* The proposed keys end with the plan, and their absence must not pass for a proposal. */
    p->request = v3_post(source_client(p->env.set->source), V3_READ, "/kv/txn",
        json_pack("{s:[o], s:o}", "compare",
            v3_compare_lease(BYTES_LITERAL(PLAN_OPEN), p->env.lease), "success", reads),
        on_proposed, p);
}

static void on_changed(void *data, size_t group _unused_, struct bytes key)
{
    tree_add(&((struct proposal *)data)->changed, (struct tree_entry){.key = key});
}

static enum mirror_reach reach(const void *data, const char *scope)
{
    return source_reach(((const struct proposal *)data)->env.set->source, scope);
}

static void on_read(void *data)
{
    go_on(data, fetch_proposed, 0);
}

/* A deployer may have granted "/web/" without the key "/web". */
static void survey_rights(struct proposal *p)
{
    p->sync = sync_free(p->sync);
    for (const struct proposed_service *x = p->services; x < p->services + p->n; x++) {
        rights_doubt_proposed(source_rights(p->env.set->source), x->s);
    }
    go_on(p, read_values, p->was_denied ? READ_AGAIN_MS : SITE_RETRY_MS);
    p->was_denied = true;
}

static void on_denied(void *data)
{
    go_on(data, survey_rights, 0);
}

static void ignore(void *data _unused_) {}

/* Without contact the sync goes on by itself. It tells only the first of several errors, so a new
 * sync takes its place. */
static void on_contact(void *data, enum sync_contact contact _unused_, const char *error)
{
    if (error != NULL && v3_error_code(error) != 0 && !gives_up(data, READ_STORE_ERROR, error)) {
        go_on(data, read_values, READ_AGAIN_MS);
    }
}

static void read_all_values(struct proposal *p)
{
    static const struct sync_handler handler = {.on_settled = on_read,
        .on_loaded = ignore,
        .on_contact = on_contact,
        .on_denied = on_denied};

    p->sync = sync_new(p->timer.loop, source_client(p->env.set->source), p->values, &handler, p);
    sync_start(p->sync, false);
}

static void on_newer_values(void *data, const struct v3_reply *reply)
{
    struct proposal *p = data;
    const bool is_loaded =
        reply->outcome == V3_OK && mirror_update_end(&p->update, p->values, reply->body);

    p->request = NULL;
    mirror_update_deinit(&p->update);
    go_on(p, is_loaded ? fetch_proposed : read_all_values, 0);
}

static void read_newer_values(struct proposal *p)
{
    const struct feeds *feeds = source_feeds(p->env.set->source);
    const bool follows_store = feeds->sync != NULL && sync_is_following(feeds->sync);
    json_t *txn = follows_store ? mirror_update_begin(&p->update, p->values, feeds->mirror) : NULL;

    if (txn == NULL) {
        read_all_values(p);
        return;
    }
    p->request =
        v3_post(source_client(p->env.set->source), V3_READ, "/kv/txn", txn, on_newer_values, p);
}

static void read_values(struct proposal *p)
{
    _cleanup_free_ char **scopes = NULL;
    size_t n = 0;

    p->sync = sync_free(p->sync);
    for (const struct proposed_service *x = p->services; x < p->services + p->n; x++) {
        _cleanup_free_ char *denial = source_denial(p->env.set->source, x->s);

        if (denial != NULL && !x->is_retired) {
            p->env.handler.done(p->env.handler.data, denial);
            return;
        }
        for (size_t i = 0; i < x->s->n_scopes && !x->is_retired; i++) {
            LIST_ADD(scopes, n) = x->s->scopes[i];
        }
    }
    (void)mirror_free(p->values);
    p->values = mirror_new(on_changed, p);
    if (n == 0) {
        finish(p);
        return;
    }
    mirror_set_reach(p->values, reach);
    (void)mirror_add_service(p->values, n, scopes);
    mirror_build(p->values);
    read_newer_values(p);
}

/* ---- services ---- */

static void add_fault(struct proposal *p, const char *name, enum plan_result result,
    const char *text, const struct service *s)
{
    _cleanup_free_ char *reload = s != NULL ? plan_service_reload(s) : NULL;

    p->env.handler.on_fault(p->env.handler.data,
        &(struct plan_line){
            .service = name, .result = result, .reason.cause = text, .reload = reload});
}

static void refuse_definition(struct proposal *p, const struct service_fault *f)
{
    p->env.handler.on_fault(p->env.handler.data,
        &(struct plan_line){.service = f->name,
            .result = PLAN_REFUSED,
            .reason.cause = f->text,
            .error = f->parts});
}

static bool is_wanted(const struct proposal *p, const struct service *s, bool is_new)
{
    return p->env.handler.is_wanted(p->env.handler.data, s, is_new);
}

static bool is_redefined(const struct proposal *p, const struct service *s)
{
    const struct service_entry *e = service_set_find(p->env.set, s->name);

    if (e == NULL || !service_equal(e->feed->s, s)) {
        return true;
    }
    /* Its files have other values than the store, which the plan does not list as changes. */
    return p->env.has_site && feed_is_ahead(e->feed);
}

static void add_service(struct proposal *p, const struct service *s)
{
    const bool is_new = s->group != NULL && is_redefined(p, s);
    _cleanup_free_ char *denial = source_denial(p->env.set->source, s);

    if (!is_wanted(p, s, is_new)) {
        return;
    }
    if (denial != NULL) {
        add_fault(p, s->name, PLAN_NOT_CHECKED, denial, s);
    } else {
        LIST_ADD(p->services, p->n) = (struct proposed_service){service_ref(s), is_new, false};
    }
}

/* Such a service would put its own file back while the other service holds the version. */
static bool hands_over_file(const struct services_config *c, const struct service *s)
{
    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        const struct wanted_path *claim = wanted_paths_find(c->paths, f->dest, s->name);

        if (claim != NULL && strcmp(claim->service, s->name) != 0) {
            return true;
        }
    }
    return false;
}

/* c: the proposed site, which takes the place of the present services from the store; or NULL. */
static void add_present_services(struct proposal *p, const struct services_config *c)
{
    service_set_for_each (e, p->env.set) {
        const struct service *s = e->feed->s;

        if (e->is_leaving || e->is_retiring) {
            continue;
        }
        if (c == NULL || s->group == NULL) {
            add_service(p, s);
        } else if (!service_set_keeps(c, s)) {
            LIST_ADD(p->leaving, p->n_leaving) = xstrdup(s->name);
            if (wanted_paths_remove_files(p->paths) && is_wanted(p, s, true)) {
                LIST_ADD(p->services, p->n) = (struct proposed_service){service_ref(s), true, true};
            }
        } else if (hands_over_file(c, s)) {
            LIST_ADD(p->leaving, p->n_leaving) = xstrdup(s->name);
        }
    }
    go_on(p, read_values, 0);
}

static void take_present_services(struct proposal *p)
{
    wanted_paths_replace(&p->paths, p->env.set->paths);
    add_present_services(p, NULL);
}

static bool is_new_fault(const struct service_set *set, const struct service_fault *f)
{
    for (size_t i = 0; i < set->n_faults; i++) {
        if (strcmp(set->faults[i].text, f->text) == 0) {
            return false;
        }
    }
    return f->group != NULL;
}

static void load_site(struct proposal *p)
{
    _cleanup_(services_config_deinit) struct services_config c = {0};
    _cleanup_err_ struct err e = {0};

    if (source_is_ahead(p->env.set->source)) {
        rights_forget_denials(source_rights(p->env.set->source));
    }
    if (source_load_config(p->env.set->source, &p->site, &c, &e) < 0) {
        add_fault(p, "", PLAN_NOT_CHECKED, e.text, NULL);
    }
    for (size_t i = 0; i < c.n_faults; i++) {
        if (is_new_fault(p->env.set, &c.faults[i])) {
            refuse_definition(p, &c.faults[i]);
        }
    }
    for (size_t i = 0; i < c.n; i++) {
        if (c.services[i]->group != NULL) {
            add_service(p, c.services[i]);
        }
    }
    wanted_paths_replace(&p->paths, c.paths);
    add_present_services(p, &c);
}

/* A host that refuses the current version too, or may have a wrong clock, is no judge of the
 * proposal. */
static void refuse_site(struct proposal *p, enum pin_result result)
{
    const bool may_be_at_fault =
        result == PIN_AHEAD || pin_refuses(site_follower_pin(p->env.set->runners.feeds->site));

    refuse(
        p, pin_refusal_text(result), may_be_at_fault ? PLAN_CONTROL_FAILED : PLAN_CONTROL_PASSED);
}

static void read_site(struct proposal *p);

static void on_site(void *data, struct site_result *result)
{
    struct proposal *p = data;

    p->read = NULL;
    /* The first read trusts the groups that the host knows, so its failure says little. */
    if (result->failure != NULL && p->has_failed && gives_up(p, result->cause, result->failure)) {
        return;
    }
    if (result->failure != NULL || result->site.read_revision < p->env.number) {
        go_on(p, read_site, p->has_failed ? READ_AGAIN_MS : SITE_RETRY_MS);
        p->has_failed = true;
        return;
    }
    if (pin_refuses(result->pin)) {
        refuse_site(p, result->pin);
        return;
    }
    p->is_for_plan = result->is_for_plan;
    p->serial = MAX(p->serial, result->serial);
    p->site = result->site;
    result->site = (struct host_site){0};
    p->reader = TAKE_PTR(result->reader);
    host_site_deinit(spare_site(p));
    host_site_share(spare_site(p), &p->site);
    load_site(p);
}

/* A proposed command runs as root. The read proves that the store still guards the keys of the
 * host's groups. */
static void read_site(struct proposal *p)
{
    const struct service_set *set = p->env.set;

    p->read = site_read_start(&(struct site_read_env){.client = source_client(set->source),
        .host = set->o->name,
        .dir = set->runners.dir,
        .present = present_site(p),
        .spare = spare_site(p),
        .trusts_groups = !p->has_failed && site_follower_is_sure(set->runners.feeds->site),
        .plan_lease = p->env.lease,
        .takes_trial = p->env.joins,
        .done = on_site,
        .data = p});
}

static void await_rights(struct proposal *p)
{
    if (rights_is_rechecking(source_rights(p->env.set->source))) {
        go_on(p, await_rights, SITE_RETRY_MS);
        return;
    }
    read_site(p);
}

/* This apply, or a failed apply before it, may just have given a permission back. */
static void recheck_rights(struct proposal *p)
{
    rights_recheck_denials(source_rights(p->env.set->source));
    await_rights(p);
}

/* ---- life ---- */

static int64_t pinned_serial(const struct proposal *p)
{
    _cleanup_arena_ struct arena memory = {0};

    return site_gate_pin(&memory, p->env.set->runners.dir).serial;
}

struct proposal *proposal_read(const struct proposal_env *env)
{
    struct proposal *p = xcalloc(1, sizeof(*p));

    p->env = *env;
    p->env.has_site = env->has_site && env->lease != 0 && env->set->runners.feeds->site != NULL;
    p->groups_revision = present_site(p)->groups_revision;
    p->serial = pinned_serial(p);
    for (size_t i = 0; i < env->secret_roles.n; i++) {
        str_list_put(&p->secret_roles, env->secret_roles.items[i]);
    }
    (void)uv_timer_init(env->set->runners.command.loop, &p->timer);
    p->timer.data = p;
    go_on(p, p->env.has_site ? recheck_rights : take_present_services, 0);
    return p;
}

bool proposal_is_current(const struct proposal *p)
{
    return p->groups_revision == present_site(p)->groups_revision;
}

bool proposal_may_install(const struct proposal *p)
{
    return !p->is_for_plan && p->serial >= pinned_serial(p);
}

void proposal_read_again(struct proposal *p, struct proposal_handler handler)
{
    decree_assert(!p->is_refused);
    p->env.handler = handler;
    p->env.lacks_values = true; /* `proposed` has them all */
    go_on(p, read_values, 0);
}

static void on_closed(uv_handle_t *timer)
{
    struct proposal *p = timer->data;

    for (size_t i = 0; i < p->n; i++) {
        (void)service_free(p->services[i].s);
    }
    for (size_t i = 0; i < p->n_leaving; i++) {
        free(p->leaving[i]);
    }
    free(p->services);
    free(p->leaving);
    (void)mirror_free(p->values);
    mirror_update_deinit(&p->update);
    tree_deinit(&p->changed);
    tree_deinit(&p->proposed);
    str_list_deinit(&p->secret_roles);
    host_site_deinit(&p->site);
    json_decref(p->reader);
    wanted_paths_replace(&p->paths, NULL);
    free(p);
}

struct proposal *proposal_free(struct proposal *p)
{
    if (p != NULL) {
        p->request = v3_cancel(p->request);
        p->sync = sync_free(p->sync);
        p->read = site_read_cancel(p->read);
        if (p->was_denied) {
            rights_forget_proposed(source_rights(p->env.set->source));
        }
        uv_close((uv_handle_t *)&p->timer, on_closed);
    }
    return NULL;
}
