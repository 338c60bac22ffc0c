/*   fetch_site ──> read_values ──> read_proposed, region by region ──> finish
 *
 * A proposal has a mirror of its own, read anew: the agent's mirror may lag behind the plan, and
 * must never hold a proposed value. */
#include "proposal.h"

#include <inttypes.h>

#include "catalog_keys.h"
#include "grpc.h"
#include "log.h"
#include "plan_keys.h"
#include "plan_service.h"
#include "site_proposal.h"
#include "site_read.h"

enum { RETRY_MS = 1000, SITE_LOOK_MS = 5 };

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

static void post(struct proposal *p, const char *path, json_t *body_consume, v3_reply_cb on_reply)
{
    p->request =
        v3_post(source_client(p->env.set->source), V3_READ, path, body_consume, on_reply, p);
}

/* Returns whether the request has succeeded. If not, the last step is repeated, or `done` is
 * called. */
static bool take_reply(struct proposal *p, const struct v3_reply *reply)
{
    p->request = NULL;
    if (reply->outcome == V3_OK) {
        return true;
    }
    log_warn("cannot answer a plan: %s plan=%" PRId64, reply->error, p->env.number);
    if (sync_is_denial(reply->error) || reply->grpc_code == GRPC_OUT_OF_RANGE) {
        p->env.done(p->env.data, reply->error);
    } else {
        go_on(p, p->next, RETRY_MS);
    }
    return false;
}

/* ---- values ---- */

static void finish(struct proposal *p)
{
    _cleanup_free_ struct service **all = xcalloc(p->n + 1, sizeof(*all));
    struct mirror *read = p->values;

    for (size_t i = 0; i < p->n; i++) {
        all[i] = p->services[i].s;
    }
    if (p->supplied.n > 0 && read != NULL) {
        p->values = site_proposal_merge(&p->supplied, read, p->env.set->o->name, all, p->n);
        (void)mirror_free(read);
    }
    (void)tree_sort(&p->changed);
    p->env.done(p->env.data, NULL);
}

static void read_proposed(struct proposal *p);

/* To the mirror, the proposed values are the events of the next revision. */
static void on_proposed(void *data, const struct v3_reply *reply)
{
    struct proposal *p = data;
    struct mirror *m = p->values;
    const size_t region = p->n_overlaid, skip = strlen(PLAN_VALUES);
    int64_t next = mirror_received(m, region) + 1;

    if (!take_reply(p, reply)) {
        return;
    }
    v3_for_each (kv, json_object_get(reply->body, "kvs")) {
        _cleanup_free_ char *key_memory = NULL, *value_memory = NULL;
        struct bytes key = v3_bytes(kv, "key", &key_memory);
        struct bytes value = v3_bytes(kv, "value", &value_memory);

        if (key.len > skip && value.len > 0) {
            mirror_push(m, region, bytes_is(value, PLAN_DELETE), bytes_skip(key, skip),
                bytes_skip(value, 1), next);
        }
    }
    mirror_confirm(m, region, next);
    (void)mirror_settle(m, mirror_region_group(m, region));
    go_on(p, ++p->n_overlaid < mirror_n_regions(m) ? read_proposed : finish, 0);
}

static json_t *proposed_key(struct bytes key)
{
    _cleanup_strbuf_ struct strbuf all = {0};

    strbuf_append_str(&all, PLAN_VALUES);
    strbuf_append_bytes(&all, key);
    return v3_from_bytes(strbuf_bytes(&all));
}

/* Only the transaction of the plan counts, so no other user can add to it or alter it. */
static void read_proposed(struct proposal *p)
{
    struct bytes start = mirror_region_start(p->values, p->n_overlaid);

    p->sync = sync_free(p->sync);
    /* A plan proposes no instances, and a host may not read their place in it. */
    if (bytes_starts_with(start, BYTES_LITERAL(CATALOG_KEYS))) {
        on_proposed(p, &(struct v3_reply){.outcome = V3_OK});
        return;
    }
    post(p, "/kv/range",
        json_pack("{s:o, s:o, s:o, s:o}", "key", proposed_key(start), "range_end",
            proposed_key(mirror_region_end(p->values, p->n_overlaid)), "revision",
            v3_from_int(p->env.number), "min_mod_revision", v3_from_int(p->env.number)),
        on_proposed);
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
    go_on(data, read_proposed, 0);
}

/* The agent's own sync deals with troubles. */
static void ignore(void *data _unused_) {}
static void ignore_contact(
    void *data _unused_, enum sync_contact contact _unused_, const char *error _unused_)
{
}

static void read_values(struct proposal *p)
{
    static const struct sync_handler handler = {.on_settled = on_read,
        .on_loaded = ignore,
        .on_contact = ignore_contact,
        .on_denied = ignore};
    struct service_set *set = p->env.set;
    _cleanup_free_ char **scopes = NULL;
    size_t n = 0;

    for (size_t i = 0; i < p->n; i++) {
        const struct service *s = p->services[i].s;

        for (size_t j = 0; j < s->n_scopes && !p->services[i].is_retired; j++) {
            if (s->group == NULL ||
                !site_proposal_supplies(&p->supplied, set->o->name, s->scopes[j])) {
                LIST_ADD(scopes, n) = s->scopes[j];
            }
        }
    }
    p->values = mirror_new(on_changed, p);
    if (n == 0) {
        finish(p);
        return;
    }
    mirror_set_reach(p->values, reach);
    (void)mirror_add_service(p->values, n, scopes);
    mirror_build(p->values);
    p->sync = sync_new(p->timer.loop, source_client(set->source), p->values, &handler, p);
    sync_start(p->sync, false);
}

/* ---- services ---- */

static void add_fault(struct proposal *p, const char *name, enum plan_result result,
    const char *text, const struct service *s)
{
    _cleanup_free_ char *reload = s != NULL ? plan_service_reload(s) : NULL;

    p->env.on_fault(p->env.data,
        &(struct plan_line){
            .service = name, .result = result, .reason.cause = text, .reload = reload});
}

static void add_service(struct proposal *p, const struct service *s)
{
    const struct service_entry *e = service_set_find(p->env.set, s->name);
    bool is_new = s->group != NULL && (e == NULL || !service_equal(e->feed->s, s));
    _cleanup_free_ char *denial = source_denial(p->env.set->source, s);

    if (!p->env.is_wanted(p->env.data, s, is_new)) {
        return;
    }
    if (denial != NULL) {
        add_fault(p, s->name, PLAN_NOT_CHECKED, denial, s);
    } else {
        LIST_ADD(p->services, p->n) = (struct proposed_service){service_ref(s), is_new, false};
    }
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
            if (p->given_up != NULL && p->env.is_wanted(p->env.data, s, true)) {
                LIST_ADD(p->services, p->n) = (struct proposed_service){service_ref(s), true, true};
            }
        }
    }
    go_on(p, read_values, 0);
}

static void take_present_services(struct proposal *p)
{
    add_present_services(p, NULL);
}

static const struct host_site *present_site(const struct proposal *p)
{
    return p->joined.read_revision > 0 ? &p->joined
                                       : site_follower_site(p->env.set->runners.feeds->site);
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

static void on_site(void *data, const struct v3_reply *reply)
{
    struct proposal *p = data;
    _cleanup_(services_config_deinit) struct services_config c = {0};
    _cleanup_err_ struct err e = {0};

    if (!take_reply(p, reply)) {
        return;
    }
    if (p->site_revision != present_site(p)->read_revision) {
        go_on(p, p->next, 0);
        return;
    }
    site_proposal_take(present_site(p), reply->body, &p->site, &p->supplied);
    p->reader = site_proposal_reader(present_site(p), reply->body);
    if (source_load_config(p->env.set->source, &p->site, &c, &e) < 0) {
        add_fault(p, "", PLAN_NOT_CHECKED, e.text, NULL);
    }
    for (size_t i = 0; i < c.n_faults; i++) {
        if (is_new_fault(p->env.set, &c.faults[i])) {
            add_fault(p, c.faults[i].name, PLAN_REFUSED, c.faults[i].text, NULL);
        }
    }
    for (size_t i = 0; i < c.n; i++) {
        if (c.services[i]->group != NULL) {
            add_service(p, c.services[i]);
        }
    }
    p->given_up = TAKE_PTR(c.given_up);
    add_present_services(p, &c);
}

/* A proposed command runs as root. So the site is read again first, which proves that the store
 * still guards the keys of these groups. */
static void fetch_site(struct proposal *p)
{
    const struct host_site *site = present_site(p);

    p->site_revision = site->read_revision;
    if (site->read_revision < p->env.number) {
        go_on(p, fetch_site, SITE_LOOK_MS);
    } else {
        post(p, "/kv/txn", site_proposal_request(site, p->env.lease), on_site);
    }
}

static void on_joined(void *data, struct site_result *result)
{
    struct proposal *p = data;

    p->read = NULL;
    if (result->failure != NULL || result->site.read_revision < p->env.number) {
        go_on(p, p->next, RETRY_MS);
        return;
    }
    p->joined = result->site;
    result->site = (struct host_site){0};
    go_on(p, fetch_site, 0);
}

/* Only root can write the trial, and the read proves that the store guards its group. */
static void join(struct proposal *p)
{
    p->read =
        site_read_start_trial(&(struct site_read_env){.client = source_client(p->env.set->source),
            .host = p->env.set->o->name,
            .present = present_site(p),
            .done = on_joined,
            .data = p});
}

/* ---- life ---- */

struct proposal *proposal_read(const struct proposal_env *env)
{
    struct proposal *p = xcalloc(1, sizeof(*p));

    p->env = *env;
    (void)uv_timer_init(env->set->runners.command.loop, &p->timer);
    p->timer.data = p;
    if (env->has_site && env->joins && env->set->runners.feeds->site != NULL) {
        go_on(p, join, 0);
        return p;
    }
    p->env.has_site = env->has_site && present_site(p)->read_revision > 0;
    if (p->env.has_site && present_site(p)->read_revision < env->number) {
        site_follower_read(env->set->runners.feeds->site);
    }
    go_on(p, p->env.has_site ? fetch_site : take_present_services, 0);
    return p;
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
    tree_deinit(&p->changed);
    tree_deinit(&p->supplied);
    host_site_deinit(&p->site);
    host_site_deinit(&p->joined);
    json_decref(p->reader);
    (void)buf_unref(p->given_up);
    free(p);
}

struct proposal *proposal_free(struct proposal *p)
{
    if (p != NULL) {
        p->request = v3_cancel(p->request);
        p->sync = sync_free(p->sync);
        p->read = site_read_cancel(p->read);
        uv_close((uv_handle_t *)&p->timer, on_closed);
    }
    return NULL;
}
