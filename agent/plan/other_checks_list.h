/* Finds the checks that a plan has still to run (other_checks.h). First each changed service notes
 * its files, and what has become of its checks. Then each service of the host adds the rest: its
 * own check if it is unchanged, and the checks of its unchanged files. */
#ifndef DECREE_AGENT_OTHER_CHECKS_LIST_H
#define DECREE_AGENT_OTHER_CHECKS_LIST_H

#include "check_run.h"

struct other_check {
    struct service *s; /* a reference */
    const struct command *command;
    char *dest; /* owned; nullptr for the check of the service */
    struct digest_id stamp;
    char *warning_output; /* owned; unless nullptr, it has passed with the new files already */
};

/* Begin with {}. It owns all members. */
struct other_checks_list {
    bool wants_all;             /* the caller may set it: no file changes, and all checks count */
    struct step_files files;    /* all changed files of the host */
    struct other_check *checks; /* those of a service follow each other */
    size_t n_checks;

    /* Private. */
    struct noted_service *noted;
    size_t n_noted;
    bool has_unseen_files; /* some check has run without the files of another service */
};

enum noted_checks {
    CHECKED_IN_STEP, /* they have seen the files of all services with this value */
    CHECKED_ALONE,
    NOT_TO_CHECK, /* the service goes, or waits for a setup */
};

/* Copies what it needs of the run's change, which the host would take. */
void other_checks_list_note(
    struct other_checks_list *l, const struct check_run *run, enum noted_checks checks);
/* After all notes. is_off: the service is switched off, unless the plan changes that. */
void other_checks_list_add(
    struct other_checks_list *l, const struct service *s, bool is_off, const struct state_dir *dir);
void other_checks_list_deinit(struct other_checks_list *l);

#endif
