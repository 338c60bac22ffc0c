/* Watchers: each change once, in order, without gaps (R21). */
#include "unit.h"

#include <stdio.h>

#include "alloc.h"
#include "err.h"
#include "mvcc.h"
#include "mvcc_whole.h"

#define B(s) BYTES_LITERAL(s)

enum { STEPS = 2000 }; /* as in a member */

struct fixture {
    struct mvcc *m;
    struct arena arena;
};

static struct fixture setup(void)
{
    return (struct fixture){.m = mvcc_new()};
}

static void teardown(struct fixture *f)
{
    mvcc_free(f->m);
    arena_deinit(&f->arena);
}
#define _fixture_ _cleanup_(teardown) struct fixture

static void put(struct fixture *f, const char *key, const char *value)
{
    struct put_request r = {.key = bytes_str(key), .value = bytes_str(value)};
    struct put_reply reply;

    assert_int_equal(mvcc_put(f->m, &r, &reply), 0);
}

static void del(struct fixture *f, const char *key)
{
    struct delete_request r = {.key = bytes_str(key)};
    struct delete_reply reply;

    assert_int_equal(whole_delete(f->m, &r, &f->arena, &reply), 0);
}

/* A watcher that records its events as text: "key@revision" for a put, "-key@revision" for a
 * delete, "(previous)" with the first bytes of the previous value, and "|" after each batch. */
struct diary {
    struct watcher w;
    struct strbuf text;
    size_t room; /* batches until it is full */
    enum watch_end ended;
    struct mvcc *m;
    struct watcher *removes; /* when it is told */
};

static bool on_events(
    struct watcher *w, struct watch_event *const *events, size_t n, int64_t revision)
{
    struct diary *d = container_of(w, struct diary, w);

    for (size_t i = 0; i < n; i++) {
        const struct watch_event *e = events[i];

        assert_true(e->kv.mod_revision <= revision);
        strbuf_printf(&d->text, "%s%.*s@%d", e->is_delete ? "-" : "", (int)e->kv.key.len,
            (const char *)e->kv.key.data, (int)e->kv.mod_revision);
        if (e->has_prev) {
            strbuf_printf(&d->text, "(%.*s)", (int)MIN(e->prev.value.len, (size_t)8),
                (const char *)e->prev.value.data);
        }
        strbuf_append_str(&d->text, " ");
    }
    strbuf_append_str(&d->text, "|");
    if (d->removes != NULL) {
        mvcc_watch_remove(d->removes);
    }
    d->room--;
    return d->room > 0;
}

static void on_end(struct watcher *w, enum watch_end why)
{
    container_of(w, struct diary, w)->ended = why;
}

static const struct watch_ops ops = {.events = on_events, .end = on_end};

static struct diary diary(const char *key, struct bytes range_end, int64_t start)
{
    return (struct diary){
        .w = {.key = bytes_str(key), .range_end = range_end, .start_revision = start, .ops = &ops},
        .room = SIZE_MAX};
}

static void diary_deinit(struct diary *d)
{
    strbuf_deinit(&d->text);
}
#define _diary_ _cleanup_(diary_deinit) struct diary

static void deliver_all(struct fixture *f)
{
    while (mvcc_watch_deliver(f->m, STEPS)) {}
}

/* What has been told since the last look. */
static const char *told(struct fixture *f, struct diary *d)
{
    const char *text = (const char *)arena_copy(&f->arena, strbuf_bytes(&d->text)).data;

    strbuf_clear(&d->text);
    return text;
}

TEST(watch, start_revision_0_begins_after_the_current_revision)
{
    _fixture_ f = setup();
    _diary_ d = diary("a", (struct bytes){0}, 0);

    put(&f, "a", "1");
    mvcc_watch_add(f.m, &d.w);
    deliver_all(&f);
    assert_string_equal(told(&f, &d), "");
    assert_true(mvcc_watch_is_synced(f.m, &d.w));
    put(&f, "a", "2");
    assert_false(mvcc_watch_is_synced(f.m, &d.w)); /* a progress reply must not overtake it */
    put(&f, "b", "2");
    deliver_all(&f);
    assert_string_equal(told(&f, &d), "a@3(1) |");
    assert_true(mvcc_watch_is_synced(f.m, &d.w));
    deliver_all(&f);
    assert_string_equal(told(&f, &d), "");
}

TEST(watch, a_past_revision_is_replayed_from_there)
{
    _fixture_ f = setup();
    _diary_ point = diary("a", (struct bytes){0}, 3);
    _diary_ prefix = diary("a", B("b"), 2);
    _diary_ all = diary("a", B("\0"), 4);

    put(&f, "a", "1");
    put(&f, "a", "2");
    put(&f, "c", "3");
    del(&f, "a");
    mvcc_watch_add(f.m, &point.w);
    mvcc_watch_add(f.m, &prefix.w);
    mvcc_watch_add(f.m, &all.w);
    assert_int_equal(mvcc_watch_slow_count(f.m), 3);
    assert_false(mvcc_watch_is_synced(f.m, &point.w));
    deliver_all(&f);
    assert_string_equal(told(&f, &point), "a@3(1) -a@5(2) |");
    assert_string_equal(told(&f, &prefix), "a@2 a@3(1) -a@5(2) |");
    assert_string_equal(told(&f, &all), "c@4 -a@5(2) |");
    assert_int_equal(mvcc_watch_slow_count(f.m), 0);
    assert_int_equal(mvcc_watch_count(f.m), 3);
}

TEST(watch, a_watch_from_a_future_revision_gets_nothing_older)
{
    _fixture_ f = setup();
    _diary_ d = diary("a", (struct bytes){0}, 4);

    mvcc_watch_add(f.m, &d.w);
    for (int i = 0; i < 2; i++) { /* revisions 2 and 3 */
        deliver_all(&f);
        assert_false(mvcc_watch_is_synced(f.m, &d.w));
        put(&f, "a", "old");
    }
    deliver_all(&f);
    assert_true(mvcc_watch_is_synced(f.m, &d.w));
    assert_string_equal(told(&f, &d), "");
    put(&f, "a", "new");
    deliver_all(&f);
    assert_string_equal(told(&f, &d), "a@4(old) |");
}

TEST(watch, a_raise_ends_only_the_watches_of_a_skipped_revision)
{
    _fixture_ f = setup();
    _diary_ present = diary("a", (struct bytes){0}, 0);
    _diary_ skipped = diary("a", (struct bytes){0}, 300);
    _diary_ skipped_prefix = diary("a", B("b"), 999);
    _diary_ later = diary("a", (struct bytes){0}, 1001);

    mvcc_watch_add(f.m, &present.w);
    mvcc_watch_add(f.m, &skipped.w);
    mvcc_watch_add(f.m, &skipped_prefix.w);
    mvcc_watch_add(f.m, &later.w);
    put(&f, "a", "old");
    assert_int_equal(mvcc_raise(f.m, 1000), 0);
    put(&f, "a", "new");
    deliver_all(&f);
    assert_int_equal(skipped.ended, WATCH_COMPACTED);
    assert_int_equal(skipped_prefix.ended, WATCH_COMPACTED);
    assert_int_equal(mvcc_watch_count(f.m), 2);
    assert_string_equal(told(&f, &skipped), "");
    assert_string_equal(told(&f, &present), "a@2 a@1001(old) |");
    assert_string_equal(told(&f, &later), "a@1001(old) |");
}

TEST(watch, filters_leave_events_out_and_an_empty_batch_is_not_sent)
{
    _fixture_ f = setup();
    _diary_ puts = diary("a", (struct bytes){0}, 0);
    _diary_ deletes = diary("a", (struct bytes){0}, 0);

    puts.w.no_delete = true;
    deletes.w.no_put = true;
    mvcc_watch_add(f.m, &puts.w);
    mvcc_watch_add(f.m, &deletes.w);
    put(&f, "a", "1");
    deliver_all(&f);
    del(&f, "a");
    deliver_all(&f);
    assert_string_equal(told(&f, &puts), "a@2 |");
    assert_string_equal(told(&f, &deletes), "-a@3(1) |");
}

TEST(watch, a_txn_is_one_batch_in_the_order_of_its_operations)
{
    _fixture_ f = setup();
    _diary_ d = diary("\x01", B("\0"), 0);
    _diary_ late = diary("\x01", B("\0"), 3);
    struct txn_op write[] = {{.kind = OP_PUT, .put = {.key = B("b"), .value = B("2")}},
        {.kind = OP_DELETE, .del = {.key = B("a")}},
        {.kind = OP_PUT, .put = {.key = B("c"), .value = B("3")}}};
    struct txn_request t = {.success = write, .n_success = ARRAY_SIZE(write)};
    struct txn_reply reply;

    put(&f, "a", "1");
    mvcc_watch_add(f.m, &d.w);
    assert_int_equal(whole_txn(f.m, &t, &f.arena, &reply), 0);
    mvcc_watch_add(f.m, &late.w);
    deliver_all(&f); /* slices of a single event: a revision is not split */
    assert_string_equal(told(&f, &d), "b@3 -a@3(1) c@3 |");
    assert_string_equal(told(&f, &late), "b@3 -a@3(1) c@3 |");
}

TEST(watch, prev_is_the_value_before_the_revision)
{
    /* A txn deletes a key and puts it again: both events have the value from before the txn. */
    _fixture_ f = setup();
    _diary_ d = diary("a", (struct bytes){0}, 0);
    struct txn_op write[] = {{.kind = OP_DELETE, .del = {.key = B("\0"), .range_end = B("\0")}},
        {.kind = OP_PUT, .put = {.key = B("a"), .value = B("2")}}};
    struct txn_request t = {.success = write, .n_success = ARRAY_SIZE(write)};
    struct txn_reply reply;

    put(&f, "a", "1");
    mvcc_watch_add(f.m, &d.w);
    assert_int_equal(whole_txn(f.m, &t, &f.arena, &reply), 0);
    deliver_all(&f);
    assert_string_equal(told(&f, &d), "-a@3(1) a@3(1) |");
}

static void compact(struct fixture *f, int64_t revision)
{
    assert_int_equal(mvcc_compact(f->m, revision), 0);
    while (mvcc_compact_step(f->m, 1)) {}
}

TEST(watch, a_watch_ends_below_the_compacted_revision_and_not_at_it)
{
    _fixture_ f = setup();
    _diary_ gone = diary("a", (struct bytes){0}, 2);
    _diary_ there = diary("a", (struct bytes){0}, 3);
    _diary_ negative = diary("a", (struct bytes){0}, -1);

    put(&f, "a", "1");
    put(&f, "a", "2");
    put(&f, "a", "3");
    mvcc_watch_add(f.m, &negative.w);
    deliver_all(&f);
    assert_int_equal(negative.ended, WATCH_COMPACTED);
    compact(&f, 3);
    mvcc_watch_add(f.m, &gone.w);
    mvcc_watch_add(f.m, &there.w);
    deliver_all(&f);
    assert_int_equal(gone.ended, WATCH_COMPACTED);
    assert_string_equal(told(&f, &gone), "");
    assert_int_equal(there.ended, 0);
    /* The value before the compacted revision is not known any more. */
    assert_string_equal(told(&f, &there), "a@3 a@4(2) |");
    assert_int_equal(mvcc_watch_count(f.m), 1);
}

TEST(watch, a_delete_at_the_compacted_revision_is_still_delivered)
{
    /* etcd #18089, #19179 */
    _fixture_ f = setup();
    _diary_ d = diary("a", (struct bytes){0}, 3);
    _diary_ all = diary("\x01", B("\0"), 3);

    put(&f, "a", "1");
    del(&f, "a");
    put(&f, "b", "1");
    compact(&f, 3);
    mvcc_watch_add(f.m, &d.w);
    mvcc_watch_add(f.m, &all.w);
    deliver_all(&f);
    assert_string_equal(told(&f, &d), "-a@3 |");
    assert_string_equal(told(&f, &all), "-a@3 b@4 |");
}

TEST(watch, compaction_takes_nothing_from_a_synced_watcher)
{
    _fixture_ f = setup();
    _diary_ d = diary("a", (struct bytes){0}, 0);

    mvcc_watch_add(f.m, &d.w);
    put(&f, "a", "1");
    put(&f, "a", "2");
    del(&f, "a");
    put(&f, "z", "1");
    assert_int_equal(mvcc_compact(f.m, 5), 0);
    for (int i = 0; i < 10; i++) {
        (void)mvcc_compact_step(f.m, 100);
    }
    deliver_all(&f);
    assert_string_equal(told(&f, &d), "a@2 a@3(1) -a@4(2) |");
    assert_false(mvcc_compact_step(f.m, 100));
    assert_int_equal(mvcc_compact_done(f.m), 5);
}

TEST(watch, a_full_consumer_gets_nothing_until_resumed_and_loses_nothing)
{
    _fixture_ f = setup();
    _diary_ d = diary("a", B("b"), 0);

    d.room = 1;
    mvcc_watch_add(f.m, &d.w);
    put(&f, "a", "1");
    deliver_all(&f);
    put(&f, "a", "2");
    put(&f, "a1", "3");
    deliver_all(&f);
    assert_string_equal(told(&f, &d), "a@2 |");
    assert_int_equal(mvcc_watch_slow_count(f.m), 1);
    d.room = SIZE_MAX;
    mvcc_watch_resume(&d.w);
    mvcc_watch_resume(&d.w);
    put(&f, "a", "4");
    deliver_all(&f);
    assert_string_equal(told(&f, &d), "a@3(1) a1@4 a@5(2) |");
    assert_int_equal(mvcc_watch_slow_count(f.m), 0);
    assert_true(mvcc_watch_is_synced(f.m, &d.w));
}

static bool not_ready(struct watcher *w)
{
    return container_of(w, struct diary, w)->room > 0;
}

/* It has received all its events; older revisions may be compacted. */
TEST(watch, a_consumer_without_room_gets_its_events_later)
{
    static const struct watch_ops asked = {.events = on_events, .end = on_end, .ready = not_ready};
    _fixture_ f = setup();
    _diary_ d = diary("k", (struct bytes){0}, 0);

    d.w.ops = &asked;
    d.room = 0;
    mvcc_watch_add(f.m, &d.w);
    for (int i = 0; i < 10; i++) {
        put(&f, "other", "x");
    }
    while (mvcc_watch_deliver(f.m, 100)) {}
    assert_int_equal(mvcc_compact(f.m, 9), 0);
    put(&f, "k", "1");
    while (mvcc_watch_deliver(f.m, 100)) {}
    assert_string_equal(told(&f, &d), "");
    assert_int_equal(mvcc_watch_slow_count(f.m), 1);
    put(&f, "k", "2");
    d.room = SIZE_MAX;
    mvcc_watch_resume(&d.w);
    while (mvcc_watch_deliver(f.m, 100)) {}
    assert_string_equal(told(&f, &d), "k@12 k@13(1) |");
    assert_int_equal(d.ended, 0);
}

TEST(watch, a_full_consumer_overtaken_by_compaction_ends_when_resumed)
{
    _fixture_ f = setup();
    _diary_ d = diary("a", (struct bytes){0}, 0);

    d.room = 1;
    mvcc_watch_add(f.m, &d.w);
    put(&f, "a", "1");
    deliver_all(&f);
    put(&f, "a", "2");
    put(&f, "a", "3");
    compact(&f, 4);
    deliver_all(&f);
    assert_int_equal(d.ended, 0);
    mvcc_watch_resume(&d.w);
    deliver_all(&f);
    assert_int_equal(d.ended, WATCH_COMPACTED);
    assert_string_equal(told(&f, &d), "a@2 |");
    assert_int_equal(mvcc_watch_count(f.m), 0);
    mvcc_watch_remove(&d.w); /* idempotent, also after the end */
}

TEST(watch, watchers_catch_up_in_slices_and_in_turn)
{
    enum { CHANGES = 10000 };
    _fixture_ f = setup();
    _diary_ range = diary("k", B("l"), 2);
    _diary_ point = diary("k", (struct bytes){0}, 2);
    int turns = 0;

    for (int i = 0; i < CHANGES; i++) {
        put(&f, "k", "v");
    }
    mvcc_watch_add(f.m, &range.w);
    mvcc_watch_add(f.m, &point.w);
    while (mvcc_watch_deliver(f.m, STEPS)) {
        turns++;
        assert_false(mvcc_watch_is_synced(f.m, &range.w) && mvcc_watch_is_synced(f.m, &point.w));
        assert_in_range(range.w.next_revision + STEPS - point.w.next_revision, 0, 2 * STEPS);
    }
    assert_in_range(turns, 8, 12);
    assert_true(bytes_eq(strbuf_bytes(&range.text), strbuf_bytes(&point.text)));
    assert_non_null(strstr(strbuf_cstr(&range.text), "k@10001(v) |"));
}

enum { LARGE = 100 * 1024 /* the third event passes the limit of a batch, 256 KiB */ };

TEST(watch, a_batch_is_cut_by_bytes)
{
    static const char *const keys[] = {"k1", "k2", "k3", "k4", "k5", "k6", "k7"};
    static const char expected[] = "k1@2 k2@3 k3@4 |k4@5 k5@6 k6@7 |k7@8 |";
    _fixture_ f = setup();
    _diary_ live = diary("k", B("l"), 0);
    _diary_ replay = diary("k", B("l"), 2);
    _diary_ full = diary("k", B("l"), 2);
    char value[LARGE + 1];

    memset(value, 'x', LARGE);
    value[LARGE] = '\0';
    full.room = 1;
    mvcc_watch_add(f.m, &live.w);
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        put(&f, keys[i], value);
    }
    mvcc_watch_add(f.m, &replay.w);
    mvcc_watch_add(f.m, &full.w);
    deliver_all(&f);
    assert_string_equal(told(&f, &live), expected);
    assert_string_equal(told(&f, &replay), expected);
    assert_string_equal(told(&f, &full), "k1@2 k2@3 k3@4 |");
    full.room = SIZE_MAX;
    mvcc_watch_resume(&full.w);
    deliver_all(&f);
    assert_string_equal(told(&f, &full), "k4@5 k5@6 k6@7 |k7@8 |");
}

TEST(watch, a_batch_for_one_key_is_cut_by_bytes_and_values_before_count)
{
    _fixture_ f = setup();
    _diary_ live = diary("k", (struct bytes){0}, 0);
    _diary_ replay = diary("k", (struct bytes){0}, 2);
    _diary_ prev = diary("k", (struct bytes){0}, 2);
    char value[LARGE + 1];

    memset(value, 'x', LARGE);
    value[LARGE] = '\0';
    prev.w.prev_kv = true;
    mvcc_watch_add(f.m, &live.w);
    for (int i = 0; i < 4; i++) {
        put(&f, "k", value);
    }
    mvcc_watch_add(f.m, &replay.w);
    mvcc_watch_add(f.m, &prev.w);
    deliver_all(&f);
    assert_string_equal(told(&f, &live), "k@2 k@3(xxxxxxxx) |k@4(xxxxxxxx) k@5(xxxxxxxx) |");
    assert_string_equal(told(&f, &replay), "k@2 k@3(xxxxxxxx) k@4(xxxxxxxx) |k@5(xxxxxxxx) |");
    assert_string_equal(told(&f, &prev), "k@2 k@3(xxxxxxxx) |k@4(xxxxxxxx) k@5(xxxxxxxx) |");
}

TEST(watch, a_large_revision_is_not_split)
{
    _fixture_ f = setup();
    _diary_ live = diary("k", B("l"), 0);
    _diary_ replay = diary("k", B("l"), 2);
    static uint8_t bytes[LARGE];
    struct bytes value = bytes_make(bytes, sizeof(bytes));
    struct txn_op write[] = {{.kind = OP_PUT, .put = {.key = B("k1"), .value = value}},
        {.kind = OP_PUT, .put = {.key = B("k2"), .value = value}},
        {.kind = OP_PUT, .put = {.key = B("k3"), .value = value}},
        {.kind = OP_PUT, .put = {.key = B("k4"), .value = value}},
        {.kind = OP_PUT, .put = {.key = B("k5"), .value = value}}};
    struct txn_request t = {.success = write, .n_success = ARRAY_SIZE(write)};
    struct txn_reply reply;

    mvcc_watch_add(f.m, &live.w);
    assert_int_equal(whole_txn(f.m, &t, &f.arena, &reply), 0);
    put(&f, "k", "after");
    mvcc_watch_add(f.m, &replay.w);
    deliver_all(&f);
    assert_string_equal(told(&f, &live), "k1@2 k2@2 k3@2 k4@2 k5@2 |k@3 |");
    assert_string_equal(told(&f, &replay), "k1@2 k2@2 k3@2 k4@2 k5@2 |k@3 |");
}

TEST(watch, a_callback_may_remove_its_watcher_and_others)
{
    for (int self = 0; self < 2; self++) {
        for (int catching_up = 0; catching_up < 2; catching_up++) {
            _fixture_ f = setup();
            struct diary d[2] = {
                diary("a", B("b"), catching_up ? 2 : 0), diary("a", B("b"), catching_up ? 2 : 0)};

            if (catching_up) {
                put(&f, "a", "1");
            }
            for (int i = 0; i < 2; i++) {
                d[i].m = f.m;
                d[i].removes = self ? &d[i].w : &d[1 - i].w;
                mvcc_watch_add(f.m, &d[i].w);
            }
            put(&f, "a", "2");
            deliver_all(&f);
            assert_int_equal(mvcc_watch_count(f.m), self ? 0 : 1);
            assert_true(d[0].text.len > 0);
            assert_int_equal(d[1].text.len > 0, self);
            put(&f, "a", "3");
            deliver_all(&f);
            mvcc_watch_remove(&d[0].w);
            strbuf_deinit(&d[0].text);
            strbuf_deinit(&d[1].text);
        }
    }
}

/* Encodes the event unless it is encoded already, and counts the encodings. */
static int encodings;

static bool encode(struct watcher *w, struct watch_event *const *events, size_t n, int64_t revision)
{
    (void)w, (void)revision;
    for (size_t i = 0; i < n; i++) {
        if (events[i]->encoded[0] == NULL) {
            events[i]->encoded[0] = buf_copy(events[i]->kv.value);
            encodings++;
        }
        assert_true(bytes_eq(buf_bytes(events[i]->encoded[0]), events[i]->kv.value));
    }
    return true;
}

TEST(watch, watchers_share_an_event)
{
    enum { WATCHERS = 1000 };
    static const struct watch_ops encode_ops = {.events = encode, .end = on_end};
    _fixture_ f = setup();
    struct watcher *w = xcalloc(WATCHERS, sizeof(*w));

    encodings = 0;
    for (size_t i = 0; i < WATCHERS; i++) {
        w[i] = (struct watcher){.key = B("a"), .ops = &encode_ops};
        w[i].range_end = i % 3 == 0 ? (struct bytes){0} : i % 3 == 1 ? B("b") : B("\0");
        mvcc_watch_add(f.m, &w[i]);
    }
    put(&f, "a", "1");
    put(&f, "a", "2");
    deliver_all(&f);
    assert_int_equal(encodings, 2);
    for (size_t i = 0; i < WATCHERS; i++) {
        mvcc_watch_remove(&w[i]);
    }
    assert_int_equal(mvcc_watch_count(f.m), 0);
    free(w);
}

/* Every interval of a small line of keys, as text "b".."y". */
TEST(watch, each_interval_gets_exactly_its_keys)
{
    enum { LINE = 24 };
    _fixture_ f = setup();
    struct diary *d = xcalloc((size_t)LINE * LINE, sizeof(*d));
    char text[LINE][2];

    for (int i = 0; i < LINE; i++) {
        text[i][0] = (char)('b' + i);
        text[i][1] = '\0';
    }
    for (int i = 0; i < LINE * LINE; i++) {
        int order = i * 77 % (LINE * LINE);

        d[order] = diary(text[order / LINE], bytes_str(text[order % LINE]), 0);
        mvcc_watch_add(f.m, &d[order].w);
    }
    for (int round = 0; round < 2; round++) {
        for (int k = 0; k < LINE; k++) {
            put(&f, text[k], "v");
            deliver_all(&f);
            for (int i = 0; i < LINE * LINE; i++) {
                bool inside = i / LINE <= k && k < i % LINE && (round == 0 || i % 3 != 0);

                assert_int_equal(d[i].text.len > 0, inside);
                strbuf_clear(&d[i].text);
            }
        }
        for (int i = 0; i < LINE * LINE; i += 3) { /* the second round is without a third */
            mvcc_watch_remove(&d[i].w);
        }
    }
    for (int i = 0; i < LINE * LINE; i++) {
        mvcc_watch_remove(&d[i].w);
        strbuf_deinit(&d[i].text);
    }
    free(d);
}

static struct mvcc *copy_of(struct mvcc *m)
{
    struct mvcc_snapshot *s = mvcc_snapshot_open(m);
    struct mvcc_loader *l = mvcc_loader_new();
    _cleanup_strbuf_ struct strbuf all = {0};
    struct mvcc *copy = NULL;

    while (mvcc_snapshot_next(s, 100, &all)) {}
    mvcc_snapshot_close(s);
    assert_int_equal(mvcc_loader_feed(l, strbuf_bytes(&all), NULL), 0);
    assert_int_equal(mvcc_loader_finish(l, &copy, NULL), 0);
    mvcc_loader_free(l);
    return copy;
}

TEST(watch, an_installed_snapshot_neither_repeats_nor_skips)
{
    /* etcd #15271: a member that is far behind gets a snapshot; its watchers have seen revision
     * 3. */
    _fixture_ f = setup();
    _diary_ synced = diary("a", B("b"), 0);
    _diary_ full = diary("a", B("b"), 0);
    _diary_ behind = diary("a", B("b"), 2);
    _diary_ future = diary("a", B("b"), 7);
    struct fixture leader = setup();
    struct mvcc *old = f.m;

    full.room = 1;
    mvcc_watch_add(f.m, &synced.w);
    mvcc_watch_add(f.m, &full.w);
    mvcc_watch_add(f.m, &future.w);
    for (int i = 0; i < 2; i++) {
        put(&f, "a", "x");
        put(&leader, "a", "x");
        deliver_all(&f);
    }
    mvcc_watch_add(f.m, &behind.w);
    for (int i = 0; i < 3; i++) { /* 4, 5, 6 */
        put(&leader, "a", "y");
    }
    compact(&leader, 3);
    f.m = copy_of(leader.m);
    while (mvcc_watch_move(old, f.m, 100)) {}
    mvcc_free(old);
    full.room = SIZE_MAX;
    mvcc_watch_resume(&full.w);
    deliver_all(&f);
    assert_string_equal(told(&f, &synced), "a@2 |a@3(x) |a@4(x) a@5(y) a@6(y) |");
    assert_string_equal(told(&f, &full), "a@2 |a@3 a@4(x) a@5(y) a@6(y) |");
    assert_int_equal(behind.ended, WATCH_COMPACTED);
    put(&f, "a", "z");
    deliver_all(&f);
    assert_string_equal(told(&f, &future), "a@7(y) |");
    assert_string_equal(told(&f, &synced), "a@7(y) |");
    assert_int_equal(mvcc_watch_count(f.m), 3);
    teardown(&leader);
}

TEST(watch, many_watchers_of_a_large_revision_get_it_over_several_deliveries)
{
    enum { WATCHERS = 600, KEYS = 1000 };
    _fixture_ f = setup();
    _cleanup_free_ struct diary *all = xcalloc(WATCHERS, sizeof(*all));
    _diary_ replay = diary("k", B("l"), KEYS + 2);
    struct delete_reply reply;
    const char *wanted;
    char key[16];

    for (int i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof(key), "k%d", i);
        put(&f, key, "v");
    }
    for (size_t i = 0; i < WATCHERS; i++) {
        all[i] = diary("k", B("l"), 0);
        mvcc_watch_add(f.m, &all[i].w);
    }
    put(&f, "k", "before");
    assert_int_equal(whole_delete(f.m, &(struct delete_request){.key = B("k"), .range_end = B("l")},
                         &f.arena, &reply),
        0);
    assert_true(mvcc_watch_deliver(f.m, STEPS));
    assert_int_equal(all[WATCHERS - 1].text.len, 0);
    mvcc_watch_add(f.m, &replay.w);
    deliver_all(&f);
    wanted = told(&f, &replay);
    for (size_t i = 0; i < WATCHERS; i++) {
        assert_true(mvcc_watch_is_synced(f.m, &all[i].w));
        assert_string_equal(strbuf_cstr(&all[i].text), wanted);
        diary_deinit(&all[i]);
    }
}

/* A watcher that counts. The puts or deletes of its keys must come in the order of the keys. */
struct counter {
    struct watcher w;
    size_t events, prevs, parts, batches, most; /* most: events in a call */
    bool stops, ended;                          /* stops: it is full after each part */
    char end[16];
};

static void count(struct counter *c, struct watch_event *const *events, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        char key[16];

        (void)snprintf(key, sizeof(key), "k%06zu", c->events++);
        assert_true(bytes_eq(events[i]->kv.key, bytes_str(key)));
        c->prevs += events[i]->has_prev;
    }
    c->most = MAX(c->most, n);
}

static bool count_events(
    struct watcher *w, struct watch_event *const *events, size_t n, int64_t revision _unused_)
{
    count(container_of(w, struct counter, w), events, n);
    container_of(w, struct counter, w)->batches++;
    return true;
}

static bool count_part(struct watcher *w, struct watch_event *const *events, size_t n)
{
    struct counter *c = container_of(w, struct counter, w);

    count(c, events, n);
    c->parts++;
    return !c->stops;
}

static void count_end(struct watcher *w, enum watch_end why _unused_)
{
    container_of(w, struct counter, w)->ended = true;
}

/* Watchers of all keys "k…"; with own_ranges, in a group each. The caller frees them. */
static struct counter *counters(struct fixture *f, size_t n, bool own_ranges)
{
    static const struct watch_ops counting = {
        .events = count_events, .part = count_part, .end = count_end};
    struct counter *c = xcalloc(n, sizeof(*c));

    for (size_t i = 0; i < n; i++) {
        (void)snprintf(c[i].end, sizeof(c[i].end), "l%u", own_ranges ? (unsigned)i : 0);
        c[i].w =
            (struct watcher){.key = B("k"), .range_end = bytes_str(c[i].end), .ops = &counting};
        mvcc_watch_add(f->m, &c[i].w);
    }
    return c;
}

static void put_keys(struct fixture *f, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        char key[24];

        (void)snprintf(key, sizeof(key), "k%06zu", i);
        put(f, key, "v");
    }
}

static void delete_keys(struct fixture *f)
{
    struct delete_request all = {.key = B("k"), .range_end = B("l")};

    assert_int_equal(whole_delete(f->m, &all, &f->arena, &(struct delete_reply){0}), 0);
}

static size_t sum_of_events(const struct counter *c, size_t n)
{
    size_t sum = 0;

    for (size_t i = 0; i < n; i++) {
        sum += c[i].events;
    }
    return sum;
}

/* Delivers while a compaction frees all that it may. No delivery gives more than `most` events. */
static void deliver_beside_compaction(
    struct fixture *f, const struct counter *c, size_t n, size_t most)
{
    put(f, "z", "v");
    put(f, "z", "v");
    assert_int_equal(mvcc_compact(f->m, mvcc_revision(f->m)), 0);
    for (bool more = true; more;) {
        size_t before = sum_of_events(c, n);

        (void)mvcc_compact_step(f->m, SIZE_MAX);
        more = mvcc_watch_deliver(f->m, STEPS);
        assert_in_range(sum_of_events(c, n) - before, 0, most);
    }
    assert_false(mvcc_compact_step(f->m, SIZE_MAX));
}

TEST(watch, a_change_reaches_many_watchers_in_slices_and_compaction_waits)
{
    enum { WATCHERS = 10000 };

    for (int own_ranges = 0; own_ranges < 2; own_ranges++) {
        _fixture_ f = setup();
        _cleanup_free_ struct counter *c = counters(&f, WATCHERS, own_ranges);

        put_keys(&f, 1);
        deliver_beside_compaction(&f, c, WATCHERS, STEPS);
        for (size_t i = 0; i < WATCHERS; i++) {
            assert_int_equal(c[i].events, 1);
            assert_true(mvcc_watch_is_synced(f.m, &c[i].w));
        }
    }
}

TEST(watch, new_ranges_cannot_keep_a_crowded_change_waiting)
{
    enum { FIRST = 3000, MORE = 1000, ROUNDS = 30 };
    _fixture_ f = setup();
    _cleanup_free_ struct counter *c = counters(&f, FIRST + MORE * ROUNDS, true);
    _diary_ d = diary("a", (struct bytes){0}, 0);

    for (size_t i = FIRST; i < FIRST + MORE * ROUNDS; i++) {
        mvcc_watch_remove(&c[i].w);
    }
    mvcc_watch_add(f.m, &d.w);
    put_keys(&f, 1);
    put(&f, "a", "1");
    for (size_t i = FIRST; i < FIRST + MORE * ROUNDS; i++) {
        if (i % MORE == 0) {
            (void)mvcc_watch_deliver(f.m, STEPS);
        }
        mvcc_watch_add(f.m, &c[i].w);
    }
    assert_string_equal(told(&f, &d), "a@3 |");
}

TEST(watch, a_large_group_delays_no_other_group_and_reports_no_progress)
{
    enum { WATCHERS = 10000 };
    _fixture_ f = setup();
    _cleanup_free_ struct counter *c = counters(&f, WATCHERS, false);
    _diary_ d = diary("a", (struct bytes){0}, 0);

    mvcc_watch_add(f.m, &d.w);
    put_keys(&f, 1);
    put(&f, "a", "1");
    assert_true(mvcc_watch_deliver(f.m, STEPS));
    assert_string_equal(told(&f, &d), "a@3 |");
    assert_true(mvcc_watch_is_synced(f.m, &d.w));
    assert_false(mvcc_watch_is_synced(f.m, &c[WATCHERS - 1].w));
}

TEST(watch, a_large_revision_comes_in_parts_and_compaction_waits)
{
    enum { WATCHERS = 3, KEYS = 10000 };
    _fixture_ f = setup();
    _cleanup_free_ struct counter *c = NULL;

    put_keys(&f, KEYS);
    c = counters(&f, WATCHERS, false);
    delete_keys(&f);
    deliver_beside_compaction(&f, c, WATCHERS, STEPS);
    for (size_t i = 0; i < WATCHERS; i++) {
        assert_false(c[i].ended);
        assert_int_equal(c[i].events, KEYS);
        assert_int_equal(c[i].prevs, KEYS);
        assert_int_equal(c[i].batches, 1);
        assert_int_equal(c[i].most, STEPS / 2);
    }
}

TEST(watch, a_compaction_during_the_parts_does_not_end_the_watch)
{
    enum { KEYS = 20000 };
    _fixture_ f = setup();
    _cleanup_free_ struct counter *c = NULL;

    put_keys(&f, KEYS);
    c = counters(&f, 1, false);
    delete_keys(&f);
    while (c->parts == 0) {
        assert_true(mvcc_watch_deliver(f.m, STEPS));
    }
    for (int i = 0; i < 2 * STEPS; i++) {
        put(&f, "other", "v");
    }
    deliver_beside_compaction(&f, c, 1, STEPS);
    assert_true(mvcc_watch_is_synced(f.m, &c->w));
}

TEST(watch, many_ranges_over_a_large_revision_delay_no_other_watcher)
{
    enum { WATCHERS = 1900, KEYS = 20000 };
    _fixture_ f = setup();
    _cleanup_free_ struct counter *c = NULL;
    _diary_ d = diary("a", (struct bytes){0}, 0);

    put_keys(&f, KEYS);
    c = counters(&f, WATCHERS, true);
    for (size_t i = 0; i < WATCHERS; i++) {
        c[i].w.no_delete = true;
    }
    mvcc_watch_add(f.m, &d.w);
    delete_keys(&f);
    put(&f, "a", "1");
    for (int i = 0; i < 200; i++) {
        (void)mvcc_watch_deliver(f.m, STEPS);
    }
    assert_string_equal(told(&f, &d), "a@20003 |");
    assert_int_equal(mvcc_compact(f.m, mvcc_revision(f.m)), 0);
    for (int i = 0; i < 1200; i++) { /* compaction waits for so long at most */
        (void)mvcc_watch_deliver(f.m, STEPS);
    }
    assert_false(mvcc_compact_step(f.m, SIZE_MAX));
}

static void install_own_snapshot(struct fixture *f)
{
    struct mvcc *old = f->m;

    f->m = copy_of(old);
    while (mvcc_watch_move(old, f->m, 100)) {}
    mvcc_free(old);
}

TEST(watch, parts_go_on_after_a_stop_and_after_a_snapshot)
{
    enum { KEYS = 5000 };
    _fixture_ f = setup();
    _cleanup_free_ struct counter *c = NULL;

    put_keys(&f, KEYS);
    c = counters(&f, 1, false);
    c->stops = true;
    delete_keys(&f);
    for (size_t parts = 1; c->batches == 0; parts++) {
        deliver_all(&f);
        assert_int_equal(c->parts + c->batches, parts);
        install_own_snapshot(&f);
        mvcc_watch_resume(&c->w);
    }
    assert_int_equal(c->events, KEYS);
}

TEST(watch, a_snapshot_in_the_middle_of_a_pass_neither_repeats_nor_skips)
{
    enum { WATCHERS = 5000 };

    for (int own_ranges = 0; own_ranges < 2; own_ranges++) {
        _fixture_ f = setup();
        _cleanup_free_ struct counter *c = counters(&f, WATCHERS, own_ranges);

        put_keys(&f, 2);
        for (int i = 0; i < 3; i++) {
            assert_true(mvcc_watch_deliver(f.m, STEPS));
        }
        install_own_snapshot(&f);
        deliver_all(&f);
        assert_int_equal(sum_of_events(c, WATCHERS), 2 * WATCHERS);
    }
}

TEST(watch, watchers_move_in_slices_while_writes_and_their_owners_go_on)
{
    enum { WATCHERS = 3000 };
    _fixture_ f = setup();
    _cleanup_free_ struct counter *c = counters(&f, WATCHERS, true);
    struct mvcc *old = f.m;

    put(&f, "k000000", "v");
    (void)mvcc_watch_deliver(old, STEPS); /* some have the event, and some do not */
    f.m = copy_of(old);
    for (size_t i = 0; i < WATCHERS; i++) {
        assert_int_equal(mvcc_watch_progress(f.m, &c[i].w), 0);
    }
    assert_true(mvcc_watch_move(old, f.m, STEPS));
    assert_in_range(mvcc_watch_count(f.m), 1, WATCHERS / 10);
    for (size_t i = 0; i < WATCHERS; i += 2) {
        mvcc_watch_remove(&c[i].w);
    }
    put(&f, "k000001", "v");
    while (mvcc_watch_move(old, f.m, STEPS)) {
        (void)mvcc_watch_deliver(f.m, STEPS);
    }
    mvcc_free(old);
    deliver_all(&f);
    assert_int_equal(mvcc_watch_count(f.m), WATCHERS / 2);
    for (size_t i = 1; i < WATCHERS; i += 2) {
        assert_int_equal(c[i].events, 2);
        assert_true(mvcc_watch_is_synced(f.m, &c[i].w));
    }
}

TEST(watch, a_watcher_of_a_few_keys_skips_the_history_of_other_keys)
{
    _fixture_ f = setup();
    _diary_ d = diary("a", B("b"), 2);
    size_t deliveries = 0;

    put(&f, "a2", "x");
    put_keys(&f, 50000);
    del(&f, "a2");
    put(&f, "a1", "y");
    put_keys(&f, 50000);
    mvcc_watch_add(f.m, &d.w);
    while (mvcc_watch_deliver(f.m, STEPS)) {
        deliveries++;
    }
    assert_string_equal(told(&f, &d), "a2@2 |-a2@50003(x) a1@50004 |");
    assert_true(mvcc_watch_is_synced(f.m, &d.w));
    assert_in_range(deliveries, 0, 3);
}

TEST(watch, a_range_with_many_deleted_keys_loses_no_event_by_skipping)
{
    enum { KEYS = 3000 };
    _fixture_ f = setup();
    _diary_ d = diary("k", B("l"), KEYS + 3);

    put_keys(&f, KEYS);
    delete_keys(&f);
    put(&f, "kz", "v"); /* behind all tombstones */
    for (int i = 0; i < KEYS; i++) {
        put(&f, "other", "v");
    }
    mvcc_watch_add(f.m, &d.w);
    deliver_all(&f);
    assert_string_equal(told(&f, &d), "kz@3003 |");
}

TEST_MAIN(UNIT(watch, watchers_move_in_slices_while_writes_and_their_owners_go_on),
    UNIT(watch, a_watcher_of_a_few_keys_skips_the_history_of_other_keys),
    UNIT(watch, a_range_with_many_deleted_keys_loses_no_event_by_skipping),
    UNIT(watch, a_compaction_during_the_parts_does_not_end_the_watch),
    UNIT(watch, many_ranges_over_a_large_revision_delay_no_other_watcher),
    UNIT(watch, new_ranges_cannot_keep_a_crowded_change_waiting),
    UNIT(watch, a_change_reaches_many_watchers_in_slices_and_compaction_waits),
    UNIT(watch, a_large_group_delays_no_other_group_and_reports_no_progress),
    UNIT(watch, a_large_revision_comes_in_parts_and_compaction_waits),
    UNIT(watch, parts_go_on_after_a_stop_and_after_a_snapshot),
    UNIT(watch, a_snapshot_in_the_middle_of_a_pass_neither_repeats_nor_skips),
    UNIT(watch, many_watchers_of_a_large_revision_get_it_over_several_deliveries),
    UNIT(watch, start_revision_0_begins_after_the_current_revision),
    UNIT(watch, a_past_revision_is_replayed_from_there),
    UNIT(watch, a_watch_from_a_future_revision_gets_nothing_older),
    UNIT(watch, a_raise_ends_only_the_watches_of_a_skipped_revision),
    UNIT(watch, filters_leave_events_out_and_an_empty_batch_is_not_sent),
    UNIT(watch, a_txn_is_one_batch_in_the_order_of_its_operations),
    UNIT(watch, prev_is_the_value_before_the_revision),
    UNIT(watch, a_watch_ends_below_the_compacted_revision_and_not_at_it),
    UNIT(watch, a_delete_at_the_compacted_revision_is_still_delivered),
    UNIT(watch, compaction_takes_nothing_from_a_synced_watcher),
    UNIT(watch, a_full_consumer_gets_nothing_until_resumed_and_loses_nothing),
    UNIT(watch, a_consumer_without_room_gets_its_events_later),
    UNIT(watch, a_full_consumer_overtaken_by_compaction_ends_when_resumed),
    UNIT(watch, watchers_catch_up_in_slices_and_in_turn), UNIT(watch, a_batch_is_cut_by_bytes),
    UNIT(watch, a_batch_for_one_key_is_cut_by_bytes_and_values_before_count),
    UNIT(watch, a_large_revision_is_not_split),
    UNIT(watch, a_callback_may_remove_its_watcher_and_others), UNIT(watch, watchers_share_an_event),
    UNIT(watch, each_interval_gets_exactly_its_keys),
    UNIT(watch, an_installed_snapshot_neither_repeats_nor_skips))
