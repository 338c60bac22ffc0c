/* The value of PLAN_OPEN (plan_keys.h): the question of a plan to the hosts. Each user with the
 * permission for plans can write it, so nothing in it makes a host run a new command or install a
 * file. The texts of a reader lie in its arena. */
#ifndef DECREE_FLEET_PLAN_QUESTION_H
#define DECREE_FLEET_PLAN_QUESTION_H

#include "fleet_json.h"

/* The question of `decree why` (why_keys.h). */
struct why_request {
    struct texts hosts; /* none: there is no such question */
    const char *service;
    bool is_of_plan;
    int64_t apply; /* the number of its plan; 0: the question is about no apply */
    struct bytes seal_key;
    struct why_run {
        const char *job;             /* empty or NULL: the question is about the service */
        int64_t started_ms, took_ms; /* as in its record */
    } run;
};

/* An apply after its checks. Hosts may hold its version. */
struct running_apply {
    int64_t version; /* 0: the plan is no such apply */
    const char *author;
};

struct plan_question {
    int64_t number; /* of the plan. The first value of the key has 0, for its own revision */

    /* The asked services. */
    bool asks_all; /* all services; else the services with any of these scopes */
    struct texts scopes;
    bool lacks_values;         /* none is proposed */
    struct texts secret_roles; /* these roles have values below PLAN_ETCD_SECRETS */
    bool has_site;             /* there are proposed bundles ... */
    bool names_groups;         /* ... and only for these groups */
    struct texts groups;
    bool joins;          /* the host counts the group of its "trial" */
    bool wants_edits;    /* all services of the site also answer for files edited by hand */
    const char *restart; /* only this service checks its present files; may be NULL or "" */
    bool retries;        /* the failed hosts of the current version answer too */
    bool runs_setups;    /* the site is unchanged: services whose setup was left answer too */

    /* Their work. */
    const char *diff_host; /* this host sends diffs; may be NULL or "" */
    const char *marks;     /* of secret keys */
    bool wants_control;    /* in an apply: a failed check runs again with the current files */
    bool wants_hazards;    /* else they come as warnings, which a command of 0.8.0 prints */
    bool wants_progress;   /* a host with slow checks reports its progress */
    bool is_patient;       /* ... and may do so less often */
    bool has_calls;        /* calls follow, so a host tests its health and keeps the proposal */
    bool tries_refused;    /* an earlier refusal of the same files does not fail the plan */
    bool is_revert;        /* no guard of a new version applies */
    bool is_unchecked;     /* no check runs */
    bool may_ignore_keys;  /* signing may begin for a key that differs from the site */
    int64_t reverts_to;    /* as in struct version_place */
    int64_t reverts_until; /* likewise */
    bool repairs;          /* edited files are written again */

    struct running_apply running;
    struct why_request why;
};

/* Takes any text. mod_revision: of the key. */
struct plan_question plan_question_parse(struct arena *a, struct bytes text, int64_t mod_revision);
/* The caller's, as are the texts and keys below. */
char *plan_question_format(const struct plan_question *q);
/* Keeps all else of the text, also the fields of a later release. */
char *plan_question_add_why(struct bytes text, int64_t number, const struct why_request *why);

#endif
