/* Answers the open plan (plan_keys.h):
 *
 *   IDLE ──> READING ──> OVERLAYING ──> TRYING ──> GRANTING ──> ANSWERING ──> IDLE
 *            the real    the proposed   service    a lease
 *            values      values         by service
 *
 * A plan of `decree apply` begins in FETCHING, with the proposed services.
 *
 * A plan has a mirror of its own, read anew: the agent's mirror may lag behind the plan, and must
 * never hold a proposed value. The end of the plan, or of its time, ends each state. A failed
 * request is repeated until then. */
#include "planner.h"

#include <inttypes.h>

#include "catalog_keys.h"
#include "log.h"
#include "plan_keys.h"
#include "plan_service.h"
#include "scope.h"
#include "site_proposal.h"
#include "why.h"

enum {
    RETRY_MS = 1000,
    SITE_LOOK_MS = 20,
    /* With these, an answer fits into a request. */
    DIFFS_MAX = 10,
    MASKED_DIFF_BYTES_MAX = 96 * 1024,
};

enum planner_state {
    PLANNER_IDLE,
    PLANNER_FETCHING,
    PLANNER_READING,
    PLANNER_OVERLAYING,
    PLANNER_TRYING,
    PLANNER_GRANTING,
    PLANNER_ANSWERING
};

/* All owned. */
struct round {
    enum planner_state state;
    json_t *question;          /* the value of PLAN_OPEN */
    struct service **services; /* references to the asked services */
    size_t n_services, n_tried;
    int64_t plan_lease;
    int64_t site_revision; /* of the site for which the proposal is fetched */
    struct tree supplied;  /* see site_proposal.h */
    struct mirror *mirror;
    struct sync *sync;
    size_t n_overlaid;   /* regions */
    struct tree changed; /* keys */
    struct plan_answer_writer answer;
    struct tree diffs;
    int64_t lease;
    struct v3_request *request;
};

struct planner {
    struct service_set *set;
    const struct reporter *reporter;
    struct v3_client *client;
    struct why *why;
    int64_t number; /* of the open plan; 0: there is none */
    struct round round;
    struct plan_service *trying; /* may be of an earlier round: one check runs at a time */
    struct v3_request *look;
    uv_timer_t look_timer, step_timer, limit_timer;
    unsigned n_refs; /* timers and `trying` */
};

static void step(struct planner *p);
static void fetch_site(struct planner *p);

static void on_step_timer(uv_timer_t *timer)
{
    step(timer->data);
}

static void step_later(struct planner *p, enum planner_state state, uint64_t ms)
{
    p->round.state = state;
    (void)uv_timer_start(&p->step_timer, on_step_timer, ms, 0);
}

static void unref(struct planner *p)
{
    if (--p->n_refs == 0) {
        free(p);
    }
}

static void end_round(struct planner *p)
{
    struct round *r = &p->round;

    if (p->trying != NULL) {
        plan_service_cancel(p->trying);
    }
    (void)uv_timer_stop(&p->step_timer);
    (void)uv_timer_stop(&p->limit_timer);
    v3_cancel(r->request);
    sync_free(r->sync);
    mirror_free(r->mirror);
    for (size_t i = 0; i < r->n_services; i++) {
        service_free(r->services[i]);
    }
    free(r->services);
    json_decref(r->question);
    json_decref(r->answer.lines);
    tree_deinit(&r->changed);
    tree_deinit(&r->diffs);
    tree_deinit(&r->supplied);
    *r = (struct round){0};
}

/* Returns whether the request has succeeded. If not, the round goes on in the state `again`. */
static bool take_reply(struct planner *p, const struct v3_reply *reply, enum planner_state again)
{
    p->round.request = NULL;
    if (reply->outcome == V3_OK) {
        return true;
    }
    log_warn("cannot answer a plan: %s plan=%" PRId64, reply->error, p->number);
    if (sync_is_denial(reply->error)) {
        end_round(p);
    } else {
        step_later(p, again, RETRY_MS);
    }
    return false;
}

/* ---- values ---- */

static void on_changed(void *data, size_t group _unused_, struct bytes key)
{
    tree_add(&((struct planner *)data)->round.changed, (struct tree_entry){.key = key});
}

static enum mirror_reach reach(const void *data, const char *scope)
{
    return source_reach(((const struct planner *)data)->set->source, scope);
}

static void on_read(void *data)
{
    step_later(data, PLANNER_OVERLAYING, 0);
}

/* The agent's own sync deals with troubles. */
static void ignore(void *data _unused_) {}
static void ignore_contact(
    void *data _unused_, enum sync_contact contact _unused_, const char *error _unused_)
{
}

static void read_values(struct planner *p)
{
    static const struct sync_handler handler = {.on_settled = on_read,
        .on_loaded = ignore,
        .on_contact = ignore_contact,
        .on_denied = ignore};
    struct round *r = &p->round;
    _cleanup_free_ char **scopes = NULL;
    size_t n = 0;

    r->mirror = mirror_new(on_changed, p);
    mirror_set_reach(r->mirror, reach);
    for (size_t i = 0; i < r->n_services; i++) {
        const struct service *s = r->services[i];

        for (size_t j = 0; j < s->n_scopes; j++) {
            if (s->group == NULL ||
                !site_proposal_supplies(&r->supplied, p->set->o->name, s->scopes[j])) {
                LIST_ADD(scopes, n) = s->scopes[j];
            }
        }
    }
    (void)mirror_add_service(r->mirror, n, scopes);
    mirror_build(r->mirror);
    r->state = PLANNER_READING;
    r->sync = sync_new(p->set->runners.command.loop, p->client, r->mirror, &handler, p);
    sync_start(r->sync, false);
}

/* To the mirror, the proposed values are the events of the next revision. */
static void on_proposed(void *data, const struct v3_reply *reply)
{
    struct planner *p = data;
    struct mirror *m = p->round.mirror;
    const size_t region = p->round.n_overlaid, skip = strlen(PLAN_VALUES);
    const json_t *kvs = json_object_get(reply->body, "kvs");
    int64_t next = mirror_received(m, region) + 1;

    if (!take_reply(p, reply, PLANNER_OVERLAYING)) {
        return;
    }
    for (size_t i = 0; i < json_array_size(kvs); i++) {
        _cleanup_free_ char *key_memory = NULL, *value_memory = NULL;
        struct bytes key = v3_bytes(json_array_get(kvs, i), "key", &key_memory);
        struct bytes value = v3_bytes(json_array_get(kvs, i), "value", &value_memory);

        if (key.len > skip && value.len > 0) {
            mirror_push(m, region, bytes_eq(value, BYTES_LITERAL(PLAN_DELETE)),
                bytes_make(key.data + skip, key.len - skip),
                bytes_make(value.data + 1, value.len - 1), next);
        }
    }
    mirror_confirm(m, region, next);
    (void)mirror_settle(m, mirror_region_group(m, region));
    step_later(
        p, ++p->round.n_overlaid < mirror_n_regions(m) ? PLANNER_OVERLAYING : PLANNER_TRYING, 0);
    if (p->round.state == PLANNER_TRYING && p->round.supplied.n > 0) {
        p->round.mirror = site_proposal_merge(
            &p->round.supplied, m, p->set->o->name, p->round.services, p->round.n_services);
        mirror_free(m);
    }
}

static json_t *proposed_key(struct bytes key)
{
    _cleanup_strbuf_ struct strbuf all = {0};

    strbuf_append_str(&all, PLAN_VALUES);
    strbuf_append_bytes(&all, key);
    return v3_from_bytes(strbuf_bytes(&all));
}

/* Only the transaction of the plan counts, so no other user can add to it or alter it. */
static void read_proposed(struct planner *p)
{
    struct round *r = &p->round;

    r->sync = sync_free(r->sync);
    /* A plan proposes no instances, and a host may not read their place in it. */
    if (bytes_starts_with(
            mirror_region_start(r->mirror, r->n_overlaid), BYTES_LITERAL(CATALOG_KEYS))) {
        on_proposed(p, &(struct v3_reply){.outcome = V3_OK});
        return;
    }
    r->request = v3_post(p->client, V3_READ, "/kv/range",
        json_pack("{s:o, s:o, s:o, s:o}", "key",
            proposed_key(mirror_region_start(r->mirror, r->n_overlaid)), "range_end",
            proposed_key(mirror_region_end(r->mirror, r->n_overlaid)), "revision",
            v3_from_int(p->number), "min_mod_revision", v3_from_int(p->number)),
        on_proposed, p);
}

/* ---- services ---- */

/* Returns its key. */
static struct bytes add_diff(struct round *r, const struct service *s, struct bytes diff)
{
    _cleanup_strbuf_ struct strbuf key = {0};

    strbuf_printf(&key, PLAN_DIFFS "%s/%s", v3_text(r->question, "diff"), s->name);
    for (size_t i = 0; i < s->n_scopes; i++) {
        _cleanup_free_ char *below = scope_below(s->scopes[i]);
        struct bytes top = bytes_str(s->scopes[i]);

        strbuf_append_char(&key, '\0');
        strbuf_append_str(&key, below);
        if (mirror_get(r->mirror, top) != NULL || tree_find(&r->changed, top) != NULL) {
            strbuf_append_char(&key, '\0');
            strbuf_append_bytes(&key, top);
        }
    }
    tree_add(&r->diffs, (struct tree_entry){.key = strbuf_bytes(&key), .value = diff});
    return r->diffs.entries[r->diffs.n - 1].key;
}

static void add_line(struct planner *p, const struct plan_line *line)
{
    plan_answer_add(&p->round.answer, line, p->set->o->name);
}

static void on_tried(void *data, const struct plan_line *tried, struct bytes diff)
{
    struct planner *p = data;
    struct round *r = &p->round;

    p->trying = NULL;
    if (tried != NULL) {
        struct plan_line line = *tried;
        const struct service *s = r->services[r->n_tried - 1];
        _cleanup_mask_ struct mask mask = {.marks = bytes_str(v3_text(r->question, "secrets"))};
        _cleanup_strbuf_ struct strbuf masked = {0}, note = {0};
        const struct service_entry *present = service_set_find(p->set, s->name);

        mask_add_service(&mask, s, r->mirror);
        if (present != NULL) {
            runner_fill_mask(present->runner, &mask);
        }
        why_note_plan(p->why, s, &mask);
        if (s->reports_output) {
            mask_apply(&mask, bytes_str(line.reason.cause), &note);
            line.reason.cause = strbuf_cstr(&note);
        }
        if (diff.len > 0) {
            mask_apply(&mask, diff, &masked);
            masked.len = MIN(masked.len, (size_t)MASKED_DIFF_BYTES_MAX);
            line.diff_key = add_diff(r, s, strbuf_bytes(&masked));
        }
        add_line(p, &line);
    }
    if (r->state == PLANNER_TRYING) {
        step_later(p, PLANNER_TRYING, 0);
    }
    unref(p);
}

static bool sees_changes(const struct round *r, const struct service *s)
{
    for (size_t i = 0; i < s->n_scopes; i++) {
        for (size_t j = 0; j < r->changed.n; j++) {
            if (scope_covers(bytes_str(s->scopes[i]), r->changed.entries[j].key)) {
                return true;
            }
        }
    }
    return false;
}

static bool is_new(const struct planner *p, const struct service *s)
{
    const struct service_entry *e = s->group != NULL ? service_set_find(p->set, s->name) : NULL;

    return s->group != NULL && (e == NULL || !service_equal(e->feed->s, s));
}

static void try_next(struct planner *p, const char *host)
{
    struct round *r = &p->round;
    struct plan_service_env env = {.command = p->set->runners.command,
        .dir = p->set->runners.dir,
        .values = r->mirror,
        .changed = &r->changed,
        .wants_diff = strcmp(v3_text(r->question, "diff"), host) == 0 && r->diffs.n < DIFFS_MAX,
        .marks = bytes_str(v3_text(r->question, "secrets")),
        .wants_control = v3_bool(r->question, "control"),
        .done = on_tried,
        .data = p};

    (void)tree_sort(&r->changed);
    while (r->n_tried < r->n_services) {
        const struct service *s = r->services[r->n_tried++];

        env.is_new = is_new(p, s);
        if (env.is_new || sees_changes(r, s)) {
            p->n_refs++;
            p->trying = plan_service_start(&env, s);
            return;
        }
    }
    step_later(p, PLANNER_GRANTING, 0);
}

/* ---- the answer ---- */

static void on_granted(void *data, const struct v3_reply *reply)
{
    struct planner *p = data;

    if (take_reply(p, reply, PLANNER_GRANTING)) {
        p->round.lease = v3_int(reply->body, "ID");
        step_later(p, PLANNER_ANSWERING, 0);
    }
}

static void on_answered(void *data, const struct v3_reply *reply)
{
    struct planner *p = data;

    if (take_reply(p, reply, PLANNER_GRANTING)) {
        log_info("answered a plan plan=%" PRId64 " services=%zu diffs=%zu", p->number,
            json_array_size(p->round.answer.lines), p->round.diffs.n);
        end_round(p);
    }
}

/* Nobody renews the lease: the command watches, so it has the answer at once. */
static void send_answer(struct planner *p, const char *host)
{
    struct round *r = &p->round;
    _cleanup_free_ char *text = plan_answer_format(&r->answer, p->number);
    _cleanup_free_ char *key = xasprintf(PLAN_ANSWERS "%s", host);
    json_t *puts = json_pack("[o]", v3_put_operation(bytes_str(key), bytes_str(text), r->lease));

    for (size_t i = 0; i < r->diffs.n; i++) {
        (void)json_array_append_new(
            puts, v3_put_operation(r->diffs.entries[i].key, r->diffs.entries[i].value, r->lease));
    }
    r->request =
        v3_post(p->client, V3_READ, "/kv/txn", json_pack("{s:o}", "success", puts), on_answered, p);
}

static void step(struct planner *p)
{
    const char *host = reporter_held_name(p->reporter);
    struct round *r = &p->round;

    if (host == NULL) {
        step_later(p, r->state, RETRY_MS);
    } else if (r->state == PLANNER_FETCHING) {
        fetch_site(p);
    } else if (r->state == PLANNER_OVERLAYING) {
        read_proposed(p);
    } else if (r->state == PLANNER_TRYING && p->trying == NULL) {
        try_next(p, host);
    } else if (r->state == PLANNER_GRANTING) { /* a lease too many ends by itself */
        r->request = v3_post(p->client, V3_READ, "/lease/grant",
            json_pack("{s:i}", "TTL", PLAN_TTL_S), on_granted, p);
    } else if (r->state == PLANNER_ANSWERING) {
        send_answer(p, host);
    }
}

/* ---- the question ---- */

static bool is_asked(const json_t *scopes, const struct service *s)
{
    for (size_t i = 0; i < s->n_scopes; i++) {
        if (scopes == NULL || json_object_get(scopes, s->scopes[i]) != NULL) {
            return true;
        }
    }
    return false;
}

static void on_limit(uv_timer_t *timer)
{
    end_round(timer->data);
}

static void add_service(struct planner *p, const struct service *s)
{
    struct round *r = &p->round;
    _cleanup_free_ char *denial = source_denial(p->set->source, s);

    if (!is_new(p, s) && !is_asked(json_object_get(r->question, "scopes"), s)) {
        return;
    }
    if (denial != NULL) {
        _cleanup_free_ char *reload = plan_service_reload(s);

        add_line(p,
            &(struct plan_line){.service = s->name,
                .result = PLAN_NOT_CHECKED,
                .reason.cause = denial,
                .reload = reload});
    } else {
        LIST_ADD(r->services, r->n_services) = service_ref(s);
    }
}

/* A proposed site takes the place of the present services from the store. */
static void add_present_services(struct planner *p, bool has_site)
{
    service_set_for_each (e, p->set) {
        const struct service *s = e->feed->s;

        if (!e->is_leaving && (!has_site || s->group == NULL)) {
            add_service(p, s);
        }
    }
    if (p->round.n_services > 0) {
        read_values(p);
    } else if (p->round.answer.bytes > 0 || has_site) {
        step_later(p, PLANNER_GRANTING, 0);
    }
}

static void add_fault(
    struct planner *p, const char *name, enum plan_result result, const char *text)
{
    add_line(p, &(struct plan_line){.service = name, .result = result, .reason.cause = text});
}

static const struct host_site *site_of(const struct planner *p)
{
    return site_follower_site(p->set->runners.feeds->site);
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
    struct planner *p = data;
    _cleanup_(host_site_deinit) struct host_site site = {0};
    _cleanup_(services_config_deinit) struct services_config c = {0};
    _cleanup_err_ struct err e = {0};

    if (!take_reply(p, reply, PLANNER_FETCHING)) {
        return;
    }
    if (p->round.site_revision != site_of(p)->read_revision) {
        fetch_site(p);
        return;
    }
    site_proposal_take(site_of(p), reply->body, &site, &p->round.supplied);
    if (source_load_config(p->set->source, &site, &c, &e) < 0) {
        add_fault(p, "", PLAN_NOT_CHECKED, e.text);
    }
    for (size_t i = 0; i < c.n_faults; i++) {
        if (is_new_fault(p->set, &c.faults[i])) {
            add_fault(p, c.faults[i].name, PLAN_REFUSED, c.faults[i].text);
        }
    }
    for (size_t i = 0; i < c.n; i++) {
        if (c.services[i]->group != NULL) {
            add_service(p, c.services[i]);
        }
    }
    add_present_services(p, true);
}

/* A proposed check runs as root. So the site is read again first, which proves that the store still
 * guards the keys of these groups. */
static void fetch_site(struct planner *p)
{
    const struct host_site *site = site_of(p);
    struct round *r = &p->round;

    r->site_revision = site->read_revision;
    if (site->read_revision < p->number) {
        step_later(p, PLANNER_FETCHING, SITE_LOOK_MS);
    } else {
        r->request = v3_post(
            p->client, V3_READ, "/kv/txn", site_proposal_request(site, r->plan_lease), on_site, p);
    }
}

static void begin_round(struct planner *p, struct bytes question)
{
    struct round *r = &p->round;

    r->question = json_loadb((const char *)question.data, question.len, 0, NULL);
    (void)uv_timer_start(&p->limit_timer, on_limit, PLAN_TIME_MAX_MS, 0);
    if (v3_bool(r->question, "site") && site_of(p)->read_revision > 0) {
        site_follower_read(p->set->runners.feeds->site);
        step_later(p, PLANNER_FETCHING, SITE_LOOK_MS);
    } else {
        add_present_services(p, false);
    }
}

static void on_look_timer(uv_timer_t *timer)
{
    planner_look(timer->data);
}

static void on_look(void *data, const struct v3_reply *reply)
{
    struct planner *p = data;
    const json_t *kv = json_array_get(json_object_get(reply->body, "kvs"), 0);
    _cleanup_free_ char *memory = NULL;
    struct bytes question = v3_bytes(kv, "value", &memory);

    p->look = NULL;
    if (reply->outcome != V3_OK && !sync_is_denial(reply->error)) {
        (void)uv_timer_start(&p->look_timer, on_look_timer, SYNC_BACKOFF_MAX_MS, 0);
    } else if (v3_int(kv, "mod_revision") != p->number) {
        end_round(p);
        p->number = v3_int(kv, "mod_revision");
        why_ask(p->why, p->number, question);
        if (p->number != 0) {
            p->round.plan_lease = v3_int(kv, "lease");
            begin_round(p, question);
        }
    }
}

/* ---- life ---- */

static void init_timer(struct planner *p, uv_timer_t *timer)
{
    (void)uv_timer_init(p->set->runners.command.loop, timer);
    timer->data = p;
    p->n_refs++;
}

struct planner *planner_new(struct service_set *set, const struct reporter *reporter)
{
    struct planner *p = xmalloc(sizeof(*p));

    *p = (struct planner){.set = set,
        .reporter = reporter,
        .client = source_client(set->source),
        .why = why_new(set, reporter)};
    init_timer(p, &p->look_timer);
    init_timer(p, &p->step_timer);
    init_timer(p, &p->limit_timer);
    return p;
}

void planner_look(struct planner *p)
{
    v3_cancel(p->look);
    p->look = v3_post(p->client, V3_READ, "/kv/range",
        json_pack("{s:o}", "key", v3_from_bytes(BYTES_LITERAL(PLAN_OPEN))), on_look, p);
}

static void on_closed(uv_handle_t *timer)
{
    unref(timer->data);
}

struct planner *planner_free(struct planner *p)
{
    if (p != NULL) {
        end_round(p);
        p->why = why_free(p->why);
        v3_cancel(p->look);
        uv_close((uv_handle_t *)&p->look_timer, on_closed);
        uv_close((uv_handle_t *)&p->step_timer, on_closed);
        uv_close((uv_handle_t *)&p->limit_timer, on_closed);
    }
    return NULL;
}
