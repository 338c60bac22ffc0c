/* Reads the URLs of a `verify`. Each becomes a single word, with its status if it has any:
 *
 *     https://api.example/ 401
 *     https://{{value "/blog/domain"}}/ */
#ifndef DECREE_AGENT_PAGE_URLS_H
#define DECREE_AGENT_PAGE_URLS_H

#include "buf.h"
#include "err.h"
#include "str_list.h"

enum { PAGE_URLS_MAX = 100 }; /* the agent asks them all at once */

/* Whether the text begins like a URL, as no command does. */
bool page_urls_are_meant(const char *text);
/* Blanks separate the URLs; each may have quotes, and a comma after it. Returns 0 with a list for
 * argv_free, or -EINVAL with a text. */
int page_urls_parse(const char *text, char ***ret, struct err *reterr);
/* Whether the key of a value has braces, as with {{.host}}. */
bool page_urls_compute_key(const char *text);

/* ---- for a parsed URL ---- */

bool page_url_has_value(const char *url);
/* With the word VALUE for each value; the caller's. */
char *page_url_without_values(const char *url);
void page_url_list_keys(const char *url, struct str_list *keys);

/* Appends the value of the key. Returns 0, or -errno with a text. */
typedef int page_value_fn(void *data, const char *key, struct strbuf *out, struct err *reterr);
/* Returns the URL with its values, the caller's; or NULL unless they make a host name. No text
 * quotes a value. */
char *page_url_fill(const char *url, page_value_fn *get, void *data, struct err *reterr);

#endif
