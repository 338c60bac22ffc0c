#include "endpoints.h"

#include <string.h>

#include "address.h"
#include "log.h"
#include "splitmix.h"

struct endpoint *endpoint_unref(struct endpoint *e)
{
    decree_assert(e->refs > 0);
    if (--e->refs == 0) {
        free(e->text);
        free(e->url);
        free(e->unix_socket);
        free(e);
    }
    return NULL;
}

/* ---- the list ---- */

static int add(struct endpoints *e, const char *text, struct err *reterr)
{
    _cleanup_address_ struct address a = {0};
    struct endpoint *endpoint;
    struct in6_addr ip;

    if (e->n == V3_ENDPOINTS_MAX) {
        return err_set(
            reterr, DECREE_EINVALID_CONFIG, "more than %d endpoints are given", V3_ENDPOINTS_MAX);
    }
    if (address_parse(text, ADDRESS_ENDPOINT, &a, reterr) < 0) {
        return DECREE_EINVALID_CONFIG;
    }
    endpoint = xcalloc(1, sizeof(*endpoint));
    *endpoint = (struct endpoint){.refs = 1,
        .text = xstrdup(text),
        .url = address_url(&a),
        .is_name = a.host != NULL && uv_inet_pton(AF_INET, a.host, &ip) != 0 &&
            uv_inet_pton(AF_INET6, a.host, &ip) != 0,
        .is_loopback = address_is_loopback(&a),
        .is_tls = a.is_tls,
        .unix_socket = TAKE_PTR(a.path)};
    e->list[e->n++] = endpoint;
    return 0;
}

int endpoints_add(struct endpoints *e, const char *text, struct err *reterr)
{
    _cleanup_free_ char *copy = xstrdup(text);
    char *rest = copy;
    const char *item;
    int rc = 0;

    while (rc == 0 && (item = strsep(&rest, ", ")) != NULL) {
        rc = *item != '\0' ? add(e, item, reterr) : 0;
    }
    return rc;
}

void endpoints_deinit(struct endpoints *e)
{
    for (size_t i = 0; i < e->n; i++) {
        endpoint_unref(e->list[i]);
    }
    e->n = 0;
}

struct endpoint *endpoints_next(const struct endpoints *e, const struct endpoint *after)
{
    for (size_t i = 0; i < e->n; i++) {
        if (e->list[i] == after) {
            return e->list[(i + 1) % e->n];
        }
    }
    return e->list[e->current];
}

void endpoints_leave(struct endpoints *e, const struct endpoint *endpoint)
{
    if (e->list[e->current] == endpoint && e->n > 1) {
        e->current = (e->current + 1) % e->n;
        log_debug(
            "store endpoint changes from=%s to=%s", endpoint->text, e->list[e->current]->text);
    }
}

static void remove_last(struct endpoints *e)
{
    endpoint_unref(e->list[--e->n]);
}

/* ---- the members ---- */

static bool is_same(const struct endpoint *a, const struct endpoint *b)
{
    return strcmp(a->url, b->url) == 0 && (a->unix_socket != NULL) == (b->unix_socket != NULL) &&
        (a->unix_socket == NULL || strcmp(a->unix_socket, b->unix_socket) == 0);
}

/* Returns e->n if the endpoint is not there. */
static size_t find(const struct endpoints *e, const struct endpoint *endpoint)
{
    size_t i = 0;

    while (i < e->n && !is_same(e->list[i], endpoint)) {
        i++;
    }
    return i;
}

static void shuffle(struct endpoint **list, size_t n, uint64_t chance)
{
    for (; n > 1; n--) {
        size_t other = (size_t)(splitmix_mix(chance + n) % n);
        struct endpoint *last = list[n - 1];

        list[n - 1] = list[other];
        list[other] = last;
    }
}

void endpoints_prefer(struct endpoints *e, const struct endpoints *relays, uint32_t chance)
{
    struct endpoints all = {.relays = relays, .chance = chance};

    for (; all.n < relays->n; all.n++) {
        all.list[all.n] = endpoint_ref(relays->list[all.n]);
        all.list[all.n]->is_relay = true;
    }
    for (size_t i = 0; i < e->n && all.n < V3_ENDPOINTS_MAX; i++) {
        if (find(&all, e->list[i]) == all.n) {
            all.list[all.n++] = endpoint_ref(e->list[i]);
        }
    }
    shuffle(all.list, relays->n, chance);
    shuffle(all.list + relays->n, all.n - relays->n, ~chance);
    endpoints_deinit(e);
    *e = all;
}

/* A member that was not told its address announces the loopback address, which leads every other
 * host to itself. And nobody may lead a client with TLS to a server that proves nothing. */
static bool is_of_use(const struct endpoint *e, const struct endpoint *current)
{
    if (current->unix_socket != NULL) {
        return e->is_tls; /* the member's certificate replaces the login of the socket */
    }
    return (!e->is_loopback || current->is_loopback) && e->is_tls == current->is_tls;
}

static void add_member(
    struct endpoints *e, const json_t *member, uint64_t cluster, const struct endpoint *current)
{
    const json_t *url;
    size_t i;

    json_array_foreach(json_object_get(member, "clientURLs"), i, url)
    {
        if (json_is_string(url) && add(e, json_string_value(url), NULL) == 0) {
            struct endpoint *last = e->list[e->n - 1];

            last->cluster = cluster;
            if (find(e, last) < e->n - 1 || !is_of_use(last, current)) {
                remove_last(e);
            }
        }
    }
}

/* The endpoints in the options stay, whatever their cluster is. */
static void add_given(struct endpoints *e, const char *given)
{
    struct endpoints rest = {0};

    (void)endpoints_add(&rest, given, NULL);
    for (size_t i = 0; i < rest.n; i++) {
        size_t at = find(e, rest.list[i]);

        if (at < e->n) {
            e->list[at]->cluster = 0;
        } else if (e->n < V3_ENDPOINTS_MAX) {
            e->list[e->n++] = endpoint_ref(rest.list[i]);
        }
    }
    endpoints_deinit(&rest);
}

static bool is_equal(const struct endpoints *a, const struct endpoints *b)
{
    size_t i = 0;

    while (i < a->n && i < b->n && is_same(a->list[i], b->list[i]) &&
        a->list[i]->cluster == b->list[i]->cluster) {
        i++;
    }
    return i == a->n && i == b->n;
}

static char *list_text(const struct endpoints *e)
{
    struct strbuf text = {0};

    for (size_t i = 0; i < e->n; i++) {
        strbuf_printf(&text, "%s%s", i > 0 ? "," : "", e->list[i]->text);
    }
    return strbuf_take_cstr(&text);
}

static uint64_t cluster_of(const json_t *reply)
{
    return v3_uint(json_object_get(reply, "header"), "cluster_id");
}

static bool can_serve(const json_t *member, const json_t *reply, const struct endpoint *current)
{
    uint64_t sender = v3_uint(json_object_get(reply, "header"), "member_id");

    if (json_is_true(json_object_get(member, "isLearner"))) {
        return false;
    }
    /* The port of the member behind a socket fails together with the socket. */
    return current->unix_socket == NULL || v3_uint(member, "ID") != sender;
}

char *endpoints_follow(struct endpoints *e, const json_t *reply, const char *given)
{
    struct endpoint *current = e->list[e->current];
    _cleanup_free_ char *text = NULL;
    struct endpoints new = {0};
    const json_t *member;
    size_t i;

    json_array_foreach(json_object_get(reply, "members"), i, member)
    {
        if (can_serve(member, reply, current)) {
            add_member(&new, member, cluster_of(reply), current);
        }
    }
    text = list_text(&new);
    if (find(&new, current) < new.n || current->is_name || current->is_relay) {
        add_given(&new, given);
        if (e->relays != NULL) {
            endpoints_prefer(&new, e->relays, e->chance);
        }
        new.current = find(&new, current);
        if (new.current < new.n && !is_equal(e, &new)) {
            current->cluster = new.list[new.current]->cluster;
            endpoint_unref(new.list[new.current]);
            new.list[new.current] = endpoint_ref(current); /* requests know it */
            endpoints_deinit(e);
            *e = new;
            return TAKE_PTR(text);
        }
    }
    endpoints_deinit(&new);
    return NULL;
}

bool endpoint_is_foreign(const struct endpoint *e, const json_t *reply)
{
    uint64_t cluster = cluster_of(reply);

    return e->cluster != 0 && cluster != 0 && cluster != e->cluster;
}
