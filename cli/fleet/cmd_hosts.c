/* hosts: each host of the fleet with the worst state of its services, the reason for this state,
 * and the notes of its services. A note changes neither the state nor the exit code. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "commands.h"
#include "fleet.h"
#include "lag.h"
#include "lone_hosts.h"
#include "overview.h"
#include "table.h"

enum {
    /* Of a long reason, the table has the beginning with the cause, and the end with the remedy. */
    REASON_HEAD_BYTES = 200,
    REASON_TAIL_BYTES = 1000,
    NOTES_MAX = 5, /* of a host in the table */
};

/* A host with the worst coarse state of its services. */
struct row {
    const struct host_record *host;
    enum host_state state;
    char *reason;  /* owned */
    json_t *notes; /* owned */
};

/* ---- states ---- */

static void add_notes(json_t *notes, const struct service_line *s)
{
    if (s->state == SERVICE_OK && s->reason.cause[0] != '\0') {
        (void)json_array_append_new(notes, json_sprintf("%s: ok: %s", s->name, s->reason.cause));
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

static struct row judge(const struct host_record *host)
{
    struct row row = {.host = host, .notes = json_array()};
    const struct service_line *worst = host_record_worst(host);

    host_record_for_each (s, host) {
        add_notes(row.notes, s);
    }
    if (worst != NULL) {
        row.state = service_line_coarse(worst);
        row.reason = reason_of(worst);
    } else {
        const char *first = json_string_value(json_array_get(row.notes, 0));

        row.reason = xstrdup(first != NULL ? first : "");
        (void)json_array_remove(row.notes, 0);
    }
    if (!host->is_alive) {
        _cleanup_free_ char *remedy = fleet_silence_remedy(host->head.name), *before = row.reason;

        (void)json_array_clear(row.notes);
        (void)json_array_append_new(row.notes, json_string(remedy));
        row.reason = xasprintf("no agent; was %s%s%s", host_state_names[row.state],
            *before != '\0' ? ": " : "", before);
        row.state = HOST_SILENT;
    }
    return row;
}

/* ---- hosts that knock in vain ---- */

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

/* Adds an empty record for each denied host without a record. */
static void add_denied(struct fleet *fleet, json_t *denied)
{
    _cleanup_free_ struct host_record **added = NULL;
    const json_t *address;
    const char *name;
    size_t n = 0;

    json_object_foreach(denied, name, address)
    {
        if (fleet_find(fleet, name) == NULL) {
            struct host_record *host = xcalloc(1, sizeof(*host));

            (void)host_head_parse(&host->memory, BYTES_LITERAL("{}"), &host->head);
            host->head.name = (const char *)arena_copy(&host->memory, bytes_str(name)).data;
            LIST_ADD(added, n) = host;
        }
    }
    for (size_t i = 0; i < n; i++) {
        LIST_ADD(fleet->all, fleet->n_all) = added[i];
        LIST_ADD(fleet->hosts, fleet->n) = added[i];
    }
}

/* If the host of this name lives, another machine knocks, such as its stolen predecessor. */
static void judge_denial(struct row *row, const json_t *address)
{
    if (row->host->is_alive) {
        (void)json_array_append_new(row->notes,
            json_sprintf("a machine at %s is denied under this name", json_string_value(address)));
        return;
    }
    (void)json_array_clear(row->notes);
    free(row->reason);
    row->reason = denial_of(row->host->head.name, address);
    row->state = HOST_REFUSED;
}

/* ---- output ---- */

/* Leaves out the middle of a long text, and all lines between its first and its last. */
static void append_shortened(struct strbuf *out, const char *text)
{
    size_t len = strlen(text), head = strcspn(text, "\n"), tail;

    while (len > 0 && text[len - 1] == '\n') {
        len--;
    }
    for (tail = len; tail > 0 && len - tail < REASON_TAIL_BYTES && text[tail - 1] != '\n'; tail--) {
    }
    head = MIN(MIN(head, tail), (size_t)REASON_HEAD_BYTES);
    strbuf_printf(out, "%.*s%s%.*s", (int)head, text, head < tail ? " … " : "", (int)(len - tail),
        text + tail);
}

static void add_reason(struct table *t, const struct row *row)
{
    const json_t *notes = row->notes;
    _cleanup_strbuf_ struct strbuf cell = {0};

    append_shortened(&cell, row->reason);
    for (size_t i = 0; i < json_array_size(notes) && i <= NOTES_MAX; i++) {
        strbuf_append_str(&cell, "; ");
        append_shortened(&cell,
            i < NOTES_MAX ? json_string_value(json_array_get(notes, i)) : "-o json has more notes");
    }
    table_add(t, strbuf_bytes(&cell), 0);
}

/* Such as "3 of 3 ok, from lb, web". */
static void add_services(struct table *t, const struct host_record *host)
{
    _cleanup_strbuf_ struct strbuf groups = {0};
    json_auto_t *seen = json_object();

    host_record_for_each (service, host) {
        const char *from = service->from;

        if (*from != '\0' && json_object_get(seen, from) == NULL) {
            (void)json_object_set_new(seen, from, json_true());
            strbuf_printf(&groups, ", %s%s", groups.len == 0 ? "from " : "", from);
        }
    }
    table_addf(t, "%" PRIu64 " of %" PRIu64 " ok%s", host_count_in(&host->head, SERVICE_OK),
        host_count_services(&host->head), strbuf_cstr(&groups));
}

static void print_hosts(const struct row *rows, size_t n)
{
    _cleanup_table_ struct table *t = table_new("HOST|STATE|SERVICES|REASON");
    _cleanup_overview_ struct overview o = overview_make(stdout, n);
    size_t counts[HOST_STATES] = {0};

    for (const struct row *row = rows; row < rows + n; row++) {
        counts[row->state]++;
        if (!overview_add(&o, host_state_names[row->state], row->reason[0] != '\0')) {
            continue;
        }
        table_add(t, bytes_str(row->host->head.name), 0);
        table_add(t, bytes_str(host_state_names[row->state]), 0);
        add_services(t, row->host);
        add_reason(t, row);
    }
    overview_print(&o, t);
    if (o.is_brief) {
        return;
    }
    (void)printf("\n%zu host%s", n, n == 1 ? "" : "s");
    for (size_t i = 0; i < HOST_STATES; i++) {
        if (counts[i] > 0) {
            (void)printf(", %zu %s", counts[i], host_state_names[i]);
        }
    }
    (void)printf("\n");
}

static void print_json(const struct row *rows, size_t n, bool has_majority)
{
    json_t *hosts = json_array();
    json_auto_t *all = json_pack("{s:b, s:o}", "majority", has_majority, "hosts", hosts);

    for (size_t i = 0; i < n; i++) {
        json_t *host = host_record_json(rows[i].host);

        (void)json_object_update_new(host,
            json_pack("{s:s, s:o, s:O}", "state", host_state_names[rows[i].state], "reason",
                text_json(rows[i].reason), "notes", rows[i].notes));
        (void)json_array_append_new(hosts, host);
    }
    cmd_print_json(all);
}

/* Reads --state into a set of states; all without it. */
static int read_states(const struct args *args, unsigned *ret, struct err *reterr)
{
    json_auto_t *names = args_has(args, FLAG_STATE) ? cmd_split(args->values[FLAG_STATE]) : NULL;

    *ret = names == NULL ? UINT_MAX : 0;
    v3_for_each (name, names) {
        int state = names_find(host_state_names, HOST_STATES, json_string_value(name));

        if (state < 0) {
            return err_set(reterr, -EINVAL,
                "--state %s: choose from ok, behind, edited, held, down, refused and silent",
                json_string_value(name));
        }
        *ret |= 1U << state;
    }
    return 0;
}

static void row_deinit(struct row *row)
{
    free(row->reason);
    json_decref(row->notes);
}

static int run_hosts(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_fleet_ struct fleet fleet = {0};
    _cleanup_free_ struct row *rows = NULL;
    const char *pattern = args->n_words > 0 ? args->words[0] : NULL;
    json_auto_t *denied = NULL;
    size_t n = 0;
    unsigned states;
    bool all_ok = true;
    int r = read_states(args, &states, &e);

    r = r == 0 ? fleet_read(cli, pattern, &fleet, &e) : r;
    r = r == 0 ? lag_mark(cli->rpc, &fleet, &e) : r;
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    lone_hosts_mark(&fleet);
    denied = fleet_read_denied(cli, pattern);
    add_denied(&fleet, denied);
    for (size_t i = 0; i < fleet.n; i++) {
        struct row row = judge(fleet.hosts[i]);
        const json_t *address = json_object_get(denied, row.host->head.name);

        if (address != NULL) {
            judge_denial(&row, address);
        }
        if ((states >> row.state & 1) != 0) {
            LIST_ADD(rows, n) = row;
            all_ok = all_ok && row.state == HOST_OK;
        } else {
            row_deinit(&row);
        }
    }
    fleet.n = n; /* for the warning */
    if (cli->format == OUTPUT_JSON) {
        print_json(rows, n, fleet.has_majority);
    } else {
        fleet_warn(&fleet);
        if (n > 0) {
            print_hosts(rows, n);
        }
    }
    for (size_t i = 0; i < n; i++) {
        row_deinit(&rows[i]);
    }
    return all_ok ? EXIT_DONE : EXIT_SAID_NO;
}

const struct command cmd_hosts = {
    .name = "hosts",
    .usage = "[PATTERN]",
    .summary = "show which hosts are ok, behind, edited, held, down, refused or silent",
    .details =
        "Ends with 1 unless all hosts in the list are ok. PATTERN selects names, as in\n"
        "'web*'. Of more than 50 hosts, a terminal shows the sums and some troubled hosts.\n"
        "\n"
        "  ok       all services use the files that the store wants\n"
        "  behind   a newer change is not applied yet\n"
        "  edited   somebody has changed a file on the host\n"
        "  held     another host has refused the newest change; see decree rollout.\n"
        "           Or the host is newer than a restored backup\n"
        "  down     a service does not run, fails its verify, or is broken\n"
        "  refused  a service did not take the newest files, or they could not be made;\n"
        "           or the cluster does not know the host, or it is a copy of another host\n"
        "  silent   no agent lives on the host; decree hosts forget NAME removes it\n"
        "\n"
        "decree agent status has the details, and decree why the output of failed commands.\n"
        "Works without a majority, and says so.\n",
    .flags = {FLAG(STATE)},
    .run = run_hosts,
};
