/* Each service has a *goal*: the newest revision among the written keys that it follows. While the
 * agent works, its record still shows the previous outcome. So a state counts only once the service
 * has reached its goal. The switches name each state, so that the compiler warns if a new state has
 * no rule. */
#include "verdict.h"

#include "scope.h"
#include "secret_keys.h"
#include "site_keys.h"

const char *const arrival_state_names[ARRIVAL_STATES] = {
    "arrived", "silent", "paused", "broken", "held", "waiting", "refused"};

void written_change_deinit(struct written_change *c)
{
    tree_deinit(&c->changed);
    tree_deinit(&c->unchanged);
    tree_deinit(&c->layers);
    tree_deinit(&c->redefined);
    json_decref(c->goals);
}

/* ---- goals ---- */

enum { KIND_SHARED = 1, KIND_LIVE = 2, KIND_OWN = 4 };

struct goal {
    json_int_t revision;
    int kinds; /* the KIND_ bits of the keys; 0 if the change does not concern the service */
    int is_changed;
    bool is_of_site;
};

static bool covers(struct texts scopes, struct bytes key)
{
    return scopes_cover(scopes.items, scopes.n, key);
}

/* Returns the key as the service sees it. The values of a group or a host lie below a prefix of
 * their own, a *layer*. A service from the store watches the whole layers of its groups and its
 * host, and sees their keys without the prefix. */
static struct bytes setting_of(const struct service_line *s, struct bytes key)
{
    return s->from[0] != '\0' ? layered_key_parse(key).setting : key;
}

static bool follows(const struct service_line *s, struct bytes key)
{
    return covers(s->keys, key) && covers(s->keys, setting_of(s, key));
}

/* Returns the key of a host or a group that this service reads in place of `key`, or empty
 * bytes. A record does not tell the order of the groups, so no group hides the key of another
 * group. */
static struct bytes hider_of(
    const struct written_change *c, const struct service_line *s, struct bytes key)
{
    struct layered_key written = layered_key_parse(key);

    for (size_t i = 0; i < s->keys.n && c->layers.n > 0 && s->from[0] != '\0'; i++) {
        _cleanup_free_ char *below = xasprintf("%s/", s->keys.items[i]);
        struct layered_key layer = layered_key_parse(bytes_str(below));
        bool is_host = layer.host.len > 0;
        _cleanup_strbuf_ struct strbuf other = {0};
        const struct tree_entry *found;

        if (written.host.len > 0 || (!is_host && (layer.group.len == 0 || written.group.len > 0))) {
            continue;
        }
        strbuf_append_str(&other, is_host ? SITE_HOST_VALUES : SITE_GROUP_VALUES);
        strbuf_append_bytes(&other, is_host ? layer.host : layer.group);
        strbuf_append_bytes(&other, written.setting);
        found = tree_find(&c->layers, strbuf_bytes(&other));
        if (found != NULL) {
            return found->key;
        }
    }
    return (struct bytes){0};
}

static void add_key(const struct written_change *c, struct goal *g, const struct service_line *s,
    struct bytes key, int64_t revision)
{
    struct bytes setting = setting_of(s, key);

    if (follows(s, key) && hider_of(c, s, key).len == 0) {
        g->revision = MAX(g->revision, (json_int_t)revision);
        g->kinds |= covers(s->live, setting)                 ? KIND_LIVE
            : covers(s->own, key) || covers(s->own, setting) ? KIND_OWN
                                                             : KIND_SHARED;
    }
}

struct goal_search {
    const struct written_change *c;
    const struct service_line *s;
    const struct tree *keys;
    bool has_revisions;
    struct goal *g;
};

static void add_scope(const struct goal_search *x, const char *scope)
{
    const struct tree_span span = scope_span(bytes_str(scope), x->keys);

    for (const struct tree_entry *e = span.first; e < span.end; e++) {
        add_key(x->c, x->g, x->s, e->key, x->has_revisions ? e->revision : 0);
    }
}

static bool is_whole_layer(const struct service_line *s, const char *scope)
{
    _cleanup_free_ char *below = scope_below(scope);
    _cleanup_free_ char *key = xasprintf("%sx", below);

    return strcmp(below, "/") != 0 && bytes_is(setting_of(s, bytes_str(key)), "/x");
}

static void add_layer(const struct goal_search *x, const char *layer)
{
    _cleanup_free_ char *below = scope_below(layer);

    for (size_t i = 0; i < x->s->keys.n; i++) {
        const char *setting = x->s->keys.items[i];
        _cleanup_free_ char *scope = xasprintf("%s%s", below, setting + (setting[0] == '/'));

        add_scope(x, scope);
    }
}

/* Visits only the keys of the service: a site has values for all its hosts and services. */
static void add_keys(const struct written_change *c, struct goal *g, const struct service_line *s,
    const struct tree *keys, bool has_revisions)
{
    const struct goal_search search = {c, s, keys, has_revisions, g};

    for (size_t k = 0; k < s->keys.n; k++) {
        if (is_whole_layer(s, s->keys.items[k])) {
            add_layer(&search, s->keys.items[k]);
        } else {
            add_scope(&search, s->keys.items[k]);
        }
    }
}

static struct goal find_goal(const struct written_change *c, const struct service_line *s)
{
    struct goal g = {0};

    add_keys(c, &g, s, &c->changed, true);
    g.is_changed = g.kinds != 0;
    add_keys(c, &g, s, &c->unchanged, true);
    return g;
}

/* Finding a goal is slow for a change with many keys, so services with the same scopes share it
 * through a cache. A service of a site is not cached: its scopes include its host's own layer,
 * so no other host has them. */
static struct goal goal_of_keys(struct written_change *c, const struct service_line *s)
{
    _cleanup_free_ char *id = NULL;
    struct goal g = {0};

    if (c->goals == NULL) {
        c->goals = json_object();
        (void)tree_sort(&c->changed);
        (void)tree_sort(&c->unchanged);
    }
    if (s->from[0] != '\0') {
        return find_goal(c, s);
    }
    id = json_take_text(
        json_pack("[o, o, o]", texts_json(s->keys), texts_json(s->live), texts_json(s->own)));
    if (json_unpack(json_object_get(c->goals, id), "[Iii]", &g.revision, &g.kinds, &g.is_changed) ==
        0) {
        return g;
    }
    g = find_goal(c, s);
    (void)json_object_set_new(c->goals, id, json_pack("[Iii]", g.revision, g.kinds, g.is_changed));
    return g;
}

bool verdict_concerns_service(struct written_change *c, const struct service_line *line)
{
    return goal_of_keys(c, line).kinds != 0;
}

/* Returns the service's goal: the revision it must reach. A version writes a key in each touched
 * group, and all services of the site watch this key. So even unchanged services must reach the
 * revision of the version. */
static struct goal goal_of(
    struct written_change *c, const struct verdict_host *host, const struct service_line *s)
{
    struct goal g = goal_of_keys(c, s);

    if (host->site_revision != 0 && s->from[0] != '\0') {
        _cleanup_free_ char *name = xasprintf("%s/%s", s->from, s->name);

        g = (struct goal){MAX(g.revision, (json_int_t)host->site_revision), KIND_SHARED,
            g.is_changed || tree_find(&c->redefined, bytes_str(name)) != NULL, true};
    }
    return g;
}

/* ---- sets of files ---- */

static bool is_in_keys(const struct tree *keys, const char *name)
{
    for (size_t i = 0; i < keys->n; i++) {
        for (struct bytes rest = keys->entries[i].key; rest.len > 0;) {
            if (bytes_is(bytes_cut(&rest, '/'), name)) {
                return true;
            }
        }
    }
    return false;
}

bool verdict_blames_left_out(
    const struct tree *keys, const struct service_line *before, const struct reason *reason)
{
    const struct texts earlier = before != NULL ? before->reason.left_out : (struct texts){0};

    for (size_t i = 0; i < reason->left_out.n; i++) {
        const char *name = reason->left_out.items[i];

        if (!texts_have(earlier, name) || is_in_keys(keys, name)) {
            return true;
        }
    }
    return reason->is_cut;
}

/* ---- services ---- */

static const struct service_line *line_before(
    const struct verdict_host *host, const struct service_line *s, bool *ret_is_known)
{
    const struct host_record *record = host->record_before(host->data, host->name);

    *ret_is_known = record != NULL;
    return host_record_service(record, s->name);
}

static bool has_arrived(const struct service_line *s, struct goal g)
{
    int taken = (s->has_live ? KIND_LIVE : 0) | (s->has_own ? KIND_OWN : 0);
    bool has_some_files = s->state == SERVICE_RENDER_ERROR || s->state == SERVICE_MISSING_KEY;

    /* An unhealthy service still gets its live keys, and they have not caused the outage. So
     * they have arrived once the files have them. */
    if (s->state == SERVICE_UNHEALTHY && g.kinds == KIND_LIVE && !g.is_of_site) {
        return s->rendered_revision >= g.revision || (s->has_live && s->revision >= g.revision);
    }
    /* In these states a service may have new files, and yet not run with all of them. */
    if (s->state == SERVICE_WAITING || s->state == SERVICE_DOWN || s->state == SERVICE_UNHEALTHY ||
        s->state == SERVICE_DENIED || s->state == SERVICE_NO_KEYS || s->state == SERVICE_PARTIAL ||
        (g.is_of_site && s->state != SERVICE_OK)) {
        return false;
    }
    if ((g.kinds & ~taken) == 0 && s->revision >= g.revision) {
        return true;
    }
    return !s->is_redefined && s->rendered_revision >= g.revision &&
        !(has_some_files && s->rendered_revision == s->revision);
}

/* Returns whether the change sets a value for this host alone. No canary on another host can
 * have tested it. */
static bool has_new_own_value(
    const struct written_change *c, const struct verdict_host *host, const struct service_line *s)
{
    for (size_t i = 0; i < c->changed.n; i++) {
        struct layered_key key = layered_key_parse(c->changed.entries[i].key);

        if (bytes_is(key.host, host->name) && covers(s->keys, key.setting)) {
            return true;
        }
    }
    return false;
}

/* A service may have been failing before the change. Returns whether this failure is new, by the
 * host's record from the time of the write. */
static bool has_begun_with_change(
    const struct written_change *c, const struct verdict_host *host, const struct service_line *s)
{
    bool is_known;
    const struct service_line *before = line_before(host, s, &is_known);

    if (s->state == SERVICE_PARTIAL) { /* a bad name must not fail each later change of the set */
        return verdict_blames_left_out(&c->changed, before, &s->reason) ||
            verdict_blames_left_out(&c->unchanged, before, &s->reason);
    }
    if (before == NULL) {
        return is_known;
    }
    if (before->state != SERVICE_OK) {
        return false;
    }
    /* The service has passed verify with the new files, and has died since, so the change is to
     * blame. */
    if (s->state == SERVICE_UNHEALTHY && s->file_changed_ms > before->file_changed_ms) {
        return true;
    }
    return s->state == SERVICE_WRITE_FAILED || has_new_own_value(c, host, s);
}

/* Returns the meaning of a service's failure for the change, once the service knows the goal.
 * has_tried says that it has tried the values of the goal. */
static enum arrival_state blame(const struct written_change *c, const struct verdict_host *host,
    const struct service_line *s, bool has_tried)
{
    switch (s->state) {
    case SERVICE_DOWN:
    case SERVICE_UNHEALTHY:
    case SERVICE_WRITE_FAILED:
    case SERVICE_PARTIAL:
        return !s->reason.is_host_defect && has_begun_with_change(c, host, s) ? ARRIVAL_REFUSED
                                                                              : ARRIVAL_BROKEN;
    case SERVICE_BROKEN:
    case SERVICE_EDITED:
    case SERVICE_PAUSED:
    case SERVICE_CONFIG_ERROR:
    case SERVICE_DENIED:
    case SERVICE_NO_KEYS:
        return ARRIVAL_BROKEN;
    case SERVICE_HELD:
        return ARRIVAL_HELD;
    case SERVICE_SHRUNK:
    case SERVICE_TOO_FEW:
    case SERVICE_CHECK_FAILED:
    case SERVICE_RELOAD_FAILED:
    case SERVICE_VERIFY_FAILED:
    case SERVICE_MISSING_KEY:
    case SERVICE_RENDER_ERROR:
    case SERVICE_UNKNOWN:
        return has_tried ? ARRIVAL_REFUSED : ARRIVAL_HELD;
    case SERVICE_OK:
    case SERVICE_WAITING:
    case SERVICE_QUEUED:
    case SERVICE_RELOADING:
        break;
    }
    return ARRIVAL_WAITING;
}

/* Returns whether the service differs only by edits that a change has deliberately left alone.
 * Such edits fail no command. */
static bool keeps_only_edits(const struct service_line *s, struct goal g)
{
    if (s->state != SERVICE_EDITED) {
        return false;
    }
    return s->reason.is_kept_edit || (g.is_of_site && g.is_changed);
}

static bool fails_with_files(const struct service_line *s, struct goal g)
{
    return s->state == SERVICE_UNHEALTHY && !s->is_redefined && s->rendered_revision >= g.revision;
}

static enum arrival_state judge(const struct written_change *c, const struct verdict_host *host,
    const struct service_line *s, struct goal g)
{
    bool has_tried;

    if (has_arrived(s, g)) {
        return ARRIVAL_ARRIVED;
    }
    if (c->is_rollback && s->state == SERVICE_UNHEALTHY) {
        return fails_with_files(s, g) ? ARRIVAL_ARRIVED : ARRIVAL_WAITING;
    }
    if (g.is_of_site && (s->state == SERVICE_CONFIG_ERROR || s->state == SERVICE_NO_KEYS)) {
        return ARRIVAL_REFUSED;
    }
    /* A version brings its own permissions, and the agent soon finds them, so wait. After a put,
     * nothing will change this state. */
    if (s->state == SERVICE_DENIED || s->state == SERVICE_NO_KEYS) {
        return g.is_of_site ? ARRIVAL_WAITING : ARRIVAL_BROKEN;
    }
    if (s->state == SERVICE_OK || service_state_has(s->state, TRAIT_PENDING) ||
        s->revision < g.revision) {
        return ARRIVAL_WAITING;
    }
    has_tried = s->tried_revision >= MAX(g.revision, 1);
    if ((has_tried || s->is_settled) && keeps_only_edits(s, g)) {
        return ARRIVAL_ARRIVED;
    }
    /* Wait for a settled state, since after a failure the agent still tries live and own keys
     * separately. A failed try with a shared key is final already. */
    return s->is_settled || (has_tried && (g.kinds & KIND_SHARED) != 0 && s->state != SERVICE_HELD)
        ? blame(c, host, s, has_tried)
        : ARRIVAL_WAITING;
}

struct service_verdict verdict_on_service(
    struct written_change *c, const struct verdict_host *host, const struct service_line *line)
{
    struct goal g = goal_of(c, host, line);

    if (g.kinds == 0) {
        return (struct service_verdict){CONCERN_NONE, ARRIVAL_ARRIVED};
    }
    if (g.is_changed || !g.is_of_site || c->needs_all_services) {
        return (struct service_verdict){
            g.is_changed ? CONCERN_CHANGED : CONCERN_UNCHANGED, judge(c, host, line, g)};
    }
    /* The failure of an unchanged service does not fail the version. But wait for it while it is ok
     * or denied, since it catches up at once, and `decree hosts` could otherwise fail right after
     * the apply. */
    return (struct service_verdict){CONCERN_BYSTANDER,
        line->state == SERVICE_OK || line->state == SERVICE_DENIED ? judge(c, host, line, g)
                                                                   : ARRIVAL_ARRIVED};
}

/* ---- hosts ---- */

void verdict_deinit(struct verdict *v)
{
    free(v->service);
    free(v->reason);
    *v = (struct verdict){0};
}

static struct verdict by_host(enum arrival_state state, char *reason_consume)
{
    return (struct verdict){.is_concerned = true, .state = state, .reason = reason_consume};
}

struct verdict verdict_by_service(enum arrival_state state, const struct service_line *line)
{
    _cleanup_free_ char *sentence = reason_sentence(&line->reason, NULL);
    bool is_earlier = state == ARRIVAL_WAITING && line->state != SERVICE_DENIED &&
        !service_state_has(line->state, TRAIT_PENDING);
    struct verdict v = {.is_concerned = true, .state = state, .service = xstrdup(line->name)};

    if (line->state != SERVICE_OK) {
        v.reason = xasprintf("%s%s%s%s",
            is_earlier                     ? "until now "
                : state == ARRIVAL_ARRIVED ? "unaffected by this change, but still "
                                           : "",
            line->state_name, sentence[0] != '\0' ? ": " : "", sentence);
    }
    return v;
}

struct bytes verdict_hiding_key(const struct written_change *c, const struct host_record *record)
{
    size_t n_keys = c->layers.n > 0 ? c->changed.n + c->unchanged.n : 0;
    struct bytes found = {0};

    if (n_keys == 0) {
        return found;
    }
    host_record_for_each (s, record) {
        for (size_t i = 0; i < n_keys && found.len == 0; i++) {
            struct bytes key = i < c->changed.n ? c->changed.entries[i].key
                                                : c->unchanged.entries[i - c->changed.n].key;

            found = follows(s, key) ? hider_of(c, s, key) : found;
        }
    }
    return found;
}

static struct verdict judge_site(const struct host_record *r, int64_t revision)
{
    if (r == NULL) {
        return by_host(ARRIVAL_SILENT, xstrdup("its agent has never reported"));
    }
    if (!r->head.takes_site) {
        return by_host(ARRIVAL_SILENT,
            xstrdup(
                "its agent takes no services from the store: it needs services-from-store = yes"));
    }
    if (r->head.site_revision < revision) {
        return by_host(ARRIVAL_WAITING, xstrdup("has not read the site yet"));
    }
    if (pin_refuses(r->head.pin)) {
        return by_host(ARRIVAL_BROKEN, xstrdup(pin_refusal_text(r->head.pin)));
    }
    host_record_for_each (s, r) {
        if (s->overrides[0] != '\0') {
            return by_host(ARRIVAL_SILENT,
                xasprintf("its local service %s overrides %s", s->name, s->overrides));
        }
    }
    return by_host(ARRIVAL_ARRIVED, NULL);
}

/* Returns a written key that the service has seen and ignores, because the site is signed; or
 * NULL. */
static const char *find_ignored(const struct written_change *c, const struct service_line *s)
{
    for (size_t i = 0; i < s->ignored.n; i++) {
        const struct bytes key = bytes_str(s->ignored.items[i]);
        const struct tree_entry *changed = tree_find(&c->changed, key);
        const struct tree_entry *e = changed != NULL ? changed : tree_find(&c->unchanged, key);

        if (e != NULL && s->revision >= e->revision) {
            return s->ignored.items[i];
        }
    }
    return NULL;
}

static bool has_lost_edit(
    const struct written_change *c, const struct service_line *line, struct service_verdict s)
{
    return s.concern == CONCERN_CHANGED && line->lost_edit_revision >= MAX(c->revision, 1);
}

struct verdict verdict_on_host(struct written_change *c, const struct verdict_host *host)
{
    const struct host_record *r = host->record;
    struct verdict v =
        host->site_revision != 0 ? judge_site(r, host->site_revision) : (struct verdict){0};
    /* Until the host has taken the site, its lines describe the previous definitions. */
    const struct host_record *current =
        v.state != ARRIVAL_WAITING && v.state != ARRIVAL_BROKEN ? r : NULL;

    host_record_for_each (line, current) {
        struct service_verdict s = verdict_on_service(c, host, line);
        const char *ignored = host->site_revision == 0 ? find_ignored(c, line) : NULL;
        bool is_excused =
            c->is_rollback && s.concern > CONCERN_BYSTANDER && line->state == SERVICE_UNHEALTHY;
        bool is_noted = s.concern == CONCERN_BYSTANDER && v.state == ARRIVAL_ARRIVED &&
            v.service == NULL && service_state_coarse(line->state) > HOST_BEHIND;

        v.is_concerned = v.is_concerned || s.concern != CONCERN_NONE;
        if (ignored != NULL) {
            verdict_deinit(&v);
            v = by_host(ARRIVAL_REFUSED, xasprintf(IGNORED_KEY_FORMAT, ignored));
            v.service = xstrdup(line->name);
        } else if (s.state > v.state || is_noted) {
            verdict_deinit(&v);
            v = verdict_by_service(s.state, line);
        } else if (is_excused && v.state == ARRIVAL_ARRIVED) {
            verdict_deinit(&v);
            v = verdict_by_service(ARRIVAL_BROKEN, line);
            v.state = ARRIVAL_ARRIVED;
        } else if (v.state == ARRIVAL_ARRIVED && has_lost_edit(c, line, s)) {
            verdict_deinit(&v);
            v = by_host(ARRIVAL_ARRIVED, xstrdup(line->lost_edit));
            v.service = xstrdup(line->name);
        }
    }
    if (v.is_concerned && r != NULL && !host->is_alive) {
        verdict_deinit(&v);
        v = by_host(ARRIVAL_SILENT, xstrdup("no agent runs there"));
    } else if (v.is_concerned && r != NULL && r->head.pause.is_set) {
        verdict_deinit(&v);
        v = by_host(ARRIVAL_PAUSED, operator_hold_sentence(&r->head.pause));
    }
    return v;
}
