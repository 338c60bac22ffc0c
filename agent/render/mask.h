/* Hides secret values in a text for people: a diff of files, or the output of a command. */
#ifndef DECREE_AGENT_MASK_H
#define DECREE_AGENT_MASK_H

#include "diagnostic.h"
#include "mirror.h"
#include "recall.h"
#include "service.h"
#include "tree.h"

/* Begin with the marks, add keys, then apply it. */
struct mask {
    struct bytes marks;   /* borrowed */
    struct tree pieces;   /* its keys are the texts to hide */
    struct tree comments; /* lines to hide only where a text has all of the line */
    struct tree names;    /* of the services' units, pages and files; never hidden */
    struct tree derived;  /* further pieces, during mask_add_service */

    bool ignores_minimums; /* given; as in struct render_source, for mask_add_service */

    const char *diffed;       /* given, for mask_unknown_lines: the name of a service; or NULL */
    struct tree known_lines;  /* of each render of this service */
    struct tree secret_files; /* the dests of its files with secrets */
};

void mask_deinit(struct mask *m);
#define _cleanup_mask_ _cleanup_(mask_deinit)

/* Both ignore the keys that are not secret. */
void mask_add(struct mask *m, struct bytes key, struct bytes value);
/* Also adds the texts that the functions of its templates make of a secret. */
void mask_add_service(
    struct mask *m, const struct service *s, const struct mirror *values, struct recall *recall);
/* Appends the text with SECRET_MASK in place of each secret. The number of lines stays. */
void mask_apply(struct mask *m, struct bytes text, struct strbuf *out);
/* The same for each text of the diagnostic, in place. */
void mask_diagnostic(struct mask *m, struct diagnostic *d);
/* For another program. It has the secrets as plain text. */
void mask_pack(struct mask *m, struct strbuf *out);
/* Adds a packed mask to m. Returns false if the text is no such mask. */
bool mask_unpack(struct mask *m, struct bytes packed);
/* Appends a diff of the service m->diffed. A refused change or an edit leaves unknown secrets in
 * a file. So SECRET_MASK replaces each removed line of a secret file, unless a render has it. */
void mask_unknown_lines(struct mask *m, struct bytes diff, struct strbuf *out);
/* Appends a diff of these two files, with SECRET_MASK in place of each line of a private key. No
 * mark names a key that stands in a template, or that somebody has put into a host's file. */
void mask_private_keys(
    struct bytes diff, struct bytes before, struct bytes after, struct strbuf *out);

#endif
