/* libcurl knows no scheme tcp, so such a URL is read as http. */
#include "health_url.h"

#include <curl/curl.h>
#include <strings.h>

#include "bytes.h"

#define TCP_SCHEME "tcp://"

static void url_freep(CURLU **u)
{
    curl_url_cleanup(*u);
}

static bool is_http(const char *url)
{
    return bytes_starts_with(bytes_str(url), BYTES_LITERAL("http://")) ||
        bytes_starts_with(bytes_str(url), BYTES_LITERAL("https://"));
}

static char *part_of(CURLU *u, CURLUPart part, unsigned flags)
{
    char *text = NULL, *copy;

    (void)curl_url_get(u, part, &text, flags);
    copy = xstrdup(text != NULL ? text : "");
    curl_free(text);
    return copy;
}

bool health_url_parse(const char *text, const char *server_name, struct health_url *ret)
{
    bool is_tcp = bytes_starts_with(bytes_str(text), BYTES_LITERAL(TCP_SCHEME));
    _cleanup_(url_freep) CURLU *u = curl_url();
    _cleanup_free_ char *url =
        is_tcp ? xasprintf("http://%s", text + strlen(TCP_SCHEME)) : xstrdup(text);
    bool is_valid = is_http(url) && curl_url_set(u, CURLUPART_URL, url, 0) == CURLUE_OK;
    _cleanup_free_ char *host = part_of(u, CURLUPART_HOST, 0);
    _cleanup_free_ char *port = part_of(u, CURLUPART_PORT, is_tcp ? 0 : CURLU_DEFAULT_PORT);

    if (server_name != NULL) {
        (void)curl_url_set(u, CURLUPART_HOST, server_name, 0);
    }
    *ret = (struct health_url){.is_tcp = is_tcp,
        .host = host[0] == '[' ? xstrndup(host + 1, strlen(host) - 2) : xstrdup(host),
        .host_port = xasprintf("%s:%s", host, port),
        .path = part_of(u, CURLUPART_PATH, 0),
        .request = part_of(u, CURLUPART_URL, 0)};
    return is_valid && host[0] != '\0' && port[0] != '\0';
}

void health_url_deinit(struct health_url *u)
{
    free(u->host);
    free(u->host_port);
    free(u->path);
    free(u->request);
}

char *health_url_resolve(const char *from, const char *location, const char *server_name)
{
    _cleanup_(url_freep) CURLU *u = curl_url();
    _cleanup_free_ char *before = NULL, *after = NULL, *url = NULL;

    (void)curl_url_set(u, CURLUPART_URL, from, 0);
    before = part_of(u, CURLUPART_HOST, 0);
    if (curl_url_set(u, CURLUPART_URL, location, CURLU_URLENCODE | CURLU_ALLOW_SPACE) !=
        CURLUE_OK) {
        return NULL;
    }
    after = part_of(u, CURLUPART_HOST, 0);
    if (server_name != NULL && strcasecmp(after, server_name) == 0) {
        (void)curl_url_set(u, CURLUPART_HOST, before, 0);
    }
    url = part_of(u, CURLUPART_URL, 0);
    return is_http(url) ? TAKE_PTR(url) : NULL;
}
