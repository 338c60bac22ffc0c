/* The texts and gRPC statuses of all error codes, from the table in err.h, and errors with a text.
 */
#include "err.h"

#include <stdarg.h>
#include <string.h>

#include "alloc.h"
#include "diagnostic.h"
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

int err_take(struct err *e, int code, struct diagnostic d_consume)
{
    decree_assert(code != 0);
    if (e == NULL) {
        diagnostic_deinit(&d_consume);
        return code;
    }
    err_clear(e);
    e->code = code;
    e->parts = xmemdup(&d_consume, sizeof(d_consume));
    e->text = diagnostic_text(e->parts);
    return code;
}

_printf_(4, 0) static int fill(
    struct err *e, int code, struct source_place at, const char *format, va_list ap)
{
    decree_assert(code != 0);
    return e != NULL ? err_take(e, code, diagnostic_vmake(at, format, ap)) : code;
}

int err_set(struct err *e, int code, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    code = fill(e, code, NOWHERE, fmt, ap);
    va_end(ap);
    return code;
}

int err_at(struct err *e, int code, struct source_place at, const char *format, ...)
{
    va_list ap;

    va_start(ap, format);
    code = fill(e, code, at, format, ap);
    va_end(ap);
    return code;
}

int err_copy(struct err *e, const struct err *from)
{
    if (e != NULL) {
        (void)err_take(e, from->code, diagnostic_copy(from->parts));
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

static void renew_text(struct err *e)
{
    free(e->text);
    e->text = diagnostic_text(e->parts);
}

void err_prefix(struct err *e, const char *fmt, ...)
{
    _cleanup_free_ char *context = NULL;
    va_list ap;

    if (e == NULL || e->text == NULL) {
        return;
    }
    va_start(ap, fmt);
    context = xvasprintf(fmt, ap);
    va_end(ap);
    diagnostic_add_context(e->parts, context);
    renew_text(e);
}

void err_locate(struct err *e, struct source_place at)
{
    if (e != NULL && e->text != NULL) {
        diagnostic_locate(e->parts, at);
        renew_text(e);
    }
}

void err_clear(struct err *e)
{
    if (e->parts != NULL) {
        diagnostic_deinit(e->parts);
    }
    free(e->parts);
    free(e->text);
    *e = (struct err){0};
}
