/* get, and the requests of put and del. The output for programs is etcdctl's: key and value on
 * separate lines, "OK", the number of deleted keys. */
#include "commands.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "buf.h"
#include "denial.h"
#include "host_layers.h"
#include "keys_commands.h"
#include "selection.h"
#include "table.h"

/* One zero byte. As range_end it means "to the end", as key with this range_end "everything". */
static const struct bytes nul_byte = {(const uint8_t *)"", 1};

/* A command has only its own flags, so a single table serves all requests. */
static void set_switches(json_t *request, const struct args *args)
{
    static const char *const fields[FLAG_END_] = {[FLAG_PREV_KV] = "prev_kv",
        [FLAG_IGNORE_VALUE] = "ignore_value",
        [FLAG_IGNORE_LEASE] = "ignore_lease",
        [FLAG_SERIALIZABLE] = "serializable",
        [FLAG_KEYS_ONLY] = "keys_only",
        [FLAG_COUNT_ONLY] = "count_only"};

    for (enum flag_id id = 0; id < FLAG_END_; id++) {
        if (fields[id] != NULL && args_has(args, id)) {
            json_object_set_new(request, fields[id], json_true());
        }
    }
}

int kv_set_range(json_t *request, const struct args *args, struct err *reterr)
{
    struct bytes key = args->n_words > 0 ? bytes_str(args->words[0]) : bytes_make(NULL, 0);
    int ways = args_has(args, FLAG_PREFIX) + args_has(args, FLAG_FROM_KEY) + (args->n_words > 1);

    if (ways > 1) {
        return err_set(reterr, -EINVAL, "choose one of RANGE_END, --prefix and --from-key");
    }
    if (key.len == 0 && ways == 0) {
        return err_set(reterr, -EINVAL, "the key is empty; for all keys write --prefix \"\"");
    }
    if (args_has(args, FLAG_PREFIX)) {
        struct selection s = {args->n_words > 0 ? args->words[0] : "", true};

        json_object_update_new(request, selection_keys(s));
    } else if (args_has(args, FLAG_FROM_KEY)) {
        json_object_set_new(request, "range_end", v3_from_bytes(nul_byte));
    } else if (args->n_words > 1) {
        json_object_set_new(request, "range_end", v3_from_bytes(bytes_str(args->words[1])));
    }
    json_object_set_new(request, "key", v3_from_bytes(key.len != 0 ? key : nul_byte));
    set_switches(request, args);
    return 0;
}

/* Sets the value of a put: the second word or --file, or standard input without them or for "-". */
static int put_value(
    json_t *request, const struct args *args, bool may_read_stdin, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf in = {0};
    const char *path = args_has(args, FLAG_VALUE_FILE) ? args->values[FLAG_VALUE_FILE] : "-";
    int r, given = (args->n_words > 1) + args_has(args, FLAG_VALUE_FILE);

    if (args_has(args, FLAG_IGNORE_VALUE)) {
        return given > 0 ? err_set(reterr, -EINVAL, "--ignore-value keeps the value: give none")
                         : 0;
    }
    if (given > 1) {
        return err_set(reterr, -EINVAL, "choose one of VALUE and --file");
    }
    if (args->n_words > 1 && (!may_read_stdin || strcmp(args->words[1], "-") != 0)) {
        json_object_set_new(request, "value", v3_from_bytes(bytes_str(args->words[1])));
        return 0;
    }
    if (!may_read_stdin && strcmp(path, "-") == 0) {
        return err_set(reterr, -EINVAL, "put needs a value");
    }
    r = cmd_read_input(path, &in, reterr);
    if (r == 0) {
        json_object_set_new(request, "value", v3_from_bytes(strbuf_bytes(&in)));
    }
    return r;
}

int kv_put_request(
    json_t *request, const struct args *args, bool may_read_stdin, struct err *reterr)
{
    int64_t lease = 0;
    int r =
        args_has(args, FLAG_LEASE) ? lease_id_parse(args->values[FLAG_LEASE], &lease, reterr) : 0;

    if (r == 0 && args->words[0][0] == 0) {
        r = err_set(reterr, -EINVAL, "the key is empty");
    }
    json_object_set_new(request, "key", v3_from_bytes(bytes_str(args->words[0])));
    if (lease != 0) {
        json_object_set_new(request, "lease", v3_from_int(lease));
    }
    set_switches(request, args);
    return r != 0 ? r : put_value(request, args, may_read_stdin, reterr);
}

/* Sets the field to the number of the flag's word in the protocol's enum. */
static int set_choice(json_t *request, const char *field, const struct args *args, enum flag_id id,
    const char *const *names, size_t n, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf known = {0};

    if (!args_has(args, id)) {
        return 0;
    }
    for (size_t i = 0; i < n; i++) {
        if (strcasecmp(args->values[id], names[i]) == 0) {
            json_object_set_new(request, field, json_integer((json_int_t)i));
            return 0;
        }
        strbuf_printf(&known, "%s%s", i != 0 ? ", " : "", names[i]);
    }
    return err_set(reterr, -EINVAL, "\"%s\" is none of %s", args->values[id], strbuf_cstr(&known));
}

int kv_get_request(json_t *request, const struct args *args, struct err *reterr)
{
    static const char *const targets[] = {"key", "version", "create", "modify", "value"};
    static const char *const orders[] = {"none", "ascend", "descend"};
    int64_t limit = 0, rev = 0;
    int r = kv_set_range(request, args, reterr);

    r = r != 0 ? r : args_int64(args, FLAG_LIMIT, &limit, reterr);
    r = r != 0 ? r : args_int64(args, FLAG_REV, &rev, reterr);
    r = r != 0 ? r
               : set_choice(request, "sort_target", args, FLAG_SORT_BY, targets,
                     ARRAY_SIZE(targets), reterr);
    r = r != 0
        ? r
        : set_choice(request, "sort_order", args, FLAG_ORDER, orders, ARRAY_SIZE(orders), reterr);
    if (args_has(args, FLAG_SORT_BY) && !args_has(args, FLAG_ORDER)) {
        json_object_set_new(request, "sort_order", json_integer(1));
    }
    if (limit != 0) {
        json_object_set_new(request, "limit", v3_from_int(limit));
    }
    if (rev != 0) {
        json_object_set_new(request, "revision", v3_from_int(rev));
    }
    return r;
}

static void print_field_line(const struct cli *cli, const json_t *kv, const char *field)
{
    _cleanup_free_ char *memory = NULL;

    text_print(v3_bytes(kv, field, &memory), cli->terminal);
    (void)fputc('\n', stdout);
}

void kv_print_pair(const struct cli *cli, const json_t *kv)
{
    print_field_line(cli, kv, "key");
    print_field_line(cli, kv, "value");
}

void kv_print_put(const struct cli *cli, const json_t *reply)
{
    const json_t *prev = json_object_get(reply, "prev_kv");

    (void)printf("OK\n");
    if (prev != NULL) {
        kv_print_pair(cli, prev);
    }
}

static void print_range_table(const json_t *kvs, bool keys_only)
{
    enum { KEY_WIDTH_MAX = 60, OTHER_COLUMNS = 32 };
    _cleanup_table_ struct table *t =
        table_new(keys_only ? "KEY|REVISION|VERSION" : "KEY|REVISION|VERSION|SIZE|VALUE");
    size_t longest = 3, width = text_terminal_width();

    v3_for_each (kv, kvs) {
        _cleanup_free_ char *memory = NULL;
        size_t len = v3_bytes(kv, "key", &memory).len;

        longest = MAX(longest, len);
    }
    longest = MIN(longest, (size_t)KEY_WIDTH_MAX);
    v3_for_each (kv, kvs) {
        _cleanup_free_ char *key_memory = NULL, *value_memory = NULL;
        struct bytes value = v3_bytes(kv, "value", &value_memory);

        table_add(t, v3_bytes(kv, "key", &key_memory), KEY_WIDTH_MAX);
        table_addf(t, "%" PRId64, v3_int(kv, "mod_revision"));
        table_addf(t, "%" PRId64, v3_int(kv, "version"));
        if (!keys_only) {
            table_addf(t, "%s", text_size(value.len).text);
            table_add(t, value, MAX(width, longest + OTHER_COLUMNS + 16) - longest - OTHER_COLUMNS);
        }
    }
    table_print(t, stdout);
}

void kv_print_range(const struct cli *cli, const struct args *args, const json_t *reply)
{
    const json_t *kvs = json_object_get(reply, "kvs");
    bool many = args->n_words > 1 || args_has(args, FLAG_PREFIX) || args_has(args, FLAG_FROM_KEY);

    if (args_has(args, FLAG_RAW)) {
        _cleanup_free_ char *memory = NULL;

        text_print(v3_bytes(json_array_get(kvs, 0), "value", &memory), false);
        return;
    }
    if (args_has(args, FLAG_COUNT_ONLY)) {
        (void)printf("%" PRId64 "\n", v3_int(reply, "count"));
        return;
    }
    if (!args_has(args, FLAG_PRINT_VALUE_ONLY) && cmd_wants_table(cli) &&
        (many || cli->format == OUTPUT_TABLE)) {
        print_range_table(kvs, args_has(args, FLAG_KEYS_ONLY));
    } else {
        v3_for_each (kv, kvs) {
            if (!args_has(args, FLAG_PRINT_VALUE_ONLY)) {
                print_field_line(cli, kv, "key");
            }
            if (!args_has(args, FLAG_KEYS_ONLY)) {
                print_field_line(cli, kv, "value");
            }
        }
    }
    if (v3_bool(reply, "more") && cli->terminal) {
        (void)fprintf(
            stderr, "%zu of %" PRId64 " keys\n", json_array_size(kvs), v3_int(reply, "count"));
    }
}

void kv_print_del(const struct cli *cli, const json_t *reply)
{
    const json_t *prevs = json_object_get(reply, "prev_kvs");

    (void)printf("%" PRId64 "\n", v3_int(reply, "deleted"));
    v3_for_each (kv, prevs) {
        kv_print_pair(cli, kv);
    }
}

static int check_raw(const struct cli *cli, const struct args *args, struct err *reterr)
{
    flag_set others = {FLAG(PREFIX), FLAG(FROM_KEY), FLAG(KEYS_ONLY), FLAG(COUNT_ONLY)};

    if (args_has(args, FLAG_RAW) &&
        (args_has_any(args, others) || args->n_words > 1 || cli->format == OUTPUT_JSON)) {
        return err_set(reterr, -EINVAL,
            "--raw prints the value of one key and nothing else; decree export writes many keys");
    }
    return 0;
}

/* A single key is not worth a connection for gRPC. */
static int read_keys(struct cli *cli, json_t *request_consume, json_t **ret, struct err *reterr)
{
    if (v3_text(request_consume, "range_end")[0] == '\0') {
        return rpc_call(cli->rpc, V3_READ, "/kv/range", request_consume, ret, reterr);
    }
    return rpc_read_long(cli->rpc, "/kv/range", request_consume, ret, reterr);
}

static int run_get(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *reply = NULL;
    json_auto_t *request = json_object();
    int r = check_raw(cli, args, &e);

    r = r != 0 ? r : kv_get_request(request, args, &e);
    r = r != 0 ? r : host_layers_choose(cli->rpc, args, request, &e);
    if (r == 0) {
        r = read_keys(cli, TAKE_PTR(request), &reply, &e);
        r = args_has(args, FLAG_AS_HOST) ? r : denial_advise_range(cli, r, args, false, &e);
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = v3_int(reply, "count") == 0 && !args_has(args, FLAG_COUNT_ONLY) ? EXIT_SAID_NO : EXIT_DONE;
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(reply);
    } else if (r == EXIT_DONE) {
        kv_print_range(cli, args, reply);
    } else if (cli->terminal || isatty(STDERR_FILENO) == 1) {
        (void)fprintf(stderr, "decree: no such key\n");
    }
    return r;
}

const struct command cmd_get = {
    .name = "get",
    .usage = "KEY [RANGE_END]",
    .summary = "show a key, or all in a range",
    .details = "RANGE_END is the first key not shown. Exits with 1 when there is no such key.\n"
               "-o json prints the reply as the v3 gateway sends it: keys and values in base64.\n",
    .flags = {FLAG(PREFIX), FLAG(FROM_KEY), FLAG(LIMIT), FLAG(REV), FLAG(SORT_BY), FLAG(ORDER),
        FLAG(KEYS_ONLY), FLAG(COUNT_ONLY), FLAG(PRINT_VALUE_ONLY), FLAG(SERIALIZABLE), FLAG(RAW), FLAG(AS_HOST)},
    .traits = COMMAND_KEY_OPTIONAL,
    .run = run_get,
};
