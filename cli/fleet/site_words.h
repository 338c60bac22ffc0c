/* The applies of the site in words and tables, for several commands. Each text is the caller's, and
 * is not yet escaped. */
#ifndef DECREE_CLI_SITE_WORDS_H
#define DECREE_CLI_SITE_WORDS_H

#include "site_state.h"

/* "ci", or the author if the user is unknown. Borrowed. */
const char *site_entry_user(const struct site_entry *e);
/* "8", "(9)" without a write, or "-" for a restart. */
char *site_entry_cell(const struct site_entry *e);
/* As site_entry_cell, but "-" for a hidden number. */
char *site_entry_shown_cell(const struct site_state *s, const struct site_entry *e);
/* "version 8 by ci (runner@build), 3 h ago, from commit 4748dcbf: new certificate" */
char *site_entry_sentence(const struct site_entry *e);
/* "failed on web3: nginx: verify-failed: …", "silent: web4", another error, or "". */
char *site_entry_trouble(const struct site_entry *e);
/* "the bake after wave 1, 4 min left; 3 of 12 hosts have passed" */
char *site_entry_progress(const struct site_entry *e);
/* Its message, and in brackets its trouble or its progress. */
char *site_entry_notes(const struct site_entry *e);

/* A result has the name that the apply has printed for it. */
const char *report_result_word(enum report_result result);
/* "canary", or "wave 2 (zone)" */
char *report_row_step(const struct report_row *row);
/* "nginx: verify-failed: …", or "" */
char *report_row_reason(const struct report_row *row);

/* For -o json; both are the caller's. The state has "live", "running", "failed" and "frozen". */
json_t *site_entry_json(const struct site_entry *e);
json_t *site_state_json(const struct site_state *s);

/* As table_print_pair, but prints nothing for an empty text. */
void print_field(const char *label, char *text_consume);
/* Of an apply or a restart that has failed or was interrupted. */
void site_entry_print_failure(const struct site_entry *e, bool has_cause);
/* The live version, a running apply, and the last apply if it has failed. */
void site_state_print(const struct site_state *s);

#endif
