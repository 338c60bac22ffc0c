/* The address of Consul, the credentials, and the URLs of queries. No query allows a stale answer:
 * a server that lags behind would empty files. */
#include <ctype.h>
#include <errno.h>
#include <inttypes.h>

#include "base64.h"
#include "catalog_keys.h"
#include "consul_impl.h"
#include "file.h"
#include "saved_text.h"

enum { TOKEN_FILE_BYTES_MAX = 64 * 1024, ANSWER_MS = 10 * 1000 };

static const char *keep(struct consul_link *l, const char *text)
{
    return text != NULL ? (const char *)arena_copy(&l->arena, bytes_str(text)).data : NULL;
}

static const char *take(struct consul_link *l, char *text_consume)
{
    _cleanup_free_ char *text = text_consume;

    return keep(l, text);
}

/* Adds the scheme, and its usual port. */
static char *complete(const struct consul_options *o)
{
    const char *scheme = o->uses_tls ? "https://" : "http://";
    _cleanup_free_ char *url =
        xasprintf("%s%s", strstr(o->address, "://") == NULL ? scheme : "", o->address);

    address_drop_slash(url);
    if (strncmp(url, "http", strlen("http")) != 0 || strpbrk(strrchr(url, ':'), "/]") == NULL) {
        return TAKE_PTR(url);
    }
    return xasprintf("%s:%d", url, address_is_tls(url) ? 443 : 80);
}

static int set_address(struct consul_link *l, const struct consul_options *o, struct err *reterr)
{
    _cleanup_address_ struct address a = {0};

    l->shown = take(l, complete(o));
    if (address_parse(l->shown, ADDRESS_ENDPOINT, &a, reterr) < 0) {
        err_prefix(reterr, "the address of Consul");
        return -EINVAL;
    }
    l->spec.url = take(l, address_url(&a));
    l->spec.unix_socket = keep(l, a.path);
    l->spec.is_name = a.host != NULL && !address_is_ip(a.host);
    if (a.is_tls && o->server_name != NULL) {
        l->spec.connect_to = l->spec.url + strlen("https://");
        l->spec.url = take(l, xasprintf("https://%s:%u", o->server_name, a.port));
    }
    return 0;
}

/* Appends the header unless its value is blank. */
static int add_header(struct consul_link *l, const char **headers, const char *name,
    const char *value, struct err *reterr)
{
    const char *word = value != NULL ? value + strspn(value, " \t\r\n") : "";
    size_t len = strcspn(word, " \t\r\n");

    if (word[len + strspn(word + len, " \t\r\n")] != '\0') {
        return err_set(reterr, -EINVAL, "the value for %s must be a single word", name);
    }
    if (len > 0) {
        headers[headers[0] != NULL] = take(l, xasprintf("%s: %.*s", name, (int)len, word));
    }
    return 0;
}

static int set_login(struct consul_link *l, const struct consul_options *o, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf saved = {0}, token = {0}, basic = {0};
    const char **headers = arena_calloc(&l->arena, 3, sizeof(*headers));

    l->spec.headers = headers;
    if (o->user != NULL) {
        _cleanup_free_ char *pair = xasprintf("%s:%s", o->user, o->password);

        strbuf_append_str(&basic, "Basic ");
        base64_encode(&basic, bytes_str(pair));
        l->spec.token = keep(l, strbuf_cstr(&basic));
    }
    if (o->token_file != NULL &&
        (file_read(o->token_file, TOKEN_FILE_BYTES_MAX, &saved, reterr) < 0 ||
            saved_text_read_utf8(strbuf_bytes(&saved), o->token_file, &token, reterr) < 0)) {
        return -EINVAL;
    }
    if (add_header(l, headers, "X-Consul-Namespace", o->name_space, reterr) < 0) {
        return -EINVAL;
    }
    return add_header(
        l, headers, "X-Consul-Token", token.len > 0 ? strbuf_cstr(&token) : o->token, reterr);
}

int consul_link_init(struct consul_link *l, const struct consul_options *o, struct err *reterr)
{
    struct tls_files *tls;

    *l = (struct consul_link){.wait_ms = o->wait_ms != 0 ? o->wait_ms : CONSUL_WAIT_MS,
        .spec = {
            .body_max = CONSUL_ANSWER_BYTES_MAX, .timeout_ms = ANSWER_MS, .limits_silence = true}};
    l->spec.tls = tls = arena_alloc(&l->arena, sizeof(*tls));
    *tls = (struct tls_files){
        keep(l, o->tls.ca), keep(l, o->tls.cert), keep(l, o->tls.key), keep(l, o->tls.ca_text)};
    l->spec.ca_dir = keep(l, o->ca_dir);
    if (set_address(l, o, reterr) < 0 || set_login(l, o, reterr) < 0) {
        arena_deinit(&l->arena);
        return -EINVAL;
    }
    return 0;
}

static void append_escaped(struct strbuf *url, const char *text)
{
    for (const unsigned char *c = (const unsigned char *)text; *c != '\0'; c++) {
        strbuf_printf(url, isalnum(*c) || strchr("/-_.", *c) != NULL ? "%c" : "%%%02X", *c);
    }
}

char *consul_link_url(const struct consul_link *l, const struct query *q, uint64_t wait_ms)
{
    struct strbuf url = {0};

    strbuf_printf(&url, "%s/v1/", l->spec.url);
    if (q->kind == QUERY_KEYS) {
        strbuf_append_str(&url, "kv");
        append_escaped(&url, q->prefix);
    } else if (q->kind == QUERY_INSTANCES) {
        strbuf_append_str(&url, "health/service/");
        append_escaped(&url, q->prefix + strlen(CATALOG_SERVICES));
        url.len--; /* the slash */
    } else {
        strbuf_append_str(&url, q->kind == QUERY_NODES ? "catalog/nodes" : "catalog/services");
    }
    strbuf_printf(&url, "?%sindex=%" PRIu64 "&wait=%" PRIu64 "ms",
        q->kind == QUERY_KEYS && !q->is_single ? "recurse&" : "", wait_ms != 0 ? q->index : 0,
        wait_ms);
    return strbuf_take_cstr(&url);
}

char *consul_link_key_url(const struct consul_link *l, struct consul_path path)
{
    struct strbuf url = {0};

    strbuf_printf(&url, "%s/v1/kv", l->spec.url);
    append_escaped(&url, path.text);
    strbuf_append_str(&url, path.is_single ? "" : "?keys");
    return strbuf_take_cstr(&url);
}
