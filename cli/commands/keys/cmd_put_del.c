/* put and del. Both refuse a write that the hosts of a signed site would ignore, and so must know
 * whether SIGNED_SCOPES exists. There are two ways to learn it without a further round trip:
 *
 *     root, deployers   the write is a txn that compares the key
 *     any user          a read of the key takes the place of the search for a working member
 *
 * The journal would note a denial for each txn of another user. So a program's login always reads,
 * although with a single endpoint the read costs a round trip. */
#include "file.h"
#include "ignored_write.h"
#include "keys_commands.h"
#include "signing_keys.h"

#define LOGIN_LIMITED "limited" /* a file of a kept login that was denied the txn */

static json_t *scopes_key(void)
{
    return v3_keys(BYTES_LITERAL(SIGNED_SCOPES), (struct bytes){0});
}

/* Each value of a site begins with a slash. */
static bool may_change_value(const json_t *request)
{
    _cleanup_free_ char *memory = NULL;
    const struct bytes key = v3_bytes(request, "key", &memory);

    if (json_object_get(request, "range_end") != NULL) {
        return key.data[0] <= '/';
    }
    return key.data[0] == '/' && !v3_bool(request, "ignore_value");
}

static bool uses_socket(const struct cli *cli)
{
    return bytes_starts_with(bytes_str(cli->endpoints), BYTES_LITERAL("unix:"));
}

/* A site needs a store with authentication. */
static bool has_login(const struct cli *cli)
{
    return cli->token != NULL || cli->tls.cert != NULL || uses_socket(cli);
}

static bool has_kept_login(const struct cli *cli)
{
    return cli->standing == CLI_OF_LOGIN && cli->credentials.dir != NULL;
}

static bool may_compare(const struct cli *cli)
{
    if (cli->token != NULL) {
        return false;
    }
    if (cli->standing == CLI_OF_MEMBER || uses_socket(cli)) {
        return true;
    }
    return has_kept_login(cli) && !file_exists(cli->credentials.dir, LOGIN_LIMITED);
}

/* *ret stays NULL unless it is written. After a rejection, the plain request finds the cause. */
static int write_if_unsigned(
    const struct cli *cli, enum write_kind kind, json_t *request, json_t **ret, struct err *reterr)
{
    static const char *const requests[] = {"request_put", "request_delete_range"};
    static const char *const responses[] = {"response_put", "response_delete_range"};
    json_auto_t *reply = NULL;
    const int r = rpc_call(cli->rpc, V3_WRITE, "/kv/txn",
        json_pack("{s:[o], s:[{s:O}]}", "compare", v3_compare_mod(scopes_key(), "EQUAL", 0),
            "success", requests[kind], request),
        &reply, reterr);

    if (r == V3_REFUSED && reterr->cause == DECREE_EPERMISSION_DENIED && has_kept_login(cli)) {
        (void)file_save(cli->credentials.dir, LOGIN_LIMITED, BYTES_LITERAL(""), NULL);
    }
    if (v3_bool(reply, "succeeded")) {
        *ret = json_object();
        (void)json_object_update(*ret,
            json_object_get(
                json_array_get(json_object_get(reply, "responses"), 0), responses[kind]));
        (void)json_object_set(*ret, "header", json_object_get(reply, "header"));
    }
    return r == V3_REFUSED ? 0 : r;
}

/* etcd may deny the read. */
static int check_write(
    struct rpc *rpc, enum write_kind kind, const json_t *request, struct err *reterr)
{
    _cleanup_free_ char *memory = NULL;
    json_auto_t *reply = NULL;
    const int r = rpc_call(rpc, V3_READ, "/kv/range", scopes_key(), &reply, reterr);
    const json_t *pair = json_array_get(json_object_get(reply, "kvs"), 0);

    if (pair == NULL) {
        return r == V3_REFUSED ? 0 : r;
    }
    return ignored_write_check(rpc, v3_bytes(pair, "value", &memory), kind, request, reterr);
}

static int send_guarded(
    const struct cli *cli, enum write_kind kind, json_t *request, json_t **ret, struct err *reterr)
{
    int r = may_compare(cli) ? write_if_unsigned(cli, kind, request, ret, reterr) : 0;

    if (r != 0 || *ret != NULL) {
        return r;
    }
    r = check_write(cli->rpc, kind, request, reterr);
    if (r != 0) {
        return r;
    }
    return write_send(cli, kind, request, ret, reterr);
}

static int write_keys(
    const struct cli *cli, const struct args *args, enum write_kind kind, json_t *request)
{
    const bool is_guarded =
        !args_has(args, FLAG_FORCE) && has_login(cli) && may_change_value(request);

    return awaited_write(cli, args, kind, request, is_guarded ? send_guarded : write_send,
        kind == WRITE_PUT ? kv_print_put : kv_print_del);
}

static int run_put(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *request = json_object();
    const int r = kv_put_request(request, args, true, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    return write_keys(cli, args, WRITE_PUT, request);
}

static int run_del(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *request = json_object();
    const int r = kv_set_range(request, args, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    return write_keys(cli, args, WRITE_DELETE, request);
}

const struct command cmd_put = {
    PUT_SYNTAX(FLAG(FORCE)),
    .summary = "set a key",
    .details = "Without VALUE, or when it is \"-\", the value is read from standard input, byte\n"
               "for byte. To put a value that begins with a dash, write -- in front of the key.\n",
    .run = run_put,
};

const struct command cmd_del = {
    DEL_SYNTAX(FLAG(FORCE)),
    .summary = "delete a key, or all in a range",
    .details = "Prints how many were deleted; to delete nothing is not an error.\n",
    .run = run_del,
};
