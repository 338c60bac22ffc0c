/* Keeps s->auth: entries of the log change it, and snapshots replace it.
 *
 * A user is recognized where the call arrives (store/api/login/login.c). What the user may do is
 * decided here: for a read when it is answered, for a write when its entry is applied. Both name
 * the revision of users and rights under which the user was recognized. If it is not the present
 * revision, the user may be another one by now, or none. */
#include "access.h"

#include "catalog_rights.h"
#include "cluster_keys.h"
#include "joining.h"
#include "secret_keys.h"
#include "signing_keys.h"
#include "site_keys.h"
#include "site_rights.h"

/* Leases count in the quota. The leases of a stolen host must end soon after its certificate. */
enum { HOST_TTL_S_MAX = 10 * 60 };

/* ---- rules ---- */

static struct bytes lease_key_from(void *data, int64_t lease, struct bytes from)
{
    decree_assert(lease != 0);
    return mvcc_lease_key_from(data, lease, from);
}

static int need_root(const struct auth *a, const char *user)
{
    decree_assert(auth_is_enabled(a) && user[0] != 0); /* check_user comes first */
    return auth_is_root(a, user) ? 0 : DECREE_EPERMISSION_DENIED;
}

static int refuse_hosts(const struct auth *a, const char *user)
{
    decree_assert(auth_is_enabled(a));
    decree_assert(user != NULL);
    return bytes_starts_with(bytes_str(user), BYTES_LITERAL(JOIN_HOST_PREFIX)) ? need_root(a, user)
                                                                               : 0;
}

/* `decree apply` shows a deployer the rights that a group lacks. */
static bool may_see_role(const struct auth *a, const char *user, const char *role)
{
    return auth_has_role(a, user, role) ||
        (site_group_of_role(role) != NULL && auth_has_role(a, user, SITE_DEPLOY_ROLE));
}

/* The rules for each kind with RIGHT_RULE. */
static int check_rule(struct store *s, const struct store_call *c, struct auth_progress *p)
{
    const struct auth_keyspace keyspace = {.data = s->mvcc, .lease_key_from = lease_key_from};
    const char *user = c->by.user;
    struct auth *a = s->auth;
    struct txn_request txn;

    decree_assert(user != NULL && !c->by.is_checked);
    switch (c->kind) {
    case STORE_RANGE:
        if (c->range.range_end.len == 0 && bytes_eq(c->range.key, BYTES_LITERAL(SECRET_MARKS))) {
            return 0; /* each user must know which values to mask */
        }
        if (c->range.range_end.len == 0 && (bytes_is(c->range.key, CLUSTER_NAME_KEY) || bytes_is(c->range.key, SIGNED_SCOPES))) {
            return 0;
        }
        return auth_check_op(a, user, (struct txn_op){OP_RANGE, .range = c->range}, &keyspace, p);
    case STORE_PUT:
        return auth_check_op(a, user, (struct txn_op){OP_PUT, .put = c->put}, &keyspace, p);
    case STORE_DELETE:
        return auth_check_op(a, user, (struct txn_op){OP_DELETE, .del = c->del}, &keyspace, p);
    case STORE_TXN:
        txn = c->txn;
        return auth_check_op(a, user, (struct txn_op){OP_TXN, .txn = &txn}, &keyspace, p);
    case STORE_LEASE_GRANT:
        return c->lease_grant.ttl > HOST_TTL_S_MAX ? refuse_hosts(a, user) : 0;
    case STORE_LEASE_LIST: /* only its unknown id protects a lease without keys */
        return refuse_hosts(a, user);
    case STORE_LEASE_KEEPALIVE: /* or a stranger could keep the lock of a dead holder for ever */
    case STORE_LEASE_REVOKE:
        return auth_check_lease(a, user, AUTH_WRITE, c->lease_id.id, &keyspace, p);
    case STORE_LEASE_TTL:
        return c->lease_ttl.keys
            ? auth_check_lease(a, user, AUTH_READ, c->lease_ttl.id, &keyspace, p)
            : 0;
    case STORE_ALARM: /* monitors ask for alarms */
        return c->alarm.action == STORE_ALARM_GET ? 0 : need_root(a, user);
    case STORE_AUTH: /* the first login makes the secret */
        return c->auth.action == AUTH_SET_SECRET ? 0 : need_root(a, user);
    case STORE_USER_GET:
        return strcmp(c->auth.name, user) == 0 ? 0 : need_root(a, user);
    case STORE_ROLE_GET:
        return may_see_role(a, user, c->auth.role) ? 0 : need_root(a, user);
    default:
        return DECREE_EPERMISSION_DENIED;
    }
}

static enum store_right right_of(enum store_kind kind)
{
    static const enum store_right rights[] = {
#define X(name, right) [STORE_##name] = RIGHT_##right,
        STORE_KINDS(X)
#undef X
    };

    decree_assert(kind < STORE_KIND_END);
    return rights[kind];
}

static bool is_free(const struct store *s, const struct store_call *c)
{
    decree_assert(c->state_ != NULL); /* a submitted call, not the call behind an entry */
    return !auth_is_enabled(s->auth) || c->by.is_member || right_of(c->kind) == RIGHT_NONE;
}

static int check_user(const struct auth *a, const struct requester *by)
{
    decree_assert(auth_is_enabled(a));
    if (by->user == NULL || by->user[0] == '\0') {
        return DECREE_EUSER_EMPTY;
    }
    if (by->auth_revision != auth_revision(a)) {
        return DECREE_EAUTH_OLD_REVISION;
    }
    return by->is_checked || auth_find_user(a, by->user) != NULL ? 0 : DECREE_EPERMISSION_DENIED;
}

static int check(struct store *s, const struct store_call *c, struct auth_progress *p)
{
    enum store_right right = right_of(c->kind);
    int err = check_user(s->auth, &c->by);

    decree_assert(right != RIGHT_NONE);
    if (err < 0 || right == RIGHT_USER || (right == RIGHT_RULE && c->by.is_checked)) {
        return err;
    }
    return right == RIGHT_ROOT ? need_root(s->auth, c->by.user) : check_rule(s, c, p);
}

/* ---- calls ---- */

static bool puts_side_key(const struct store_call *c)
{
    struct txn_request txn;

    if (c->kind == STORE_TXN) {
        txn = c->txn;
        return consul_side_key_is_put(&(struct txn_op){OP_TXN, .txn = &txn});
    }
    return c->kind == STORE_PUT && consul_side_key_is_put(&(struct txn_op){OP_PUT, .put = c->put});
}

static bool reads_past_proposal(const struct store_call *c)
{
    struct txn_request txn;

    if (c->kind == STORE_TXN) {
        txn = c->txn;
        return auth_reads_past_proposal(&(struct txn_op){OP_TXN, .txn = &txn});
    }
    return c->kind == STORE_RANGE &&
        auth_reads_past_proposal(&(struct txn_op){OP_RANGE, .range = c->range});
}

static bool is_for_root(const struct store_call *c)
{
    return !c->by.is_checked && (puts_side_key(c) || reads_past_proposal(c));
}

int access_admit(struct store *s, const struct store_call *c)
{
    decree_assert(s->state != REPLICA_STOPPED);
    if (is_free(s, c)) {
        return 0;
    }
    if (is_for_root(c) && check_user(s->auth, &c->by) == 0) {
        return need_root(s->auth, c->by.user);
    }
    return right_of(c->kind) == RIGHT_RULE ? check_user(s->auth, &c->by) : check(s, c, NULL);
}

bool access_is_final(const struct store_call *c)
{
    decree_assert(c->payload_ == NULL);
    if (c->by.is_member || c->kind == STORE_USER_LIST || c->kind == STORE_ROLE_LIST) {
        return false;
    }
    return right_of(c->kind) == RIGHT_ROOT ||
        (c->kind == STORE_ALARM && c->alarm.action != STORE_ALARM_GET);
}

int access_check_read(struct store *s, const struct store_call *c, struct auth_progress *p)
{
    decree_assert(!s->closed); /* rules look at the keys of leases */
    return is_free(s, c) ? 0 : check(s, c, p);
}

/* ---- entries ---- */

/* The call behind an entry. False for an entry that a member makes for itself. */
static bool call_of_entry(const struct entry *e, struct store_call *ret)
{
    decree_assert(e->type >= ENTRY_PUT && e->type < ENTRY_TYPE_END);
    *ret = (struct store_call){.by = e->by};
    switch (e->type) {
    case ENTRY_PUT:
        ret->kind = STORE_PUT;
        ret->put = e->put;
        return true;
    case ENTRY_DELETE:
        ret->kind = STORE_DELETE;
        ret->del = e->del;
        return true;
    case ENTRY_TXN:
        ret->kind = STORE_TXN;
        ret->txn = e->txn;
        return true;
    case ENTRY_LEASE_GRANT:
        ret->kind = STORE_LEASE_GRANT;
        ret->lease_grant = e->lease_grant;
        return true;
    case ENTRY_LEASE_REVOKE:
    case ENTRY_LEASE_DROP:
        ret->kind = STORE_LEASE_REVOKE;
        ret->lease_id = e->lease_revoke;
        return true;
    case ENTRY_AUTH:
        ret->kind = STORE_AUTH;
        ret->auth = e->auth;
        return true;
    /* Members compact and raise alarms without a user. A client's entry without a user was accepted
     * before authentication was switched on, and counts as if it had been applied then. */
    case ENTRY_COMPACT:
    case ENTRY_RAISE:
        ret->kind = STORE_COMPACT;
        return e->by.user != NULL;
    case ENTRY_ALARM:
        ret->kind = STORE_ALARM;
        ret->alarm = e->alarm;
        return e->by.user != NULL;
    case ENTRY_LEASE_EXPIRE:
    case ENTRY_PUBLISH:
    case ENTRY_BY_USER:
    case ENTRY_STAMPED:
    case ENTRY_FORMAT_2:
    case ENTRY_TYPE_END:
        break;
    }
    return false;
}

int access_check_entry(struct store *s, const struct entry *e, struct auth_progress *p)
{
    struct store_call c;
    int err;

    if (!auth_is_enabled(s->auth) || !call_of_entry(e, &c)) {
        return 0;
    }
    decree_assert(!s->closed);
    p->is_entry = true;
    err = check(s, &c, p);
    if (err < 0 && err != AUTH_LATER) {
        MARK("entry_refused_by_rights");
    }
    /* Authentication was off when the entry was proposed. The client may have a token. */
    return err == DECREE_EUSER_EMPTY ? DECREE_EAUTH_OLD_REVISION : err;
}

int access_apply(struct store *s, const struct entry *e)
{
    bool was_enabled = auth_is_enabled(s->auth);
    int err;

    decree_assert(e->type == ENTRY_AUTH);
    if (e->auth.action == AUTH_CA_SET &&
        members_find(&s->members, join_member_id(e->auth.name)) != NULL) {
        return DECREE_EBAD_REQUEST; /* another key could take the place of this member's key */
    }
    if (e->is_format_2 && e->auth.action == AUTH_REGISTER) {
        auth_enlarge(s->auth);
    }
    err = auth_apply(s->auth, &e->auth);
    if (err == 0 && e->is_format_2 && catalog_is_opened_by(&e->auth)) {
        catalog_open(s->auth);
    }
    if (auth_is_enabled(s->auth) != was_enabled) {
        log_info("authentication is %s", was_enabled ? "off" : "on");
    }
    return err;
}

/* ---- answers ---- */

struct auth *store_auth(struct store *s)
{
    decree_assert(s->auth != NULL);
    return s->auth;
}

/* Takes n items of a size, each of which begins with its name. */
static int list_names(
    const void *items, size_t n, size_t size, struct arena *arena, struct auth_reply *ret)
{
    const char **names = arena_calloc(arena, n + 1, sizeof(*names));

    if (names == NULL) {
        return DECREE_ETOO_LARGE;
    }
    for (; ret->n_names < n; ret->n_names++) {
        names[ret->n_names] = *(char *const *)((const char *)items + ret->n_names * size);
    }
    ret->names = names;
    return 0;
}

int access_answer(
    struct store *s, const struct store_call *c, struct arena *arena, struct auth_reply *ret)
{
    const struct auth_user *u;
    const struct auth_role *r;
    size_t n;

    *ret = (struct auth_reply){
        .is_enabled = auth_is_enabled(s->auth), .revision = auth_revision(s->auth)};
    switch (c->kind) {
    case STORE_USER_GET:
        u = auth_find_user(s->auth, c->auth.name);
        return u != NULL ? list_names(u->roles, u->n_roles, sizeof(*u->roles), arena, ret)
                         : DECREE_EUSER_NOT_FOUND;
    case STORE_ROLE_GET:
        r = auth_find_role(s->auth, c->auth.role);
        if (r == NULL) {
            return DECREE_EROLE_NOT_FOUND;
        }
        ret->permissions = r->permissions;
        ret->n_permissions = r->n_permissions;
        return 0;
    case STORE_USER_LIST:
        u = auth_users(s->auth, &n);
        return list_names(u, n, sizeof(*u), arena, ret);
    case STORE_ROLE_LIST:
        r = auth_roles(s->auth, &n);
        return list_names(r, n, sizeof(*r), arena, ret);
    default:
        decree_assert(c->kind == STORE_AUTH_STATUS);
        return 0;
    }
}
