/* A command asks all hosts about a change by writing a single key, PLAN_OPEN (plan_keys.h). This is
 * its value. For example, it says that the group web has a proposed bundle, and that web1 shall
 * send its diffs. Each user with the permission for plans can write it, so nothing in it makes a
 * host run a new command or install a file. The parser copies all texts into the arena. */
#ifndef DECREE_FLEET_PLAN_QUESTION_H
#define DECREE_FLEET_PLAN_QUESTION_H

#include "fleet_json.h"

/* The question of `decree why` (why_keys.h). */
struct why_request {
    struct texts hosts; /* the asked hosts; empty if there is no such question */
    const char *service;
    bool is_of_plan;
    int64_t plan;  /* with is_of_plan: the number of the plan in question; 0 for the newest plan */
    int64_t apply; /* the number of the plan of the apply in question; 0 if it is about no apply */
    struct bytes seal_key;
    struct why_run {
        const char *job;             /* empty or NULL: the question is about the service */
        int64_t started_ms, took_ms; /* these identify the run, as in the record of the job */
    } run;
};

/* Describes an apply that has finished its checks, so hosts may have the files of its version. */
struct running_apply {
    int64_t version; /* the number of the proposed version; 0 if no apply has come so far */
    const char *author;
};

struct plan_question {
    /* The number of the plan; 0 in the first write, whose revision becomes the number. */
    int64_t number;

    /* These members say which services must answer. */
    bool asks_all; /* all services; else the services with any of these scopes */
    struct texts scopes;
    bool lacks_values; /* the plan proposes no values */
    /* On etcd, these roles have their own copies of proposed secrets, below PLAN_ETCD_SECRETS. */
    struct texts secret_roles;
    bool has_site;     /* the plan proposes bundles */
    bool names_groups; /* only the groups in `groups` have proposed bundles */
    struct texts groups;
    /* A host that is about to be added to a group answers as if it were in the group already. */
    bool joins;
    bool wants_edits;    /* all services of the site also answer for files edited by hand */
    const char *restart; /* only this service checks its present files; may be NULL or "" */
    bool retries;        /* the failed hosts of the current version answer too */
    bool runs_setups;    /* the site is unchanged, and services with a postponed setup answer too */

    /* These members describe the work of the hosts. */
    const char *diff_host; /* this host sends diffs; may be NULL or "" */
    const char *marks;     /* the prefixes of secret keys */
    bool wants_control;    /* in an apply: a failed check runs again with the current files */
    bool wants_hazards;  /* hosts report hazards as fields; otherwise they send them as warnings */
    bool wants_progress; /* a host with slow checks reports its progress */
    bool is_patient;     /* a host with slow checks may report its progress less often */
    bool has_calls;      /* calls follow, so a host tests its health and keeps the proposal */
    bool tries_refused;  /* an earlier refusal of the same files does not fail the plan */
    bool is_revert;      /* the plan is for a rollback, so no guard of a new version applies */
    bool is_unchecked;   /* no check runs */
    /* In a signed site, a service ignores a key that differs from the site. With this flag, the
     * plan does not fail if the service would begin to ignore such a key. */
    bool may_ignore_keys;
    int64_t reverts_to;    /* as in struct version_place */
    int64_t reverts_until; /* as in struct version_place */
    bool repairs;          /* edited files are written again */

    struct running_apply running;
    struct why_request why;
};

/* Returns the question in any text. mod_revision belongs to the key, and becomes the number of a
 * plan without a number. */
struct plan_question plan_question_parse(struct arena *a, struct bytes text, int64_t mod_revision);
/* Returns the text to store, which the caller frees. */
char *plan_question_format(const struct plan_question *q);
/* Returns the stored text with a question of `decree why` added, and keeps all other fields,
 * even unknown fields. The caller frees it. */
char *plan_question_add_why(struct bytes text, int64_t number, const struct why_request *why);

#endif
