/* Reads only the first lines of the records: the first one has the numbers, and services in trouble
 * come next. A thief of a host may have written its record, and any stranger may ask for it. */
#include "fleet_metrics.h"

#include <inttypes.h>
#include <stdio.h>

#include "backup_record.h"
#include "fleet_keys.h"
#include "host_record.h"
#include "job_record.h"
#include "json_scan.h"

enum {
    RECORD_BYTES_MAX = 64 * 1024, /* the rest is not parsed */
    LABEL_BYTES_MAX = 255,
    /* In a line. jansson needs a millisecond for 6,000 values. */
    HOST_VALUES_MAX = 2 * FLEET_STATES_MAX,
    SERVICE_VALUES_MAX = 500,
    RECORD_VALUES_MAX = 1600, /* no further line of the record is parsed */
};

_Static_assert((int)FLEET_STATES_MAX > SERVICE_STATE_COUNT, "each state has a place");

struct range_request fleet_metrics_range(void)
{
    return (struct range_request){.key = BYTES_LITERAL(FLEET_ALIVE),
        .range_end = BYTES_LITERAL(JOB_KEYS_END),
        .serializable = true};
}

/* ---- services ---- */

/* The last place is for all names that found none. No name is cut: Prometheus refuses a whole page
 * with half of a UTF-8 character. */
static void count_state(struct fleet_metrics *m, const char *name, uint64_t n)
{
    for (size_t i = 0; n > 0 && i < FLEET_STATES_MAX; i++) {
        name = i < FLEET_STATES_MAX - 1 && strlen(name) < FLEET_STATE_LEN_MAX ? name : "more";
        if (m->states[i].n == 0) {
            (void)snprintf(m->states[i].name, FLEET_STATE_LEN_MAX, "%s", name);
        }
        if (strcmp(m->states[i].name, name) == 0) {
            m->states[i].n += n;
            return;
        }
    }
}

/* A label's value as Prometheus wants it. */
static void add_label(struct strbuf *out, const char *name, const char *value)
{
    strbuf_printf(out, "%s=\"", name);
    for (const char *p = strlen(value) <= LABEL_BYTES_MAX ? value : ""; *p != '\0'; p++) {
        if (*p == '\\' || *p == '"' || *p == '\n') {
            strbuf_append_char(out, '\\');
        }
        strbuf_append_char(out, (char)(*p == '\n' ? 'n' : *p));
    }
    strbuf_append_char(out, '"');
}

static void add_trouble(struct fleet_metrics *m, const char *host,
    const struct service_line *service, struct strbuf *out)
{
    static const char name[] = "decree_service_last_success_seconds";
    uint64_t success_ms = (uint64_t)service->success_ms;

    decree_assert(m->n_troubles < FLEET_TROUBLES_MAX);
    if (m->n_troubles++ == 0) {
        strbuf_printf(out,
            "# HELP %s Time since a service was last ok, for services that are not.\n"
            "# TYPE %s gauge\n",
            name, name);
    }
    success_ms = success_ms != 0 ? success_ms : (uint64_t)service->since_ms;
    strbuf_printf(out, "%s{", name);
    add_label(out, "host", host);
    strbuf_append_char(out, ',');
    add_label(out, "service", service->name);
    strbuf_append_char(out, ',');
    add_label(out, "state", service->state_name);
    if (service->waits_for[0] != '\0') {
        strbuf_append_char(out, ',');
        add_label(out, "waits_for", service->waits_for);
    }
    strbuf_printf(
        out, "} %" PRIu64 "\n", m->now_ms > success_ms ? (m->now_ms - success_ms) / 1000 : 0);
}

/* ---- hosts ---- */

/* Cuts the first line off, and adds its values to *parsed. Returns nothing if it is no JSON, or has
 * too many values. */
static struct bytes next_line(struct bytes *text, unsigned values_max, int *parsed)
{
    struct bytes first = bytes_cut(text, '\n');
    int values = json_check(first, values_max, NULL);

    *parsed += MAX(values, 0);
    return values >= 0 ? first : BYTES_LITERAL("");
}

static void add_pause(struct fleet_metrics *m, const struct operator_hold *pause)
{
    if (operator_hold_is_active(pause, (int64_t)m->now_ms)) {
        m->paused_since_ms =
            m->n_paused++ == 0 ? pause->since_ms : MIN(m->paused_since_ms, pause->since_ms);
    }
}

/* Both lists are sorted, so a single pass compares them. */
static bool is_alive(struct fleet_metrics *m, struct bytes host)
{
    while (m->alive_seen < m->alive.len) {
        struct bytes rest = bytes_skip(strbuf_bytes(&m->alive), m->alive_seen);
        const struct bytes name = bytes_cut(&rest, '\n');
        const int order = bytes_cmp(name, host);

        if (order >= 0) {
            return order == 0;
        }
        m->alive_seen += name.len + 1;
    }
    return false;
}

static void name_if_absent(struct fleet_metrics *m, const struct host_head *host)
{
    const bool is_silent = !is_alive(m, bytes_str(host->name));
    const bool is_paused = operator_hold_is_active(&host->pause, (int64_t)m->now_ms);

    if ((!is_silent && !is_paused) || m->n_absent == FLEET_TROUBLES_MAX) {
        return;
    }
    m->n_absent++;
    strbuf_append_str(&m->absent, "decree_host_absent{");
    add_label(&m->absent, "host", host->name);
    strbuf_printf(&m->absent, ",state=\"%s\"} 1\n", is_silent ? "silent" : "paused");
}

/* The record of a host without an agent may be outdated. */
static void name_if_drained(struct fleet_metrics *m, const struct host_head *host)
{
    const uint64_t since_ms = (uint64_t)host->absence.since_ms;

    if (host->absence.state != ABSENCE_OUT || !is_alive(m, bytes_str(host->name))) {
        return;
    }
    if (m->n_drained++ >= FLEET_TROUBLES_MAX) {
        return;
    }
    strbuf_append_str(&m->drained, "decree_host_drained_seconds{");
    add_label(&m->drained, "host", host->name);
    strbuf_append_char(&m->drained, ',');
    add_label(&m->drained, "reason", host_absence_causes[host->absence.cause]);
    strbuf_printf(&m->drained, "} %" PRIu64 "\n", (m->now_ms - MIN(m->now_ms, since_ms)) / 1000);
}

/* Such a host holds the locks for reboots, also if it never returns from its boot. */
static void name_if_rebooting(struct fleet_metrics *m, const struct host_head *host)
{
    const struct reboot_status *reboot = &host->reboot;
    const uint64_t since_ms = MIN(m->now_ms, (uint64_t)reboot->since_ms);

    if (!reboot_is_under_way(reboot) || reboot->phase == REBOOT_QUEUED ||
        m->n_rebooting++ >= FLEET_TROUBLES_MAX) {
        return;
    }
    strbuf_append_str(&m->rebooting, "decree_host_reboot_seconds{");
    add_label(&m->rebooting, "host", host->name);
    strbuf_append_char(&m->rebooting, ',');
    add_label(&m->rebooting, "state", reboot_status_word(reboot));
    strbuf_printf(&m->rebooting, "} %" PRIu64 "\n", (m->now_ms - since_ms) / 1000);
}

static void add_sign_of_life(struct fleet_metrics *m, struct bytes name)
{
    m->n_alive++;
    if (name.len <= LABEL_BYTES_MAX && bytes_find(name, BYTES_LITERAL("\n"), 0) == name.len) {
        strbuf_append_bytes(&m->alive, name);
        strbuf_append_char(&m->alive, '\n');
    }
}

static void add_host(struct fleet_metrics *m, const struct kv *kv, struct strbuf *out)
{
    struct bytes record = bytes_make(kv->value.data, MIN(kv->value.len, (size_t)RECORD_BYTES_MAX));
    _cleanup_arena_ struct arena memory = {0};
    struct host_head host;
    struct service_line service;
    int values = 0;
    uint64_t n_troubles;
    bool is_own;

    (void)host_head_parse(&memory, next_line(&record, HOST_VALUES_MAX, &values), &host);
    is_own = bytes_is(bytes_skip(kv->key, strlen(FLEET_HOSTS)), host.name);
    n_troubles = host_count_services(&host) - host_count_in(&host, SERVICE_OK);
    n_troubles -= MIN(n_troubles, host_count_in(&host, SERVICE_PAUSED));
    add_pause(m, &host.pause);
    if (is_own && strlen(host.name) <= LABEL_BYTES_MAX) {
        name_if_absent(m, &host);
        name_if_drained(m, &host);
        name_if_rebooting(m, &host);
    }
    update_counts_add(&m->updates, &host.updates);
    m->n_hosts++;
    m->n_unhealthy += host_count_in(&host, SERVICE_UNHEALTHY);
    for (size_t i = 0; i < host.states.n; i++) {
        count_state(m, host.states.items[i].name, (uint64_t)host.states.items[i].n);
    }
    for (; is_own && values < RECORD_VALUES_MAX && n_troubles > 0 && record.len > 0 &&
        m->n_troubles < FLEET_TROUBLES_MAX && m->n_broken < FLEET_TROUBLES_MAX;
        n_troubles--) {
        if (service_line_parse(
                &memory, next_line(&record, SERVICE_VALUES_MAX, &values), &service)) {
            add_trouble(m, host.name, &service, out);
        } else {
            m->n_broken++;
        }
    }
}

static void add_backup(struct fleet_metrics *m, struct bytes text)
{
    _cleanup_arena_ struct arena memory = {0};
    struct backup_record r = backup_record_parse(&memory, text);

    m->backup_ms = MAX(m->backup_ms, r.saved_ms);
    m->n_failed_backups += backup_record_has_failed(&r, (int64_t)m->now_ms);
}

void fleet_metrics_add(struct fleet_metrics *m, const struct kv *kvs, size_t n, struct strbuf *out)
{
    for (size_t i = 0; i < n; i++) {
        if (bytes_starts_with(kvs[i].key, BYTES_LITERAL(FLEET_HOSTS))) {
            add_host(m, &kvs[i], out);
        } else if (bytes_starts_with(kvs[i].key, BYTES_LITERAL(JOB_KEYS))) {
            job_metrics_add(&m->jobs, &kvs[i], (int64_t)m->now_ms);
        } else if (bytes_starts_with(kvs[i].key, BYTES_LITERAL(FLEET_BACKUPS))) {
            add_backup(m, kvs[i].value);
        } else if (bytes_starts_with(kvs[i].key, BYTES_LITERAL(FLEET_ALIVE))) {
            add_sign_of_life(m, bytes_skip(kvs[i].key, strlen(FLEET_ALIVE)));
        } else {
            m->n_denied += bytes_starts_with(kvs[i].key, BYTES_LITERAL(FLEET_DENIED));
        }
    }
}

/* Gauges, since the restart of a single agent lowers the sums. */
static void write_updates(const struct update_counts *c, struct strbuf *out)
{
    strbuf_printf(out,
        "# HELP decree_proxy_updates Changes without a reload, since the agents started.\n"
        "# TYPE decree_proxy_updates gauge\ndecree_proxy_updates %" PRId64 "\n"
        "# HELP decree_proxy_reloads Reloads of services with update, since the agents started.\n"
        "# TYPE decree_proxy_reloads gauge\n",
        c->of[UPDATE_DONE]);
    for (size_t i = UPDATE_DONE + 1; i < UPDATE_OUTCOMES; i++) {
        strbuf_printf(out, "decree_proxy_reloads{reason=\"%s\"} %" PRId64 "\n",
            update_outcome_names[i], c->of[i]);
    }
}

static void write_drains(const struct fleet_metrics *m, struct strbuf *out)
{
    strbuf_printf(out,
        "# HELP decree_hosts_drained Hosts that are out of their balancers.\n"
        "# TYPE decree_hosts_drained gauge\ndecree_hosts_drained %zu\n",
        m->n_drained);
    if (m->n_drained > 0) {
        strbuf_append_str(out,
            "# HELP decree_host_drained_seconds Time since a host has left its balancers.\n"
            "# TYPE decree_host_drained_seconds gauge\n");
        strbuf_append_bytes(out, strbuf_bytes(&m->drained));
    }
}

void fleet_metrics_write(const struct fleet_metrics *m, struct strbuf *out)
{
    size_t n_silent = m->n_hosts > m->n_alive ? m->n_hosts - m->n_alive : 0;

    job_metrics_write(&m->jobs, out);
    write_updates(&m->updates, out);
    write_drains(m, out);
    if (m->n_rebooting > 0) {
        strbuf_append_str(out,
            "# HELP decree_host_reboot_seconds Time that a rebooting host has spent in its step.\n"
            "# TYPE decree_host_reboot_seconds gauge\n");
        strbuf_append_bytes(out, strbuf_bytes(&m->rebooting));
    }
    if (m->n_absent > 0) {
        strbuf_append_str(out,
            "# HELP decree_host_absent Silent and paused hosts, which take no changes.\n"
            "# TYPE decree_host_absent gauge\n");
        strbuf_append_bytes(out, strbuf_bytes(&m->absent));
    }
    strbuf_printf(out,
        "# HELP decree_backup_last_timestamp_seconds The newest backup of any member, or 0.\n"
        "# TYPE decree_backup_last_timestamp_seconds gauge\n"
        "decree_backup_last_timestamp_seconds %" PRId64 "\n"
        "# HELP decree_backups_failed Members with a backup that has failed or was skipped.\n"
        "# TYPE decree_backups_failed gauge\ndecree_backups_failed %zu\n"
        "# HELP decree_hosts_denied Hosts that the cluster does not know, and copies of hosts.\n"
        "# TYPE decree_hosts_denied gauge\ndecree_hosts_denied %zu\n",
        m->backup_ms / 1000, m->n_failed_backups, m->n_denied);
    strbuf_printf(out,
        "# HELP decree_hosts_paused Hosts that an operator has paused.\n"
        "# TYPE decree_hosts_paused gauge\ndecree_hosts_paused %zu\n"
        "# HELP decree_hosts_paused_since_timestamp_seconds The oldest pause of any host, or 0.\n"
        "# TYPE decree_hosts_paused_since_timestamp_seconds gauge\n"
        "decree_hosts_paused_since_timestamp_seconds %" PRId64 "\n",
        m->n_paused, m->paused_since_ms / 1000);
    strbuf_printf(out,
        "# HELP decree_hosts Hosts with a record.\n# TYPE decree_hosts gauge\n"
        "decree_hosts %zu\n"
        "# HELP decree_hosts_silent Hosts without a living agent.\n"
        "# TYPE decree_hosts_silent gauge\ndecree_hosts_silent %zu\n"
        "# HELP decree_services_unhealthy Services that fail their repeated verify.\n"
        "# TYPE decree_services_unhealthy gauge\ndecree_services_unhealthy %" PRIu64 "\n"
        "# HELP decree_services Services of all hosts, by their state.\n"
        "# TYPE decree_services gauge\n",
        m->n_hosts, n_silent, m->n_unhealthy);
    for (size_t i = 0; i < FLEET_STATES_MAX && m->states[i].n > 0; i++) {
        strbuf_append_str(out, "decree_services{");
        add_label(out, "state", m->states[i].name);
        strbuf_printf(out, "} %" PRIu64 "\n", m->states[i].n);
    }
}

void fleet_metrics_deinit(struct fleet_metrics *m)
{
    strbuf_deinit(&m->alive);
    strbuf_deinit(&m->absent);
    strbuf_deinit(&m->drained);
    strbuf_deinit(&m->rebooting);
}
