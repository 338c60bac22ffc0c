/* A command cannot derive its user: it may come from a certificate, a token or a unix socket. */
#include "user_name.h"

#include "commands.h"
#include "table.h"

char *user_name_in_roles(const json_t *reply)
{
    _cleanup_free_ char *memory = NULL;

    return text_escaped(v3_bytes(reply, "user", &memory));
}

char *user_name_own(struct rpc *rpc)
{
    json_auto_t *reply = NULL;

    (void)rpc_call(rpc, V3_READ, "/site/roles", json_object(), &reply, NULL);
    return user_name_in_roles(reply);
}

static bool take_user(void *data, json_t *record)
{
    strbuf_append_str(data, v3_text(record, "user"));
    return false;
}

char *user_name_of_key(struct rpc *rpc, const char *key)
{
    json_auto_t *request = v3_keys(bytes_str(key), (struct bytes){0});
    struct strbuf user = {0};

    (void)log_walk(
        rpc, request, &(struct log_walk){"/journal/log", 1, take_user, .data = &user}, NULL);
    return strbuf_take_cstr(&user);
}
