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

/* The worst state of a host's services is the state of the host. */
enum host_state {
    HOST_OK,
    HOST_BEHIND,
    HOST_EDITED,
    HOST_HELD,
    HOST_DOWN,
    HOST_REFUSED,
    HOST_SILENT
};

static const char *const state_names[] = {
    "ok", "behind", "edited", "held", "down", "refused", "silent"};

/* Returns -1 for an unknown name. */
static int state_find(const char *name)
{
    return names_find(state_names, ARRAY_SIZE(state_names), name);
}

/* ---- states ---- */

static enum host_state state_of(const json_t *service)
{
    const char *state = v3_text(service, "state");

    if (strcmp(state, "ok") == 0) {
        return v3_bool(service, "behind") ? HOST_BEHIND : HOST_OK;
    }
    if (strcmp(state, "waiting") == 0 || strcmp(state, "reloading") == 0 ||
        strcmp(state, "queued") == 0) {
        return HOST_BEHIND;
    }
    if (strcmp(state, "down") == 0 || strcmp(state, "broken") == 0) {
        return HOST_DOWN;
    }
    return strcmp(state, "edited") == 0 ? HOST_EDITED
        : strcmp(state, "held") == 0    ? HOST_HELD
                                        : HOST_REFUSED;
}

static void add_notes(json_t *notes, const json_t *service)
{
    const char *name = v3_text(service, "service"), *error = v3_text(service, "error");
    const char *other = v3_text(service, "apart_from");

    if (strcmp(v3_text(service, "state"), "ok") == 0 && *error != '\0') {
        (void)json_array_append_new(notes, json_sprintf("%s: ok: %s", name, error));
    }
    if (*v3_text(service, "overrides") != '\0') {
        (void)json_array_append_new(notes,
            json_sprintf("%s: a local file overrides %s", name, v3_text(service, "overrides")));
    }
    if (*other != '\0') {
        (void)json_array_append_new(notes,
            json_sprintf("%s: no canary: its keys, templates or rollout differ from those of %s",
                name, other));
    }
}

/* Adds "state", "reason" and "notes" to the host. */
static void judge(json_t *host)
{
    enum host_state worst = HOST_OK;
    _cleanup_free_ char *reason = NULL;
    json_t *notes = json_array();

    v3_for_each (service, json_object_get(host, "services")) {
        enum host_state state = state_of(service);
        const char *error = v3_text(service, "error");

        add_notes(notes, service);
        if (state > worst) {
            worst = state;
            free(reason);
            reason = state == HOST_BEHIND && (*error == '\0' || v3_bool(service, "behind"))
                ? xasprintf("%s: has not applied the newest change", v3_text(service, "service"))
                : xasprintf(
                      "%s: %s: %s", v3_text(service, "service"), v3_text(service, "state"), error);
        }
    }
    if (reason == NULL) {
        const char *first = json_string_value(json_array_get(notes, 0));

        reason = xstrdup(first != NULL ? first : "");
        (void)json_array_remove(notes, 0);
    }
    if (!v3_bool(host, "alive")) {
        _cleanup_free_ char *remedy = fleet_silence_remedy(v3_text(host, "host"));
        char *before = reason;

        (void)json_array_clear(notes);
        (void)json_array_append_new(notes, json_string(remedy));
        reason = xasprintf(
            "no agent; was %s%s%s", state_names[worst], *before != '\0' ? ": " : "", before);
        free(before);
        worst = HOST_SILENT;
    }
    (void)json_object_set_new(host, "state", json_string(state_names[worst]));
    (void)json_object_set_new(host, "reason", json_string(reason));
    (void)json_object_set_new(host, "notes", notes);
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

static void add_reason(struct table *t, const json_t *host)
{
    const json_t *notes = json_object_get(host, "notes");
    _cleanup_strbuf_ struct strbuf cell = {0};

    append_shortened(&cell, v3_text(host, "reason"));
    for (size_t i = 0; i < json_array_size(notes) && i <= NOTES_MAX; i++) {
        strbuf_append_str(&cell, "; ");
        append_shortened(&cell,
            i < NOTES_MAX ? json_string_value(json_array_get(notes, i)) : "-o json has more notes");
    }
    table_add(t, strbuf_bytes(&cell), 0);
}

/* Such as "3 of 3 ok, from lb, web". */
static void add_services(struct table *t, const json_t *host)
{
    _cleanup_strbuf_ struct strbuf groups = {0};
    json_auto_t *seen = json_object();

    v3_for_each (service, json_object_get(host, "services")) {
        const char *from = v3_text(service, "from");

        if (*from != '\0' && json_object_get(seen, from) == NULL) {
            (void)json_object_set_new(seen, from, json_true());
            strbuf_printf(&groups, ", %s%s", groups.len == 0 ? "from " : "", from);
        }
    }
    table_addf(t, "%" PRId64 " of %" PRIu64 " ok%s", v3_int(json_object_get(host, "states"), "ok"),
        fleet_count_services(host), strbuf_cstr(&groups));
}

static void print_hosts(const json_t *hosts)
{
    _cleanup_table_ struct table *t = table_new("HOST|STATE|SERVICES|REASON");
    _cleanup_overview_ struct overview o = overview_make(stdout, json_array_size(hosts));
    size_t counts[ARRAY_SIZE(state_names)] = {0};

    v3_for_each (host, hosts) {
        const char *state = v3_text(host, "state");

        counts[state_find(state)]++;
        if (!overview_add(&o, state, *v3_text(host, "reason") != '\0')) {
            continue;
        }
        table_add(t, bytes_str(v3_text(host, "host")), 0);
        table_add(t, bytes_str(state), 0);
        add_services(t, host);
        add_reason(t, host);
    }
    overview_print(&o, t);
    if (o.is_brief) {
        return;
    }
    (void)printf("\n%zu host%s", json_array_size(hosts), json_array_size(hosts) == 1 ? "" : "s");
    for (size_t i = 0; i < ARRAY_SIZE(state_names); i++) {
        if (counts[i] > 0) {
            (void)printf(", %zu %s", counts[i], state_names[i]);
        }
    }
    (void)printf("\n");
}

/* Reads --state into a set of states; all without it. */
static int read_states(const struct args *args, unsigned *ret, struct err *reterr)
{
    json_auto_t *names = args_has(args, FLAG_STATE) ? cmd_split(args->values[FLAG_STATE]) : NULL;

    *ret = names == NULL ? UINT_MAX : 0;
    v3_for_each (name, names) {
        int state = state_find(json_string_value(name));

        if (state < 0) {
            return err_set(reterr, -EINVAL,
                "--state %s: choose from ok, behind, edited, held, down, refused and silent",
                json_string_value(name));
        }
        *ret |= 1U << state;
    }
    return 0;
}

/* Judges all hosts, and keeps the hosts in these states. Returns whether all of them are ok. */
static bool select_hosts(json_t *hosts, unsigned states)
{
    bool all_ok = true;

    for (size_t i = json_array_size(hosts); i-- > 0;) {
        json_t *host = json_array_get(hosts, i);
        int state;

        judge(host);
        state = state_find(v3_text(host, "state"));
        if ((states >> state & 1) == 0) {
            (void)json_array_remove(hosts, i);
        } else {
            all_ok = all_ok && state == HOST_OK;
        }
    }
    return all_ok;
}

static int run_hosts(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_fleet_ struct fleet fleet = {0};
    unsigned states;
    bool all_ok;
    int r = read_states(args, &states, &e);

    r = r == 0 ? fleet_read(cli, args->n_words > 0 ? args->words[0] : NULL, &fleet, &e) : r;
    r = r == 0 ? lag_mark(cli->rpc, fleet.hosts, &e) : r;
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    lone_hosts_mark(fleet.all);
    all_ok = select_hosts(fleet.hosts, states);
    if (cli->format == OUTPUT_JSON) {
        json_auto_t *all =
            json_pack("{s:b, s:O}", "majority", fleet.has_majority, "hosts", fleet.hosts);

        cmd_print_json(all);
    } else {
        fleet_warn(&fleet);
        if (json_array_size(fleet.hosts) > 0) {
            print_hosts(fleet.hosts);
        }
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
        "  held     another host has refused the newest change; see decree rollout\n"
        "  down     a service does not run, or is broken, whatever its files are\n"
        "  refused  a service did not take the newest files, or they could not be made\n"
        "  silent   no agent lives on the host; decree hosts forget NAME removes it\n"
        "\n"
        "decree agent status has the details, and decree why the output of failed commands.\n"
        "Works without a majority, and says so.\n",
    .flags = {FLAG(STATE)},
    .run = run_hosts,
};
