/* All are JSON objects. A stolen host may write any bytes as its answer. */
#include "canary_record.h"

#include <inttypes.h>

#include "crc32c.h"
#include "plan_keys.h"
#include "site_keys.h"

const char *const canary_result_names[CANARY_RESULTS] = {
    "claimed", "passed", "refused", "unfit", "back"};

static json_t *load(struct bytes text)
{
    return json_loadb((const char *)text.data, text.len, 0, NULL);
}

/* ---- calls ---- */

void canary_calls_set(json_t *calls, const char *host, struct canary_call call)
{
    if (call.turn == 0) {
        (void)json_object_del(calls, host);
    } else {
        (void)json_object_set_new(calls, host,
            json_pack("{s:o, s:I}", "group", text_json(call.group), "turn", (json_int_t)call.turn));
    }
}

json_t *canary_question(json_t *calls, int64_t version)
{
    return json_pack(
        "{s:{}, s:O, s:I}", "scopes", "canaries", calls, "version", (json_int_t)version);
}

bool canary_question_is(const json_t *question)
{
    return json_object_get(question, "canaries") != NULL;
}

struct canary_call canary_call_of(struct arena *a, const json_t *question, const char *host)
{
    const json_t *call = json_object_get(json_object_get(question, "canaries"), host);

    return (struct canary_call){field_text(a, call, "group"), field_count(call, "turn")};
}

char *canary_order_key(struct canary_call call, int64_t lease)
{
    return xasprintf(SITE_GROUPS "%s" SITE_PROPOSED SITE_PROPOSED_CANARY "%" PRId64 "/%" PRId64,
        call.group, lease, call.turn);
}

/* ---- orders ---- */

struct canary_order canary_order_parse(struct arena *a, struct bytes text)
{
    json_auto_t *json = load(text);

    return (struct canary_order){.plan = field_count(json, "plan"),
        .host = field_text(a, json, "host"),
        .services = field_texts(a, json, "services"),
        .has_site = field_flag(json, "site"),
        .insists = field_flag(json, "insists"),
        .is_revert = field_flag(json, "revert"),
        .repairs = field_flag(json, "repair"),
        .marks = field_text(a, json, "secrets"),
        .seal_key = field_bytes(a, json, "seal_key")};
}

char *canary_order_format(const struct canary_order *o)
{
    return json_take_text(json_pack("{s:I, s:o, s:o, s:b, s:b, s:b, s:b, s:o, s:o}", "plan",
        (json_int_t)o->plan, "host", text_json(o->host), "services", texts_json(o->services),
        "site", o->has_site, "insists", o->insists, "revert", o->is_revert, "repair", o->repairs,
        "secrets", text_json(o->marks), "seal_key", bytes_json(o->seal_key)));
}

/* ---- answers ---- */

struct canary_answer canary_answer_parse(struct arena *a, struct bytes text)
{
    json_auto_t *json = load(text);
    int result = names_find(canary_result_names, CANARY_RESULTS, field_text(a, json, "result"));

    return (struct canary_answer){.plan = field_count(json, "plan"),
        .turn = field_count(json, "turn"),
        .result = result >= 0 ? (enum canary_result)result : CANARY_REFUSED,
        .service = field_text(a, json, "service"),
        .state = service_state_find(field_text(a, json, "state")),
        .reason = reason_read(a, json, "note"),
        .output = field_bytes(a, json, "output")};
}

char *canary_answer_format(const struct canary_answer *answer)
{
    json_t *json = json_pack("{s:I, s:I, s:s, s:o, s:s, s:o}", "plan", (json_int_t)answer->plan,
        "turn", (json_int_t)answer->turn, "result", canary_result_names[answer->result], "service",
        text_json(answer->service), "state", service_state_name(answer->state), "output",
        bytes_json(answer->output));

    reason_write(&answer->reason, json, "note");
    return json_take_text(json);
}

/* ---- proofs ---- */

/* All hosts of a group read the proof, but may not read all keys. */
int64_t version_proof_id(struct bytes key)
{
    return crc32c(0, key.data, key.len);
}

struct version_proof version_proof_parse(struct arena *a, struct bytes text, int64_t mod_revision)
{
    json_auto_t *json = load(text);
    const json_t *ids = json_object_get(json, "deleted");
    int64_t *deleted = arena_calloc(a, json_array_size(ids) + 1, sizeof(*deleted));

    for (size_t i = 0; i < json_array_size(ids); i++) {
        deleted[i] = json_integer_value(json_array_get(ids, i));
    }
    return (struct version_proof){.revision = mod_revision,
        .plan = field_count(json, "plan"),
        .is_revert = field_flag(json, "revert"),
        .repairs = field_flag(json, "repair"),
        .services = field_texts(a, json, "services"),
        .except = field_texts(a, json, "except"),
        .deleted = deleted,
        .n_deleted = json_array_size(ids)};
}

char *version_proof_format(const struct version_proof *p)
{
    json_t *ids = json_array();

    for (size_t i = 0; i < p->n_deleted; i++) {
        (void)json_array_append_new(ids, json_integer(p->deleted[i]));
    }
    return json_take_text(json_pack("{s:I, s:b, s:b, s:o, s:o, s:o}", "plan", (json_int_t)p->plan,
        "revert", p->is_revert, "repair", p->repairs, "services", texts_json(p->services), "except",
        texts_json(p->except), "deleted", ids));
}

bool version_proof_names(const struct version_proof *p, const char *service, const char *host)
{
    return texts_have(p->services, service) && !texts_have(p->except, host);
}

bool version_proof_covers(const struct version_proof *p, struct bytes key, int64_t mod_revision)
{
    const int64_t id = mod_revision == 0 ? version_proof_id(key) : 0;

    for (size_t i = 0; i < p->n_deleted && mod_revision == 0; i++) {
        if (p->deleted[i] == id) {
            return true;
        }
    }
    return mod_revision != 0 && (mod_revision <= p->plan || mod_revision == p->revision);
}
