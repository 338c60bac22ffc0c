/* Collects the result of an apply, so that its two outputs agree. People get the text step by
 * step, and `-o json` gets all of it at the end (docs/reference/site.md). For example,
 * apply_result_add_untested prints "untested nginx on web3: …" at once, and adds the same facts
 * to the array "untested". */
#ifndef DECREE_CLI_APPLY_RESULT_H
#define DECREE_CLI_APPLY_RESULT_H

#include "site_message.h"
#include "turn_rows.h"

/* All owned. */
struct apply_result {
    bool is_json;
    struct strbuf text; /* the unprinted text */
    /* The printed rows of the site's changes, so that no diff is printed twice. */
    struct strbuf printed_rows;

    bool is_changed, is_written;
    /* The current version after the apply, and its revision; 0 if unknown. */
    int64_t version, revision;
    struct turn_rows turns;
    int gate_status;
    int64_t expected_ms; /* the least duration of the apply; only set together with `waves` */
    char *error;
    const char *public_cause; /* a static text for `error` that quotes nothing; or NULL */
    const char *signer;       /* the signer of the written version, or NULL; borrowed */

    /* The remaining members serve only the output. */
    json_t *files, *values, *rights, *kept_services, *given_up, *untested; /* arrays */
    /* The difference from the last version of a present signer, in rows as in `files` and `values`;
     * or NULL. */
    json_t *unverified;
    json_t *stops; /* an array with the causes of the apply's stop */
    struct site_messages messages;
    /* Like `untested`, for the gaps of a version that still counts as tested. A gap is a reason why
     * new files may not be in effect, such as a reload without a proof. */
    json_t *unproven;
    json_t *setups;    /* like `untested`, for the setups that have run */
    json_t *gaps;      /* {SERVICE: {REASON: {HOST: {}}}}, until these gaps go into `unproven` */
    json_t *undrained; /* as `gaps`; each host is true once it is printed */
    json_t *stopped_units; /* {UNIT: {HOST: {}}} for the units that stay stopped */
    json_t *closed_gaps;   /* its keys are the gaps that some host has disproved since */
    json_t *plan, *arrival, *revert, *waves, *troubles; /* each may be NULL */
    json_t *restart; /* the hosts of `decree restart` by their fates; or NULL */
};

struct apply_result apply_result_make(bool is_json);
void apply_result_deinit(struct apply_result *r);

/* Prints the text collected so far, and then this text. With -o json, it drops both. */
_printf_(2, 3) void apply_result_say(struct apply_result *r, const char *format, ...);
/* Prints a message of this severity, unless it was printed before, and keeps it for the JSON. */
void apply_result_tell(struct apply_result *r, const struct site_sources *from,
    enum site_severity severity, const struct diagnostic *d);
/* Prints a line "untested", and keeps it for the JSON. Both lists are arrays of names, and may
 * be empty. */
void apply_result_add_untested(
    struct apply_result *r, json_t *hosts_consume, json_t *services_consume, const char *why);
/* Prints a line "untested" with this reason, although the version counts as tested. */
void apply_result_add_unproven(struct apply_result *r, const char *why);
/* Collects the gaps from an answer of a host. Repeated gaps count once. */
void apply_result_note_gaps(struct apply_result *r, const char *host, const struct call_gaps *gaps);
/* Prints the collected gaps as "untested", although the version counts as tested. */
void apply_result_name_gaps(struct apply_result *r);
/* Prints how to start each unit that the hosts have left stopped. */
void apply_result_name_stopped_units(struct apply_result *r);
/* Collects a service that changes on this host without a drain. Repeated calls count once. */
void apply_result_note_undrained(
    struct apply_result *r, const char *service, const char *host, const char *why);
/* Prints the collected drains as "untested". A further call prints only the new entries. */
void apply_result_name_undrained(struct apply_result *r);
/* Prints each line of the array as a note, and keeps them. */
void apply_result_name_troubles(struct apply_result *r, json_t *lines_consume);
void apply_result_set_error(struct apply_result *r, const char *text);
/* Sets public_cause for a command that ends with this outcome and error. */
void apply_result_set_cause(struct apply_result *r, int outcome, const struct err *error);

/* Returns the whole result as JSON, which the caller owns. */
json_t *apply_result_json(const struct apply_result *r);
/* Prints the JSON, if that is the format. */
void apply_result_finish(const struct apply_result *r);

#endif
