#ifndef DECREE_BASE_REPLACE_H
#define DECREE_BASE_REPLACE_H

#include "buf.h"

/* Returns the text with `to` in place of each `from`, which is not empty. The caller's. */
static inline char *text_replace(const char *text, const char *from, const char *to)
{
    struct strbuf out = {0};

    for (const char *at; (at = strstr(text, from)) != NULL; text = at + strlen(from)) {
        strbuf_printf(&out, "%.*s%s", (int)(at - text), text, to);
    }
    strbuf_append_str(&out, text);
    return strbuf_take_cstr(&out);
}

#endif
