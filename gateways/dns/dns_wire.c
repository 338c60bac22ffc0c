/* Messages are read and written record by record. ldns_wire2pkt would hide a second OPT, and
 * ldns_pkt2wire can neither stop at a size nor point at the target of an SRV record. */
#include "dns_wire.h"

#include <ctype.h>

enum {
    PLAIN_UDP_BYTES = 512,
    OPT_BYTES = 11,
    OPT_DNSSEC_OK = 0x8000,
    POINTER_MAX = 0x3fff,
    RECORDS_MAX = 4, /* behind a question: OPT, TSIG, and the SOA of an IXFR */
};

static_assert(offsetof(struct dns_question, name) == 8, "a key has no padding");

/* ---- queries ---- */

static void rr_freep(ldns_rr **rr)
{
    ldns_rr_free(*rr);
}

static bool read_question(struct bytes message, size_t *at, struct dns_query *query)
{
    _cleanup_(rr_freep) ldns_rr *rr = NULL;
    struct dns_question *q = &query->question;

    if (ldns_wire2rr(&rr, message.data, message.len, at, LDNS_SECTION_QUESTION) != LDNS_STATUS_OK ||
        ldns_rdf_size(ldns_rr_owner(rr)) > DNS_NAME_BYTES_MAX) {
        return false;
    }
    q->type = (uint16_t)ldns_rr_get_type(rr);
    q->class = (uint16_t)ldns_rr_get_class(rr);
    q->name.len = ldns_rdf_size(ldns_rr_owner(rr));
    memcpy(query->spelling, ldns_rdf_data(ldns_rr_owner(rr)), q->name.len);
    for (size_t i = 0; i < q->name.len; i++) { /* no length of a label looks like a capital */
        q->name.data[i] = (uint8_t)tolower(query->spelling[i]);
    }
    return true;
}

/* Each option has two bytes of code, two bytes of length, and its data. */
static bool has_whole_options(const ldns_rr *opt)
{
    const ldns_rdf *options = ldns_rr_rdf(opt, 0);
    size_t len = options != NULL ? ldns_rdf_size(options) : 0, at = 0;

    while (at + 4 <= len) {
        at += 4U + ldns_read_uint16(ldns_rdf_data(options) + at + 2);
    }
    return at == len;
}

static unsigned read_record(struct bytes message, size_t *at, struct dns_question *q)
{
    _cleanup_(rr_freep) ldns_rr *rr = NULL;

    if (ldns_wire2rr(&rr, message.data, message.len, at, LDNS_SECTION_ADDITIONAL) !=
        LDNS_STATUS_OK) {
        return LDNS_RCODE_FORMERR;
    }
    if (ldns_rr_get_type(rr) != LDNS_RR_TYPE_OPT) {
        return LDNS_RCODE_NOERROR;
    }
    if (q->has_edns) {
        return LDNS_RCODE_FORMERR;
    }
    q->has_edns = true;
    q->wants_dnssec = (ldns_rr_ttl(rr) & OPT_DNSSEC_OK) != 0;
    q->reply_bytes_max = (uint16_t)MAX(
        (int)q->reply_bytes_max, MIN((int)ldns_rr_get_class(rr), (int)DNS_UDP_BYTES_MAX));
    if (ldns_rdf_size(ldns_rr_owner(rr)) != 1 || !has_whole_options(rr)) {
        return LDNS_RCODE_FORMERR;
    }
    return (uint8_t)(ldns_rr_ttl(rr) >> 16) != 0 ? DNS_RCODE_BADVERS : 0;
}

bool dns_query_read(struct bytes message, bool is_tcp, struct dns_query *ret)
{
    const uint8_t *header = message.data;
    size_t at = LDNS_HEADER_SIZE;
    int n_records;

    if (message.len < LDNS_HEADER_SIZE || LDNS_QR_WIRE(header)) {
        return false;
    }
    *ret = (struct dns_query){
        .header = header, .question.reply_bytes_max = is_tcp ? DNS_TCP_BYTES_MAX : PLAIN_UDP_BYTES};
    n_records = LDNS_ANCOUNT(header) + LDNS_NSCOUNT(header) + LDNS_ARCOUNT(header);
    if (message.len > DNS_QUERY_BYTES_MAX || LDNS_QDCOUNT(header) != 1 ||
        !read_question(message, &at, ret) || n_records > RECORDS_MAX) {
        ret->rcode = LDNS_RCODE_FORMERR;
    }
    for (; ret->rcode == LDNS_RCODE_NOERROR && n_records > 0; n_records--) {
        ret->rcode = read_record(message, &at, &ret->question);
    }
    if (LDNS_OPCODE_WIRE(header) != LDNS_PACKET_QUERY) {
        ret->rcode = LDNS_RCODE_NOTIMPL;
    }
    return true;
}

/* ---- replies ---- */

struct writer {
    ldns_buffer *buffer;
    ldns_rbtree_t names; /* for compression: an ldns_rdf as the key, its position as the data */
    size_t room;
    struct dns_reply *reply;
};

static int compare_names(const void *a, const void *b)
{
    return bytes_cmp(bytes_make(ldns_rdf_data(a), ldns_rdf_size(a)),
        bytes_make(ldns_rdf_data(b), ldns_rdf_size(b)));
}

static void free_name(ldns_rbnode_t *node, _unused_ void *data)
{
    ldns_rdf_deep_free((ldns_rdf *)node->key);
    free(node);
}

static ldns_rdf rdf_of(struct bytes name)
{
    return (ldns_rdf){._size = name.len, ._type = LDNS_RDF_TYPE_DNAME, ._data = (void *)name.data};
}

static void write_bytes(struct writer *w, const void *data, size_t len)
{
    if (!ldns_buffer_reserve(w->buffer, len)) {
        decree_fatal("out of memory in ldns");
    }
    if (len > 0) {
        ldns_buffer_write(w->buffer, data, len);
    }
}

static void write_name(struct writer *w, struct bytes name)
{
    ldns_rdf rdf = rdf_of(name);

    if (ldns_dname2buffer_wire_compress(w->buffer, &rdf, &w->names) != LDNS_STATUS_OK) {
        decree_fatal("out of memory in ldns");
    }
}

/* RFC 2782 forbids to compress the target of an SRV record, but later names may point at it. */
static void write_full_name(struct writer *w, struct bytes name)
{
    size_t at = ldns_buffer_position(w->buffer);
    ldns_rdf rdf = rdf_of(name);

    if (at <= POINTER_MAX && ldns_rbtree_search(&w->names, &rdf) == NULL) {
        ldns_rbnode_t *node = xcalloc(1, sizeof(*node));

        node->key = ldns_rdf_clone(&rdf);
        node->data = (void *)at; // NOLINT(performance-no-int-to-ptr): as ldns does
        (void)ldns_rbtree_insert(&w->names, node);
    }
    write_bytes(w, name.data, name.len);
}

static void count(struct writer *w, size_t offset)
{
    ldns_buffer_write_u16_at(
        w->buffer, offset, (uint16_t)(ldns_buffer_read_u16_at(w->buffer, offset) + 1));
}

/* Returns false if the record does not fit. No further name may be compressed then. */
static bool write_record(
    struct writer *w, enum dns_section section, const struct dns_record *r, uint16_t class)
{
    const uint16_t fixed[] = {
        htons(r->type), htons(class), htons((uint16_t)(r->ttl >> 16)), htons((uint16_t)r->ttl), 0};
    size_t start = ldns_buffer_position(w->buffer), data_at, end;

    write_name(w, r->owner);
    write_bytes(w, fixed, sizeof(fixed));
    data_at = ldns_buffer_position(w->buffer);
    write_bytes(w, r->data.data, r->data.len);
    if (r->type == LDNS_RR_TYPE_SRV) {
        write_full_name(w, r->target);
    } else if (r->target.len > 0) {
        write_name(w, r->target);
    }
    end = ldns_buffer_position(w->buffer);
    if (end > w->room) {
        ldns_buffer_set_position(w->buffer, start);
        return false;
    }
    ldns_buffer_write_u16_at(w->buffer, data_at - 2, (uint16_t)(end - data_at));
    count(w, LDNS_ANCOUNT_OFF + 2 * (size_t)section);
    /* The owner of these records is a pointer: to the question, or into the last CNAME. */
    if (section == DNS_ANSWER && (r->type == LDNS_RR_TYPE_A || r->type == LDNS_RR_TYPE_AAAA) &&
        w->reply->n_addresses++ == 0) {
        w->reply->addresses_at = start;
        w->reply->address_bytes = end - start;
    }
    return true;
}

/* Returns false if the reply is truncated. Additional records may be missing without that. */
static bool write_sections(struct writer *w, const struct dns_answer *a)
{
    for (enum dns_section s = 0; s < DNS_SECTION_END; s++) {
        for (size_t i = 0; i < a->sections[s].n; i++) {
            if (!write_record(w, s, &a->sections[s].at[i], LDNS_RR_CLASS_IN)) {
                return s == DNS_ADDITIONAL;
            }
        }
    }
    return true;
}

static void write_message(
    struct writer *w, const struct dns_question *q, const struct dns_answer *a)
{
    const uint16_t fixed[] = {htons(q->type), htons(q->class)};
    const struct dns_record opt = {.owner = DNS_ROOT,
        .type = LDNS_RR_TYPE_OPT,
        .ttl = a->rcode >> 4 << 24 | (q->wants_dnssec ? OPT_DNSSEC_OK : 0U)};
    uint8_t header[LDNS_HEADER_SIZE] = {[3] = (uint8_t)(a->rcode & LDNS_RCODE_MASK)};

    LDNS_QR_SET(header);
    if (a->rcode == LDNS_RCODE_NOERROR || a->rcode == LDNS_RCODE_NXDOMAIN) {
        LDNS_AA_SET(header);
    }
    write_bytes(w, header, sizeof(header));
    if (q->name.len > 0) {
        write_name(w, dns_name_bytes(&q->name));
        write_bytes(w, fixed, sizeof(fixed));
        count(w, LDNS_QDCOUNT_OFF);
    }
    w->room = q->reply_bytes_max - (q->has_edns ? OPT_BYTES : 0U);
    if (LDNS_AA_WIRE(header) && !write_sections(w, a)) {
        LDNS_TC_SET(ldns_buffer_begin(w->buffer));
    }
    w->room = q->reply_bytes_max;
    if (q->has_edns) {
        (void)write_record(w, DNS_ADDITIONAL, &opt, DNS_QUERY_BYTES_MAX);
    }
}

struct dns_reply *dns_reply_new(const struct dns_question *q, const struct dns_answer *a)
{
    struct bytes key = dns_question_key(q);
    struct dns_reply head = {.rcode = a->rcode, .key_len = key.len}, *r;
    _cleanup_strbuf_ struct strbuf pool = {0};
    struct writer w = {.buffer = ldns_buffer_new(PLAIN_UDP_BYTES), .reply = &head};

    ldns_rbtree_init(&w.names, compare_names);
    write_message(&w, q, a);
    head.len = ldns_buffer_position(w.buffer);
    decree_assert(head.addresses_at + head.n_addresses * head.address_bytes <= head.len);
    for (size_t i = 0; head.n_addresses > 1 && i < a->sections[DNS_ANSWER].n; i++) {
        const struct dns_record *record = &a->sections[DNS_ANSWER].at[i];

        if (record->type == q->type) {
            strbuf_append_bytes(&pool, record->data);
            head.pool_item_bytes = record->data.len;
            head.n_pool++;
        }
    }
    r = xmalloc(sizeof(*r) + head.len + key.len + pool.len);
    *r = head;
    if (pool.len > 0) {
        memcpy(r->data + r->len + key.len, pool.data, pool.len);
    }
    memcpy(r->data, ldns_buffer_begin(w.buffer), r->len);
    memcpy(r->data + r->len, key.data, key.len);
    ldns_traverse_postorder(&w.names, free_name, NULL);
    ldns_buffer_free(w.buffer);
    return r;
}

void dns_reply_append(
    const struct dns_reply *r, const struct dns_query *query, uint32_t chance, struct strbuf *out)
{
    uint8_t *to = strbuf_reserve(out, r->len);

    strbuf_append(out, r->data, r->len);
    memcpy(to, query->header, sizeof(uint16_t)); /* the id */
    to[2] |= (uint8_t)(query->header[2] & (LDNS_OPCODE_MASK | LDNS_RD_MASK));
    to[3] |= (uint8_t)(query->header[3] & LDNS_CD_MASK);
    memcpy(to + LDNS_HEADER_SIZE, query->spelling, query->question.name.len);
    for (size_t i = 0; r->n_pool > 0 && i < r->n_addresses; i++) { /* an address ends its record */
        memcpy(to + r->addresses_at + (i + 1) * r->address_bytes - r->pool_item_bytes,
            r->data + r->len + r->key_len + (chance + i) % r->n_pool * r->pool_item_bytes,
            r->pool_item_bytes);
    }
}
