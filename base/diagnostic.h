/* A message about a mistake, in its parts. The code that finds the mistake knows its place and its
 * remedy. Other code quotes the source line, drops a repetition or adds advice, and would have to
 * guess these parts from a text. So they travel apart, and become text last:
 *
 *     on web1: web/conf.d/nginx.conf: web/templates/a:7:3: there is no field prot; write port
 *     context  via                    at                   cause                   remedy
 *
 * In a format, the first "; " ends the cause and begins the remedy. A semicolon within an argument
 * means nothing, so a user's text never changes the parts. */
#ifndef DECREE_BASE_DIAGNOSTIC_H
#define DECREE_BASE_DIAGNOSTIC_H

#include <stdarg.h>

#include "err.h"

struct source_place {
    const char *file;      /* nullptr: the message has no place */
    unsigned line, column; /* from 1; 0 if unknown */
};

#define AT_LINE(path, number) ((struct source_place){.file = (path), .line = (unsigned)(number)})
#define AT_FILE(path) AT_LINE(path, 0)
#define NOWHERE AT_FILE(nullptr)

/* A mistake has a kind if a lint and a render both find it, or if a render finds it again in each
 * round of a loop, or if a command adds advice to it. */
enum diagnostic_kind {
    DIAGNOSTIC_OTHER,
    DIAGNOSTIC_MISSING_KEY,   /* the subject is the key */
    DIAGNOSTIC_MISSING_FIELD, /* of a map in the values; the subject is its name */
    DIAGNOSTIC_NO_VALUE,      /* the template prints something else that is missing */
    DIAGNOSTIC_WHOLE_VALUE,   /* it prints a list or a map in Go's notation */
    DIAGNOSTIC_RANGE_OF_NUMBER,
    DIAGNOSTIC_SKIPPED_ZERO,  /* a condition leaves out the line of a false or 0 */
    DIAGNOSTIC_REPLACED_ZERO, /* `default` replaces a false or 0 */
    DIAGNOSTIC_BAD_VERB,      /* of printf */
    DIAGNOSTIC_KINDS
};
extern const char *const diagnostic_kind_names[DIAGNOSTIC_KINDS];

/* Only the cause is required; each other text may be nullptr. A diagnostic from a function of this
 * module owns its texts. Functions that take a `const` diagnostic also accept borrowed texts. */
struct diagnostic {
    struct source_place at;
    enum diagnostic_kind kind;
    const char *cause, *remedy;
    const char *subject; /* see the kind */
    const char *context; /* the circumstances, such as "with hosts/web1.yaml" */
    const char *via;     /* the places that lead to `at`, such as the service of a template */
    const char *scope;   /* who is concerned, such as "on web1, web2"; follows in parentheses */
    bool has_remedy_sentence; /* the remedy follows a full stop, and no semicolon */
};

_printf_(2, 3) struct diagnostic diagnostic_make(struct source_place at, const char *format, ...);
_printf_(2, 0) struct diagnostic
    diagnostic_vmake(struct source_place at, const char *format, va_list ap);
/* For a fixed sentence of Decree's own, which is divided like a format. */
struct diagnostic diagnostic_fixed(struct source_place at, const char *sentence);
struct diagnostic diagnostic_copy(const struct diagnostic *d);
void diagnostic_deinit(struct diagnostic *d);
#define _cleanup_diagnostic_ _cleanup_(diagnostic_deinit)

/* Replaces a text of a diagnostic, as in diagnostic_set(&d.scope, "on web1"). */
void diagnostic_set(const char **part, const char *text);
/* Replaces each text with the result of `rewrite`, which the diagnostic then owns. */
void diagnostic_rewrite(
    struct diagnostic *d, char *(*rewrite)(void *data, const char *text), void *data);
/* Gives it a remedy that is a sentence of its own, without the last full stop. */
void diagnostic_set_remedy_sentence(struct diagnostic *d, const char *sentence);
/* Puts the context before any earlier context. */
void diagnostic_add_context(struct diagnostic *d, const char *context);
/* Gives it this place. If it has a place already, that place is nearer to the mistake, so the new
 * place only leads to it. */
void diagnostic_locate(struct diagnostic *d, struct source_place at);
/* Gives it this place, and makes its former place and context a part of the cause. */
void diagnostic_relocate(struct diagnostic *d, struct source_place at);

/* Returns all parts as a text, which the caller frees. */
char *diagnostic_text(const struct diagnostic *d);
/* Returns the same without the places, which the caller frees. */
char *diagnostic_text_without_place(const struct diagnostic *d);
/* Whether both report the same mistake: they have the same line, kind and subject. Without a kind,
 * they also need the same cause. */
bool diagnostic_repeats(const struct diagnostic *a, const struct diagnostic *b);

/* ---- lists ---- */

/* Begin with {}. */
struct diagnostics {
    struct diagnostic *all; /* owned */
    size_t n;
};

/* These append a diagnostic, and return it. The result is valid until the list changes. */
_printf_(3, 4) struct diagnostic *diagnostics_add(
    struct diagnostics *list, struct source_place at, const char *format, ...);
struct diagnostic *diagnostics_add_copy(struct diagnostics *list, const struct diagnostic *d);
void diagnostics_add_all(struct diagnostics *list, const struct diagnostics *from);
/* Removes an item, and keeps the order of the rest. */
void diagnostics_drop(struct diagnostics *list, size_t position);
/* Whether the diagnostic repeats an item of the list. */
bool diagnostics_have(const struct diagnostics *list, const struct diagnostic *d);
/* Returns a line for each item, without the last line break. The caller frees the result. */
char *diagnostics_text(const struct diagnostics *list);
/* Leaves an empty list, which can be used again. */
void diagnostics_deinit(struct diagnostics *list);
#define _cleanup_diagnostics_ _cleanup_(diagnostics_deinit)

/* ---- errors with a place; in err.c ---- */

/* As err_set, for a mistake at this place:
 *     return err_at(reterr, -EINVAL, AT_LINE(path, line), "%s is unknown; remove it", name); */
_printf_(4, 5) int err_at(struct err *e, int code, struct source_place at, const char *format, ...);
/* As err_set, for a finished diagnostic. */
int err_take(struct err *e, int code, struct diagnostic d_consume);
/* As diagnostic_locate. The error may be nullptr. */
void err_locate(struct err *e, struct source_place at);

#endif
