/* A formatter writes one value after the other, each with the flags, the width and the precision
 * of its directive. As in Go, a wrong verb for a value writes a complaint such as
 * "%!d(string=x)" into the output: existing files contain such texts. A directive of Go without
 * support here ends the render, so that no file changes silently. */
#include "format.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>

#include "gonum.h"
#include "gotext.h"

struct formatter {
    struct strbuf *out;
    size_t size_max;
    bool failed; /* nothing more is written */
    struct err *refused;
    struct bytes directive; /* as written, for messages */
    char verb;
    bool minus, plus, zero, has_width, has_prec;
    int width, prec;
    int depth;
    struct strbuf scratch; /* a text whose padding depends on its length */
};

static void write_value(struct formatter *f, const struct value *v, char verb);

/* ---- output ---- */

static bool has_room(struct formatter *f, size_t n)
{
    decree_assert(f->depth <= FORMAT_DEPTH_MAX);
    f->failed = f->failed || n > f->size_max || f->out->len > f->size_max - n;
    return !f->failed;
}

static void put(struct formatter *f, struct bytes s)
{
    if (has_room(f, s.len)) {
        strbuf_append_bytes(f->out, s);
    }
    decree_assert(f->failed || f->out->len <= f->size_max);
}

static void put_str(struct formatter *f, const char *s)
{
    decree_assert(s != NULL);
    put(f, bytes_str(s));
}

static void put_repeated(struct formatter *f, char c, size_t n)
{
    decree_assert(c == ' ' || c == '0');
    if (n > 0 && has_room(f, n)) {
        memset(strbuf_reserve(f->out, n), c, n);
        f->out->len += n;
    }
}

static size_t padding_of(const struct formatter *f, size_t len)
{
    decree_assert(!f->has_width || (f->width >= 0 && f->width <= FORMAT_WIDTH_MAX));
    return f->has_width && (size_t)f->width > len ? (size_t)f->width - len : 0;
}

static void put_padded(struct formatter *f, struct bytes s)
{
    size_t padding = f->has_width ? padding_of(f, text_rune_count(s)) : 0;

    decree_assert(!f->minus || !f->zero);
    put_repeated(f, f->zero ? '0' : ' ', f->minus ? 0 : padding);
    put(f, s);
    put_repeated(f, ' ', f->minus ? padding : 0);
}

/* Zeros fill the width between the sign and the digits, spaces fill it outside. */
static void put_number(struct formatter *f, bool negative, struct bytes digits, bool zero)
{
    size_t sign = negative || f->plus ? 1 : 0;
    size_t padding = padding_of(f, sign + digits.len);

    decree_assert(!f->minus || !zero);
    put_repeated(f, ' ', f->minus || zero ? 0 : padding);
    if (sign > 0) {
        put_str(f, negative ? "-" : "+");
    }
    put_repeated(f, '0', zero ? padding : 0);
    put(f, digits);
    put_repeated(f, ' ', f->minus ? padding : 0);
}

/* ---- complaints ---- */

/* "%!d(string=x)" */
static void complain(struct formatter *f, const struct value *v, char verb)
{
    decree_assert(verb != 'v'); /* %v fits each value, so the recursion ends */
    put_str(f, "%!");
    put(f, bytes_make(&verb, 1));
    put_str(f, "(");
    if (value_is_nil(v)) {
        put_str(f, "<nil>");
    } else {
        put_str(f, value_type_name(v->type));
        put_str(f, "=");
        write_value(f, v, 'v');
    }
    put_str(f, ")");
}

static void refuse(struct formatter *f, const char *what)
{
    decree_assert(f->refused != NULL); /* only printf refuses */
    if (!f->failed) {
        struct diagnostic d = diagnostic_fixed(NOWHERE, what);
        _cleanup_free_ char *cause =
            xasprintf("%.*s%s", (int)f->directive.len, (const char *)f->directive.data, d.cause);

        diagnostic_set(&d.cause, cause);
        (void)err_take(f->refused, -EINVAL, d);
        f->failed = true;
    }
}

/* ---- values ---- */

static void write_string(struct formatter *f, struct bytes s, const struct value *v, char verb)
{
    size_t end = 0, width;

    if (f->has_prec && verb == 'x') {
        end = MIN((size_t)f->prec, s.len);
    } else {
        for (int i = 0; f->has_prec && i < f->prec && end < s.len; i++) {
            (void)text_decode(bytes_from(s, end), &width);
            end += width;
        }
    }
    decree_assert(end <= s.len);
    if (f->has_prec) {
        s.len = end;
    }
    strbuf_clear(&f->scratch);
    switch (verb) {
    case 'v':
    case 's':
        put_padded(f, s);
        return;
    case 'q':
        text_quote(&f->scratch, s);
        break;
    case 'x':
        for (size_t i = 0; i < s.len; i++) {
            strbuf_append_char(&f->scratch, "0123456789abcdef"[s.data[i] >> 4]);
            strbuf_append_char(&f->scratch, "0123456789abcdef"[s.data[i] & 15]);
        }
        break;
    default:
        complain(f, v, verb);
        return;
    }
    put_padded(f, strbuf_bytes(&f->scratch));
}

static void write_int(struct formatter *f, const struct value *v, char verb)
{
    bool negative = v->u.i < 0;
    unsigned long long u = negative ? 0 - (unsigned long long)v->u.i : (unsigned long long)v->u.i;
    char digits[24]; /* of an uint64 */
    int len;

    decree_assert(value_kind(v) == KIND_INT);
    if (verb == 'q') {
        refuse(f, " writes strings, not numbers; use %v");
        return;
    }
    if (verb != 'v' && verb != 'd' && verb != 'x') {
        complain(f, v, verb);
        return;
    }
    len = snprintf(digits, sizeof(digits), verb == 'x' ? "%llx" : "%llu", u);
    if (!f->has_prec) {
        put_number(f, negative, bytes_make(digits, (size_t)len), f->zero);
        return;
    }
    /* The precision is the number of digits; zero is written with no digit where none is wanted. */
    strbuf_clear(&f->scratch);
    strbuf_printf(&f->scratch, verb == 'x' ? "%.*llx" : "%.*llu", f->prec, u);
    put_number(f, negative, strbuf_bytes(&f->scratch), false);
}

static void write_float(struct formatter *f, const struct value *v, char verb)
{
    double magnitude = fabs(v->u.f);

    decree_assert(v->type == VALUE_FLOAT);
    strbuf_clear(&f->scratch);
    switch (verb) {
    case 'f':
        strbuf_printf(&f->scratch, "%.*f", f->has_prec ? f->prec : 6, magnitude);
        break;
    case 'v':
    case 'g':
        if (f->has_prec) {
            strbuf_printf(&f->scratch, "%.*g", f->prec, magnitude);
        } else {
            num_append_shortest(&f->scratch, magnitude);
        }
        break;
    case 'x':
        refuse(f, " writes strings and int, not float64; use %f or %g");
        return;
    default:
        complain(f, v, verb);
        return;
    }
    put_number(f, signbit(v->u.f) != 0, strbuf_bytes(&f->scratch), f->zero);
}

/* An element of a list, a map or a pair. */
static void write_element(struct formatter *f, const struct value *v, char verb)
{
    decree_assert(f->depth > 0);
    if (value_is_nil(v)) {
        put_str(f, "<nil>");
    } else {
        write_value(f, v, verb);
    }
}

static void write_list(struct formatter *f, const struct value *v, char verb)
{
    decree_assert(value_kind(v) == KIND_LIST);
    put_str(f, "[");
    for (size_t i = 0; i < v->u.list->len && !f->failed; i++) {
        put_str(f, i > 0 ? " " : "");
        write_element(f, &v->u.list->items[i], verb);
    }
    put_str(f, "]");
}

static void write_map(struct formatter *f, const struct value *v, char verb)
{
    decree_assert(v->type == VALUE_MAP);
    put_str(f, "map[");
    for (size_t i = 0; i < v->u.map->len && !f->failed; i++) {
        const struct value key = value_string(v->u.map->entries[i].key);

        put_str(f, i > 0 ? " " : "");
        write_element(f, &key, verb);
        put_str(f, ":");
        write_element(f, &v->u.map->entries[i].value, verb);
    }
    put_str(f, "]");
}

static void write_record(struct formatter *f, const struct value *v, char verb)
{
    put_str(f, "{");
    for (size_t i = 0; i < v->u.map->len && !f->failed; i++) {
        put_str(f, i > 0 ? " " : "");
        write_element(f, &v->u.map->entries[i].value, verb);
    }
    put_str(f, "}");
}

static void write_pair(struct formatter *f, const struct value *v, char verb)
{
    const struct value key = value_string(v->u.pair->key), value = value_string(v->u.pair->value);

    decree_assert(v->type == VALUE_PAIR);
    put_str(f, "{");
    write_element(f, &key, verb);
    put_str(f, " ");
    write_element(f, &value, verb);
    put_str(f, "}");
}

/* Times, months and weekdays are written as strings, and so are numbers and bools of YAML. Returns
 * false for other values. */
static bool write_named(struct formatter *f, const struct value *v, char verb)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    decree_assert(verb != 0); /* strchr would find it */
    if (v->type == VALUE_TIME) {
        gotime_string(&text, v->u.time);
    } else if (v->type == VALUE_MONTH && strchr("vsqx", verb) != NULL) {
        strbuf_append_str(&text, gotime_month_name(v->u.i));
    } else if (v->type == VALUE_WEEKDAY && strchr("vsqx", verb) != NULL) {
        strbuf_append_str(&text, gotime_weekday_name(v->u.i));
    } else if (v->is_of_yaml && v->type == VALUE_FLOAT && strchr("vsq", verb) != NULL) {
        strbuf_append_str(&text, v->u.written);
    } else if (v->is_of_yaml && v->type == VALUE_INT && strchr("sq", verb) != NULL) {
        strbuf_printf(&text, "%lld", (long long)v->u.i);
    } else if (v->is_of_yaml && v->type == VALUE_BOOL && strchr("sq", verb) != NULL) {
        strbuf_append_str(&text, v->u.b ? "true" : "false");
    } else {
        return false;
    }
    write_string(f, strbuf_bytes(&text), v, verb);
    return true;
}

static void write_value(struct formatter *f, const struct value *v, char verb)
{
    f->failed = f->failed || f->depth == FORMAT_DEPTH_MAX;
    if (f->failed || write_named(f, v, verb)) {
        return;
    }
    f->depth++;
    switch (value_kind(v)) {
    case KIND_NONE:
        if (verb == 'v') {
            put_padded(f, BYTES_LITERAL("<nil>"));
        } else {
            complain(f, v, verb);
        }
        break;
    case KIND_BOOL:
        if (verb == 'v' || verb == 't') {
            put_padded(f, bytes_str(v->u.b ? "true" : "false"));
        } else {
            complain(f, v, verb);
        }
        break;
    case KIND_INT:
        write_int(f, v, verb);
        break;
    case KIND_FLOAT:
        write_float(f, v, verb);
        break;
    case KIND_STRING:
        write_string(f, v->u.s, v, verb);
        break;
    case KIND_LIST:
        write_list(f, v, verb);
        break;
    case KIND_MAP:
        (value_is_plain_map(v) ? write_map : write_record)(f, v, verb);
        break;
    case KIND_STRUCT:
        write_pair(f, v, verb);
        break;
    }
    f->depth--;
    decree_assert(f->depth >= 0);
}

/* ---- printf ---- */

/* Decimal digits at *at, if there are any. Numbers beyond FORMAT_WIDTH_MAX stop there. */
static bool read_count(struct bytes s, size_t *at, int *ret)
{
    size_t start = *at;

    decree_assert(*at <= s.len);
    *ret = 0;
    for (; *at < s.len && s.data[*at] >= '0' && s.data[*at] <= '9'; (*at)++) {
        *ret = MIN(*ret * 10 + (s.data[*at] - '0'), FORMAT_WIDTH_MAX + 1);
    }
    return *at > start;
}

static size_t read_flags(struct formatter *f, struct bytes s, size_t at)
{
    decree_assert(at > 0 && s.data[at - 1] == '%');
    f->minus = f->plus = f->zero = false;
    for (; at < s.len && memchr("-+0", s.data[at], 3) != NULL; at++) {
        f->minus |= s.data[at] == '-';
        f->plus |= s.data[at] == '+';
        f->zero |= s.data[at] == '0';
    }
    f->zero = f->zero && !f->minus;
    return at;
}

/* Reads a directive; its % stands at start. Returns the offset behind its verb. */
static size_t read_directive(struct formatter *f, struct bytes s, size_t start)
{
    size_t at = read_flags(f, s, start + 1), width;
    const char *verbs = f->plus ? "dxfg%" : "vsdqxtfg%";

    decree_assert(s.data[start] == '%');
    f->has_width = read_count(s, &at, &f->width);
    f->has_prec = at < s.len && s.data[at] == '.';
    if (f->has_prec) {
        at++;
        (void)read_count(s, &at, &f->prec);
    }
    (void)text_decode(bytes_from(s, at), &width);
    f->directive = bytes_make(s.data + start, at + width - start);
    f->verb = width == 1 ? (char)s.data[at] : 0;
    if (f->verb == 0 || strchr(verbs, f->verb) == NULL) {
        refuse(f, " is not supported; use %v %s %d %q %x %t %f or %g, and %% for a percent sign");
    } else if (f->width > FORMAT_WIDTH_MAX || (f->has_prec && f->prec > FORMAT_WIDTH_MAX)) {
        refuse(f, " asks for more than 1000000 characters");
    }
    return at + width;
}

/* "%!(EXTRA int=2, string=a)" */
static void write_extra(struct formatter *f, const struct value *args, size_t n)
{
    decree_assert(n > 0);
    f->minus = f->plus = f->zero = f->has_width = f->has_prec = false;
    put_str(f, "%!(EXTRA ");
    for (size_t i = 0; i < n && !f->failed; i++) {
        put_str(f, i > 0 ? ", " : "");
        if (!value_is_nil(&args[i])) {
            put_str(f, value_type_name(args[i].type));
            put_str(f, "=");
        }
        write_value(f, &args[i], 'v');
    }
    put_str(f, ")");
}

bool format_printf(struct strbuf *out, size_t size_max, struct bytes format,
    const struct value *args, size_t n, struct err *ret_refused)
{
    struct formatter f = {.out = out, .size_max = size_max, .refused = ret_refused};
    size_t at = 0, arg = 0;

    decree_assert(ret_refused->code == 0);
    while (!f.failed) {
        size_t percent = bytes_find(format, BYTES_LITERAL("%"), at);

        put(&f, bytes_make(bytes_from(format, at).data, percent - at));
        if (percent == format.len) {
            break;
        }
        at = read_directive(&f, format, percent);
        if (f.verb == '%') {
            put_str(&f, "%");
        } else if (arg < n) {
            write_value(&f, &args[arg++], f.verb);
        } else {
            put_str(&f, "%!");
            put(&f, bytes_make(&f.verb, 1));
            put_str(&f, "(MISSING)");
        }
    }
    if (arg < n) {
        write_extra(&f, args + arg, n - arg);
    }
    strbuf_deinit(&f.scratch);
    return !f.failed;
}

bool format_values(struct strbuf *out, size_t size_max, enum format_style style,
    const struct value *args, size_t n)
{
    struct formatter f = {.out = out, .size_max = size_max};

    for (size_t i = 0; i < n && !f.failed; i++) {
        bool beside_string =
            args[i].type == VALUE_STRING || (i > 0 && args[i - 1].type == VALUE_STRING);

        if (i > 0 && (style == FORMAT_PRINTLN || !beside_string)) {
            put_str(&f, " ");
        }
        write_value(&f, &args[i], 'v');
    }
    if (style == FORMAT_PRINTLN) {
        put_str(&f, "\n");
    }
    strbuf_deinit(&f.scratch);
    decree_assert(f.depth == 0);
    return !f.failed;
}
