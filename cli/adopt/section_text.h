/* The sections for the adopted files of a server. */
#ifndef DECREE_CLI_SECTION_TEXT_H
#define DECREE_CLI_SECTION_TEXT_H

#include "given_file.h"
#include "originals.h"

/* A path of a server. The texts lie in the arena of its originals. */
struct server_file {
    struct originals *o;
    const struct original *f; /* NULL: the server lacks the path */
    struct given_file present;
};

/* For a secret. Both are owned. */
struct secret_names {
    char *template; /* below GROUP/templates */
    char *key;
};

struct server_file server_file_of(struct originals *o, const struct original *f);

/* Whether a service file can spell this text as a value. */
bool section_can_quote(const char *text);
/* Whether the tree alone would give a new host another file or directory. */
bool section_is_needed(const struct draft *d, const struct server_file *s);
/* The options of the file's section, the caller's. */
char *section_options(const struct draft *d, const char *dest, const struct server_file *s,
    const struct secret_names *secret);
/* Appends the section to the draft. only_on may be NULL. */
void section_append(struct draft *d, const char *dest, const char *only_on, const char *options);
/* Appends a tree with the attributes of this file, and of the top directory of its server. */
void section_append_tree(struct draft *d, const struct server_file *usual);

#endif
