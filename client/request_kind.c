/* Tells reads from writes, so that the client can refuse to send a write as a V3_READ. The list
 * names the reads, and a new call counts as a write until somebody adds it. */
#include <string.h>

#include "v3.h"

/* A renewal and a login change no key, and no permission. */
static const char *const read_paths[] = {"/kv/range", "/watch", "/lease/keepalive",
    "/lease/timetolive", "/lease/leases", "/cluster/member/list", "/maintenance/status",
    "/maintenance/snapshot", "/auth/authenticate", "/auth/status", "/auth/ca", "/auth/member",
    "/auth/user/get", "/auth/user/list", "/auth/role/get", "/auth/role/list", "/auth/token/list",
    "/journal/log", "/journal/audit", "/site/roles", "/site/unseal", V3_OVERVIEW, V3_APPLIES};

static bool is_read_txn(const json_t *txn)
{
    static const char *const branches[] = {"success", "failure"};

    for (size_t i = 0; i < ARRAY_SIZE(branches); i++) {
        v3_for_each (operation, json_object_get(txn, branches[i])) {
            const json_t *nested = json_object_get(operation, "request_txn");
            const bool is_range = json_object_get(operation, "request_range") != NULL;

            if (nested != NULL ? !is_read_txn(nested) : !is_range) {
                return false;
            }
        }
    }
    return true;
}

bool v3_is_read(const char *path, const json_t *body)
{
    if (strcmp(path, "/kv/txn") == 0) {
        return is_read_txn(body);
    }
    if (strcmp(path, "/maintenance/alarm") == 0) {
        return strcmp(v3_text(body, "action"), "GET") == 0;
    }
    for (size_t i = 0; i < ARRAY_SIZE(read_paths); i++) {
        if (strcmp(path, read_paths[i]) == 0) {
            return true;
        }
    }
    return false;
}

bool v3_kind_repeats(enum v3_kind kind)
{
    return kind != V3_WRITE && kind != V3_FENCED_ONCE;
}
