/* A browser is known by its headers: a page cannot remove them all. */
#include "browser.h"

#include "api_env.h"

#define BROWSER_MARK ":browser" /* kept beside the real headers */

void browser_take_header(struct exchange *ex, struct bytes name, struct bytes value)
{
    if (bytes_is(name, "origin")) {
        exchange_keep_header(ex, "origin", value);
    } else if (bytes_is(name, "sec-fetch-site")) {
        exchange_keep_header(ex, "sec-fetch-site", value);
    } else if (!bytes_is(name, "accept-language") &&
        !(bytes_is(name, "user-agent") && bytes_starts_with(value, BYTES_LITERAL("Mozilla/")))) {
        return;
    }
    exchange_keep_header(ex, BROWSER_MARK, BYTES_LITERAL(""));
}

static struct bytes without_prefix(struct bytes b, const char *prefix)
{
    size_t n = strlen(prefix);

    return bytes_starts_with(b, bytes_str(prefix)) ? bytes_skip(b, n) : (struct bytes){0};
}

/* "host:port" -> "host", "[::1]:2379" -> "::1" */
static struct bytes host_name(struct bytes host)
{
    if (host.len != 0 && host.data[0] == '[') {
        const uint8_t *end = memchr(host.data, ']', host.len);

        return end != NULL ? bytes_make(host.data + 1, (size_t)(end - host.data - 1))
                           : (struct bytes){0};
    }
    return bytes_cut(&host, ':');
}

static bool is_address(struct bytes name)
{
    _cleanup_free_ char *text = name.len != 0 ? xstrndup((const char *)name.data, name.len) : NULL;

    return text != NULL && address_is_ip(text);
}

/* "https://host:port" -> "host:port". Empty if it is no such URL, or plain where TLS is needed. */
static struct bytes site_of(struct bytes url, bool needs_tls)
{
    struct bytes site = without_prefix(url, "https://");

    return site.len != 0 || needs_tls ? site : without_prefix(url, "http://");
}

static bool host_is_ours(struct bytes host, const struct api_options *o)
{
    struct bytes name = host_name(host);

    if (is_address(name) || bytes_is(name, "localhost")) {
        return true;
    }
    for (size_t i = 0; i < o->n_host_whitelist; i++) {
        if (bytes_is(BYTES_LITERAL("*"), o->host_whitelist[i]) ||
            bytes_is(name, o->host_whitelist[i])) {
            return true;
        }
    }
    for (size_t i = 0; i < o->n_client_urls; i++) {
        struct bytes ours = site_of(bytes_str(o->client_urls[i]), false);

        if (name.len != 0 && bytes_eq(name, host_name(ours))) {
            return true;
        }
    }
    return false;
}

/* A browser sends JSON to another site only if the site allows it. Without Origin and
 * Sec-Fetch-Site nothing else tells a page of another site, which could use the browser's
 * certificate. */
static bool may_be_foreign_form(const struct exchange *ex)
{
    return ex->conn->tls != NULL && ex->verb == VERB_POST &&
        !bytes_starts_with(ex->content_type, BYTES_LITERAL("application/json"));
}

int browser_check(const struct exchange *ex)
{
    struct bytes origin = exchange_kept_header(ex, "origin"), site;
    struct bytes fetch_site = exchange_kept_header(ex, "sec-fetch-site");

    if (exchange_kept_header(ex, BROWSER_MARK).data == NULL) {
        return 0;
    }
    site = site_of(origin, ex->conn->tls != NULL); /* a proxy may add TLS to a plain port */
    if (fetch_site.len != 0 && !bytes_is(fetch_site, "same-origin") &&
        !bytes_is(fetch_site, "none")) {
        return 403;
    }
    if ((origin.len != 0 && (site.len == 0 || !bytes_eq(site, ex->host))) ||
        (origin.len == 0 && fetch_site.len == 0 && may_be_foreign_form(ex))) {
        return 403;
    }
    return host_is_ours(ex->host, api_options(ex)) ? 0 : 421;
}
