/* Before a change is written, each host renders it and runs its checks. This is the host's answer,
 * below PLAN_ANSWERS, with a line for each service that would change. For example, web1 answers
 * that nginx would get one new file, and that its check has passed. An answer to `decree why` is
 * stored under the same key. No answer contains values.
 *
 * Parsers accept any text, and the caller frees each returned text or JSON. */
#ifndef DECREE_FLEET_PLAN_ANSWER_H
#define DECREE_FLEET_PLAN_ANSWER_H

#include "amount.h"
#include "diagnostic.h"
#include "hazard.h"
#include "reason.h"

/* The result of a plan for a service. The worst comes first. */
enum plan_result {
    PLAN_REFUSED,
    PLAN_BROKEN, /* this result and the next three come from the command, never from a host */
    PLAN_SILENT,
    PLAN_PAUSED,
    PLAN_NO_ANSWER,
    PLAN_NOT_CHECKED,
    PLAN_NO_CHECK,
    PLAN_PASSED,
    PLAN_RESULTS
};
extern const char *const plan_result_names[PLAN_RESULTS];

static inline bool plan_result_agrees(enum plan_result result)
{
    return result >= PLAN_NO_CHECK;
}

/* After a failed check, the host runs it again with its current files. If it fails then too, the
 * change may not be at fault. */
enum plan_control { PLAN_CONTROL_NONE, PLAN_CONTROL_PASSED, PLAN_CONTROL_FAILED };

/* The facts about a changed service from which an apply chooses its canaries, batches and waits. */
struct plan_canary {
    const char *group; /* the group of the service; NULL if the service cannot have a canary */
    const char *order; /* the label `order` of the service on this host */
    int64_t branches;  /* a digest of the branches taken in its templates, never of values */
    int64_t settle_ms, drain_ms;
    const char *instance; /* the name of the announced instance that the service drains; or "" */
    bool drains_host;     /* it has `drain` without `announce` */
    struct amount pace;   /* how many hosts may change at a time; 0: all */
    bool restarts;        /* its reload restarts the program */
    bool is_unstarted;    /* the host has the service, but has never had working files */
    bool has_own_change;  /* it reads a changed key that no other host has */
    bool is_prepared;     /* a failed apply has run a setup of the service on this host */
    bool is_exempt;       /* the service has rollout = all, and so needs no canary */
    /* A file would lose more lines than shrink_max allows. */
    bool is_shrunk;
};

/* How a file of the host differs from the site, other than by the proposed change. */
enum drift_kind {
    DRIFT_DIFFERS, /* it was made or edited by hand, and is replaced or removed */
    DRIFT_MISSING, /* the file is missing, but the other files of a new service exist */
    DRIFT_KEEP,    /* it was edited, and stays */
    DRIFT_RESTORE, /* an original or an edit comes back */
    DRIFT_EXTRA,   /* the file lies in the directory of a tree, but belongs to no service */
    DRIFT_KINDS
};
extern const char *const drift_kind_names[DRIFT_KINDS];

enum { PLAN_DRIFT_MAX = 200 }; /* a line names so many files, and only counts the rest */

/* A line names so many bytes of deleted paths. With a list for each service, an answer that has
 * become large names only those in `files`. */
enum { PLAN_DELETED_BYTES_MAX = 96 * 1024 };

struct plan_drift {
    enum drift_kind kind;
    const char *path;
    /* The numbers of lines that differ between the host's file and the wanted file. */
    int64_t n_added, n_removed;
};

enum plan_unit_verb {
    PLAN_UNIT_STOP,
    PLAN_UNIT_START,
    PLAN_UNIT_RESTART,
    PLAN_UNIT_MASKED,
    PLAN_UNIT_VERBS
};
extern const char *const plan_unit_verb_names[PLAN_UNIT_VERBS];

enum { PLAN_UNITS_MAX = 200 }; /* a line names so many units for each verb */

enum plan_setup {
    PLAN_SETUP_NONE,
    /* Another service has a due setup, so owners, directories and checks are untested. */
    PLAN_SETUP_AWAITED,
    PLAN_SETUP_DUE, /* the service's own setup is due, which leaves the same things untested */
    PLAN_SETUPS
};

/* A service that would change. All is borrowed; texts are as in struct reason. */
struct plan_line {
    const char *service; /* "": the line concerns the whole host */
    enum plan_result result;
    struct reason reason;
    enum plan_control control;
    enum plan_setup setup;
    const char *reload;
    bool is_compared;     /* `files`, n_files, n_added and n_removed are valid */
    struct texts files;   /* the changed files; a long list is cut */
    struct texts deleted; /* the files that the host deletes, even those that `files` lacks */
    int64_t n_files, n_added, n_removed;
    struct bytes diff_key; /* the key of the diff below PLAN_DIFFS; may be empty */
    bool is_diff_sealed;   /* the diff is encrypted for the command; see SITE_PROPOSED_READER */
    bool is_undecided;     /* its check reads no changed file, and fails with the present files */
    bool is_edit;          /* the files differ only because somebody has edited them */
    struct diagnostics warnings;
    struct diagnostic error; /* the cause of `reason` in its parts; only valid with a line */
    struct hazards hazards;
    struct texts units[PLAN_UNIT_VERBS];
    struct plan_drift *drift;
    size_t n_drift;
    int64_t n_unnamed_drift;
    struct plan_canary canary;
};

/* The health of a host when an apply begins. */
struct host_health {
    struct texts failing;    /* the services that fail with their current files */
    struct texts left_down;  /* the services that have not worked since a failed apply */
    struct texts serving;    /* the services with a working URL in verify, also if they fail */
    bool cannot_connect;     /* no new connection reaches the store */
    int64_t n_failing_pages; /* how many URLs of `verify` fail */
};

struct host_health host_health_read(struct arena *a, const json_t *record);
void host_health_write(const struct host_health *health, json_t *record);

struct plan_answer {
    int64_t number; /* the number of the plan, or of the question */
    struct plan_line *lines;
    size_t n_lines;
    bool is_working;   /* its checks still run, and the real answer follows */
    bool is_returning; /* the checks wait for the end of its turn in an earlier apply */
    int64_t drain_ms;  /* with is_working: the rest of an earlier change's drain or pace */
    struct host_health health;
    bool is_to_why;
    /* For `decree why`: the key below PLAN_DIFFS with the output. If it is empty, `note` says
     * why. */
    struct bytes output_key;
    const char *note;
    struct arena memory;
};

/* Returns the answer in any text; free it with plan_answer_deinit. If the list of services is
 * unreadable, it has a single line PLAN_NOT_CHECKED. */
struct plan_answer plan_answer_parse(struct bytes text);
void plan_answer_deinit(struct plan_answer *a);

/* Returns a line about the whole host, and borrows `cause`. */
struct plan_line plan_line_of_host(enum plan_result result, const char *cause);
/* Returns whether the host would write a file or run a reload for this service. */
bool plan_line_changes(const struct plan_line *line);
bool plan_line_has_drift(const struct plan_line *line, enum drift_kind kind);
/* Returns the reason as a sentence, with the command that fetches the output. */
char *plan_line_note(const struct plan_line *line, const char *host);
/* Returns the line as it is stored, and as -o json prints it. */
json_t *plan_line_json(const struct plan_line *line, const char *host);

/* Start with {0}. */
struct plan_answer_writer {
    json_t *lines; /* owned */
    size_t bytes;
    struct host_health health;
};

/* Adds a line. If the answer becomes too large, it ends with a line PLAN_NOT_CHECKED, so that it
 * cannot pass for complete. */
void plan_answer_add(struct plan_answer_writer *w, const struct plan_line *line, const char *host);
/* These return the text to store: for running checks, for a plan, and for `decree why`. */
char *plan_answer_format_working(int64_t number, bool is_returning, uint64_t drain_ms);
char *plan_answer_format(const struct plan_answer_writer *w, int64_t number);
char *plan_answer_format_why(int64_t number, struct bytes output_key, const char *note);

#endif
