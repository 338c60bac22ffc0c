/* Errors, warnings and notes about a site, in a form for people and editors:
 *
 *     site/values.yaml:3: error: the cause
 *         3 |    keepalive: 65
 *       The remedy.
 *
 * A message is a JSON object with "text", and as far as they are known "file", "line", "column" and
 * "source", which is {NUMBER: LINE}. The file is relative to the working directory. */
#ifndef DECREE_CLI_SITE_MESSAGE_H
#define DECREE_CLI_SITE_MESSAGE_H

#include <jansson.h>
#include <stdio.h>

#include "bytes.h"

struct site;

enum site_severity { SITE_ERROR, SITE_WARNING, SITE_NOTE, SITE_SEVERITIES };

/* All borrowed. */
struct site_sources {
    const struct site *site;
    const char *directory; /* NULL for a stored version */
    struct bytes marks;    /* of secrets, beside the marks of the site */
};

/* Takes an escaped line of the form "FILE:LINE: cause; remedy". The result is the caller's. */
json_t *site_message_make(const struct site_sources *from, const char *line);
/* Sets its "severity", and appends it unless the array has an equal message. Returns whether it is
 * new. */
bool site_messages_add(json_t *all, enum site_severity severity, json_t *message);
bool site_message_is(const json_t *message, enum site_severity severity);
void site_message_print(const json_t *message, FILE *out);

/* site_missing_keys.c: the remedy if a template on this line reads a key that the site lacks, and
 * the error names this key. The caller's; or NULL. */
char *site_advise_on_missing_key(
    const struct site *s, const char *file, unsigned line, const char *error);

#endif
