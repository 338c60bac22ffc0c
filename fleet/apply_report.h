/* Records the result of each host in an apply, so that other people can follow it. For example, a
 * row has web2 and web3 as passed in wave 1, and another has the failure of nginx on web4. The
 * command rewrites the report while the apply runs, and it stays as long as the record of the
 * apply. The report is only for display. It has no output of a command unless the service sets
 * report_output.
 *
 * The parser copies all texts into the arena, and returns "" for an absent text. A writer may also
 * pass NULL. */
#ifndef DECREE_FLEET_APPLY_REPORT_H
#define DECREE_FLEET_APPLY_REPORT_H

#include "fleet_json.h"

enum report_result {
    REPORT_FAILED,
    REPORT_HELD,
    REPORT_BROKEN,
    REPORT_SILENT,
    REPORT_PAUSED,
    REPORT_WAITING,
    REPORT_UNTOUCHED, /* the apply has ended before the turn of the host */
    REPORT_TESTING,   /* the host is installing or verifying the version */
    REPORT_PASSED,
    REPORT_BACK, /* the host has had the version, and has rolled back */
    REPORT_ARRIVED,
    REPORT_RESULTS
};
extern const char *const report_result_names[REPORT_RESULTS];

enum report_step { STEP_PLAN, STEP_CANARY, STEP_WAVE, STEP_WITNESS, STEP_WRITE, REPORT_STEPS };
extern const char *const report_step_names[REPORT_STEPS];

/* Hosts with the same result share a row. */
struct report_row {
    enum report_step step;
    int64_t wave; /* the number of the wave for STEP_WAVE; 0 if it is not known yet */
    const char *zone;
    enum report_result result;
    const char *service, *reason;
    const char *further_lines; /* the output of a failed command after the line in `reason` */
    /* A name in each line. In a huge fleet, the list is cut, and n_hosts still counts all hosts. */
    const char *hosts;
    int64_t n_hosts;
};

struct apply_report {
    int64_t plan; /* the number of the plan, by which hosts find the output of their commands */
    const char *phase;        /* the phase of a running apply, in words */
    int64_t bake_ends_ms;     /* since 1970; 0: there is no bake now */
    const char *error;        /* why the apply has ended, unless a row says it */
    bool is_error_public;     /* `error` is a fixed text, and so quotes no file of the site */
    const char *public_cause; /* a fixed text that stands for any other `error` */
    struct report_row *rows;
    size_t n_rows;
};

/* Returns the report in a stored text. An invalid text gives an empty report. */
struct apply_report apply_report_parse(struct arena *a, struct bytes text);
/* Returns the text to store, which the caller frees. `r` has a row for each host; hosts with the
 * same result are merged into one row. */
char *apply_report_format(const struct apply_report *r);
/* Returns a copy of the stored text for readers without access to the site. An error may quote a
 * file, and is then replaced by public_cause. The caller frees the result. */
char *apply_report_make_public(struct bytes text);
/* Returns the report as `decree site log` prints it in JSON. The caller owns the result. */
json_t *apply_report_json(const struct apply_report *r);

/* Returns the first row with the worst result. Returns NULL if no host is failed, held, broken,
 * silent or paused. */
const struct report_row *apply_report_trouble(const struct apply_report *r);
/* Returns the row of this host, or NULL if the report does not name it. */
const struct report_row *apply_report_find(const struct apply_report *r, const char *host);
/* Returns the names of the row's hosts as a JSON array, which the caller owns. */
json_t *report_row_hosts(const struct report_row *row);

#endif
