/* A certificate is useless to a stranger, so the CA of a server decides alone. The token of a
 * password is a secret. It goes to the endpoints of the login, to the members of that time, and to
 * any server with a certificate of the cluster's own CA. Another CA may also sign for other
 * clusters. */
#include "login_reach.h"

#include "file.h"
#include "rpc.h"

bool login_reach_is_all_tls(const char *endpoints)
{
    _cleanup_str_list_ struct str_list all = str_list_split(endpoints);

    for (size_t i = 0; i < all.n; i++) {
        if (!address_is_tls(all.items[i])) {
            return false;
        }
    }
    return all.n > 0;
}

bool login_reach_ca_fits(const char *endpoints, const char *ca)
{
    _cleanup_err_ struct err e = {0};
    struct rpc *rpc = NULL;
    int r;

    if (!login_reach_is_all_tls(endpoints) ||
        rpc_new(&(struct v3_options){.endpoints = endpoints, .tls.ca = ca}, &rpc, &e) < 0) {
        return false;
    }
    r = rpc_call(rpc, V3_READ, "/maintenance/status", json_object(), NULL, &e);
    rpc_free(rpc);
    return r == V3_OK || r == V3_REFUSED;
}

/* The text of --cacert, the caller's; NULL without it. */
static json_t *trusted_ca(const struct cli *cli)
{
    enum { BYTES_MAX = 64 * 1024 };
    _cleanup_strbuf_ struct strbuf text = {0};

    if (cli->tls.ca == NULL || file_read(cli->tls.ca, BYTES_MAX, &text, NULL) < 0) {
        return NULL;
    }
    return json_string(strbuf_cstr(&text));
}

static bool is_on_this_host(const char *url)
{
    _cleanup_address_ struct address a = {0};

    if (address_parse(url, ADDRESS_ENDPOINT, &a, NULL) < 0) {
        return true;
    }
    return a.path != NULL || address_is_loopback(&a);
}

/* The caller's. The loopback address of a remote member is another server here. */
static json_t *member_urls_of(const struct cli *cli)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *reply = NULL;
    json_t *urls = json_array();

    (void)rpc_call(cli->rpc, V3_READ, "/cluster/member/list", json_object(), &reply, &e);
    v3_for_each (member, json_object_get(reply, "members")) {
        v3_for_each (url, json_object_get(member, "clientURLs")) {
            const char *text = json_is_string(url) ? json_string_value(url) : "";

            if (!is_on_this_host(text) || is_on_this_host(rpc_endpoint(cli->rpc))) {
                (void)json_array_append_new(urls, json_string(text));
            }
        }
    }
    return urls;
}

void login_reach_note(const struct cli *cli, json_t *kept)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *ca = trusted_ca(cli), *reply = NULL;

    (void)json_object_set_new(kept, "members", member_urls_of(cli));
    (void)json_object_set(kept, "cacert", ca); /* for --to */
    if (ca != NULL && rpc_call(cli->rpc, V3_READ, "/auth/ca", json_object(), &reply, &e) == 0 &&
        strstr(v3_text(reply, "cas"), json_string_value(ca)) != NULL) {
        (void)json_object_set(kept, "ca", ca);
    }
}

static bool was_member(const json_t *kept, const char *endpoint)
{
    _cleanup_free_ char *url =
        xasprintf("%s%s", strstr(endpoint, "://") == NULL ? "http://" : "", endpoint);

    address_drop_slash(url);
    v3_for_each (member, json_object_get(kept, "members")) {
        if (json_is_string(member) && strcmp(json_string_value(member), url) == 0) {
            return true;
        }
    }
    return false;
}

bool login_reach_covers(const struct cli *cli, const json_t *kept)
{
    _cleanup_str_list_ struct str_list endpoints = {0};
    json_auto_t *ca = NULL;

    if (kept == NULL) {
        return false;
    }
    if (strcmp(v3_text(kept, "endpoints"), cli->endpoints) == 0) {
        return true;
    }
    /* Else the token would take the place of a certificate, such as that of this host. */
    if (!cli->endpoints_given || cli->tls.cert != NULL) {
        return false;
    }
    endpoints = str_list_split(cli->endpoints);
    ca = trusted_ca(cli);
    for (size_t i = 0; i < endpoints.n; i++) {
        bool has_own_ca =
            address_is_tls(endpoints.items[i]) && json_equal(ca, json_object_get(kept, "ca"));

        if (!has_own_ca && !was_member(kept, endpoints.items[i])) {
            return false;
        }
    }
    return true;
}
