/* Reads a file of nginx only as far as it must. The health URL has the path of the last `location`
 * before the name of the drain's file, and the port of a `listen` in the same `server`. */
#include "drained_urls.h"

#include <curl/curl.h>

#include "fleet_keys.h"
#include "services_config.h"

#define BLANKS " \t\r\n"

struct health_url {
    char *path;            /* owned; NULL: the file has no health URL */
    struct str_list ports; /* owned */
};

static void health_url_deinit(struct health_url *url)
{
    free(url->path);
    str_list_deinit(&url->ports);
}

/* The caller's; NULL at the end. Leaves comments out. */
static char *next_word(const char **at)
{
    size_t len;

    for (*at += strspn(*at, BLANKS ";{}"); **at == '#'; *at += strspn(*at, BLANKS ";{}")) {
        *at += strcspn(*at, "\n");
    }
    len = strcspn(*at, BLANKS ";{}");
    *at += len;
    return len > 0 ? xstrndup(*at - len, len) : NULL;
}

static char *read_location(const char **at)
{
    char *word = next_word(at);

    if (word != NULL && word[0] != '/') { /* a modifier, such as = */
        free(word);
        return next_word(at);
    }
    return word;
}

static void read_listen(const char **at, struct str_list *ports)
{
    _cleanup_free_ char *address = next_word(at);
    const char *colon = address != NULL ? strrchr(address, ':') : NULL;

    if (address != NULL) {
        str_list_put(ports, colon != NULL ? colon + 1 : address);
    }
}

static struct health_url find_health_url(const char *text)
{
    struct health_url url = {0};

    for (char *next; (next = next_word(&text)) != NULL;) {
        _cleanup_free_ char *word = next;

        if (strstr(word, FLEET_DRAIN_FILE) != NULL) {
            return url;
        }
        if (strcmp(word, "server") == 0) {
            health_url_deinit(&url);
            url = (struct health_url){0};
        } else if (strcmp(word, "listen") == 0) {
            read_listen(&text, &url.ports);
        } else if (strcmp(word, "location") == 0) {
            free(url.path);
            url.path = read_location(&text);
        }
    }
    health_url_deinit(&url);
    return (struct health_url){0};
}

static bool asks(const char *word, const struct health_url *health)
{
    CURLU *url = curl_url();
    char *path = NULL, *port = NULL;
    bool is_same = false;

    if (curl_url_set(url, CURLUPART_URL, word, CURLU_GUESS_SCHEME) == CURLUE_OK &&
        curl_url_get(url, CURLUPART_PATH, &path, 0) == CURLUE_OK &&
        curl_url_get(url, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK) {
        is_same = strcmp(path, health->path) == 0 && str_list_has(&health->ports, port);
    }
    curl_free(path);
    curl_free(port);
    curl_url_cleanup(url);
    return is_same;
}

static void check_verify(const struct service *s, const struct health_url *health, const char *dest,
    struct diagnostics *out)
{
    for (char **word = s->verify.argv; word != NULL && *word != NULL; word++) {
        if (strchr(*word, '/') != NULL && asks(*word, health)) {
            _cleanup_free_ char *conf = service_site_path(s);
            struct diagnostic *d = diagnostics_add(out, AT_FILE(conf),
                "verify asks %s, which %s makes fail during a drain, and verify runs at just this "
                "time",
                *word, dest);

            diagnostic_set_remedy_sentence(d, "Give verify a page that visitors get");
        }
    }
}

static bool has_host_drain(const struct services_config *c)
{
    for (size_t i = 0; i < c->n; i++) {
        if (service_drains_host(c->services[i])) {
            return true;
        }
    }
    return false;
}

void drained_urls_find(
    const struct site_group *g, const struct rendered *r, struct diagnostics *out)
{
    for (size_t k = 0; k < r->n && has_host_drain(g->config); k++) {
        _cleanup_(health_url_deinit) struct health_url health =
            find_health_url(strbuf_cstr(&r->files[k].contents));

        for (size_t i = 0; i < g->config->n && health.path != NULL; i++) {
            check_verify(g->config->services[i], &health, r->files[k].dest, out);
        }
    }
}
