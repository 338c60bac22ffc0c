/* The input is a value of verify and of health, and a configuration of nginx and of HAProxy. Each
 * URL that `init` would write must be a valid value again. */
#include "argv.h"
#include "health_option.h"
#include "page_urls.h"
#include "proxy_servers.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool is_one_url(const char *text)
{
    char **urls;
    const bool is_one =
        page_urls_parse(text, &urls, NULL) == 0 && urls[0] != NULL && urls[1] == NULL;

    (void)argv_free(urls);
    return is_one;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_free_ char *text = xstrndup((const char *)data, size);
    _cleanup_(proxy_servers_deinit) struct proxy_servers all = {0};

    (void)is_one_url(text);
    if (health_option_check(text, true, nullptr) == 0) {
        _cleanup_free_ char *url = health_option_url(text, "http://localhost/");

        decree_assert(url == nullptr || is_one_url(url));
    }
    proxy_servers_read_nginx(&all, bytes_make(data, size), NULL);
    proxy_servers_read_haproxy(&all, bytes_make(data, size));
    for (size_t i = 0; i < all.n; i++) {
        _cleanup_str_list_ struct str_list urls = proxy_server_urls(&all, &all.items[i]);

        decree_assert(urls.n == 0 || is_one_url(urls.items[0]));
    }
    return 0;
}
