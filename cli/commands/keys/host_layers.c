/* A host takes a value from its own layer, else from its groups in their order, and else from the
 * key for all hosts (site_keys.h). */
#include "host_layers.h"

#include <errno.h>

#include "site_keys.h"

/* Yields the pair, the caller's; or NULL. */
static int read_pair(struct rpc *rpc, const char *key, json_t **ret, struct err *reterr)
{
    json_auto_t *reply = NULL;
    const int r = rpc_call(
        rpc, V3_READ, "/kv/range", v3_keys(bytes_str(key), (struct bytes){0}), &reply, reterr);

    *ret = json_incref(json_array_get(json_object_get(reply, "kvs"), 0));
    return r;
}

/* Appends the beginning of the keys in each layer but the last. */
static int list_layers(struct rpc *rpc, const char *host, json_t *ret, struct err *reterr)
{
    _cleanup_free_ char *key = xasprintf(SITE_HOSTS "%s", host), *text = NULL;
    json_auto_t *pair = NULL, *membership = NULL;
    const int r = read_pair(rpc, key, &pair, reterr);

    if (r != 0) {
        return r;
    }
    if (pair == NULL) {
        return err_set(reterr, CMD_SAID_NO, "no group has a host \"%s\"; see decree group", host);
    }
    (void)v3_bytes(pair, "value", &text);
    membership = json_loads(text, 0, NULL);
    (void)json_array_append_new(ret, json_sprintf(SITE_HOST_VALUES "%s", host));
    v3_for_each (group, json_object_get(membership, "groups")) {
        if (json_is_string(group)) {
            (void)json_array_append_new(
                ret, json_sprintf(SITE_GROUP_VALUES "%s", json_string_value(group)));
        }
    }
    return 0;
}

int host_layers_choose(struct rpc *rpc, const struct args *args, json_t *range, struct err *reterr)
{
    json_auto_t *layers = json_array();
    int r;

    if (!args_has(args, FLAG_AS_HOST)) {
        return 0;
    }
    if (args->n_words != 1 ||
        args_has_any(args, (flag_set){FLAG(PREFIX), FLAG(FROM_KEY), FLAG(REV)})) {
        return err_set(
            reterr, -EINVAL, "--host takes a single key, without --prefix, --from-key and --rev");
    }
    r = list_layers(rpc, args->values[FLAG_AS_HOST], layers, reterr);
    for (size_t i = 0; i < json_array_size(layers) && r == 0; i++) {
        _cleanup_free_ char *key =
            xasprintf("%s%s", json_string_value(json_array_get(layers, i)), args->words[0]);
        json_auto_t *pair = NULL;

        r = read_pair(rpc, key, &pair, reterr);
        if (pair != NULL) {
            return json_object_set(range, "key", json_object_get(pair, "key"));
        }
    }
    return r;
}
