/* A host's file according to a draft, by the rules of the agent. */
#ifndef DECREE_CLI_GIVEN_FILE_H
#define DECREE_CLI_GIVEN_FILE_H

#include "draft.h"

enum file_form { FORM_NONE, FORM_FILE, FORM_LINK, FORM_HANDWRITTEN };
enum file_option { OPTION_OWNER, OPTION_GROUP, OPTION_MODE, FILE_OPTIONS };

/* All borrowed. It also describes the present file of a server. */
struct given_file {
    enum file_form form;
    struct bytes contents; /* of a link, the target; without data if a secret is unknown */
    bool is_digest;        /* only the live version has this secret */
    bool is_secret;
    bool is_own;                       /* no other host has these contents */
    const char *options[FILE_OPTIONS]; /* NULL: the host's file keeps this attribute */
};

/* host NULL: a new host. */
struct given_file given_file_find(const struct draft *d, const char *host, const char *dest);
/* Whether adoption must leave a section of this dest alone: its author has made it a template, or
 * has added an option or a condition. */
bool given_file_is_handwritten(const struct draft *d, const char *dest);
/* Whether a dest without a handwritten section is a secret on any host. */
bool given_file_has_secret(const struct draft *d, const char *dest);

/* A secret may equal a public file. */
bool given_contents_equal(const struct given_file *a, const struct given_file *b);
/* Whether a host with the file `present` changes nothing if it gets `given`. */
bool given_file_fits(const struct given_file *given, const struct given_file *present);

/* ---- places ---- */

/* The path of the dest's copy below GROUP/files, the caller's. */
char *given_source(const struct draft *d, const char *dest);
/* The path of a copy in the site, the caller's. host NULL: the shared copy. */
char *given_copy_path(const struct draft *d, const char *host, const char *source, bool is_link);
/* The key of a secret's section, the caller's; NULL for any other section. */
char *given_secret_key(const struct draft *d, const struct draft_section *s);
/* The text of such a template, the caller's. */
char *given_secret_template(const char *key);
/* The path of a secret in its directory, the caller's. host NULL: for all hosts. */
char *given_secret_path(const char *host, const char *key);

#endif
