/* A proof is a JSON object. All hosts of a group read it, but may not read all keys, so it names
 * the deleted keys by their checksums. */
#include "version_proof.h"

#include <inttypes.h>

#include "crc32c.h"

int64_t version_proof_id(struct bytes key)
{
    return crc32c(0, key.data, key.len);
}

static struct unchanged_service *read_unchanged(struct arena *a, json_t *services)
{
    struct unchanged_service *all = arena_calloc(a, json_object_size(services) + 1, sizeof(*all));
    const json_t *unused;
    const char *name;
    size_t n = 0;

    json_object_foreach(services, name, unused)
    {
        all[n++] = (struct unchanged_service){text_keep(a, name), field_count(services, name)};
    }
    return all;
}

static json_t *unchanged_json(const struct version_proof *p)
{
    json_t *services = json_object();

    for (size_t i = 0; i < p->n_unchanged; i++) {
        field_set_count(services, p->unchanged[i].name, p->unchanged[i].changed_at);
    }
    return services;
}

struct version_proof version_proof_parse(struct arena *a, struct bytes text, int64_t mod_revision)
{
    json_auto_t *json = json_of_text(text);
    const json_t *ids = json_object_get(json, "deleted");
    json_t *unchanged = json_object_get(json, "changed_at");
    const bool is_forced = field_flag(json, "forced");
    int64_t *deleted = arena_calloc(a, json_array_size(ids) + 1, sizeof(*deleted));

    for (size_t i = 0; i < json_array_size(ids); i++) {
        deleted[i] = json_integer_value(json_array_get(ids, i));
    }
    return (struct version_proof){.revision = mod_revision,
        .plan = is_forced ? mod_revision - 1 : field_count(json, "plan"),
        .is_forced = is_forced,
        .versions = field_texts(a, json, "versions"),
        .is_revert = field_flag(json, "revert"),
        .reverts_to = field_count(json, "reverts_to"),
        .reverts_until = field_count(json, "reverts_until"),
        .repairs = field_flag(json, "repair"),
        .protects_secrets = field_flag(json, "protects_secrets"),
        .services = field_texts(a, json, "services"),
        .except = field_texts(a, json, "except"),
        /* A record without "hosts" does not tell absent hosts from unfit hosts, so all hosts of
         * "except" count as unfit. */
        .unfit = field_texts(a, json, field_count(json, "hosts") != 0 ? "unfit" : "except"),
        .settled = field_texts(a, json, "settled"),
        .n_hosts = field_count(json, "hosts"),
        .failed = field_texts(a, json, "failed"),
        .deleted = deleted,
        .n_deleted = json_array_size(ids),
        .unchanged = read_unchanged(a, unchanged),
        .n_unchanged = json_object_size(unchanged)};
}

char *version_proof_format(const struct version_proof *p)
{
    json_t *ids = json_array();
    json_t *json = json_pack("{s:I, s:b, s:b, s:o, s:o, s:o}", "plan", (json_int_t)p->plan,
        "revert", p->is_revert, "repair", p->repairs, "services", texts_json(p->services), "except",
        texts_json(p->except), "deleted", ids);

    for (size_t i = 0; i < p->n_deleted; i++) {
        (void)json_array_append_new(ids, json_integer(p->deleted[i]));
    }
    field_set_flag(json, "forced", p->is_forced);
    field_set_flag(json, "protects_secrets", true);
    field_set_texts(json, "versions", p->versions);
    field_set_texts(json, "unfit", p->unfit);
    field_set_texts(json, "settled", p->settled);
    field_set_count(json, "hosts", p->n_hosts);
    field_set_texts(json, "failed", p->failed);
    field_set_count(json, "reverts_to", p->reverts_to);
    field_set_count(json, "reverts_until", p->reverts_until);
    if (p->n_unchanged > 0) {
        (void)json_object_set_new(json, "changed_at", unchanged_json(p));
    }
    return json_take_text(json);
}

bool version_proof_names(const struct version_proof *p, const char *service, const char *host)
{
    return texts_have(p->services, service) && !texts_have(p->except, host);
}

bool version_proof_vouches(const struct version_proof *p, const char *service, const char *host)
{
    if (p->is_newcomer || texts_have(p->unfit, host)) {
        return false;
    }
    return p->is_forced || texts_have(p->services, service) || texts_have(p->settled, service);
}

int64_t version_proof_changed_at(const struct version_proof *p, const char *service)
{
    for (size_t i = 0; i < p->n_unchanged; i++) {
        if (strcmp(p->unchanged[i].name, service) == 0) {
            return MIN(p->unchanged[i].changed_at, p->revision);
        }
    }
    return p->revision;
}

bool version_proof_covers(const struct version_proof *p, struct bytes key, int64_t mod_revision)
{
    int64_t id;

    /* A forced rollback has had no canary, so it covers only the keys that a version has
     * written. A put that its canary has refused must not reach all hosts along with it. */
    if (mod_revision != 0 && p->is_forced) {
        _cleanup_free_ char *revision = xasprintf("%" PRId64, mod_revision);

        return mod_revision == p->revision || texts_have(p->versions, revision);
    }
    if (mod_revision != 0) {
        return mod_revision <= p->plan || mod_revision == p->revision;
    }
    id = version_proof_id(key);
    for (size_t i = 0; i < p->n_deleted; i++) {
        if (p->deleted[i] == id) {
            return true;
        }
    }
    return false;
}
