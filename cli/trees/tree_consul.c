/* A reply of /v1/kv and an export are the same list, with names in upper or in lower case. Values
 * are imported like any tree. Flags follow in a second step, which puts each such key again
 * together with its side key; a repeated import finishes it. */
#include "tree_consul.h"

#include <errno.h>

#include "arrival.h"
#include "base64.h"
#include "changes.h"
#include "commands.h"
#include "consul_keys.h"
#include "escape.h"
#include "http.h"
#include "long_numbers.h"
#include "saved_text.h"
#include "tree_secrets.h"
#include "tree_store.h"

enum { SILENCE_MS = 30 * 1000, SHOWN_BYTES_MAX = 200, FLAGS_IN_TXN = 32 };

void consul_trees_deinit(struct consul_trees *t)
{
    tree_deinit(&t->values);
    tree_deinit(&t->flags);
}

/* ---- the list ---- */

static const json_t *field(const json_t *entry, const char *exported, const char *served)
{
    const json_t *value = json_object_get(entry, exported);

    return value != NULL ? value : json_object_get(entry, served);
}

static bool read_flags(const json_t *flags, unsigned long long *ret)
{
    const char *digits = json_string_value(flags);

    errno = 0;
    if (digits != NULL && digits[strspn(digits, "0123456789")] == '\0') {
        *ret = strtoull(digits, NULL, 10);
        return errno == 0;
    }
    *ret = (unsigned long long)json_integer_value(flags);
    return flags == NULL || (json_is_integer(flags) && json_integer_value(flags) >= 0);
}

/* Returns NULL, or what is wrong. */
static const char *add_entry(struct consul_trees *t, const json_t *entry, struct selection s)
{
    const char *name = json_string_value(field(entry, "key", "Key"));
    const json_t *coded = field(entry, "value", "Value");
    struct tree_entry e = {.is_leased = v3_text(entry, "Session")[0] != '\0'};
    _cleanup_strbuf_ struct strbuf key = {0}, value = {0};
    unsigned long long flags;

    if (name == NULL || name[0] == '\0') {
        return "has no \"key\"";
    }
    if (!json_is_null(coded) &&
        (!json_is_string(coded) ||
            base64_decode(&value, bytes_str(json_string_value(coded))) < 0)) {
        return "has no \"value\" in base64";
    }
    if (!read_flags(field(entry, "flags", "Flags"), &flags)) {
        return "has \"flags\" that are not a number from 0 to 2^64-1";
    }
    strbuf_printf(&key, "/%s", name);
    if (selection_has(s, strbuf_bytes(&key), &e.key)) {
        _cleanup_free_ char *meta = xasprintf("%llu 0", flags);

        e.value = strbuf_bytes(&value);
        tree_add(&t->values, e);
        e.value = bytes_str(meta);
        if (flags != 0) {
            tree_add(&t->flags, e);
        }
    }
    return NULL;
}

int tree_consul_parse(struct consul_trees *ret, struct bytes text, const char *name,
    struct selection s, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf plain = {0}, safe = {0};
    _cleanup_free_ char *shown = NULL;
    json_auto_t *list = NULL;
    json_error_t error;
    struct bytes twice;

    if (saved_text_decode(text, name, &plain, reterr) < 0) {
        return -EINVAL;
    }
    (void)long_numbers_quote(strbuf_bytes(&plain), &safe);
    list = json_loads(strbuf_cstr(&safe), JSON_REJECT_DUPLICATES, &error);
    if (!json_is_array(list)) {
        shown = text_escaped(bytes_str(list == NULL ? error.text : "this is not a list"));
        return err_set(reterr, -EINVAL, "%s:%d: %s; expected the JSON of consul kv export", name,
            MAX(error.line, 1), shown);
    }
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *wrong = add_entry(ret, json_array_get(list, i), s);

        if (wrong != NULL) {
            return err_set(reterr, -EINVAL,
                "%s: entry %zu %s; expected the JSON of consul kv export", name, i + 1, wrong);
        }
    }
    (void)tree_sort(&ret->flags);
    twice = tree_sort(&ret->values);
    shown = text_escaped(twice);
    return twice.data == NULL
        ? 0
        : err_set(
              reterr, -EINVAL, "%s: the key %s%s occurs twice; remove one", name, s.key + 1, shown);
}

/* ---- a running Consul ---- */

struct download {
    struct strbuf *body;
    struct err *err;
    int outcome;
    struct v3_http *http;
    bool is_done;
};

static void on_downloaded(void *data, const struct v3_http_result *result)
{
    struct download *d = data;
    _cleanup_free_ char *text =
        text_escaped(bytes_make(result->body.data, MIN(result->body.len, (size_t)SHOWN_BYTES_MAX)));

    d->is_done = true;
    if (result->error != NULL) {
        d->outcome = err_set(d->err, V3_UNREACHABLE, "cannot read Consul: %s", result->error);
    } else if (result->status == 404 && v3_http_header(result, "X-Consul-Index") != NULL) {
        strbuf_append_str(d->body, "[]");
    } else if (result->status != 200) {
        d->outcome = err_set(d->err, V3_REFUSED, "Consul answers %ld: %s; check %s", result->status,
            text, result->status == 403 ? "CONSUL_HTTP_TOKEN" : "the URL and the server");
    } else {
        strbuf_append_bytes(d->body, result->body);
    }
}

static char *url_of(const struct address *address, struct selection s)
{
    _cleanup_free_ char *base = address_url(address);
    struct strbuf url = {0};

    strbuf_printf(&url, "%s/v1/kv", base);
    for (const char *p = s.key; *p != '\0'; p++) {
        strbuf_printf(&url, *p == '/' ? "%c" : "%%%02X", (unsigned char)*p);
    }
    strbuf_append_str(&url, "?recurse&consistent");
    return strbuf_take_cstr(&url);
}

static int download(
    struct cli *cli, const char *source, struct selection s, struct strbuf *ret, struct err *reterr)
{
    const char *token = getenv("CONSUL_HTTP_TOKEN");
    const struct tls_files tls = tls_files_of(
        getenv("CONSUL_CACERT"), getenv("CONSUL_CLIENT_CERT"), getenv("CONSUL_CLIENT_KEY"));
    _cleanup_free_ char *url = NULL, *header = xasprintf("X-Consul-Token: %s", token ? token : "");
    _cleanup_address_ struct address address = {0};
    struct download d = {.body = ret, .err = reterr};

    if (address_parse(source, ADDRESS_ENDPOINT, &address, reterr) < 0) {
        return -EINVAL;
    }
    if (strpbrk(header, "\r\n") != NULL) {
        return err_set(reterr, -EINVAL, "CONSUL_HTTP_TOKEN contains the end of a line: remove it");
    }
    url = url_of(&address, s);
    d.http = v3_http_new(rpc_loop(cli->rpc));
    (void)v3_http_start(d.http,
        &(struct v3_http_spec){.url = url,
            .unix_socket = address.path,
            .tls = &tls,
            .headers = (const char *const[]){header, NULL},
            .body_max = INPUT_BYTES_MAX,
            .timeout_ms = cli->timeout_ms != 0 ? cli->timeout_ms : SILENCE_MS,
            .limits_silence = true,
            .is_name = address.host != NULL && !address_is_ip(address.host),
            .on_done = on_downloaded,
            .data = &d});
    while (!d.is_done) {
        (void)uv_run(rpc_loop(cli->rpc), UV_RUN_ONCE);
    }
    v3_http_free(d.http);
    return d.outcome;
}

/* ---- the import ---- */

static void add_flags(
    json_t *txn, struct selection s, const struct tree_entry *stored, struct bytes meta)
{
    _cleanup_strbuf_ struct strbuf memory = {0}, side = {0};
    struct bytes key = selection_join(s, stored->key, &memory);
    json_t *writes = json_object_get(txn, "success");

    strbuf_append_str(&side, CONSUL_META);
    strbuf_append_bytes(&side, key);
    (void)json_array_append_new(json_object_get(txn, "compare"),
        v3_compare_mod(v3_keys(key, (struct bytes){0}), "EQUAL", stored->revision));
    (void)json_array_append_new(writes,
        json_pack("{s:{s:o, s:b, s:b}}", "request_put", "key", v3_from_bytes(key), "ignore_value",
            1, "ignore_lease", 1));
    (void)json_array_append_new(writes, v3_put_operation(strbuf_bytes(&side), meta, 0));
}

static int write_flags(
    struct rpc *rpc, struct selection s, const struct tree *flags, struct err *reterr)
{
    _cleanup_free_ char *side = xasprintf(CONSUL_META "%s", s.key);
    _cleanup_tree_ struct tree keys = {0}, metas = {0};
    int r = tree_store_read(&keys, rpc, s, 0, reterr);

    if (r == 0) {
        r = tree_store_read(&metas, rpc, (struct selection){side, true}, 0, reterr);
    }
    for (size_t i = 0; r == 0 && i < flags->n;) {
        json_auto_t *txn = json_pack("{s:[], s:[]}", "compare", "success"), *reply = NULL;

        for (size_t end = MIN(flags->n, i + FLAGS_IN_TXN); i < end; i++) {
            const struct tree_entry *wanted = &flags->entries[i];
            const struct tree_entry *key = tree_find(&keys, wanted->key);
            const struct tree_entry *meta = tree_find(&metas, wanted->key);

            if (key != NULL &&
                (meta == NULL || meta->revision != key->revision ||
                    !bytes_eq(meta->value, wanted->value))) {
                add_flags(txn, s, key, wanted->value);
            }
        }
        r = rpc_call(rpc, V3_WRITE, "/kv/txn", TAKE_PTR(txn), &reply, reterr);
        if (r == 0 && !v3_bool(reply, "succeeded")) {
            r = err_set(reterr, CMD_SAID_NO, "somebody else has changed a key");
        }
    }
    if (r != 0) {
        err_prefix(reterr, "the values are imported, but not all flags; import again, as root");
    }
    return r;
}

static int read_source(struct consul_trees *ret, struct cli *cli, const struct args *args,
    struct selection s, struct err *reterr)
{
    const char *source = args->values[FLAG_FROM_CONSUL];
    _cleanup_strbuf_ struct strbuf text = {0};
    int r;

    if (args->n_words > 1 ||
        args_has_any(args, (flag_set){FLAG(FROM_ETCD), FLAG(FROM_ZOOKEEPER)})) {
        return err_set(reterr, -EINVAL, "choose one source: PATH, or one of the flags --from-…");
    }
    if (args_has_any(args, (flag_set){ARRIVAL_FLAGS})) {
        return err_set(
            reterr, -EINVAL, "--from-consul cannot wait for hosts: see decree hosts afterwards");
    }
    if (s.key[0] != '/') {
        return err_set(reterr, -EINVAL, "Consul's keys get a leading slash: write /%s", s.key);
    }
    if (args->n_words == 0 && args_has(args, FLAG_PRUNE)) {
        return err_set(reterr, -EINVAL, "--prune needs a prefix; for all of Consul's keys write /");
    }
    r = strstr(source, "://") != NULL ? download(cli, source, s, &text, reterr)
                                      : cmd_read_input(source, &text, reterr);
    if (r != 0) {
        return r;
    }
    r = tree_consul_parse(ret, strbuf_bytes(&text), source, s, reterr);
    if (args_has(args, FLAG_LEASED)) {
        tree_forget_leases(&ret->values);
    } else if (r == 0 && tree_drop_leased(&ret->values) + tree_drop_leased(&ret->flags) != 0) {
        (void)fprintf(
            stderr, "decree: left out the keys that sessions hold; --leased copies them\n");
    }
    if (r == 0 && ret->values.n == 0) {
        return err_set(reterr, -EINVAL,
            "the source has no keys below %s, so nothing is changed; Consul hides the keys that "
            "CONSUL_HTTP_TOKEN may not read",
            s.key);
    }
    return r;
}

int tree_consul_import(struct cli *cli, const struct args *args)
{
    const struct selection s = {args->n_words > 0 ? args->words[0] : "/", true};
    _cleanup_(consul_trees_deinit) struct consul_trees wanted = {0};
    _cleanup_tree_ struct tree now = {0};
    _cleanup_err_ struct err e = {0};
    int r = read_source(&wanted, cli, args, s, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = tree_store_read(&now, cli->rpc, s, 0, &e);
    if (r == 0 && args_has(args, FLAG_PRUNE)) {
        _cleanup_tree_secrets_ struct tree_secrets secrets = {0};

        r = tree_secrets_read(&secrets, cli->rpc, args, &e);
        tree_secrets_spare(&secrets, s, &now, &wanted.values);
    }
    if (r == 0) {
        _cleanup_changes_ struct changes c =
            changes_between(s, &now, &wanted.values, args_has(args, FLAG_PRUNE));

        r = changes_apply(&c, cli, args, &e);
    }
    if (r == 0 && wanted.flags.n != 0 && !args_has(args, FLAG_DRY_RUN)) {
        r = write_flags(cli->rpc, s, &wanted.flags, &e);
    }
    return r != 0 ? cmd_fail(r, &e) : EXIT_DONE;
}
