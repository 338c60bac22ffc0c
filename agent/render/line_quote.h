/* A line of a rendered file with its origin, for people. */
#ifndef DECREE_AGENT_LINE_QUOTE_H
#define DECREE_AGENT_LINE_QUOTE_H

#include "service_render.h"

/* Appends the line, and the line of its template or copy. Appends nothing behind the end of the
 * file. It quotes no file with a private key, and none of a local service, whose
 * templates only root may read. The caller must mask all other secrets. */
void line_quote_append(
    const struct service *s, const struct rendered_file *f, size_t number, struct strbuf *out);
/* The keys of a line, without each key above another. The caller's. */
struct str_list line_quote_keys(const struct rendered_file *f, size_t number);

#endif
