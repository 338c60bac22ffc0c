/* Reads TOML 1.0, for the configuration of confd: its conf.d directory and its confd.toml.
 *
 * All of TOML's forms are read. Floats and dates have no use in confd's files: they are kept as
 * texts, so unknown names with such values cannot stop a file. Comments and booleans may also have
 * the forms of ini_file.h. */
#ifndef DECREE_AGENT_TOML_H
#define DECREE_AGENT_TOML_H

#include <stdbool.h>

#include "bytes.h"
#include "err.h"

enum {
    TOML_TEXT_MAX = 256 * 1024, /* far larger than any settings file */
    TOML_DEPTH_MAX = 32,        /* tables and lists within each other; the parser recurses */
    TOML_NAMES_MAX = 1000,      /* names of a table; a search compares them all */
};

enum toml_type { TOML_STRING, TOML_INTEGER, TOML_BOOL, TOML_OTHER, TOML_LIST, TOML_TABLE };

struct toml {
    enum toml_type type;
    int line;         /* where the value begins, from 1 */
    char *name;       /* owned; in the table around the value; NULL in a list */
    char *text;       /* owned; the string, without NUL bytes; of TOML_OTHER: as written */
    int64_t number;   /* of TOML_INTEGER; 0 or 1 of TOML_BOOL */
    struct toml **at; /* owned; the values of a list or table, in their order */
    size_t n;
    bool has_header; /* [name] or [[name]] stands in the text */
};

/* Parses text; messages call it file. Returns 0 and the table around everything, which the caller
 * frees, or -EINVAL with "FILE:LINE: what is wrong". */
int toml_parse(const char *file, struct bytes text, struct toml **ret, struct err *reterr);
/* NULL is accepted; returns NULL. */
struct toml *toml_free(struct toml *t);
/* Returns the value of a name, or NULL. As with confd, upper and lower case are equal if no
 * name matches exactly. table may be NULL or no table. */
const struct toml *toml_get(const struct toml *table, const char *name);
/* Returns "a string", "a number" … for messages. Static. */
const char *toml_type_name(enum toml_type type);

#endif
