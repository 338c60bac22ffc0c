/* The line of a template from which each line of a rendered file comes. Only a render with
 * template_env.origins collects them. */
#ifndef DECREE_TEMPLATES_LINE_ORIGINS_H
#define DECREE_TEMPLATES_LINE_ORIGINS_H

#include "buf.h"
#include "str_list.h"

/* The first two members are borrowed from the template. */
struct line_origin {
    const char *file;
    struct bytes source; /* all of the file */
    uint32_t line;
    struct str_list keys; /* owned: the keys that the line's actions read, without layers */
};

/* Begin with {0}. */
struct line_origins {
    struct line_origin *lines; /* owned; the first line of the output has the position 0 */
    size_t n;

    /* Private to the render. */
    const struct strbuf *out; /* NULL until a template writes */
    struct str_list keys;     /* of the running action */
    bool is_open, is_blank;   /* the last line has no line break yet, and only blanks */
};

void line_origins_deinit(struct line_origins *o);
/* Counts from 1. Has no line break, and is empty behind the last line. */
struct bytes text_line(struct bytes text, size_t number);

struct node;
struct render;

/* The node has written r->out from `start` on. inner: what the node's action has read, and the
 * lines of the templates that it has included. */
void line_origins_add(struct line_origins *o, const struct render *r, const struct node *n,
    size_t start, const struct line_origins *inner);

#endif
