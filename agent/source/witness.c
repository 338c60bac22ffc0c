/* {"revision", "key", "mod_revision", "crc"}, with numbers and bytes as in v3.h. The last three are
 * missing if the service had no key. The value may be a secret, so only its checksum is kept. */
#include "witness.h"

#include "crc32c.h"
#include "scope.h"

static json_int_t crc_of(struct bytes value)
{
    return crc32c(0, value.data, value.len);
}

json_t *witness_new(const struct service *s, const struct mirror *m, int64_t revision)
{
    const struct mirror_entry *e = mirror_newest(m, s->parts.values.n, s->parts.values.scopes);

    if (e == NULL) {
        return json_pack("{s:o}", "revision", v3_from_int(revision));
    }
    return json_pack("{s:o, s:o, s:o, s:I}", "revision", v3_from_int(revision), "key",
        v3_from_bytes(mirror_key(e)), "mod_revision", v3_from_int(e->mod_revision), "crc",
        crc_of(mirror_value(e)));
}

bool witness_has_key(const json_t *witness, const struct service *s)
{
    _cleanup_free_ char *memory = NULL;
    struct bytes key = v3_bytes(witness, "key", &memory);

    for (size_t i = 0; i < s->parts.values.n; i++) {
        if (scope_covers(bytes_str(s->parts.values.scopes[i]), key)) {
            return true;
        }
    }
    return false;
}

static enum witness_verdict compare(const json_t *witness, struct bytes value, int64_t mod_revision)
{
    return mod_revision == v3_int(witness, "mod_revision") &&
            crc_of(value) == v3_int(witness, "crc")
        ? WITNESS_SAME
        : WITNESS_OTHER;
}

enum witness_verdict witness_judge_mirror(
    const json_t *witness, const struct service *s, const struct mirror *m, int64_t revision)
{
    _cleanup_free_ char *memory = NULL;
    const struct mirror_entry *e;

    if (revision < v3_int(witness, "revision")) {
        return WITNESS_OTHER;
    }
    if (!witness_has_key(witness, s)) {
        return WITNESS_SAME;
    }
    e = mirror_get_exact(m, v3_bytes(witness, "key", &memory));
    return e != NULL && e->mod_revision <= v3_int(witness, "revision")
        ? compare(witness, mirror_value(e), e->mod_revision)
        : WITNESS_UNKNOWN;
}

json_t *witness_question(const json_t *witness)
{
    return json_pack("{s:s, s:o}", "key", v3_text(witness, "key"), "revision",
        v3_from_int(v3_int(witness, "revision")));
}

enum witness_verdict witness_judge_answer(const json_t *witness, const json_t *answer)
{
    const json_t *kv = json_array_get(json_object_get(answer, "kvs"), 0);
    _cleanup_free_ char *memory = NULL;

    return compare(witness, v3_bytes(kv, "value", &memory), v3_int(kv, "mod_revision"));
}
