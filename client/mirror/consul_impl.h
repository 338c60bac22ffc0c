/* What the parts of consul_source.h share. */
#ifndef DECREE_CLIENT_CONSUL_IMPL_H
#define DECREE_CLIENT_CONSUL_IMPL_H

#include "arena.h"
#include "consul_source.h"
#include "hmap.h"
#include "http.h"
#include "list.h"
#include "mirror_entries.h"

enum { CONSUL_PAUSE_MS = 100 }; /* between the requests of a busy query, as in consul-template */

enum query_kind {
    QUERY_KEYS,
    QUERY_NODES,
    QUERY_NAMES, /* its entries are the prefixes of all services, and stay out of the mirror */
    QUERY_INSTANCES,
};

/* No two queries have entries with the same key. */
struct query {
    struct consul *c;
    enum query_kind kind;
    char *prefix;   /* owned; of its keys in the mirror */
    bool is_narrow; /* it stands in for a part of a denied list */
    bool is_single; /* `prefix` is its only key */
    struct mirror_entries entries;
    /* The nodes in its last answer. Those of all queries are the entries of QUERY_NODES. */
    struct mirror_entries nodes;
    bool is_known;    /* it has its entries */
    bool is_withheld; /* another Consul has none of them */

    /* Tied queries get their entries from a transaction. Their own answers only ask for it. */
    size_t tie;    /* equal for queries that fill a group together; 0: none */
    bool is_ahead; /* an answer has news for the next transaction */
    bool is_in_txn;

    struct v3_http_request *request; /* NULL: it is in the list `idle` */
    struct list link;
    uint64_t due_ms, sent_ms; /* time of the loop */
    uint64_t index;           /* of the last answer */
    unsigned failures;
    uint64_t paced_ms; /* consul_pace_next */
    bool is_waiting, has_waited;
};

/* How many requests Consul takes at once. */
struct consul_room {
    size_t n_max;
    uint64_t answered_ms, refused_ms, grown_ms; /* the last times; or 0 */
};

/* The reads of single keys that the mirror lacks. */
struct consul_absences {
    struct hmap by_key; /* owned */
    struct list open;   /* without a proof */
    size_t n_running;
    bool has_news;
};

/* A key, or all keys with a prefix. */
struct consul_path {
    char *text;
    bool is_single;
};

/* The queries that stand in for denied lists. */
struct consul_narrow {
    bool is_allowed;
    struct str_list denied;    /* prefixes */
    struct consul_path *paths; /* owned, with their texts; none covers another */
    size_t n_paths;
};

/* How requests reach Consul. */
struct consul_link {
    struct arena arena;       /* owns all that spec points to */
    struct v3_http_spec spec; /* with a URL without a path */
    const char *shown;
    uint64_t wait_ms;
};

struct consul {
    struct sync_handler handler;
    void *data;
    struct v3_http *http;
    struct consul_link link;
    uv_timer_t timer;
    enum sync_contact contact;
    json_t *facts; /* owned; NULL until Consul has answered */
    struct v3_http_request *facts_request;
    uint64_t facts_due_ms;
    bool is_brief;
    bool wants_facts; /* also without queries */

    struct query **queries; /* owned; ascending by prefix */
    size_t n_queries, n_running;
    struct list idle;
    struct consul_room room;
    struct consul_absences absences;
    struct consul_narrow narrow;
    bool needs_plan;
    struct v3_http_request *txn;
    uint64_t txn_sent_ms;
    uint64_t txn_due_ms; /* after a failure, else 0 */
    size_t txn_cursor;   /* ties take turns */

    struct mirror *mirror;
    struct consul_group {
        bool is_loaded, has_news;
    } *groups;       /* owned; by the numbers of the mirror */
    bool needs_load; /* some group may be complete now */
    bool has_node_news;
    int64_t revision;
};

/* ---- consul_source.c ---- */

/* Ends the request without a callback; the query is idle afterwards. */
void consul_abort(struct query *q);
/* Plans, publishes, and starts the requests that are due. Not inside a call of the owner. */
void consul_step(struct consul *c);
void consul_step_soon(struct consul *c);
void consul_tell_failure(struct consul *c, const char *subject, const struct v3_http_result *r);
void consul_tell_success(struct consul *c);

/* ---- consul_absence.c ---- */

/* Starts the reads that are due. Returns the time of the next, or UINT64_MAX. */
uint64_t consul_absences_step(struct consul *c, uint64_t now_ms);
/* This key of the mirror has changed. */
void consul_absences_note(struct consul *c, struct bytes key);
bool consul_absences_have_failure(const struct consul *c);
void consul_absences_clear(struct consul *c);

/* ---- consul_narrow.c ---- */

/* Returns whether the answer denies the query's list. The next plan replaces the query then. */
bool consul_narrow_take_denial(struct query *q, const struct v3_http_result *r);
bool consul_narrow_is_denied(const struct consul *c, const char *prefix);
/* Is the path part of a denied list, and has no other query brought its keys yet? */
bool consul_narrow_lacks(const struct consul *c, struct consul_path path);
/* Asks for a query that covers the path. Returns false if there are too many. */
bool consul_narrow_add(struct consul *c, struct consul_path path);
const struct consul_path *consul_narrow_find(const struct consul *c, const char *text);
void consul_narrow_deinit(struct consul_narrow *n);

/* ---- consul_pace.c ---- */

/* When a query that has brought news may be repeated. */
uint64_t consul_pace_next(struct query *q, uint64_t now_ms);
/* For how long the next request of the query may wait in Consul; 0: not at all. */
uint64_t consul_pace_wait_ms(const struct query *q, uint64_t now_ms);
void consul_pace_answered(struct consul *c, uint64_t now_ms);
/* Returns whether the failure only means that Consul takes no further connection. */
bool consul_pace_is_crowded(
    struct consul *c, const struct v3_http_result *r, uint64_t sent_ms, uint64_t now_ms);

/* ---- consul_link.c ---- */

int consul_link_init(struct consul_link *l, const struct consul_options *o, struct err *reterr);
/* The caller's. */
char *consul_link_url(const struct consul_link *l, const struct query *q, uint64_t wait_ms);
char *consul_link_key_url(const struct consul_link *l, struct consul_path path);

/* ---- consul_plan.c ---- */

/* Makes the queries that the mirror needs, and frees the rest. */
void consul_plan(struct consul *c);
void consul_free_query(struct query *q);
/* Can the query have keys of this region? */
bool consul_fills(const struct query *q, size_t region);

/* ---- consul_answer.c ---- */

/* NULL if it is no JSON. */
json_t *consul_parse(struct bytes body);
/* Fills the empty `ret`, also with the results of a transaction. Or returns -EBADMSG. */
int consul_decode(const struct query *q, json_t *answer, struct mirror_entries *ret);

/* ---- consul_publish.c ---- */

bool consul_has_entries(const struct query *q, const struct mirror_entries *entries);
/* Takes the entries, and queues their changes in the mirror. */
void consul_set_entries(struct query *q, struct mirror_entries *entries_consume);
/* Keeps the nodes of an answer for the next consul_publish. Returns whether they have changed. */
bool consul_set_nodes(struct query *q, json_t *answer);
/* Applies queued changes, loads complete groups, and tells the handler. */
void consul_publish(struct consul *c);

#endif
