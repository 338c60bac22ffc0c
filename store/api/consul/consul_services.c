/* catalog/services: each name with the tags of all its instances. Prometheus and Traefik follow it,
 * and each change of a check wakes them. A view would decode every record for each of them, so the
 * member keeps its last reply:
 *
 *     scan nodes and instances --> the same keys and facts --> the kept reply
 *                              \-> else: read a view, write the reply, and keep it
 *
 * The scan decodes only the records that are newer than the kept reply. Only callers who may read
 * all services share it. */
#include <strings.h>

#include "consul_endpoints.h"
#include "consul_view.h"

enum { KEPT_BYTES_MAX = 256 * 1024 }; /* of the reply; it is copied in a single step */

/* The state of the request. */
struct listing {
    struct consul_view view;
    struct consul_listing made; /* for the next request */
    int64_t base;               /* the revision of the kept reply at the beginning of the scan */
    bool is_shared, has_changed;
    json_t *tags; /* owned; of the present service */
};

static struct range_request up_to_end(struct bytes start)
{
    return (struct range_request){.key = start, .range_end = BYTES_LITERAL(CATALOG_SERVICES_END)};
}

/* A digest of all that the reply takes from an instance. No text of a record has a line break. */
static uint64_t facts_of(const struct catalog_instance *x)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    strbuf_printf(&text, "%s\n%s\n%s\n%d%d", x->service, x->node, x->id, x->is_leased, x->has_left);
    for (size_t i = 0; i < x->n_tags; i++) {
        strbuf_append_char(&text, '\n');
        strbuf_append_str(&text, x->tags[i]);
    }
    return bytes_hash(strbuf_bytes(&text));
}

static int compare_facts(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

/* ---- a new reply ---- */

static void keep_output(struct consul_request *r, size_t from)
{
    struct listing *l = r->state;

    l->is_shared = l->is_shared && l->made.text.len + r->out.text.len - from <= KEPT_BYTES_MAX;
    if (l->is_shared) {
        strbuf_append_bytes(&l->made.text, bytes_skip(strbuf_bytes(&r->out.text), from));
    }
}

static void write_new_tags(struct consul_request *r, size_t i)
{
    struct listing *l = r->state;
    const struct catalog_instance *x = &l->view.catalog.instances[i];
    const size_t from = r->out.text.len;

    if (l->tags == NULL) {
        l->tags = json_object();
        consul_out_open(&r->out, x->service, '[');
    }
    for (size_t t = 0; t < x->n_tags; t++) {
        if (json_object_get(l->tags, x->tags[t]) == NULL) {
            json_object_set_new(l->tags, x->tags[t], json_null());
            consul_out_text(&r->out, NULL, x->tags[t]);
        }
    }
    if (i + 1 == l->view.catalog.n_instances || strcasecmp(x->service, x[1].service) != 0) {
        json_decref(TAKE_PTR(l->tags));
        consul_out_close(&r->out, ']');
    }
    keep_output(r, from);
    if (l->is_shared) {
        LIST_ADD(l->made.facts, l->made.n_facts) = facts_of(x);
    }
}

static void end_reply(struct consul_request *r)
{
    struct listing *l = r->state;
    struct consul_listing *kept = &r->consul->listing;

    if (l->is_shared && l->made.n_facts > 0 && r->revision >= kept->revision) {
        qsort(l->made.facts, l->made.n_facts, sizeof(uint64_t), compare_facts);
        l->made.revision = r->revision;
        l->made.number = kept->number + 1;
        consul_listing_deinit(kept);
        *kept = l->made;
        l->made = (struct consul_listing){0};
    }
    consul_out_close(&r->out, '}');
    consul_reply(r, 200);
}

static void write_reply(struct consul_request *r)
{
    const struct listing *l = r->state;

    consul_out_open(&r->out, NULL, '{');
    consul_loop(r, l->view.catalog.n_instances, write_new_tags, end_reply);
}

/* ---- the kept reply ---- */

static bool has_known_facts(const struct consul_listing *kept, const struct kv *kv)
{
    _cleanup_arena_ struct arena memory = {0};
    struct catalog_instance x;
    uint64_t facts;

    if (kept->n_facts == 0 || catalog_instance_decode(kv->key, kv->value, &memory, &x, NULL) < 0) {
        return false; /* also for a node */
    }
    facts = facts_of(&x);
    return bsearch(&facts, kept->facts, kept->n_facts, sizeof(facts), compare_facts) != NULL;
}

/* If no key is new and their number is the same, none has gone. */
static void compare_key(struct consul_request *r, const struct kv *kv)
{
    struct listing *l = r->state;

    l->made.n_keys++;
    l->has_changed = l->has_changed || kv->create_revision > l->base ||
        (kv->mod_revision > l->base && !has_known_facts(&r->consul->listing, kv));
}

static void on_compared(struct consul_request *r)
{
    const struct listing *l = r->state;
    struct consul_listing *kept = &r->consul->listing;

    if (l->has_changed || kept->n_facts == 0 || l->made.number != kept->number ||
        r->revision < l->base || l->made.n_keys != kept->n_keys ||
        l->made.members_hash != kept->members_hash) {
        consul_view_scan(r);
        return;
    }
    kept->revision = MAX(kept->revision, r->revision);
    r->reply.index = consul_view_index(r);
    consul_out_open(&r->out, NULL, '{');
    strbuf_append_bytes(&r->out.text, strbuf_bytes(&kept->text));
    consul_out_close(&r->out, '}');
    consul_reply(r, 200);
}

static void listing_deinit(void *state)
{
    struct listing *l = state;

    consul_listing_deinit(&l->made);
    json_decref(l->tags);
}

static void compare(struct consul_request *r)
{
    struct listing *l = r->state;

    l->made.number = r->consul->listing.number;
    l->made.members_hash = consul_members_hash(&l->view);
    l->base = r->consul->listing.revision;
    l->is_shared = !r->out.is_pretty &&
        consul_may_all(&r->caller, AUTH_READ, up_to_end(BYTES_LITERAL(CATALOG_SERVICES)));
    if (l->is_shared) {
        consul_scan(r, up_to_end(BYTES_LITERAL(CATALOG_NODES)), compare_key, on_compared);
    } else {
        consul_view_scan(r);
    }
}

void consul_catalog_services(struct consul_request *r)
{
    consul_view_read(r,
        &(struct consul_view){.before_scan = compare,
            .done = write_reply,
            .state_size = sizeof(struct listing),
            .state_deinit = listing_deinit});
}
