/* DNS queries and the records of both sources. The input is lines of "KEY VALUE", an empty line,
 * and a query. Each reply fits its limit, has the query's id, and can be read by ldns. A kept reply
 * has the length of the first. */
#include "fuzz.h"

#include "catalog_keys.h"
#include "dns_catalog.h"
#include "dns_wire.h"
#include "log.h"
#include "skydns_records.h"

static void answer(void *data, struct dns_answer *a)
{
    skydns_answer(data, 1, UINT32_MAX, a);
}

static void on_changed(_unused_ void *data, _unused_ size_t group, _unused_ struct bytes key) {}

static void ask(struct dns_server *server, struct bytes message, bool is_tcp)
{
    _cleanup_strbuf_ struct strbuf first = {0}, second = {0};
    struct dns_query query;
    ldns_pkt *reply = NULL;

    dns_server_reply(server, message, is_tcp, &first);
    dns_server_reply(server, message, is_tcp, &second);
    decree_assert(first.len == second.len);
    if (dns_query_read(message, is_tcp, &query)) {
        ldns_status status = ldns_wire2pkt(&reply, second.data, second.len);

        decree_assert(status == LDNS_STATUS_OK && first.len <= query.question.reply_bytes_max);
        decree_assert(ldns_pkt_id(reply) == LDNS_ID_WIRE(message.data));
        ldns_pkt_free(reply);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_(skydns_records_deinit) struct skydns_records records = {0};
    struct mirror *mirror = mirror_new(on_changed, NULL);
    struct dns_server *server = dns_server_new();
    struct dns_catalog catalog = {.feed = {.server = server, .mirror = mirror}};
    struct bytes rest = bytes_make(data, size), line;
    char scope[] = "_decree/catalog", *scopes[] = {scope};

    log_set_level(LOG_LEVEL_ERROR);
    (void)mirror_add_service(mirror, 1, scopes);
    mirror_build(mirror);
    while (rest.len > 0 && (line = bytes_cut(&rest, '\n')).len > 0) {
        struct bytes key = bytes_cut(&line, ' ');

        if (bytes_starts_with(key, BYTES_LITERAL(CATALOG_KEYS))) {
            mirror_push(mirror, 0, false, key, line, 1);
            dns_index_put(&catalog.index, key, &line);
        } else {
            (void)skydns_records_put(&records, key, line, NULL);
        }
    }
    (void)mirror_settle(mirror, 0);
    (void)dns_index_settle(&catalog.index, 1);
    (void)dns_name_parse(BYTES_LITERAL("dc1"), &catalog.datacenter);
    dns_server_add(server, BYTES_LITERAL("\1s\0"), answer, &records);
    dns_server_add(server, BYTES_LITERAL("\1k\0"), dns_catalog_answer, &catalog);
    dns_server_add(server, DNS_ROOT, dns_catalog_answer_reverse, &catalog);
    (void)dns_name_parse(BYTES_LITERAL("k"), &catalog.first_domain);
    ask(server, rest, false);
    ask(server, rest, true);
    dns_server_free(server);
    dns_index_deinit(&catalog.index);
    mirror_free(mirror);
    return 0;
}
