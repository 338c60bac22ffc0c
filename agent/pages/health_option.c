/* A URL has the syntax of a URL of `verify`, but takes neither a value nor a status. */
#include "health_option.h"

#include <errno.h>
#include <string.h>

#include "argv.h"
#include "page_urls.h"

#define DEFAULT_PATH "/health"
#define NO_URL "none"

bool health_option_is_url(const char *option)
{
    return option != nullptr && page_urls_are_meant(option);
}

static int check_url(const char *url, struct err *reterr)
{
    _cleanup_err_ struct err e = {};
    char **words = nullptr;

    if (strpbrk(url, " \t\"'{") != nullptr) {
        return err_set(reterr, -EINVAL,
            "health takes a single URL or path, without blanks, quotes and values");
    }
    if (page_urls_parse(url, &words, &e) < 0) {
        return err_set(reterr, -EINVAL, "health: %s", e.text);
    }
    (void)argv_free(words);
    return 0;
}

int health_option_check(const char *option, bool has_pages, struct err *reterr)
{
    if (strcmp(option, NO_URL) == 0) {
        return 0;
    }
    if (option[0] != '/' && !health_option_is_url(option)) {
        return err_set(reterr, -EINVAL,
            "health takes a URL such as http://localhost:8080/health, a path such as /health, or "
            "none; this is '%s'",
            option);
    }
    if (option[0] == '/' && !has_pages) {
        return err_set(reterr, -EINVAL,
            "a path in health needs a URL in verify; write the whole URL, such as "
            "http://localhost:8080%s",
            option);
    }
    _cleanup_free_ char *url = health_option_url(option, "http://localhost");

    return check_url(url, reterr);
}

char *health_option_url(const char *option, const char *page)
{
    if (health_option_is_url(option)) {
        return xstrdup(option);
    }
    if (page == nullptr || (option != nullptr && strcmp(option, NO_URL) == 0)) {
        return nullptr;
    }
    const char *host = strstr(page, "://") + strlen("://");
    const int origin_len = (int)(host + strcspn(host, "/?# ") - page);

    return xasprintf("%.*s%s", origin_len, page, option != nullptr ? option : DEFAULT_PATH);
}
