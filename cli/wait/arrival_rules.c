/* Each service has a goal: the newest revision of the given keys that it follows. A state counts
 * only if it rests on this revision, since a record shows the previous outcome while the agent
 * works.
 *
 * An agent of 0.1.0 does not say on which revision a failure rests. Its failure counts if it has
 * begun after the write. */
#include "arrival_rules.h"

#include "host_watch.h"
#include "scope.h"
#include "secret_keys.h"

const char *const arrival_state_names[ARRIVAL_STATES] = {
    "arrived", "silent", "broken", "held", "waiting", "refused"};

enum arrival_state arrival_state_of(const json_t *row)
{
    return (enum arrival_state)names_find(
        arrival_state_names, ARRIVAL_STATES, v3_text(row, "state"));
}

/* ---- goals ---- */

enum { KIND_SHARED = 1, KIND_LIVE = 2, KIND_OWN = 4 };

struct goal {
    json_int_t revision;
    int kinds; /* of the keys; 0: the change does not concern the service */
    bool is_of_site;
};

static bool is_of_old_agent(const json_t *line)
{
    return json_object_get(line, "settled") == NULL;
}

static bool covers(const json_t *line, const char *list, struct bytes key)
{
    v3_for_each (scope, json_object_get(line, list)) {
        if (json_string_length(scope) > 0 &&
            scope_covers(bytes_str(json_string_value(scope)), key)) {
            return true;
        }
    }
    return false;
}

static void add_key(struct goal *g, const json_t *line, struct bytes key, int64_t revision)
{
    /* A service from the store follows whole layers, but sees only its own settings in them. */
    struct bytes setting = *v3_text(line, "from") != '\0' ? layered_key_parse(key).setting : key;

    if (covers(line, "keys", key) && covers(line, "keys", setting)) {
        g->revision = MAX(g->revision, (json_int_t)revision);
        g->kinds |= covers(line, "live", setting)                      ? KIND_LIVE
            : covers(line, "own", key) || covers(line, "own", setting) ? KIND_OWN
                                                                       : KIND_SHARED;
    }
}

/* Many hosts have the same scopes, and a change may have many keys. */
static struct goal goal_of(const struct arrival *a, const json_t *line, json_t *cache)
{
    json_auto_t *shape = json_pack("[O?, O?, O?, O?, b]", json_object_get(line, "keys"),
        json_object_get(line, "live"), json_object_get(line, "own"), json_object_get(line, "from"),
        is_of_old_agent(line));
    _cleanup_free_ char *id = json_dumps(shape, JSON_COMPACT);
    struct goal g = {0};

    if (json_unpack(json_object_get(cache, id), "[I, i]", &g.revision, &g.kinds) == 0) {
        return g;
    }
    for (size_t i = 0; i < a->changed.n; i++) {
        add_key(&g, line, a->changed.entries[i].key, a->changed.entries[i].revision);
    }
    for (size_t i = 0; i < a->unchanged.n; i++) { /* 0.1.0 reports no put of the same value */
        add_key(&g, line, a->unchanged.entries[i].key,
            is_of_old_agent(line) ? 0 : a->unchanged.entries[i].revision);
    }
    (void)json_object_set_new(cache, id, json_pack("[I, i]", g.revision, g.kinds));
    return g;
}

/* ---- services ---- */

static bool is_in(const json_t *line, const char *states)
{
    for (struct bytes rest = bytes_str(states); rest.len > 0;) {
        if (bytes_is(bytes_cut(&rest, ' '), v3_text(line, "state"))) {
            return true;
        }
    }
    return false;
}

static bool has_arrived(const json_t *line, struct goal g)
{
    int taken =
        (v3_bool(line, "live_taken") ? KIND_LIVE : 0) | (v3_bool(line, "own_taken") ? KIND_OWN : 0);

    /* In these states a service may have new files, and yet not run with all of them. */
    if (is_in(line, "waiting down denied no-keys partial") ||
        (g.is_of_site && !is_in(line, "ok"))) {
        return false;
    }
    if ((g.kinds & ~taken) == 0 && v3_int(line, "revision") >= g.revision) {
        return true;
    }
    return !v3_bool(line, "redefined") && v3_int(line, "rendered_revision") >= g.revision &&
        !(is_in(line, "render-error missing-key") &&
            v3_int(line, "rendered_revision") == v3_int(line, "revision"));
}

/* The failure is the outcome of the goal. is_new: the service has tried the goal. */
static enum arrival_state blame(const struct arrival_host *host, const json_t *line, bool is_new)
{
    if (is_in(line, "down write-failed")) {
        const json_t *record = host->record_before(host->data, host->name);
        const json_t *before = host_service(record, v3_text(line, "service"));
        bool is_by_change = before == NULL || (!is_in(line, "down") && is_in(before, "ok"));

        return record != NULL && is_by_change ? ARRIVAL_REFUSED : ARRIVAL_BROKEN;
    }
    if (is_in(line, "broken edited config-error")) {
        return ARRIVAL_BROKEN;
    }
    return is_new && !is_in(line, "held") ? ARRIVAL_REFUSED : ARRIVAL_HELD;
}

static enum arrival_state judge_old_failure(
    const struct arrival_host *host, const json_t *line, bool is_unchanged)
{
    const json_t *record = host->record_before(host->data, host->name);
    const json_t *before = host_service(record, v3_text(line, "service"));
    bool is_new = record != NULL && v3_int(before, "since_ms") != v3_int(line, "since_ms");
    enum arrival_state state = blame(host, line, is_new);

    return is_new || is_unchanged || state == ARRIVAL_BROKEN ? state : ARRIVAL_WAITING;
}

static enum arrival_state judge_service(
    const struct arrival_host *host, const json_t *line, struct goal g)
{
    bool is_unchanged = g.revision == 0, has_tried;

    if (is_of_old_agent(line) && is_unchanged) {
        g.revision = v3_int(line, "revision");
    }
    if (has_arrived(line, g)) {
        return ARRIVAL_ARRIVED;
    }
    if (g.is_of_site && is_in(line, "config-error no-keys")) {
        return ARRIVAL_REFUSED;
    }
    if (is_in(line, "denied no-keys")) { /* a site brings its rights, which the agent soon finds */
        return g.is_of_site ? ARRIVAL_WAITING : ARRIVAL_BROKEN;
    }
    if (is_in(line, "ok waiting queued reloading") || v3_int(line, "revision") < g.revision) {
        return ARRIVAL_WAITING;
    }
    if (is_of_old_agent(line)) {
        return judge_old_failure(host, line, is_unchanged);
    }
    has_tried = v3_int(line, "tried_revision") >= MAX(g.revision, 1);
    /* After a failure, live and own keys get a try of their own. */
    return v3_bool(line, "settled") ||
            (has_tried && (g.kinds & KIND_SHARED) != 0 && !is_in(line, "held"))
        ? blame(host, line, has_tried)
        : ARRIVAL_WAITING;
}

/* ---- sets of files ---- */

/* The names in "left out a, b (why)", each with a space before it and commas between. */
static struct bytes left_out(const char *text)
{
    static const struct bytes start = BYTES_INIT("left out");
    const char *end = strstr(text, " (");

    return end != NULL && bytes_starts_with(bytes_str(text), start)
        ? bytes_skip(bytes_make(text, (size_t)(end - text)), start.len)
        : (struct bytes){0};
}

static bool has_part(struct bytes text, char separator, struct bytes part)
{
    while (text.len > 0) {
        if (bytes_eq(bytes_cut(&text, separator), part)) {
            return true;
        }
    }
    return false;
}

static bool names_member(const struct tree *keys, struct bytes member)
{
    for (size_t i = 0; i < keys->n; i++) {
        if (has_part(keys->entries[i].key, '/', member)) {
            return true;
        }
    }
    return false;
}

bool arrival_blames_member(const struct tree *keys, const json_t *before, const char *reason)
{
    for (struct bytes rest = left_out(reason); rest.len > 0;) {
        struct bytes listed = bytes_cut(&rest, ','), member = bytes_skip(listed, listed.len > 0);

        if (!has_part(left_out(v3_text(before, "error")), ',', listed) ||
            names_member(keys, member)) {
            return true;
        }
    }
    return false;
}

/* One bad member must not fail each later change of the other members. */
static enum arrival_state blame_partial(
    const struct arrival *a, const struct arrival_host *host, const json_t *line)
{
    const json_t *before =
        host_service(host->record_before(host->data, host->name), v3_text(line, "service"));
    const char *reason = v3_text(line, "error");

    return arrival_blames_member(&a->changed, before, reason) ||
            arrival_blames_member(&a->unchanged, before, reason)
        ? ARRIVAL_REFUSED
        : ARRIVAL_BROKEN;
}

/* ---- hosts ---- */

static json_t *row_new(
    const struct arrival_host *host, enum arrival_state state, const char *reason)
{
    return json_pack("{s:s, s:s, s:s, s:s}", "host", host->name, "state",
        arrival_state_names[state], "service", "", "reason", reason);
}

static json_t *row_of_service(
    const struct arrival_host *host, enum arrival_state state, const json_t *line)
{
    json_t *row = row_new(host, state, "");
    const char *error = v3_text(line, "error");
    bool is_earlier = state == ARRIVAL_WAITING && !is_in(line, "waiting queued reloading denied");

    if (state != ARRIVAL_ARRIVED) {
        (void)json_object_set_new(row, "service", json_string(v3_text(line, "service")));
    }
    if (state != ARRIVAL_ARRIVED && !is_in(line, "ok")) {
        (void)json_object_set_new(row, "reason",
            json_sprintf("%s%s%s%s", is_earlier ? "until now " : "", v3_text(line, "state"),
                *error != '\0' ? ": " : "", error));
    }
    return row;
}

static bool is_listed(const json_t *names, const char *name)
{
    v3_for_each (listed, names) {
        if (strcmp(json_string_value(listed), name) == 0) {
            return true;
        }
    }
    return false;
}

/* No other host can prove a host's own value. */
static bool has_fallen_with_own_value(
    const struct arrival *a, const struct arrival_host *host, const json_t *line)
{
    for (size_t i = 0; i < a->changed.n && is_in(line, "down"); i++) {
        struct layered_key key = layered_key_parse(a->changed.entries[i].key);

        if (bytes_is(key.host, host->name) && covers(line, "keys", key.setting)) {
            const json_t *record = host->record_before(host->data, host->name);

            return is_in(host_service(record, v3_text(line, "service")), "ok");
        }
    }
    return false;
}

static json_t *judge_site(const struct arrival *a, const struct arrival_host *host)
{
    if (host->record == NULL) {
        return row_new(host, ARRIVAL_SILENT, "its agent has never reported");
    }
    if (!v3_bool(host->record, "takes_site")) {
        return row_new(host, ARRIVAL_SILENT, "its agent takes no services from the store");
    }
    if (v3_int(host->record, "site_revision") < a->revision) {
        return row_new(host, ARRIVAL_WAITING, "has not read the site yet");
    }
    v3_for_each (line, json_object_get(host->record, "services")) {
        if (*v3_text(line, "overrides") != '\0') {
            _cleanup_free_ char *reason = xasprintf("its local service %s overrides %s",
                v3_text(line, "service"), v3_text(line, "overrides"));

            return row_new(host, ARRIVAL_SILENT, reason);
        }
    }
    return row_new(host, ARRIVAL_ARRIVED, "");
}

json_t *arrival_judge(const struct arrival *a, const struct arrival_host *host, json_t *cache)
{
    bool needs_site = is_listed(a->site_hosts, host->name);
    json_auto_t *row = needs_site ? judge_site(a, host) : NULL;
    /* Until then, the lines describe the previous definitions. */
    bool lacks_site = row != NULL && arrival_state_of(row) == ARRIVAL_WAITING;

    v3_for_each (line, lacks_site ? NULL : json_object_get(host->record, "services")) {
        struct goal g = goal_of(a, line, cache);
        enum arrival_state state;

        if (needs_site && *v3_text(line, "from") != '\0') { /* it follows the notice of its group */
            g = (struct goal){MAX(g.revision, (json_int_t)a->revision), KIND_SHARED, true};
        }
        if (g.kinds == 0) {
            continue;
        }
        state = judge_service(host, line, g);
        if (state != ARRIVAL_WAITING && is_in(line, "partial")) {
            state = blame_partial(a, host, line);
        } else if (state == ARRIVAL_BROKEN && has_fallen_with_own_value(a, host, line)) {
            state = ARRIVAL_REFUSED;
        }
        if (row == NULL || state > arrival_state_of(row)) {
            json_decref(row);
            row = row_of_service(host, state, line);
        }
    }
    return row != NULL && host->record != NULL && !host->is_alive
        ? row_new(host, ARRIVAL_SILENT, "no agent runs there")
        : TAKE_PTR(row);
}
