/* Runs the checks of a change one after the other, for a cycle or for a plan. In a trial, the
 * failing files of a set with on_error = skip are found and left out (sieve.h).
 *
 * A check that opens none of the changed files is *blind*, and must run again after the swap. Its
 * failure stands only if the present files pass. */
#ifndef DECREE_AGENT_CHECK_RUN_H
#define DECREE_AGENT_CHECK_RUN_H

#include "check_source.h"
#include "finding.h"
#include "service_command.h"
#include "sieve.h"
#include "step_files.h"

enum check_place {
    CHECK_IN_TRIAL, /* all checks; they see the new files in their places */
    CHECK_STAGED,   /* without a trial: the checks that name {{.src}} */
    CHECK_LIVE,     /* after the swap: the other checks, or only the blind check */
};

enum check_result {
    CHECK_PASSED,
    CHECK_FAILED,
    CHECK_UNDECIDED,  /* a blind check fails with the present files too */
    CHECK_IMPOSSIBLE, /* the mounts of the trial have failed */
};

/* A check that has passed in a plan, and has printed a warning. */
struct warned_check {
    size_t position; /* 0 for the check of the service, else the index of its file plus 1 */
    char *output;    /* owned */
};

struct check_run {
    /* Given, and borrowed. */
    struct service_command command; /* with its given members */
    struct change *change;
    struct rendered *rendered;
    bool hides_causes; /* from the reason of a left-out file */
    void (*done)(struct check_run *run);
    bool is_known; /* the installed service has the same check; a new check may just be mistyped */
    /* Returns the files of the whole step; NULL if no other service has any. Or NULL. */
    const struct trial_base *(*find_base)(struct check_run *run);

    bool awaits_step; /* the caller's note: the files of other services are not ready */

    /* Found. `command` has the details of the last check. */
    enum check_result result;
    bool has_verdict;       /* the last check has run to its end, or to its timeout */
    struct finding failure; /* of the last check that has failed, also in the sieve */
    size_t n_tries_without_edits;
    bool is_blind;               /* the check of the service, in each of its runs */
    struct warned_check *warned; /* owned */
    size_t n_warned;

    /* Private. */
    enum check_place place;
    size_t next;       /* 0 is the check of the service, and the checks of its files follow */
    unsigned put_mark; /* file_put_mark at the start, or at the last repetition */
    unsigned n_repetitions;
    bool is_canceled;
    int output_fd; /* of the command, while it has none */
    struct trial_file *trial_files;
    struct trial trial;
    bool is_alone; /* the mounts for the rest of the step have failed */
    struct sieve sieve;
    struct check_source source;
};

/* For is_known. installed may be NULL. */
bool check_is_known(const struct service *s, const struct service *installed);
/* For disarms_chown in struct trial. */
bool check_would_chown(const struct service *s);
/* Returns false if there is no such check. Else `done` follows, later. */
bool check_run_start(struct check_run *run, enum check_place place);
/* The file of the last check; NULL for the check of the service. */
const struct rendered_file *check_run_checked_file(const struct check_run *run);
/* Runs the failed check again with the present files. `done` follows; command.ok has the result. */
void check_run_control(struct check_run *run);
/* `done` follows, with CHECK_FAILED. Does nothing unless a check runs. */
void check_run_cancel(struct check_run *run);
/* Frees what belongs to the change. The given members stay. */
void check_run_reset(struct check_run *run);

#endif
