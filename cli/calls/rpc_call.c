/* Waits for the answer to a call. The answer comes from an earlier request, if the command has
 * asked ahead, or else from a new request. A request is repeated while the store is busy, and if
 * its kind allows it, also while the link to the store is lost. */
#include "rpc_state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "clock.h"
#include "request_limits.h"

enum {
    RETRY_PAUSE_MS = 250,
};

/* ---- a lost link ---- */

void rpc_outlast(struct rpc *c, int seconds)
{
    c->outlast_ms = (uint64_t)seconds * 1000;
}

bool rpc_is_lost(const struct rpc *c)
{
    return c->lost_ms != 0;
}

bool rpc_may_return(const struct rpc *c)
{
    return c->outlast_ms != 0 && (c->lost_ms == 0 || clock_boot_ms() - c->lost_ms < c->outlast_ms);
}

static void note_link(const struct rpc_request *q)
{
    struct rpc *c = q->rpc;
    const bool is_lost = q->answer.is_lost;

    c->has_answer = c->has_answer || q->answer.is_answered;
    if (c->outlast_ms == 0 || is_lost == (c->lost_ms != 0) || q->sent_ms < c->noted_ms) {
        return;
    }
    c->noted_ms = clock_boot_ms();
    c->lost_ms = is_lost ? q->sent_ms : 0;
    (void)fflush(stdout);
    (void)fputs(isatty(STDERR_FILENO) == 1 ? "\r" : "", stderr);
    if (is_lost) {
        (void)fprintf(stderr,
            "decree: this command gets no answer from the store, and tries again for up to %" PRIu64
            " s\n",
            c->outlast_ms / 1000);
    } else {
        (void)fputs("decree: the store answers again\n", stderr);
    }
}

/* ---- the end of a request ---- */

/* How long a rejected request is repeated. The store has written nothing then. */
static unsigned patience_ms(int cause)
{
    /* The answers of a large fleet can fill the queue of a member. */
    if (cause == DECREE_ETOO_MANY_REQUESTS) {
        return V3_TIMEOUT_MS;
    }
    return 0;
}

static bool is_worth_repeating(const struct rpc_request *q, unsigned waited_ms)
{
    const struct rpc_answer *a = &q->answer;

    if (a->error.code == V3_REFUSED) {
        return waited_ms < patience_ms(a->error.cause);
    }
    return v3_kind_repeats(a->kind) && a->is_lost && rpc_may_return(q->rpc);
}

static bool heeds_interrupts(const struct rpc_request *q)
{
    return v3_kind_repeats(q->answer.kind) && !q->rpc->defers_interrupts;
}

bool rpc_await(struct rpc_request *q, int wait_ms)
{
    const uint64_t until_ms = wait_ms < 0 ? UINT64_MAX : clock_boot_ms() + (uint64_t)wait_ms;
    const int fd = heeds_interrupts(q) ? q->rpc->signal_fd : -1;

    for (uint64_t now_ms = clock_boot_ms(); !q->answer.done && now_ms < until_ms;
        now_ms = clock_boot_ms()) {
        if (rpc_wait_loop(q->rpc, fd, wait_ms < 0 ? -1 : (int)(until_ms - now_ms)) != 0) {
            break;
        }
    }
    return q->answer.done;
}

const json_t *rpc_reply(const struct rpc_request *q)
{
    return q->answer.reply;
}

static int outcome_of(const struct rpc_request *q, json_t **ret, struct err *reterr)
{
    if (ret != NULL) {
        *ret = json_incref(q->answer.reply);
    }
    return q->answer.error.code != 0 ? err_copy(reterr, &q->answer.error) : V3_OK;
}

enum service { SERVICE_UNKNOWN, SERVICE_PRESENT, SERVICE_MISSING };

/* Whether the store has a call without arguments. A denial shows that it has. */
static enum service probe(struct rpc *c, const char *path)
{
    struct rpc_request *q = rpc_start(c, V3_READ, path, json_object());
    const struct err *e = &q->answer.error;
    enum service service = SERVICE_UNKNOWN;

    if (rpc_await(q, -1)) {
        if (e->cause == DECREE_EUNIMPLEMENTED) {
            service = SERVICE_MISSING;
        } else if (e->code == 0 || (e->code == V3_REFUSED && e->cause != 0)) {
            service = SERVICE_PRESENT;
        }
    }
    rpc_request_free(q);
    return service;
}

/* Any web server answers 404. Only etcd also serves etcd's calls, and has none of Decree's. */
static bool is_lacked_by_etcd(const struct rpc_request *q)
{
    const struct rpc_answer *a = &q->answer;

    if (a->error.cause != DECREE_EUNIMPLEMENTED || a->may_be_written || q->rpc->is_etcd) {
        return false;
    }
    if (a->lack == NULL || a->lack->text == NULL ||
        probe(q->rpc, "/auth/role/list") != SERVICE_PRESENT) {
        return false;
    }
    return strcmp(q->path, "/auth/ca") == 0 || probe(q->rpc, "/auth/ca") == SERVICE_MISSING;
}

int rpc_finish(struct rpc_request *q, json_t **ret, struct err *reterr)
{
    for (unsigned waited_ms = 0; rpc_await(q, -1); waited_ms += RETRY_PAUSE_MS) {
        if (is_lacked_by_etcd(q)) {
            rpc_explain_lack(&q->answer, DECREE_EUNIMPLEMENTED);
        }
        note_link(q);
        if (!is_worth_repeating(q, waited_ms)) {
            return outcome_of(q, ret, reterr);
        }
        if (rpc_sleep(q->rpc, RETRY_PAUSE_MS) != 0) {
            if (heeds_interrupts(q)) {
                break;
            }
            return outcome_of(q, ret, reterr);
        }
        rpc_request_repeat(q);
    }
    return err_set(reterr, RPC_INTERRUPTED, "interrupted");
}

/* ---- asking ahead ---- */

static struct rpc_request *find_ahead(const struct rpc *c, const char *path, const json_t *request)
{
    for (size_t i = 0; i < c->n_ahead; i++) {
        if (strcmp(c->ahead[i]->path, path) == 0 && json_equal(c->ahead[i]->body, request)) {
            return c->ahead[i];
        }
    }
    return NULL;
}

void rpc_call_ahead(struct rpc *c, const char *path, json_t *request_consume)
{
    json_auto_t *request = request_consume;

    decree_assert(!read_ahead_is_write(path, request));
    if (find_ahead(c, path, request) == NULL) {
        /* The first request for the key that seals secrets also makes this key. */
        const enum v3_kind kind = v3_is_read(path, request) ? V3_READ : V3_HARMLESS;
        struct rpc_request *q = rpc_start(c, kind, path, json_incref(request));

        LIST_ADD(c->ahead, c->n_ahead) = q;
    }
}

void rpc_read_ahead(struct rpc *c, struct read_list *list_consume)
{
    json_t *txn;

    while ((txn = read_list_next_txn(list_consume)) != NULL) {
        rpc_call_ahead(c, "/kv/txn", txn);
    }
}

/* Waits for all of them, since no timer may run out while the command computes. If the store is
 * unreachable, the waiting call fails too, without a second timeout. */
static int settle_ahead(struct rpc *c, struct err *reterr)
{
    for (; c->n_settled < c->n_ahead; c->n_settled++) {
        struct rpc_request *q = c->ahead[c->n_settled];
        _cleanup_err_ struct err e = {0};
        const int r = rpc_finish(q, NULL, &e);

        if (r == RPC_INTERRUPTED || q->answer.is_lost) {
            rpc_drop_ahead(c);
            return err_copy(reterr, &e);
        }
        c->known = c->known != NULL ? c->known : json_object();
        read_ahead_keep(c->known, q->body, q->answer.reply);
    }
    return 0;
}

/* ---- calls ---- */

static int send_and_wait(struct rpc *c, enum v3_kind kind, const char *path,
    json_t *request_consume, json_t **ret, struct err *reterr)
{
    struct rpc_request *q = rpc_start(c, kind, path, request_consume);
    const int r = rpc_finish(q, ret, reterr);

    rpc_request_free(q);
    return r;
}

/* A member that is cut off or frozen leaves the result of a write unknown, and such a write must
 * not be repeated. So if a command begins with a write, a read finds a member with a majority
 * first. */
static int find_member(struct rpc *c, enum v3_kind kind, const char *path, struct err *reterr)
{
    const bool is_for_one_member =
        bytes_starts_with(bytes_str(path), BYTES_LITERAL("/maintenance/"));
    const bool is_first_write = kind == V3_WRITE && !c->has_called;
    _cleanup_err_ struct err e = {0};
    int r;

    if (!is_first_write || is_for_one_member || strchr(c->endpoints, ',') == NULL) {
        return 0;
    }
    r = send_and_wait(
        c, V3_READ, "/cluster/member/list", json_pack("{s:b}", "linearizable", 1), NULL, &e);
    return r == V3_OK || r == V3_REFUSED ? 0 : err_copy(reterr, &e);
}

static int read_call(struct rpc *c, enum v3_kind kind, const char *path, json_t *request,
    json_t **ret, struct err *reterr)
{
    const struct rpc_request *asked;
    const int r = settle_ahead(c, reterr);

    if (r != 0) {
        return r;
    }
    asked = find_ahead(c, path, request);
    if (asked != NULL) {
        return outcome_of(asked, ret, reterr);
    }
    *ret = read_ahead_answer(c->known, path, request);
    return *ret != NULL ? 0 : send_and_wait(c, kind, path, json_incref(request), ret, reterr);
}

int rpc_call(struct rpc *c, enum v3_kind kind, const char *path, json_t *request_consume,
    json_t **ret, struct err *reterr)
{
    json_auto_t *request = request_consume;
    int r;

    if (request == NULL) {
        return err_set(reterr, -EINVAL, "names and passwords must be text in UTF-8");
    }
    if (c->n_ahead > 0 && ret != NULL && !read_ahead_is_write(path, request)) {
        return read_call(c, kind, path, request, ret, reterr);
    }
    r = find_member(c, kind, path, reterr);
    if (r != 0) {
        return r;
    }
    return send_and_wait(c, kind, path, json_incref(request), ret, reterr);
}

bool rpc_lacks_advice(const struct err *e)
{
    if (e == NULL) {
        return false;
    }
    return e->cause == DECREE_EPERMISSION_DENIED || e->cause == DECREE_ECOMPACTED ||
        e->cause == DECREE_ETOO_MANY_OPS || e->cause == DECREE_EUNHEALTHY;
}

int rpc_read_long(
    struct rpc *c, const char *path, json_t *request_consume, json_t **ret, struct err *reterr)
{
    json_auto_t *request = request_consume;
    int r;

    rpc_prefer_grpc(c, true);
    r = rpc_call(c, V3_READ, path, json_incref(request), ret, reterr);
    rpc_prefer_grpc(c, false);
    if (r == 0 || !rpc_lacks_advice(reterr)) {
        return r;
    }
    return rpc_call(c, V3_READ, path, json_incref(request), ret, reterr);
}

int rpc_tidy_up(
    struct rpc *c, enum v3_kind kind, const char *path, json_t *request_consume, json_t **ret)
{
    const bool deferred = c->defers_interrupts;
    int r;

    c->defers_interrupts = true;
    r = rpc_call(c, kind, path, request_consume, ret, NULL);
    c->defers_interrupts = deferred;
    return r;
}

int rpc_write_large(struct rpc *c, json_t *txn_consume, json_t **ret, struct err *reterr)
{
    int r;

    /* Many short keys would exceed the number of values in a JSON request first. */
    rpc_prefer_grpc(c, json_dumpb(txn_consume, NULL, 0, JSON_COMPACT) > JSON_TEXT_BYTES_MAX / 2);
    r = rpc_call(c, V3_WRITE, "/kv/txn", txn_consume, ret, reterr);
    rpc_prefer_grpc(c, false);
    return r;
}
