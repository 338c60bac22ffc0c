/* The name is a key of the store, so a backup keeps it. It also names a file of a site. */
#include "cluster_name.h"

#include <ctype.h>
#include <errno.h>

#include "cluster_keys.h"
#include "str_list.h"

static bool is_name_byte(uint8_t c)
{
    return (isascii(c) && isalnum(c)) || c == '-' || c == '_';
}

int cluster_name_check(const char *name, struct err *reterr)
{
    size_t n = 0;

    while (n < CLUSTER_NAME_BYTES_MAX && is_name_byte((uint8_t)name[n])) {
        n++;
    }
    if (!isalnum((uint8_t)name[0]) || name[n] != '\0') {
        return err_set(reterr, -EINVAL,
            "\"%s\" is not a valid name for a cluster: use up to %d letters, digits, - and _, and "
            "begin "
            "with a letter or a digit",
            name, CLUSTER_NAME_BYTES_MAX);
    }
    if (strcasecmp(name, "values") == 0) {
        return err_set(reterr, -EINVAL,
            "clusters/values.yaml has the values of a group: give the cluster another name");
    }
    return 0;
}

json_t *cluster_name_request(void)
{
    json_t *request = v3_keys(BYTES_LITERAL(CLUSTER_NAME_KEY), (struct bytes){0});

    (void)json_object_set_new(request, "serializable", json_true());
    return request;
}

struct cluster_name cluster_name_of(const json_t *reply)
{
    _cleanup_free_ char *memory = NULL;
    const struct bytes value =
        v3_bytes(json_array_get(json_object_get(reply, "kvs"), 0), "value", &memory);
    struct cluster_name name = {0};

    for (size_t i = 0; i < value.len && i < CLUSTER_NAME_BYTES_MAX; i++) {
        name.text[i] = (char)(is_name_byte(value.data[i]) ? value.data[i] : '?');
    }
    return name;
}

int cluster_name_read(struct rpc *rpc, struct cluster_name *ret, struct err *reterr)
{
    json_auto_t *reply = NULL;
    const int r = rpc_call(rpc, V3_READ, "/kv/range", cluster_name_request(), &reply, reterr);

    *ret = cluster_name_of(reply);
    return r;
}

char *cluster_member_names(struct rpc *rpc)
{
    json_auto_t *reply = NULL;
    struct strbuf names = {0};

    (void)rpc_call(rpc, V3_READ, "/cluster/member/list", json_object(), &reply, NULL);
    v3_for_each (member, json_object_get(reply, "members")) {
        strbuf_printf(&names, "%s%s", names.len > 0 ? "," : "", v3_text(member, "name"));
    }
    return strbuf_take_cstr(&names);
}

static bool has_member(struct rpc *rpc, const char *name)
{
    _cleanup_free_ char *names = cluster_member_names(rpc);
    _cleanup_str_list_ struct str_list all = str_list_split(names);

    return str_list_has(&all, name);
}

int cluster_name_expect(
    struct rpc *rpc, const char *name, struct cluster_name *ret, struct err *reterr)
{
    struct cluster_name found;
    const int r = cluster_name_read(rpc, &found, reterr);

    if (r != 0) {
        err_prefix(reterr, "cannot tell whether this is the cluster %s", name);
        return r;
    }
    *ret = found;
    if (strcmp(found.text, name) == 0 || has_member(rpc, name)) {
        return 0;
    }
    if (found.text[0] == '\0') {
        return err_set(reterr, -EINVAL,
            "the cluster at %s has no name, so nothing is done. If it is %s, let root run, "
            "without --to and " CLUSTER_VARIABLE ": decree site cluster %s",
            rpc_endpoint(rpc), name, name);
    }
    return err_set(reterr, -EINVAL,
        "the cluster at %s is %s, not %s, so nothing is done. Use a login of %s, or correct "
        "--to or " CLUSTER_VARIABLE,
        rpc_endpoint(rpc), found.text, name, name);
}
