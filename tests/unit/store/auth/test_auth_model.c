/* A million random requests and changes of rights, against a naive model.
 *
 * The model knows no ranges: a set of keys is a set of bits, a bit for each key of a small
 * universe. Requests name keys of up to two bytes out of 0, a and b. The universe has a byte more,
 * so there is a key in each gap between them. The generator of a request notes which keys it reads
 * and writes. */
#include "unit.h"

#include <string.h>

#include "arena.h"
#include "auth_whole.h"
#include "splitmix.h"

enum { NAMED = 3 + 9, UNIVERSE = NAMED + 27, NO_END = NAMED, OPEN_END = 0 };
enum { NAMES = 4, LEASES = 3, DEPTH_MAX = 3, OPERATIONS = 1000000 };

static const char *const names[NAMES] = {"n", "n1", "o", "root"}; /* of roles */
static const char *const users[NAMES] = {"u", "u1", "v", "w"};
enum { ROOT = NAMES - 1 };

struct key_sets {
    uint64_t read, write;
};

struct model {
    uint64_t seed;
    struct auth *auth;
    uint8_t text[UNIVERSE][3];
    struct bytes keys[UNIVERSE];
    uint64_t sets[NAMED][NAMED + 1]; /* by key and range_end */
    bool has_user[NAMES], has_role[NAMES], holds[NAMES][NAMES];
    unsigned grants[NAMES][NAMED][NAMED + 1];
    struct key_sets allowed[NAMES]; /* by role */
    uint64_t leases[LEASES];
    struct arena arena; /* of the present request */
    struct key_sets needed;
};

static unsigned pick(struct model *m, unsigned n)
{
    return (unsigned)(splitmix_next(&m->seed) % n);
}

static void make_universe(struct model *m)
{
    for (size_t i = 0; i < UNIVERSE; i++) {
        size_t len = 0;

        for (size_t rest = i + 1; rest > 0; rest = (rest - 1) / 3) {
            m->text[i][len++] = (uint8_t) "\0ab"[(rest - 1) % 3];
        }
        m->keys[i] = bytes_make(m->text[i], len);
    }
    for (size_t key = 0; key < NAMED; key++) {
        m->sets[key][NO_END] = UINT64_C(1) << key;
        for (size_t end = 0; end < NAMED; end++) {
            for (size_t i = 0; i < UNIVERSE; i++) {
                bool is_in = bytes_cmp(m->keys[i], m->keys[key]) >= 0 &&
                    (end == OPEN_END || bytes_cmp(m->keys[i], m->keys[end]) < 0);

                m->sets[key][end] |= (uint64_t)is_in << i;
            }
        }
    }
}

static struct bytes end_of(const struct model *m, unsigned end)
{
    return end == NO_END ? (struct bytes){0} : m->keys[end];
}

static void add_keys(struct key_sets *s, unsigned rights, uint64_t keys)
{
    s->read |= (rights & AUTH_READ) != 0 ? keys : 0;
    s->write |= (rights & AUTH_WRITE) != 0 ? keys : 0;
}

/* ---- changes ---- */

static bool apply(struct model *m, struct auth_change c, bool is_possible)
{
    assert_int_equal(auth_apply(m->auth, &c) == 0, is_possible);
    return is_possible;
}

static void change_permission(struct model *m, unsigned role)
{
    unsigned key = pick(m, NAMED), end = pick(m, 3) == 0 ? NO_END : pick(m, NAMED);
    unsigned rights = pick(m, 4), *granted = &m->grants[role][key][end];
    struct auth_change c = {.action = rights != 0 ? AUTH_ROLE_GRANT : AUTH_ROLE_REVOKE,
        .role = names[role],
        .rights = rights,
        .key = m->keys[key],
        .range_end = end_of(m, end)};

    if (apply(m, c, rights != 0 ? m->has_role[role] && m->sets[key][end] != 0 : *granted != 0)) {
        *granted = rights;
    }
    m->allowed[role] = (struct key_sets){0};
    for (key = 0; key < NAMED; key++) {
        for (end = 0; end <= NO_END; end++) {
            add_keys(&m->allowed[role], m->grants[role][key][end], m->sets[key][end]);
        }
    }
}

static void change_role(struct model *m, unsigned role)
{
    bool adds = pick(m, 4) != 0;
    struct auth_change c = {.action = adds ? AUTH_ROLE_ADD : AUTH_ROLE_DELETE, .role = names[role]};

    if (apply(m, c, adds != m->has_role[role])) {
        m->has_role[role] = adds;
        m->allowed[role] = (struct key_sets){0};
        memset(m->grants[role], 0, sizeof(m->grants[role]));
        for (size_t user = 0; user < NAMES; user++) {
            m->holds[user][role] = false;
        }
    }
}

static void change_user(struct model *m, unsigned user)
{
    bool adds = pick(m, 8) != 0;
    struct auth_change c = {.action = adds ? AUTH_USER_ADD : AUTH_USER_DELETE, .name = users[user]};

    if (apply(m, c, adds != m->has_user[user])) {
        m->has_user[user] = adds;
        memset(m->holds[user], 0, sizeof(m->holds[user]));
    }
}

static void change_holder(struct model *m, unsigned user)
{
    unsigned role = pick(m, NAMES);
    bool grants = pick(m, 20) < (role == ROOT ? 1U : 16U);
    struct auth_change c = {.action = grants ? AUTH_USER_GRANT : AUTH_USER_REVOKE,
        .name = users[user],
        .role = names[role]};

    if (apply(m, c, grants ? m->has_user[user] && m->has_role[role] : m->holds[user][role])) {
        m->holds[user][role] = grants;
    }
}

static void restart(struct model *m)
{
    _cleanup_strbuf_ struct strbuf saved = {0};

    auth_save(m->auth, &saved);
    auth_free(m->auth);
    m->auth = auth_load(strbuf_bytes(&saved));
    assert_non_null(m->auth);
}

static void change(struct model *m)
{
    unsigned what = pick(m, 100);

    if (what < 50) {
        change_permission(m, pick(m, ROOT));
    } else if (what < 85) {
        change_holder(m, pick(m, NAMES));
    } else if (what < 91) {
        change_role(m, pick(m, ROOT));
    } else if (what < 95) {
        change_user(m, pick(m, NAMES));
    } else if (what < 99) {
        uint64_t *keys = &m->leases[1 + pick(m, LEASES - 1)];

        *keys &= splitmix_next(&m->seed);
        *keys |= UINT64_C(1) << pick(m, UNIVERSE);
    } else {
        restart(m);
    }
}

/* ---- requests ---- */

/* ret_end NULL: a single key. An empty range needs the rights on its start. */
static void make_range(
    struct model *m, unsigned rights, struct bytes *ret_key, struct bytes *ret_end)
{
    unsigned key = pick(m, NAMED),
             end = ret_end == NULL || pick(m, 3) == 0 ? NO_END : pick(m, NAMED);

    *ret_key = m->keys[key];
    if (ret_end != NULL) {
        *ret_end = end_of(m, end);
    }
    add_keys(&m->needed, rights, m->sets[key][end] | m->sets[key][NO_END]);
}

static struct txn_request *make_txn(struct model *m, int depth);

static struct txn_op *make_ops(struct model *m, size_t n, int depth)
{
    static const int kinds[] = {OP_RANGE, OP_PUT, OP_DELETE, OP_TXN};
    struct txn_op *ops = arena_calloc(&m->arena, n + 1, sizeof(*ops));

    for (struct txn_op *op = ops; op < ops + n; op++) {
        bool prev_kv = pick(m, 3) == 0;
        unsigned rights = AUTH_WRITE | (prev_kv ? AUTH_READ : 0);

        op->kind = (typeof(op->kind))kinds[pick(m, depth < DEPTH_MAX ? 4 : 3)];
        if (op->kind == OP_RANGE) {
            make_range(m, AUTH_READ, &op->range.key, &op->range.range_end);
        } else if (op->kind == OP_PUT) {
            op->put = (struct put_request){.prev_kv = prev_kv, .lease = pick(m, LEASES)};
            make_range(m, rights, &op->put.key, NULL);
            add_keys(&m->needed, AUTH_WRITE, m->leases[op->put.lease]);
        } else if (op->kind == OP_DELETE) {
            op->del.prev_kv = prev_kv;
            make_range(m, rights, &op->del.key, &op->del.range_end);
        } else {
            op->txn = make_txn(m, depth + 1);
        }
    }
    return ops;
}

static struct txn_request *make_txn(struct model *m, int depth)
{
    struct txn_request *t = arena_calloc(&m->arena, 1, sizeof(*t));
    struct compare *compares = arena_calloc(&m->arena, 2, sizeof(*compares));

    t->compares = compares;
    t->n_compares = pick(m, 3);
    for (size_t i = 0; i < t->n_compares; i++) {
        make_range(m, AUTH_READ, &compares[i].key, &compares[i].range_end);
    }
    t->n_success = pick(m, 3);
    t->success = make_ops(m, t->n_success, depth);
    t->n_failure = pick(m, 3);
    t->failure = make_ops(m, t->n_failure, depth);
    return t;
}

static struct bytes lease_key_from(void *data, int64_t lease, struct bytes from)
{
    const struct model *m = data;
    struct bytes first = {0};

    for (size_t i = 0; i < UNIVERSE; i++) {
        if ((m->leases[lease] >> i & 1) != 0 && bytes_cmp(m->keys[i], from) >= 0 &&
            (first.len == 0 || bytes_cmp(m->keys[i], first) < 0)) {
            first = m->keys[i];
        }
    }
    return first;
}

static int check_request(struct model *m, const char *user)
{
    const struct auth_keyspace keyspace = {.data = m, .lease_key_from = lease_key_from};
    const struct txn_op *op;

    m->needed = (struct key_sets){0};
    if (pick(m, 10) == 0) {
        unsigned lease = pick(m, LEASES), right = pick(m, 2) == 0 ? AUTH_READ : AUTH_WRITE;

        add_keys(&m->needed, right, m->leases[lease]);
        return check_lease(m->auth, user, right, lease, &keyspace);
    }
    op = make_ops(m, 1, 0);
    switch (op->kind) {
    case OP_RANGE:
        return check_keys(m->auth, user, AUTH_READ, op->range.key, op->range.range_end);
    default:
        return check_op(m->auth, user, *op, &keyspace);
    }
}

static bool model_allows(const struct model *m, unsigned user)
{
    struct key_sets missing = m->needed;

    for (size_t role = 0; role < NAMES; role++) {
        if (m->holds[user][role]) {
            missing.read &= ~m->allowed[role].read;
            missing.write &= ~m->allowed[role].write;
        }
    }
    return m->holds[user][ROOT] || (missing.read | missing.write) == 0;
}

TEST(auth_model, random_requests_are_allowed_as_the_model_says)
{
    struct model m = {.seed = 7, .auth = auth_new(), .has_role[ROOT] = true};
    unsigned allowed = 0, changes = 0;

    make_universe(&m);
    assert_int_equal(auth_user_add(m.auth, "root", ""), 0);
    assert_int_equal(auth_user_grant(m.auth, "root", "root"), 0);
    assert_int_equal(auth_enable(m.auth), 0);
    for (size_t i = 0; i < OPERATIONS; i++) {
        unsigned user = pick(&m, NAMES);
        int err;

        if (pick(&m, 8) == 0) {
            change(&m);
            changes++;
        }
        m.arena = (struct arena){.limit = 1 << 20};
        err = check_request(&m, users[user]);
        assert_int_equal(err, model_allows(&m, user) ? 0 : DECREE_EPERMISSION_DENIED);
        allowed += err == 0;
        arena_deinit(&m.arena);
    }
    print_message("%d requests, %u allowed, %u changes\n", OPERATIONS, allowed, changes);
    assert_in_range(allowed, OPERATIONS / 4, OPERATIONS / 4 * 3);
    auth_free(m.auth);
}

TEST_MAIN(UNIT(auth_model, random_requests_are_allowed_as_the_model_says))
