/* Each host with news is judged anew, and gets a row. The counts of the rows decide the end.
 *
 * A terminal has a single line of progress, on standard error. Elsewhere each host gets a line when
 * it has the change. */
#include "arrival.h"

#include <errno.h>
#include <inttypes.h>

#include "arrival_rules.h"
#include "clock.h"
#include "commands.h"
#include "fleet_keys.h"
#include "host_watch.h"
#include "shell_word.h"
#include "table.h"

enum {
    TIMEOUT_DEFAULT_MS = 5 * 60 * 1000,
    TIMEOUT_MAX_MS = 24 * 60 * 60 * 1000,
    /* Records come in any order: the host that ends a hold may report before the held hosts. */
    HOLD_CONFIRM_MS = 500,
    HOLD_CONFIRM_MIXED_MS =
        7000, /* while other hosts have the change: longer than an agent's pace */
    TICK_MS = 250,
    REMINDER_MS = 10 * 1000, /* between two lines about a long wait */
    BAR_COLUMNS = 20,
    NAMED_MAX = 20, /* hosts in each state; -o json has all */
};

enum outcome { OUTCOME_ARRIVED, OUTCOME_REFUSED, OUTCOME_HELD, OUTCOME_TIMEOUT, OUTCOME_OPEN };

struct waiting {
    const struct arrival *a;
    struct host_watch watch;
    json_t *rows, *before; /* owned; by host */
    json_t *cache;         /* owned */
    size_t counts[ARRIVAL_STATES];
    uint64_t began_ms, moved_ms, show_at_ms;
    bool has_bar, has_lines;
};

/* ---- input ---- */

void arrival_deinit(struct arrival *a)
{
    tree_deinit(&a->changed);
    tree_deinit(&a->unchanged);
}

int arrival_prepare(
    struct arrival *a, const struct cli *cli, const struct args *args, struct err *reterr)
{
    static const struct duration_rule rule = {1, TIMEOUT_MAX_MS, 0};
    int r;

    a->is_wanted = true;
    a->is_strict = args_has(args, FLAG_STRICT);
    a->timeout_ms = TIMEOUT_DEFAULT_MS;
    r = args_duration_within(args, FLAG_WAIT_TIMEOUT, &rule, &a->timeout_ms, reterr);
    r = r != 0 ? r : host_watch_try(cli->rpc, reterr);
    if (r == V3_REFUSED) {
        err_prefix(reterr,
            "nothing is written (waiting needs the right to read " FLEET_HOSTS " and " FLEET_ALIVE
            ")");
    }
    return r;
}

int arrival_prepare_if_asked(
    struct arrival *a, const struct cli *cli, const struct args *args, struct err *reterr)
{
    if (!args_has(args, FLAG_WAIT_HOSTS)) {
        return args_has_any(args, (flag_set){ARRIVAL_FLAGS})
            ? err_set(reterr, -EINVAL, "--wait-timeout and --strict need --wait")
            : 0;
    }
    return args_has(args, FLAG_DRY_RUN)
        ? err_set(reterr, -EINVAL, "--dry-run writes nothing to wait for; see decree plan")
        : arrival_prepare(a, cli, args, reterr);
}

void arrival_add_changed(struct arrival *a, struct bytes key, int64_t revision)
{
    if (a->is_wanted) {
        tree_add(&a->changed, (struct tree_entry){.key = key, .revision = revision});
    }
}

void arrival_add_unchanged(struct arrival *a, struct bytes key, int64_t revision)
{
    if (a->is_wanted) {
        tree_add(&a->unchanged, (struct tree_entry){.key = key, .revision = revision});
    }
}

/* ---- output ---- */

static int by_host(const void *a, const void *b)
{
    return strcmp(v3_text(*(json_t *const *)a, "host"), v3_text(*(json_t *const *)b, "host"));
}

/* An array, the caller's. */
static json_t *sorted_rows(const struct waiting *w)
{
    _cleanup_free_ void **list = xcalloc(json_object_size(w->rows) + 1, sizeof(*list));
    json_t *all = json_array();
    size_t n = 0;

    for (void *it = json_object_iter(w->rows); it != NULL;
         it = json_object_iter_next(w->rows, it)) {
        list[n++] = json_object_iter_value(it);
    }
    qsort(list, n, sizeof(*list), by_host);
    for (size_t i = 0; i < n; i++) {
        (void)json_array_append(all, list[i]);
    }
    return all;
}

static const json_t *first_in(const json_t *rows, enum arrival_state state)
{
    v3_for_each (row, rows) {
        if (arrival_state_of(row) == state) {
            return row;
        }
    }
    return NULL;
}

/* On a single line; the caller's. */
static char *row_text(const json_t *row)
{
    const char *service = v3_text(row, "service"), *reason = v3_text(row, "reason");
    _cleanup_free_ char *text = xasprintf("%-7s  %s%s%s%s%s", v3_text(row, "state"),
        v3_text(row, "host"), *service ? ": " : "", service, *reason ? ": " : "", reason);

    return text_escaped(bytes_str(text));
}

static void print_row(const json_t *row)
{
    _cleanup_free_ char *text = row_text(row);

    (void)printf("%s\n", text);
}

/* The first host by name in the highest state, without the cost of sorting; or NULL. */
static const json_t *most_awaited(const struct waiting *w)
{
    enum arrival_state state = ARRIVAL_WAITING;
    json_t *row, *first = NULL;
    const char *name;

    while (state > ARRIVAL_ARRIVED && w->counts[state] == 0) {
        state--;
    }
    json_object_foreach(state != ARRIVAL_ARRIVED ? w->rows : NULL, name, row)
    {
        if (arrival_state_of(row) == state && (first == NULL || by_host(&row, &first) < 0)) {
            first = row;
        }
    }
    return first;
}

static void show_progress(struct waiting *w, uint64_t now)
{
    size_t n = json_object_size(w->rows), done = w->counts[ARRIVAL_ARRIVED];
    const json_t *row = most_awaited(w);
    _cleanup_free_ char *text = NULL;
    char bar[BAR_COLUMNS + 1] = "";

    text = w->watch.stream == NULL ? xstrdup("the store does not answer") : row_text(row);
    for (size_t i = 0; i < BAR_COLUMNS; i++) {
        bar[i] = (i + 1) * n <= done * BAR_COLUMNS && n > 0 ? '#' : '.';
    }
    if (w->has_bar) { /* without wrapping, so that the next line replaces all of it */
        (void)fprintf(stderr, "\r\033[K\033[?7l[%s] %zu of %zu hosts, %" PRIu64 " s  %s\033[?7h",
            bar, done, n, (now - w->began_ms) / 1000, text);
    } else if (w->has_lines) {
        (void)printf("%s (%zu of %zu hosts have the change)\n", text, done, n);
    }
    w->show_at_ms = now + (w->has_bar ? TICK_MS : REMINDER_MS);
}

/* The command that explains the outcome, the caller's; or NULL. */
static char *why_command(const json_t *rows, enum outcome outcome)
{
    const json_t *row = first_in(rows, ARRIVAL_REFUSED);
    _cleanup_free_ char *host = shell_word(v3_text(row, "host"));
    _cleanup_free_ char *service = shell_word(v3_text(row, "service"));

    if (row != NULL) {
        return xasprintf("decree why %s%s %s",
            *v3_text(row, "host") == '-' || *v3_text(row, "service") == '-' ? "-- " : "", host,
            service);
    }
    return outcome == OUTCOME_ARRIVED
        ? NULL
        : xstrdup(outcome == OUTCOME_HELD ? "decree why" : "decree hosts");
}

static void print_outcome(const struct waiting *w, const json_t *rows, enum outcome outcome)
{
    static const char *const endings[] = {[OUTCOME_ARRIVED] = "",
        [OUTCOME_REFUSED] = " A host has refused it.",
        [OUTCOME_HELD] = " It is held; decree rollout shows the ways out.",
        [OUTCOME_TIMEOUT] = " The wait is over, but the rollout goes on."};
    size_t n = json_array_size(rows);

    for (enum arrival_state s = ARRIVAL_SILENT; s < ARRIVAL_STATES; s++) {
        size_t named = 0;

        v3_for_each (row, outcome == OUTCOME_REFUSED && s == ARRIVAL_WAITING ? NULL : rows) {
            if (arrival_state_of(row) == s && named++ < NAMED_MAX) {
                print_row(row);
            }
        }
        if (named > NAMED_MAX) {
            (void)printf("%-7s  %zu more hosts\n", arrival_state_names[s], named - NAMED_MAX);
        }
    }
    if (n == 0) {
        (void)printf("The change concerns no host.\n");
    } else {
        (void)printf("Revision %" PRId64 " is live on %zu of %zu host%s.%s\n", w->a->revision,
            w->counts[ARRIVAL_ARRIVED], n, n == 1 ? "" : "s", endings[outcome]);
    }
}

static int conclude(const struct waiting *w, enum outcome outcome, json_t *result)
{
    static const char *const names[] = {"arrived", "refused", "held", "timeout"};
    static const int codes[] = {EXIT_DONE, EXIT_HOST_REFUSED, EXIT_HOST_REFUSED, EXIT_WAIT_OVER};
    json_auto_t *rows = sorted_rows(w);
    _cleanup_free_ char *why = why_command(rows, outcome);

    (void)json_object_set_new(result, "arrival",
        json_pack("{s:s, s:o, s:I, s:O, s:s*}", "outcome", names[outcome], "revision",
            v3_from_int(w->a->revision), "took_ms", (json_int_t)(clock_boot_ms() - w->began_ms),
            "hosts", rows, "why", why));
    if (w->has_bar || w->has_lines) {
        print_outcome(w, rows, outcome);
        if (why != NULL) {
            text_printf(stdout, "To see why, run: %s\n", why);
        }
    }
    return codes[outcome];
}

/* ---- waiting ---- */

static void waiting_deinit(struct waiting *w)
{
    host_watch_deinit(&w->watch);
    json_decref(w->rows);
    json_decref(w->before);
    json_decref(w->cache);
}

static const json_t *record_before(void *data, const char *name)
{
    struct waiting *w = data;
    _cleanup_free_ char *key = xasprintf(FLEET_HOSTS "%s", name);
    json_auto_t *reply = NULL;

    if (json_object_get(w->before, name) == NULL &&
        rpc_call(w->watch.rpc, V3_READ, "/kv/range",
            json_pack("{s:o, s:o}", "key", v3_from_bytes(bytes_str(key)), "revision",
                v3_from_int(w->a->revision)),
            &reply, NULL) == 0) {
        json_t *record = host_parse(json_array_get(json_object_get(reply, "kvs"), 0));

        (void)json_object_set_new(w->before, name, record != NULL ? record : json_null());
    }
    return json_object_get(w->before, name);
}

static void judge(struct waiting *w, const char *name)
{
    const struct arrival_host host = {name, json_object_get(w->watch.hosts, name),
        json_object_get(w->watch.alive, name) != NULL, record_before, w};
    const json_t *old = json_object_get(w->rows, name);
    json_t *row;

    if (old != NULL && arrival_state_of(old) == ARRIVAL_ARRIVED) {
        return; /* later news are about later changes */
    }
    row = arrival_judge(w->a, &host, w->cache);
    if (strcmp(v3_text(old, "state"), v3_text(row, "state")) != 0) {
        w->moved_ms = clock_boot_ms();
    }
    if (old != NULL) {
        w->counts[arrival_state_of(old)]--;
        (void)json_object_del(w->rows, name);
    }
    if (row != NULL) {
        w->counts[arrival_state_of(row)]++;
        if (w->has_lines && arrival_state_of(row) == ARRIVAL_ARRIVED) {
            print_row(row);
        }
        (void)json_object_set_new(w->rows, name, row);
    }
}

static bool is_ok(const json_t *record, const char *service)
{
    return strcmp(v3_text(host_service(record, service), "state"), "ok") == 0;
}

static bool works_somewhere(const struct waiting *w, const char *service)
{
    const json_t *unused;
    const char *name;

    json_object_foreach(w->watch.alive, name, unused)
    {
        if (is_ok(json_object_get(w->watch.hosts, name), service)) {
            return true;
        }
    }
    return false;
}

/* A service that was in order before the write, and is so on no host now, is no success. */
static void refuse_lost_services(struct waiting *w)
{
    const char *name;
    json_t *row;

    json_object_foreach(w->rows, name, row)
    {
        const char *service = v3_text(row, "service");

        if (arrival_state_of(row) == ARRIVAL_BROKEN && !works_somewhere(w, service) &&
            is_ok(record_before(w, name), service)) {
            (void)json_object_set_new(
                row, "state", json_string(arrival_state_names[ARRIVAL_REFUSED]));
            w->counts[ARRIVAL_BROKEN]--;
            w->counts[ARRIVAL_REFUSED]++;
        }
    }
}

static enum outcome outcome_at(const struct waiting *w, uint64_t now)
{
    const size_t *n = w->counts;
    bool is_over = now - w->began_ms >= w->a->timeout_ms;
    bool is_complete = w->watch.hosts != NULL && n[ARRIVAL_WAITING] == 0;
    uint64_t confirm_ms = n[ARRIVAL_ARRIVED] > 0 ? HOLD_CONFIRM_MIXED_MS : HOLD_CONFIRM_MS;

    if (n[ARRIVAL_REFUSED] > 0) {
        return OUTCOME_REFUSED;
    }
    if (is_complete && n[ARRIVAL_HELD] > 0) {
        return is_over || now - w->moved_ms >= confirm_ms ? OUTCOME_HELD : OUTCOME_OPEN;
    }
    if (is_complete && (!w->a->is_strict || n[ARRIVAL_SILENT] + n[ARRIVAL_BROKEN] == 0)) {
        return OUTCOME_ARRIVED;
    }
    return is_over ? OUTCOME_TIMEOUT : OUTCOME_OPEN;
}

static int follow(struct waiting *w, enum outcome *ret, struct err *reterr)
{
    for (;;) {
        json_t *news;
        int r;

        (void)fflush(stdout);
        err_clear(reterr);
        r = host_watch_step(&w->watch, TICK_MS, reterr);
        if (r != 0 && r != V3_UNREACHABLE && r != V3_ENDED) {
            *ret = OUTCOME_TIMEOUT;
            return r == RPC_INTERRUPTED && w->watch.hosts != NULL ? 0 : r;
        }
        news = w->watch.news;
        for (void *it = json_object_iter(news); it != NULL; it = json_object_iter_next(news, it)) {
            judge(w, json_object_iter_key(it));
        }
        if (json_object_size(news) > 0 &&
            w->counts[ARRIVAL_WAITING] + w->counts[ARRIVAL_HELD] == 0) {
            refuse_lost_services(w);
        }
        (void)json_object_clear(news);
        *ret = outcome_at(w, clock_boot_ms());
        if (*ret != OUTCOME_OPEN) {
            return *ret == OUTCOME_TIMEOUT ? r : 0;
        }
        if (clock_boot_ms() >= w->show_at_ms) {
            show_progress(w, clock_boot_ms());
        }
    }
}

int arrival_wait(struct arrival *a, const struct cli *cli, json_t *result)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_(waiting_deinit) struct waiting w = {.a = a,
        .watch = {.rpc = cli->rpc},
        .rows = json_object(),
        .before = json_object(),
        .cache = json_object(),
        .began_ms = clock_boot_ms()};
    const char *term = getenv("TERM");
    enum outcome outcome;
    int r;

    if (!a->is_wanted) {
        return EXIT_DONE;
    }
    w.has_bar = cli->format == OUTPUT_AUTO && cli->terminal && isatty(STDERR_FILENO) == 1 &&
        (term == NULL || strcmp(term, "dumb") != 0);
    w.has_lines = !w.has_bar && cli->format != OUTPUT_JSON;
    w.show_at_ms = w.began_ms + (w.has_bar ? 0 : REMINDER_MS / 5);
    v3_for_each (name, a->site_hosts) { /* a host without a record brings no news */
        judge(&w, json_string_value(name));
    }
    r = follow(&w, &outcome, &e);
    if (w.has_bar) {
        (void)fputs("\r\033[K", stderr);
    }
    if (r != 0) {
        err_prefix(&e, "revision %" PRId64 " is written, but its way to the hosts is unknown",
            a->revision);
        return cmd_fail(r, &e);
    }
    return conclude(&w, outcome, result);
}
