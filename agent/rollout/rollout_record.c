/* A record is a JSON object. A version is an array of its three numbers. */
#include "rollout_record.h"

#include <string.h>

#include "v3.h"

static const char *const state_names[] = {
    "", "trying", "accepted", "held", "resumed", "aborted", "withdrawn"};
_Static_assert(ARRAY_SIZE(state_names) == ROLLOUT_STATE_END, "every state has a name");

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

static struct rollout_version version_parse(const json_t *array)
{
    return (struct rollout_version){.revision = json_integer_value(json_array_get(array, 0)),
        .newest = json_integer_value(json_array_get(array, 1)),
        .n_keys = json_integer_value(json_array_get(array, 2))};
}

struct rollout_record rollout_record_parse(struct bytes text, int64_t mod_revision)
{
    json_auto_t *json = text.len <= ROLLOUT_RECORD_BYTES_MAX
        ? json_loadb((const char *)text.data, text.len, 0, NULL)
        : NULL;
    struct rollout_record r = {.change = version_parse(json_object_get(json, "change")),
        .base = version_parse(json_object_get(json, "base")),
        .host = rollout_text_of(bytes_str(v3_text(json, "host"))),
        .reason = rollout_text_of(bytes_str(v3_text(json, "reason"))),
        .has_fallen = json_is_true(json_object_get(json, "fallen")),
        .n_passed = v3_int(json, "passed"),
        .mod_revision = mod_revision};

    for (unsigned i = 0; i < ROLLOUT_STATE_END; i++) {
        if (strcmp(v3_text(json, "state"), state_names[i]) == 0) {
            r.state = (enum rollout_state)i;
        }
    }
    return r.state != ROLLOUT_NONE && r.change.revision > 0 && r.change.revision <= mod_revision &&
            r.base.revision >= 0 && r.base.revision <= mod_revision && r.n_passed >= 0 &&
            r.n_passed < ROLLOUT_CANARIES_MAX
        ? r
        : (struct rollout_record){0};
}

static json_t *version_json(struct rollout_version v)
{
    return json_pack("[III]", (json_int_t)v.revision, (json_int_t)v.newest, (json_int_t)v.n_keys);
}

char *rollout_record_format(const struct rollout_record *r, const char *service)
{
    bool is_open = r->state == ROLLOUT_TRYING || r->state == ROLLOUT_HELD;
    struct rollout_text name = rollout_text_of(bytes_str(service));
    json_auto_t *json = json_pack("{s:I, s:s, s:s, s:o, s:o, s:s, s:s, s:b, s:I}", "keep",
        (json_int_t)(is_open ? r->base.revision : 0), "service", name.text, "state",
        state_names[r->state], "change", version_json(r->change), "base", version_json(r->base),
        "host", r->host.text, "reason", r->reason.text, "fallen", r->has_fallen, "passed",
        (json_int_t)r->n_passed);
    char *text = json_dumps(json, JSON_COMPACT);

    if (text == NULL) {
        decree_fatal("the record of a rollout cannot be written as JSON");
    }
    return text;
}
