/* The texts and gRPC statuses of all error codes, from the table in err.h, and errors with a text.
 */
#include "err.h"

#include <stdarg.h>
#include <string.h>

#include "alloc.h"
#include "grpc.h"

struct row {
    const char *text;
    int grpc;
};

static const struct row rows[] = {
#define X(name, text, grpc) {text, GRPC_##grpc},
    DECREE_ERRORS(X)
#undef X
};

static const struct row *row_of(int code)
{
    int i = -code - DECREE_E_FIRST_ - 1;

    return i >= 0 && i < (int)ARRAY_SIZE(rows) ? &rows[i] : NULL;
}

const char *err_text(int code)
{
    const struct row *row = row_of(code);

    if (row != NULL) {
        return row->text;
    }
    return code < 0 ? strerror(-code) : "no error";
}

int err_grpc_status(int code)
{
    const struct row *row = row_of(code);

    if (row != NULL) {
        return row->grpc;
    }
    return code == 0 ? GRPC_OK : GRPC_INTERNAL;
}

int err_set(struct err *e, int code, const char *fmt, ...)
{
    va_list ap;

    decree_assert(code != 0);
    if (e == NULL) {
        return code;
    }
    err_clear(e);
    va_start(ap, fmt);
    e->text = xvasprintf(fmt, ap);
    va_end(ap);
    e->code = code;
    return code;
}

int err_copy(struct err *e, const struct err *from)
{
    if (e != NULL) {
        (void)err_set(e, from->code, "%s", from->text);
        e->cause = from->cause;
    }
    return from->code;
}

int err_because(struct err *e, int code, const char *fmt, ...)
{
    _cleanup_free_ char *text = NULL;
    va_list ap;

    va_start(ap, fmt);
    text = xvasprintf(fmt, ap);
    va_end(ap);
    return err_set(e, code, "%s: %s", text, err_text(code));
}

void err_prefix(struct err *e, const char *fmt, ...)
{
    _cleanup_free_ char *context = NULL;
    char *text;
    va_list ap;

    if (e == NULL || e->text == NULL) {
        return;
    }
    va_start(ap, fmt);
    context = xvasprintf(fmt, ap);
    va_end(ap);
    text = xasprintf("%s: %s", context, e->text);
    free(e->text);
    e->text = text;
}

void err_clear(struct err *e)
{
    free(e->text);
    *e = (struct err){0};
}
