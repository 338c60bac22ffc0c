/* The list of the group web for the templates of lb is the key /_group/lb/.site/hosts/web. */
#include "stale_rosters.h"

#include "fleet_json.h"
#include "hint.h"
#include "secret_keys.h"
#include "site_keys.h"

enum { GROUPS_MAX = 100 }; /* below the limit for the operations of a txn */

/* Each line of a roster begins with a name. The caller's. */
static json_t *list_missing(struct bytes roster, const json_t *hosts)
{
    json_auto_t *listed = json_object();
    json_t *missing = json_array();

    while (roster.len > 0) {
        struct bytes line = bytes_cut(&roster, '\n');
        const struct bytes name = bytes_cut(&line, ' ');

        json_object_setn_new_nocheck(listed, (const char *)name.data, name.len, json_true());
    }
    v3_for_each (host, hosts) {
        if (json_object_get(listed, json_string_value(host)) == NULL) {
            json_array_append(missing, (json_t *)host);
        }
    }
    return missing;
}

static void print_missing(const json_t *kv, const json_t *members)
{
    _cleanup_free_ char *key = NULL, *value = NULL, *names = NULL;
    const struct layered_key k = layered_key_parse(v3_bytes(kv, "key", &key));
    const char *group = (const char *)k.setting.data + strlen(SITE_ROSTERS);
    json_auto_t *missing =
        list_missing(v3_bytes(kv, "value", &value), json_object_get(members, group));

    if (json_array_size(missing) == 0) {
        return;
    }
    names = names_brief(missing);
    hint_printf(stdout, "%s %s missing from the files of %.*s; run decree apply\n", names,
        json_array_size(missing) == 1 ? "is" : "are", (int)k.group.len, (const char *)k.group.data);
}

void stale_rosters_print(struct rpc *rpc, json_t *members)
{
    json_auto_t *ranges = json_array(), *reply = NULL;
    const json_t *unused;
    const char *reader;

    json_object_foreach(members, reader, unused)
    {
        _cleanup_free_ char *prefix = xasprintf(SITE_GROUP_VALUES "%s" SITE_ROSTERS, reader);
        _cleanup_free_ char *end = xasprintf(SITE_GROUP_VALUES "%s" SITE_DERIVED "/hosts0", reader);
        json_t *range = v3_keys(bytes_str(prefix), bytes_str(end));

        json_object_set_new(range, "serializable", json_true());
        json_array_append_new(ranges, json_pack("{s:o}", "request_range", range));
        if (json_array_size(ranges) == GROUPS_MAX) {
            break;
        }
    }
    if (json_array_size(ranges) == 0 ||
        rpc_call(rpc, V3_READ, "/kv/txn", json_pack("{s:O}", "success", ranges), &reply, NULL) !=
            0) {
        return;
    }
    v3_for_each (response, json_object_get(reply, "responses")) {
        v3_for_each (kv, json_object_get(json_object_get(response, "response_range"), "kvs")) {
            print_missing(kv, members);
        }
    }
}
