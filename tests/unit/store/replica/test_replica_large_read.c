/* Large ranges: they are read in slices, and other calls are served between the slices. */
#include "unit.h"

#include <stdio.h>

#include "alloc.h"
#include "frame_codec.h"
#include "replica_scene.h"
#include "replica_snapshot.h"

enum { KEYS = 5000, READERS = 20 };

struct reader {
    struct store_call call;
    struct sim *sim;
    void (*on_part)(struct reader *r); /* may be NULL */
    unsigned parts;
    size_t n; /* kvs so far */
    bool cancel, done;
    int status;
    int64_t count, revision;
    bool more;
    size_t wrong; /* keys or values of a later revision */
    struct sim_call put, del, compact;
    unsigned put_after; /* number of parts at the answer to the put */
    unsigned *order;    /* shared by all readers: counts their parts */
    unsigned first_at, done_at;
};

static void check(struct reader *r, const struct kv *kvs, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        char key[16];

        (void)snprintf(key, sizeof(key), "/%06zu", r->n++);
        r->wrong +=
            !bytes_eq(kvs[i].key, bytes_str(key)) || !bytes_eq(kvs[i].value, BYTES_LITERAL("old"));
    }
}

static bool on_part(struct store_call *call, const struct store_part *part)
{
    struct reader *r = call->data;

    assert_false(r->done);
    r->parts++;
    check(r, part->kvs, part->n);
    if (r->order != NULL && ++*r->order != 0 && r->parts == 1) {
        r->first_at = *r->order;
    }
    if (r->on_part != NULL) {
        r->on_part(r);
    }
    if (r->cancel) {
        store_cancel(r->sim->members[0].replica, call);
        return false;
    }
    return true;
}

static void on_reply(struct store_call *call, int status, const struct store_reply *reply)
{
    struct reader *r = call->data;

    assert_false(r->done);
    r->done = true;
    r->status = status;
    r->done_at = r->order != NULL ? *r->order : 0;
    if (status == 0) {
        check(r, reply->range.kvs, reply->range.n_kvs);
        r->count = reply->range.count;
        r->more = reply->range.more;
        r->revision = reply->header.revision;
    }
}

static void submit(struct sim *s, struct reader *r)
{
    r->sim = s;
    r->call.kind = STORE_RANGE;
    r->call.range.key = BYTES_LITERAL("/");
    r->call.range.range_end = BYTES_LITERAL("0");
    r->call.cb = on_reply;
    r->call.part = on_part;
    r->call.data = r;
    store_submit(s->members[0].replica, &r->call);
}

/* After the first part, overwrites and deletes keys of later parts. When the put is done, compacts
 * the revision that is being read. */
static void write_behind_its_back(struct reader *r)
{
    if (r->parts == 1) {
        r->put.call = (struct store_call){.kind = STORE_PUT,
            .put = {.key = BYTES_LITERAL("/004999"), .value = BYTES_LITERAL("new")}};
        r->del.call = (struct store_call){.kind = STORE_DELETE,
            .del = {.key = BYTES_LITERAL("/004"), .range_end = BYTES_LITERAL("/0045")}};
        sim_submit(r->sim, 0, &r->put);
        sim_submit(r->sim, 0, &r->del);
    } else if (r->put.done && r->put_after == 0) {
        r->put_after = r->parts;
        r->compact.call = (struct store_call){
            .kind = STORE_COMPACT, .compact = {.revision = r->put.header.revision + 1}};
        sim_submit(r->sim, 0, &r->compact);
    }
}

TEST(large_read, a_large_range_shows_one_revision_while_writes_go_on)
{
    struct sim s;
    struct sim_call c;
    struct reader r = {.on_part = write_behind_its_back};
    int64_t revision;

    sim_init(&s, 1);
    sim_start(&s, 0);
    scene_fill(&s, 0, KEYS);
    revision = store_header(s.members[0].replica).revision;
    submit(&s, &r);
    sim_settle(&s);
    assert_true(r.done);
    assert_int_equal(r.status, 0);
    assert_int_equal(r.n, KEYS);
    assert_int_equal(r.wrong, 0);
    assert_int_equal(r.count, KEYS);
    assert_false(r.more);
    assert_int_equal(r.revision, revision);
    assert_in_range(r.parts, 4, KEYS);            /* 1,000 keys in each */
    assert_in_range(r.put_after, 2, r.parts - 1); /* the put was answered between two parts */
    assert_true(r.compact.done);
    assert_int_equal(r.compact.status, 0);
    c = (struct sim_call){
        .call = {.kind = STORE_RANGE,
            .range = {
                .key = BYTES_LITERAL("/"), .range_end = BYTES_LITERAL("0"), .revision = revision}}};
    assert_int_equal(sim_call(&s, 0, &c), DECREE_ECOMPACTED); /* a new range cannot read it */
    sim_deinit(&s);
}

TEST(large_read, many_large_ranges_are_read_in_turn)
{
    struct sim s;
    struct reader *r = xcalloc(READERS, sizeof(*r));
    unsigned parts = 0, first_done = UINT32_MAX;

    sim_init(&s, 1);
    sim_start(&s, 0);
    scene_fill(&s, 0, KEYS);
    for (size_t i = 0; i < READERS; i++) {
        r[i].order = &parts;
        submit(&s, &r[i]);
    }
    sim_settle(&s);
    while (replica_turn(s.members[0].replica)) {}
    for (size_t i = 0; i < READERS; i++) {
        assert_true(r[i].done);
        assert_int_equal(r[i].status, 0);
        assert_int_equal(r[i].n, KEYS);
        first_done = MIN(first_done, r[i].done_at);
    }
    /* 16 ranges are read at a time. All of them get a part before the first is finished. */
    for (size_t i = 0; i < 16; i++) {
        assert_true(r[i].first_at < first_done);
    }
    assert_true(r[READERS - 1].first_at > first_done); /* the 20th had to wait */
    free(r);
    sim_deinit(&s);
}

TEST(large_read, a_client_with_one_range_overtakes_a_client_with_many)
{
    struct sim s;
    struct reader *many = xcalloc(READERS, sizeof(*many)), one = {0};
    unsigned parts = 0;

    sim_init(&s, 1);
    sim_start(&s, 0);
    scene_fill(&s, 0, KEYS);
    for (size_t i = 0; i < READERS; i++) {
        many[i].order = &parts;
        many[i].call.owner = many;
        submit(&s, &many[i]);
    }
    while (parts < READERS) { /* all places are taken */
        replica_turn(s.members[0].replica);
    }
    one.order = &parts;
    one.call.owner = &one;
    submit(&s, &one);
    while (replica_turn(s.members[0].replica)) {}
    assert_int_equal(one.n, KEYS);
    for (size_t i = 0; i < READERS; i++) {
        assert_int_equal(many[i].n, KEYS);
        assert_true(one.done_at < many[i].done_at);
    }
    free(many);
    sim_deinit(&s);
}

TEST(large_read, many_clients_at_one_address_leave_a_place_for_another_address)
{
    enum { MANY = 40 };
    struct sim s;
    struct reader *many = xcalloc(MANY, sizeof(*many)), one = {0};
    unsigned parts = 0, first_done = UINT_MAX;

    sim_init(&s, 1);
    sim_start(&s, 0);
    scene_fill(&s, 0, KEYS);
    for (size_t i = 0; i < MANY; i++) {
        many[i].order = &parts;
        many[i].call.owner = &many[i];
        many[i].call.host = many;
        submit(&s, &many[i]);
    }
    while (parts < MANY) { /* they have taken all places that they can get */
        replica_turn(s.members[0].replica);
    }
    one.order = &parts;
    one.call.owner = one.call.host = &one;
    submit(&s, &one);
    while (replica_turn(s.members[0].replica)) {}
    for (size_t i = 0; i < MANY; i++) {
        assert_int_equal(many[i].n, KEYS);
        first_done = MIN(first_done, many[i].done_at);
    }
    assert_int_equal(one.n, KEYS);
    assert_true(one.first_at < first_done);
    free(many);
    sim_deinit(&s);
}

TEST(large_read, old_versions_of_a_busy_key_delay_no_other_read)
{
    struct sim s;
    struct reader old = {0};
    struct sim_call get = {
        .call = {.kind = STORE_RANGE, .range = {.key = BYTES_LITERAL("/000000")}}};

    sim_init(&s, 1);
    sim_start(&s, 0);
    scene_fill(&s, 0, 100);
    old.call.range.revision = store_header(s.members[0].replica).revision;
    for (int i = 0; i < KEYS; i++) {
        struct sim_call put = {
            .call = {.kind = STORE_PUT, .put = {.key = BYTES_LITERAL("/000000")}}};

        assert_int_equal(sim_call(&s, 0, &put), 0);
    }
    submit(&s, &old);
    sim_submit(&s, 0, &get);
    while (!get.done) {
        replica_turn(s.members[0].replica);
    }
    assert_false(old.done);
    while (replica_turn(s.members[0].replica)) {}
    assert_true(old.done);
    assert_int_equal(old.status, 0);
    assert_int_equal(old.n, 100);
    assert_int_equal(old.wrong, 0);
    sim_deinit(&s);
}

TEST(large_read, a_cancelled_range_is_read_no_further)
{
    struct sim s;
    struct reader r = {.cancel = true};

    sim_init(&s, 1);
    sim_start(&s, 0);
    scene_fill(&s, 0, KEYS);
    submit(&s, &r);
    sim_settle(&s);
    assert_false(r.done);
    assert_int_equal(r.parts, 1);
    sim_deinit(&s); /* fails if the keyspace still has a reader */
}

TEST(large_read, a_stopping_member_answers_unfinished_ranges)
{
    struct sim s;
    struct reader r = {0};

    sim_init(&s, 1);
    sim_start(&s, 0);
    scene_fill(&s, 0, KEYS);
    submit(&s, &r);
    while (r.parts < 2) {
        (void)replica_turn(s.members[0].replica);
        replica_disk(s.members[0].replica);
    }
    sim_stop(&s, 0);
    assert_true(r.done);
    assert_int_equal(r.status, DECREE_ESTOPPED);
    sim_deinit(&s);
}

/* The snapshot replaces the keyspace. No reply may contain keys of both. */
TEST(large_read, a_received_snapshot_ends_unfinished_ranges)
{
    enum { TERM = 3, INDEX = 1000, SNAP_KEYS = 7 };
    struct sim s;
    struct reader *r = xcalloc(READERS, sizeof(*r)), after = {0};
    _cleanup_strbuf_ struct strbuf header = {0}, piece = {0};
    _cleanup_buf_ struct buf *begin = NULL, *end = snap_end_encode(1);
    struct store *replica;
    size_t whole = 0, ended = 0;

    (void)scene_cluster(&s, 3);
    scene_fill(&s, 0, KEYS);
    replica = s.members[0].replica;
    replica_snapshot_header(replica, replica_cluster_id(replica), &header);
    begin = snap_begin_encode(&(struct snap_begin){.term = store_header(replica).raft_term + TERM,
        .id = {.term = store_header(replica).raft_term + TERM, .index = INDEX},
        .header = strbuf_bytes(&header)});
    strbuf_append_char(&piece, (char)FRAME_SNAP_PIECE);
    replica_snapshot_body(SNAP_KEYS, 1, &piece);
    for (size_t i = 0; i < READERS; i++) {
        r[i].call.range.serializable = true;
        submit(&s, &r[i]);
    }
    while (!r[0].done) {
        (void)replica_turn(replica);
    }
    assert_int_equal(
        replica_stream_frame(replica, s.members[1].id, buf_bytes(begin)), REPLICA_STREAM_GO);
    assert_int_equal(
        replica_stream_frame(replica, s.members[1].id, strbuf_bytes(&piece)), REPLICA_STREAM_GO);
    (void)replica_stream_frame(replica, s.members[1].id, buf_bytes(end));
    while (replica_applied(replica) != INDEX) {
        replica_disk(replica);
        (void)replica_turn(replica);
    }
    for (size_t i = 0; i < READERS; i++) {
        assert_true(r[i].done);
        assert_int_equal(r[i].wrong, 0);
        whole += r[i].status == 0 && r[i].n == KEYS;
        ended += r[i].status == DECREE_ELEADER_CHANGED;
    }
    assert_int_equal(whole + ended, READERS);
    assert_in_range(whole, 1, READERS - 1);
    after.call.range.serializable = true;
    submit(&s, &after);
    (void)replica_turn(replica);
    assert_true(after.done);
    assert_int_equal(after.status, 0);
    assert_int_equal(after.count, 0); /* the snapshot has no keys below "/" */
    free(r);
    sim_deinit(&s);
}

TEST_MAIN(UNIT(large_read, a_large_range_shows_one_revision_while_writes_go_on),
    UNIT(large_read, many_large_ranges_are_read_in_turn),
    UNIT(large_read, a_client_with_one_range_overtakes_a_client_with_many),
    UNIT(large_read, many_clients_at_one_address_leave_a_place_for_another_address),
    UNIT(large_read, old_versions_of_a_busy_key_delay_no_other_read),
    UNIT(large_read, a_cancelled_range_is_read_no_further),
    UNIT(large_read, a_stopping_member_answers_unfinished_ranges),
    UNIT(large_read, a_received_snapshot_ends_unfinished_ranges))
