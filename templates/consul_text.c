/* consul-template's functions on texts, numbers and the host. Their subject comes last, for pipes.
 * Many of them reorder their arguments for a function of confd. */
#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <openssl/hmac.h>

#include "function.h"
#include "gotext.h"
#include "query.h"

/* Calls a function with these values. */
#define CALL(run, its_variant, ret, ...)                                                           \
    run(r,                                                                                         \
        &(struct call){.args = (const struct value[]){__VA_ARGS__},                                \
            .n = sizeof((const struct value[]){__VA_ARGS__}) / sizeof(struct value),               \
            .variant = (its_variant)},                                                             \
        ret)

/* ---- texts ---- */

static bool split(struct render *r, const struct call *c, struct value *ret)
{
    struct value text;

    return CALL(function_trim, TRIM_BOTH, &text, c->args[1]) &&
        (text.u.s.len == 0 ? return_list(r, VALUE_STRINGS, 0, ret)
                           : CALL(function_split, 0, ret, text, c->args[0]));
}

static bool split_to_map(struct render *r, const struct call *c, struct value *ret)
{
    struct value args[] = {value_none(), c->args[0]}, items;
    struct bytes sign = c->args[1].u.s;
    bool ok = function_trim(
                  r, &(struct call){.args = &c->args[2], .n = 1, .variant = TRIM_BOTH}, &args[0]) &&
        function_split(r, &(struct call){.args = args, .n = 2}, &items) &&
        return_map(r, VALUE_STRING, ret);

    for (size_t i = 0; ok && i < items.u.list->len; i++) {
        struct bytes item = items.u.list->items[i].u.s;
        size_t at = sign.len > 0 ? bytes_find(item, sign, 0) : 0;

        ok = at == item.len ||
            map_put(r, ret->u.map, bytes_make(item.data, at),
                value_string(bytes_skip(item, at + sign.len)));
    }
    return ok;
}

static bool join(struct render *r, const struct call *c, struct value *ret)
{
    return CALL(function_join, 0, ret, c->args[1], c->args[0]);
}

static bool replace_all(struct render *r, const struct call *c, struct value *ret)
{
    return CALL(function_replace, 0, ret, c->args[2], c->args[0], c->args[1], value_int(-1));
}

/* Variant: TRIM_LEFT for a prefix, TRIM_RIGHT for a suffix, TRIM_BOTH for characters. */
static bool trim(struct render *r, const struct call *c, struct value *ret)
{
    if (c->variant == TRIM_BOTH) {
        return CALL(function_trim, TRIM_BOTH, ret, c->args[1], c->args[0]);
    }
    return c->variant == TRIM_LEFT ? CALL(function_trim_prefix, 0, ret, c->args[1], c->args[0])
                                   : CALL(function_trim_suffix, 0, ret, c->args[1], c->args[0]);
}

/* Digits, _ and a single . : or ' do not end a word (Unicode's annex 29). */
static bool to_title(struct render *r, const struct call *c, struct value *ret)
{
    struct bytes s = c->args[0].u.s;
    bool in_word = false, follows_sign = false;

    for (size_t at = 0, width; at < s.len; at += width) {
        uint32_t rune = text_decode(bytes_from(s, at), &width);
        bool is_sign = rune == '.' || rune == ':' || rune == '\'';

        text_append_rune(&r->scratch, in_word ? rune : rune_to_upper(rune));
        in_word = rune_is_letter(rune) ||
            (in_word && (rune_is_digit(rune) || rune == '_' || (is_sign && !follows_sign)));
        follows_sign = is_sign;
    }
    return return_scratch(r, true, ret);
}

/* Between the two alphabets of base64, in either direction. */
static bool swap_alphabet(struct render *r, struct bytes s, struct value *ret)
{
    static const uint8_t other[256] = {['+'] = '-', ['-'] = '+', ['/'] = '_', ['_'] = '/'};
    _cleanup_strbuf_ struct strbuf text = {0};

    for (size_t i = 0; i < s.len; i++) {
        strbuf_append(&text, other[s.data[i]] != 0 ? &other[s.data[i]] : &s.data[i], 1);
    }
    return return_copy(r, strbuf_bytes(&text), ret);
}

/* Variant: true to encode. */
static bool base64_url(struct render *r, const struct call *c, struct value *ret)
{
    struct value text;

    return c->variant
        ? function_base64_encode(r, c, &text) && swap_alphabet(r, text.u.s, ret)
        : swap_alphabet(r, c->args[0].u.s, &text) && CALL(function_base64_decode, 0, ret, text);
}

/* MESSAGE KEY */
static bool hmac_sha256(struct render *r, const struct call *c, struct value *ret)
{
    struct bytes text = c->args[0].u.s,
                 key = c->args[1].u.s.len > 0 ? c->args[1].u.s : BYTES_LITERAL("");
    uint8_t sum[EVP_MAX_MD_SIZE];
    unsigned len;

    if (HMAC(EVP_sha256(), key.data, (int)key.len, text.data, text.len, sum, &len) == NULL) {
        return call_fail(r, "OpenSSL on this host does not offer this digest");
    }
    for (unsigned i = 0; i < len; i++) {
        strbuf_printf(&r->scratch, "%02x", sum[i]);
    }
    return render_steps_left(r, len + (text.len + key.len) / 16) && return_scratch(r, true, ret);
}

/* ---- numbers ---- */

static bool parse_bool(struct render *r, const struct call *c, struct value *ret)
{
    *ret = value_bool(false);
    return c->args[0].u.s.len == 0 || function_parse_bool(r, c, ret);
}

/* Variant: true if the number may be negative. */
static bool parse_int(struct render *r, const struct call *c, struct value *ret)
{
    *ret = value_int(0);
    return (c->args[0].u.s.len == 0 || function_atoi(r, c, ret)) &&
        (c->variant || ret->u.i >= 0 || call_fail(r, "the number is negative"));
}

static bool return_float(struct render *r, double f, struct value *ret)
{
    if (!isfinite(f)) {
        return call_fail(r, "the result is not a finite number");
    }
    *ret = value_float(f);
    return true;
}

static const char *first_text(struct render *r, const struct call *c)
{
    strbuf_append_bytes(&r->scratch, c->args[0].u.s);
    return strbuf_cstr(&r->scratch);
}

static bool parse_float(struct render *r, const struct call *c, struct value *ret)
{
    const char *text = first_text(r, c);
    char *end;
    double f = strtod(text, &end);

    return end == text + r->scratch.len && !isspace((unsigned char)text[0])
        ? return_float(r, f, ret)
        : call_fail(r, "the text is not a number");
}

static bool compute_floats(struct render *r, int sign, double a, double b, struct value *ret)
{
    switch (sign) {
    case '+':
        return return_float(r, a + b, ret);
    case '-':
        return return_float(r, a - b, ret);
    case '*':
        return return_float(r, a * b, ret);
    case '/':
        return b != 0 ? return_float(r, a / b, ret) : call_fail(r, "division by zero");
    case '%':
        return call_fail(r, "expected int, got float64");
    default:
        return return_float(r, (a < b) == (sign == '<') ? a : b, ret);
    }
}

/* `subtract 2 5` is 5 - 2. Variant: the operator, or < and > for the minimum and the maximum. */
static bool compute(struct render *r, const struct call *c, struct value *ret)
{
    struct value a = c->args[1], b = c->args[0];

    for (size_t i = 0; i < 2; i++) {
        if (c->args[i].type != VALUE_INT && c->args[i].type != VALUE_FLOAT) {
            return call_fail(r, "expected a number, got %s; parseInt reads a text",
                value_type_name(c->args[i].type));
        }
    }
    if (a.type == VALUE_FLOAT || b.type == VALUE_FLOAT) {
        return compute_floats(r, c->variant, a.type == VALUE_INT ? (double)a.u.i : a.u.f,
            b.type == VALUE_INT ? (double)b.u.i : b.u.f, ret);
    }
    if (c->variant == '<' || c->variant == '>') {
        *ret = (a.u.i < b.u.i) == (c->variant == '<') ? a : b;
        return true;
    }
    return c->variant == '/' || c->variant == '%' ? CALL(function_divide, c->variant, ret, a, b)
                                                  : CALL(function_compute, c->variant, ret, a, b);
}

/* [FIRST] END, as numbers or as texts. */
static bool loop(struct render *r, const struct call *c, struct value *ret)
{
    struct value ends[] = {c->n > 1 ? c->args[0] : value_int(0), c->args[c->n - 1]};

    for (size_t i = 0; i < 2; i++) {
        if (ends[i].type == VALUE_STRING && !CALL(parse_int, true, &ends[i], ends[i])) {
            return false;
        }
        if (ends[i].type != VALUE_INT || c->n > 2) {
            return call_fail(r, "expected one or two whole numbers");
        }
    }
    return ends[0].u.i < ends[1].u.i
        ? CALL(function_seq, 0, ret, ends[0], value_int(ends[1].u.i - 1))
        : return_list(r, VALUE_ANYS, 0, ret);
}

/* ---- the host ---- */

/* The default is for an unset variable only. Variant: true if an empty value is an error. */
static bool variable(struct render *r, const struct call *c, struct value *ret)
{
    const char *value =
        r->env->getenv != NULL ? r->env->getenv(r->env->data, first_text(r, c)) : NULL;

    *ret = value == NULL && c->n > 1 ? c->args[1]
                                     : value_string(bytes_str(value != NULL ? value : ""));
    return !c->variant || ret->u.s.len > 0 || call_fail(r, "the variable is empty or not set");
}

static bool file(struct render *r, const struct call *c, struct value *ret)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    int rc = c->args[0].u.s.len > 0 ? -ENOENT : 0;

    if (rc < 0 && r->env->read_file != NULL) {
        rc = r->env->read_file(r->env->data, first_text(r, c), r->limits.output_bytes_max, &text);
    }
    return rc == 0 ? render_steps_left(r, 1000) && return_copy(r, strbuf_bytes(&text), ret)
                   : call_fail(r, "cannot read the file: %s", strerror(-rc));
}

static bool timestamp(struct render *r, const struct call *c, struct value *ret)
{
    struct bytes layout = c->n > 0 ? c->args[0].u.s : BYTES_LITERAL("2006-01-02T15:04:05Z07:00");
    struct gotime utc = {.zone_name = "UTC"};

    if (!function_datetime(r, c, ret)) {
        return false;
    }
    utc.unix_s = ret->u.time->unix_s;
    utc.nsec = ret->u.time->nsec;
    if (bytes_is(layout, "unix")) {
        strbuf_printf(&r->scratch, "%lld", (long long)utc.unix_s);
    } else {
        gotime_format(&r->scratch, &utc, layout);
    }
    return return_scratch(r, true, ret);
}

static bool datacenters(struct render *r, const struct call *c _unused_, struct value *ret)
{
    return return_list(r, VALUE_STRINGS, 0, ret) &&
        list_append(r, ret->u.list, value_string(bytes_str(query_own_datacenter(r))));
}

const struct function functions_consul[] = {
    {"split", "ss", split, 0},
    {"splitToMap", "sss", split_to_map, 0},
    {"join", "sL", join, 0},
    {"replaceAll", "sss", replace_all, 0},
    {"regexReplaceAll", "sss", function_regex_replace, 2},
    {"trim", "ss", trim, TRIM_BOTH},
    {"trimPrefix", "ss", trim, TRIM_LEFT},
    {"trimSuffix", "ss", trim, TRIM_RIGHT},
    {"toLower", "s", function_case, false},
    {"toUpper", "s", function_case, true},
    {"toTitle", "s", to_title, 0},
    {"base64Encode", "s", function_base64_encode, 0},
    {"base64Decode", "s", function_base64_decode, 0},
    {"base64URLEncode", "s", base64_url, true},
    {"base64URLDecode", "s", base64_url, false},
    {"sha256Hex", "s", function_digest, DIGEST_SHA256},
    {"hmacSHA256Hex", "ss", hmac_sha256, 0},
    {"md5sum", "s", function_digest, DIGEST_MD5},
    {"parseBool", "s", parse_bool, 0},
    {"parseInt", "s", parse_int, true},
    {"parseUint", "s", parse_int, false},
    {"parseFloat", "s", parse_float, 0},
    {"parseJSON", "s", function_json, VALUE_NONE},
    {"parseYAML", "s", function_yaml, 0},
    {"toJSON", "a", function_to_json, ENCODE_FOR_HTML},
    {"toJSONPretty", "a", function_to_json, ENCODE_FOR_HTML | ENCODE_PRETTY},
    {"toUnescapedJSON", "a", function_to_json, 0},
    {"toUnescapedJSONPretty", "a", function_to_json, ENCODE_PRETTY},
    {"toYAML", "a", function_to_yaml, 0},
    {"add", "aa", compute, '+'},
    {"subtract", "aa", compute, '-'},
    {"multiply", "aa", compute, '*'},
    {"divide", "aa", compute, '/'},
    {"modulo", "aa", compute, '%'},
    {"minimum", "aa", compute, '<'},
    {"maximum", "aa", compute, '>'},
    {"loop", "aa.", loop, 0},
    {"env", "s", variable, false},
    {"envOrDefault", "ss", variable, false},
    {"mustEnv", "s", variable, true},
    {"file", "s", file, 0},
    {"timestamp", "s.", timestamp, 0},
    {"datacenters", "a.", datacenters, 0},
    {"executeTemplate", "sv.", function_include, false},
    {0},
};
