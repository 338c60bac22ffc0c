/* Each changed key is parsed once. A question sees only the parsed records. */
#include "skydns.h"

#include <errno.h>

#include "log.h"

enum { SAVED_TTL_MAX_S = 5 }; /* the saved keys may be old, and their leases are not known */

static void on_key(void *data, struct bytes key, const struct mirror_entry *entry, int64_t lease)
{
    struct skydns *s = data;
    struct bytes path = bytes_skip(key, mirror_region_start(s->feed.mirror, 0).len);
    struct skydns_record *r = skydns_records_get(&s->records, path);
    const uint32_t *old_lease = r != NULL ? r->lease_ttl : NULL;
    _cleanup_err_ struct err e = {0};

    if (entry == NULL) {
        skydns_records_delete(&s->records, path);
    } else {
        r = skydns_records_put(&s->records, path, mirror_value(entry), &e);
        r->lease_ttl = skydns_leases_ref(&s->leases, lease);
    }
    skydns_leases_unref(&s->leases, old_lease);
    if (e.text != NULL) {
        log_warn("ignores a record: %s key=%.*s", e.text, (int)key.len, key.data);
    }
}

static void answer(void *data, struct dns_answer *a)
{
    struct skydns *s = data;
    int64_t revision = dns_feed_revision(&s->feed);

    if (revision == 0) {
        a->rcode = LDNS_RCODE_SERVFAIL;
    } else {
        skydns_answer(&s->records, revision, s->feed.was_read ? UINT32_MAX : SAVED_TTL_MAX_S, a);
    }
}

int skydns_start(struct skydns *s, struct gateway *g, struct dns_server *server, struct err *reterr)
{
    const char *prefix = gateway_option(g->options, "prefix");

    if (gateway_option(g->options, "domains")[0] == '\0') {
        return 0;
    }
    if (prefix[0] != '/') {
        (void)err_set(reterr, -EINVAL, "the prefix must begin with a slash, as /skydns");
        return gateway_option_blame(g->options, "prefix", reterr);
    }
    if (dns_server_add_option(server, g->options, "domains", answer, s, reterr) < 0) {
        return -EINVAL;
    }
    s->feed = (struct dns_feed){.server = server, .on_key = on_key, .data = s};
    skydns_leases_init(&s->leases, g, server);
    dns_feed_start(&s->feed, g, prefix, "skydns");
    return 0;
}

void skydns_stop(struct skydns *s)
{
    if (s->feed.mirror != NULL) {
        dns_feed_stop(&s->feed);
        skydns_leases_deinit(&s->leases);
        skydns_records_deinit(&s->records);
    }
}
