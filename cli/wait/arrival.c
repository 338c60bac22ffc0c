/* Feeds the records of the hosts to arrivals.h until it has an outcome, and shows the verdicts.
 *
 * A terminal has a single line of progress, on standard error. Elsewhere each host gets a line when
 * it has the change. */
#include "arrival.h"

#include <errno.h>
#include <inttypes.h>

#include "clock.h"
#include "colour.h"
#include "commands.h"
#include "drain_rule.h"
#include "fleet_keys.h"
#include "hint.h"
#include "host_watch.h"
#include "idle_write.h"
#include "plan_wait.h"
#include "presence.h"
#include "shell_word.h"
#include "table.h"

enum {
    TIMEOUT_DEFAULT_MS = 5 * 60 * 1000,
    TIMEOUT_MAX_MS = 24 * 60 * 60 * 1000,
    TICK_MS = 250,
    REMINDER_MS = 10 * 1000, /* between two lines about a long wait */
    LAYER_KEYS_MAX = 50000,  /* of all groups, and of all hosts; later keys hide nothing */
    PAUSE_LOOK_MS = 2000,
    BAR_COLUMNS = 10,
    NAMED_MAX = 20, /* hosts in each state; -o json has all */
};

struct waiting {
    const struct arrival *a;
    struct arrivals all;
    struct host_watch watch;
    uint64_t began_ms, show_at_ms;
    uint64_t drained_ms; /* the time in which hosts were draining; it does not count */
    uint64_t counted_ms; /* when drained_ms was last brought up to date */
    uint64_t look_at_ms; /* when to look for orders to pause the awaited hosts */
    struct progress progress;
    bool has_bar, has_lines;
};

/* ---- input ---- */

void arrival_deinit(struct arrival *a)
{
    written_change_deinit(&a->change);
}

int arrival_read_timeout(const struct args *args, uint64_t *ret_ms, struct err *reterr)
{
    static const struct duration_rule rule = {1, TIMEOUT_MAX_MS, 0};

    *ret_ms = TIMEOUT_DEFAULT_MS;
    return args_duration_within(args, FLAG_WAIT_TIMEOUT, &rule, ret_ms, reterr);
}

int arrival_try(const struct cli *cli, struct err *reterr)
{
    int r = host_watch_try(cli->rpc, reterr);

    if (r == V3_REFUSED) {
        err_prefix(reterr,
            "nothing is written (waiting needs permission to read " FLEET_HOSTS " and " FLEET_ALIVE
            ")");
    }
    return r;
}

int arrival_prepare_if_asked(
    struct arrival *a, const struct cli *cli, const struct args *args, struct err *reterr)
{
    int r;

    if (!args_has(args, FLAG_WAIT_HOSTS)) {
        return args_has_any(args, (flag_set){ARRIVAL_FLAGS})
            ? err_set(reterr, -EINVAL, "--wait-timeout and --strict need --wait")
            : 0;
    }
    if (args_has(args, FLAG_DRY_RUN)) {
        return err_set(reterr, -EINVAL, "--dry-run writes nothing to wait for; see decree plan");
    }
    a->is_wanted = true;
    a->is_strict = args_has(args, FLAG_STRICT);
    r = arrival_read_timeout(args, &a->timeout_ms, reterr);
    if (r != 0) {
        return r;
    }
    return arrival_try(cli, reterr);
}

void arrival_add_changed(struct arrival *a, struct bytes key, int64_t revision)
{
    if (a->is_wanted) {
        tree_add(&a->change.changed, (struct tree_entry){.key = key, .revision = revision});
    }
}

void arrival_add_unchanged(struct arrival *a, struct bytes key, int64_t revision)
{
    if (a->is_wanted) {
        tree_add(&a->change.unchanged, (struct tree_entry){.key = key, .revision = revision});
    }
}

/* ---- output ---- */

static const char *or_empty(const char *text)
{
    return text != NULL ? text : "";
}

static bool is_in(const struct arrival_host *h, enum arrival_state state)
{
    return h->verdict.is_concerned && h->verdict.state == state;
}

/* The first host by name in this state, without the cost of sorting; or NULL. */
static const struct arrival_host *first_in(const struct arrivals *all, enum arrival_state state)
{
    const struct arrival_host *first = NULL;

    for (size_t i = 0; i < all->n_hosts && all->counts[state] > 0; i++) {
        const struct arrival_host *h = all->hosts[i];

        if (!is_in(h, state) || h->has_failed) {
            continue;
        }
        if (first == NULL || strcmp(h->name, first->name) < 0) {
            first = h;
        }
    }
    return first;
}

/* On a single line; the caller's. */
static char *row_text(const struct arrival_host *h)
{
    const struct verdict *v = &h->verdict;
    _cleanup_free_ char *text = xasprintf("%-7s  %s%s%s%s%s", arrival_state_names[v->state],
        h->name, v->service != NULL ? ": " : "", or_empty(v->service),
        v->reason != NULL ? ": " : "", or_empty(v->reason));

    return text_escaped(bytes_str(text));
}

static void print_row(void *data _unused_, const struct arrival_host *h)
{
    _cleanup_free_ char *text = row_text(h);

    colour_print_state(stdout, bytes_str(text));
    (void)putchar('\n');
}

static void show_progress(struct waiting *w, uint64_t now)
{
    size_t n = w->all.n_concerned, done = w->all.counts[ARRIVAL_ARRIVED];
    const struct arrival_host *awaited = NULL;
    _cleanup_free_ char *text = NULL;
    char bar[BAR_COLUMNS + 1] = "";

    for (enum arrival_state s = ARRIVAL_WAITING; s > ARRIVAL_ARRIVED && awaited == NULL; s--) {
        awaited = first_in(&w->all, s);
    }
    text = host_watch_is_lost(&w->watch) || awaited == NULL ? xstrdup("the store does not answer")
                                                            : row_text(awaited);
    for (size_t i = 0; i < BAR_COLUMNS; i++) {
        bar[i] = (i + 1) * n <= done * BAR_COLUMNS && n > 0 ? '#' : '.';
    }
    if (w->has_bar) {
        progress_show(&w->progress, "[%s] %zu of %zu hosts, %" PRIu64 " s  %s", bar, done, n,
            (now - w->began_ms) / 1000, text);
    } else if (w->has_lines) {
        (void)printf("%s (%zu of %zu hosts have the change)\n", text, done, n);
    }
    w->show_at_ms = now + (w->has_bar ? TICK_MS : REMINDER_MS);
}

/* The command that explains the outcome, the caller's; or NULL. */
static char *why_command(const struct arrivals *all, enum outcome outcome)
{
    const struct arrival_host *h = first_in(all, ARRIVAL_REFUSED);

    if (h != NULL) {
        _cleanup_free_ char *host = shell_word(h->name), *service = shell_word(h->verdict.service);

        return xasprintf("decree why %s%s %s",
            h->name[0] == '-' || h->verdict.service[0] == '-' ? "-- " : "", host, service);
    }
    if (outcome == OUTCOME_ARRIVED || all->n_failed > 0) {
        return NULL;
    }
    return xstrdup(outcome == OUTCOME_TIMEOUT ? "decree hosts" : "decree why");
}

/* A host that has the change is named only with a note, and only if it has had no line yet. */
static void print_hosts(const struct waiting *w, enum arrival_state state)
{
    size_t named = 0;

    for (size_t i = 0; i < w->all.n_hosts; i++) {
        const struct arrival_host *h = w->all.hosts[i];

        if (is_in(h, state) &&
            (state != ARRIVAL_ARRIVED ||
                (w->all.on_arrived == NULL && h->verdict.reason != NULL)) &&
            named++ < NAMED_MAX) {
            print_row(NULL, h);
        }
    }
    if (named > NAMED_MAX) {
        (void)printf("%-7s  %zu more hosts\n", arrival_state_names[state], named - NAMED_MAX);
    }
}

static void print_arrived(const struct arrivals *all)
{
    json_auto_t *names = json_array();
    _cleanup_free_ char *text = NULL;

    for (size_t i = 0; i < all->n_hosts; i++) {
        if (is_in(all->hosts[i], ARRIVAL_ARRIVED) && all->hosts[i]->verdict.reason == NULL) {
            (void)json_array_append_new(names, text_json(all->hosts[i]->name));
        }
    }
    text = names_brief(names);
    if (text[0] != '\0') {
        colour_print_state(stdout, BYTES_LITERAL("arrived"));
        hint_printf(stdout, "  %s\n", text);
    }
}

/* Returns {KEY: [HOST, …]}: on these hosts the key takes the place of a written key. */
static json_t *hidden_json(const struct arrivals *all)
{
    json_t *keys = json_object();

    for (size_t i = 0; i < all->n_hosts; i++) {
        const struct arrival_host *h = all->hosts[i];
        _cleanup_free_ char *key =
            h->record != NULL ? text_escaped(verdict_hiding_key(all->change, h->record)) : NULL;

        if (key != NULL && key[0] != '\0') {
            if (json_object_get(keys, key) == NULL) {
                (void)json_object_set_new(keys, key, json_array());
            }
            (void)json_array_append_new(json_object_get(keys, key), text_json(h->name));
        }
    }
    return keys;
}

static void print_hidden(json_t *hidden)
{
    const json_t *hosts;
    const char *key;
    size_t named = 0;

    json_object_foreach(hidden, key, hosts)
    {
        _cleanup_free_ char *names = names_brief(hosts), *escaped = text_escaped(bytes_str(key));

        if (named++ < NAMED_MAX) {
            hint_printf(stdout,
                "hidden   %s: %s comes first; to change the value there, write this key\n", names,
                escaped);
        }
    }
}

/* Returns [{"service", "reason", "hosts"}] for the hosts on which visitors may have noticed the
 * change, although they have a drain. */
static json_t *drain_gaps_json(const struct arrivals *all)
{
    json_auto_t *by_text = json_object();
    json_t *gaps = json_array();

    for (size_t i = 0; i < all->n_hosts; i++) {
        const struct arrival_host *h = all->hosts[i];

        if (h->record == nullptr || h->record->head.drain_gap.revision < all->change->revision) {
            continue;
        }
        const struct drain_gap *gap = &h->record->head.drain_gap;
        _cleanup_free_ char *text = xasprintf("%s/%s", gap->service, gap->reason);

        if (json_object_get(by_text, text) == nullptr) {
            json_t *row = json_pack("{s:o, s:o, s:[]}", "service", text_json(gap->service),
                "reason", text_json(gap->reason), "hosts");

            (void)json_object_set(by_text, text, json_object_get(row, "hosts"));
            (void)json_array_append_new(gaps, row);
        }
        (void)json_array_append_new(json_object_get(by_text, text), text_json(h->name));
    }
    return gaps;
}

static void print_drain_gaps(const json_t *gaps)
{
    for (size_t i = 0; i < MIN(json_array_size(gaps), (size_t)NAMED_MAX); i++) {
        const json_t *gap = json_array_get(gaps, i);
        _cleanup_free_ char *names = names_brief(json_object_get(gap, "hosts"));

        colour_print_state(stdout, BYTES_LITERAL("untested"));
        text_printf(
            stdout, " %s on %s: %s", v3_text(gap, "service"), names, v3_text(gap, "reason"));
        (void)putchar('\n');
    }
}

static bool is_held_by_pin(const struct arrivals *all)
{
    for (size_t i = 0; i < all->n_hosts; i++) {
        const struct arrival_host *h = all->hosts[i];

        if (h->verdict.state == ARRIVAL_HELD && h->record != NULL &&
            pin_refuses(h->record->head.pin)) {
            return true;
        }
    }
    return false;
}

/* If all is well, the last line is enough. */
static void print_start_of_outcome(const struct waiting *w, enum outcome outcome)
{
    const size_t n = w->all.counts[ARRIVAL_ARRIVED];
    const bool is_well = outcome == OUTCOME_ARRIVED && n > 0 && n == w->all.n_concerned;

    if (is_well) {
        return;
    }
    if (w->a->tells_of_write) {
        (void)printf("Version %" PRId64 " is written.\n", w->a->version);
    }
    print_arrived(&w->all);
}

static void print_outcome(const struct waiting *w, enum outcome outcome)
{
    static const char *const endings[] = {[OUTCOME_ARRIVED] = "",
        [OUTCOME_REFUSED] = " A host has refused it.",
        [OUTCOME_HELD] = " It is held; decree rollout shows the ways out.",
        [OUTCOME_TIMEOUT] = " The wait is over, but the rollout goes on."};
    const struct arrivals *all = &w->all;

    if (w->a->version != 0) {
        print_start_of_outcome(w, outcome);
    }
    for (enum arrival_state s = 0; s < ARRIVAL_STATES; s++) {
        if (outcome != OUTCOME_REFUSED || s != ARRIVAL_WAITING) {
            print_hosts(w, s);
        }
    }
    if (all->n_concerned == 0) {
        (void)printf("The change concerns no host.\n");
        return;
    }
    if (w->a->is_untested && all->counts[ARRIVAL_ARRIVED] == 0) {
        colour_print_state(stdout, BYTES_LITERAL("untested"));
        (void)printf(
            " version %" PRId64 " is stored, but no running host has taken it\n", w->a->version);
    }
    (void)printf("%s %" PRId64 " is live on %zu of %zu host%s",
        w->a->version != 0 ? "Version" : "Revision",
        w->a->version != 0 ? w->a->version : all->change->revision, all->counts[ARRIVAL_ARRIVED],
        all->n_concerned, all->n_concerned == 1 ? "" : "s");
    if (w->a->signer != NULL) {
        text_printf(stdout, ", signed by %s", w->a->signer);
    }
    (void)putchar('.');
    if (all->lost_service != NULL) {
        hint_printf(
            stdout, " The service %s works with it on none of its hosts.\n", all->lost_service);
    } else if (outcome == OUTCOME_REFUSED && all->counts[ARRIVAL_REFUSED] == 0) {
        (void)puts(" No running host has got its files; the lines above say why.");
    } else if (outcome == OUTCOME_HELD && is_held_by_pin(all)) {
        (void)puts(" It is held; the lines above name the remedy.");
    } else {
        (void)printf("%s\n", endings[outcome]);
    }
}

static json_t *hosts_json(const struct arrivals *all)
{
    json_t *rows = json_array();

    for (size_t i = 0; i < all->n_hosts; i++) {
        const struct verdict *v = &all->hosts[i]->verdict;

        if (v->is_concerned) {
            (void)json_array_append_new(rows,
                json_pack("{s:o, s:s, s:o, s:o}", "host", text_json(all->hosts[i]->name), "state",
                    arrival_state_names[v->state], "service", text_json(v->service), "reason",
                    text_json(v->reason)));
        }
    }
    return rows;
}

static int conclude(struct waiting *w, enum outcome outcome, json_t *result)
{
    static const char *const names[] = {"arrived", "refused", "held", "timeout"};
    static const int codes[] = {EXIT_DONE, EXIT_HOST_REFUSED, EXIT_HOST_REFUSED, EXIT_WAIT_OVER};
    _cleanup_free_ char *why = why_command(&w->all, outcome);
    const bool is_of_keys = w->a->version == 0 && outcome == OUTCOME_ARRIVED;
    const bool is_idle = is_of_keys && write_is_idle(&w->all, w->watch.rpc);
    json_auto_t *hidden = NULL, *gaps = nullptr;

    arrivals_sort(&w->all);
    gaps = drain_gaps_json(&w->all);
    hidden = hidden_json(&w->all);
    (void)json_object_set_new(result, "arrival",
        json_pack("{s:s, s:o, s:I, s:o, s:s*, s:O*, s:o*, s:O*}", "outcome", names[outcome],
            "revision", v3_from_int(w->a->change.revision), "took_ms",
            (json_int_t)(clock_boot_ms() - w->began_ms), "hosts", hosts_json(&w->all), "why", why,
            "hidden", json_object_size(hidden) > 0 ? hidden : NULL, "unchanged",
            is_idle ? json_true() : NULL, "untested", json_array_size(gaps) > 0 ? gaps : nullptr));
    if (w->has_bar || w->has_lines) {
        print_hidden(hidden);
        print_drain_gaps(gaps);
        if (is_idle) {
            (void)printf("No file has changed, and no hook has run.%s\n",
                w->a->change.changed.n > 0 ? " If one should have, check the name of the key."
                                           : "");
        }
        print_outcome(w, outcome);
        if (why != NULL) {
            hint_printf(stdout, "To see why, run: %s\n", why);
        }
    }
    return codes[outcome];
}

/* ---- waiting ---- */

static void waiting_deinit(struct waiting *w)
{
    (void)rpc_stream_free(w->watch.stream);
    arrivals_deinit(&w->all);
}

static bool read_before(void *data, const char *name, struct strbuf *ret)
{
    const struct waiting *w = data;
    _cleanup_free_ char *key = xasprintf(FLEET_HOSTS "%s", name);
    json_auto_t *reply = NULL;
    int r = rpc_call(w->watch.rpc, V3_READ, "/kv/range",
        json_pack("{s:o, s:o}", "key", v3_from_bytes(bytes_str(key)), "revision",
            v3_from_int(w->a->change.revision)),
        &reply, NULL);

    (void)v3_append_bytes(json_array_get(json_object_get(reply, "kvs"), 0), "value", ret);
    return r == 0;
}

/* Without the right to read them, the wait goes on as if there were none. */
static void read_layers(struct rpc *rpc, struct written_change *c)
{
    static const char *const ranges[][2] = {
        {SITE_GROUP_VALUES, "/_group0"}, {SITE_HOST_VALUES, "/_host0"}};

    for (size_t i = 0; i < ARRAY_SIZE(ranges); i++) {
        json_t *range = v3_keys(bytes_str(ranges[i][0]), bytes_str(ranges[i][1]));
        json_auto_t *reply = NULL;

        (void)json_object_update_new(
            range, json_pack("{s:b, s:i}", "keys_only", 1, "limit", LAYER_KEYS_MAX));
        (void)rpc_call(rpc, V3_READ, "/kv/range", range, &reply, NULL);
        v3_for_each (kv, json_object_get(reply, "kvs")) {
            _cleanup_free_ char *memory = NULL;

            tree_add(&c->layers, (struct tree_entry){.key = v3_bytes(kv, "key", &memory)});
        }
    }
}

/* Ends the wait for the hosts that an operator has paused. A user who may not read the orders
 * waits until the hosts confirm them. */
static void look_for_pauses(struct waiting *w)
{
    _cleanup_free_ struct presence *hosts = NULL;
    size_t n = 0;
    int r;

    for (size_t i = 0; i < w->all.n_hosts; i++) {
        const struct arrival_host *h = w->all.hosts[i];

        if (is_in(h, ARRIVAL_WAITING) && h->record != NULL && h->record->head.groups.n > 0) {
            LIST_ADD(hosts, n) = (struct presence){
                .host = h->name, .groups = h->record->head.groups, .record = h->record};
        }
    }
    r = n > 0 ? presence_read(w->watch.rpc, hosts, n, NULL) : 0;
    w->look_at_ms = r == V3_REFUSED ? UINT64_MAX : clock_boot_ms() + PAUSE_LOOK_MS + n;
    for (size_t i = 0; i < n && r == 0; i++) {
        if (hosts[i].departure == DEPARTURE_PAUSED) {
            arrivals_take_pause(&w->all, hosts[i].host);
        }
    }
}

/* A stolen host could say for ever that it drains, so this time has a limit too. */
static void count_drains(struct waiting *w, uint64_t now)
{
    const int64_t wall_ms = (int64_t)clock_wall_ms();
    const uint64_t passed_ms = now - MAX(w->counted_ms, w->began_ms);

    if (passed_ms < TICK_MS) {
        return;
    }
    w->counted_ms = now;
    for (size_t i = 0; i < w->all.n_hosts; i++) {
        const struct arrival_host *h = w->all.hosts[i];

        if (h->record == nullptr || !h->is_alive || !h->verdict.is_concerned) {
            continue;
        }
        const struct host_absence *absence = &h->record->head.absence;
        const uint64_t drain_ms = (uint64_t)MIN(absence->drain_ms, (int64_t)DRAIN_MAX_MS);

        if (host_absence_stops_clock(absence, wall_ms) &&
            w->drained_ms < drain_rule_longest_wait_ms(w->all.n_hosts, drain_ms)) {
            w->drained_ms += passed_ms;
            return;
        }
    }
}

static int follow(struct waiting *w, enum outcome *ret, struct err *reterr)
{
    for (;;) {
        const bool is_over = clock_boot_ms() - w->began_ms >= w->a->timeout_ms + w->drained_ms;
        uint64_t now;
        int r;

        (void)fflush(stdout);
        err_clear(reterr);
        /* A quiet watch may be a lost link, so only a read can show that hosts are late. */
        r = is_over ? host_watch_read(&w->watch, reterr)
                    : host_watch_step(&w->watch, TICK_MS, reterr);
        if (r != 0 && r != V3_UNREACHABLE && r != V3_ENDED) {
            *ret = OUTCOME_TIMEOUT;
            return r == RPC_INTERRUPTED && w->all.is_read ? 0 : r;
        }
        now = clock_boot_ms();
        count_drains(w, now);
        *ret = arrivals_judge(&w->all, now, is_over);
        if (*ret != OUTCOME_OPEN) {
            return *ret == OUTCOME_TIMEOUT ? r : 0;
        }
        if (now >= w->show_at_ms) {
            show_progress(w, now);
        }
        if (now >= w->look_at_ms && !host_watch_is_lost(&w->watch)) {
            look_for_pauses(w);
        }
    }
}

static bool is_unused(const struct arrivals *all)
{
    bool is_concerned = false;

    for (size_t i = 0; i < all->n_hosts; i++) {
        const struct arrival_host *h = all->hosts[i];

        if (h->site_revision >= all->change->revision && is_in(h, ARRIVAL_ARRIVED)) {
            return false;
        }
        is_concerned = is_concerned || h->site_revision >= all->change->revision;
    }
    return is_concerned;
}

int arrival_wait(struct arrival *a, const struct cli *cli, json_t *result)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_(waiting_deinit) struct waiting w = {.a = a,
        .all = {.change = &a->change,
            .is_strict = a->is_strict,
            .read_before = read_before,
            .data = &w},
        .watch = {.rpc = cli->rpc, .arrivals = &w.all},
        .progress = progress_of(cli, a->version),
        .began_ms = clock_boot_ms()};
    enum outcome outcome;
    int r;

    if (!a->is_wanted) {
        return EXIT_DONE;
    }
    a->change.needs_all_services = a->change.needs_all_services || a->is_strict;
    if (a->version == 0) {
        read_layers(cli->rpc, &a->change);
    }
    w.has_bar = w.progress.is_shown;
    w.has_lines = !w.has_bar && cli->format != OUTPUT_JSON;
    w.all.on_arrived = w.has_lines && a->version == 0 ? print_row : NULL;
    w.look_at_ms = w.began_ms + WAIT_NAMED_MS;
    w.show_at_ms = w.began_ms + (w.has_bar ? 0 : REMINDER_MS / 5);
    for (size_t i = 0; i < a->n_site_hosts; i++) {
        arrivals_expect(&w.all, &a->site_hosts[i]);
    }
    r = follow(&w, &outcome, &e);
    progress_clear(&w.progress);
    a->outcome = outcome;
    if (r != 0) {
        err_prefix(&e, "revision %" PRId64 " is written, but its way to the hosts is unknown",
            a->change.revision);
        return cmd_fail(r, &e);
    }
    a->is_lost = w.all.lost_service != NULL;
    a->blames_change = w.all.counts[ARRIVAL_REFUSED] + w.all.counts[ARRIVAL_HELD] > w.all.n_failed;
    a->is_unused = is_unused(&w.all);
    a->is_unheard = a->version != 0 && arrivals_reach_no_host(&w.all);
    return conclude(&w, outcome, result);
}
