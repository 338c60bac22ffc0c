/* What has become of each host in an apply. The command rewrites it while the apply runs, and it
 * stays as long as the record of the apply. It only informs people: nothing decides by it. It has
 * no output of a command, since only `decree why` may show that.
 *
 * The texts of a reader lie in its arena, and an absent text is "". A writer may also give NULL. */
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
    REPORT_UNTOUCHED, /* the apply has ended before its turn */
    REPORT_TESTING,   /* it installs or verifies the version */
    REPORT_PASSED,
    REPORT_BACK, /* it has had the version, and has its previous files */
    REPORT_ARRIVED,
    REPORT_RESULTS
};
extern const char *const report_result_names[REPORT_RESULTS];

enum report_step { STEP_PLAN, STEP_CANARY, STEP_WAVE, STEP_WITNESS, STEP_WRITE, REPORT_STEPS };
extern const char *const report_step_names[REPORT_STEPS];

/* Hosts with the same result share a row. */
struct report_row {
    enum report_step step;
    int64_t wave; /* of STEP_WAVE; 0: not yet known */
    const char *zone;
    enum report_result result;
    const char *service, *reason;
    const char *hosts; /* a name in each line. A huge fleet has only the first names */
    int64_t n_hosts;
};

struct apply_report {
    int64_t plan;         /* its number, by which hosts know their outputs */
    const char *phase;    /* of a running apply, in words */
    int64_t bake_ends_ms; /* since 1970; 0: there is no bake now */
    const char *error;    /* why the apply has ended, unless a row says it */
    bool is_error_public; /* it is a fixed text, and so quotes no file */
    struct report_row *rows;
    size_t n_rows;
};

/* Takes any text. */
struct apply_report apply_report_parse(struct arena *a, struct bytes text);
/* Takes a row for each host, and merges them. The caller's. */
char *apply_report_format(const struct apply_report *r);
/* The stored text, with a fixed error in the place of any other error. The caller's. */
char *apply_report_make_public(struct bytes text);
/* For `decree site log`. */
json_t *apply_report_json(const struct apply_report *r);

/* The first row with the worst result, unless that result is no trouble; else NULL. */
const struct report_row *apply_report_trouble(const struct apply_report *r);
/* NULL if the report does not name the host. */
const struct report_row *apply_report_find(const struct apply_report *r, const char *host);
/* The caller's. */
json_t *report_row_hosts(const struct report_row *row);

#endif
