/* A record gets user, address, method and keys. It never gets a header or a value, where tokens and
 * passwords are. */
#include "audit.h"

#include "api_env.h"
#include "auth_check.h"
#include "clock.h"
#include "journal.h"
#include "plan_keys.h"

/* For a login, the name that the client claims. "": nobody. */
static const char *user_of(const struct exchange *ex)
{
    if (ex->login.claimed_user != NULL) {
        return ex->login.claimed_user;
    }
    return ex->login.user != NULL      ? ex->login.user
        : ex->conn->login.user != NULL ? ex->conn->login.user
                                       : "";
}

static struct journal_record record_of(const struct exchange *ex, const char *detail)
{
    struct journal_record r = {.time_ms = clock_wall_ms()};

    journal_record_set(
        &r, JOURNAL_ACTION, bytes_str(ex->login.action != NULL ? ex->login.action : "HTTP"));
    journal_record_set(&r, JOURNAL_USER, bytes_str(user_of(ex)));
    journal_record_set(&r, JOURNAL_ADDRESS, bytes_str(ex->conn->peer));
    journal_record_set(&r, JOURNAL_DETAIL, bytes_str(detail));
    return r;
}

/* NULL if the failure gets no record. */
static const char *reason_of(const struct exchange *ex, int code)
{
    if (api_options(ex)->journal == NULL || !auth_is_enabled(store_auth(api_store(ex)))) {
        return NULL;
    }
    switch (code) {
    case DECREE_EPERMISSION_DENIED:
        return "permission denied";
    case DECREE_EAUTH_FAILED:
        return "wrong user or password";
    case DECREE_EINVALID_TOKEN:
        return "invalid token";
    case DECREE_EJOIN_TOKEN:
        return "invalid join token";
    case DECREE_ECERT_REVOKED:
        return "revoked certificate";
    case DECREE_EUSER_EMPTY:
        return "not logged in";
    default:
        return NULL;
    }
}

void audit_refusal(struct exchange *ex, int code, struct bytes key, struct bytes range_end)
{
    const char *reason = reason_of(ex, code);

    if (reason != NULL) {
        struct journal_record r = record_of(ex, reason);

        journal_record_set(&r, JOURNAL_KEY, key);
        journal_record_set(&r, JOURNAL_RANGE_END, range_end);
        journal_add(api_options(ex)->journal, JOURNAL_REFUSALS, 0, &r);
    }
}

/* The permission that a step of a txn needs. Counts compares first, then both lists. */
static struct auth_permission need_of(const struct txn_request *t, size_t i)
{
    const struct txn_op *op;

    if (i < t->n_compares) {
        return (struct auth_permission){AUTH_READ, t->compares[i].key, t->compares[i].range_end};
    }
    i -= t->n_compares;
    op = i < t->n_success ? &t->success[i] : &t->failure[i - t->n_success];
    switch (op->kind) {
    case OP_RANGE:
        return (struct auth_permission){AUTH_READ, op->range.key, op->range.range_end};
    case OP_PUT:
        return (struct auth_permission){.rights = AUTH_WRITE, .key = op->put.key};
    case OP_DELETE:
        return (struct auth_permission){AUTH_WRITE, op->del.key, op->del.range_end};
    default:
        return (struct auth_permission){0};
    }
}

/* The first forbidden keys of a txn. Empty if the cause is a nested txn, a lease, prev_kv, or the
 * diff of a plan, whose check is long; or if it comes behind 64 KiB of keys. */
static struct auth_permission forbidden_in(const struct exchange *ex, const struct txn_request *t)
{
    size_t bytes = 0;

    for (size_t i = 0; i < t->n_compares + t->n_success + t->n_failure && bytes < 64 << 10; i++) {
        struct auth_permission p = need_of(t, i);

        bytes += p.key.len + p.range_end.len;
        if (p.key.len != 0 && !bytes_starts_with(p.key, BYTES_LITERAL(PLAN_DIFFS)) &&
            auth_check_keys(store_auth(api_store(ex)), user_of(ex), p.rights, p.key, p.range_end) ==
                DECREE_EPERMISSION_DENIED) {
            return p;
        }
    }
    return (struct auth_permission){0};
}

void audit_failed_call(struct exchange *ex, const struct store_call *c, int code)
{
    struct auth_permission p = {0};

    if (reason_of(ex, code) == NULL) {
        return;
    }
    if (c->kind == STORE_RANGE) {
        p = (struct auth_permission){.key = c->range.key, .range_end = c->range.range_end};
    } else if (c->kind == STORE_PUT) {
        p.key = c->put.key;
    } else if (c->kind == STORE_DELETE) {
        p = (struct auth_permission){.key = c->del.key, .range_end = c->del.range_end};
    } else if (c->kind == STORE_TXN) {
        p = forbidden_in(ex, &c->txn);
    }
    audit_refusal(ex, code, p.key, p.range_end);
}

void audit_reply(struct exchange *ex, const struct store_call *c, const struct store_reply *reply)
{
    if ((c->kind == STORE_MEMBER_ADD || c->kind == STORE_MEMBER_REMOVE ||
            c->kind == STORE_MEMBER_UPDATE || c->kind == STORE_MEMBER_PROMOTE) &&
        api_options(ex)->journal != NULL) {
        _cleanup_free_ char *detail = xasprintf("member=%016" PRIx64,
            reply->members.added != NULL ? reply->members.added->id : c->member.id);
        struct journal_record r = record_of(ex, detail);

        journal_add(api_options(ex)->journal, JOURNAL_ADMIN, 0, &r);
    }
}
