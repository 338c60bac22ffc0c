/* A record is a JSON object. A version is an array of its three numbers.
 *
 * "state", "change", "base", "host" and "reason" sum the record up for the command line and the
 * page. They are all that release 74807ed4 knows, so a record with nothing else is valid too. */
#include "rollout_record.h"

#include <string.h>

#include "v3.h"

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

/* A hold of the last version, whose keys are unknown. */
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
    return rollout_text_of(bytes_str(v3_text(json, name)));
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

    v3_for_each (digest, array) {
        rollout_proofs_add(&p, json_integer_value(digest));
    }
    return p;
}

static struct rollout_turn turn_parse(const json_t *json, int64_t now)
{
    const json_t *keys = json_object_get(json, "keys");
    struct rollout_turn t = {text_parse(json, "host"),
        {.version = version_parse(json, "change", now),
            .definition = v3_int(json, "definition"),
            .stamp = v3_int(json, "stamp"),
            .extras = v3_int(json, "extras"),
            .n_keys = MIN(json_array_size(keys) / 2, (size_t)ROLLOUT_KEYS_MAX),
            .has_more = v3_bool(json, "more"),
            .has_new_templates = v3_bool(json, "templates"),
            .names = text_parse(json, "names")}};

    for (size_t i = 0; i < t.change.n_keys; i++) {
        t.change.keys[i] =
            (struct rollout_key){number_at(keys, 2 * i), number_at(keys, 2 * i + 1), false};
    }
    return t;
}

struct rollout_record rollout_record_parse(struct bytes text, int64_t mod_revision)
{
    json_auto_t *json = text.len <= ROLLOUT_RECORD_BYTES_MAX
        ? json_loadb((const char *)text.data, text.len, 0, NULL)
        : NULL;
    const char *state = v3_text(json, "state");
    struct rollout_record r = {.last = version_parse(json, "change", mod_revision),
        .accepted = version_parse(json, "accepted", mod_revision),
        .stamps = proofs_parse(json_object_get(json, "stamps")),
        .keys = proofs_parse(json_object_get(json, "proven")),
        .base = version_parse(json, "base", mod_revision),
        .trial = turn_parse(json_object_get(json, "trial"), mod_revision),
        .lost = turn_parse(json_object_get(json, "lost"), mod_revision),
        .hold = turn_parse(json_object_get(json, "hold"), mod_revision),
        .cause = (enum rollout_cause)((uint64_t)v3_int(json, "cause") % ROLLOUT_CAUSE_END),
        .n_refusals = v3_int(json, "refusals") & INT32_MAX,
        .reason = text_parse(json, "reason"),
        .host = text_parse(json, "host"),
        .mod_revision = mod_revision};

    if (r.last.revision == 0) {
        return (struct rollout_record){0};
    }
    if (strcmp(state, "resumed") == 0) {
        rollout_record_obey(&r, ROLLOUT_RESUMED);
    } else if (strcmp(state, "aborted") == 0) {
        rollout_record_obey(&r, ROLLOUT_ABORTED);
    } else if (v3_bool(json, "retry")) {
        rollout_record_obey(&r, ROLLOUT_RETRIED);
    } else if (strcmp(state, "held") == 0 && !rollout_turn_exists(&r.hold)) {
        r.hold = hold_all(&r);
    }
    return r;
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

static const char *state_of(const struct rollout_record *r)
{
    if (rollout_turn_exists(&r->hold)) {
        return r->order == ROLLOUT_ABORTED ? "aborted" : "held";
    }
    if (rollout_turn_exists(&r->trial)) {
        return "trying";
    }
    return rollout_version_same(r->last, r->accepted) ? "accepted" : "withdrawn";
}

char *rollout_record_format(const struct rollout_record *r, const char *service)
{
    bool is_held = rollout_turn_exists(&r->hold);
    struct rollout_text name = rollout_text_of(bytes_str(service));
    json_auto_t *json = json_pack(
        "{s:I, s:s, s:s, s:o, s:o, s:s, s:s, s:b, s:i, s:o, s:o, s:o, s:o*, s:o*, s:o*, s:i, s:I}",
        "keep", (json_int_t)(rollout_record_is_open(r) ? r->base.revision : 0), "service",
        name.text, "state", state_of(r), "change", version_json(r->last), "base",
        version_json(r->base), "host", is_held ? r->hold.host.text : r->host.text, "reason",
        is_held ? r->reason.text : "", "fallen", is_held && r->cause == ROLLOUT_BY_DEATH, "passed",
        rollout_turn_exists(&r->lost), "accepted", version_json(r->accepted), "stamps",
        proofs_json(&r->stamps), "proven", proofs_json(&r->keys), "trial", turn_json(&r->trial),
        "lost", turn_json(&r->lost), "hold", turn_json(&r->hold), "cause", (int)r->cause,
        "refusals", (json_int_t)r->n_refusals);
    char *text = json_dumps(json, JSON_COMPACT);

    if (text == NULL) {
        decree_fatal("the record of a rollout cannot be written as JSON");
    }
    return text;
}
