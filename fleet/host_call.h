/* The messages between `decree apply` and a host that tests a proposed version. The command
 * writes a call, and the host writes answers; plan_keys.h has their keys. For example, web1 is
 * called as a canary for nginx. It answers CALL_CLAIMED, installs the files, and answers
 * CALL_PASSED. The command then raises `round` in the call, and web1 verifies again.
 *
 * The parsers accept any text, and keep their strings in the arena. */
#ifndef DECREE_FLEET_HOST_CALL_H
#define DECREE_FLEET_HOST_CALL_H

#include "drain_order.h"
#include "plan_answer.h"
#include "service_state.h"

enum call_role {
    CALL_CANARY,
    CALL_FOLLOWER, /* a host of a wave */
    CALL_WITNESS,  /* it changes nothing, and only runs its verify commands */
    CALL_ROLES
};

/* When a host rolls back without the command, it first lets the earlier waves restart. */
struct back_delay {
    int64_t wave; /* counts the waves with a pace, from 1; 0: the host need not wait */
    int64_t ms;   /* the duration of all earlier such waves */
};

struct host_call {
    int64_t plan; /* the number of the plan */
    const char *host;
    bool has_site;         /* there are proposed bundles */
    bool is_revert;        /* the version is a rollback: `settle` is short, and fewer tests count */
    bool is_forced;        /* as in struct version_proof; only a late host has such a call */
    int64_t reverts_to;    /* as in struct version_place */
    int64_t reverts_until; /* as in struct version_place */
    /* The site is unchanged, and the host runs the postponed setups. */
    bool runs_left_setups;
    bool repairs;    /* edited files are written again */
    bool is_restart; /* the host restarts `services`, and changes no file */
    bool has_bakes;  /* the apply has bakes, so the host takes a longer lease */
    const char *marks;
    /* The host encrypts the output of a failed command with this public key. */
    struct bytes seal_key;

    enum call_role role;
    int64_t turn; /* counts the calls of a plan */
    struct texts services;
    bool insists;      /* a failing service also takes the version */
    bool has_baseline; /* false: the host tests its health itself, before it changes a file */
    struct host_health baseline;
    struct texts doubted; /* failing services of the baseline, which the host judges again first */
    int64_t tested_revision; /* a canary has seen all puts up to here; 0: this is not needed */
    struct back_delay back;

    /* The command changes these while the host holds the version. */
    int64_t round; /* a new number asks the host to verify everything again */
    bool is_called_off;
    enum drain_order drain;
};

/* Returns the key of the host's call. The caller frees it, as it does the results of the format
 * functions below. */
char *host_call_key(struct texts groups, const char *host);
struct host_call host_call_parse(struct arena *a, struct bytes text);
char *host_call_format(const struct host_call *call);

/* With any result after CALL_PASSED, the host has its previous files. */
enum call_result {
    /* The host is at work; it also withdraws a pass with this while a test is repeated. */
    CALL_CLAIMED,
    CALL_PASSED,
    CALL_REFUSED,
    CALL_UNFIT,     /* it could not try the version, or is paused */
    CALL_BACK,      /* it was called off, or its agent stops */
    CALL_OUTDATED,  /* it has a put, and no canary has seen this put with the version */
    CALL_RECOVERED, /* doubted services work again, so it needs a call without their excuse */
    CALL_RESULTS
};
extern const char *const call_result_names[CALL_RESULTS];

/* What a host had when it gave its turn up. The worst comes last. */
enum call_parting {
    PARTING_UNKNOWN,   /* its agent does not say */
    PARTING_UNTOUCHED, /* it had not swapped any file */
    PARTING_PASSED,    /* it had the new files, and they were passing */
    PARTING_UNPROVEN,  /* it had the new files, and they had not passed or were failing */
    CALL_PARTINGS
};

enum { CALL_GAPS_MAX = 20 };

/* Lists services with a reason for each, such as files that have passed but may not be in
 * effect. */
struct call_gaps {
    struct texts services, reasons; /* reasons.items[i] belongs to services.items[i] */
    struct texts closed; /* reasons that no longer count on any host: a job needs a single run */
};

struct call_answer {
    int64_t plan, turn, round;
    enum call_result result; /* an unknown result is a refusal */
    enum call_parting parting;
    int64_t revision; /* the revision of the values in the new files */
    /* The failed service; if it is "", the next three members are empty or concern the host. */
    const char *service;
    enum service_state state;
    struct reason reason;
    bool is_unhealthy; /* CALL_UNFIT: the service fails its baseline, and may recover */
    /* With a result beyond CALL_PASSED: the previous files are back, and have passed. */
    bool works_again;
    bool stays_down;     /* a service fails with its previous files too */
    struct texts setups; /* the services whose setups have begun in this turn */
    struct texts recovered;
    struct call_gaps unproven;
    struct call_gaps undrained; /* services that have changed while they got requests */
    struct bytes output;        /* the encrypted output of the failed command; may be empty */
};

/* Returns the answer in any text. An unreadable answer counts as a refusal. */
struct call_answer call_answer_parse(struct arena *a, struct bytes text);
char *call_answer_format(const struct call_answer *answer);

#endif
