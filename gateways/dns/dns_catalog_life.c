/* Keeps the index of dns_catalog.h equal to the feed. The lists with silent instances go to the
 * file STATEDIR/last-good: the saved keys no longer have these instances. */
#include "dns_catalog.h"

#include <errno.h>

#include "clock.h"
#include "file.h"
#include "saver.h"

#define MEMORY_FILE "last-good"
enum { REVIEW_MS = 5000 };

static void on_key(
    void *data, struct bytes key, const struct mirror_entry *entry, _unused_ int64_t lease)
{
    struct dns_catalog *c = data;
    const struct bytes value = entry != NULL ? mirror_value(entry) : (struct bytes){0};

    dns_index_put(&c->index, key, entry != NULL ? &value : NULL);
    if (c->on_key != NULL) {
        c->on_key(c->data, key, entry);
    }
}

static void on_settled(void *data)
{
    struct dns_catalog *c = data;

    if (dns_index_settle(&c->index, clock_wall_ms())) {
        saver_hurry(c->saver);
        dns_server_forget(c->feed.server);
    }
}

static void on_review(uv_timer_t *timer)
{
    on_settled(container_of(timer, struct dns_catalog, timer));
}

static void encode(void *data, struct strbuf *out)
{
    dns_index_save(data, out);
}

static void follow(struct dns_catalog *c, struct gateway *g, struct dns_server *server)
{
    _cleanup_strbuf_ struct strbuf saved = {0};

    if (file_read_at(g->state_fd, MEMORY_FILE, SAVER_BYTES_MAX, &saved, NULL) >= 0) {
        dns_index_restore(&c->index, strbuf_bytes(&saved));
    }
    c->saver = saver_new(g->loop, g->state_fd, MEMORY_FILE, encode, &c->index);
    c->feed = (struct dns_feed){server, on_key, on_settled, .data = c};
    dns_feed_start(&c->feed, g, CATALOG_KEYS, "catalog");
    (void)uv_timer_init(g->loop, &c->timer);
    (void)uv_timer_start(&c->timer, on_review, REVIEW_MS, REVIEW_MS);
}

int dns_catalog_start(
    struct dns_catalog *c, struct gateway *g, struct dns_server *server, struct err *reterr)
{
    const struct gateway_options *o = g->options;
    _cleanup_str_list_ struct str_list domains =
        str_list_split(gateway_option(o, "catalog-domains"));
    const char *datacenter = gateway_option(o, "datacenter");
    int keeps_silent = gateway_option_boolean(o, "keep-silent", reterr);

    if (keeps_silent < 0) {
        return keeps_silent;
    }
    if (strchr(datacenter, '.') != NULL || !dns_name_parse(bytes_str(datacenter), &c->datacenter)) {
        (void)err_set(reterr, -EINVAL, "\"%s\" is not a single word, as dc1", datacenter);
        return gateway_option_blame(o, "datacenter", reterr);
    }
    if (dns_server_add_option(server, o, "catalog-domains", dns_catalog_answer, c, reterr) < 0) {
        return -EINVAL;
    }
    if (domains.n > 0) {
        (void)dns_name_parse(bytes_str(domains.items[0]), &c->first_domain);
        dns_server_add(server, DNS_ROOT, dns_catalog_answer_reverse, c);
        c->index.keeps_silent = keeps_silent == 1;
        follow(c, g, server);
    }
    return 0;
}

void dns_catalog_stop(struct dns_catalog *c)
{
    if (c->saver != NULL) {
        uv_close((uv_handle_t *)&c->timer, NULL);
        dns_feed_stop(&c->feed);
        c->saver = saver_free(c->saver);
        dns_index_deinit(&c->index);
    }
}

void dns_catalog_metrics(const struct dns_catalog *c, struct strbuf *out)
{
    gateway_metric(out, "decree_dns_silent_services",
        "Services for which DNS names instances that have all fallen silent.",
        c->index.n_remembered);
}
