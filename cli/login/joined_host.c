#include "joined_host.h"

#include "cert.h"
#include "file.h"
#include "site_keys.h"

constexpr size_t CERT_BYTES_MAX = 1 << 20;

char *joined_host_name(const struct cli *cli)
{
    _cleanup_strbuf_ struct strbuf cert = {};
    struct cert_facts facts;

    if (cli->standing != CLI_OF_AGENT || cli->tls.cert == nullptr) {
        return nullptr;
    }
    if (file_read(cli->tls.cert, CERT_BYTES_MAX, &cert, nullptr) < 0 ||
        !cert_read(strbuf_cstr(&cert), &facts)) {
        return nullptr;
    }
    if (!bytes_starts_with(bytes_str(facts.name), BYTES_LITERAL(JOIN_HOST_PREFIX))) {
        return nullptr;
    }
    return xstrdup(facts.name + strlen(JOIN_HOST_PREFIX));
}

json_t *joined_host_groups(const struct cli *cli)
{
    _cleanup_free_ char *name = joined_host_name(cli), *key = nullptr, *memory = nullptr;
    json_auto_t *reply = nullptr, *membership = nullptr;

    if (name == nullptr) {
        return nullptr;
    }
    key = xasprintf(SITE_HOSTS "%s", name);
    if (rpc_call(cli->rpc, V3_READ, "/kv/range", v3_keys(bytes_str(key), BYTES_LITERAL("")), &reply,
            nullptr) != 0) {
        return nullptr;
    }
    const struct bytes value =
        v3_bytes(json_array_get(json_object_get(reply, "kvs"), 0), "value", &memory);

    membership = json_loadb(memory, value.len, 0, nullptr);
    return json_incref(json_object_get(membership, "groups"));
}
