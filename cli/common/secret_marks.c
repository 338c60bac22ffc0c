/* All marks are a single value. A change compares its revision, and begins again if somebody else
 * was faster. */
#include "secret_marks.h"

#include <ctype.h>
#include <errno.h>

#include "commands.h"
#include "fleet_keys.h"
#include "table.h"

static json_t *marks_key(void)
{
    return v3_keys(BYTES_LITERAL(SECRET_MARKS), (struct bytes){0});
}

/* With ret_revision the read is linearizable. */
static int read_marks(
    struct rpc *rpc, struct strbuf *ret, int64_t *ret_revision, struct err *reterr)
{
    json_auto_t *reply = NULL;
    json_t *request = marks_key();
    const json_t *kv;
    int r;

    (void)json_object_set_new(request, "serializable", json_boolean(ret_revision == NULL));
    r = rpc_call(rpc, V3_READ, "/kv/range", request, &reply, reterr);
    kv = json_array_get(json_object_get(reply, "kvs"), 0);
    (void)v3_append_bytes(kv, "value", ret);
    if (ret_revision != NULL) {
        *ret_revision = v3_int(kv, "mod_revision");
    }
    return r;
}

int secret_marks_read(struct rpc *rpc, struct strbuf *ret, struct err *reterr)
{
    _cleanup_err_ struct err e = {0};
    int r = read_marks(rpc, ret, NULL, &e);

    /* etcd knows no marks, and may deny the key. */
    return r == 0 || (r == V3_REFUSED && e.cause == DECREE_EPERMISSION_DENIED)
        ? 0
        : err_copy(reterr, &e);
}

int secret_marks_check(const char *prefix, struct err *reterr)
{
    struct bytes mark = bytes_str(prefix);
    json_auto_t *text = json_string(prefix);

    if (mark.len == 0) {
        return err_set(reterr, -EINVAL, "the prefix is empty; / marks all keys of services");
    }
    for (size_t i = 0; i < mark.len; i++) {
        if (text == NULL || iscntrl(mark.data[i]) || mark.data[i] == '*') {
            return text_refuse_key(reterr, mark,
                "a mark must be the plain beginning of keys, in UTF-8, without * and control "
                "characters");
        }
    }
    if (bytes_starts_with(mark, BYTES_LITERAL(SITE_HOST_VALUES)) ||
        bytes_starts_with(mark, BYTES_LITERAL(SITE_GROUP_VALUES))) {
        return text_refuse_key(
            reterr, mark, "leave out the host or group: a mark such as /db/ covers all of them");
    }
    return bytes_starts_with(mark, BYTES_LITERAL(OWN_KEYS))
        ? text_refuse_key(reterr, mark, "keys below " OWN_KEYS " belong to Decree")
        : 0;
}

/* Appends all other marks. Returns whether the prefix is a mark. */
static bool copy_without(struct bytes marks, const char *prefix, struct strbuf *out)
{
    bool is_found = false;

    while (marks.len > 0) {
        struct bytes mark = bytes_cut(&marks, '\n');

        if (bytes_is(mark, prefix)) {
            is_found = true;
        } else {
            strbuf_append_bytes(out, mark);
            strbuf_append_char(out, '\n');
        }
    }
    return is_found;
}

static int change(struct rpc *rpc, const char *prefix, bool is_wanted, struct err *reterr)
{
    for (;;) {
        _cleanup_strbuf_ struct strbuf before = {0}, after = {0};
        json_auto_t *reply = NULL;
        int64_t revision;
        int r = read_marks(rpc, &before, &revision, reterr);

        if (r != 0) {
            return r;
        }
        if (copy_without(strbuf_bytes(&before), prefix, &after) == is_wanted) {
            return is_wanted
                ? 0
                : err_set(reterr, CMD_SAID_NO,
                      "\"%s\" is not a mark; decree secret list shows the marks", prefix);
        }
        if (is_wanted) {
            strbuf_printf(&after, "%s\n", prefix);
        }
        if (is_wanted && after.len > SECRET_MARKS_BYTES_MAX) {
            return err_set(reterr, -EINVAL,
                "all marks together may have %d bytes: keep secrets below a few common prefixes",
                SECRET_MARKS_BYTES_MAX);
        }
        /* After a repeated addition, the next round finds the mark. */
        r = rpc_call(rpc, is_wanted ? V3_HARMLESS : V3_WRITE, "/kv/txn",
            json_pack("{s:[o], s:[o]}", "compare", v3_compare_mod(marks_key(), "EQUAL", revision),
                "success", v3_put_operation(BYTES_LITERAL(SECRET_MARKS), strbuf_bytes(&after), 0)),
            &reply, reterr);
        if (r == V3_REFUSED) {
            err_prefix(
                reterr, "cannot change the marks (it needs the role root or " SITE_DEPLOY_ROLE ")");
        }
        if (r != 0 || v3_bool(reply, "succeeded")) {
            return r;
        }
    }
}

int secret_marks_add(struct rpc *rpc, const char *prefix, struct err *reterr)
{
    int r = secret_marks_check(prefix, reterr);

    if (r != 0) {
        return r;
    }
    return change(rpc, prefix, true, reterr);
}

int secret_marks_remove(struct rpc *rpc, const char *prefix, struct err *reterr)
{
    return change(rpc, prefix, false, reterr);
}
