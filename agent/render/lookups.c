/* Each name is looked up once in a cycle, on libuv's worker threads. */
#include "lookups.h"

#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <netdb.h>
#include <resolv.h>
#include <stdio.h>

#include "alloc.h"
#include "list.h"

enum { RECORDS_MAX = 4096, ANSWER_BYTES_MAX = 65535 };

struct lookup {
    struct list link;
    struct lookups *all;
    bool is_known;
    bool is_srv;
    char *name;                      /* owned */
    struct template_record *records; /* owned, with their targets */
    size_t n;
    uv_work_t work;
};

struct lookups {
    uv_loop_t *loop;
    void (*answered)(void *data);
    void *data;
    struct list list;
    size_t n_running;
    bool is_freed;
};

struct lookups *lookups_new(uv_loop_t *loop, void (*answered)(void *data), void *data)
{
    struct lookups *l = xcalloc(1, sizeof(*l));

    *l = (struct lookups){.loop = loop, .answered = answered, .data = data};
    list_init(&l->list);
    return l;
}

static void lookup_free(struct lookup *k)
{
    list_del(&k->link);
    for (size_t i = 0; i < k->n; i++) {
        free((char *)(uintptr_t)k->records[i].target);
    }
    free(k->records);
    free(k->name);
    free(k);
}

void lookups_clear(struct lookups *l)
{
    decree_assert(l->n_running == 0);
    list_for_each_safe (it, &l->list) {
        lookup_free(list_entry(it, struct lookup, link));
    }
}

struct lookups *lookups_free(struct lookups *l)
{
    if (l != NULL && l->n_running > 0) {
        l->is_freed = true; /* the last answer frees it */
    } else if (l != NULL) {
        lookups_clear(l);
        free(l);
    }
    return NULL;
}

/* ---- on a worker thread ---- */

static void add_record(struct lookup *k, const char *target, const struct template_record *numbers)
{
    struct template_record r = *numbers;

    if (k->n < RECORDS_MAX) {
        r.target = xstrdup(target);
        LIST_ADD(k->records, k->n) = r;
    }
}

static void find_addresses(struct lookup *k)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM}; /* each address once */
    struct addrinfo *list = NULL;

    if (getaddrinfo(k->name, NULL, &hints, &list) != 0) {
        return;
    }
    for (const struct addrinfo *a = list; a != NULL; a = a->ai_next) {
        char text[NI_MAXHOST];

        if (getnameinfo(a->ai_addr, a->ai_addrlen, text, sizeof(text), NULL, 0, NI_NUMERICHOST) ==
            0) {
            add_record(k, text, &(struct template_record){0});
        }
    }
    freeaddrinfo(list);
}

/* RFC 2782: priority, weight, port, target. */
static void take_srv(struct lookup *k, ns_msg *message, ns_rr *rr)
{
    const unsigned char *p = ns_rr_rdata(*rr);
    char target[NS_MAXDNAME + 2];
    struct template_record r;

    if (ns_rr_type(*rr) != ns_t_srv || ns_rr_rdlen(*rr) <= 3 * NS_INT16SZ ||
        ns_name_uncompress(ns_msg_base(*message), ns_msg_end(*message), p + 3 * NS_INT16SZ, target,
            NS_MAXDNAME) < 0) {
        return;
    }
    r = (struct template_record){.priority = (uint16_t)ns_get16(p),
        .weight = (uint16_t)ns_get16(p + NS_INT16SZ),
        .port = (uint16_t)ns_get16(p + 2 * NS_INT16SZ)};
    memcpy(target + strlen(target), ".", 2);
    add_record(k, target, &r);
}

static void find_services(struct lookup *k)
{
    unsigned char *answer = xmalloc(ANSWER_BYTES_MAX);
    struct __res_state state = {0};
    ns_msg message;
    int len = res_ninit(&state) == 0
        ? res_nsearch(&state, k->name, ns_c_in, ns_t_srv, answer, ANSWER_BYTES_MAX)
        : -1;

    if (len > 0 && ns_initparse(answer, len, &message) == 0) {
        for (int i = 0; i < ns_msg_count(message, ns_s_an); i++) {
            ns_rr rr;

            if (ns_parserr(&message, ns_s_an, i, &rr) == 0) {
                take_srv(k, &message, &rr);
            }
        }
    }
    res_nclose(&state);
    free(answer);
}

/* confd sorts addresses as text, and SRV records by the joined text of all fields. */
static int by_text(const void *a, const void *b)
{
    const struct template_record *x = a, *y = b;
    _cleanup_free_ char *s = xasprintf("%s%u%u%u", x->target, x->port, x->priority, x->weight);
    _cleanup_free_ char *t = xasprintf("%s%u%u%u", y->target, y->port, y->priority, y->weight);

    return strcmp(s, t);
}

static void run_lookup(uv_work_t *work)
{
    struct lookup *k = container_of(work, struct lookup, work);

    if (k->is_srv) {
        find_services(k);
    } else {
        find_addresses(k);
    }
    if (k->n > 0) {
        qsort(k->records, k->n, sizeof(*k->records), by_text);
    }
}

/* ---- on the loop ---- */

static void on_known(uv_work_t *work, int status)
{
    struct lookup *k = container_of(work, struct lookup, work);
    struct lookups *l = k->all;

    decree_assert(status == 0);
    k->is_known = true;
    l->n_running--;
    if (l->n_running == 0 && l->is_freed) {
        lookups_free(l);
    } else if (l->n_running == 0) {
        l->answered(l->data);
    }
}

size_t lookups_resolve(
    struct lookups *l, const char *name, bool is_srv, const struct template_record **ret)
{
    struct lookup *k;

    list_for_each (it, &l->list) {
        k = list_entry(it, struct lookup, link);
        if (k->is_srv == is_srv && strcmp(k->name, name) == 0) {
            *ret = k->records;
            return k->n;
        }
    }
    k = xcalloc(1, sizeof(*k));
    *k = (struct lookup){.all = l, .is_srv = is_srv, .name = xstrdup(name)};
    list_add_tail(&l->list, &k->link);
    return 0;
}

bool lookups_are_used(const struct lookups *l)
{
    return !list_empty(&l->list);
}

bool lookups_are_missing(const struct lookups *l)
{
    list_for_each (it, &l->list) {
        if (!list_entry(it, struct lookup, link)->is_known) {
            return true;
        }
    }
    return false;
}

void lookups_start(struct lookups *l)
{
    decree_assert(l->n_running == 0);
    list_for_each (it, &l->list) {
        struct lookup *k = list_entry(it, struct lookup, link);

        if (!k->is_known) {
            int rc = uv_queue_work(l->loop, &k->work, run_lookup, on_known);

            decree_assert(rc == 0);
            l->n_running++;
        }
    }
    decree_assert(l->n_running > 0);
}
