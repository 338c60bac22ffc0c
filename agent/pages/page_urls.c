/* libcurl says what a URL is. The further rules catch what it would accept with another meaning
 * than the author's. */
#include "page_urls.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>

#include "argv.h"
#include "health_url.h"

#define BLANKS " \t"
#define QUOTES "\"'"

bool page_urls_are_meant(const char *text)
{
    const char *scheme = text + strspn(text, QUOTES), *end = scheme;

    while (isalpha((unsigned char)*end)) {
        end++;
    }
    return end > scheme && end[0] == ':' && end[1] == '/';
}

static bool has_odd_character(const char *url)
{
    for (const char *c = url; *c != '\0'; c++) {
        if (!isascii(*c) || !isgraph((unsigned char)*c) || strchr(QUOTES "\\", *c) != NULL) {
            return true;
        }
    }
    return false;
}

static int check_url(const char *url, struct err *reterr)
{
    _cleanup_health_url_ struct health_url parts = {0};
    const char *slashes = strstr(url, "://");
    const char *host = slashes != NULL ? slashes + strlen("://") : url;
    const size_t host_len = strcspn(host, "/?#");

    if (memchr(host, '@', host_len) != NULL) {
        return err_set(reterr, -EINVAL,
            "a URL has a login, which messages would show; choose a public page, or write a "
            "command");
    }
    if (strpbrk(url, "{}$") != NULL) {
        return err_set(reterr, -EINVAL,
            "a URL takes no values, no variables and no stamp, but only {{.host}}");
    }
    if (has_odd_character(url)) {
        return err_set(reterr, -EINVAL,
            "a URL has a quote, a backslash or a character outside ASCII; write it as %%XX in a "
            "path, and as xn--… in a name");
    }
    if (strstr(url, ",http://") != NULL || strstr(url, ",https://") != NULL) {
        return err_set(reterr, -EINVAL, "put a blank between the URLs of '%s'", url);
    }
    if (host_len == 0 || !health_url_parse(url, NULL, &parts) || parts.is_tcp) {
        return err_set(reterr, -EINVAL,
            "'%s' is no valid URL; write http://NAME[:PORT]/PATH or https://NAME[:PORT]/PATH", url);
    }
    return 0;
}

static char *strip(const char *word, size_t len)
{
    const size_t skip = strspn(word, QUOTES);

    while (len > skip && strchr(QUOTES ",", word[len - 1]) != NULL) {
        len--;
    }
    return xstrndup(word + skip, len - skip);
}

int page_urls_parse(const char *text, char ***ret, struct err *reterr)
{
    char **urls = NULL;
    size_t n = 0;
    int rc = 0;

    while (rc == 0 && text[0] != '\0') {
        const size_t len = strcspn(text, BLANKS);
        char *url = strip(text, len);

        LIST_ADD(urls, n) = url;
        rc = n <= PAGE_URLS_MAX
            ? check_url(url, reterr)
            : err_set(reterr, -EINVAL,
                  "there are more than %d URLs; keep one page of each application", PAGE_URLS_MAX);
        text += len + strspn(text + len, BLANKS ",");
    }
    LIST_ADD(urls, n) = NULL;
    *ret = rc == 0 ? urls : argv_free(urls);
    return rc;
}
