/* The lines of a site's file that a message quotes. The output of a check ends up in the logs of
 * CI, so a line that may have a secret is left out. */
#ifndef DECREE_CLI_SOURCE_LINES_H
#define DECREE_CLI_SOURCE_LINES_H

#include "bytes.h"
#include "diagnostic.h"

struct site;
struct tree_entry;

/* All borrowed. */
struct site_sources {
    const struct site *site;
    const char *directory; /* nullptr for a stored version */
    struct bytes marks;    /* of secrets, beside the marks of the site */
};

struct source_lines {
    unsigned line; /* of the mistake, in the file as its author has written it; 0 if unknown */
    struct quoted_line {
        unsigned number;
        char *text; /* owned and escaped */
    } quoted[2];
    size_t n_quoted;
};

/* `line` counts in the file as the site has it, with its inferred keys. */
struct source_lines source_lines_find(
    const struct site_sources *from, const struct tree_entry *file, unsigned line);
void source_lines_deinit(struct source_lines *s);

#endif
