/* A call first waits until this member has applied all earlier writes, and then asks the journal.
 * Without a leader it asks at once, if this member has caught up since its start: an operator may
 * need the journal just then. Rights are checked before the search, and again before the reply. */
#include "journal_call.h"

#include "audit.h"
#include "journal.h"
#include "journal.pb-c.h"
#include "login.h"
#include "rpc_impl.h"

enum { SEARCH_TIMEOUT_MS = 10000 /* the disk may hang */ };

static struct journal_filter filter_of(const struct exchange *ex)
{
    const Decreepb__LogRequest *log = rpc_of(ex)->call.data;
    const Decreepb__AuditRequest *audit = rpc_of(ex)->call.data;
    struct bytes key;

    if (rpc_of(ex)->method->kind == METHOD_AUDIT) {
        return (struct journal_filter){
            .section = audit->refusals ? JOURNAL_REFUSALS : JOURNAL_ADMIN,
            .limit = audit->limit,
            .cursor = audit->cursor};
    }
    key = bytes_make(log->key.data, log->key.len);
    return (struct journal_filter){.section = journal_section_of(key),
        .key = key,
        .range_end = bytes_make(log->range_end.data, log->range_end.len),
        .limit = log->limit,
        .cursor = log->cursor};
}

/* Returns false if it has ended the call, or if the search must begin again. */
static bool check(struct exchange *ex)
{
    struct journal_filter f = filter_of(ex);
    int err = login_check(ex, method_right(rpc_of(ex)->method));

    rpc_of(ex)->awaits_rights = err == 0 && !login_prepare(ex);
    if (rpc_of(ex)->awaits_rights) {
        exchange_recheck(ex);
        return false;
    }
    if (err == 0 && rpc_of(ex)->method->kind == METHOD_JOURNAL) {
        err = f.key.len != 0 ? login_may_read(ex, f.key, f.range_end) : DECREE_EEMPTY_KEY;
    }
    if (err < 0) {
        audit_refusal(ex, err, f.key, f.range_end);
        rpc_end(ex, err_grpc_status(err), err_text(err));
    }
    return err == 0;
}

static void encode_value(
    struct pbw *w, unsigned number, const struct journal_record *r, enum journal_field f)
{
    size_t mark = pbw_size(w);

    if (journal_record_has(r, f)) {
        pbw_u64(w, 2, r->sizes[f]);
        pbw_bytes(w, 1, r->fields[f]);
        pbw_message(w, number, mark);
    }
}

static void encode_record(struct pbw *w, const struct journal_record *r)
{
    size_t mark = pbw_size(w);

    pbw_u64(w, 11, r->sizes[JOURNAL_KEY] > JOURNAL_KEY_BYTES_MAX ? r->sizes[JOURNAL_KEY] : 0);
    pbw_bytes(w, 10, r->fields[JOURNAL_DETAIL]);
    pbw_bytes(w, 9, r->fields[JOURNAL_ADDRESS]);
    pbw_bytes(w, 8, r->fields[JOURNAL_RANGE_END]);
    encode_value(w, 7, r, JOURNAL_VALUE);
    encode_value(w, 6, r, JOURNAL_OLD_VALUE);
    pbw_bytes(w, 5, r->fields[JOURNAL_KEY]);
    pbw_bytes(w, 4, r->fields[JOURNAL_USER]);
    pbw_bytes(w, 3,
        journal_record_has(r, JOURNAL_ACTION) ? r->fields[JOURNAL_ACTION] : BYTES_LITERAL("gap"));
    pbw_u64(w, 2, r->time_ms);
    pbw_i64(w, 1, r->revision);
    pbw_message(w, 2, mark);
}

static void on_found(void *data, struct bytes records, uint64_t cursor)
{
    struct exchange *ex = data;
    _cleanup_free_ struct journal_record *list =
        xmalloc((records.len / JOURNAL_RECORD_BYTES_MIN + 1) * sizeof(*list));
    struct dec d = dec_make(records);
    size_t n = 0;
    struct pbw w;

    rpc_of(ex)->query = NULL;
    if (!check(ex)) {
        return;
    }
    while (journal_record_decode(&d, &list[n])) {
        n++;
    }
    pbw_init(&w, records.len);
    pbw_u64(&w, 3, cursor);
    while (n > 0) {
        encode_record(&w, &list[--n]);
    }
    pbw_u64(&w, 1, store_header(api_store(ex)).member_id);
    rpc_send(ex, &w);
}

void journal_call_search(struct exchange *ex)
{
    struct journal_filter filter = filter_of(ex);

    if (!check(ex)) {
        return;
    }
    rpc_of(ex)->query = journal_ask(api_options(ex)->journal, &filter, ex->conn, on_found, ex);
    if (rpc_of(ex)->query == NULL) {
        rpc_fail(ex, DECREE_ETOO_MANY_REQUESTS);
    }
}

static void begin_search(struct exchange *ex)
{
    if (rpc_of(ex)->end_us == 0) {
        deadline_set(&ex->server->deadlines, &ex->deadline, SEARCH_TIMEOUT_MS);
    }
    journal_call_search(ex);
}

static void on_ready(struct store_call *call, int status, const struct store_reply *reply _unused_)
{
    struct exchange *ex = rpc_exchange(call);

    intake_set_phase(ex, PHASE_REPLYING);
    if (status < 0) {
        rpc_fail(ex, status);
    } else {
        begin_search(ex);
    }
}

void journal_call(struct exchange *ex, const ProtobufCMessage *m)
{
    struct store *store = api_store(ex);

    /* The cheapest linearizable read. */
    rpc_of(ex)->call = (struct store_call){
        .kind = STORE_AUTH_STATUS, .cb = on_ready, .data = (void *)(uintptr_t)m};
    if (api_options(ex)->journal == NULL) {
        rpc_end(ex, GRPC_FAILED_PRECONDITION,
            "this member keeps no journal: start it with --journal-bytes above 0");
    } else if ((!store_has_leader(store) || store_is_learner(store)) &&
        store_has_caught_up(store)) {
        intake_set_phase(ex, PHASE_REPLYING);
        begin_search(ex);
    } else {
        intake_set_phase(ex, PHASE_CALLING);
        store_submit(store, &rpc_of(ex)->call);
    }
}
