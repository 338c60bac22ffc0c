/* What `decree apply` and its canaries tell each other (plan_keys.h), and what the command tells
 * all hosts about their proof (site_keys.h). The texts of a reader lie in its arena. */
#ifndef DECREE_FLEET_CANARY_RECORD_H
#define DECREE_FLEET_CANARY_RECORD_H

#include "reason.h"
#include "service_state.h"

/* ---- PLAN_OPEN: any user of plans may write it, so it only points to the orders ---- */

struct canary_call {
    const char *group; /* where the order is */
    int64_t turn;      /* counts the orders of a plan; 0: the host is not called */
};

/* calls: an object by host. A call with the turn 0 takes the host out. */
void canary_calls_set(json_t *calls, const char *host, struct canary_call call);
/* The value of PLAN_OPEN, the caller's. It asks no host for a plan. */
json_t *canary_question(json_t *calls, int64_t version);
bool canary_question_is(const json_t *question);
struct canary_call canary_call_of(struct arena *a, const json_t *question, const char *host);
/* The caller's. */
char *canary_order_key(struct canary_call call, int64_t lease);

/* ---- the order ---- */

struct canary_order {
    int64_t plan; /* its number */
    const char *host;
    struct texts services;
    bool has_site;  /* there are proposed bundles */
    bool insists;   /* a failing service also takes the proposal */
    bool is_revert; /* no long `settle` */
    bool repairs;   /* edited files are written again */
    const char *marks;
    struct bytes seal_key; /* for the output of a failed command */
};

struct canary_order canary_order_parse(struct arena *a, struct bytes text);
/* The caller's, as for all texts below. */
char *canary_order_format(const struct canary_order *o);

/* ---- the answer ---- */

/* With any result after CANARY_PASSED, the host has put its previous files back. */
enum canary_result {
    CANARY_CLAIMED, /* also after CANARY_PASSED, while a test fails */
    CANARY_PASSED,
    CANARY_REFUSED,
    CANARY_UNFIT, /* it cannot judge the proposal, and has touched no file */
    CANARY_BACK,  /* it was called off, or its agent stops */
    CANARY_RESULTS
};
extern const char *const canary_result_names[CANARY_RESULTS];

struct canary_answer {
    int64_t plan, turn;
    enum canary_result result; /* an unknown result is a refusal */
    const char *service;       /* "": the next three members say nothing, or concern the host */
    enum service_state state;
    struct reason reason;
    struct bytes output; /* sealed; may be empty */
};

struct canary_answer canary_answer_parse(struct arena *a, struct bytes text);
char *canary_answer_format(const struct canary_answer *answer);

/* ---- the proof of a version, for a group ---- */

struct version_proof {
    int64_t revision; /* of the version; found by the reader */
    int64_t plan;     /* its canaries have seen all keys up to this revision; 0: there were none */
    bool is_revert;
    bool repairs;           /* hosts write the files again that were edited before this version */
    struct texts services;  /* they need no further canary ... */
    struct texts except;    /* ... but on these hosts */
    const int64_t *deleted; /* the deleted keys of the version, by version_proof_id */
    size_t n_deleted;
};

int64_t version_proof_id(struct bytes key);
struct version_proof version_proof_parse(struct arena *a, struct bytes text, int64_t mod_revision);
char *version_proof_format(const struct version_proof *p);
bool version_proof_names(const struct version_proof *p, const char *service, const char *host);
/* Have the canaries seen the key in this state? mod_revision 0: it is deleted. */
bool version_proof_covers(const struct version_proof *p, struct bytes key, int64_t mod_revision);

#endif
