/* A request does not say which keys it has changed: a range may hold none of a service's keys, and
 * a put may repeat a value. A read at the revision before the write tells. */
#include "awaited_write.h"

#include "commands.h"
#include "denial.h"

static int read_before(const struct arrival *a, struct rpc *rpc, const json_t *request,
    json_t **ret, struct err *reterr)
{
    json_t *end = json_object_get(request, "range_end");

    return rpc_call(rpc, V3_READ, "/kv/range",
        json_pack("{s:O, s:O*, s:o, s:b}", "key", json_object_get(request, "key"), "range_end", end,
            "revision", v3_from_int(a->change.revision - 1), "keys_only", end != NULL),
        ret, reterr);
}

static void add_key(struct arrival *a, const json_t *pair, bool is_same)
{
    _cleanup_free_ char *memory = NULL;

    (is_same ? arrival_add_unchanged : arrival_add_changed)(
        a, v3_bytes(pair, "key", &memory), a->change.revision);
}

/* Without the right to read the key, it counts as changed. */
static void add_put(struct arrival *a, struct rpc *rpc, const json_t *request)
{
    json_auto_t *before = NULL;
    const json_t *kv;

    (void)read_before(a, rpc, request, &before, NULL);
    kv = json_array_get(json_object_get(before, "kvs"), 0);
    add_key(a, request,
        v3_bool(request, "ignore_value") ||
            (kv != NULL && strcmp(v3_text(kv, "value"), v3_text(request, "value")) == 0));
}

static int add_delete(struct arrival *a, struct rpc *rpc, const json_t *request, int64_t n_deleted,
    struct err *reterr)
{
    json_auto_t *before = NULL;
    int r = 0;

    if (n_deleted > 0 && json_object_get(request, "range_end") == NULL) {
        add_key(a, request, false);
    } else if (n_deleted > 0) {
        r = read_before(a, rpc, request, &before, reterr);
    }
    v3_for_each (kv, json_object_get(before, "kvs")) {
        add_key(a, kv, false);
    }
    return r;
}

static int add_txn(struct arrival *a, struct rpc *rpc, const json_t *request, const json_t *reply,
    struct err *reterr)
{
    const json_t *all =
        json_object_get(request, v3_bool(reply, "succeeded") ? "success" : "failure");
    int r = 0;

    for (size_t i = 0; i < json_array_size(all) && r == 0; i++) {
        const json_t *operation = json_array_get(all, i);
        const json_t *response = json_array_get(json_object_get(reply, "responses"), i);

        if (json_object_get(operation, "request_put") != NULL) {
            add_put(a, rpc, json_object_get(operation, "request_put"));
        }
        r = add_delete(a, rpc, json_object_get(operation, "request_delete_range"),
            v3_int(json_object_get(response, "response_delete_range"), "deleted"), reterr);
    }
    return r;
}

static int await(struct arrival *a, const struct cli *cli, enum write_kind kind,
    const json_t *request, json_t *reply)
{
    _cleanup_err_ struct err e = {0};
    int r = 0;

    a->change.revision = v3_revision(reply);
    if (kind == WRITE_PUT) {
        add_put(a, cli->rpc, request);
    } else if (kind == WRITE_DELETE) {
        r = add_delete(a, cli->rpc, request, v3_int(reply, "deleted"), &e);
    } else {
        r = add_txn(a, cli->rpc, request, reply, &e);
    }
    if (r != 0) {
        err_prefix(&e, "the keys are deleted, but --wait cannot read their names");
        return cmd_fail(r, &e);
    }
    return arrival_wait(a, cli, reply);
}

int write_send(
    const struct cli *cli, enum write_kind kind, json_t *request, json_t **ret, struct err *reterr)
{
    static const char *const paths[] = {"/kv/put", "/kv/deleterange", "/kv/txn"};

    return rpc_call(cli->rpc, V3_WRITE, paths[kind], json_incref(request), ret, reterr);
}

int awaited_write(const struct cli *cli, const struct args *args, enum write_kind kind,
    json_t *request, write_sender *sender,
    void (*print)(const struct cli *cli, const json_t *reply))
{
    _cleanup_err_ struct err e = {0};
    _cleanup_arrival_ struct arrival a = {0};
    json_auto_t *reply = NULL;
    int code, r = arrival_prepare_if_asked(&a, cli, args, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = sender(cli, kind, request, &reply, &e);
    if (kind == WRITE_PUT) {
        r = denial_advise(
            cli, r, (struct denied_keys){.keys.key = args->words[0], .writes = true}, &e);
    } else if (kind == WRITE_DELETE) {
        r = denial_advise_range(cli, r, args, true, &e);
    }
    if (r != 0) {
        code = cmd_fail(r, &e);
        return r == CMD_SAID_NO && a.is_wanted ? EXIT_HOST_REFUSED : code;
    }
    if (cli->format != OUTPUT_JSON) {
        print(cli, reply);
    }
    code = a.is_wanted ? await(&a, cli, kind, request, reply) : EXIT_DONE;
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(reply);
    }
    return code == EXIT_DONE && kind == WRITE_TXN && !v3_bool(reply, "succeeded") ? EXIT_SAID_NO
                                                                                  : code;
}
