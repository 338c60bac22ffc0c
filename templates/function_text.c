/* Decree's additions to the functions of confd. They have the names that Helm's users know. The
 * trim functions take their text first, as confd's trimSuffix does. */
#include <openssl/evp.h>

#include "function.h"
#include "gotext.h"

static bool function_default(struct render *r _unused_, const struct call *c, struct value *ret)
{
    const struct value *given = &c->args[1];

    *ret = value_truth(given) || given->is_false_word ? *given : c->args[0];
    return true;
}

/* TEXT [CHARACTERS]; by default Unicode's White_Space. Variant: the sides. */
bool function_trim(struct render *r, const struct call *c, struct value *ret)
{
    static const struct bytes spaces =
        BYTES_INIT(" \t\n\v\f\r\xc2\x85\u00a0\u1680\u2000\u2001\u2002\u2003\u2004\u2005"
                   "\u2006\u2007\u2008\u2009\u200a\u2028\u2029\u202f\u205f\u3000");
    struct bytes s = c->args[0].u.s, set = c->n > 1 ? c->args[1].u.s : spaces;
    size_t start = s.len, end = 0, width;

    if (c->n > 2) {
        return call_fail(r, "expected a text and at most one set of characters");
    }
    if (!render_steps_left(r, (uint64_t)s.len * (1 + set.len / 256))) {
        return false;
    }
    for (size_t at = 0; at < s.len; at += width) {
        if (text_decode(bytes_from(s, at), &width) == RUNE_ERROR ||
            bytes_find(set, bytes_make(s.data + at, width), 0) == set.len) {
            start = MIN(start, at);
            end = at + width;
        }
    }
    s.len = (c->variant & TRIM_RIGHT) != 0 ? end : s.len;
    *ret = value_string(bytes_from(s, (c->variant & TRIM_LEFT) != 0 ? MIN(start, s.len) : 0));
    return true;
}

bool function_trim_prefix(struct render *r _unused_, const struct call *c, struct value *ret)
{
    struct bytes s = c->args[0].u.s, prefix = c->args[1].u.s;

    *ret = value_string(bytes_from(s, bytes_starts_with(s, prefix) ? prefix.len : 0));
    return true;
}

/* Empty lines stay empty. Variant: true for a line break in front. */
bool function_indent(struct render *r, const struct call *c, struct value *ret)
{
    int64_t n = c->args[0].u.i;
    struct bytes s = c->args[1].u.s;

    if (n < 0) {
        return call_fail(r, "the number of spaces is negative");
    }
    strbuf_append_str(&r->scratch, c->variant ? "\n" : "");
    for (size_t i = 0; i < s.len; i++) {
        if (n > 0 && s.data[i] != '\n' && (i == 0 || s.data[i - 1] == '\n')) {
            if ((uint64_t)n + r->scratch.len > render_memory_left(r)) {
                return call_fail_memory(r);
            }
            memset(strbuf_reserve(&r->scratch, (size_t)n), ' ', (size_t)n);
            r->scratch.len += (size_t)n;
        }
        strbuf_append_char(&r->scratch, (char)s.data[i]);
    }
    return return_scratch(r, true, ret);
}

bool function_digest(struct render *r, const struct call *c, struct value *ret)
{
    const EVP_MD *const kinds[] = {
        [DIGEST_SHA256] = EVP_sha256(), [DIGEST_SHA1] = EVP_sha1(), [DIGEST_MD5] = EVP_md5()};
    uint8_t sum[EVP_MAX_MD_SIZE];
    unsigned len;

    if (EVP_Digest(c->args[0].u.s.data, c->args[0].u.s.len, sum, &len, kinds[c->variant], NULL) !=
        1) {
        return call_fail(r, "OpenSSL on this host does not offer this digest");
    }
    for (unsigned i = 0; i < len; i++) {
        strbuf_printf(&r->scratch, "%02x", sum[i]);
    }
    return render_steps_left(r, len + c->args[0].u.s.len / 16) && return_scratch(r, true, ret);
}

/* Variant: true for a suffix. */
static bool has_end(struct render *r, const struct call *c, struct value *ret)
{
    (void)(c->variant ? function_trim_suffix : function_trim_prefix)(r, c, ret);
    *ret = value_bool(ret->u.s.len + c->args[1].u.s.len == c->args[0].u.s.len);
    return true;
}

static bool function_list(struct render *r, const struct call *c, struct value *ret)
{
    bool ok = return_list(r, VALUE_ANYS, c->n, ret);

    for (size_t i = 0; ok && i < c->n; i++) {
        ret->u.list->items[i] = c->args[i];
    }
    return ok;
}

const struct function functions_text[] = {
    {"default", "vv", function_default, 0},
    {"list", "a.", function_list, 0},
    {"trim", "ss.", function_trim, TRIM_BOTH},
    {"trimLeft", "ss.", function_trim, TRIM_LEFT},
    {"trimRight", "ss.", function_trim, TRIM_RIGHT},
    {"trimPrefix", "ss", function_trim_prefix, 0},
    {"hasPrefix", "ss", has_end, false},
    {"hasSuffix", "ss", has_end, true},
    {"nindent", "is", function_indent, true},
    {"sha256", "s", function_digest, DIGEST_SHA256},
    {"sha256sum", "s", function_digest, DIGEST_SHA256},
    {"sha1sum", "s", function_digest, DIGEST_SHA1},
    {"md5sum", "s", function_digest, DIGEST_MD5},
    {"toJson", "a", function_to_json, 0},
    {"toPrettyJson", "a", function_to_json, ENCODE_PRETTY},
    {"toYaml", "a", function_to_yaml, 0},
    {"regexFind", "ss", function_regex_find, VALUE_STRING},
    {"regexReplaceAll", "sss", function_regex_replace, 1},
    {0},
};
