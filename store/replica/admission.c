/* Checks new calls, and gives each to its part:
 *
 *     new --invalid--> refused: answered with a code at the end of the turn
 *          |---------> proposed as an entry of the log                (proposals.c, apply.c)
 *          |---------> read, after a proof that no data is missing    (read_rounds.c, reads.c)
 *          |---------> forwarded by a follower: leases, members       (forwarded_calls.c)
 *          |---------> done by the leader: leases, members            (lease_clock.c, membership.c)
 *          `---------> hashed                                         (client_hash.c) */
#include "admission.h"

#include "access.h"
#include "alarm_rules.h"
#include "calls.h"
#include "catalog_rights.h"
#include "deployer_grants.h"
#include "client_hash.h"
#include "forwarded_calls.h"
#include "hand_over.h"
#include "kept_values.h"
#include "lease_clock.h"
#include "links.h"
#include "log_writes.h"
#include "membership.h"
#include "proposals.h"
#include "read_rounds.h"
#include "reads.h"
#include "site_rights.h"
#include "trust.h"
#include "txn_cost.h"

enum {
    /* A member refuses writes if this many committed entries are not applied, as etcd. */
    APPLY_GAP_MAX = 5000,
};

/* ---- writes ---- */

static bool txn_takes_space(const struct txn_request *t);

static bool ops_take_space(const struct txn_op *ops, size_t n)
{
    decree_assert(n <= TXN_OPS_CEILING); /* check_write comes first */
    for (size_t i = 0; i < n; i++) {
        if (ops[i].kind == OP_PUT || (ops[i].kind == OP_TXN && txn_takes_space(ops[i].txn))) {
            return true;
        }
    }
    return false;
}

static bool txn_takes_space(const struct txn_request *t)
{
    decree_assert(t->n_success <= TXN_OPS_CEILING && t->n_failure <= TXN_OPS_CEILING);
    return ops_take_space(t->success, t->n_success) || ops_take_space(t->failure, t->n_failure);
}

static bool takes_space(const struct store_call *c)
{
    decree_assert(c->id_ != 0); /* the write has passed its checks */
    return c->kind == STORE_PUT || c->kind == STORE_LEASE_GRANT ||
        (c->kind == STORE_TXN && txn_takes_space(&c->txn));
}

/* Chooses the id of a grant without one: positive, and probably free. If it is taken, the grant
 * fails. */
static int64_t pick_lease_id(const struct store *s)
{
    int64_t id;

    do {
        id = (int64_t)(replica_random(s) & INT64_MAX);
    } while (id == 0);
    decree_assert(id > 0);
    return id;
}

static void entry_of_call(struct store *s, const struct store_call *c, struct entry *ret)
{
    decree_assert(c->id_ != 0);
    *ret = (struct entry){.id = {.origin = s->id, .sequence = c->id_}, .time_ms = replica_stamp(s)};
    if (auth_is_enabled(s->auth)) {
        ret->by = c->by;
    } else if (c->by.user != NULL) {
        ret->author = bytes_str(c->by.user);
    }
    switch (c->kind) {
    case STORE_PUT:
        ret->type = ENTRY_PUT;
        ret->put = c->put;
        break;
    case STORE_DELETE:
        ret->type = ENTRY_DELETE;
        ret->del = c->del;
        break;
    case STORE_TXN:
        ret->type = ENTRY_TXN;
        ret->txn = c->txn;
        break;
    case STORE_COMPACT:
        ret->type = c->compact.raises ? ENTRY_RAISE : ENTRY_COMPACT;
        ret->compact = c->compact;
        break;
    case STORE_ALARM:
        ret->type = ENTRY_ALARM;
        ret->alarm = c->alarm;
        break;
    case STORE_AUTH:
        ret->type = ENTRY_AUTH;
        ret->auth = c->auth;
        ret->by.is_checked = ret->by.is_checked || deployer_may_change(s->auth, ret->by.user, &c->auth);
        break;
    case STORE_LEASE_GRANT:
        ret->type = ENTRY_LEASE_GRANT;
        ret->lease_grant.id = c->lease_grant.id != 0 ? c->lease_grant.id : pick_lease_id(s);
        ret->lease_grant.ttl = MAX(c->lease_grant.ttl, lease_clock_ttl_min(s));
        break;
    default:
        decree_assert(c->kind == STORE_LEASE_REVOKE);
        ret->type = c->lease_id.if_empty ? ENTRY_LEASE_DROP : ENTRY_LEASE_REVOKE;
        ret->lease_revoke = c->lease_id;
        break;
    }
}

static struct txn_summary summary_of(const struct store_call *c)
{
    decree_assert(c->kind == STORE_TXN && c->txn_summary.status <= 0);
    return c->txn_summary.is_known ? c->txn_summary : txn_request_summarize(&c->txn);
}

static int check_write(const struct store *s, const struct store_call *c)
{
    decree_assert(c->kind != STORE_ALARM || c->alarm.action != STORE_ALARM_GET);
    switch (c->kind) {
    case STORE_PUT:
        return put_request_check(&c->put);
    case STORE_DELETE:
        return delete_request_check(&c->del);
    case STORE_TXN:
        return summary_of(c).status;
    case STORE_LEASE_GRANT:
        return c->lease_grant.ttl > LEASE_TTL_MAX_S ? DECREE_ELEASE_TTL_TOO_LARGE : 0;
    case STORE_ALARM:
        return c->alarm.alarm.type == STORE_ALARM_NONE ? DECREE_EBAD_REQUEST : 0;
    case STORE_AUTH:
        return auth_admit(s->auth, &c->auth);
    default:
        return 0;
    }
}

/* Such a role changes the rights for later entries (site_rights.h). */
static bool adds_group(const struct entry *e)
{
    return e->type == ENTRY_AUTH && e->auth.action == AUTH_ROLE_ADD && e->auth.role != NULL &&
        site_group_of_role(e->auth.role) != NULL;
}

/* As entry_encode, within the call's limit. Takes format 2 only if the entry needs it. */
static int encode_entry(
    const struct store *s, const struct store_call *c, struct entry *e, struct buf **ret)
{
    size_t bytes_max = c->bytes_max != 0 ? c->bytes_max : (size_t)REQUEST_BYTES_MAX;
    int rc;

    e->is_format_2 = e->type == ENTRY_RAISE || adds_group(e) ||
        (e->type == ENTRY_AUTH &&
            (catalog_is_opened_by(&e->auth) || trust_invites_relay(&e->auth) ||
                auth_needs_enlarging(s->auth, &e->auth))) ||
        (e->type == ENTRY_TXN && summary_of(c).ops > TXN_OPS_MAX);
    rc = entry_encode(e, ret);
    if (rc == DECREE_ETOO_LARGE && bytes_max > REQUEST_BYTES_MAX) {
        e->is_format_2 = true;
        rc = entry_encode(e, ret);
    }
    if (rc >= 0 && (*ret)->len > bytes_max) {
        buf_unref(TAKE_PTR(*ret));
        return DECREE_ETOO_LARGE;
    }
    return rc;
}

/* Checks in etcd's order: the request, its size, the quota, then the load of this member. */
static int admit_write(struct store *s, struct store_call *c)
{
    struct buf *payload = NULL;
    struct entry e;
    int err, encoded;

    decree_assert(c->payload_ == NULL && c->reader_ == NULL);
    err = check_write(s, c);
    if (err == 0 && c->kind == STORE_TXN) {
        err = txn_cost_admit(s, c, true);
    }
    if (err < 0) {
        return err;
    }
    call_ensure_id(s, c);
    entry_of_call(s, c, &e);
    encoded = encode_entry(s, c, &e, &payload);
    if (encoded < 0) {
        return encoded;
    }
    if (alarm_rules_stop(s, e.type)) {
        err = DECREE_ECORRUPT_CLUSTER;
    } else if (takes_space(c) && !alarm_rules_have_space(s, payload->len)) {
        err = DECREE_ENO_SPACE;
    } else if (log_writes_are_refused(s) && !replica_leads(s)) {
        err = DECREE_ENO_LEADER; /* the cluster has room, so the client should ask another member */
    } else if (s->commit > s->applied + APPLY_GAP_MAX || calls_are_full(s) ||
        calls_payload_bytes(s) + payload->len > PROPOSALS_BYTES_MAX) {
        err = DECREE_ETOO_MANY_REQUESTS;
    }
    if (err < 0) {
        buf_unref(payload);
        return err;
    }
    proposals_add(s, c, payload);
    return 0;
}

/* Serializable reads are served in this turn. Linearizable reads share its read round, and so do
 * clients' reads of keys until this member has caught up. Probes of its health never wait. */
static int admit_read(struct store *s, struct store_call *c, bool serializable)
{
    decree_assert(s->state != REPLICA_STOPPED);
    if (calls_are_full(s)) {
        return DECREE_ETOO_MANY_REQUESTS;
    }
    if (serializable &&
        (c->kind == STORE_MEMBER_LIST || c->by.is_member || store_has_caught_up(s))) {
        reads_serve(s, c);
    } else {
        read_rounds_want(s, c);
    }
    return 0;
}

static bool learner_may(const struct store_call *c)
{
    decree_assert(c->kind <= STORE_KIND_END);
    return c->kind == STORE_STATUS || (c->kind == STORE_RANGE && c->range.serializable);
}

static int admit(struct store *s, struct store_call *c)
{
    int err;

    decree_assert(c->payload_ == NULL);
    if (s->state == REPLICA_STOPPED) {
        return DECREE_ESTOPPED;
    }
    if (links_is_learner(s) && !learner_may(c)) {
        return DECREE_ELEARNER;
    }
    if (!store_has_caught_up(s) && access_is_final(c)) {
        return admit_read(s, c, false); /* reads_release submits it again */
    }
    err = access_admit(s, c);
    if (err < 0) {
        return err;
    }
    switch (c->kind) {
    case STORE_RANGE:
        err = range_request_check(&c->range);
        return err < 0 ? err : admit_read(s, c, c->range.serializable);
    case STORE_TXN:
        if (store_txn_is_readonly(c)) {
            struct txn_summary txn = summary_of(c);

            err = txn.status == 0 ? txn_cost_admit(s, c, false) : txn.status;
            return err < 0 ? err : admit_read(s, c, txn.is_serializable);
        }
        return kept_values_hold(s, c) ? 0 : admit_write(s, c);
    case STORE_PUT:
        return kept_values_hold(s, c) ? 0 : admit_write(s, c);
    case STORE_DELETE:
    case STORE_COMPACT:
    case STORE_LEASE_GRANT:
    case STORE_LEASE_REVOKE:
    case STORE_AUTH:
        return admit_write(s, c);
    case STORE_LEASE_KEEPALIVE:
    case STORE_LEASE_TTL:
        if (replica_leads(s) || calls_are_full(s)) {
            return admit_read(s, c, false);
        }
        forwarded_calls_add(s, c);
        return 0;
    case STORE_LEASE_LIST:
    case STORE_AUTH_STATUS:
    case STORE_USER_GET:
    case STORE_USER_LIST:
    case STORE_ROLE_GET:
    case STORE_ROLE_LIST:
        return admit_read(s, c, false);
    case STORE_MEMBER_LIST:
        return admit_read(s, c, !c->member_list.linearizable);
    case STORE_STATUS:
    case STORE_DEFRAGMENT:
    case STORE_AUTH_VISIT:
        reads_serve(s, c);
        return 0;
    case STORE_MEMBER_ADD:
    case STORE_MEMBER_REMOVE:
    case STORE_MEMBER_UPDATE:
    case STORE_MEMBER_PROMOTE:
        return membership_admit(s, c);
    case STORE_MOVE_LEADER:
        return hand_over_admit(s, c);
    case STORE_ALARM:
        if (c->alarm.action >= STORE_ALARM_ACTION_END ||
            c->alarm.alarm.type >= STORE_ALARM_TYPE_END) {
            return DECREE_EBAD_REQUEST;
        }
        return c->alarm.action == STORE_ALARM_GET ? admit_read(s, c, false) : admit_write(s, c);
    case STORE_HASH:
    case STORE_HASH_KV:
        if (calls_are_full(s)) {
            return DECREE_ETOO_MANY_REQUESTS;
        }
        client_hash_serve(s, c);
        return 0;
    case STORE_KIND_END:
        break;
    }
    return DECREE_EUNIMPLEMENTED;
}

static void admit_kept_values(struct store *s)
{
    struct store_call *c;

    decree_assert(s->state != REPLICA_STOPPED);
    for (size_t left = replica_slice_calls(); (c = kept_values_next(s)) != NULL;) {
        int err = kept_values_fit(s, c) ? admit_write(s, c) : DECREE_ENO_SPACE;

        if (err < 0) {
            call_refuse(s, c, err);
        } else {
            kept_values_admitted(s, c);
        }
        if (--left == 0) {
            replica_mark(s);
            break;
        }
    }
}

void admission_step(struct store *s)
{
    struct store_call *c;
    struct list now = LIST_EMPTY_AT(now);

    calls_take_new(s, &now);
    while ((c = call_first(&now)) != NULL) {
        int err = admit(s, c);

        if (err < 0) {
            call_refuse(s, c, err);
        }
        decree_assert(call_first(&now) != c); /* another list has it, or it was answered */
    }
    if (s->state != REPLICA_STOPPED) {
        admit_kept_values(s);
    }
}
