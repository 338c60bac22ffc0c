/* The result of an apply. People get its text step by step, and `-o json` gets all of it
 * at the end (docs/reference/site.md). */
#ifndef DECREE_CLI_APPLY_RESULT_H
#define DECREE_CLI_APPLY_RESULT_H

#include "site_message.h"
#include "turn_rows.h"

/* All owned. */
struct apply_result {
    bool is_json;
    struct strbuf text;         /* until it is printed */
    struct strbuf printed_rows; /* of the site's changes, so that no diff is printed twice */

    bool is_changed, is_written;
    int64_t version, revision; /* of the current version after the apply; 0: not known */
    struct turn_rows turns;
    int gate_status;
    int64_t expected_ms; /* with `waves` */
    char *error;
    const char *signer; /* borrowed; of the written version, or NULL */

    /* Only for the output. */
    json_t *files, *values, *rights, *kept_services, *given_up, *untested, *warnings; /* arrays */
    json_t *unverified; /* NULL, or rows as in `files` and `values`, against the verified version */
    json_t *stops;      /* an array: the causes of its stop */
    json_t *messages;   /* an array; site_message.h */
    json_t *unproven;   /* an array like `untested` */
    json_t *setups;     /* likewise: the setups that have run */
    json_t *gaps; /* until then: by service and reason, an object with the names of the hosts */
    json_t *undrained;   /* as `gaps`; each host is true once it is printed */
    json_t *closed_gaps; /* an object with reasons */
    json_t *plan, *arrival, *revert, *waves, *troubles; /* or NULL */
};

struct apply_result apply_result_make(bool is_json);
void apply_result_deinit(struct apply_result *r);

/* Prints the collected text, and this text. */
_printf_(2, 3) void apply_result_say(struct apply_result *r, const char *format, ...);
/* Prints each line as a warning, and keeps it. */
void apply_result_tell(struct apply_result *r, const struct site_sources *from,
    enum site_severity severity, struct bytes lines);
/* Both lists are arrays of names, and may be empty. */
void apply_result_add_untested(
    struct apply_result *r, json_t *hosts_consume, json_t *services_consume, const char *why);
/* Prints it as untested, although the version counts as tested. */
void apply_result_add_unproven(struct apply_result *r, const char *why);
/* May be repeated for a host. */
void apply_result_note_gaps(struct apply_result *r, const char *host, const struct call_gaps *gaps);
/* Prints them as untested, although the version counts as tested. */
void apply_result_name_gaps(struct apply_result *r);
/* May be repeated for a host. */
void apply_result_note_undrained(
    struct apply_result *r, const char *service, const char *host, const char *why);
/* As apply_result_name_gaps. A further call prints only the news. */
void apply_result_name_undrained(struct apply_result *r);
/* Prints each line of the array as a note, and keeps them. */
void apply_result_name_troubles(struct apply_result *r, json_t *lines_consume);
void apply_result_set_error(struct apply_result *r, const char *text);

/* The caller's. */
json_t *apply_result_json(const struct apply_result *r);
/* Prints the JSON, if that is the format. */
void apply_result_finish(const struct apply_result *r);

#endif
