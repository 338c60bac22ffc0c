/* A record is a JSON object. A version is an array of its three numbers.
 *
 * "state", "change", "base", "host" and "reason" sum the record up for the command line and the
 * page. A record with only these fields is valid too. */
#include "rollout_record.h"

const char *const rollout_state_names[ROLLOUT_STATES] = {
    "withdrawn", "trying", "accepted", "held", "resumed", "aborted"};

struct rollout_text rollout_text_of(struct bytes b)
{
    struct rollout_text ret = {""};

    for (size_t i = 0; i < b.len && i < sizeof(ret.text) - 1; i++) {
        ret.text[i] = (char)(b.data[i] >= ' ' && b.data[i] <= '~' ? b.data[i] : '?');
    }
    return ret;
}

bool rollout_version_same(struct rollout_version a, struct rollout_version b)
{
    return a.revision != 0 && b.revision != 0 &&
        (a.revision == b.revision || (a.newest == b.newest && a.n_keys == b.n_keys));
}

bool rollout_version_is_older(struct rollout_version a, struct rollout_version b)
{
    return a.revision < b.revision && !rollout_version_same(a, b);
}

struct rollout_text rollout_reason_make(enum service_state state, const char *sentence)
{
    _cleanup_free_ char *reason = xasprintf("%s: %s", service_state_name(state), sentence);

    return rollout_text_of(bytes_str(reason));
}

enum service_state rollout_reason_split(const char *reason, const char **ret_sentence)
{
    const char *colon = strstr(reason, ": ");
    _cleanup_free_ char *name = xstrndup(reason, colon != NULL ? (size_t)(colon - reason) : 0);

    *ret_sentence = colon != NULL ? colon + 2 : reason;
    return service_state_find(name);
}

bool rollout_proofs_have(const struct rollout_proofs *p, int64_t digest)
{
    for (size_t i = 0; i < p->n; i++) {
        if (p->list[i] == digest) {
            return true;
        }
    }
    return false;
}

void rollout_proofs_add(struct rollout_proofs *p, int64_t digest)
{
    if (rollout_proofs_have(p, digest)) {
        return;
    }
    if (p->n == ARRAY_SIZE(p->list)) {
        memmove(p->list, p->list + 1, --p->n * sizeof(*p->list));
    }
    p->list[p->n++] = digest;
}

/* Returns a refusal of the last version that holds back all keys. It is used when the record does
 * not say which keys were refused. */
static struct rollout_turn hold_all(const struct rollout_record *r)
{
    return (struct rollout_turn){r->host, {.version = r->last, .has_more = true}};
}

void rollout_record_obey(struct rollout_record *r, enum rollout_order order)
{
    struct rollout_turn turn = rollout_turn_exists(&r->trial) ? r->trial : r->hold;

    r->order = order;
    r->trial = r->hold = r->lost = (struct rollout_turn){0};
    if (order == ROLLOUT_ABORTED) {
        r->hold = rollout_turn_exists(&turn) ? turn : hold_all(r);
        r->accepted = r->base;
        r->stamps.n = r->keys.n = 0;
    } else if (order == ROLLOUT_RESUMED && rollout_turn_exists(&turn)) {
        rollout_proofs_add(&r->stamps, turn.change.stamp);
    }
}

/* ---- reading ---- */

static int64_t number_at(const json_t *array, size_t i)
{
    return json_integer_value(json_array_get(array, i));
}

static struct rollout_text text_parse(const json_t *json, const char *name)
{
    const json_t *text = json_object_get(json, name);

    return rollout_text_of(bytes_make(json_string_value(text), json_string_length(text)));
}

static struct rollout_version version_parse(const json_t *json, const char *name, int64_t now)
{
    const json_t *array = json_object_get(json, name);
    struct rollout_version v = {number_at(array, 0), number_at(array, 1), number_at(array, 2)};

    return v.revision > 0 && v.revision <= now ? v : (struct rollout_version){0};
}

static struct rollout_proofs proofs_parse(const json_t *array)
{
    struct rollout_proofs p = {0};

    for (size_t i = 0; i < json_array_size(array); i++) {
        rollout_proofs_add(&p, number_at(array, i));
    }
    return p;
}

static struct rollout_turn turn_parse(const json_t *json, int64_t now)
{
    const json_t *keys = json_object_get(json, "keys");
    struct rollout_turn t = {text_parse(json, "host"),
        {.version = version_parse(json, "change", now),
            .definition = json_integer_value(json_object_get(json, "definition")),
            .stamp = json_integer_value(json_object_get(json, "stamp")),
            .extras = json_integer_value(json_object_get(json, "extras")),
            .n_keys = MIN(json_array_size(keys) / 2, (size_t)ROLLOUT_KEYS_MAX),
            .has_more = field_flag(json, "more"),
            .has_new_templates = field_flag(json, "templates"),
            .names = text_parse(json, "names")}};

    for (size_t i = 0; i < t.change.n_keys; i++) {
        t.change.keys[i] =
            (struct rollout_key){number_at(keys, 2 * i), number_at(keys, 2 * i + 1), false};
    }
    return t;
}

struct rollout_entry rollout_entry_parse(struct bytes text, int64_t mod_revision)
{
    json_auto_t *json = text.len <= ROLLOUT_RECORD_BYTES_MAX
        ? json_loadb((const char *)text.data, text.len, 0, NULL)
        : NULL;
    int state = names_find(rollout_state_names, ROLLOUT_STATES, text_parse(json, "state").text);
    struct rollout_record r = {.last = version_parse(json, "change", mod_revision),
        .accepted = version_parse(json, "accepted", mod_revision),
        .stamps = proofs_parse(json_object_get(json, "stamps")),
        .keys = proofs_parse(json_object_get(json, "proven")),
        .base = version_parse(json, "base", mod_revision),
        .trial = turn_parse(json_object_get(json, "trial"), mod_revision),
        .lost = turn_parse(json_object_get(json, "lost"), mod_revision),
        .hold = turn_parse(json_object_get(json, "hold"), mod_revision),
        .cause = (enum rollout_cause)(
            (uint64_t)json_integer_value(json_object_get(json, "cause")) % ROLLOUT_CAUSE_END),
        .n_refusals = json_integer_value(json_object_get(json, "refusals")) & INT32_MAX,
        .reason = text_parse(json, "reason"),
        .host = text_parse(json, "host"),
        .mod_revision = mod_revision};

    if (r.last.revision == 0) {
        return (struct rollout_entry){0};
    }
    return (struct rollout_entry){r, text_parse(json, "service"), (enum rollout_state)MAX(state, 0),
        field_flag(json, "retry")};
}

struct rollout_record rollout_record_parse(struct bytes text, int64_t mod_revision)
{
    struct rollout_entry e = rollout_entry_parse(text, mod_revision);

    if (e.state == ROLLOUT_IS_RESUMED) {
        rollout_record_obey(&e.record, ROLLOUT_RESUMED);
    } else if (e.state == ROLLOUT_IS_ABORTED) {
        rollout_record_obey(&e.record, ROLLOUT_ABORTED);
    } else if (e.is_retried) {
        rollout_record_obey(&e.record, ROLLOUT_RETRIED);
    } else if (e.state == ROLLOUT_IS_HELD && !rollout_turn_exists(&e.record.hold)) {
        e.record.hold = hold_all(&e.record);
    }
    return e.record;
}

/* ---- writing ---- */

static json_t *version_json(struct rollout_version v)
{
    return json_pack("[III]", (json_int_t)v.revision, (json_int_t)v.newest, (json_int_t)v.n_keys);
}

static json_t *proofs_json(const struct rollout_proofs *p)
{
    json_t *array = json_array();

    for (size_t i = 0; i < p->n; i++) {
        (void)json_array_append_new(array, json_integer(p->list[i]));
    }
    return array;
}

static json_t *turn_json(const struct rollout_turn *t)
{
    const struct rollout_change *c = &t->change;
    json_t *keys;

    if (!rollout_turn_exists(t)) {
        return NULL;
    }
    keys = json_array();
    for (size_t i = 0; i < c->n_keys; i++) {
        (void)json_array_append_new(keys, json_integer(c->keys[i].id));
        (void)json_array_append_new(keys, json_integer(c->keys[i].mod_revision));
    }
    return json_pack("{s:s, s:o, s:I, s:I, s:o, s:b, s:b, s:s, s:o*}", "host", t->host.text,
        "change", version_json(c->version), "definition", (json_int_t)c->definition, "stamp",
        (json_int_t)c->stamp, "keys", keys, "more", c->has_more, "templates", c->has_new_templates,
        "names", c->names.text, "extras", c->extras != 0 ? json_integer(c->extras) : NULL);
}

/* The field "keep" must come first, since the store looks for it at the start of the value
 * (FLEET_KEEP). */
json_t *rollout_entry_json(const struct rollout_entry *e)
{
    const struct rollout_record *r = &e->record;
    bool is_open = e->state == ROLLOUT_IS_TRYING || e->state == ROLLOUT_IS_HELD ||
        e->state == ROLLOUT_IS_ABORTED;
    bool is_ordered = e->is_retried || e->state >= ROLLOUT_IS_RESUMED;

    return json_pack("{s:I, s:s, s:s, s:o*, s:o, s:o, s:s, s:s, s:o, s:o, s:o, s:o*, s:o*, "
                     "s:o*, s:i, s:I}",
        "keep", (json_int_t)(is_open ? r->base.revision : 0), "service", e->service.text, "state",
        rollout_state_names[e->state], "retry", is_ordered ? json_boolean(e->is_retried) : NULL,
        "change", version_json(r->last), "base", version_json(r->base), "host", r->host.text,
        "reason", r->reason.text, "accepted", version_json(r->accepted), "stamps",
        proofs_json(&r->stamps), "proven", proofs_json(&r->keys), "trial", turn_json(&r->trial),
        "lost", turn_json(&r->lost), "hold", turn_json(&r->hold), "cause", (int)r->cause,
        "refusals", (json_int_t)r->n_refusals);
}

void rollout_entry_order(struct rollout_entry *e, enum rollout_order order)
{
    e->is_retried = order == ROLLOUT_RETRIED;
    e->state = order == ROLLOUT_RESUMED ? ROLLOUT_IS_RESUMED
        : order == ROLLOUT_ABORTED      ? ROLLOUT_IS_ABORTED
                                        : ROLLOUT_IS_WITHDRAWN;
}

static enum rollout_state state_of(const struct rollout_record *r)
{
    if (rollout_turn_exists(&r->hold)) {
        return r->order == ROLLOUT_ABORTED ? ROLLOUT_IS_ABORTED : ROLLOUT_IS_HELD;
    }
    if (rollout_turn_exists(&r->trial)) {
        return ROLLOUT_IS_TRYING;
    }
    return rollout_version_same(r->last, r->accepted) ? ROLLOUT_IS_ACCEPTED : ROLLOUT_IS_WITHDRAWN;
}

char *rollout_record_format(const struct rollout_record *r, const char *service)
{
    struct rollout_entry e = {*r, rollout_text_of(bytes_str(service)), state_of(r), false};

    if (rollout_turn_exists(&r->hold)) {
        e.record.host = r->hold.host;
    } else {
        e.record.reason.text[0] = '\0';
    }
    return json_take_text(rollout_entry_json(&e));
}
