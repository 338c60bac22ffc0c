/* Reads the three forms of ssh-keygen(1) and sshd(8) as a single form:
 *
 *     [PRINCIPALS] [OPTIONS] TYPE BASE64 [COMMENT]
 *
 * A pin has only fingerprints, so hosts cannot enforce an option. An option therefore passes only
 * if it is known to have no meaning for a signature. */
#include "signer_line.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>

#include "statement.h"

#define BLANKS " \t\r"
#define BASE64_START "AAAA" /* of each key: the high bytes of a length */

/* ---- words ---- */

static bool is_among(uint8_t c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

static struct bytes trim(struct bytes text, const char *set)
{
    while (text.len > 0 && is_among(text.data[0], set)) {
        text = bytes_skip(text, 1);
    }
    while (text.len > 0 && is_among(text.data[text.len - 1], set)) {
        text.len--;
    }
    return text;
}

/* A separator within double quotes does not count. */
static struct bytes take_field(struct bytes *rest, const char *separators)
{
    const struct bytes text = trim(*rest, separators);
    bool is_quoted = false;
    size_t n = 0;

    for (; n < text.len && (is_quoted || !is_among(text.data[n], separators)); n++) {
        const bool is_escaped = n > 0 && text.data[n - 1] == '\\';

        is_quoted ^= text.data[n] == '"' && !is_escaped;
    }
    *rest = trim(bytes_skip(text, n), separators);
    return bytes_make(text.data, n);
}

static bool is_named(struct bytes word, const char *name)
{
    return word.len == strlen(name) && strncasecmp((const char *)word.data, name, word.len) == 0;
}

/* ---- options ---- */

static bool concerns_only_logins(struct bytes name)
{
    static const char *const names[] = {"agent-forwarding", "environment", "no-agent-forwarding",
        "no-port-forwarding", "no-pty", "no-touch-required", "no-user-rc", "no-x11-forwarding",
        "permitlisten", "permitopen", "port-forwarding", "pty", "restrict", "tunnel", "user-rc",
        "x11-forwarding"};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (is_named(name, names[i])) {
            return true;
        }
    }
    return false;
}

/* A marker such as @revoked, and a negated principal, limit a key too. */
static bool is_option(struct bytes item)
{
    if (item.len > 0 &&
        (is_among(item.data[0], "@!") || memchr(item.data, '=', item.len) != NULL)) {
        return true;
    }
    if (is_named(item, "verify-required") || is_named(item, "touch-required")) {
        return true;
    }
    return is_named(item, "cert-authority") || concerns_only_logins(item);
}

static bool has_option(struct bytes list)
{
    while (list.len > 0) {
        if (is_option(take_field(&list, ","))) {
            return true;
        }
    }
    return false;
}

static bool allows_namespace(struct bytes patterns)
{
    bool is_allowed = false;

    while (patterns.len > 0) {
        const struct bytes item = bytes_cut(&patterns, ',');
        _cleanup_free_ char *pattern = xstrndup((const char *)item.data, item.len);

        if (pattern[0] == '!' && fnmatch(pattern + 1, STATEMENT_NAMESPACE, FNM_NOESCAPE) == 0) {
            return false;
        }
        is_allowed = is_allowed || fnmatch(pattern, STATEMENT_NAMESPACE, FNM_NOESCAPE) == 0;
    }
    return is_allowed;
}

static int check_options(struct bytes list, struct err *reterr)
{
    while (list.len > 0) {
        struct bytes value = take_field(&list, ",");
        const struct bytes name = bytes_cut(&value, '=');
        const bool lists_namespaces = is_named(name, "namespaces");

        if (lists_namespaces && !allows_namespace(trim(value, "\""))) {
            return err_set(reterr, -EINVAL,
                "the option namespaces keeps this key from signing sites. Add " STATEMENT_NAMESPACE
                " to its list, or remove the line");
        }
        if (!lists_namespaces && !concerns_only_logins(name)) {
            return err_set(reterr, -EINVAL,
                "hosts cannot enforce the option %.*s. Remove it if this key may sign without "
                "limits, or else remove the line",
                (int)name.len, (const char *)name.data);
        }
    }
    return 0;
}

/* ---- the line ---- */

/* Other formats begin a comment with such signs. A pattern of principals may begin with * or ?. */
static bool looks_like_comment(struct bytes word)
{
    const struct bytes name = trim(word, "\"");

    return name.len > 0 && ispunct(name.data[0]) && !is_among(name.data[0], "*?_@!");
}

int signer_line_parse(struct bytes line, struct signer_line *ret, struct err *reterr)
{
    struct bytes before[2] = {0}, word = take_field(&line, BLANKS);

    if (looks_like_comment(word) && bytes_find(line, BYTES_LITERAL(BASE64_START), 0) < line.len) {
        return err_set(reterr, -EINVAL,
            "only # begins a comment. To remove this key, delete the line, or begin it with #");
    }
    for (size_t n = 0;
        !ssh_key_type_is_known(word) && !bytes_starts_with(line, BYTES_LITERAL(BASE64_START));
        n++) {
        if (n == ARRAY_SIZE(before)) {
            return err_set(reterr, -EINVAL,
                "this is not a line of a .pub file, of allowed_signers or of authorized_keys. Copy "
                "such a line, or begin a comment with #");
        }
        before[n] = word;
        word = take_field(&line, BLANKS);
    }
    *ret = (struct signer_line){.type = word};
    if (ssh_key_parse((struct ssh_key_text){word, take_field(&line, BLANKS)}, &ret->key, reterr) <
        0) {
        return -EINVAL;
    }
    if (bytes_find(line, BYTES_LITERAL(" " BASE64_START), 0) < line.len) {
        return err_set(
            reterr, -EINVAL, "this line has two keys; begin a new line for the second key");
    }
    ret->name = line;
    if (check_options(before[1], reterr) < 0) {
        return -EINVAL;
    }
    if (has_option(before[0])) {
        return check_options(before[0], reterr);
    }
    if (before[0].len > 0 && !bytes_is(before[0], "*")) {
        ret->name = trim(before[0], "\"");
    }
    return 0;
}
