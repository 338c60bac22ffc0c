/* Leases. The test is the clock: times are any milliseconds. */
#include "unit.h"

#include <stdio.h>

#include "err.h"
#include "mvcc.h"
#include "mvcc_whole.h"
#include "splitmix.h"

#define B(s) BYTES_LITERAL(s)

struct fixture {
    struct mvcc *m;
    struct arena arena;
};

/* A member that leads since time 0. */
static struct fixture setup(void)
{
    struct fixture f = {.m = mvcc_new()};

    whole_promote(f.m, 0, 0);
    return f;
}

static void teardown(struct fixture *f)
{
    mvcc_free(f->m);
    arena_deinit(&f->arena);
}
#define _fixture_ _cleanup_(teardown) struct fixture

static void put(struct fixture *f, const char *key, int64_t lease)
{
    struct put_request r = {.key = bytes_str(key), .value = B("v"), .lease = lease};
    struct put_reply reply;

    assert_int_equal(mvcc_put(f->m, &r, &reply), 0);
}

/* The keys of a lease, separated by blanks. */
static const char *keys(struct fixture *f, int64_t id)
{
    _cleanup_strbuf_ struct strbuf s = {0};
    struct lease_reply r;

    assert_int_equal(mvcc_lease_info(f->m, id, 0, true, &f->arena, &r), 0);
    for (size_t i = 0; i < r.n_keys; i++) {
        strbuf_append_str(&s, i > 0 ? " " : "");
        strbuf_append_bytes(&s, r.keys[i]);
    }
    return (const char *)arena_copy(&f->arena, strbuf_bytes(&s)).data;
}

static int64_t left(struct fixture *f, int64_t id, uint64_t now_ms)
{
    struct lease_reply r;
    int err = mvcc_lease_info(f->m, id, now_ms, false, &f->arena, &r);

    return err < 0 ? err : r.ttl;
}

static size_t expired(struct fixture *f, uint64_t now_ms, int64_t *ids, size_t max)
{
    return mvcc_lease_expired(f->m, now_ms, 1000, ids, max);
}

TEST(lease, grant_refuses_a_known_id_and_a_ttl_that_is_too_large)
{
    _fixture_ f = setup();

    assert_int_equal(mvcc_lease_grant(f.m, 1, 10, 0), 0);
    assert_int_equal(mvcc_lease_grant(f.m, 1, 10, 0), DECREE_ELEASE_EXISTS);
    assert_int_equal(mvcc_lease_grant(f.m, 2, 9000000000, 0), 0);
    assert_int_equal(mvcc_lease_grant(f.m, 3, 9000000001, 0), DECREE_ELEASE_TTL_TOO_LARGE);
    assert_int_equal(mvcc_lease_grant(f.m, -4, 10, 0), 0);
    assert_int_equal(mvcc_lease_count(f.m), 3);
    assert_int_equal(mvcc_revision(f.m), 1);
}

TEST(lease, the_search_for_expired_leases_pauses_among_renewed_leases)
{
    _fixture_ f = setup();
    int64_t ids[2], ttl;
    int calls = 1;

    for (int64_t id = 1; id <= 3000; id++) {
        assert_int_equal(mvcc_lease_grant(f.m, id, 10, 0), 0);
        assert_int_equal(mvcc_lease_renew(f.m, id, 5000, &ttl), 0);
    }
    assert_int_equal(mvcc_lease_grant(f.m, -1, 11, 0), 0);
    for (; expired(&f, 12000, ids, ARRAY_SIZE(ids)) == 0; calls++) {
        assert_true(mvcc_lease_next_ms(f.m) <= 12000);
    }
    assert_int_equal(ids[0], -1);
    assert_in_range(calls, 5, 20);
}

TEST(lease, list_begins_with_the_lease_that_ends_first)
{
    _fixture_ f = setup();
    struct lease_list_reply r;

    whole_lease_list(f.m, &f.arena, &r);
    assert_int_equal(r.n, 0);
    for (int64_t id = 5; id >= -5; id -= 2) {
        assert_int_equal(mvcc_lease_grant(f.m, id, 10, 0), 0);
    }
    whole_lease_list(f.m, &f.arena, &r);
    assert_int_equal(r.n, 6);
    for (int64_t i = 0; i < 6; i++) {
        assert_int_equal(r.ids[i], -5 + 2 * i);
    }
    assert_int_equal(mvcc_lease_grant(f.m, 7, 5, 2000), 0); /* ends at 7 s */
    assert_int_equal(mvcc_lease_grant(f.m, 6, 6, 0), 0);    /* ends at 6 s */
    whole_lease_list(f.m, &f.arena, &r);
    assert_true(r.n == 8 && r.ids[0] == 6 && r.ids[1] == 7 && r.ids[7] == 5);
    mvcc_lease_demote(f.m); /* knows only the TTLs */
    whole_lease_list(f.m, &f.arena, &r);
    assert_true(r.n == 8 && r.ids[0] == 7 && r.ids[1] == 6 && r.ids[7] == 5);
}

TEST(lease, a_long_list_is_ordered_by_end_and_then_by_id)
{
    _fixture_ f = setup();
    struct lease_list_reply r;
    uint64_t seed = 1;

    for (int i = 0; i < 2000; i++) {
        int64_t id = (int64_t)splitmix_next(&seed) / (INT64_C(1) << i % 40);

        assert_int_equal(mvcc_lease_grant(f.m, id, INT64_C(1) << i % 33, 0), 0);
    }
    whole_lease_list(f.m, &f.arena, &r);
    assert_int_equal(r.n, 2000);
    for (size_t i = 1; i < r.n; i++) {
        int64_t before = left(&f, r.ids[i - 1], 0), after = left(&f, r.ids[i], 0);

        assert_true(before < after || (before == after && r.ids[i - 1] < r.ids[i]));
    }
}

TEST(lease, listers_show_the_leases_at_their_opening_while_leases_come_and_go)
{
    enum { IDS = 40, LISTERS = 3 };
    _fixture_ f = setup();
    struct mvcc_lister *x[LISTERS] = {0};
    uint64_t seed = 1, live = 0, expected[LISTERS] = {0}; /* a bit for each id */

    for (int i = 0; i < 50000; i++) {
        int64_t id = 1 + (int64_t)(splitmix_next(&seed) % IDS);
        size_t k = splitmix_next(&seed) % LISTERS, steps = 1 + splitmix_next(&seed) % 4;
        struct lease_item l;

        assert_int_equal(
            live >> id & 1 ? whole_revoke(f.m, id, false) : mvcc_lease_grant(f.m, id, id + 1, 0),
            0);
        live ^= UINT64_C(1) << id;
        if (x[k] == NULL) {
            x[k] = mvcc_lister_open(f.m, MVCC_LEASES_BY_ID);
            expected[k] = live;
        } else if (mvcc_lister_next(x[k], &steps, &l)) {
            assert_int_equal(l.id, __builtin_ctzll(expected[k]));
            assert_int_equal(l.ttl_s, l.id + 1);
            expected[k] &= expected[k] - 1;
        }
        assert_int_equal(mvcc_lister_left(x[k]), __builtin_popcountll(expected[k]));
        x[k] = expected[k] == 0 ? mvcc_lister_close(x[k]) : x[k];
    }
    for (size_t k = 0; k < LISTERS; k++) {
        mvcc_lister_close(x[k]);
    }
}

TEST(lease, keys_follow_the_last_put_and_the_delete)
{
    _fixture_ f = setup();
    struct delete_request d = {.key = B("b")};
    struct delete_reply reply;

    assert_int_equal(mvcc_lease_grant(f.m, 1, 10, 0), 0);
    assert_int_equal(mvcc_lease_grant(f.m, 2, 10, 0), 0);
    put(&f, "c", 1);
    put(&f, "a", 1);
    put(&f, "b", 1);
    assert_string_equal(keys(&f, 1), "a b c");
    put(&f, "a", 2); /* another lease detaches the old one */
    assert_string_equal(keys(&f, 1), "b c");
    assert_string_equal(keys(&f, 2), "a");
    put(&f, "c", 0); /* as does none */
    assert_string_equal(keys(&f, 1), "b");
    assert_int_equal(whole_delete(f.m, &d, &f.arena, &reply), 0);
    assert_string_equal(keys(&f, 1), "");
}

TEST(lease, a_put_with_an_unknown_lease_is_refused)
{
    _fixture_ f = setup();
    struct put_request r = {.key = B("a"), .lease = 9};
    struct put_reply reply;

    assert_int_equal(mvcc_put(f.m, &r, &reply), DECREE_ELEASE_NOT_FOUND);
    assert_int_equal(mvcc_keys(f.m), 0);
}

static bool saw(struct watcher *w, struct watch_event *const *events, size_t n, int64_t revision);
static void ended(struct watcher *w, enum watch_end why)
{
    (void)w;
    fail_msg("ended: %d", (int)why);
}

/* Watches all keys and records the events. */
struct diary {
    struct watcher w;
    struct strbuf text;
};

static bool saw(struct watcher *w, struct watch_event *const *events, size_t n, int64_t revision)
{
    struct diary *d = container_of(w, struct diary, w);

    for (size_t i = 0; i < n; i++) {
        assert_int_equal(events[i]->kv.mod_revision, revision);
        strbuf_printf(&d->text, "%s%.*s", d->text.len > 0 ? " " : "", (int)events[i]->kv.key.len,
            (const char *)events[i]->kv.key.data);
    }
    return true;
}

TEST(lease, revoke_deletes_its_keys_in_order_in_one_revision)
{
    static const struct watch_ops ops = {.events = saw, .end = ended};
    _fixture_ f = setup();
    struct diary d = {.w = {.key = B("\0"), .range_end = B("\0"), .ops = &ops}};

    assert_int_equal(mvcc_lease_grant(f.m, 1, 10, 0), 0);
    put(&f, "b", 1);
    put(&f, "c", 1);
    put(&f, "a", 1);
    put(&f, "x", 0); /* revision 5 */
    mvcc_watch_add(f.m, &d.w);
    assert_int_equal(whole_revoke(f.m, 1, true), 0);
    assert_int_equal(mvcc_revision(f.m), 6);
    assert_false(mvcc_watch_deliver(f.m, 100));
    assert_string_equal(strbuf_cstr(&d.text), "a b c");
    assert_int_equal(mvcc_keys(f.m), 1);
    assert_int_equal(whole_revoke(f.m, 1, true), DECREE_ELEASE_NOT_FOUND);
    assert_int_equal(mvcc_lease_grant(f.m, 1, 10, 0), 0);
    assert_int_equal(whole_revoke(f.m, 1, false), 0);
    assert_int_equal(mvcc_revision(f.m), 6); /* no key, no revision */
    strbuf_deinit(&d.text);
}

TEST(lease, time_left_is_truncated_to_seconds)
{
    _fixture_ f = setup();

    assert_int_equal(mvcc_lease_grant(f.m, 1, 10, 1000), 0);
    assert_int_equal(left(&f, 1, 1000), 10);
    assert_int_equal(left(&f, 1, 1001), 9);
    assert_int_equal(left(&f, 1, 10999), 0);
    assert_int_equal(left(&f, 1, 99999), 0);
    assert_int_equal(left(&f, 2, 0), DECREE_ELEASE_NOT_FOUND);
    mvcc_lease_demote(f.m);
    assert_int_equal(left(&f, 1, 99999), 10);
}

TEST(lease, is_due_after_its_deadline_and_reported_until_revoked)
{
    _fixture_ f = setup();
    int64_t ids[4];

    assert_true(mvcc_lease_next_ms(f.m) == UINT64_MAX);
    assert_int_equal(mvcc_lease_grant(f.m, 7, 2, 0), 0);
    assert_int_equal(mvcc_lease_grant(f.m, 8, 5, 0), 0);
    assert_int_equal(mvcc_lease_next_ms(f.m), 2001);
    assert_int_equal(expired(&f, 2000, ids, 4), 0);
    assert_int_equal(expired(&f, 2001, ids, 4), 1);
    assert_int_equal(ids[0], 7);
    assert_int_equal(expired(&f, 2501, ids, 4), 0);
    assert_int_equal(expired(&f, 3001, ids, 4), 1);
    assert_int_equal(whole_revoke(f.m, 7, true), 0);
    assert_int_equal(expired(&f, 4501, ids, 4), 0);
    assert_int_equal(mvcc_lease_next_ms(f.m), 5001);
}

TEST(lease, at_most_max_ids_come_at_once)
{
    _fixture_ f = setup();
    int64_t ids[4];

    for (int64_t id = 1; id <= 6; id++) {
        assert_int_equal(mvcc_lease_grant(f.m, id, 1, 0), 0);
    }
    assert_int_equal(expired(&f, 1001, ids, 4), 4);
    assert_int_equal(expired(&f, 1001, ids, 4), 2);
    assert_int_equal(expired(&f, 1001, ids, 4), 0);
}

TEST(lease, renewal_gives_a_full_ttl)
{
    _fixture_ f = setup();
    int64_t ids[4], ttl = 0;

    assert_int_equal(mvcc_lease_grant(f.m, 1, 2, 0), 0);
    assert_int_equal(mvcc_lease_renew(f.m, 1, 1500, &ttl), 0);
    assert_int_equal(ttl, 2);
    assert_int_equal(expired(&f, 2001, ids, 4), 0);
    assert_int_equal(mvcc_lease_next_ms(f.m), 3501);
    assert_int_equal(expired(&f, 3500, ids, 4), 0);
    assert_int_equal(expired(&f, 3501, ids, 4), 1);
    assert_int_equal(mvcc_lease_renew(f.m, 2, 0, &ttl), DECREE_ELEASE_NOT_FOUND);
}

TEST(lease, a_due_lease_cannot_be_renewed)
{
    /* Its revoke may be under way, so a client must not rely on the renewal. */
    _fixture_ f = setup();
    int64_t ttl = 0;

    assert_int_equal(mvcc_lease_grant(f.m, 1, 2, 0), 0);
    assert_int_equal(mvcc_lease_renew(f.m, 1, 2001, &ttl), DECREE_ELEASE_NOT_FOUND);
    assert_int_equal(mvcc_lease_renew(f.m, 1, 2000, &ttl), 0);
}

TEST(lease, only_a_leader_renews_and_expires)
{
    _fixture_ f = setup();
    int64_t ids[4], ttl = 0;

    assert_int_equal(mvcc_lease_grant(f.m, 1, 2, 0), 0);
    mvcc_lease_demote(f.m);
    assert_int_equal(mvcc_lease_grant(f.m, 2, 2, 0), 0);
    assert_int_equal(mvcc_lease_renew(f.m, 1, 100, &ttl), DECREE_ENOT_LEADER);
    assert_int_equal(expired(&f, 99999, ids, 4), 0);
    assert_true(mvcc_lease_next_ms(f.m) == UINT64_MAX);
    assert_int_equal(whole_revoke(f.m, 2, true), 0);
}

TEST(lease, a_new_leader_gives_every_lease_its_ttl_and_an_extension)
{
    _fixture_ f = setup();
    int64_t ids[4], ttl = 0;

    assert_int_equal(mvcc_lease_grant(f.m, 1, 2, 0), 0);
    assert_int_equal(mvcc_lease_grant(f.m, 2, 9, 0), 0);
    mvcc_lease_demote(f.m);
    whole_promote(f.m, 50000, 1000);
    assert_int_equal(mvcc_lease_next_ms(f.m), 53001);
    assert_int_equal(expired(&f, 53000, ids, 4), 0);
    /* A renewal counts from now, without the extra time. */
    assert_int_equal(mvcc_lease_renew(f.m, 1, 50500, &ttl), 0);
    assert_int_equal(mvcc_lease_next_ms(f.m), 52501);
    assert_int_equal(expired(&f, 52501, ids, 4), 1);
    assert_int_equal(mvcc_lease_next_ms(f.m), 53501);
}

TEST(lease, leases_are_granted_renewed_and_revoked_while_a_new_leader_arms_them)
{
    _fixture_ f = setup();
    int64_t ids[4], ttl;

    for (int64_t id = 1; id <= 4; id++) {
        assert_int_equal(mvcc_lease_grant(f.m, id, 10, 0), 0);
    }
    mvcc_lease_promote(f.m, 50000, 2000);
    assert_true(mvcc_lease_arm(f.m, 1));
    assert_false(mvcc_lease_is_due(f.m, 1, 50000));
    assert_int_equal(left(&f, 1, 50000), 12);
    assert_int_equal(mvcc_lease_renew(f.m, 2, 55000, &ttl), 0);
    assert_int_equal(whole_revoke(f.m, 3, false), 0);
    assert_int_equal(whole_revoke(f.m, 4, false), 0);
    assert_int_equal(mvcc_lease_grant(f.m, 4, 20, 55000), 0);
    assert_false(mvcc_lease_arm(f.m, 100));
    assert_true(left(&f, 1, 55000) == 7 && left(&f, 2, 55000) == 10 && left(&f, 4, 55000) == 20);
    assert_int_equal(expired(&f, 75001, ids, 4), 3);
    mvcc_lease_promote(f.m, 80000, 0); /* the keyspace is freed with unarmed leases */
}

TEST(lease, a_new_leader_spreads_deadlines)
{
    enum { LEASES = 3000 };
    _fixture_ f = setup();
    int64_t ids[LEASES];
    size_t all = 0;

    for (int64_t id = 1; id <= LEASES; id++) {
        assert_int_equal(mvcc_lease_grant(f.m, id, 10, 0), 0);
    }
    whole_promote(f.m, 0, 0);
    assert_int_equal(expired(&f, 10000, ids, LEASES), 0);
    for (uint64_t now = 10001; now < 14000; now += 1000) {
        size_t n = expired(&f, now, ids, LEASES);

        assert_int_equal(n, 750);
        for (size_t i = 0; i < n; i++) {
            assert_int_equal(whole_revoke(f.m, ids[i], true), 0);
        }
        all += n;
    }
    assert_int_equal(all, LEASES);
    assert_int_equal(mvcc_lease_count(f.m), 0);
}

TEST(lease, renewals_leave_the_heap_alone_until_the_timer_fires)
{
    _fixture_ f = setup();
    int64_t ids[1], ttl;

    for (int64_t id = 1; id <= 100; id++) {
        assert_int_equal(mvcc_lease_grant(f.m, id, 10, 0), 0);
    }
    for (uint64_t now = 0; now < 9000; now += 500) {
        for (int64_t id = 1; id <= 100; id++) {
            assert_int_equal(mvcc_lease_renew(f.m, id, now, &ttl), 0);
        }
        assert_int_equal(mvcc_lease_next_ms(f.m), 10001);
    }
    assert_int_equal(expired(&f, 10001, ids, 1), 0);
    assert_int_equal(mvcc_lease_next_ms(f.m), 18501);
}

TEST(lease, many_keys_stay_in_order_while_they_come_and_go)
{
    enum { KEYS = 3000 };
    _fixture_ f = setup();
    int64_t lease_of[KEYS] = {0};
    uint64_t seed = 1;
    struct lease_reply r;
    char key[16];
    size_t n = 0;

    assert_int_equal(mvcc_lease_grant(f.m, 1, 10, 0), 0);
    assert_int_equal(mvcc_lease_grant(f.m, 2, 10, 0), 0);
    for (size_t i = 0; i < 5 * KEYS; i++) {
        size_t k = splitmix_next(&seed) % KEYS;

        (void)snprintf(key, sizeof(key), "%04zu", k);
        lease_of[k] = (int64_t)(splitmix_next(&seed) % 3);
        put(&f, key, lease_of[k]);
    }
    assert_int_equal(mvcc_lease_info(f.m, 1, 0, true, &f.arena, &r), 0);
    for (size_t k = 0; k < KEYS; k++) {
        struct bytes next = n < r.n_keys ? r.keys[n] : (struct bytes){0};

        (void)snprintf(key, sizeof(key), "%04zu", k);
        assert_true(bytes_eq(mvcc_lease_key_from(f.m, 1, bytes_str(key)), next));
        assert_int_equal(bytes_eq(next, bytes_str(key)), lease_of[k] == 1);
        n += lease_of[k] == 1;
    }
    assert_int_equal(mvcc_lease_key_count(f.m, 1), n);
}

TEST_MAIN(UNIT(lease, the_search_for_expired_leases_pauses_among_renewed_leases),
    UNIT(lease, many_keys_stay_in_order_while_they_come_and_go),
    UNIT(lease, grant_refuses_a_known_id_and_a_ttl_that_is_too_large),
    UNIT(lease, list_begins_with_the_lease_that_ends_first),
    UNIT(lease, a_long_list_is_ordered_by_end_and_then_by_id),
    UNIT(lease, listers_show_the_leases_at_their_opening_while_leases_come_and_go),
    UNIT(lease, keys_follow_the_last_put_and_the_delete),
    UNIT(lease, a_put_with_an_unknown_lease_is_refused),
    UNIT(lease, revoke_deletes_its_keys_in_order_in_one_revision),
    UNIT(lease, time_left_is_truncated_to_seconds),
    UNIT(lease, is_due_after_its_deadline_and_reported_until_revoked),
    UNIT(lease, at_most_max_ids_come_at_once), UNIT(lease, renewal_gives_a_full_ttl),
    UNIT(lease, a_due_lease_cannot_be_renewed), UNIT(lease, only_a_leader_renews_and_expires),
    UNIT(lease, a_new_leader_gives_every_lease_its_ttl_and_an_extension),
    UNIT(lease, leases_are_granted_renewed_and_revoked_while_a_new_leader_arms_them),
    UNIT(lease, a_new_leader_spreads_deadlines),
    UNIT(lease, renewals_leave_the_heap_alone_until_the_timer_fires))
