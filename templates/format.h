/* print, println and printf: values as Go's package fmt writes them. */
#ifndef DECREE_TEMPLATES_FORMAT_H
#define DECREE_TEMPLATES_FORMAT_H

#include "buf.h"
#include "diagnostic.h"
#include "value.h"

enum {
    /* Lists and maps inside one another. Only a loop that nests maps reaches this depth. */
    FORMAT_DEPTH_MAX = 500,
    FORMAT_WIDTH_MAX = 1000000, /* as in Go; of a precision as well */
};

enum format_style { FORMAT_PRINT, FORMAT_PRINTLN };

/* Appends the values. Returns false when out would grow beyond size_max bytes, or when values nest
 * deeper than FORMAT_DEPTH_MAX; out then holds the beginning. */
bool format_values(struct strbuf *out, size_t size_max, enum format_style style,
    const struct value *args, size_t n);
/* Likewise, by a format. Also returns false for an unsupported directive and then fills
 * ret_refused, which must be empty, with the directive and its substitute. */
bool format_printf(struct strbuf *out, size_t size_max, struct bytes format,
    const struct value *args, size_t n, struct err *ret_refused);

#endif
