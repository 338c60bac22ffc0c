/* The login may write, but the page may not. So only the calls of a table go to the store, and a
 * txn only if it has nothing but ranges.
 *
 * A mark is older than its secret. So after a reply with values, a second call reads the marks, and
 * only then does the browser get the reply. */
#include "page_calls.h"

#include "fleet_json.h"
#include "page_secrets.h"
#include "secret_keys.h"

#define JSON_HEADERS                                                                               \
    "Content-Type: application/json\r\nCache-Control: no-store\r\n"                                \
    "X-Content-Type-Options: nosniff\r\nCross-Origin-Resource-Policy: same-origin\r\n"

static const struct read {
    const char *target, *path;
    bool has_values;
} reads[] = {
    {V3_OVERVIEW, V3_OVERVIEW, false},
    {V3_APPLIES, V3_APPLIES, false},
    {"/v3/maintenance/status", "/maintenance/status", false},
    {"/v3/cluster/member/list", "/cluster/member/list", false},
    {"/v3/lease/timetolive", "/lease/timetolive", false},
    {"/v3/kv/range", "/kv/range", true},
    {"/v3/kv/txn", "/kv/txn", true},
    {"/v3/journal/log", "/journal/log", true},
};

struct call {
    struct v3_client *client;
    struct gateway_request *from;
    const struct read *read;
    struct v3_request *request;
    json_t *reply; /* owned; it waits for the marks */
};

void page_reply(struct gateway_request *r, int status, json_t *body_consume)
{
    _cleanup_free_ char *text = json_take_text(body_consume);

    gateway_reply(r, status, JSON_HEADERS, bytes_str(text));
}

void page_refuse(struct gateway_request *r, int status, const char *message)
{
    page_reply(r, status, json_pack("{s:o}", "message", text_json(message)));
}

/* ---- the replies ---- */

static void call_free(struct call *c)
{
    json_decref(c->reply);
    free(c);
}

static void on_abort(void *data)
{
    struct call *c = data;

    (void)v3_cancel(c->request);
    call_free(c);
}

static void end_with_error(struct call *c, const struct v3_reply *reply)
{
    if (reply->outcome == V3_REFUSED) {
        page_reply(c->from, 400,
            json_pack("{s:o, s:i}", "message", text_json(reply->error), "code", reply->grpc_code));
    } else {
        /* reply->error has a line for each member, which is too long for a banner. */
        _cleanup_free_ char *message =
            xasprintf("No member serves decree page (%s); decree status has the details.",
                reply->reason != nullptr ? reply->reason : reply->error);

        page_refuse(c->from, 503, message);
    }
    call_free(c);
}

static void on_marks(void *data, const struct v3_reply *reply)
{
    struct call *c = data;
    _cleanup_free_ char *marks = NULL;

    if (reply->outcome != V3_OK) {
        end_with_error(c, reply);
        return;
    }
    page_secrets_remove(c->reply,
        v3_bytes(json_array_get(json_object_get(reply->body, "kvs"), 0), "value", &marks));
    page_reply(c->from, 200, TAKE_PTR(c->reply));
    call_free(c);
}

static void on_reply(void *data, const struct v3_reply *reply)
{
    struct call *c = data;
    json_t *range;

    if (reply->outcome != V3_OK) {
        end_with_error(c, reply);
        return;
    }
    if (!c->read->has_values) {
        (void)json_object_set_new(reply->body, "read_only", json_true());
        page_reply(c->from, 200, json_incref(reply->body));
        call_free(c);
        return;
    }
    c->reply = json_incref(reply->body);
    range = v3_keys(BYTES_LITERAL(SECRET_MARKS), BYTES_LITERAL(""));
    (void)json_object_set_new(range, "serializable", json_true());
    c->request = v3_post(c->client, V3_READ, "/kv/range", range, on_marks, c);
}

/* ---- the requests ---- */

/* A compare would tell the value of a secret. */
static bool has_only_ranges(const json_t *txn)
{
    const json_t *operations = json_object_get(txn, "success");

    v3_for_each (operation, operations) {
        if (json_object_size(operation) != 1 ||
            json_object_get(operation, "request_range") == NULL) {
            return false;
        }
    }
    return json_object_size(txn) == 1 && json_is_array(operations);
}

static const struct read *find_read(const char *target, const json_t *body)
{
    if (strcmp(target, "/v3/kv/txn") == 0 && !has_only_ranges(body)) {
        return NULL;
    }
    for (size_t i = 0; i < ARRAY_SIZE(reads); i++) {
        if (strcmp(target, reads[i].target) == 0) {
            return &reads[i];
        }
    }
    return NULL;
}

void page_call(struct v3_client *client, struct gateway_request *r)
{
    json_auto_t *body = r->body.len > 0
        ? json_loadb((const char *)r->body.data, r->body.len, 0, NULL)
        : json_object();
    const struct read *read = find_read(r->target, body);
    struct call *c;

    if (read == NULL || !json_is_object(body)) {
        page_refuse(r, 403, "decree page only reads.");
        return;
    }
    c = xmalloc(sizeof(*c));
    *c = (struct call){.client = client, .from = r, .read = read};
    c->request = v3_post(client, V3_READ, read->path, TAKE_PTR(body), on_reply, c);
    r->on_abort = on_abort;
    r->data = c;
}
