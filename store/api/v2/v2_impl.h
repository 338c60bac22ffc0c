/* Shared by the files of the v2 API. */
#ifndef DECREE_STORE_API_V2_IMPL_H
#define DECREE_STORE_API_V2_IMPL_H

#include "api_call.h"
#include "auth_check.h"
#include "digits.h"
#include "login_basic.h"
#include "v2.h"
#include "v2_form.h"

struct v2_rate {
    struct store_appends total, per_s; /* at the last sample, and in the time before it */
};

struct v2 {
    struct service service;
    struct api_env *env;
    struct job_list yielded;  /* exchange.intake.link: v2_yield */
    struct v2_waits *waits;   /* owned; NULL while the API is off */
    struct v2_expiry *expiry; /* owned */
    uint64_t last_number;     /* of the in-order keys under way */
    size_t n_numbered;        /* requests with such a key */
    bool has_guests;          /* as last logged */
    /* for /v2/stats */
    struct deadline sample;
    uint64_t sampled_ms;
    struct v2_rate sent, received;
    uint64_t started_ms, succeeded[V2_ACTIONS], failed[V2_ACTIONS];
    size_t n_waits;
};

struct v2_request;

/* The next step of a request, after a call of the store. */
typedef void (*v2_step)(struct v2_request *r, const struct store_reply *reply);

enum { V2_HEADERS_MAX = 4, V2_ATTEMPTS_MS = 7000 /* etcd's time for a request */ };

struct v2_request {
    struct exchange *ex; /* its owner */
    struct v2 *v2;
    const struct v2_path *path;
    struct bytes rest;    /* of the URL's path, behind the path in the table */
    struct arena arena;   /* without a limit; counts in BUDGET_WAITING */
    struct arena attempt; /* the same, until v2_begin runs again */
    struct segq values;   /* references to the large values of a list, for as long */
    uint64_t give_up_ms;  /* no attempt begins later; uv_now */
    struct store_call call;
    v2_step next;
    bool awaits_rights; /* service.rights_changed begins another attempt */
    /* Optional, for the next call: handles its error. By default a change of rights begins another
     * attempt, and other errors end the request. */
    void (*refused)(struct v2_request *r, int code);
    void *work;       /* state of the steps, in `attempt` */
    bool has_written; /* a write went to the store, and may have happened */
    int64_t index;    /* for X-Etcd-Index */
    struct header headers[V2_HEADERS_MAX];
    struct digits header_texts[V2_HEADERS_MAX];

    /* v2_login.c */
    struct login_state login;
    struct requester by;
    bool has_caught_up;

    /* /v2/keys */
    struct v2_form form;
    enum v2_action action;
    bool is_parsed, is_numbered;
    bool is_full;               /* the store has refused a delete with its cause */
    uint64_t numbers_end;       /* POST: the look has seen the in-order keys below it */
    bool needs_quorum;          /* for the next look */
    unsigned on_key, on_tree;   /* enum auth_right: for the path, and for all keys below it */
    int64_t lease, lease_ttl_s; /* granted for this request */
    struct v2_wait *wait;       /* owned */
};

static inline struct v2_request *v2_request_of(const struct exchange *ex)
{
    return ex->state;
}

/* ---- v2.c ---- */

/* Begins an attempt: finds the user, checks the right of the path, and runs its handler. */
void v2_begin(struct v2_request *r);
/* Submits the call for the user. With is_checked the caller has checked the rights itself. */
void v2_call(struct v2_request *r, const struct store_call *call, bool is_checked, v2_step next);
/* Goes on in a step of a job, without a reply. */
void v2_yield(struct v2_request *r, v2_step next);
/* Counts the request's memory. False: it was too much, and the request has ended. */
bool v2_count(struct v2_request *r);
void v2_set_headers(struct v2_request *r, int status);
/* Returns the node's value, valid until the attempt ends. A shared value is not copied. */
struct bytes v2_keep_value(struct v2_request *r, const struct v2_node *n);
/* Each of the following ends the request. v2_reply sends ex->out and then the JSON. */
void v2_reply(struct v2_request *r, int status, struct bytes json);
void v2_error(struct v2_request *r, enum v2_error error, struct bytes cause);
_printf_(3, 4) void v2_message(struct v2_request *r, int status, const char *fmt, ...);
void v2_not_allowed(struct v2_request *r, const char *verbs);
void v2_fail(struct v2_request *r, int code); /* of err.h */

/* ---- v2_login.c ---- */

/* Sets r->by. Returns 0, a code, or LOGIN_PASSWORD_NEEDED if a password has not been compared yet.
 */
int v2_identify(struct v2_request *r);
/* Compares the password. Then begins another attempt, or ends the request. */
void v2_login(struct v2_request *r);
/* Begins another attempt after a linearizable read. */
void v2_catch_up(struct v2_request *r);
/* Ends the request with the code. The first time it begins another attempt instead, after a
 * linearizable read: this member may not know a new token or right yet. */
void v2_deny(struct v2_request *r, int code);
bool v2_has_right(const struct v2_request *r, enum store_right right);
/* Does a short slice of the merge of the rights for v2_find_rights. False: call it again. */
bool v2_prepare_rights(const struct v2_request *r);
/* Sets r->on_key and r->on_tree. False: call v2_prepare_rights first. */
bool v2_find_rights(struct v2_request *r, struct bytes path);

/* ---- /v2/keys ---- */

/* A path in the keyspace, at the revision r->index. Valid as long as the store's reply. */
struct v2_look {
    struct v2_node node;
    int64_t dir_revision; /* of the directory's marker; 0: none */
    bool is_empty;
    struct bytes missing;    /* the first level that does not exist */
    struct bytes file_above; /* a parent that is a file; empty: none */
    uint64_t marked_parents; /* bit 0: the nearest parent has a marker */
    uint64_t last_number;    /* POST: of the in-order keys that are ahead of the revision */
};

/* In-order keys are ahead of the revision by less than this number of requests under way. */
enum { V2_NUMBERS_AHEAD_MAX = 1 << 16 };

void v2_keys(struct v2_request *r);
struct bytes v2_numbered(struct v2_request *r, const char *space, uint64_t number);
/* The error for a missing node. */
enum v2_error v2_look_error(const struct v2_look *look, struct bytes *ret_cause);
void v2_write(struct v2_request *r, const struct v2_look *look);
void v2_list(struct v2_request *r, const struct v2_node *top);

enum { V2_DELETE_OPS_MAX = 4 };
/* Appends the operations that delete the node to txn->success. A full store refuses puts, and
 * deletes must work: with is_full the cause is not recorded, and waits see each file go. */
void v2_add_delete(struct arena *arena, struct txn_request *txn, const struct v2_node *node,
    enum v2_action action, bool is_full);

struct v2_waits *v2_waits_new(struct v2 *v2);
struct v2_waits *v2_waits_free(struct v2_waits *all);
void v2_wait_start(struct v2_request *r);
struct v2_wait *v2_wait_free(struct v2_wait *w);
void v2_wait_drained(struct v2_wait *w);
/* 0 if the user still has the rights with which the wait began, DECREE_EPERMISSION_DENIED, or
 * AUTH_LATER: call v2_prepare_rights first. */
int v2_wait_check(struct v2_wait *w);

struct v2_expiry *v2_expiry_new(struct v2 *v2);
struct v2_expiry *v2_expiry_free(struct v2_expiry *x);
/* The leader revokes the lease soon, unless it has keys. Other members do nothing. */
void v2_expiry_drop_lease(struct v2_expiry *x, int64_t lease);

enum { V2_EXPIRY_PAUSE_MS = 500 };

/* Does only the lease know the TTL of the file? A client of v3 has attached or renewed it. */
static inline bool v2_needs_lease(const struct v2_node *n, uint64_t now_ms)
{
    return n->lease != 0 && n->end_ms + V2_EXPIRY_PAUSE_MS < now_ms;
}

/* A lease that has lost its file is left to expire if it ends within a minute. That saves a log
 * entry. */
static inline bool v2_lease_lasts(uint64_t end_ms, uint64_t now_ms)
{
    return end_ms > now_ms + 60 * 1000;
}

/* The key that operation i of a txn has found, or NULL. */
static inline const struct kv *v2_found(const struct store_reply *reply, size_t i)
{
    return reply->txn.ops[i].range.n_kvs != 0 ? reply->txn.ops[i].range.kvs : NULL;
}

/* ---- other paths ---- */

struct json_t;
/* The body as a JSON object, which the caller owns. NULL: it is none, and the request has ended. */
struct json_t *v2_body(struct v2_request *r);

void v2_auth_enable(struct v2_request *r);
void v2_auth_users(struct v2_request *r);
void v2_auth_roles(struct v2_request *r);
void v2_members(struct v2_request *r);
void v2_machines(struct v2_request *r);
/* Measures the rates of v2->sent and v2->received, and sets the deadline again. */
void v2_stats_sample(struct deadline *sample);
void v2_stats_self(struct v2_request *r);
void v2_stats_leader(struct v2_request *r);
void v2_stats_store(struct v2_request *r);
void v2_log_level(struct v2_request *r);

#endif
