/* The values of consul-template's settings. A later value wins, and templates add up. */
#ifndef DECREE_DAEMON_CT_SETTINGS_H
#define DECREE_DAEMON_CT_SETTINGS_H

#include "arena.h"
#include "ct_names.h"
#include "err.h"

enum { CT_TEMPLATES_MAX = 10000, CT_LIST_MAX = 200 /* words of a command, or patterns */ };

struct ct_value {
    const char *origin; /* "FILE:LINE: name", "-flag" or "VARIABLE" */
    const char *text;
    uint64_t number;       /* of a boolean, a signal, a level or a mode; of a duration in ms */
    struct ct_value *next; /* in a list */
};

struct ct_block {
    const char *origin;
    struct ct_value *values[CT_END]; /* NULL: not set */
};

/* Begin with {0}. */
struct ct_settings {
    struct ct_block top;
    struct ct_block *templates; /* owned */
    size_t n_templates;
    struct arena arena; /* owns all values and texts */
};

void ct_settings_deinit(struct ct_settings *s);

/* An empty text counts as not set. */
const char *ct_text(const struct ct_block *b, enum ct_id id, const char *otherwise);
uint64_t ct_number(const struct ct_block *b, enum ct_id id, uint64_t otherwise);

/* All readers return 0, or an error with its place. */

/* ---- ct_flags.c ---- */

int ct_read_flags(struct ct_settings *s, char *const *argv, struct err *reterr);
int ct_read_environment(struct ct_settings *s, char *const *variables, struct err *reterr);
void ct_print_flags(void);

/* ---- ct_files.c ---- */

int ct_read_text(struct ct_settings *s, const char *file, struct bytes text, struct err *reterr);
/* A file, or all files below a directory. */
int ct_read_path(struct ct_settings *s, const char *path, struct err *reterr);

/* ---- for the readers ---- */

/* Does a spelling of ct_names.h match? */
bool ct_is_spelling(const char *spellings, const char *name);
/* ", did you mean X?" among the rows from `begin` to `end`, or "". The caller's. */
char *ct_suggest(const char *name, int begin, int end, bool is_flag);
/* Checks and copies the value. Appends it to a list or command. */
int ct_set(struct ct_settings *s, struct ct_block *b, enum ct_id id, struct ct_value value,
    struct err *reterr);
/* Valid until the next call. NULL with an error beyond CT_TEMPLATES_MAX. */
struct ct_block *ct_add_template(struct ct_settings *s, const char *origin, struct err *reterr);

#endif
