/* Reads the journal of a member. The member answers in pieces, each with a cursor for the next. */
#include "commands.h"
#include "table.h"

/* Users and details are text for people, but strangers may choose their bytes. */
static void make_readable(json_t *record, const char *field)
{
    _cleanup_free_ char *memory = NULL;
    _cleanup_free_ char *text = text_escaped(v3_bytes(record, field, &memory));

    if (text[0] != '\0') {
        json_object_set_new(record, field, json_string(text));
    }
}

int log_walk(struct rpc *rpc, json_t *request, struct log_walk *w, struct err *reterr)
{
    do {
        json_auto_t *reply = NULL;
        int r;

        json_object_set_new(request, "cursor", v3_from_uint(w->cursor));
        json_object_set_new(request, "limit", v3_from_int(w->limit));
        r = rpc_call(rpc, V3_READ, w->path, json_incref(request), &reply, reterr);
        if (r != 0) {
            return r;
        }
        if (w->cursor != 0 && v3_uint(reply, "member_id") != w->member_id) {
            return err_set(reterr, V3_UNREACHABLE,
                "another member has answered in the middle of the journal: "
                "try again, with a single member in --endpoints");
        }
        w->member_id = v3_uint(reply, "member_id");
        w->cursor = v3_uint(reply, "cursor");
        v3_for_each (record, json_object_get(reply, "records")) {
            make_readable(record, "user");
            make_readable(record, "detail");
            if (!w->visit(w->data, record)) {
                return 0;
            }
            w->limit--;
        }
    } while (w->cursor != 0 && w->limit > 0);
    return 0;
}
