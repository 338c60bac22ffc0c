/* A memory as a line of JSON, so that a reader may restart in the middle of an outage. Instances
 * and nodes appear as foreign records: their reader has judged them before. */
#include "catalog_memory.h"

#include <errno.h>
#include <jansson.h>

#include "catalog_rules.h"

enum { FORMAT = 1 };

static json_t *instance_json(struct catalog_instance x)
{
    _cleanup_strbuf_ struct strbuf record = {0}, host = {0};
    _cleanup_free_ char *key = catalog_instance_key(&x);
    struct catalog_node node = *x.host;

    x.is_foreign = node.is_foreign = true;
    (void)catalog_instance_encode(&x, &record, NULL);
    (void)catalog_node_encode(&node, &host, NULL);
    return json_pack("[sssi]", key, strbuf_cstr(&record), strbuf_cstr(&host), (int)x.health);
}

void catalog_memory_save(const struct catalog_memory *m, struct strbuf *out)
{
    json_t *known = json_array(), *kept = json_array();
    json_auto_t *all = NULL;
    _cleanup_free_ char *text = NULL;

    for (size_t i = 0; i < m->n_known_; i++) {
        const struct catalog_recollection *r = &m->known_[i];

        json_array_append_new(known,
            json_pack("[oiII]", instance_json(r->instance), (int)r->presence,
                (json_int_t)r->from_ms, (json_int_t)r->until_ms));
    }
    for (size_t i = 0; m->outcome == CATALOG_KEPT && i < m->n_list; i++) {
        json_array_append_new(kept, instance_json(m->list[i]));
    }
    all = json_pack("{si si so so sI sI sI sb}", "format", FORMAT, "outcome", (int)m->outcome,
        "known", known, "kept", kept, "now_ms", (json_int_t)m->now_ms_, "crowd_ms",
        (json_int_t)m->crowd_ms_, "fall_ms", (json_int_t)m->fall_ms_, "may_return", m->may_return_);
    text = json_dumps(all, JSON_COMPACT);
    strbuf_printf(out, "%s\n", text);
}

static bool read_instance(struct catalog_memory *m, json_t *saved, struct catalog_instance *ret)
{
    struct catalog_node *node = arena_calloc(&m->arena_, 1, sizeof(*node));
    const char *key, *record, *host;
    int health;

    *ret = (struct catalog_instance){.is_foreign = true, .host = node};
    *node = (struct catalog_node){.is_foreign = true, .is_alive = true};
    if (json_unpack(saved, "[sssi]", &key, &record, &host, &health) < 0 ||
        catalog_instance_read(bytes_str(key), bytes_str(record), &m->arena_, ret, NULL) < 0 ||
        catalog_node_read(BYTES_LITERAL(CATALOG_NODES), bytes_str(host), &m->arena_, node, NULL) <
            0) {
        return false;
    }
    node->name = ret->node;
    ret->health = health == CATALOG_WARNING ? CATALOG_WARNING : CATALOG_PASSING;
    return true;
}

static bool read_known(struct catalog_memory *m, json_t *saved)
{
    struct catalog_recollection r;
    json_int_t from_ms, until_ms;
    json_t *instance;
    int presence;

    if (json_unpack(saved, "[oiII]", &instance, &presence, &from_ms, &until_ms) < 0 ||
        presence < 0 || presence > CATALOG_IS_SILENT || !read_instance(m, instance, &r.instance)) {
        return false;
    }
    r.presence = (enum catalog_presence)presence;
    r.from_ms = (uint64_t)from_ms;
    r.until_ms = (uint64_t)until_ms;
    LIST_ADD(m->known_, m->n_known_) = r;
    m->n_healthy += r.presence == CATALOG_IS_HEALTHY;
    if (m->outcome != CATALOG_KEPT && (r.presence == CATALOG_IS_HEALTHY || m->may_return_)) {
        LIST_ADD(m->list, m->n_list) = r.instance;
    }
    return true;
}

int catalog_memory_restore(struct catalog_memory *m, struct bytes line)
{
    json_auto_t *all = json_loadb((const char *)line.data, line.len, 0, NULL);
    json_int_t now_ms = 0, crowd_ms = 0, fall_ms = 0;
    int format = 0, outcome = 0, may_return = 0;
    json_t *known = NULL, *kept = NULL;
    bool ok = json_unpack(all, "{si si so so sI sI sI sb}", "format", &format, "outcome", &outcome,
                  "known", &known, "kept", &kept, "now_ms", &now_ms, "crowd_ms", &crowd_ms,
                  "fall_ms", &fall_ms, "may_return", &may_return) == 0 &&
        format == FORMAT && outcome >= 0 && outcome <= CATALOG_TOO_FEW;

    *m = (struct catalog_memory){.outcome = (enum catalog_outcome)outcome,
        .now_ms_ = (uint64_t)now_ms,
        .crowd_ms_ = (uint64_t)crowd_ms,
        .fall_ms_ = (uint64_t)fall_ms,
        .may_return_ = may_return != 0};
    for (size_t i = 0; ok && i < json_array_size(known); i++) {
        ok = read_known(m, json_array_get(known, i));
    }
    for (size_t i = 0; ok && i < json_array_size(kept); i++) {
        ok = read_instance(m, json_array_get(kept, i), &LIST_ADD(m->list, m->n_list));
    }
    if (!ok) {
        catalog_memory_deinit(m);
    }
    return ok ? 0 : -EBADMSG;
}
