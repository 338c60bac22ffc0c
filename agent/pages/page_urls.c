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
#define DIGITS "0123456789"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_." DIGITS

enum { NAME_BYTES_MAX = 253, STATUS_DIGITS = 3 };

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

static size_t scheme_length(const char *url)
{
    const char *slashes = strstr(url, "://");

    return slashes != NULL ? (size_t)(slashes - url) + strlen("://") : 0;
}

static int check_url(const char *url, struct err *reterr)
{
    _cleanup_health_url_ struct health_url parts = {0};
    const char *host = url + scheme_length(url);
    const size_t host_len = strcspn(host, "/?#");

    if (memchr(host, '@', host_len) != NULL) {
        return err_set(reterr, -EINVAL,
            "a URL has a login, which messages would show; choose a public page, or write a "
            "command");
    }
    if (strpbrk(url, "{}$") != NULL) {
        return err_set(reterr, -EINVAL,
            "a URL takes no variables and no stamp, but only {{.host}}, and {{value \"/KEY\"}} in "
            "its host name");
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
            "'%s' is not a valid URL; write http://NAME[:PORT]/PATH or https://NAME[:PORT]/PATH",
            url);
    }
    return 0;
}

/* ---- values ---- */

static bool skip_token(const char **text, const char *token)
{
    *text += strspn(*text, BLANKS);
    if (strncmp(*text, token, strlen(token)) != 0) {
        return false;
    }
    *text += strlen(token);
    return true;
}

/* If the text begins with {{value "/KEY"}}, returns the key, the caller's, and moves past it. */
static char *take_key(const char **text)
{
    const char *at = *text, *key;
    size_t len;

    if (at[0] != '{' || !skip_token(&at, "{{")) {
        return NULL;
    }
    if (!skip_token(&at, "value") || !skip_token(&at, "\"/")) {
        return NULL;
    }
    key = at - 1;
    len = strcspn(key, "\"\\");
    at = key + len;
    if (!skip_token(&at, "\"") || !skip_token(&at, "}}")) {
        return NULL;
    }
    *text = at;
    return xstrndup(key, len);
}

bool page_url_has_value(const char *url)
{
    return strchr(url, '{') != NULL;
}

void page_url_list_keys(const char *url, struct str_list *keys)
{
    while (url[0] != '\0') {
        _cleanup_free_ char *key = take_key(&url);

        if (key != NULL) {
            str_list_put(keys, key);
        } else {
            url++;
        }
    }
}

bool page_urls_compute_key(const char *text)
{
    _cleanup_str_list_ struct str_list keys = {0};

    page_url_list_keys(text, &keys);
    for (size_t i = 0; i < keys.n; i++) {
        if (strchr(keys.items[i], '{') != NULL) {
            return true;
        }
    }
    return false;
}

static bool is_name(struct strbuf *value)
{
    if (value->len == 0 || value->len > NAME_BYTES_MAX) {
        return false;
    }
    return strspn(strbuf_cstr(value), NAME_CHARACTERS) == value->len;
}

char *page_url_fill(const char *url, page_value_fn *get, void *data, struct err *reterr)
{
    const char *at = url + scheme_length(url);
    _cleanup_strbuf_ struct strbuf out = {0};

    strbuf_append(&out, url, (size_t)(at - url));
    while (at[0] != '\0' && strchr(":/?#[", at[0]) == NULL) {
        _cleanup_free_ char *key = take_key(&at);
        _cleanup_strbuf_ struct strbuf value = {0};

        if (key == NULL) {
            strbuf_append_char(&out, *at++);
            continue;
        }
        if (get(data, key, &value, reterr) < 0) {
            return NULL;
        }
        if (!is_name(&value)) {
            (void)err_set(reterr, -EINVAL,
                "the value of %s is not a host name; use only letters, digits and -_.", key);
            return NULL;
        }
        strbuf_append_bytes(&out, strbuf_bytes(&value));
    }
    strbuf_append_str(&out, at);
    return strbuf_take_cstr(&out);
}

static int get_example(
    void *data _unused_, const char *key _unused_, struct strbuf *out, struct err *reterr _unused_)
{
    strbuf_append_str(out, "VALUE");
    return 0;
}

char *page_url_without_values(const char *url)
{
    char *example = page_url_fill(url, get_example, NULL, NULL);

    decree_assert(example != NULL);
    return example;
}

/* ---- the list ---- */

/* The blanks within a value do not end a word. */
static size_t word_length(const char *text)
{
    const char *at = text;

    while (at[0] != '\0' && strchr(BLANKS, at[0]) == NULL) {
        _cleanup_free_ char *key = take_key(&at);

        at += key == NULL;
    }
    return (size_t)(at - text);
}

static char *strip(const char *word, size_t len)
{
    const size_t skip = strspn(word, QUOTES);

    while (len > skip && strchr(QUOTES ",", word[len - 1]) != NULL) {
        len--;
    }
    return xstrndup(word + skip, len - skip);
}

/* The caller's. */
static char *take_word(const char **text)
{
    const size_t len = word_length(*text);
    char *word = strip(*text, len);

    *text += len + strspn(*text + len, BLANKS ",");
    return word;
}

static bool is_status(const char *word)
{
    if (strspn(word, DIGITS) != STATUS_DIGITS || word[STATUS_DIGITS] != '\0') {
        return false;
    }
    return word[0] >= '2' && word[0] <= '5';
}

static int take_url(const char **text, char **ret, struct err *reterr)
{
    _cleanup_free_ char *url = take_word(text), *example = page_url_without_values(url),
                        *status = NULL;

    if (check_url(example, reterr) < 0) {
        return -EINVAL;
    }
    if (!isdigit((unsigned char)**text)) {
        *ret = TAKE_PTR(url);
        return 0;
    }
    status = take_word(text);
    if (!is_status(status) || isdigit((unsigned char)**text)) {
        return err_set(reterr, -EINVAL,
            "after '%s', write a single status from 200 to 599, or the next URL with its http://",
            url);
    }
    *ret = xasprintf("%s %s", url, status);
    return 0;
}

int page_urls_parse(const char *text, char ***ret, struct err *reterr)
{
    char **urls = xcalloc(PAGE_URLS_MAX + 1, sizeof(*urls));
    int rc = 0;

    for (size_t n = 0; rc == 0 && text[0] != '\0'; n++) {
        rc = n < PAGE_URLS_MAX
            ? take_url(&text, &urls[n], reterr)
            : err_set(reterr, -EINVAL,
                  "there are more than %d URLs; keep one page of each application", PAGE_URLS_MAX);
    }
    *ret = rc == 0 ? urls : argv_free(urls);
    return rc;
}
