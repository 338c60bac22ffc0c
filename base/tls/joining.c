/* Formats and parses tokens and names. People copy a token by hand, so the parser tells a cut or
 * mistyped token from a token that the cluster refuses. */
#include "joining.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>

#include "address.h"
#include "base64.h"
#include "crc32c.h"

#define SCHEME "https://"

enum {
    CHECKED_BYTES = DIGEST_BYTES + JOIN_SECRET_BYTES,
    BLOB_BYTES = CHECKED_BYTES + 2, /* a multiple of 3: base64 needs no padding */
    NAME_BYTES_MAX = 128,
};

const char *const join_kind_names[JOIN_KIND_END] = {"member", "agent", "user", "relay"};

/* ---- tokens ---- */

void join_token_init(struct join_token *t, enum join_kind kind)
{
    *t = (struct join_token){.kind = kind};
    if (getrandom(t->secret, sizeof(t->secret), 0) != (ssize_t)sizeof(t->secret)) {
        decree_fatal("no random numbers for a token");
    }
}

void join_token_deinit(struct join_token *t)
{
    free(t->endpoints);
    free(t->relays);
    free(t->pin);
    explicit_bzero(t, sizeof(*t));
}

static void make_blob(const struct join_token *t, struct strbuf *ret)
{
    const struct bytes pin = bytes_str(t->pin != NULL ? t->pin : "");
    uint32_t sum;

    strbuf_append(ret, t->ca.data, DIGEST_BYTES);
    strbuf_append(ret, t->secret, JOIN_SECRET_BYTES);
    sum = crc32c(crc32c(t->kind, ret->data, CHECKED_BYTES), pin.data, pin.len);
    strbuf_append(ret, (const uint8_t[]){(uint8_t)sum, (uint8_t)(sum >> 8)}, 2);
    strbuf_append_bytes(ret, pin);
}

/* Reads "decree-KIND-BASE64". */
static bool read_head(struct bytes head, struct join_token *ret)
{
    for (ret->kind = 0; ret->kind < JOIN_KIND_END; ret->kind++) {
        _cleanup_free_ char *prefix = xasprintf("decree-%s-", join_kind_names[ret->kind]);
        _cleanup_strbuf_ struct strbuf blob = {0}, expected = {0};
        size_t n = strlen(prefix);

        if (bytes_starts_with(head, bytes_str(prefix)) &&
            base64_decode(&blob, bytes_make(head.data + n, head.len - n)) == 0 &&
            blob.len >= BLOB_BYTES) {
            memcpy(ret->ca.data, blob.data, DIGEST_BYTES);
            memcpy(ret->secret, blob.data + DIGEST_BYTES, JOIN_SECRET_BYTES);
            ret->pin = blob.len > BLOB_BYTES ? xstrdup(strbuf_cstr(&blob) + BLOB_BYTES) : NULL;
            make_blob(ret, &expected);
            return bytes_eq(strbuf_bytes(&expected), strbuf_bytes(&blob));
        }
    }
    return false;
}

static bool read_urls(const char *text, size_t len, char **ret)
{
    _cleanup_strbuf_ struct strbuf urls = {0};
    _cleanup_free_ char *copy = xstrndup(text, len);

    for (char *rest = copy; rest != NULL;) {
        _cleanup_free_ char *url = xasprintf(SCHEME "%s", strsep(&rest, ","));
        _cleanup_address_ struct address a = {0};

        if (address_parse(url, ADDRESS_ENDPOINT, &a, NULL) < 0) {
            return false;
        }
        strbuf_printf(&urls, "%s%s", urls.len > 0 ? "," : "", url);
    }
    *ret = strbuf_take_cstr(&urls);
    return true;
}

static bool read_endpoints(const char *text, struct join_token *ret)
{
    size_t n = strcspn(text, "+");
    _cleanup_free_ char *relays = NULL;

    if ((text[n] == '+' && !read_urls(text + n + 1, strlen(text + n + 1), &relays)) ||
        !read_urls(text, n, &ret->endpoints)) {
        return false;
    }
    ret->relays = TAKE_PTR(relays);
    return true;
}

int join_token_parse(const char *text, struct join_token *ret, struct err *reterr)
{
    const char *at = strchr(text, '@');

    *ret = (struct join_token){0};
    if (at == NULL || !read_head(bytes_make(text, (size_t)(at - text)), ret) ||
        !read_endpoints(at + 1, ret)) {
        free(TAKE_PTR(ret->pin));
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "the token is incomplete or mistyped: copy it again, from \"decree-\" to the last "
            "port. decree token create prints a new token");
    }
    return 0;
}

static void write_urls(const char *urls, struct strbuf *out)
{
    for (const char *p = urls; *p != '\0'; p++) {
        if (strncmp(p, SCHEME, strlen(SCHEME)) == 0) {
            p += strlen(SCHEME) - 1;
        } else {
            strbuf_append_char(out, *p);
        }
    }
}

char *join_token_format(const struct join_token *t)
{
    struct strbuf text = {0};
    _cleanup_strbuf_ struct strbuf blob = {0};

    make_blob(t, &blob);
    strbuf_printf(&text, "decree-%s-", join_kind_names[t->kind]);
    base64_encode(&text, strbuf_bytes(&blob));
    strbuf_append_char(&text, '@');
    write_urls(t->endpoints, &text);
    if (t->relays != NULL) {
        strbuf_append_char(&text, '+');
        write_urls(t->relays, &text);
    }
    return strbuf_take_cstr(&text);
}

char *join_token_command(const struct join_token *t)
{
    static const char *const commands[JOIN_KIND_END] = {
        "decreed --join", "decreed --role=agent --join", "decree login", "decreed --join"};
    _cleanup_free_ char *text = join_token_format(t);

    /* A shell takes the brackets of an IPv6 address for a pattern. */
    return xasprintf(strchr(text, '[') != NULL ? "%s '%s'" : "%s %s", commands[t->kind], text);
}

/* ---- common names ---- */

struct join_member_name join_member_name(uint64_t id)
{
    struct join_member_name ret;

    (void)snprintf(ret.text, sizeof(ret.text), JOIN_MEMBER_PREFIX "%016" PRIx64, id);
    return ret;
}

uint64_t join_member_id(const char *name)
{
    const size_t n = strlen(JOIN_MEMBER_PREFIX);
    uint64_t id;

    if (name == NULL || strncmp(name, JOIN_MEMBER_PREFIX, n) != 0) {
        return 0;
    }
    id = strtoull(name + n, NULL, 16);
    return strcmp(join_member_name(id).text, name) == 0 ? id : 0; /* an id has a single spelling */
}

bool join_name_is_valid(const char *name)
{
    size_t n = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-@");

    return n > 0 && n <= NAME_BYTES_MAX && name[n] == '\0';
}
