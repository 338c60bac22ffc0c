/* A single table of notes finds equal records, the smallest TTLs, and the counters of sources. The
 * parts of a note's key stand in a row, and a copied record points into this row. */
#include "dns_answer.h"

enum { ANY_TTL_S = 300, SOA_REFRESH_S = 7200, SOA_RETRY_S = 1800, SOA_EXPIRE_S = 86400 };

enum { NOTE_TTL = DNS_SECTION_END, NOTE_COUNTER }; /* a record's note has its section instead */

struct note {
    struct hmap_node node;
    uint64_t value;
    size_t len;
    uint8_t key[];
};

void dns_answer_deinit(struct dns_answer *a)
{
    for (size_t i = 0; i < DNS_SECTION_END; i++) {
        free(a->sections[i].at);
    }
    hmap_deinit(&a->notes);
    arena_deinit(&a->arena);
}

static struct bytes append(struct note *n, struct bytes part)
{
    uint8_t *to = n->key + n->len;

    if (part.len > 0) {
        memcpy(to, part.data, part.len);
    }
    n->len += part.len;
    return bytes_make(to, part.len);
}

/* Points r at copies of its bytes. */
static uint64_t *note_of(struct dns_answer *a, uint16_t kind, struct dns_record *r)
{
    const uint16_t head[] = {kind, r->type};
    struct note *n = arena_calloc(
        &a->arena, 1, sizeof(*n) + sizeof(head) + r->owner.len + r->data.len + r->target.len);
    uint64_t hash;

    (void)append(n, bytes_make(head, sizeof(head)));
    r->owner = append(n, r->owner);
    r->data = append(n, r->data);
    r->target = append(n, r->target);
    hash = bytes_hash(bytes_make(n->key, n->len));
    for (struct hmap_node *it = hmap_first(&a->notes, hash); it != NULL; it = hmap_next_same(it)) {
        struct note *old = container_of(it, struct note, node);

        if (bytes_eq(bytes_make(old->key, old->len), bytes_make(n->key, n->len))) {
            return &old->value;
        }
    }
    hmap_insert(&a->notes, &n->node, hash);
    return &n->value;
}

uint64_t *dns_answer_counter(struct dns_answer *a, struct bytes name, uint16_t number)
{
    return note_of(a, NOTE_COUNTER, &(struct dns_record){.owner = name, .type = number});
}

/* The note has the distance from UINT32_MAX, so that a new note means no limit. */
static uint32_t lower_ttl(struct dns_answer *a, const struct dns_record *r)
{
    uint64_t *note = note_of(a, NOTE_TTL, &(struct dns_record){.owner = r->owner, .type = r->type});

    *note = MAX(*note, (uint64_t)(UINT32_MAX - r->ttl));
    return UINT32_MAX - (uint32_t)*note;
}

void dns_answer_add(struct dns_answer *a, enum dns_section section, struct dns_record r)
{
    (void)lower_ttl(a, &r);
    if ((*note_of(a, (uint16_t)section, &r))++ == 0) {
        LIST_ADD(a->sections[section].at, a->sections[section].n) = r;
    }
}

struct dns_record dns_address_record(
    struct bytes owner, uint32_t ttl, const struct dns_address *address)
{
    return (struct dns_record){.owner = owner,
        .type = dns_address_type(address),
        .ttl = ttl,
        .data = bytes_make(address->data, address->len)};
}

struct bytes dns_answer_numbers(struct dns_answer *a, const uint16_t *numbers, size_t n)
{
    uint16_t *data = arena_calloc(&a->arena, n, sizeof(*data));

    for (size_t i = 0; i < n; i++) {
        data[i] = htons(numbers[i]);
    }
    return bytes_make(data, n * sizeof(*data));
}

static void add_soa(struct dns_answer *a, enum dns_section section, const struct dns_soa *soa)
{
    const uint32_t numbers[] = {htonl(soa->serial), htonl(SOA_REFRESH_S), htonl(SOA_RETRY_S),
        htonl(SOA_EXPIRE_S), htonl(soa->ttl)};
    const char *const names[] = {soa->server, "hostmaster"};
    _cleanup_strbuf_ struct strbuf data = {0};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        struct dns_name name;
        bool fits = dns_name_join(bytes_str(names[i]), a->domain, &name);

        strbuf_append_bytes(&data, fits ? dns_name_bytes(&name) : a->domain);
    }
    strbuf_append(&data, numbers, sizeof(numbers));
    dns_answer_add(a, section,
        (struct dns_record){a->domain, LDNS_RR_TYPE_SOA, soa->ttl, .data = strbuf_bytes(&data)});
}

void dns_answer_finish(struct dns_answer *a, const struct dns_soa *soa)
{
    if (a->type == LDNS_RR_TYPE_SOA && bytes_eq(a->name, a->domain)) {
        add_soa(a, DNS_ANSWER, soa);
    } else if (a->type == LDNS_RR_TYPE_ANY && a->rcode == LDNS_RCODE_NOERROR) {
        dns_answer_add(a, DNS_ANSWER,
            (struct dns_record){
                a->name, LDNS_RR_TYPE_HINFO, ANY_TTL_S, .data = BYTES_INIT("\7RFC8482\0")});
    } else if (a->sections[DNS_ANSWER].n == 0) {
        add_soa(a, DNS_AUTHORITY, soa);
    }
    for (struct dns_records *s = a->sections; s < a->sections + DNS_SECTION_END; s++) {
        for (size_t i = 0; i < s->n; i++) {
            s->at[i].ttl = lower_ttl(a, &s->at[i]);
        }
    }
}
