/* Plain HTTP pages. Health pages read a key from the store, since only a read shows that this
 * member works. /metrics reads the records of all hosts. */
#include "pages.h"

#include <stdio.h>

#include "applies_page.h"
#include "audit.h"
#include "browser.h"
#include "clock.h"
#include "fleet_metrics.h"
#include "login.h"
#include "metrics.h"
#include "probes.h"
#include "release.h"
#include "site_metrics.h"
#include "status_page.h"
#include "stored_timeline.h"
#include "v2.h"
#include "version_keys.h"

static const char text_type[] = "text/plain; charset=utf-8";
static const char json_mime[] = "application/json";

struct pages {
    struct service service;
    struct metrics metrics;
    struct list large; /* exchange.intake.link: they wait for `next_large` */
    struct job next_large;
};

struct scrape {
    struct fleet_metrics fleet;
    struct txn_op site_ranges[STORED_TIMELINE_RANGES];
};

/* exchange.state */
struct page_request {
    struct store_call call;
    bool is_calling;       /* not PHASE_CALLING: checks and scrapes do not count as load */
    struct scrape *scrape; /* once it has begun; in the exchange's arena */
};

static struct pages *pages_of(const struct exchange *ex)
{
    return container_of(ex->service, struct pages, service);
}

static struct page_request *request_of(const struct exchange *ex)
{
    return ex->state;
}

static void page(struct exchange *ex, int status, const char *type, const char *body)
{
    exchange_page(ex, status, type, bytes_str(body));
}

static void submit(struct exchange *ex, const struct store_call *call)
{
    request_of(ex)->call = *call;
    request_of(ex)->call.data = ex;
    request_of(ex)->is_calling = true;
    deadline_drop(&ex->deadline);
    request_of(ex)->call.by.is_member = true; /* the rights on a page are its own (struct page) */
    store_submit(api_store(ex), &request_of(ex)->call);
}

/* ---- errors and simple pages ---- */

static void not_found(struct exchange *ex)
{
    if (!api_options(ex)->enable_v2 && v2_has_path(ex->path)) {
        page(ex, 404, text_type, "The v2 API is off. Start decreed with --enable-v2.\n");
        return;
    }
    page(ex, 404, text_type,
        method_json_path(ex->path).len != 0 ? "Not Found\n" : "404 page not found\n");
}

static void not_allowed(struct exchange *ex)
{
    if (method_by_json_path(method_json_path(ex->path)) == NULL) {
        ex->allow = "GET";
    }
    page(ex, 405, text_type, "Method Not Allowed\n");
}

static void refusal(struct exchange *ex)
{
    struct bytes origin = exchange_kept_header(ex, "origin");
    int status = browser_check(ex);

    log_info("refuses a web page from another site status=%d origin=%.*s host=%.*s peer=%s", status,
        (int)origin.len, (const char *)origin.data, (int)ex->host.len, (const char *)ex->host.data,
        ex->conn->peer);
    page(ex, status, text_type,
        status == 421
            ? "This store does not know that it has this host name. Use its address, or add "
              "the name to --host-whitelist.\n"
            : "A page of another site may not use this store.\n");
}

static void version(struct exchange *ex)
{
    const char *v = STORE_ETCD_VERSION;
    int minor = (int)(strrchr(v, '.') - v);
    char body[192];

    (void)snprintf(body, sizeof(body),
        "{\"etcdserver\":\"%s\",\"etcdcluster\":\"%.*s.0\",\"decree\":\"%s\"}", v, minor, v,
        release_version);
    page(ex, 200, json_mime, body);
}

/* A port for monitors has no JSON gateway, so the status page would not work there. */
static void status_page(struct exchange *ex)
{
    if (ex->conn->port.is_for_monitors) {
        not_found(ex);
    } else if (bytes_eq(ex->path, BYTES_LITERAL("/"))) {
        status_page_send(ex);
    } else if (bytes_eq(ex->path, BYTES_LITERAL("/session"))) {
        status_page_begin_session(ex);
    } else if (bytes_eq(ex->path, BYTES_LITERAL("/logout"))) {
        login_end_session(ex);
        page(ex, 200, json_mime, "{}");
    } else {
        status_page_overview(ex);
    }
}

static void on_applies(struct store_call *call, int status, const struct store_reply *reply)
{
    struct exchange *ex = call->data;

    request_of(ex)->is_calling = false;
    if (status != 0) {
        page(ex, 503, text_type, err_text(status));
        return;
    }
    applies_page_send(ex, &reply->txn);
}

static void applies(struct exchange *ex)
{
    struct txn_op *ranges = arena_calloc(&ex->arena, STORED_TIMELINE_RANGES, sizeof(*ranges));

    if (ex->conn->port.is_for_monitors) {
        not_found(ex);
    } else if (ranges == NULL) {
        page(ex, 431, text_type, "The request has too many headers.\n");
    } else if (!login_prepare(ex)) { /* the next slice of this work follows in make_large */
        list_add_tail(&pages_of(ex)->large, &ex->intake.link);
    } else if (!applies_page_is_permitted(ex)) {
        page(ex, 403, text_type, "This page needs the role " SITE_READ_ROLE ".\n");
    } else {
        submit(ex,
            &(struct store_call){.kind = STORE_TXN,
                .txn = stored_timeline_request(ranges, VERSIONS_KEPT),
                .cb = on_applies});
    }
}

/* ---- metrics ---- */

static void add_hosts(struct exchange *ex, const struct kv *kvs, size_t n)
{
    _cleanup_strbuf_ struct strbuf series = {0};

    fleet_metrics_add(&request_of(ex)->scrape->fleet, kvs, n, &series);
    segq_append(&ex->out, series.data, series.len);
}

static bool on_hosts(struct store_call *call, const struct store_part *part)
{
    add_hosts(call->data, part->kvs, part->n);
    return true;
}

/* Without an answer of the store, the figures of the hosts are left out. */
static void on_all_hosts(struct store_call *call, int status, const struct store_reply *reply)
{
    struct exchange *ex = call->data;
    _cleanup_strbuf_ struct strbuf text = {0};

    if (status == 0) {
        add_hosts(ex, reply->range.kvs, reply->range.n_kvs);
        fleet_metrics_write(&request_of(ex)->scrape->fleet, &text);
    }
    segq_append(&ex->out, text.data, text.len);
    request_of(ex)->is_calling = false;
    list_add_head(&pages_of(ex)->large, &ex->intake.link);
    job_defer(&ex->server->jobs, &pages_of(ex)->next_large);
}

static void end_scrape(struct exchange *ex)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    metrics_write(&pages_of(ex)->metrics, &text);
    exchange_page(ex, 200, "text/plain; version=0.0.4; charset=utf-8", strbuf_bytes(&text));
}

static void on_site(struct store_call *call, int status, const struct store_reply *reply)
{
    struct exchange *ex = call->data;
    _cleanup_strbuf_ struct strbuf text = {0};

    if (status == 0) {
        site_metrics_write(&reply->txn, &text);
    }
    segq_append(&ex->out, text.data, text.len);
    submit(ex,
        &(struct store_call){.kind = STORE_RANGE,
            .range = fleet_metrics_range(),
            .cb = on_all_hosts,
            .part = on_hosts});
}

static void metrics(struct exchange *ex)
{
    struct scrape *x = arena_calloc(&ex->arena, 1, sizeof(*x));

    if (x == NULL) {
        page(ex, 431, text_type, "The request has too many headers.\n");
        return;
    }
    x->fleet.now_ms = clock_wall_ms();
    request_of(ex)->scrape = x;
    submit(ex,
        &(struct store_call){.kind = STORE_TXN,
            .txn = stored_timeline_request(x->site_ranges, SITE_METRICS_RECORDS),
            .cb = on_site});
}

/* ---- health ---- */

static void answer_health(struct exchange *ex, const char *reason)
{
    char body[256];

    pages_of(ex)->metrics.healthy += reason == NULL;
    pages_of(ex)->metrics.unhealthy += reason != NULL;
    (void)snprintf(body, sizeof(body), "{\"health\":\"%s\",\"reason\":\"%s\"}",
        reason == NULL ? "true" : "false", reason == NULL ? "" : reason);
    page(ex, reason == NULL ? 200 : 503, json_mime, body);
}

static void on_health(struct store_call *call, int status, const struct store_reply *reply _unused_)
{
    struct exchange *ex = call->data;
    char reason[160];

    request_of(ex)->is_calling = false;
    (void)snprintf(reason, sizeof(reason), "RANGE ERROR:%s", err_text(status));
    answer_health(ex, status < 0 ? reason : NULL);
}

static void on_probe(struct store_call *call, int status, const struct store_reply *reply _unused_)
{
    struct exchange *ex = call->data;
    _cleanup_strbuf_ struct strbuf text = {0};
    int http_status = probes_answer(ex, call->range.serializable, status, &text);

    request_of(ex)->is_calling = false;
    page(ex, http_status, text_type, strbuf_cstr(&text));
}

/* The same key as in etcd; it need not exist. The store ends the call after its own timeout. */
static void read_store(struct exchange *ex, bool serializable, store_cb cb)
{
    submit(ex,
        &(struct store_call){.kind = STORE_RANGE,
            .range = {.key = BYTES_LITERAL("health"), .limit = 1, .serializable = serializable},
            .cb = cb});
}

/* Kubernetes asks for /health?exclude=NOSPACE&serializable=true, and kills a member without health.
 */
static void health(struct exchange *ex)
{
    bool serializable = probes_query_has(ex->query, "serializable", "true");

    if (store_alarm_is_active(api_store(ex), STORE_ALARM_NOSPACE) &&
        !probes_query_has(ex->query, "exclude", "NOSPACE")) {
        answer_health(ex, "ALARM NOSPACE");
    } else if (store_alarm_is_active(api_store(ex), STORE_ALARM_CORRUPT) &&
        !probes_query_has(ex->query, "exclude", "CORRUPT")) {
        answer_health(ex, "ALARM CORRUPT");
    } else if (!serializable && !store_has_leader(api_store(ex))) {
        answer_health(ex, "RAFT NO LEADER");
    } else if (!serializable && !store_urls_are_known(api_store(ex))) {
        answer_health(ex, "CLIENT URLS NOT PUBLISHED YET");
    } else {
        /* A learner answers only serializable reads, and is healthy if it does. */
        read_store(ex, serializable || store_is_learner(api_store(ex)), on_health);
    }
}

static void probe(struct exchange *ex)
{
    read_store(ex, !probes_need_majority(ex), on_probe);
}

/* ---- the service ---- */

static const struct page {
    const char *path;
    void (*make)(struct exchange *ex);
    enum store_right right; /* NONE: monitors have no login, and the page shows no values */
    bool any_verb;
    bool any_host; /* tells no secrets: monitors that look like browsers may use any name */
} pages[] = {
    /* Without names of fields, so the compiler complains if a page lacks its right. */
    {"/version", version, RIGHT_NONE, false, false},
    {"/health", health, RIGHT_NONE, false, true},
    {"/livez", probe, RIGHT_NONE, false, true},
    {"/readyz", probe, RIGHT_NONE, false, true},
    {"/metrics", metrics, RIGHT_NONE, true, false},
    {"/", status_page, RIGHT_NONE, false, true}, /* other sites may link to it */
    {"/overview", status_page, RIGHT_RULE, false, false},
    {"/applies", applies, RIGHT_USER, false, false},
    {"/session", status_page, RIGHT_USER, true, false},
    {"/logout", status_page, RIGHT_USER, true, false},
};

static const struct page *find_page(struct bytes path)
{
    for (size_t i = 0; i < ARRAY_SIZE(pages); i++) {
        if (bytes_is(path, pages[i].path) || (pages[i].make == probe && probes_have_path(path))) {
            return &pages[i];
        }
    }
    return NULL;
}

static void make(struct exchange *ex)
{
    const struct page *p = find_page(ex->path);

    if ((p == NULL || !p->any_host) && browser_check(ex) != 0) {
        refusal(ex);
    } else if (p != NULL && login_check(ex, p->right) < 0) {
        audit_refusal(ex, DECREE_EPERMISSION_DENIED, ex->path, (struct bytes){0});
        page(ex, 403, text_type, "This page needs a login with more permissions.\n");
    } else if (p != NULL && (p->any_verb || ex->verb == VERB_GET || ex->verb == VERB_HEAD)) {
        p->make(ex);
    } else if (p != NULL || method_by_json_path(method_json_path(ex->path)) != NULL) {
        not_allowed(ex);
    } else {
        not_found(ex);
    }
}

/* One in each iteration: the store would read the hosts for many scrapes in one piece. */
static bool make_large(struct job *job)
{
    struct pages *p = container_of(job, struct pages, next_large);
    struct exchange *ex;

    if (list_empty(&p->large)) {
        return false;
    }
    ex = list_entry(p->large.next, struct exchange, intake.link);
    list_del(&ex->intake.link);
    job_defer(&ex->server->jobs, job);
    if (!ex->done) { /* its deadline or a budget may have ended it */
        (request_of(ex)->scrape != NULL ? end_scrape : make)(ex);
    }
    return false;
}

static void start(struct exchange *ex)
{
    ex->conn->n_pages++;
}

static bool is_large(struct bytes path)
{
    return bytes_is(path, "/") || bytes_is(path, "/metrics") || bytes_is(path, "/applies");
}

/* The page is made when the request is complete. Its body is ignored. */
static void input(struct exchange *ex)
{
    exchange_take(ex, ex->in.len);
    if (!ex->in_done) {
        return;
    }
    if (ex->conn->n_pages > PAGES_CONN_MAX) {
        page(ex, 429, text_type, "Too many pages at once. Read the earlier pages first.\n");
    } else if (is_large(ex->path)) {
        list_add_tail(&pages_of(ex)->large, &ex->intake.link);
        job_defer(&ex->server->jobs, &pages_of(ex)->next_large);
    } else {
        make(ex);
    }
}

static void gone(struct exchange *ex)
{
    ex->conn->n_pages--;
    if (request_of(ex)->is_calling) {
        store_cancel(api_store(ex), &request_of(ex)->call);
    }
    if (request_of(ex)->scrape != NULL) {
        fleet_metrics_deinit(&request_of(ex)->scrape->fleet);
    }
}

struct pages *pages_new(struct api_env *env, const struct v3_counters *calls)
{
    struct pages *p = xcalloc(1, sizeof(*p));

    p->service = (struct service){
        .state_bytes = sizeof(struct page_request), .start = start, .input = input, .gone = gone};
    p->metrics = (struct metrics){.env = env, .calls = calls};
    list_init(&p->large);
    job_init(&p->next_large, make_large);
    return p;
}

struct pages *pages_free(struct pages *p)
{
    job_cancel(&p->next_large);
    free(p);
    return NULL;
}

struct service *pages_service(struct pages *p)
{
    return &p->service;
}
