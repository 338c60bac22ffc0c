/* Templates write names, ids and addresses into configuration files without quotes, so these have
 * no character that ends a word there. Tags carry Traefik's rules and need all punctuation, but
 * cannot begin a new line. */
#include "catalog_rules.h"

#include <arpa/inet.h>
#include <errno.h>

#include "escape.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"

enum { QUOTED_BYTES_MAX = 80 /* of a bad text in a message */ };

static bool is_word(const char *text, const char *characters)
{
    size_t n = strspn(text, characters);

    return n != 0 && n <= CATALOG_NAME_BYTES_MAX && text[n] == '\0';
}

bool catalog_name_is_valid(const char *name)
{
    return is_word(name, NAME_CHARACTERS) && name[0] != '.' && name[0] != '-';
}

bool catalog_address_is_valid(const char *address)
{
    struct in6_addr ip = {0};

    if (inet_pton(AF_INET, address, &ip) == 1 || inet_pton(AF_INET6, address, &ip) == 1) {
        return !IN6_IS_ADDR_UNSPECIFIED(&ip);
    }
    return catalog_name_is_valid(address) && strstr(address, "..") == NULL &&
        !is_word(address, "0123456789.");
}

static bool is_id(const char *text)
{
    return is_word(text, NAME_CHARACTERS ":/@+=,");
}

static bool is_text(const char *text)
{
    struct bytes b = bytes_str(text);
    size_t n = 1;

    for (size_t i = 0; i < b.len && n != 0; i += n) {
        n = bytes_utf8_len(b, i);
    }
    return n != 0 && b.len <= CATALOG_TEXT_BYTES_MAX;
}

static bool is_line(const char *text)
{
    for (const uint8_t *p = (const uint8_t *)text; *p != 0; p++) {
        if (*p < 0x20 || *p == 0x7f || (*p == 0xc2 && p[1] < 0xa0)) {
            return false;
        }
    }
    return is_text(text);
}

struct rule {
    bool (*holds)(const char *text);
    const char *advice;
};

static const struct rule name_rule = {catalog_name_is_valid,
    "1 to 253 letters, digits, '_', '.' and '-', and begin with a letter or a digit"};
static const struct rule id_rule = {is_id, "1 to 253 letters, digits and _ . - : / @ + = ,"};
static const struct rule address_rule = {catalog_address_is_valid,
    "an IP address or a host name that other hosts reach, without a port"};
static const struct rule line_rule = {
    is_line, "up to 4096 bytes of UTF-8 without control characters"};
static const struct rule text_rule = {is_text, "up to 4096 bytes of UTF-8"};

static bool need(const struct rule *rule, const char *what, const char *text, struct err *reterr)
{
    _cleanup_free_ char *shown = NULL;

    if (text != NULL && rule->holds(text)) {
        return true;
    }
    shown = text_escaped(bytes_make(text, text != NULL ? strnlen(text, QUOTED_BYTES_MAX) : 0));
    (void)err_set(reterr, -EINVAL, "invalid %s \"%s\": use %s", what, shown, rule->advice);
    return false;
}

static bool allow(const struct rule *rule, const char *what, const char *text, struct err *reterr)
{
    return text == NULL || text[0] == '\0' || need(rule, what, text, reterr);
}

static bool fits(size_t n, const char *what, struct err *reterr)
{
    if (n > CATALOG_LIST_MAX) {
        (void)err_set(reterr, -EINVAL, "too many %s: use at most %d", what, CATALOG_LIST_MAX);
    }
    return n <= CATALOG_LIST_MAX;
}

static bool meta_is_valid(const struct catalog_pair *meta, size_t n, struct err *reterr)
{
    bool ok = fits(n, "meta keys", reterr);

    for (size_t i = 0; i < n && ok; i++) {
        ok = need(&name_rule, "meta key", meta[i].key, reterr) &&
            allow(&line_rule, "meta value", meta[i].value, reterr);
    }
    return ok;
}

static bool checks_are_valid(const struct catalog_check *checks, size_t n, struct err *reterr)
{
    bool ok = fits(n, "checks", reterr);

    for (size_t i = 0; i < n && ok; i++) {
        ok = need(&line_rule, "check id", checks[i].id, reterr) &&
            allow(&line_rule, "check name", checks[i].name, reterr) &&
            allow(&name_rule, "check type", checks[i].type, reterr) &&
            allow(&text_rule, "check notes", checks[i].notes, reterr) &&
            allow(&text_rule, "check output", checks[i].output, reterr);
    }
    return ok;
}

bool catalog_instance_is_valid(const struct catalog_instance *x, struct err *reterr)
{
    bool ok = need(&name_rule, "service name", x->service, reterr) &&
        need(&name_rule, "node name", x->node, reterr) &&
        need(&id_rule, "service id", x->id, reterr) &&
        (x->is_leased ? need : allow)(&address_rule, "address", x->address, reterr) &&
        fits(x->n_tags, "tags", reterr) && fits(x->n_addresses, "tagged addresses", reterr);

    for (size_t i = 0; i < x->n_addresses && ok; i++) {
        ok = need(&name_rule, "tag of an address", x->addresses[i].tag, reterr) &&
            allow(&address_rule, "tagged address", x->addresses[i].address, reterr);
    }
    for (size_t i = 0; i < x->n_tags && ok; i++) {
        ok = need(&line_rule, "tag", x->tags[i], reterr);
    }
    return ok && meta_is_valid(x->meta, x->n_meta, reterr) &&
        checks_are_valid(x->checks, x->n_checks, reterr);
}

bool catalog_node_is_valid(const struct catalog_node *x, struct err *reterr)
{
    return need(&name_rule, "node name", x->name, reterr) &&
        need(&address_rule, "address", x->address, reterr) &&
        allow(&id_rule, "node id", x->id, reterr) && meta_is_valid(x->meta, x->n_meta, reterr) &&
        checks_are_valid(x->checks, x->n_checks, reterr);
}
