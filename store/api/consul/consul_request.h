/* A request of Consul's API, on store.h alone. Its owner connects it to HTTP.
 *
 * A request makes attempts. Each attempt begins with the caller's present rights, runs the handler
 * of its path, and goes on in steps, a call of the store each. It ends with a reply, a wait, or
 * the next attempt. All functions that end a step or an attempt must be the last call of a step. */
#ifndef DECREE_STORE_API_CONSUL_REQUEST_H
#define DECREE_STORE_API_CONSUL_REQUEST_H

#include "consul_json.h"
#include "consul_keys.h"
#include "consul_rights.h"
#include "consul_tags.h"
#include "job.h"
#include "store.h"

/* The ranges of a blocking query had no change from the client's index up to this revision. */
struct consul_quiet {
    uint64_t hash; /* of the ranges and the index */
    int64_t revision;
};

enum { CONSUL_QUIET_MAX = 4096 }; /* a lost entry costs a client one reply without a change */

/* What all requests of a member share. */
struct consul {
    struct store *store;
    const char *datacenter;
    void (*random)(void *out, size_t n);
    size_t request_bytes_max;   /* 0: REQUEST_BYTES_MAX */
    struct list waiting, woken; /* consul_wait.h */
    size_t n_awake;
    struct job_list yielded;
    struct consul_quiet quiet[CONSUL_QUIET_MAX];
    uint64_t members_hash; /* as the last view had them; 0 before the first */
    int64_t members_since; /* the first index that surely stands for these members */
    struct consul_tag_cache tags;
};

/* The owner has set the first four members. */
void consul_init(struct consul *c, struct jobs *jobs);
void consul_deinit(struct consul *c);

struct consul_request;
typedef void (*consul_step)(struct consul_request *r);
typedef void (*consul_visit)(struct consul_request *r, const struct kv *kv);
typedef void (*consul_item)(struct consul_request *r, size_t i);

struct consul_reply {
    int status;
    const char *content_type;
    int64_t index;        /* for X-Consul-Index; 0: no such headers */
    const char *allow;    /* 405 */
    const char *location; /* 301 */
    int code;             /* of err.h, if such an error is the cause */
};

struct consul_owner {
    /* Drops all taken text. Then finds out who the caller is, now or later, and calls
     * consul_attempt or consul_deny. */
    void (*again)(struct consul_request *r);
    /* Takes r->out.text, and counts consul_memory. False: the owner has ended the attempt. */
    bool (*take)(struct consul_request *r);
    /* Calls consul_wake after this time, unless `again` comes first. */
    void (*wait)(struct consul_request *r, uint64_t ms);
    /* r->reply is set, and r->out.text has the end of the body; for a status other than 200, the
     * whole body. */
    void (*done)(struct consul_request *r);
};

struct consul_param {
    const char *name, *value;
};

struct consul_request {
    /* ---- set by the owner; borrowed ---- */
    struct consul *consul;
    const struct consul_owner *owner;
    const void *connection, *host; /* store_call.owner and .host */
    const char *verb;
    struct bytes body;
    struct bytes node; /* the host on whose behalf a gateway asks; empty: this member */

    /* ---- the request ---- */
    consul_step handler;
    struct bytes rest; /* of the path, behind the endpoint; a NUL follows */
    const struct consul_param *params;
    size_t n_params;
    bool is_stale, is_public;
    void *parsed; /* the handler's form of the body, in `arena` */
    struct arena arena;
    struct consul_wait *wait; /* in `arena`; NULL: no blocking query */
    unsigned attempts;
    bool has_caught_up; /* this member has all changes from before the request */
    bool has_written;

    /* ---- the attempt ---- */
    struct consul_caller caller;
    struct arena scratch;
    void *state;                       /* the handler's, in `scratch` */
    void (*state_deinit)(void *state); /* NULL: nothing to free */
    size_t state_bytes;                /* memory of the state outside `scratch` */
    int64_t revision;                  /* of the first read; 0: none yet */
    struct consul_out out;
    struct consul_reply reply;

    /* ---- the step ---- */
    struct store_call call;
    bool is_calling;
    const struct store_reply *answer; /* of the last call, during the next step only */
    consul_step next;
    consul_visit visit;
    struct list yielded; /* in consul.yielded, until `resumed` runs */
    consul_step resumed;
    struct {
        size_t at, n;
        consul_item item;
        consul_step next;
    } loop;
};

/* ---- attempts ---- */

/* r has only zeros. */
void consul_request_init(
    struct consul_request *r, struct consul *c, const struct consul_owner *owner);
void consul_attempt(struct consul_request *r, struct consul_caller caller);
void consul_again(struct consul_request *r);
/* Cancels the call, and frees the state. A write may still happen. */
void consul_attempt_end(struct consul_request *r);
size_t consul_memory(const struct consul_request *r);
/* Sets r->state to so many zeros, and returns it. */
void *consul_state_new(struct consul_request *r, size_t size);

/* The first value of a parameter; NULL if it is absent. */
const char *consul_param(const struct consul_request *r, const char *name);

/* ---- replies ---- */

/* With the JSON in r->out. */
void consul_reply(struct consul_request *r, int status);
void consul_reply_bool(struct consul_request *r, bool value);
_printf_(3, 4) void consul_error(struct consul_request *r, int status, const char *fmt, ...);
void consul_fail(struct consul_request *r, int code);
/* Returns false if this member knows the newest users and rights, or cannot learn them. Otherwise
 * it learns them, and the next attempt begins. */
bool consul_catch_up(struct consul_request *r);
/* As consul_fail, after consul_catch_up. */
void consul_deny(struct consul_request *r, int code);

/* ---- steps ---- */

/* A failed call ends the attempt. So does a txn with a failed compare: the next attempt begins. */
void consul_call(struct consul_request *r, const struct store_call *call, consul_step next);
/* `next` runs in a job, and consul_peek works there. */
void consul_yield(struct consul_request *r, consul_step next);
/* May the next read come from this member's own state? */
bool consul_reads_locally(const struct consul_request *r);
/* In `next`, consul_peek works, and shows a state that is new enough for the reply. That also holds
 * after any other read without parts. */
void consul_look(struct consul_request *r, consul_step next);
/* Visits the keys of the range, in slices. All scans of an attempt see r->revision. */
void consul_scan(
    struct consul_request *r, struct range_request range, consul_visit visit, consul_step next);
/* Calls `item` n times, in slices. consul_peek works there. */
void consul_loop(struct consul_request *r, size_t n, consul_item item, consul_step next);

/* ---- keys, in r->scratch ---- */

struct bytes consul_key(struct consul_request *r, const char *prefix, struct bytes rest);
/* All keys that begin with prefix and rest. */
struct range_request consul_below(struct consul_request *r, const char *prefix, struct bytes rest);
bool consul_can_peek(struct consul_request *r);
/* NULL for an absent key. Valid until the end of the step. */
const struct kv *consul_peek(struct consul_request *r, const char *prefix, struct bytes rest);

#endif
