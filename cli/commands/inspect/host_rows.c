/* Each page of records becomes rows, and is freed. Only a host that may be alone in a cohort has to
 * wait for the last page (lone_hosts.h). */
#include "host_rows.h"

#include <inttypes.h>

#include "clock.h"
#include "fleet_keys.h"
#include "fleet_pages.h"
#include "groups.h"
#include "lag.h"
#include "lone_hosts.h"
#include "progress.h"
#include "quantity.h"
#include "site_keys.h"

struct reading {
    struct host_rows *all;
    struct cli *cli;
    bool wants_json;
    json_t *denied; /* owned; see fleet_read_denied. A host leaves it when it has its row */
    struct lone_hosts lone;
    struct fleet waiting; /* for the last page */
};

/* ---- states ---- */

static void add_notes(json_t *notes, const struct service_line *s)
{
    if (s->state == SERVICE_OK && s->reason.cause[0] != '\0') {
        (void)json_array_append_new(notes, json_sprintf("%s: ok: %s", s->name, s->reason.cause));
    }
    for (size_t i = 0; i < s->ignored.n; i++) {
        (void)json_array_append_new(
            notes, json_sprintf("%s: " IGNORED_KEY_FORMAT, s->name, s->ignored.items[i]));
    }
    if (s->overrides[0] != '\0') {
        (void)json_array_append_new(
            notes, json_sprintf("%s: a local file overrides %s", s->name, s->overrides));
    }
    if (s->apart_from[0] != '\0') {
        (void)json_array_append_new(notes,
            json_sprintf("%s: no canary: its keys, templates or rollout differ from those of %s",
                s->name, s->apart_from));
    }
}

static char *reason_of(const struct service_line *s)
{
    _cleanup_free_ char *sentence = reason_sentence(&s->reason, NULL);

    return service_line_coarse(s) == HOST_BEHIND && (sentence[0] == '\0' || s->is_behind)
        ? xasprintf("%s: has not applied the newest change", s->name)
        : xasprintf("%s: %s: %s", s->name, s->state_name, sentence);
}

/* A worse state stays, and gets the pause as a note. */
static void judge_pause(struct host_row *row, const struct operator_hold *pause)
{
    _cleanup_free_ char *sentence = operator_hold_sentence(pause);

    if (row->state > HOST_PAUSED) {
        (void)json_array_insert_new(row->notes, 0, json_sprintf("paused %s", sentence));
        return;
    }
    free(row->reason);
    row->reason = TAKE_PTR(sentence);
    row->state = HOST_PAUSED;
}

/* The absence comes first, since the other reason often follows from it. */
static void note_absence(struct host_row *row, const struct host_absence *absence)
{
    const int64_t age_ms = (int64_t)clock_wall_ms() - absence->since_ms;

    if (row->reason[0] != '\0') {
        (void)json_array_insert_new(row->notes, 0, text_json(row->reason));
    }
    free(row->reason);
    row->reason = host_absence_sentence(absence, text_age(MAX(age_ms, INT64_C(0))).text);
    row->has_absence = true;
}

/* A reboot explains a silence, a pause or a failure, so it comes first. */
static void note_reboot(struct host_row *row, const struct host_record *host)
{
    const struct reboot_status *reboot = &host->head.reboot;
    _cleanup_free_ char *sentence = reboot_status_sentence(reboot);

    /* A unit or the operator's own test may fail, although all services work. */
    if (reboot->has_failed) {
        row->state = MAX(row->state, (enum host_state)HOST_DOWN);
    }
    /* The last report of a booting host is outdated, and its silence needs no remedy. */
    if (!host->is_alive && reboot->phase == REBOOT_DOWN) {
        (void)json_array_clear(row->notes);
    } else if (row->reason[0] != '\0') {
        (void)json_array_insert_new(row->notes, 0, text_json(row->reason));
    }
    free(row->reason);
    row->reason = xasprintf("reboot by %s: %s", reboot->by, sentence);
    row->has_absence = true;
}

static const char *way_to_pin(const struct host_head *head)
{
    return head->groups.n > 0 ? "the next signed apply pins it"
                              : "add it to a group, or switch services-from-store off";
}

static void note_pin(
    struct host_row *row, const struct site_state *site, const struct host_head *head)
{
    row->is_unpinned = site_state_is_signed(site) && head->takes_site && head->pin == PIN_UNPINNED;
    row->has_unpinned_groups = head->has_unpinned_groups;
    if (row->is_unpinned) {
        (void)json_array_append_new(row->notes,
            json_sprintf("not pinned, so it takes unsigned sites too; %s", way_to_pin(head)));
    }
    if (row->has_unpinned_groups) {
        (void)json_array_append_new(
            row->notes, json_string("leaves out its new groups; run there: sudo decree pin"));
    }
}

static struct host_row judge(const struct site_state *site, const struct host_record *host)
{
    struct host_row row = {.name = xstrdup(host->head.name), .notes = json_array()};
    const struct service_line *worst = host_record_worst(host);

    host_record_for_each (s, host) {
        add_notes(row.notes, s);
    }
    note_pin(&row, site, &host->head);
    if (pin_refuses(host->head.pin) && (worst == NULL || service_line_coarse(worst) <= HOST_HELD)) {
        row.state = HOST_HELD;
        row.reason = xstrdup(pin_refusal_text(host->head.pin));
    } else if (worst != NULL) {
        row.state = service_line_coarse(worst);
        row.reason = reason_of(worst);
        row.since_ms = worst->since_ms;
        if (host->is_alive && row.state != HOST_BEHIND) {
            row.trouble = xasprintf("%s: %s", worst->name,
                worst->reason.cause[0] != '\0' ? worst->reason.cause : worst->state_name);
        }
    } else {
        const char *first = json_string_value(json_array_get(row.notes, 0));

        row.reason = xstrdup(first != NULL ? first : "");
        (void)json_array_remove(row.notes, 0);
    }
    if (!host->is_alive) {
        _cleanup_free_ char *remedy = fleet_silence_remedy(host->head.name, host);
        _cleanup_free_ char *before = row.reason;

        (void)json_array_clear(row.notes);
        (void)json_array_append_new(row.notes, json_string(remedy));
        row.reason = xasprintf("no agent; was %s%s%s", host_state_names[row.state],
            *before != '\0' ? ": " : "", before);
        row.state = HOST_SILENT;
    }
    if (host->head.pause.is_set) {
        judge_pause(&row, &host->head.pause);
    }
    if (host->is_alive && host->head.absence.state != ABSENCE_NONE) {
        note_absence(&row, &host->head.absence);
    }
    if (reboot_is_under_way(&host->head.reboot)) {
        note_reboot(&row, host);
    }
    return row;
}

/* ---- hosts whose certificate the cluster rejects ---- */

static char *denial_of(const char *name, const json_t *address)
{
    int original = (int)strcspn(name, "~");

    return name[original] != '\0' ? xasprintf("a copy of %.*s at %s, which reports nothing: let it "
                                              "join with a token, under its own name",
                                        original, name, json_string_value(address))
                                  : xasprintf("it knocks from %s, but the cluster does not know "
                                              "its key: let it join with a new token",
                                        json_string_value(address));
}

/* If the host of this name lives, another machine knocks, such as its stolen predecessor. */
static void judge_denial(struct host_row *row, bool is_alive, const json_t *address)
{
    if (is_alive) {
        (void)json_array_append_new(row->notes,
            json_sprintf("a machine at %s is denied under this name", json_string_value(address)));
        return;
    }
    (void)json_array_clear(row->notes);
    free(row->reason);
    row->reason = denial_of(row->name, address);
    row->state = HOST_REFUSED;
}

/* ---- hosts that reject the cluster's certificate ---- */

/* Such a host tries all members, so a single member knows it. */
static json_t *read_ca_refusals(const struct cli *cli)
{
    json_auto_t *facts = NULL;
    json_t *addresses = json_object();

    (void)rpc_call(cli->rpc, V3_READ, RPC_MEMBER_FACTS, json_object(), &facts, NULL);
    v3_for_each (address, json_object_get(facts, "ca_refusals")) {
        (void)json_object_set_new(addresses, json_string_value(address), json_false());
    }
    return addresses;
}

/* The handshake ends before the host shows its name, so only its address tells. */
static void judge_silence(struct reading *r, struct host_row *row, const char *address)
{
    if (r->all->ca_refusals == NULL) {
        r->all->ca_refusals = read_ca_refusals(r->cli);
    }
    if (json_object_get(r->all->ca_refusals, address) == NULL) {
        return;
    }
    (void)json_object_set_new(r->all->ca_refusals, address, json_true());
    row->rejects_ca = true;
    (void)json_array_clear(row->notes);
    free(row->reason);
    row->reason = xasprintf("it refuses the cluster's CA from %s, " HOST_ROWS_CA_REMEDY, address);
}

/* ---- rows ---- */

static char *services_of(const struct host_record *host)
{
    return xasprintf("%" PRIu64 " of %" PRIu64 " ok", host_count_in(&host->head, SERVICE_OK),
        host_count_services(&host->head));
}

static char *json_of(const struct host_row *row, const struct host_record *host)
{
    json_t *json = host_record_json(host);

    (void)json_object_update_new(json,
        json_pack("{s:s, s:o, s:O}", "state", host_state_names[row->state], "reason",
            text_json(row->reason), "notes", row->notes));
    field_set_count(json, "site_version", row->version.number);
    field_set_flag(json, "testing", row->version.is_testing);
    return json_take_text(json);
}

struct host_row host_row_of_record(const struct host_record *host)
{
    struct host_row row = judge(&(struct site_state){}, host);

    row.services = services_of(host);
    row.json = json_of(&row, host);
    return row;
}

void host_row_deinit(struct host_row *row)
{
    free(row->name);
    free(row->release);
    free(row->groups);
    free(row->services);
    free(row->trouble);
    free(row->reason);
    json_decref(row->notes);
    free(row->json);
}

static void add_ignored_keys(struct host_rows *all, const struct host_record *host)
{
    enum { KEYS_MAX = 100 };

    all->ignored_keys = all->ignored_keys != NULL ? all->ignored_keys : json_array();
    host_record_for_each (s, host) {
        for (size_t i = 0; i < s->ignored.n && json_array_size(all->ignored_keys) < KEYS_MAX; i++) {
            if (groups_index(all->ignored_keys, s->ignored.items[i]) < 0) {
                (void)json_array_append_new(all->ignored_keys, text_json(s->ignored.items[i]));
            }
        }
    }
}

static void add_row(struct reading *r, const struct host_record *host)
{
    struct host_row row = judge(&r->all->site, host);
    const json_t *address = json_object_get(r->denied, row.name);

    if (address != NULL) {
        judge_denial(&row, host->is_alive, address);
        (void)json_object_del(r->denied, row.name);
    } else if (!host->is_alive) {
        judge_silence(r, &row, host->head.address);
    }
    if ((r->all->states >> row.state & 1) == 0) {
        host_row_deinit(&row);
        return;
    }
    row.version = site_state_host_version(&r->all->site, host);
    row.takes_site = host->head.takes_site && host->head.groups.n > 0;
    row.is_ahead = host->is_alive && host->head.held_serial != 0;
    add_ignored_keys(r->all, host);
    for (size_t i = 0; i < host->head.groups.n && r->all->members != NULL; i++) {
        names_add(r->all->members, host->head.groups.items[i], row.name);
    }
    row.release = xstrdup(host->head.version);
    row.groups = texts_brief(host->head.groups);
    row.services = services_of(host);
    row.json = r->wants_json ? json_of(&row, host) : NULL;
    if (json_array_size(row.notes) == 0) {
        json_decref(TAKE_PTR(row.notes));
    }
    r->all->counts[row.state]++;
    r->all->n_ok_but_absent += row.state == HOST_OK && row.has_absence;
    LIST_ADD(r->all->rows, r->all->n) = row;
}

static void add_row_without_record(struct reading *r, const char *name)
{
    struct host_record host = {0};

    (void)host_head_parse(&host.memory, BYTES_LITERAL("{}"), &host.head);
    host.head.name = (const char *)arena_copy(&host.memory, bytes_str(name)).data;
    add_row(r, &host);
    arena_deinit(&host.memory);
}

/* ---- reading ---- */

static int read_page(struct reading *r, struct fleet_pages *pages, struct err *reterr)
{
    _cleanup_fleet_ struct fleet page = {0}, selected = {0};
    int outcome = fleet_pages_next(pages, &page, reterr);

    if (outcome == 0 && r->denied == NULL) { /* a store that hangs costs no second timeout */
        r->denied = fleet_read_denied(r->cli, r->all->pattern);
        (void)site_state_read(r->cli->rpc, &r->all->site, NULL);
        (void)site_state_read_groups(r->cli->rpc, &r->all->site, NULL);
    }
    for (size_t i = 0; i < page.n; i++) {
        lone_hosts_count(&r->lone, page.hosts[i]);
        if (fleet_selects(r->all->pattern, page.hosts[i]->head.name)) {
            r->all->has_match = true;
            LIST_ADD(selected.hosts, selected.n) = TAKE_PTR(page.hosts[i]);
        }
    }
    if (outcome == 0) {
        outcome = lag_mark(r->cli->rpc, &selected, reterr);
    }
    for (size_t i = 0; i < selected.n; i++) {
        if (lone_hosts_is_alone(&r->lone, selected.hosts[i])) {
            LIST_ADD(r->waiting.hosts, r->waiting.n) = TAKE_PTR(selected.hosts[i]);
        } else {
            add_row(r, selected.hosts[i]);
        }
    }
    return outcome;
}

/* For a single host. Reads summaries only until each of its cohorts has another host. */
static int find_companions(struct reading *r, const struct host_record *host, struct err *reterr)
{
    _cleanup_fleet_pages_ struct fleet_pages pages = fleet_pages_begin_brief(r->cli->rpc);
    int outcome = 0;

    pages.pattern = host->head.name;
    pages.keeps_others = true;
    while (outcome == 0 && !pages.is_done && lone_hosts_is_alone(&r->lone, host)) {
        _cleanup_fleet_ struct fleet page = {0};

        outcome = fleet_pages_next(&pages, &page, reterr);
        for (size_t i = 0; i < page.n; i++) {
            if (strcmp(page.hosts[i]->head.name, host->head.name) != 0) {
                lone_hosts_count(&r->lone, page.hosts[i]);
            }
        }
    }
    return outcome;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct host_row *)a)->name, ((const struct host_row *)b)->name);
}

/* The site has a list of its own, since some users may read only the hosts. */
void host_rows_read_ahead(struct cli *cli, const char *pattern)
{
    struct read_list hosts = {.is_serializable = true}, site = {.is_serializable = true};

    fleet_pages_want(&hosts, pattern, cli->format != OUTPUT_JSON);
    read_list_add(&site, FLEET_DENIED);
    site_state_want(&site);
    read_list_add_keys(&site, SITE_GROUPS, KEY_PAGE_KEYS);
    rpc_read_ahead(cli->rpc, &hosts);
    rpc_read_ahead(cli->rpc, &site);
}

static struct fleet_pages begin_reading(struct cli *cli, const struct host_rows *all)
{
    host_rows_read_ahead(cli, all->pattern);
    return fleet_pages_begin(cli, all->pattern, all->is_store_healthy);
}

int host_rows_read(struct host_rows *all, struct cli *cli, struct err *reterr)
{
    _cleanup_fleet_pages_ struct fleet_pages pages = begin_reading(cli, all);
    struct reading r = {.all = all, .cli = cli, .wants_json = cli->format == OUTPUT_JSON};
    int outcome = 0;

    pages.keeps_others = !fleet_is_single(all->pattern); /* they count for the cohorts */
    pages.is_brief = !r.wants_json;
    all->has_majority = pages.has_majority;
    while (outcome == 0 && !pages.is_done) {
        outcome = read_page(&r, &pages, reterr);
    }
    if (outcome == 0 && !pages.keeps_others && r.waiting.n > 0) {
        outcome = find_companions(&r, r.waiting.hosts[0], reterr);
    }
    for (size_t i = 0; i < r.waiting.n; i++) {
        lone_hosts_mark(&r.lone, r.waiting.hosts[i]);
        add_row(&r, r.waiting.hosts[i]);
    }
    if (all->n > 0) {
        qsort(all->rows, all->n, sizeof(*all->rows), by_name);
    }
    while (json_object_size(r.denied) > 0) {
        all->has_match = true;
        add_row_without_record(&r, json_object_iter_key(json_object_iter(r.denied)));
    }
    rpc_drop_ahead(cli->rpc);
    json_decref(r.denied);
    lone_hosts_deinit(&r.lone);
    fleet_deinit(&r.waiting);
    return outcome;
}

static int by_trouble(const void *left, const void *right)
{
    /* Many silent hosts must not hide a host that refuses a change, or is down. */
    static const int ranks[HOST_STATES] = {[HOST_REFUSED] = 0,
        [HOST_DOWN] = 1,
        [HOST_SILENT] = 2,
        [HOST_PAUSED] = 3,
        [HOST_HELD] = 4,
        [HOST_EDITED] = 5,
        [HOST_BEHIND] = 6,
        [HOST_OK] = 7};
    const struct host_row *a = left, *b = right;
    const int by_reason = (a->reason[0] == '\0') - (b->reason[0] == '\0');

    if (a->state != b->state) {
        return ranks[a->state] - ranks[b->state];
    }
    if (a->has_absence != b->has_absence) {
        return b->has_absence - a->has_absence;
    }
    return by_reason != 0 ? by_reason : by_name(a, b);
}

void host_rows_sort_worst_first(struct host_rows *all)
{
    if (all->n > 0) {
        qsort(all->rows, all->n, sizeof(*all->rows), by_trouble);
    }
}

void host_rows_deinit(struct host_rows *all)
{
    for (size_t i = 0; i < all->n; i++) {
        host_row_deinit(&all->rows[i]);
    }
    free(all->rows);
    json_decref(all->ca_refusals);
    json_decref(all->ignored_keys);
    site_state_deinit(&all->site);
}
