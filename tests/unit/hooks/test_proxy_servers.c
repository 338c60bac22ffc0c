#include "unit.h"

#include "buf.h"
#include "proxy_servers.h"
#include "splitmix.h"

static void expect_urls(struct proxy_servers *all, const char *wanted)
{
    _cleanup_strbuf_ struct strbuf found = {0};

    for (size_t i = 0; i < all->n; i++) {
        _cleanup_str_list_ struct str_list urls = proxy_server_urls(all, &all->items[i]);

        for (size_t k = 0; k < urls.n; k++) {
            strbuf_printf(&found, "%s ", urls.items[k]);
        }
        strbuf_append_char(&found, '|');
    }
    assert_string_equal(strbuf_cstr(&found), wanted);
    proxy_servers_deinit(all);
}

TEST(proxy_servers, nginx_has_the_same_servers_in_any_layout)
{
    static const char text[] =
        "stream { server { listen 5432; } } http { upstream u { server a:1; } "
        "server { listen 80; listen [::]:443 ssl; listen 444 quic; server_name _ 10.0.0.1 "
        "\"a.example\" b; "
        "location ~ \"x{2}\\\"\" { return 200 ${host}#; } } "
        "server { server_name ~^x www.* *.b.example; listen 443 ; } server{} "
        "server { listen 10.0.0.1; listen unix:/s; } server { listen [::1]:81; server_name "
        ".c.example; } }";
    static const char *const gaps[] = {" ", "\t", "\r\n", "\n\n  ", " # it's server { listen 9;\n"};

    for (uint64_t round = 0, seed = 1; round < 200; round++) {
        _cleanup_strbuf_ struct strbuf laid_out = {0};
        struct proxy_servers all = {0};

        for (struct bytes rest = bytes_str(text); rest.len > 0;) {
            strbuf_append_bytes(&laid_out, bytes_cut(&rest, ' '));
            strbuf_append_str(&laid_out, gaps[splitmix_next(&seed) % ARRAY_SIZE(gaps)]);
        }
        proxy_servers_read_nginx(&all, strbuf_bytes(&laid_out), NULL);
        expect_urls(&all,
            "https://a.example/ http://a.example/ |https://any.b.example/ |http://localhost/ "
            "||http://c.example:81/ |");
    }
}

TEST(proxy_servers, haproxy_has_only_its_frontends_for_http)
{
    struct proxy_servers all = {0};

    proxy_servers_read_haproxy(&all,
        bytes_str(
            "listen a\n bind :1\ndefaults\r\n\tmode http\r\n"
            "frontend b\n bind *:80,:::81 # ssl\n acl x hdr(Host) -i -m str x.example\n"
            "listen c\n bind :2\n mode tcp\nlisten d\n bind :443 ssl crt /a\npeers p\n bind :3"));
    expect_urls(&all,
        "http://x.example/ http://x.example:81/ |http://localhost/ http://localhost:81/ "
        "|https://localhost/ |");
}

TEST_MAIN(UNIT(proxy_servers, nginx_has_the_same_servers_in_any_layout),
    UNIT(proxy_servers, haproxy_has_only_its_frontends_for_http))
