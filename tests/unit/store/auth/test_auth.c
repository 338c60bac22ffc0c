#include "unit.h"

#include <stdio.h>
#include <string.h>

#include "auth_whole.h"
#include "plan_keys.h"

#define KEY(s) BYTES_LITERAL(s)
static const struct bytes no_end = {NULL, 0};

/* A user `u` with the role `r`, and root; authentication is on. */
static struct auth *make_auth(void)
{
    struct auth *a = auth_new();

    assert_int_equal(auth_user_add(a, "root", "x"), 0);
    assert_int_equal(auth_user_grant(a, "root", "root"), 0);
    assert_int_equal(auth_user_add(a, "u", "x"), 0);
    assert_int_equal(auth_role_add(a, "r"), 0);
    assert_int_equal(auth_user_grant(a, "u", "r"), 0);
    assert_int_equal(auth_enable(a), 0);
    return a;
}

static int grant(
    struct auth *a, const char *role, unsigned rights, struct bytes key, struct bytes end)
{
    return auth_role_grant(
        a, role, &(struct auth_permission){.rights = rights, .key = key, .range_end = end});
}

TEST(auth, everything_is_allowed_until_it_is_enabled)
{
    struct auth *a = auth_new();

    assert_int_equal(auth_revision(a), 1);
    assert_int_equal(check_keys(a, "", AUTH_WRITE, KEY("k"), no_end), 0);
    assert_int_equal(auth_enable(a), DECREE_EROOT_USER_MISSING);
    assert_int_equal(auth_user_add(a, "root", "x"), 0);
    assert_int_equal(auth_enable(a), DECREE_EROOT_ROLE_MISSING);
    assert_int_equal(auth_user_grant(a, "root", "root"), 0);
    assert_int_equal(auth_enable(a), 0);
    assert_int_equal(check_keys(a, "", AUTH_READ, KEY("k"), no_end), DECREE_EPERMISSION_DENIED);
    assert_int_equal(check_keys(a, "root", AUTH_READ, KEY("k"), KEY("\0")), 0);
    auth_free(a);
}

TEST(auth, root_cannot_be_lost_while_it_is_enabled)
{
    struct auth *a = make_auth();

    assert_int_equal(auth_user_delete(a, "root"), DECREE_EINVALID_AUTH_MANAGEMENT);
    assert_int_equal(auth_user_revoke(a, "root", "root"), DECREE_EINVALID_AUTH_MANAGEMENT);
    assert_int_equal(auth_role_delete(a, "root"), DECREE_EINVALID_AUTH_MANAGEMENT);
    assert_int_equal(auth_disable(a), 0);
    assert_int_equal(auth_user_delete(a, "root"), 0);
    auth_free(a);
}

TEST(auth, changes_return_the_errors_of_etcd)
{
    struct auth *a = make_auth();

    assert_int_equal(auth_user_add(a, "", "x"), DECREE_EUSER_EMPTY);
    assert_int_equal(auth_user_add(a, "u", "x"), DECREE_EUSER_EXISTS);
    assert_int_equal(auth_user_delete(a, "none"), DECREE_EUSER_NOT_FOUND);
    assert_int_equal(auth_user_set_hash(a, "none", "x"), DECREE_EUSER_NOT_FOUND);
    assert_int_equal(auth_user_grant(a, "u", "none"), DECREE_EROLE_NOT_FOUND);
    assert_int_equal(auth_user_revoke(a, "u", "none"), DECREE_EROLE_NOT_GRANTED);
    assert_int_equal(auth_role_add(a, ""), DECREE_EROLE_EMPTY);
    assert_int_equal(auth_role_add(a, "r"), DECREE_EROLE_EXISTS);
    assert_int_equal(auth_role_delete(a, "none"), DECREE_EROLE_NOT_FOUND);
    assert_int_equal(grant(a, "r", 0, KEY("k"), no_end), DECREE_EPERMISSION_NOT_GIVEN);
    assert_int_equal(grant(a, "none", AUTH_READ, KEY("k"), no_end), DECREE_EROLE_NOT_FOUND);
    assert_int_equal(grant(a, "r", AUTH_READ, KEY("b"), KEY("a")), DECREE_EINVALID_AUTH_MANAGEMENT);
    assert_int_equal(grant(a, "r", AUTH_READ, KEY(""), no_end), DECREE_EINVALID_AUTH_MANAGEMENT);
    assert_int_equal(auth_role_revoke(a, "r", KEY("k"), no_end), DECREE_EPERMISSION_NOT_GRANTED);
    auth_free(a);
}

TEST(auth, downgrade_of_a_permission_takes_effect)
{
    struct auth *a = make_auth();
    uint64_t revision = auth_revision(a);

    assert_int_equal(grant(a, "r", AUTH_READ | AUTH_WRITE, KEY("a"), KEY("c")), 0);
    assert_int_equal(grant(a, "r", AUTH_READ, KEY("a"), KEY("b")), 0);
    assert_int_equal(check_keys(a, "u", AUTH_WRITE, KEY("b"), no_end), 0);
    assert_int_equal(grant(a, "r", AUTH_READ, KEY("a"), KEY("c")), 0);
    assert_int_equal(check_keys(a, "u", AUTH_WRITE, KEY("b"), no_end), DECREE_EPERMISSION_DENIED);
    assert_int_equal(auth_revision(a), revision + 3);
    auth_free(a);
}

TEST(auth, deleted_role_allows_nothing)
{
    struct auth *a = make_auth();

    assert_int_equal(grant(a, "r", AUTH_READ, KEY("a"), no_end), 0);
    assert_int_equal(auth_role_delete(a, "r"), 0);
    assert_int_equal(auth_role_add(a, "r"), 0);
    assert_int_equal(check_keys(a, "u", AUTH_READ, KEY("a"), no_end), DECREE_EPERMISSION_DENIED);
    assert_int_equal(auth_find_user(a, "u")->n_roles, 0);
    auth_free(a);
}

/* The keys of lease 1, ascending. */
struct leased {
    const struct bytes *keys;
    size_t n, lookups;
};

static struct bytes lease_key_from(void *data, int64_t lease, struct bytes from)
{
    struct leased *l = data;

    l->lookups++;
    for (size_t i = 0; lease == 1 && i < l->n; i++) {
        if (bytes_cmp(l->keys[i], from) >= 0) {
            return l->keys[i];
        }
    }
    return no_end;
}

static const struct bytes with_secret[] = {
    {(const uint8_t *)"a", 1}, {(const uint8_t *)"secret", 6}};
static const struct auth_keyspace keyspace = {
    .data = &(struct leased){.keys = with_secret, .n = 2}, .lease_key_from = lease_key_from};

TEST(auth, lease_with_a_foreign_key_is_out_of_reach)
{
    struct auth *a = make_auth();
    struct put_request put = {.key = KEY("a"), .value = KEY("v"), .lease = 1};

    assert_int_equal(grant(a, "r", AUTH_READ | AUTH_WRITE, KEY("a"), no_end), 0);
    assert_int_equal(check_op(a, "u", (struct txn_op){OP_PUT, .put = put}, &keyspace),
        DECREE_EPERMISSION_DENIED);
    assert_int_equal(check_lease(a, "u", AUTH_WRITE, 1, &keyspace), DECREE_EPERMISSION_DENIED);
    assert_int_equal(check_lease(a, "u", AUTH_READ, 1, &keyspace), DECREE_EPERMISSION_DENIED);
    put.lease = 2;
    assert_int_equal(check_op(a, "u", (struct txn_op){OP_PUT, .put = put}, &keyspace), 0);
    assert_int_equal(check_lease(a, "root", AUTH_WRITE, 1, &keyspace), 0);
    auth_free(a);
}

/* The user may read and write `a`, write `w`, and nothing else. */
TEST(auth, each_part_of_a_txn_is_checked)
{
    struct auth *a = make_auth();
    struct compare own = {.key = KEY("a")}, foreign = {.key = KEY("b")};
    struct txn_op ops[] = {
        {.kind = OP_RANGE, .range = {.key = KEY("a"), .range_end = KEY("c")}},
        {.kind = OP_PUT, .put = {.key = KEY("b")}},
        {.kind = OP_PUT, .put = {.key = KEY("w"), .prev_kv = true}},
        {.kind = OP_PUT, .put = {.key = KEY("a"), .lease = 1}},
        {.kind = OP_DELETE, .del = {.key = KEY("a"), .range_end = KEY("\0")}},
        {.kind = OP_DELETE, .del = {.key = KEY("w"), .prev_kv = true}},
    };
    struct txn_op allowed[] = {{.kind = OP_RANGE, .range = {.key = KEY("a")}},
        {.kind = OP_PUT, .put = {.key = KEY("w")}}, {.kind = OP_DELETE, .del = {.key = KEY("w")}}};
    struct txn_request t = {.compares = &own, .n_compares = 1, .success = allowed, .n_success = 3};
    struct txn_op nested = {.kind = OP_TXN};
    struct txn_request outer = {.failure = &nested, .n_failure = 1};

    assert_int_equal(grant(a, "r", AUTH_READ | AUTH_WRITE, KEY("a"), no_end), 0);
    assert_int_equal(grant(a, "r", AUTH_WRITE, KEY("w"), no_end), 0);
    assert_int_equal(check_op(a, "u", (struct txn_op){OP_TXN, .txn = &t}, &keyspace), 0);
    t.compares = &foreign;
    assert_int_equal(
        check_op(a, "u", (struct txn_op){OP_TXN, .txn = &t}, &keyspace), DECREE_EPERMISSION_DENIED);
    for (size_t i = 0; i < ARRAY_SIZE(ops); i++) {
        struct txn_request bad = {.failure = &ops[i], .n_failure = 1};

        assert_int_equal(check_op(a, "u", (struct txn_op){OP_TXN, .txn = &bad}, &keyspace),
            DECREE_EPERMISSION_DENIED);
        nested.txn = &bad;
        assert_int_equal(check_op(a, "u", (struct txn_op){OP_TXN, .txn = &outer}, &keyspace),
            DECREE_EPERMISSION_DENIED);
    }
    auth_free(a);
}

TEST(auth, saved_state_is_complete_and_corrupt_bytes_are_refused)
{
    struct auth *a = make_auth(), *b;
    _cleanup_strbuf_ struct strbuf saved = {0}, again = {0};

    assert_int_equal(grant(a, "r", AUTH_READ, KEY("a"), KEY("\0")), 0);
    assert_int_equal(grant(a, "r", AUTH_WRITE, KEY("a"), no_end), 0);
    auth_save(a, &saved);
    b = auth_load(strbuf_bytes(&saved));
    assert_non_null(b);
    auth_save(b, &again);
    assert_true(bytes_eq(strbuf_bytes(&saved), strbuf_bytes(&again)));
    assert_int_equal(check_keys(b, "u", AUTH_READ, KEY("zz"), no_end), 0);
    auth_free(b);
    for (size_t len = 1; len < saved.len; len++) { /* no bytes: the state of auth_new */
        assert_null(auth_load(bytes_make(saved.data, len)));
    }
    auth_free(a);
}

TEST(auth, a_saved_state_that_is_on_without_root_is_refused)
{
    struct auth *a = auth_new();
    _cleanup_strbuf_ struct strbuf saved = {0};

    assert_int_equal(auth_user_add(a, "u", "x"), 0);
    auth_save(a, &saved);
    saved.data[1] = 1; /* enabled */
    assert_null(auth_load(strbuf_bytes(&saved)));
    auth_free(a);
}

/* Else the state would not fit into a snapshot's header. */
TEST(auth, users_and_roles_together_have_a_limit)
{
    static char hash[60000];
    struct auth *a = auth_new();
    _cleanup_strbuf_ struct strbuf saved = {0};
    int err = 0;

    memset(hash, 'h', sizeof(hash) - 1);
    for (char name[] = "a"; err == 0; name[0]++) {
        err = auth_apply(
            a, &(struct auth_change){.action = AUTH_USER_ADD, .name = name, .hash = hash});
    }
    assert_int_equal(err, DECREE_ENO_SPACE);
    auth_save(a, &saved);
    assert_in_range(saved.len, AUTH_BYTES_MAX - sizeof(hash), AUTH_BYTES_MAX);
    assert_int_equal(
        auth_apply(a, &(struct auth_change){.action = AUTH_USER_DELETE, .name = "a"}), 0);
    auth_free(a);
}

static int admit_and_apply(struct auth *a, const struct auth_change *c)
{
    int err = auth_admit(a, c);

    return err < 0 ? err : auth_apply(a, c);
}

TEST(auth, the_number_of_users_roles_and_permissions_has_a_limit)
{
    static const enum auth_action actions[] = {AUTH_USER_ADD, AUTH_ROLE_ADD, AUTH_ROLE_GRANT};
    static char long_name[AUTH_NAME_BYTES_MAX + 2];
    struct auth *a = auth_new();

    memset(long_name, 'n', sizeof(long_name) - 1);
    for (size_t k = 0; k < ARRAY_SIZE(actions); k++) {
        bool is_grant = actions[k] == AUTH_ROLE_GRANT;
        int most = is_grant ? AUTH_PERMISSIONS_MAX : AUTH_NAMES_MAX;
        char name[8] = "";
        struct auth_change c = {.action = actions[k],
            .name = name,
            .role = is_grant ? "00000" : name,
            .key = bytes_make(name, 5),
            .rights = AUTH_READ};

        assert_int_equal(
            auth_admit(a,
                &(struct auth_change){.action = actions[k], .name = long_name, .role = long_name}),
            is_grant ? 0 : DECREE_EAUTH_NAME_TOO_LONG);
        for (int i = 0; i <= most; i++) {
            (void)snprintf(name, sizeof(name), "%05d", i);
            assert_int_equal(admit_and_apply(a, &c), i < most ? 0 : DECREE_ETOO_MANY_AUTH_ITEMS);
        }
        name[0] = name[1] = '0'; /* what exists gets the answer of etcd */
        assert_int_equal(auth_admit(a, &c), 0);
    }
    auth_free(a);
}

TEST(auth, secrets_of_a_plan_have_the_rights_of_their_keys)
{
    const struct {
        bool is_readable;
        struct bytes key, end;
    } rows[] = {
        {true, KEY(PLAN_VALUES "/web/a"), no_end},
        {true, KEY(PLAN_VALUES "/web/"), KEY(PLAN_VALUES "/web0")},
        {false, KEY(PLAN_VALUES "/db/a"), no_end},
        {false, KEY(PLAN_VALUES "/web/"), KEY(PLAN_VALUES "0")},
        {false, KEY(PLAN_VALUES "/web/"), KEY("_decree0")},
        {false, KEY(PLAN_VALUES "/web/"), KEY("\0")},
        {false, KEY("_"), KEY("\0")},
        {true, KEY("_"), KEY(PLAN_SECRETS)},
        {true, KEY(PLAN_DIFFS "h/s\0/web/"), no_end},
        {false, KEY(PLAN_DIFFS "h/s\0/web/"), KEY(PLAN_DIFFS "i")},
        {false, KEY(PLAN_DIFFS "h/s\0/web/\0/web"), no_end},
        {false, KEY(PLAN_DIFFS "h/s\0/db/\0/web/"), no_end},
        {false, KEY(PLAN_DIFFS "h/s\0"), no_end},
    };
    struct auth *a = make_auth();

    assert_int_equal(grant(a, "r", AUTH_READ, KEY("/web/"), KEY("/web0")), 0);
    assert_int_equal(grant(a, "r", AUTH_READ | AUTH_WRITE, KEY("_"), KEY("\0")), 0);
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        assert_int_equal(
            check_keys(a, "u", AUTH_READ, rows[i].key, rows[i].end) == 0, rows[i].is_readable);
    }
    assert_int_equal(
        check_keys(a, "u", AUTH_WRITE, rows[0].key, no_end), DECREE_EPERMISSION_DENIED);
    auth_free(a);
}

TEST(auth, a_write_that_overlaps_the_markers_needs_all_v2_keys)
{
    const struct {
        bool overlaps;
        struct bytes key, end;
    } rows[] = {
        {true, KEY(V2_MARKERS), no_end},
        {true, KEY(V2_MARKERS), KEY(V2_MARKERS_END)},
        {true, KEY("_decree/v2"), KEY(V2_MARKERS_END)},
        {true, KEY("_"), KEY(V2_MARKERS "\0")},
        {true, KEY("_"), KEY("\0")},
        {false, KEY("_decree/v2"), no_end},
        {false, KEY("_"), KEY(V2_MARKERS)},
        {false, KEY(V2_MARKERS_END), KEY("\0")},
    };
    struct auth *a = make_auth();

    assert_int_equal(grant(a, "r", AUTH_WRITE, KEY("_"), KEY("\0")), 0);
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        assert_int_equal(
            check_keys(a, "u", AUTH_WRITE, rows[i].key, rows[i].end) != 0, rows[i].overlaps);
    }
    assert_int_equal(grant(a, "r", AUTH_WRITE, KEY("/"), KEY("0")), 0);
    assert_int_equal(check_keys(a, "u", AUTH_WRITE, KEY("_"), KEY("\0")), 0);
    auth_free(a);
}

TEST(auth, a_request_looks_at_one_key_of_a_lease_in_each_span_of_rights)
{
    enum { KEYS = 200 };
    uint8_t text[KEYS][2];
    struct bytes keys[KEYS];
    struct leased l = {.keys = keys, .n = KEYS};
    const struct auth_keyspace space = {.data = &l, .lease_key_from = lease_key_from};
    struct txn_op puts[TXN_OPS_MAX];
    struct txn_request t = {.failure = puts, .n_failure = ARRAY_SIZE(puts)};
    struct auth *a = make_auth();

    for (size_t i = 0; i < KEYS; i++) {
        text[i][0] = i < KEYS / 2 ? 'a' : 'x';
        text[i][1] = (uint8_t)i;
        keys[i] = bytes_make(text[i], 2);
    }
    for (size_t i = 0; i < ARRAY_SIZE(puts); i++) {
        puts[i] = (struct txn_op){OP_PUT, .put = {.key = keys[i], .lease = 1 + (int64_t)i % 2}};
    }
    assert_int_equal(grant(a, "r", AUTH_WRITE, KEY("a"), KEY("b")), 0);
    assert_int_equal(grant(a, "r", AUTH_WRITE, KEY("x"), KEY("y")), 0);
    assert_int_equal(check_op(a, "u", (struct txn_op){OP_TXN, .txn = &t}, &space), 0);
    assert_int_equal(l.lookups, 2 + 1 + 1); /* two spans, and the end of each lease */
    auth_free(a);
}

/* Each subset of the keys as a lease, under each subset of the permissions. */
TEST(auth, a_lease_needs_the_rights_of_its_keys_also_among_secrets_and_markers)
{
    const struct bytes keys[] = {KEY("/db"), KEY("_a"), KEY(PLAN_DIFFS "h\0/db"),
        KEY(PLAN_DIFFS "h\0/web"), KEY(PLAN_VALUES "/db"), KEY(PLAN_VALUES "/web"),
        KEY(PLAN_VALUES "0"), KEY(V2_MARKERS "file/db"), KEY("z")};
    const struct bytes ranges[][2] = {{KEY("/db"), no_end}, {KEY("/w"), KEY("_")},
        {KEY("/"), KEY("/e")}, {KEY("/"), KEY("\0")}, {KEY("_"), KEY(PLAN_VALUES)},
        {KEY("_"), KEY("\0")}};

    for (unsigned granted = 0; granted < 2u << ARRAY_SIZE(ranges); granted++) {
        unsigned right = granted >> ARRAY_SIZE(ranges) != 0 ? AUTH_READ : AUTH_WRITE;
        struct auth *a = make_auth();

        for (size_t i = 0; i < ARRAY_SIZE(ranges); i++) {
            assert_true(
                (granted >> i & 1) == 0 || grant(a, "r", right, ranges[i][0], ranges[i][1]) == 0);
        }
        for (unsigned subset = 0; subset < 1u << ARRAY_SIZE(keys); subset++) {
            struct bytes attached[ARRAY_SIZE(keys)];
            struct leased l = {.keys = attached};
            const struct auth_keyspace space = {.data = &l, .lease_key_from = lease_key_from};
            bool passes = true;

            for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
                bool is_free = right == AUTH_WRITE && bytes_starts_with(keys[i], KEY(V2_MARKERS));

                if ((subset >> i & 1) != 0) {
                    attached[l.n++] = keys[i];
                    passes &= is_free || check_keys(a, "u", right, keys[i], no_end) == 0;
                }
            }
            assert_int_equal(check_lease(a, "u", right, 1, &space) == 0, passes);
        }
        auth_free(a);
    }
}

/* Gives `u` the keys 0000 to n - 1, in turns through the roles `r` and `s`. */
static void grant_many(struct auth *a, int n)
{
    assert_int_equal(auth_role_add(a, "s"), 0);
    assert_int_equal(auth_user_grant(a, "u", "s"), 0);
    for (int i = 0; i < n; i++) {
        _cleanup_free_ char *key = xasprintf("%04d", i);

        assert_int_equal(grant(a, i % 2 != 0 ? "r" : "s", AUTH_READ, bytes_str(key), no_end), 0);
    }
}

TEST(auth, a_merge_goes_in_slices_and_begins_again_after_a_change)
{
    struct auth *a = make_auth();
    int slices = 0;

    grant_many(a, 5000);
    assert_int_equal(auth_check_keys(a, "u", AUTH_READ, KEY("0001"), no_end), AUTH_LATER);
    assert_false(auth_prepare(a, "u"));
    assert_false(auth_prepare_role(a, "r"));
    assert_int_equal(auth_check_role(a, "r", AUTH_READ, KEY("0001"), no_end), AUTH_LATER);
    assert_int_equal(auth_role_revoke(a, "r", KEY("0001"), no_end), 0);
    while (!auth_prepare(a, "u")) {
        slices++;
    }
    assert_in_range(slices, 15, 25);
    assert_int_equal(check_keys(a, "u", AUTH_READ, KEY("0001"), no_end), DECREE_EPERMISSION_DENIED);
    assert_int_equal(check_keys(a, "u", AUTH_READ, KEY("4998"), no_end), 0);
    while (!auth_prepare_role(a, "r")) {
        slices--;
    }
    assert_in_range(slices, 7, 13);
    assert_int_equal(auth_check_role(a, "r", AUTH_READ, KEY("4999"), no_end), 0);
    assert_int_equal(
        auth_check_role(a, "r", AUTH_READ, KEY("0001"), no_end), DECREE_EPERMISSION_DENIED);
    assert_int_equal(
        auth_check_role(a, "r", AUTH_READ, KEY("4998"), no_end), DECREE_EPERMISSION_DENIED);
    assert_int_equal(
        auth_check_role(a, "nobody", AUTH_READ, KEY("4998"), no_end), DECREE_EPERMISSION_DENIED);
    auth_free(a);
}

TEST(auth, a_slice_looks_at_few_keys_of_a_lease)
{
    enum { KEYS = 1000 };
    char text[KEYS + 1][8];
    struct bytes keys[KEYS + 1];
    struct leased l = {.keys = keys, .n = KEYS + 1};
    const struct auth_keyspace space = {.data = &l, .lease_key_from = lease_key_from};
    _cleanup_(auth_progress_deinit) struct auth_progress p = {0};
    struct auth *a = make_auth();
    int err;

    grant_many(a, KEYS);
    for (int i = 0; i <= KEYS; i++) { /* the last key is foreign */
        (void)snprintf(text[i], sizeof(text[i]), "%04d", i);
        keys[i] = bytes_str(text[i]);
    }
    do {
        size_t before = l.lookups;

        p.steps = 100;
        err = auth_check_lease(a, "u", AUTH_READ, 1, &space, &p);
        assert_in_range(l.lookups - before, 0, 25);
    } while (err == AUTH_LATER);
    assert_int_equal(err, DECREE_EPERMISSION_DENIED);
    assert_int_equal(l.lookups, KEYS + 1);
    auth_free(a);
}

TEST(auth, a_diff_with_very_many_sources_needs_the_right_for_all_keys)
{
    _cleanup_strbuf_ struct strbuf key = {0};
    struct auth *a = make_auth();

    assert_int_equal(grant(a, "r", AUTH_READ, KEY("/web/"), KEY("/web0")), 0);
    assert_int_equal(grant(a, "r", AUTH_READ, KEY("_"), KEY("\0")), 0);
    strbuf_append_str(&key, PLAN_DIFFS "h/s");
    for (int i = 1; i <= 129; i++) {
        strbuf_append_bytes(&key, KEY("\0/web/"));
        assert_int_equal(check_keys(a, "u", AUTH_READ, strbuf_bytes(&key), no_end) == 0, i <= 128);
    }
    assert_int_equal(grant(a, "r", AUTH_READ, KEY("/"), KEY("0")), 0);
    assert_int_equal(check_keys(a, "u", AUTH_READ, strbuf_bytes(&key), no_end), 0);
    auth_free(a);
}

TEST_MAIN(UNIT(auth, the_number_of_users_roles_and_permissions_has_a_limit),
    UNIT(auth, a_merge_goes_in_slices_and_begins_again_after_a_change),
    UNIT(auth, a_slice_looks_at_few_keys_of_a_lease),
    UNIT(auth, a_diff_with_very_many_sources_needs_the_right_for_all_keys),
    UNIT(auth, a_request_looks_at_one_key_of_a_lease_in_each_span_of_rights),
    UNIT(auth, a_lease_needs_the_rights_of_its_keys_also_among_secrets_and_markers),
    UNIT(auth, a_write_that_overlaps_the_markers_needs_all_v2_keys),
    UNIT(auth, secrets_of_a_plan_have_the_rights_of_their_keys),
    UNIT(auth, users_and_roles_together_have_a_limit),
    UNIT(auth, everything_is_allowed_until_it_is_enabled),
    UNIT(auth, root_cannot_be_lost_while_it_is_enabled),
    UNIT(auth, changes_return_the_errors_of_etcd),
    UNIT(auth, downgrade_of_a_permission_takes_effect), UNIT(auth, deleted_role_allows_nothing),
    UNIT(auth, lease_with_a_foreign_key_is_out_of_reach), UNIT(auth, each_part_of_a_txn_is_checked),
    UNIT(auth, saved_state_is_complete_and_corrupt_bytes_are_refused),
    UNIT(auth, a_saved_state_that_is_on_without_root_is_refused))
