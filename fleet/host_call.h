/* The messages between `decree apply` and a host that tests a proposed version. The command
 * writes a call, and the host writes answers; plan_keys.h has their keys. For example, web1 is
 * called as a canary for nginx. It answers CALL_CLAIMED, installs the files, and answers
 * CALL_PASSED. The command then raises `round` in the call, and web1 verifies again.
 *
 * The parsers accept any text, and keep their strings in the arena. */
#ifndef DECREE_FLEET_HOST_CALL_H
#define DECREE_FLEET_HOST_CALL_H

#include "plan_answer.h"
#include "service_state.h"

enum call_role {
    CALL_CANARY,
    CALL_FOLLOWER, /* a host of a wave */
    CALL_WITNESS,  /* it changes nothing, and only runs its verify commands */
    CALL_ROLES
};

/* If the command dies, the hosts roll back by themselves, and must not all restart at once. So each
 * call says how long the host waits for the hosts before it (participant.h). */
struct back_delay {
    int64_t wave; /* the number of its batch among the paced batches, from 1; 0: no wait */
    int64_t ms;   /* the time that all earlier paced batches need to restart */
};

struct host_call {
    int64_t plan; /* the number of the plan */
    const char *host;
    bool has_site;         /* the plan proposes bundles */
    bool is_revert;        /* the version is a rollback: `settle` is short, and fewer tests count */
    bool is_forced;        /* as in struct version_proof; only a late host has such a call */
    int64_t reverts_to;    /* as in struct version_place */
    int64_t reverts_until; /* as in struct version_place */
    /* The site is unchanged. The host runs the setups that a rollback or a failed apply has
     * postponed. */
    bool runs_left_setups;
    bool repairs;    /* edited files are written again */
    bool is_restart; /* the host restarts `services`, and changes no file */
    bool has_bakes;  /* the apply has bakes, so the host takes a longer lease */
    /* The prefixes of secret keys. */
    const char *marks;
    /* The host encrypts the output of a failed command with this public key. */
    struct bytes seal_key;

    enum call_role role;
    int64_t turn; /* counts the calls of a plan */
    struct texts services;
    bool insists;      /* a service takes the version even if it is failing already */
    bool has_baseline; /* false: the host tests its health itself, before it changes a file */
    struct host_health baseline;
    /* The failing services of the baseline that the host tests again before it changes a file. */
    struct texts doubted;
    /* A canary has tested all puts up to this revision. The host answers CALL_OUTDATED if it has a
     * newer put. 0 turns this check off. */
    int64_t tested_revision;
    struct back_delay back;

    /* The command changes these while the host holds the version. */
    int64_t round; /* a new number asks the host to verify everything again */
    bool is_called_off;
};

/* Returns the key of the host's call. The caller frees it, as it does the results of the format
 * functions below. */
char *host_call_key(struct texts groups, const char *host);
struct host_call host_call_parse(struct arena *a, struct bytes text);
char *host_call_format(const struct host_call *call);

/* Each result after CALL_PASSED ends the turn. The host has its previous files by then, unless its
 * agent is stopping (participant.h). */
enum call_result {
    /* The host is at work. After a pass, this answer withdraws the pass while a failed test is
     * repeated. */
    CALL_CLAIMED,
    CALL_PASSED,
    CALL_REFUSED,
    CALL_UNFIT,     /* the host could not try the version, or is paused */
    CALL_BACK,      /* the host was called off, or its agent stops */
    CALL_OUTDATED,  /* the host has a put that no canary has tested with the version */
    CALL_RECOVERED, /* services in `doubted` work again, so the host needs a new call */
    CALL_RESULTS
};
extern const char *const call_result_names[CALL_RESULTS];

/* Which files a host had when it gave its turn up. The worst case comes last. */
enum call_parting {
    PARTING_UNKNOWN,   /* its agent does not say */
    PARTING_UNTOUCHED, /* it had not swapped any file */
    PARTING_PASSED,    /* it had the new files, and they were passing */
    PARTING_UNPROVEN,  /* it had the new files, and they had not passed or were failing */
    CALL_PARTINGS
};

/* What has become of the command of a restart when the host gives its turn up. */
enum call_restart {
    RESTART_UNKNOWN,  /* the command still runs, or the agent does not say */
    RESTART_NOT_DONE, /* the command has not begun, or has failed */
    RESTART_DONE,
    CALL_RESTARTS
};

enum { CALL_GAPS_MAX = 20 };

/* A list of warnings, each about a service. For example, the new files have passed, but the program
 * may not have loaded them. */
struct call_gaps {
    struct texts services, reasons; /* reasons.items[i] belongs to services.items[i] */
    /* Reasons that a run of a job has disproved. A single run is enough, so the command drops these
     * reasons for all hosts. */
    struct texts closed;
    struct texts stopped_units; /* the units of which a reason says that they stay stopped */
};

/* What a host with a drain waits for. Each text is NULL or empty otherwise. */
struct drain_wait {
    const char *host; /* must serve before this host leaves its balancers */
    int64_t drain_ms; /* with `host`: the longest drain of all its services */
    const char *url;  /* its health URL, which must pass again */
};

struct call_answer {
    int64_t plan, turn, round;
    enum call_result result; /* an unknown result is a refusal */
    enum call_parting parting;
    enum call_restart restart; /* with a result beyond CALL_PASSED */
    int64_t revision;          /* the revision of the values in the new files */
    /* The failed service; if it is "", the next three members are empty or concern the host. */
    const char *service;
    enum service_state state;
    struct reason reason;
    bool is_unhealthy; /* CALL_UNFIT: the service fails its baseline, and may recover */
    bool is_busy;      /* CALL_UNFIT: an earlier change on the host has not ended in time */
    /* With a result beyond CALL_PASSED: the previous files are back, and have passed. */
    bool works_again;
    bool stays_down;     /* a service fails with its previous files too */
    struct texts setups; /* the services whose setups have begun in this turn */
    struct texts recovered;
    struct call_gaps unproven;
    struct call_gaps undrained; /* services that have changed without leaving the balancers */
    struct drain_wait wait;     /* with CALL_CLAIMED */
    struct bytes output;        /* the encrypted output of the failed command; may be empty */
};

/* Returns the answer in any text. An unreadable answer counts as a refusal. */
struct call_answer call_answer_parse(struct arena *a, struct bytes text);
char *call_answer_format(const struct call_answer *answer);

#endif
