/*   IDLE ──> READING ──> BORROWING ──> TRYING ──> CONFIRMING ──> HOLDING ──> COMMITTING ──> IDLE
 *            the         the services  each its   all others     until the
 *            proposal    come to rest  cycle      still work     write
 *               └────────────┴────────────┴───────────┴─────────────┴──> WITHDRAWING ──> IDLE
 *
 * Each changed service gets a second runner, with the proposal for its values, while its own runner
 * gets none. The second runner leaves its change undecided (change.h). So the way back needs no
 * store and no render, and the next start takes it after a crash.
 *
 * All callbacks only wake `step`. */
#include "canary.h"

#include <inttypes.h>

#include "bystanders.h"
#include "canary_link.h"
#include "clock.h"
#include "log.h"
#include "proposal.h"
#include "saver.h"
#include "seal.h"
#include "service_record.h"
#include "why_keys.h"

enum {
    TICK_MS = 50,
    BORROW_MS = 30 * 1000, /* for a change that is under way on this host */
    OUTCOME_MS = 5000,     /* from the end of the plan until the site is read */
    SWEEP_MS = 2000,       /* between two tests of all services, until the write */
};

/* The proposed site, while a service that the saved site lacks has files. */
static const char file_name[] = "canary";

enum canary_state {
    IDLE,
    READING,
    BORROWING,
    TRYING,
    CONFIRMING,
    HOLDING,
    COMMITTING,
    WITHDRAWING
};

struct trier {
    struct canary *owner;
    struct runner *runner; /* NULL once it has stopped */
    struct service *s;     /* a reference */
    bool is_new;           /* the host has no service of this name */
};

struct canary {
    struct service_set *set;
    struct canary_link link;
    struct bystanders bystanders;
    uv_timer_t timer;
    bool is_stopping;

    enum canary_state state;
    uint64_t deadline_ms, closed_ms;
    struct proposal *proposal, *renewal; /* the second has newer live keys */
    bool is_read;                        /* the newer of both */
    char **borrowed;                     /* names; the proposal owns them */
    size_t n_borrowed;
    struct runner_env env;
    struct feeds feeds;
    struct feed_values values;
    struct trier *triers;
    size_t n_triers;

    struct arena memory;          /* of the next member */
    struct canary_answer verdict; /* CANARY_CLAIMED: there is none yet */
    bool has_vouched;             /* the store has the answer CANARY_PASSED */
};

static void step(uv_timer_t *timer);

static void wake(struct canary *c)
{
    (void)uv_timer_start(&c->timer, step, 0, TICK_MS);
}

/* ---- the verdict ---- */

static void read_output(
    struct canary *c, const char *name, struct bytes quoted, struct strbuf *ret_masked)
{
    _cleanup_mask_ struct mask mask = {.marks = bytes_str(c->link.order.marks)};
    _cleanup_strbuf_ struct strbuf raw = {0};

    if (quoted.len == 0) {
        (void)file_read_at(c->env.dir->output_fd, name, WHY_OUTPUT_BYTES_MAX, &raw, NULL);
        (void)unlinkat(c->env.dir->output_fd, name, 0); /* it may quote proposed secrets */
    }
    for (size_t i = 0; i < c->n_triers; i++) {
        service_set_mask_proposed(c->set, c->triers[i].s, c->values.mirror, &mask);
    }
    service_set_fill_mask(c->set, &mask);
    mask_apply(&mask, quoted.len > 0 ? quoted : strbuf_bytes(&raw), ret_masked);
    ret_masked->len = MIN(ret_masked->len, (size_t)WHY_OUTPUT_BYTES_MAX);
}

static const char *keep(struct canary *c, const char *text)
{
    return (const char *)arena_copy(&c->memory, bytes_str(text)).data;
}

/* The first verdict stands. quotes: the cause may have the output of a command. */
static void judge(struct canary *c, enum canary_result result, const char *service,
    const struct finding *f, bool quotes)
{
    _cleanup_strbuf_ struct strbuf output = {0}, sealed = {0};
    const char *path = f->reason.output_path;

    if (c->verdict.result > CANARY_PASSED) {
        return;
    }
    if (quotes || (path != NULL && path[0] != '\0')) {
        read_output(c, service, bytes_str(quotes ? f->reason.cause : ""), &output);
        (void)seal_close(c->link.order.seal_key, strbuf_bytes(&output), &sealed);
    }
    c->verdict = (struct canary_answer){.result = result,
        .service = keep(c, service),
        .state = f->state,
        .reason.cause = quotes ? "see its output" : keep(c, f->reason.cause),
        .output = arena_copy(&c->memory, strbuf_bytes(&sealed))};
    wake(c);
}

static void give_up(
    struct canary *c, enum canary_result result, const char *service, const char *why)
{
    judge(c, result, service, &(struct finding){.state = SERVICE_UNKNOWN, .reason.cause = why},
        false);
}

/* A refusal takes long: verify is repeated, and the host goes back. Nothing may be written
 * meanwhile. */
static void vouch(struct canary *c, bool is_well)
{
    if (is_well != c->has_vouched) {
        c->has_vouched = is_well;
        canary_link_answer(
            &c->link, (struct canary_answer){.result = is_well ? CANARY_PASSED : CANARY_CLAIMED});
    }
}

/* The cycle has ended without holding new files. */
static void judge_rest(struct canary *c, const struct trier *t)
{
    const struct finding *f = cycle_finding(runner_cycle(t->runner));
    bool is_unfit = f->state == SERVICE_EDITED || f->state == SERVICE_WAITING ||
        f->reason.is_host_defect ||
        (!c->link.order.insists && (f->state == SERVICE_BROKEN || f->state == SERVICE_DOWN));

    if (f->state != SERVICE_OK && f->state != SERVICE_PARTIAL &&
        (c->state != WITHDRAWING || f->state == SERVICE_DOWN)) {
        c->verdict.result = c->verdict.result == CANARY_BACK ? CANARY_PASSED : c->verdict.result;
        judge(c, is_unfit && c->state == TRYING ? CANARY_UNFIT : CANARY_REFUSED, t->s->name, f,
            t->s->reports_output);
    }
}

/* ---- the proposal ---- */

static bool is_wanted(void *data, const struct service *s, bool is_new _unused_)
{
    return s->group != NULL && texts_have(((struct canary *)data)->link.order.services, s->name);
}

static void on_fault(void *data, const struct plan_line *line)
{
    struct canary *c = data;

    if (line->result == PLAN_REFUSED) {
        judge(c, CANARY_REFUSED, line->service,
            &(struct finding){.state = SERVICE_CONFIG_ERROR, .reason = line->reason}, false);
    } else {
        give_up(c, CANARY_UNFIT, line->service, line->reason.cause);
    }
}

static void on_read(void *data, const char *failure)
{
    struct canary *c = data;

    if (failure != NULL) {
        give_up(c, CANARY_UNFIT, "", failure);
    }
    c->is_read = failure == NULL;
    wake(c);
}

static struct proposal *read_proposal(struct canary *c)
{
    c->is_read = false;
    return proposal_read(&(struct proposal_env){c->set, c->link.order.plan, c->link.plan_lease,
        c->link.order.has_site, is_wanted, on_fault, on_read, c, false});
}

/* ---- the services of the host ---- */

static const struct runner *find_runner(struct bystanders *b, const char *name)
{
    struct canary *c = container_of(b, struct canary, bystanders);
    const struct service_entry *e = service_set_find(c->set, name);

    for (size_t i = 0; i < c->n_triers; i++) {
        if (strcmp(c->triers[i].s->name, name) == 0) {
            return c->triers[i].runner;
        }
    }
    return e != NULL ? e->runner : NULL;
}

static void borrow(struct canary *c)
{
    const struct proposal *p = c->proposal;

    for (size_t i = 0; i < p->n + p->n_leaving; i++) {
        LIST_ADD(c->borrowed, c->n_borrowed) =
            i < p->n ? p->services[i].s->name : p->leaving[i - p->n];
    }
    source_lend(c->set->source, (struct texts){c->borrowed, c->n_borrowed});
    bystanders_add(&c->bystanders, "", false);
    service_set_for_each (e, c->set) {
        if (!e->is_leaving && !feed_is_lent(e->feed) && e->feed->s->verify.argv != NULL &&
            service_state_coarse(runner_status(e->runner).state) != HOST_DOWN) {
            bystanders_add(&c->bystanders, e->name, false);
        }
    }
}

static bool are_borrowed_at_rest(const struct canary *c)
{
    bool ret = true;

    service_set_for_each (e, c->set) {
        ret = (!feed_is_lent(e->feed) || runner_yield(e->runner)) && ret;
    }
    return ret;
}

static void on_status(void *data)
{
    wake(((struct trier *)data)->owner);
}

static void on_stopped(void *data)
{
    ((struct trier *)data)->runner = NULL;
    on_status(data);
}

static bool save_new_services(struct canary *c)
{
    _cleanup_strbuf_ struct strbuf saved = {0};
    _cleanup_err_ struct err e = {0};

    for (size_t i = 0; i < c->proposal->n && saved.len == 0; i++) {
        if (service_set_find(c->set, c->proposal->services[i].s->name) == NULL) {
            host_site_encode(&c->proposal->site, &saved);
        }
    }
    if (saved.len > 0 &&
        file_replace_at(c->env.dir->fd, file_name, strbuf_bytes(&saved), &file_attrs_private, &e) <
            0) {
        give_up(c, CANARY_UNFIT, "", e.text);
    }
    return e.code == 0;
}

static void start_triers(struct canary *c)
{
    const struct proposal *p = c->proposal;

    c->values = (struct feed_values){p->values, c->link.order.plan, false};
    c->triers = xcalloc(p->n + 1, sizeof(*c->triers));
    for (const struct proposed_service *x = p->services; x < p->services + p->n; x++) {
        const struct service_entry *e = service_set_find(c->set, x->s->name);
        struct trier *t = &c->triers[c->n_triers++];

        *t = (struct trier){
            c, runner_new(&c->env, service_ref(x->s), t), service_ref(x->s), e == NULL};
        runner_make_canary(t->runner, e != NULL ? e->feed->s : NULL, &c->link.order);
        if (x->is_retired) {
            runner_retire(t->runner, p->given_up);
        }
    }
    log_info("takes a proposed version as its canary plan=%" PRId64 " services=%zu",
        c->link.order.plan, p->n);
    feeds_tell(&c->feeds, FEED_RETRY);
}

/* Returns whether each service holds its new files, or has needed none. */
static bool look_at_triers(struct canary *c)
{
    bool ret = true;

    for (const struct trier *t = c->triers; t < c->triers + c->n_triers; t++) {
        const struct cycle *cycle = runner_cycle(t->runner);

        if (cycle_is_at_rest(cycle)) {
            judge_rest(c, t);
        } else {
            ret = ret && cycle_is_holding(cycle);
        }
    }
    return ret;
}

/* Services may share a program, so a swap of one would spoil the control of another. */
static void swap_when_ready(struct canary *c)
{
    bool is_ready = c->verdict.result == CANARY_CLAIMED;

    for (size_t i = 0; i < c->n_triers; i++) {
        is_ready = is_ready && !cycle_is_preparing(runner_cycle(c->triers[i].runner));
    }
    for (size_t i = 0; i < c->n_triers && is_ready; i++) {
        runner_swap(c->triers[i].runner);
    }
}

/* A dead backend must leave the files, however long the command takes. */
static void renew(struct canary *c)
{
    bool has_news = false;

    if (c->renewal != NULL && c->is_read) {
        c->values.mirror = c->renewal->values;
        for (const struct trier *t = c->triers; t < c->triers + c->n_triers; t++) {
            if (!t->is_new && t->s->live.n > 0) {
                runner_renew(t->runner);
            }
        }
        (void)mirror_free(c->proposal->values);
        c->proposal->values = TAKE_PTR(c->renewal->values);
        c->renewal = proposal_free(c->renewal);
    } else if (c->renewal == NULL) {
        service_set_for_each (e, c->set) {
            has_news = (feed_is_lent(e->feed) && runner_take_live_news(e->runner)) || has_news;
        }
        c->renewal = has_news ? read_proposal(c) : NULL;
    }
}

/* ---- the end ---- */

/* Returns whether all runners have stopped. revision: of the written version, or 0. */
static bool end_triers(struct canary *c, int64_t revision)
{
    bool ret = true;

    if (revision != 0) {
        (void)unlinkat(c->env.dir->fd, file_name, 0);
    }
    for (const struct trier *t = c->triers; t < c->triers + c->n_triers; t++) {
        if (t->runner != NULL && cycle_is_at_rest(runner_cycle(t->runner))) {
            judge_rest(c, t);
        }
        if (t->runner != NULL) {
            runner_conclude(t->runner, revision);
            ret = false;
        }
    }
    return ret;
}

static void end(struct canary *c)
{
    bool is_written = c->state == COMMITTING && c->verdict.result <= CANARY_PASSED;

    for (const struct trier *t = c->triers; t < c->triers + c->n_triers; t++) {
        const struct service_entry *e = service_set_find(c->set, t->s->name);

        if (e != NULL && is_written) {
            runner_note_taken(e->runner);
        } else if (e == NULL && !c->is_stopping) {
            service_record_remove(c->env.dir->services_fd, t->s->name);
        }
        (void)service_free(t->s);
    }
    if (!c->is_stopping) { /* an abandoned change is still undecided */
        (void)unlinkat(c->env.dir->fd, file_name, 0);
    }
    log_info("the canary's turn has ended: %s plan=%" PRId64,
        is_written ? "the version is written" : canary_result_names[c->verdict.result],
        c->link.order.plan);
    if (!c->is_stopping && c->state == WITHDRAWING && c->link.state != LINK_CLOSED) {
        canary_link_answer(&c->link, c->verdict);
    }
    source_lend(c->set->source, (struct texts){0});
    free(TAKE_PTR(c->triers));
    free(TAKE_PTR(c->borrowed));
    c->n_triers = c->n_borrowed = 0;
    c->proposal = proposal_free(c->proposal);
    arena_deinit(&c->memory);
    c->state = IDLE;
    (void)uv_timer_stop(&c->timer);
    if (c->is_stopping) {
        uv_close((uv_handle_t *)&c->timer, NULL);
    } else {
        canary_link_end(&c->link);
    }
    c->set->on_status(c->set->data, true);
}

static void begin_end(struct canary *c, enum canary_state state)
{
    c->state = state;
    c->renewal = proposal_free(c->renewal);
}

/* The revision at which the proposal was written, or 0. */
static int64_t written_at(const struct canary *c)
{
    return host_site_written_at(
        site_follower_site(c->set->runners.feeds->site), c->link.order.plan);
}

/* The end of the plan says nothing yet. Only the site tells whether the version is written. */
static void look_for_end(struct canary *c, uint64_t now)
{
    struct site_follower *site = c->set->runners.feeds->site;
    bool is_closed = c->link.state == LINK_CLOSED;

    if (is_closed && c->closed_ms == 0) {
        c->closed_ms = now;
        site_follower_read(site);
    }
    if (c->state == HOLDING && written_at(c) != 0) {
        begin_end(c, COMMITTING);
        return;
    }
    if (c->is_stopping || c->link.state == LINK_CALLED_OFF ||
        (is_closed &&
            (site_follower_site(site)->read_revision >= c->link.closed_revision ||
                now - c->closed_ms >= OUTCOME_MS))) {
        give_up(c, CANARY_BACK, "", "it was called off");
    }
    if (c->verdict.result > CANARY_PASSED) {
        begin_end(c, WITHDRAWING);
    }
}

/* ---- steps ---- */

static bool are_bystanders_well(struct canary *c, uint64_t now)
{
    struct bystanders *b = &c->bystanders;
    const struct service_entry *e;

    if (!finding_is_set(&b->failure)) {
        return bystanders_step(b, now);
    }
    e = service_set_find(c->set, b->service);
    judge(c, CANARY_REFUSED, b->service, &b->failure, e != NULL && e->feed->s->reports_output);
    return false;
}

static void pass(struct canary *c, uint64_t now)
{
    for (size_t i = 0; i < c->n_triers; i++) {
        bystanders_add(&c->bystanders, c->triers[i].s->name, true);
    }
    c->verdict.result = CANARY_PASSED;
    vouch(c, true);
    c->deadline_ms = now + SWEEP_MS;
    c->state = HOLDING;
}

static void advance(struct canary *c, uint64_t now)
{
    switch (c->state) {
    case IDLE:
        c->verdict = (struct canary_answer){.result = CANARY_CLAIMED};
        c->has_vouched = false;
        c->closed_ms = 0;
        c->deadline_ms = now + BORROW_MS;
        c->proposal = read_proposal(c);
        c->state = READING;
        break;
    case READING:
        if (c->is_read) {
            borrow(c);
            c->state = BORROWING;
        }
        break;
    case BORROWING:
        if (bystanders_step(&c->bystanders, now) && are_borrowed_at_rest(c) &&
            save_new_services(c)) {
            start_triers(c);
            c->state = TRYING;
        }
        break;
    case TRYING:
        if (look_at_triers(c) && c->verdict.result == CANARY_CLAIMED) {
            bystanders_doubt(&c->bystanders);
            c->state = CONFIRMING;
        }
        swap_when_ready(c);
        break;
    case CONFIRMING:
        if (are_bystanders_well(c, now)) {
            pass(c, now);
        }
        break;
    case HOLDING:
        if (look_at_triers(c)) {
            renew(c);
        }
        if (are_bystanders_well(c, now) && now >= c->deadline_ms) {
            bystanders_doubt(&c->bystanders);
            c->deadline_ms = now + SWEEP_MS;
        }
        vouch(c, c->verdict.result == CANARY_PASSED && !bystanders_are_failing(&c->bystanders));
        break;
    case COMMITTING:
    case WITHDRAWING:
        if (bystanders_clear(&c->bystanders) &&
            end_triers(c, c->state == COMMITTING ? written_at(c) : 0)) {
            end(c);
        }
        break;
    }
}

static void step(uv_timer_t *timer)
{
    struct canary *c = timer->data;
    uint64_t now = clock_boot_ms();
    enum canary_state before;

    do {
        before = c->state;
        if ((c->state == READING || c->state == BORROWING) && now >= c->deadline_ms) {
            give_up(c, CANARY_UNFIT, "", "it is busy with another change");
        }
        if (c->state != IDLE && c->state < COMMITTING) {
            look_for_end(c, now);
        }
        advance(c, now);
    } while (c->state != before && c->state != IDLE);
}

static void on_link(struct canary_link *l)
{
    wake(container_of(l, struct canary, link));
}

static void on_bystanders(struct bystanders *b)
{
    wake(container_of(b, struct canary, bystanders));
}

/* ---- life ---- */

struct canary *canary_new(struct service_set *set, const struct reporter *reporter)
{
    struct canary *c = xmalloc(sizeof(*c));

    *c = (struct canary){.set = set,
        .link = {.set = set, .reporter = reporter, .on_news = on_link},
        .bystanders = {.set = set, .find = find_runner, .on_news = on_bystanders},
        .env = set->runners,
        .feeds.given = &c->values};
    c->env.feeds = &c->feeds;
    c->env.rollouts = NULL;
    c->env.others_write = NULL;
    c->env.on_file = NULL;
    c->env.on_status = on_status;
    c->env.on_stopped = on_stopped;
    list_init(&c->feeds.all);
    canary_link_init(&c->link);
    (void)uv_timer_init(set->runners.command.loop, &c->timer);
    c->timer.data = c;
    return c;
}

void canary_recover(struct canary *c)
{
    _cleanup_strbuf_ struct strbuf saved = {0};
    _cleanup_(host_site_deinit) struct host_site site = {0};
    _cleanup_(services_config_deinit) struct services_config config = {0};

    if (file_read_at(c->env.dir->fd, file_name, SAVER_BYTES_MAX, &saved, NULL) == 0 &&
        host_site_decode(strbuf_bytes(&saved), &site) &&
        source_load_config(c->set->source, &site, &config, NULL) == 0) {
        for (size_t i = 0; i < config.n; i++) {
            if (service_set_find(c->set, config.services[i]->name) == NULL) {
                service_set_take_back(c->set, config.services[i]);
            }
        }
    }
    (void)unlinkat(c->env.dir->fd, file_name, 0);
}

void canary_see(struct canary *c, const json_t *reply)
{
    canary_link_see(&c->link, reply);
}

bool canary_is_busy(const struct canary *c)
{
    return c != NULL && c->state != IDLE;
}

void canary_stop(struct canary *c)
{
    if (c != NULL && !c->is_stopping) {
        c->is_stopping = true;
        canary_link_close(&c->link);
        if (c->state == IDLE) {
            uv_close((uv_handle_t *)&c->timer, NULL);
        }
    }
}

void canary_abandon(struct canary *c)
{
    for (size_t i = 0; c != NULL && i < c->n_triers; i++) {
        if (c->triers[i].runner != NULL) {
            runner_abandon(c->triers[i].runner);
        }
    }
}

struct canary *canary_free(struct canary *c)
{
    if (c != NULL) {
        canary_link_deinit(&c->link);
    }
    free(c);
    return NULL;
}
