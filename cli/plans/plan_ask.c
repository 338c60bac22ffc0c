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
    MUTE_MS = 3 * PLAN_PROGRESS_MS,
    FAILOVER_MS = 15 * 1000, /* an agent needs up to 10 s to leave a stalled member */
    PRESENCE_MS = 2000, /* without news for so long, it looks whether the needed hosts have left */
    URGENT_MS = 10 * 1000,
    RETURNING_MS = 10 * 60 * 1000,
    WORKING_MS = 60 * 60 * 1000, /* a stolen host could say for ever that it is working */
};

struct asking {
    struct open_plan *plan;
    const struct plan_request *q;
    struct plan_answers *answers;
    struct strbuf *diffs;
    struct seal_keys keys;
    size_t n_asked;
    uint64_t began_ms, heard_ms; /* of the last news */
    unsigned n_outages;
    uint64_t read_ms;           /* all answers until then are taken */
    uint64_t returning_ms;      /* when a host was last rolling back */
    size_t n_needed, n_working; /* of the awaited hosts */
    uint64_t looked_ms;         /* for their presence */
    bool has_named_silent;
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
    const struct plan_host *before = plan_answers_find(a->answers, host);
    const bool was_working = before != NULL && before->is_working;
    const struct plan_host *h =
        plan_answers_take(a->answers, host, a->plan->number, v3_bytes(kv, "value", &memory));
    int r = 0;

    a->plan->seen = v3_int(kv, "mod_revision");
    if (h == NULL) {
        return 0;
    }
    a->heard_ms = clock_boot_ms();
    a->n_needed -= h->is_needed && !h->is_awaited;
    a->n_working += h->is_awaited;
    a->n_working -= was_working;
    if (h->is_returning) {
        a->returning_ms = MIN(a->heard_ms, a->began_ms + RETURNING_MS);
    }
    if (!h->is_awaited && a->q->question.diff_host != NULL &&
        strcmp(host, a->q->question.diff_host) == 0) {
        for (size_t i = 0; i < h->answer.n_lines && r == 0 && a->diffs->len < PLAN_BYTES_MAX; i++) {
            r = read_diff(a, &h->answer.lines[i], reterr);
        }
    }
    return r;
}

/* If most hosts are mute, the cause is rather a busy member, or the way to another member. */
static uint64_t patience_ms(const struct asking *a)
{
    if (a->n_working > 0 && !a->q->is_urgent) {
        return 3 * PLAN_PATIENT_PROGRESS_MS;
    }
    return a->answers->n_awaited > a->n_asked / 2 ? FAILOVER_MS : MUTE_MS;
}

static uint64_t deadline_ms(const struct asking *a)
{
    const struct plan_request *q = a->q;
    const uint64_t needed_ms = a->n_needed > 0 ? MAX(q->silence_ms, (uint64_t)FAILOVER_MS) : 0;
    const uint64_t mute_ms = MAX(a->heard_ms + patience_ms(a), a->began_ms + needed_ms);

    if (!q->question.wants_progress) {
        return a->began_ms + q->wait_ms;
    }
    if (q->is_urgent) { /* its restarts must not overlap those of a rollback */
        return MIN(mute_ms, MAX(a->began_ms, a->returning_ms) + URGENT_MS);
    }
    return MIN(mute_ms, a->began_ms + WORKING_MS);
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
        a->heard_ms = clock_boot_ms(); /* the hosts may have lost the store too */
    }
    a->read_ms = began_ms;
    return r;
}

static bool must_look_for_departures(const struct asking *a, uint64_t now_ms)
{
    if (a->q->silence_ms == 0 || a->n_needed == 0) {
        return false;
    }
    return now_ms >= MAX(a->heard_ms, a->looked_ms) + PRESENCE_MS;
}

static void take_departure(struct asking *a, const struct presence *p)
{
    struct plan_host *h = plan_answers_find(a->answers, p->host);
    const bool is_paused = p->departure == DEPARTURE_PAUSED;

    a->n_needed--;
    a->n_working -= h->is_working;
    h->is_needed = !is_paused || p->paused_ms > a->q->began_ms;
    plan_answers_take_departure(a->answers, p->host, is_paused);
}

static bool is_any_silent(const struct asking *a)
{
    return a->n_needed > a->n_working && clock_boot_ms() >= a->began_ms + MUTE_MS;
}

static void name_silent_hosts(struct asking *a, struct presence *hosts, size_t n)
{
    size_t n_silent = 0;

    for (size_t i = 0; i < n; i++) {
        if (!plan_answers_find(a->answers, hosts[i].host)->is_working) {
            hosts[n_silent++] = hosts[i];
        }
    }
    a->has_named_silent = true;
    progress_clear(a->q->progress);
    presence_name_awaited(hosts, n_silent);
}

static int look_for_departures(struct asking *a, struct err *reterr)
{
    _cleanup_free_ struct presence *hosts = NULL;
    size_t n = 0;
    int r;

    for (const struct plan_host *h = a->answers->hosts; h < a->answers->hosts + a->answers->n;
         h++) {
        if (h->is_needed && h->is_awaited) {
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
    if (!a->has_named_silent && is_any_silent(a)) {
        name_silent_hosts(a, hosts, n);
    }
    return 0;
}

static int collect(struct asking *a, struct err *reterr)
{
    const size_t n = a->answers->n_awaited;
    int r = 0;

    a->n_asked = n;
    for (size_t i = 0; i < a->answers->n; i++) {
        a->n_needed += a->answers->hosts[i].is_needed && a->answers->hosts[i].is_awaited;
    }
    a->began_ms = a->heard_ms = clock_boot_ms();
    /* A host is silent only if a read after its deadline lacks its answer. */
    while (r == 0 && a->answers->n_awaited > 0 && a->read_ms < deadline_ms(a)) {
        const uint64_t now_ms = clock_boot_ms();

        progress_show(
            a->q->progress, "plan: %zu of %zu hosts have answered", n - a->answers->n_awaited, n);
        if (now_ms >= deadline_ms(a) || open_plan_may_lag(a->plan)) {
            r = catch_up(a, reterr);
        } else if (must_look_for_departures(a, now_ms)) {
            r = look_for_departures(a, reterr);
        } else {
            r = take_events(a, MIN(deadline_ms(a), now_ms + TICK_MS), reterr);
        }
    }
    if (clock_boot_ms() - a->began_ms >= WORKING_MS) {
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
