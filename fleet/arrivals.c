/* Each host with news is judged anew, and the counts of the verdicts decide the outcome. A broken
 * host does not fail a change. But the change fails if a service then works nowhere. */
#include "arrivals.h"

enum {
    /* Records come in any order, so a host may still say "held" after the cause has ended.
     * OUTCOME_HELD therefore needs stable verdicts for this time. */
    HOLD_CONFIRM_MS = 500,
    /* The time for which the verdicts must be stable if some hosts have the change already. It must
     * exceed the interval at which an agent writes its record. */
    HOLD_CONFIRM_MIXED_MS = 7000,
};

/* ---- hosts ---- */

static struct arrival_host *find(struct arrivals *a, const char *name)
{
    uint64_t hash = bytes_hash(bytes_str(name));
    struct arrival_host *h;

    for (struct hmap_node *n = hmap_first(&a->by_name, hash); n != NULL; n = hmap_next_same(n)) {
        h = container_of(n, struct arrival_host, node);
        if (strcmp(h->name, name) == 0) {
            return h;
        }
    }
    h = xcalloc(1, sizeof(*h));
    h->name = xstrdup(name);
    hmap_insert(&a->by_name, &h->node, hash);
    LIST_ADD(a->hosts, a->n_hosts) = h;
    return h;
}

static struct arrival_host *with_news(struct arrivals *a, struct arrival_host *h)
{
    if (!h->has_news) {
        h->has_news = true;
        LIST_ADD(a->news, a->n_news) = h;
    }
    return h;
}

static void set_verdict(struct arrivals *a, struct arrival_host *h, struct verdict verdict)
{
    a->counts[h->verdict.state] -= h->verdict.is_concerned;
    a->n_concerned -= h->verdict.is_concerned;
    verdict_deinit(&h->verdict);
    h->verdict = verdict;
    a->counts[verdict.state] += verdict.is_concerned;
    a->n_concerned += verdict.is_concerned;
}

void arrivals_expect(struct arrivals *a, const struct site_host *host)
{
    struct arrival_host *h = with_news(a, find(a, host->name));

    a->has_site_hosts = true;
    h->site_revision = MAX(host->revision, INT64_C(1));
    h->is_excused = host->is_excused;
    h->is_mute = host->is_mute;
    h->is_unchanged = host->is_unchanged;
    h->is_redefined = host->is_redefined;
    h->has_passed = host->has_passed;
    h->broken = host->broken;
    h->has_failed = host->failure != NULL;
    if (h->has_failed) {
        a->n_failed++;
        set_verdict(a, h,
            (struct verdict){true, ARRIVAL_REFUSED,
                host->service[0] != '\0' ? xstrdup(host->service) : NULL, xstrdup(host->failure)});
    }
}

void arrivals_begin_read(struct arrivals *a)
{
    for (size_t i = 0; i < a->n_hosts; i++) {
        a->hosts[i]->has_old_record = a->hosts[i]->has_old_sign = true;
    }
    a->is_reading = true;
}

void arrivals_end_read(struct arrivals *a)
{
    for (size_t i = 0; i < a->n_hosts; i++) {
        struct arrival_host *h = with_news(a, a->hosts[i]);

        h->record = h->has_old_record ? host_record_free(h->record) : h->record;
        h->is_alive = h->is_alive && !h->has_old_sign;
    }
    a->is_reading = false;
    a->is_read = true;
}

void arrivals_set_record(struct arrivals *a, const char *name, struct bytes text)
{
    struct arrival_host *h = with_news(a, find(a, name));

    (void)host_record_free(h->record);
    h->record = host_models_parse(&a->models, name, text);
    h->has_old_record = false;
}

void arrivals_take_host(struct arrivals *a, struct host_record *record_consume)
{
    struct arrival_host *h = with_news(a, find(a, record_consume->head.name));

    (void)host_record_free(h->record);
    h->record = record_consume;
    h->is_alive = record_consume->is_alive;
    h->has_old_record = h->has_old_sign = false;
}

void arrivals_set_alive(struct arrivals *a, const char *name, bool is_alive)
{
    struct arrival_host *h = with_news(a, find(a, name));

    h->is_alive = is_alive;
    h->has_old_sign = false;
}

void arrivals_take_pause(struct arrivals *a, const char *name)
{
    with_news(a, find(a, name))->has_pause_order = true;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(
        (*(struct arrival_host *const *)a)->name, (*(struct arrival_host *const *)b)->name);
}

void arrivals_sort(struct arrivals *a)
{
    if (a->n_hosts > 0) {
        qsort(a->hosts, a->n_hosts, sizeof(*a->hosts), by_name);
    }
}

void arrivals_deinit(struct arrivals *a)
{
    for (size_t i = 0; i < a->n_hosts; i++) {
        struct arrival_host *h = a->hosts[i];

        hmap_remove(&a->by_name, &h->node);
        (void)host_record_free(h->record);
        (void)host_record_free(h->before);
        verdict_deinit(&h->verdict);
        free(h->name);
        free(h);
    }
    hmap_deinit(&a->by_name);
    host_models_deinit(&a->models);
    free(a->hosts);
    free(a->news);
    free(a->lost_service);
}

/* ---- verdicts ---- */

static const struct host_record *record_before(void *data, const char *name)
{
    struct arrivals *a = data;
    struct arrival_host *h = find(a, name);
    _cleanup_strbuf_ struct strbuf text = {0};

    if (h->before == NULL && a->read_before(a->data, name, &text)) {
        h->before = host_record_parse(strbuf_bytes(&text));
        h->before = h->before != NULL ? h->before : xcalloc(1, sizeof(*h->before));
    }
    return h->before;
}

static struct verdict_host to_judge(struct arrivals *a, const struct arrival_host *h)
{
    return (struct verdict_host){
        h->name, h->record, h->is_alive, h->site_revision, record_before, a};
}

static bool has_arrived(const struct arrival_host *h)
{
    return h->verdict.is_concerned && h->verdict.state == ARRIVAL_ARRIVED;
}

static bool is_unhealthy(const struct arrival_host *h)
{
    return h->record != NULL && host_count_in(&h->record->head, SERVICE_UNHEALTHY) > 0;
}

/* Returns whether the verdict blames a service that has failed without the version too. The
 * verdict on an arrived host names a service only if this service fails. */
static bool was_broken(const struct arrival_host *h, const struct verdict *v)
{
    const bool is_final = v->state == ARRIVAL_REFUSED || v->state == ARRIVAL_ARRIVED;

    return is_final && v->service != NULL && texts_have(h->broken, v->service);
}

/* Returns whether the host has joined the site too late for a test. The apply names such a host,
 * and does not judge it. */
static bool is_newcomer(const struct arrivals *a, const struct arrival_host *h)
{
    if (!a->has_site_hosts || h->site_revision != 0) {
        return false;
    }
    host_record_for_each (line, h->record) {
        if (line->from[0] != '\0') {
            return true;
        }
    }
    return false;
}

static void judge(struct arrivals *a, struct arrival_host *h, uint64_t now_ms)
{
    const struct verdict_host host = to_judge(a, h);
    bool had_arrived = has_arrived(h);
    struct verdict verdict;

    /* A host keeps its verdict once the change has arrived, since later records describe later
     * changes. The host is judged again only if a service becomes unhealthy, since a program may
     * die while the command still waits for other hosts. */
    if (h->has_failed || (had_arrived && !is_unhealthy(h))) {
        return;
    }
    verdict = is_newcomer(a, h) ? (struct verdict){0} : verdict_on_host(a->change, &host);
    if (h->has_pause_order && verdict.state == ARRIVAL_WAITING) {
        verdict_deinit(&verdict);
        verdict = (struct verdict){
            true, ARRIVAL_PAUSED, NULL, xstrdup("its agent has not confirmed the pause yet")};
    }
    if (h->is_excused && verdict.state == ARRIVAL_WAITING) {
        verdict.state = ARRIVAL_SILENT;
    }
    if (was_broken(h, &verdict)) {
        verdict.state = ARRIVAL_BROKEN;
    }
    if (verdict.state != h->verdict.state || verdict.is_concerned != h->verdict.is_concerned) {
        a->moved_ms = now_ms;
    }
    set_verdict(a, h, verdict);
    if (has_arrived(h) && !had_arrived && a->on_arrived != NULL) {
        a->on_arrived(a->data, h);
    }
}

/* ---- services that work nowhere ---- */

/* Returns "GROUP/NAME", since several groups may have a service of the same name. */
static char *id_of(const struct service_line *line)
{
    return xasprintf("%s/%s", line->from, line->name);
}

static void add_working(struct arrivals *a, const struct arrival_host *h, json_t *working)
{
    const struct verdict_host host = to_judge(a, h);

    if (!h->is_alive) {
        return;
    }
    host_record_for_each (line, h->record) {
        struct service_verdict v = verdict_on_service(a->change, &host, line);
        _cleanup_free_ char *id = id_of(line);

        if (service_state_has(line->state, TRAIT_WORKS) ||
            (v.concern >= CONCERN_UNCHANGED && (v.state == ARRIVAL_ARRIVED || has_arrived(h)))) {
            (void)json_object_set_new(working, id, json_true());
        }
    }
}

/* Returns a broken service of this host that works on no host, or NULL. If the change touches only
 * other services, a broken service counts only if it was ok at the time of the write, or if the
 * command repeats an earlier change. */
static const struct service_line *find_lost(
    struct arrivals *a, const struct arrival_host *h, const json_t *working)
{
    const struct verdict_host host = to_judge(a, h);
    bool is_repeated = a->change->changed.n == 0 && a->change->redefined.n == 0;

    host_record_for_each (line, h->record) {
        const struct service_line *before;
        struct service_verdict v = verdict_on_service(a->change, &host, line);
        _cleanup_free_ char *id = id_of(line);

        if (v.state != ARRIVAL_BROKEN || json_object_get(working, id) != NULL) {
            continue;
        }
        before = host_record_service(record_before(a, h->name), line->name);
        if (v.concern == CONCERN_CHANGED || is_repeated ||
            (before != NULL && before->state == SERVICE_OK)) {
            return line;
        }
    }
    return NULL;
}

/* A change fails if a service then works nowhere, so the hosts of this service count as
 * refusing. A host with a defect such as a full disk stays broken, since a rollback would not
 * help it. */
static void refuse_lost_services(struct arrivals *a)
{
    json_auto_t *working = json_object();

    for (size_t i = 0; i < a->n_hosts; i++) {
        add_working(a, a->hosts[i], working);
    }
    for (size_t i = 0; i < a->n_hosts; i++) {
        struct arrival_host *h = a->hosts[i];
        const struct service_line *lost =
            h->verdict.state == ARRIVAL_BROKEN ? find_lost(a, h, working) : NULL;

        if (lost != NULL) {
            a->lost_service = a->lost_service != NULL ? a->lost_service : xstrdup(lost->name);
            set_verdict(a, h,
                verdict_by_service(
                    lost->reason.is_host_defect ? ARRIVAL_BROKEN : ARRIVAL_REFUSED, lost));
        }
    }
}

/* A host whose pin rejects the signature counts as broken, and stops no apply. But if no pinned
 * host accepts the version, the signature is at fault, and these hosts count as held. */
static void hold_unsigned_version(struct arrivals *a)
{
    for (size_t i = 0; i < a->n_hosts; i++) {
        const struct arrival_host *h = a->hosts[i];
        const bool has_version = has_arrived(h) || h->verdict.state == ARRIVAL_HELD;

        if (has_version && h->record != NULL && h->record->head.pin == PIN_PASSED) {
            return;
        }
    }
    for (size_t i = 0; i < a->n_hosts; i++) {
        struct arrival_host *h = a->hosts[i];
        const bool is_broken = h->site_revision != 0 && h->verdict.state == ARRIVAL_BROKEN;

        if (is_broken && h->record != NULL && pin_refuses(h->record->head.pin)) {
            set_verdict(
                a, h, (struct verdict){true, ARRIVAL_HELD, NULL, xstrdup(h->verdict.reason)});
        }
    }
}

/* ---- the outcome ---- */

static bool needs_rollback(const struct arrivals *a, const struct arrival_host *h)
{
    if (h->site_revision != a->change->revision || h->is_unchanged || !h->is_alive) {
        return false;
    }
    return h->record != NULL && h->record->head.takes_site && !h->record->head.pause.is_set;
}

/* Returns whether the host runs the version. An edit by hand or a skipped file makes a host
 * broken, although its service runs the version. */
static bool runs_version(struct arrivals *a, const struct arrival_host *h)
{
    const struct verdict_host host = to_judge(a, h);
    const bool has_broken_service =
        h->verdict.state == ARRIVAL_BROKEN && h->verdict.service != NULL;

    if (!has_broken_service) {
        return has_arrived(h);
    }
    host_record_for_each (line, h->record) {
        const struct service_verdict v = verdict_on_service(a->change, &host, line);

        if (v.state != ARRIVAL_ARRIVED && !service_state_has(line->state, TRAIT_WORKS)) {
            return false;
        }
    }
    return true;
}

/* An apply succeeds without its broken hosts, but a rollback must reach at least one host.
 * Returns whether some host needs the rollback, and none of these hosts runs it. */
static bool misses_all_hosts(struct arrivals *a)
{
    bool is_needed = false;

    for (size_t i = 0; i < a->n_hosts; i++) {
        if (!needs_rollback(a, a->hosts[i])) {
            continue;
        }
        if (runs_version(a, a->hosts[i])) {
            return false;
        }
        is_needed = true;
    }
    return is_needed;
}

static void judge_news(struct arrivals *a, uint64_t now_ms)
{
    const size_t *n = a->counts;

    for (size_t i = 0; i < a->n_news; i++) {
        a->news[i]->has_news = false;
        judge(a, a->news[i], now_ms);
        host_record_drop_lines(a->news[i]->record);
    }
    if (a->n_news > 0 && a->is_read && n[ARRIVAL_WAITING] == 0 && n[ARRIVAL_BROKEN] > 0) {
        hold_unsigned_version(a);
        if (n[ARRIVAL_HELD] == 0) {
            refuse_lost_services(a);
        }
    }
    a->n_news = 0;
}

enum outcome arrivals_judge(struct arrivals *a, uint64_t now_ms, bool is_over)
{
    const size_t *n = a->counts;
    bool is_complete;

    /* During a read, a host whose sign of life is still unread would count as silent. */
    if (!a->is_reading) {
        judge_news(a, now_ms);
    }
    is_complete = a->is_read && n[ARRIVAL_WAITING] == 0;
    /* In a rollback, a refusal stops no other host, so wait for all of them. */
    if (a->change->is_rollback && !is_complete && !is_over) {
        return OUTCOME_OPEN;
    }
    if (n[ARRIVAL_REFUSED] > a->n_failed || a->lost_service != NULL) {
        return OUTCOME_REFUSED;
    }
    if (a->n_failed > 0) {
        return is_complete || is_over ? OUTCOME_REFUSED : OUTCOME_OPEN;
    }
    if (is_complete && n[ARRIVAL_HELD] > 0) {
        uint64_t confirm_ms = n[ARRIVAL_ARRIVED] > 0 ? HOLD_CONFIRM_MIXED_MS : HOLD_CONFIRM_MS;

        return is_over || now_ms - a->moved_ms >= confirm_ms ? OUTCOME_HELD : OUTCOME_OPEN;
    }
    if (is_complete && a->change->is_rollback && misses_all_hosts(a)) {
        return OUTCOME_REFUSED;
    }
    if (is_complete && (!a->is_strict || n[ARRIVAL_ARRIVED] == a->n_concerned)) {
        return OUTCOME_ARRIVED;
    }
    return is_over ? OUTCOME_TIMEOUT : OUTCOME_OPEN;
}

/* ---- a version that reaches no host ---- */

static bool is_changed(struct arrivals *a, const struct arrival_host *h)
{
    const struct verdict_host host = to_judge(a, h);

    if (h->is_redefined || h->has_passed) {
        return true;
    }
    if (h->record == NULL) {
        return h->site_revision == a->change->revision;
    }
    host_record_for_each (line, h->record) {
        if (verdict_on_service(a->change, &host, line).concern == CONCERN_CHANGED) {
            return true;
        }
    }
    return false;
}

static bool is_out_of_reach(const struct arrival_host *h)
{
    if (h->has_passed) {
        return false;
    }
    if (!h->is_alive || h->has_pause_order) {
        return true;
    }
    if (h->record != NULL && h->record->head.pause.is_set) {
        return true;
    }
    /* A dead host keeps its sign of life for up to a minute. */
    return h->is_mute && h->verdict.state == ARRIVAL_SILENT;
}

bool arrivals_reach_no_host(struct arrivals *a)
{
    const bool is_written = !a->change->is_repeated;
    bool is_any_missed = false;

    for (size_t i = 0; i < a->n_hosts; i++) {
        const struct arrival_host *h = a->hosts[i];

        if (!h->verdict.is_concerned || (is_written && !is_changed(a, h))) {
            continue;
        }
        if (is_written ? !is_out_of_reach(h) : h->is_alive) {
            return false;
        }
        is_any_missed = true;
    }
    return is_any_missed;
}
