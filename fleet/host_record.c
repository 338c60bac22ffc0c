/* Reads the record of a host, from an agent of any release. A stolen host may write any bytes.
 *
 * Some agents write a coarser state into "state", and the exact state into "detail". The head of
 * their record then counts the services in the same two ways, in "states" and "details". */
#include "host_record.h"

static json_t *load_object(struct bytes line)
{
    json_auto_t *json = json_loadb((const char *)line.data, line.len, 0, NULL);

    return json_is_object(json) ? json_incref(json) : NULL;
}

/* Returns the counts in the object as a list, with room for n_more further tallies. */
static struct tally *read_tallies(struct arena *a, json_t *object, size_t n_more, size_t *ret_n)
{
    struct tally *items = arena_calloc(a, json_object_size(object) + n_more + 1, sizeof(*items));

    *ret_n = 0;
    for (void *it = json_object_iter(object); it != NULL; it = json_object_iter_next(object, it)) {
        const char *name = json_object_iter_key(it);

        items[(*ret_n)++] = (struct tally){
            (const char *)arena_copy(a, bytes_str(name)).data, field_count(object, name)};
    }
    return items;
}

/* Returns the coarser state under which an agent that writes "details" counts this state: a paused
 * service as edited, and an unhealthy service as down. */
static enum service_state stand_in_for(enum service_state state)
{
    if (state == SERVICE_PAUSED) {
        return SERVICE_EDITED;
    }
    return state == SERVICE_UNHEALTHY ? SERVICE_DOWN : state;
}

/* Returns the number of services in each state. A service in "details" is also counted under a
 * coarser state in "states", so it is subtracted there. */
static struct tallies read_states(struct arena *a, const json_t *head)
{
    const json_t *details = json_object_get(head, "details");
    size_t n, n_kept = 0;
    struct tally *items =
        read_tallies(a, json_object_get(head, "states"), json_object_size(details), &n);

    for (enum service_state s = 0; details != NULL && s < SERVICE_UNKNOWN; s++) {
        const char *shown = service_state_name(stand_in_for(s));
        struct tally *from = (struct tally *)tallies_find((struct tallies){items, n}, shown);
        int64_t moved =
            from != NULL ? MIN(from->n, field_count(details, service_state_name(s))) : 0;

        if (moved > 0) {
            from->n -= moved;
            items[n++] = (struct tally){service_state_name(s), moved};
        }
    }
    for (size_t i = 0; i < n; i++) {
        if (items[i].n > 0) {
            items[n_kept++] = items[i];
        }
    }
    return (struct tallies){items, n_kept};
}

static enum pin_result read_pin(struct arena *a, const json_t *head)
{
    const int i = names_find(pin_result_names, PIN_RESULTS, field_text(a, head, "pin"));

    return i >= 0 ? (enum pin_result)i : PIN_UNSIGNED;
}

static struct host_setup read_setup(struct arena *a, const json_t *json)
{
    return (struct host_setup){field_text(a, json, "service"), field_text(a, json, "log_path"),
        field_count(json, "since_ms"), field_count(json, "group")};
}

bool host_head_parse(struct arena *a, struct bytes line, struct host_head *ret)
{
    json_auto_t *json = load_object(line);

    *ret = (struct host_head){.name = field_text(a, json, "host"),
        .version = field_text(a, json, "version"),
        .address = field_text(a, json, "address"),
        .labels = field_text(a, json, "labels"),
        .user = field_text(a, json, "user"),
        .states = read_states(a, json),
        .updates = update_counts_read(json),
        .takes_site = field_flag(json, "takes_site"),
        .is_beside_member = field_flag(json, "beside_member"),
        .groups = field_texts(a, json, "groups"),
        .site_revision = field_count(json, "site_revision"),
        .held_serial = field_count(json, "held_serial"),
        .pin = read_pin(a, json),
        .has_unpinned_groups = field_flag(json, "unpinned_groups"),
        .pause = operator_hold_read(a, json_object_get(json, "pause")),
        .has_failed_version = field_flag(json, "failed_version"),
        .is_pausing = field_flag(json, "pausing"),
        .reboot = reboot_status_read(a, json_object_get(json, "reboot")),
        .last_boot = reboot_status_read(a, json_object_get(json, "last_boot")),
        .absence = host_absence_read(a, json),
        .drain_gap = drain_gap_read(a, json),
        .setup = read_setup(a, json_object_get(json, "setup")),
        .left_setups = field_texts(a, json, "left_setups"),
        .hazards = hazards_read(a, json)};
    return json != NULL;
}

bool service_line_parse(struct arena *a, struct bytes line, struct service_line *ret)
{
    json_auto_t *json = load_object(line);
    json_t *counts = json_object_get(json, "key_counts");
    const char *detail = field_text(a, json, "detail");

    *ret = (struct service_line){.name = field_text(a, json, "service"),
        .dest = field_text(a, json, "dest"),
        .has_journal = field_flag(json, "journal"),
        .has_run_setup = field_flag(json, "setup_done"),
        .more_dests = field_texts(a, json, "more_dests"),
        .n_unlisted_dests = field_count(json, "unlisted_dests"),
        .from = field_text(a, json, "from"),
        .overrides = field_text(a, json, "overrides"),
        .keys = field_texts(a, json, "keys"),
        .live = field_texts(a, json, "live"),
        .own = field_texts(a, json, "own"),
        .ignored = field_texts(a, json, "ignored"),
        .state_name =
            service_state_find(detail) != SERVICE_UNKNOWN ? detail : field_text(a, json, "state"),
        .reason = reason_read(a, json, "error"),
        .cohort = field_text(a, json, "group"),
        .waits_for = field_text(a, json, "waits_for"),
        .revision = field_count(json, "revision"),
        .rendered_revision = field_count(json, "rendered_revision"),
        .tried_revision = field_count(json, "tried_revision"),
        .is_settled = field_flag(json, "settled"),
        .is_redefined = field_flag(json, "redefined"),
        .is_stale = field_flag(json, "stale"),
        .has_live = field_flag(json, "live_taken"),
        .has_own = field_flag(json, "own_taken"),
        .since_ms = field_count(json, "since_ms"),
        .success_ms = field_count(json, "success_ms"),
        .file_changed_ms = field_count(json, "file_changed_ms"),
        .updates = update_counts_read(json),
        .lost_edit = field_text(a, json, "lost_edit"),
        .lost_edit_revision = field_count(json, "lost_edit_revision"),
        .why_reloaded = field_text(a, json, "why_reloaded"),
        .reloaded_ms = field_count(json, "reloaded_ms"),
        .apart_from = ""};
    ret->state = service_state_find(ret->state_name);
    if (counts != NULL) {
        ret->key_counts.items = read_tallies(a, counts, 0, &ret->key_counts.n);
    }
    return json != NULL;
}

struct host_record *host_record_parse(struct bytes text)
{
    struct host_record *r = xcalloc(1, sizeof(*r));

    if (!host_head_parse(&r->memory, bytes_cut(&text, '\n'), &r->head) || r->head.name[0] == '\0') {
        return host_record_free(r);
    }
    if (text.len > 0) {
        r->text = bytes_make(xmemdup(text.data, text.len), text.len);
    }
    return r;
}

struct host_record *host_record_free(struct host_record *r)
{
    if (r != NULL) {
        host_record_drop_lines(r);
        if (r->source != NULL) {
            r->source->unref(r->source);
        }
        arena_deinit(&r->memory);
        free((void *)r->text.data);
        free(r);
    }
    return NULL;
}

/* ---- the lines of services ---- */

struct parsed_lines {
    struct service_lines lines; /* owned */
    struct arena memory;
};

static struct parsed_lines *parse_lines(const struct host_record *r)
{
    struct parsed_lines *p = xcalloc(1, sizeof(*p));
    struct bytes text = r->text;
    struct service_line line;

    if (r->source != NULL) {
        p->lines = r->source->make(r, &p->memory);
    }
    while (text.len > 0) {
        if (service_line_parse(&p->memory, bytes_cut(&text, '\n'), &line) &&
            line.state_name[0] != '\0') {
            LIST_ADD(p->lines.items, p->lines.n) = line;
        }
    }
    return p;
}

struct service_lines host_record_lines(const struct host_record *r)
{
    if (r == NULL || (r->text.len == 0 && r->source == NULL)) {
        return (struct service_lines){0};
    }
    if (r->parsed == NULL) { /* the cast is safe, since a record with lines is always allocated */
        ((struct host_record *)r)->parsed = parse_lines(r);
    }
    return r->parsed->lines;
}

void host_record_drop_lines(struct host_record *r)
{
    if (r != NULL && r->parsed != NULL) {
        arena_deinit(&r->parsed->memory);
        free(r->parsed->lines.items);
        free(TAKE_PTR(r->parsed));
    }
}

/* ---- questions ---- */

const struct service_line *host_record_service(const struct host_record *r, const char *name)
{
    host_record_for_each (s, r) {
        if (strcmp(s->name, name) == 0) {
            return s;
        }
    }
    return NULL;
}

bool host_record_is_ok(const struct host_record *r)
{
    const uint64_t n_ok = r != NULL ? host_count_in(&r->head, SERVICE_OK) : 0;

    return n_ok > 0 && n_ok == host_count_services(&r->head);
}

const struct service_line *host_record_service_if_troubled(
    const struct host_record *r, const char *name)
{
    return host_record_is_ok(r) ? NULL : host_record_service(r, name);
}

const struct tally *tallies_find(struct tallies all, const char *name)
{
    for (size_t i = 0; i < all.n; i++) {
        if (strcmp(all.items[i].name, name) == 0) {
            return &all.items[i];
        }
    }
    return NULL;
}

uint64_t host_count_services(const struct host_head *head)
{
    uint64_t n = 0;

    for (size_t i = 0; i < head->states.n; i++) {
        n += (uint64_t)head->states.items[i].n;
    }
    return n;
}

uint64_t host_count_in(const struct host_head *head, enum service_state state)
{
    const struct tally *t = tallies_find(head->states, service_state_name(state));

    return t != NULL ? (uint64_t)t->n : 0;
}

bool service_line_has_newest_files(const struct service_line *s)
{
    if (s->is_behind || s->is_redefined || s->state == SERVICE_PAUSED) {
        return false;
    }
    return service_state_has(s->state, TRAIT_CURRENT | TRAIT_WORKS);
}

enum host_state service_line_coarse(const struct service_line *s)
{
    return s->is_behind ? HOST_BEHIND : service_state_coarse(s->state);
}

const struct service_line *host_record_worst(const struct host_record *r)
{
    const struct service_line *worst = NULL;

    host_record_for_each (s, r) {
        if (service_line_coarse(s) > (worst != NULL ? service_line_coarse(worst) : HOST_OK)) {
            worst = s;
        }
    }
    return worst;
}
