/* Tries proposed values on one service: renders, compares and checks. It runs beside the service's
 * cycle, and writes nothing into the directories of the service. */
#ifndef DECREE_AGENT_PLAN_SERVICE_H
#define DECREE_AGENT_PLAN_SERVICE_H

#include "extra_files.h"
#include "mirror.h"
#include "other_checks_list.h"
#include "plan_files.h"
#include "plan_question.h"
#include "service_command.h"
#include "state_dir.h"
#include "step_files.h"
#include "tree.h"

struct plan_service;
struct readset;

struct plan_service_env {
    struct service_command command; /* with its given fields */
    const struct state_dir *dir;
    const char *drain_file; /* or NULL */
    /* Borrowed until done, or until the cancel. */
    const struct mirror *values; /* with the proposed values */
    const struct tree *changed;  /* their keys */
    const struct plan_question *question;
    const struct service *present; /* the host's definition, or NULL; only for the start */
    struct other_dests others;     /* consumed; only with finds_extras */
    int64_t number;                /* of the plan */
    bool finds_extras;
    bool repairs_drift; /* of all services */
    bool wants_diff;
    enum plan_sight sight;
    bool is_new;       /* the definition is proposed too */
    bool is_retried;   /* the host has failed the current version of it */
    bool is_off;       /* the present definition is switched off */
    bool is_restart;   /* it only checks its present files */
    bool sees_changes; /* a changed key lies in its scopes */
    bool is_retired;   /* it has no files any more */
    bool has_new_commands;
    enum plan_setup setup;
    bool is_prepared;           /* as in struct plan_canary */
    bool has_new_list;          /* of given-up files, which may give it work */
    struct wanted_paths *paths; /* borrowed, as the values are */
    /* The changed files of the version, borrowed as the values are. NULL: it has no part in them.
     */
    struct step_files *step;
    struct step_base *step_base;            /* likewise */
    struct other_checks_list *other_checks; /* likewise; NULL if the plan runs no checks */
    bool only_adds_to_step;                 /* it runs no check, and its line does not count */
    /* The keys with these reads that any current service ignores; sorted, and the caller's. */
    struct tree (*list_ignored)(void *data, const struct readset *reads);
    /* Called once, later. The line is borrowed; NULL if no file would change. */
    void (*done)(void *data, const struct plan_line *line, struct bytes diff);
    void *data;
};

/* The result frees itself after done. */
struct plan_service *plan_service_start(
    const struct plan_service_env *env, const struct service *s);
/* Ends a running check. done follows with NULL. */
void plan_service_cancel(struct plan_service *t);
/* The reload for a line, the caller's. */
char *plan_service_reload(const struct service *s);

#endif
