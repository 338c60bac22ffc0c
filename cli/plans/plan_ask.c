/* The hosts answer in any order. Each answer counts once. */
#include "plan_ask.h"

#include "clock.h"
#include "key_pages.h"
#include "plan_keys.h"
#include "presence.h"
#include "progress.h"
#include "seal.h"
#include "site_keys.h"

enum {
    TICK_MS = 250,
    OUTAGES_MAX = 3, /* so often a lost link prolongs the wait */
    PRESENCE_MS = 2000, /* without news for so long, it looks whether the awaited hosts have left */
};

struct asking {
    struct open_plan *plan;
    const struct plan_request *q;
    struct plan_answers *answers;
    struct strbuf *diffs;
    struct seal_keys keys;
    struct plan_wait wait;
    unsigned n_outages;
    uint64_t read_ms;   /* all answers until then are taken */
    uint64_t looked_ms; /* for the presence of the awaited hosts */
    bool has_named_hosts;
};

/* The host names the key, and must not make this user read any other key. */
static int read_diff(struct asking *a, const struct plan_line *line, struct err *reterr)
{
    _cleanup_free_ char *own = xasprintf(PLAN_DIFFS "%s/", a->q->question.diff_host);
    struct bytes key = line->diff_key;
    _cleanup_free_ char *memory = NULL;
    json_auto_t *reply = NULL;
    struct bytes diff;
    int r;

    if (!bytes_starts_with(key, bytes_str(own))) {
        if (line->n_files > 0) {
            strbuf_printf(a->diffs,
                line->n_added + line->n_removed > 0 ? "# the host sent no diff of %s\n"
                                                    : "# no line of %s changes\n",
                line->service);
        }
        return 0;
    }
    r = rpc_call(a->plan->rpc, V3_READ, "/kv/range",
        json_pack("{s:o, s:o}", "key", v3_from_bytes(key), "revision", v3_from_int(a->plan->seen)),
        &reply, reterr);
    /* The history outlasts the lease of a diff, and the diff may outlast the history. */
    if (r == V3_REFUSED && reterr->cause == DECREE_ECOMPACTED) {
        r = rpc_call(
            a->plan->rpc, V3_READ, "/kv/range", v3_keys(key, (struct bytes){0}), &reply, reterr);
    }
    if (r != 0) {
        err_prefix(
            reterr, "cannot read a diff (it needs permission to read all keys of the service)");
    }
    diff = v3_bytes(json_array_get(json_object_get(reply, "kvs"), 0), "value", &memory);
    if (line->is_diff_sealed) {
        (void)seal_open(&a->keys, diff, a->diffs);
    } else {
        strbuf_append_bytes(a->diffs, diff);
    }
    return r;
}

static int take_event(struct asking *a, const json_t *kv, struct err *reterr)
{
    _cleanup_free_ char *host = open_plan_host_of(kv), *memory = NULL;
    const struct plan_host *h = plan_answers_take(
        a->answers, &a->wait, host, a->plan->number, v3_bytes(kv, "value", &memory));
    int r = 0;

    a->plan->seen = v3_int(kv, "mod_revision");
    if (h == NULL) {
        return 0;
    }
    if (!h->is_awaited && a->q->question.diff_host != NULL &&
        strcmp(host, a->q->question.diff_host) == 0) {
        for (size_t i = 0; i < h->answer.n_lines && r == 0 && a->diffs->len < PLAN_BYTES_MAX; i++) {
            r = read_diff(a, &h->answer.lines[i], reterr);
        }
    }
    return r;
}

static int take_events(struct asking *a, uint64_t until_ms, struct err *reterr)
{
    json_auto_t *events = NULL;
    int r = open_plan_answers(a->plan, until_ms, &events, reterr);

    for (size_t i = 0; i < json_array_size(events) && r == 0; i++) {
        r = take_event(a, json_object_get(json_array_get(events, i), "kv"), reterr);
    }
    return r;
}

static int catch_up(struct asking *a, struct err *reterr)
{
    const uint64_t began_ms = clock_boot_ms();
    const bool was_cut_off = open_plan_may_lag(a->plan);
    int64_t newest;
    int r = open_plan_find_newest(a->plan, &newest, reterr);

    while (r == 0 && !open_plan_has_read(a->plan, newest)) {
        r = take_events(a, clock_boot_ms() + TICK_MS, reterr);
    }
    if (was_cut_off && a->n_outages++ < OUTAGES_MAX) {
        a->wait.heard_ms = clock_boot_ms(); /* the hosts may have lost the store too */
    }
    a->read_ms = began_ms;
    return r;
}

/* Returns whether it is time to find out if the awaited hosts have left or are paused. A host that
 * keeps saying that it works may have been paused too. */
static bool must_look_for_departures(const struct asking *a, uint64_t now_ms)
{
    const bool is_long = now_ms >= a->wait.began_ms + WAIT_NAMED_MS;
    const bool is_quiet = now_ms >= a->wait.heard_ms + PRESENCE_MS;

    if (!a->q->heeds_departures || now_ms < a->looked_ms + PRESENCE_MS) {
        return false;
    }
    return is_long || is_quiet;
}

static void take_departure(struct asking *a, const struct presence *p)
{
    const bool is_paused = p->departure == DEPARTURE_PAUSED;

    plan_wait_drop(&a->wait, plan_answers_find(a->answers, p->host),
        is_paused && p->paused_ms <= a->q->began_ms);
    plan_answers_take_departure(a->answers, p->host, is_paused);
}

static void name_awaited_hosts(struct asking *a)
{
    json_auto_t *silent = json_array(), *busy = json_array(), *checking = json_array();

    plan_hosts_for_each (h, plan_answers_hosts(a->answers)) {
        if (h->is_returning) {
            json_array_append_new(busy, text_json(h->name));
        } else if (h->is_awaited) {
            json_array_append_new(h->is_working ? checking : silent, text_json(h->name));
        }
    }
    a->has_named_hosts = true;
    progress_clear(a->q->progress);
    presence_name_awaited(silent, AWAITED_ANSWER);
    presence_name_awaited(busy, AWAITED_EARLIER_CHANGE);
    presence_name_awaited(checking, AWAITED_CHECKS);
}

static int look_for_departures(struct asking *a, struct err *reterr)
{
    _cleanup_free_ struct presence *hosts = NULL;
    size_t n = 0;
    int r;

    plan_hosts_for_each (h, plan_answers_hosts(a->answers)) {
        if (h->is_awaited) {
            LIST_ADD(hosts, n) =
                (struct presence){.host = h->name, .groups = h->groups, .record = h->record};
        }
    }
    r = presence_read(a->plan->rpc, hosts, n, reterr);
    a->looked_ms = clock_boot_ms();
    if (r != 0) {
        return r;
    }
    for (size_t i = 0; i < n; i++) {
        if (hosts[i].departure != DEPARTURE_NONE) {
            take_departure(a, &hosts[i]);
        }
    }
    return 0;
}

static int collect(struct asking *a, struct err *reterr)
{
    struct plan_wait *wait = &a->wait;
    int r = 0;

    *wait = (struct plan_wait){.is_urgent = a->q->is_urgent,
        .has_progress = a->q->question.wants_progress,
        .wait_ms = a->q->wait_ms,
        .silence_ms = a->q->silence_ms};
    plan_wait_begin(wait, plan_answers_hosts(a->answers), clock_boot_ms());
    /* A host is silent only if a read after its deadline lacks its answer. */
    while (r == 0 && wait->n_awaited > 0 && a->read_ms < plan_wait_deadline_ms(wait)) {
        const uint64_t now_ms = clock_boot_ms(), deadline_ms = plan_wait_deadline_ms(wait);

        if (a->q->heeds_departures && !a->has_named_hosts && now_ms >= wait->began_ms + WAIT_NAMED_MS) {
            name_awaited_hosts(a);
        }
        progress_show(a->q->progress, "plan: %zu of %zu hosts have answered",
            wait->n_asked - wait->n_awaited, wait->n_asked);
        if (now_ms >= deadline_ms || open_plan_may_lag(a->plan)) {
            r = catch_up(a, reterr);
        } else if (must_look_for_departures(a, now_ms)) {
            r = look_for_departures(a, reterr);
        } else {
            r = take_events(a, MIN(deadline_ms, now_ms + TICK_MS), reterr);
        }
    }
    if (plan_wait_is_exhausted(wait, clock_boot_ms())) {
        plan_answers_refuse_working(a->answers);
    }
    progress_clear(a->q->progress);
    return r;
}

/* Only a deployer can write this key, and a deployer is root on the hosts anyway. */
static void add_reader(struct asking *a, struct tree *parts)
{
    _cleanup_free_ char *key =
        xasprintf(SITE_GROUPS "%s" SITE_PROPOSED SITE_PROPOSED_READER, a->q->reader_group);
    _cleanup_free_ char *text = seal_keys_make(&a->keys)
        ? json_take_text(json_pack("{s:o, s:b}", "seal_key",
              bytes_json(bytes_make(a->keys.public_key, SEAL_KEY_BYTES)), "private",
              a->q->shows_private))
        : xstrdup("{}");

    tree_add(parts, (struct tree_entry){.key = bytes_str(key), .value = bytes_str(text)});
}

int plan_ask_in(struct open_plan *plan, const struct plan_request *q, struct plan_answers *answers,
    struct strbuf *ret_diffs, struct err *reterr)
{
    struct asking a = {.plan = plan, .q = q, .answers = answers, .diffs = ret_diffs};
    struct plan_question question = q->question;
    _cleanup_arena_ struct arena memory = {0};
    _cleanup_tree_ struct tree parts = {0};
    int r;

    for (size_t i = 0; q->bundles != NULL && i < q->bundles->n; i++) {
        tree_add(&parts, q->bundles->entries[i]);
    }
    if (question.diff_host != NULL && q->reader_group != NULL) {
        add_reader(&a, &parts);
        question.names_groups = false;
    }
    for (size_t i = 0; i < answers->scopes.n; i++) {
        texts_add(&memory, &question.scopes, answers->scopes.items[i]);
    }
    question.asks_all = !answers->has_scopes;
    question.has_site = question.has_site || parts.n > 0;
    question.lacks_values = q->proposal->n == 0;
    question.is_patient = question.wants_progress && !q->is_urgent;
    plan->has_many_hosts = answers->n > KEY_PAGE_KEYS;
    r = open_plan_begin(
        plan, (struct plan_contents){&question, q->proposal, &parts}, q->wait_ms, reterr);
    return r != 0 ? r : collect(&a, reterr);
}

int plan_ask(struct rpc *rpc, const struct plan_request *q, struct plan_answers *answers,
    struct strbuf *ret_diffs, struct err *reterr)
{
    struct open_plan plan = {.rpc = rpc};
    const int r = plan_ask_in(&plan, q, answers, ret_diffs, reterr);

    open_plan_end(&plan);
    return r;
}
