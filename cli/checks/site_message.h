/* Errors, warnings and notes about a site, in a form for people and editors:
 *
 *     site/values.yaml:3: error: the cause
 *         3 |    keepalive: 65
 *       The remedy.
 *
 * A message is a diagnostic with its severity, and with the facts that only the site can add: the
 * path from the working directory, the source lines, and advice about a missing key. */
#ifndef DECREE_CLI_SITE_MESSAGE_H
#define DECREE_CLI_SITE_MESSAGE_H

#include <jansson.h>
#include <stdio.h>

#include "name_set.h"
#include "source_lines.h"

enum site_severity { SITE_ERROR, SITE_WARNING, SITE_NOTE, SITE_SEVERITIES };

/* All owned. The texts may have any bytes, and are escaped only for the output. */
struct site_message {
    enum site_severity severity;
    struct diagnostic found;
    char *file; /* relative to the working directory; nullptr if the site has no such file */
    struct source_lines source;
    char *advice;     /* replaces the remedy; or nullptr */
    json_t *clusters; /* the names of the concerned clusters, if a check has several; or nullptr */
    bool is_repeated; /* an earlier message looks the same, since two services share a template */
};

/* Begin with {}. */
struct site_messages {
    struct site_message *all; /* owned */
    size_t n;
    struct name_set texts[SITE_SEVERITIES]; /* the whole text of each message, escaped */
    struct name_set looks;                  /* private */
};

/* Prints it, unless it is repeated. */
void site_message_print(const struct site_message *m, FILE *out);

/* Appends a message, unless the list has its whole text already. Returns it, or else nullptr. The
 * result is valid until the list changes. `from` may be nullptr if no site is known. */
const struct site_message *site_messages_add(struct site_messages *list,
    const struct site_sources *from, enum site_severity severity, const struct diagnostic *d);
/* The same for a message of another list. If it is appended, an empty message stays behind. */
void site_messages_move(struct site_messages *list, struct site_message *m);
size_t site_messages_count(const struct site_messages *list, enum site_severity severity);
/* These return an array for -o json, which the caller owns: of texts, or of objects. */
json_t *site_messages_texts(const struct site_messages *list, enum site_severity severity);
json_t *site_messages_json(const struct site_messages *list);
void site_messages_deinit(struct site_messages *list);

/* site_missing_keys.c: returns the remedy for a DIAGNOSTIC_MISSING_KEY, which the caller frees; or
 * nullptr if the template does not spell the key out in this line. */
char *site_advise_on_missing_key(const struct site *s, const struct diagnostic *d);

#endif
