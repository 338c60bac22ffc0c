/* Starts from corrupt snapshots, and from logs which no member wrote. */
#include <string.h>

#include "replica_scene.h"
#include "replica_snapshot.h"
#include "snap_file.h"
#include "unit.h"
#include "wal.h"

static uint8_t *snapshot_bytes(struct sim *s, uint64_t index, size_t *ret_len)
{
    for (uint64_t term = 1; term < 100; term++) {
        char name[SNAP_NAME_MAX];
        struct strbuf *b;

        snap_file_name(name, (struct wal_snapshot_id){.term = term, .index = index});
        b = wal_mem_bytes(s->members[0].mem, WAL_DIR_SNAP, name);
        if (b != NULL) {
            *ret_len = b->len;
            return b->data;
        }
    }
    fail();
    return NULL;
}

TEST(startup, an_older_snapshot_and_the_log_replace_a_corrupt_one)
{
    uint64_t first, second, third, revision;
    struct sim_call c;
    struct sim s;
    uint8_t *b;
    size_t len;

    sim_init(&s, 1);
    s.snapshot_count = 60;
    s.snapshot_keep = 5;
    sim_start(&s, 0);
    scene_put_many(&s, 0, 70, 100);
    first = replica_snapshot_index(s.members[0].replica);
    scene_put_many(&s, 0, 70, 100);
    second = replica_snapshot_index(s.members[0].replica);
    assert_true(first > 0 && second > first);
    assert_int_equal(sim_get(&s, 0, "/k1", &c), 0);
    revision = (uint64_t)c.header.revision;
    sim_kill(&s, 0);
    b = snapshot_bytes(&s, second, &len);
    b[len / 2] ^= 1;
    sim_start(&s, 0);
    sim_run(&s, 100);
    assert_int_equal(sim_get(&s, 0, "/k1", &c), 0);
    assert_int_equal(c.header.revision, revision);
    third = replica_snapshot_index(s.members[0].replica);
    assert_true(third > second); /* the start replaces the corrupt snapshot at once */
    sim_kill(&s, 0);
    b = snapshot_bytes(&s, first, &len);
    b[len / 2] ^= 1;
    b = snapshot_bytes(&s, third, &len);
    b[len / 2] ^= 1; /* both snapshots are corrupt, but the log still has all entries */
    sim_start(&s, 0);
    sim_run(&s, 100);
    assert_int_equal(sim_get(&s, 0, "/k1", &c), 0);
    assert_int_equal(c.header.revision, revision);
    sim_deinit(&s);
}

static void on_written(void *data, int status, const char *text)
{
    (void)text;
    *(int *)data = status;
}

/* Puts a snapshot file with valid checksums and this content into a data directory. The member must
 * refuse to start, with `words` in the error. */
static void start_from(struct bytes header, struct bytes body, const char *words)
{
    _cleanup_err_ struct err e = {0};
    struct sim s;
    struct wal_options o = {.dir = "mem", .segment_bytes = 1 << 20};
    struct wal_recovery rec;
    struct wal *w = NULL;
    struct snap_writer *writer = NULL;
    struct buf *piece = buf_copy(body);
    int status = 1;

    sim_init(&s, 1);
    sim_start(&s, 0);
    scene_put_many(&s, 0, 3, 10);
    sim_kill(&s, 0);
    o.disk = wal_mem_disk(s.members[0].mem);
    assert_int_equal(wal_open(&o, &w, &rec, NULL), 0);
    assert_int_equal(snap_writer_open(w, (struct wal_snapshot_id){.index = 100, .term = 50}, header,
                         &writer, NULL),
        0);
    snap_writer_write(writer, piece);
    snap_writer_finish(writer, on_written, &status);
    wal_poll(w);
    assert_int_equal(status, 0);
    (void)wal_close(w);
    wal_recovery_deinit(&rec);
    buf_unref(piece);
    assert_true(sim_try_start(&s, 0, "m0", NULL, &e) < 0);
    if (strstr(e.text, words) == NULL || strstr(e.text, "snapshot 100 in mem") == NULL) {
        fail_msg("said: %s", e.text);
    }
    s.members[0].replica = NULL;
    sim_deinit(&s);
}

TEST(startup, a_start_names_the_snapshot_that_it_cannot_read)
{
    static const uint8_t noise[5000] = {9, 9, 9};
    _cleanup_strbuf_ struct strbuf header = {0}, body = {0};
    struct sim s;

    start_from(BYTES_LITERAL("\x07"), BYTES_LITERAL("b"), "version 7");
    start_from(BYTES_LITERAL("\x01?"), BYTES_LITERAL("b"), "header cannot be read");
    sim_init(&s, 1);
    sim_start(&s, 0);
    replica_snapshot_header(
        s.members[0].replica, replica_cluster_id(s.members[0].replica), &header);
    sim_deinit(&s);
    replica_snapshot_body(5, 100, &body);
    start_from(strbuf_bytes(&header), bytes_make(body.data, body.len - 30),
        "snapshot is corrupt: it ends");
    start_from(strbuf_bytes(&header), bytes_make(noise, sizeof(noise)), "corrupt");
}

static void on_appended(struct wal_append_req *req, int status)
{
    *(int *)req->data = status;
}

/* The first entry is no configuration, or one without a list of members. */
TEST(startup, a_log_without_members_in_its_first_entry_is_refused)
{
    static const uint8_t types[] = {RAFT_ENTRY_NORMAL, RAFT_ENTRY_CONF, RAFT_ENTRY_CONF};
    static const char *const payloads[] = {"", "no configuration", "\x01\x01\x05\0\0\0\0\0\0\0\0"};
    static const size_t lens[] = {0, 16, 11};

    for (size_t i = 0; i < ARRAY_SIZE(types); i++) {
        struct sim s;
        _cleanup_err_ struct err e = {0};
        struct wal_options o = {.dir = "mem", .segment_bytes = 1 << 20};
        struct buf *payload = buf_copy(bytes_make(payloads[i], lens[i]));
        struct wal_entry entry = {.index = 1, .term = 1, .type = types[i], .payload = payload};
        int status = 1;
        struct wal_append_req req = {
            .entries = &entry, .n_entries = 1, .cb = on_appended, .data = &status};
        struct wal_recovery rec;
        struct wal *w = NULL;

        sim_init(&s, 1);
        o.disk = wal_mem_disk(s.members[0].mem);
        assert_int_equal(wal_open(&o, &w, &rec, NULL), 0);
        assert_int_equal(wal_create(w, (struct wal_identity){1, 1}, NULL), 0);
        assert_int_equal(wal_append(w, &req), 0);
        wal_poll(w);
        assert_int_equal(status, 0);
        (void)wal_close(w);
        wal_recovery_deinit(&rec);
        buf_unref(payload);
        assert_int_equal(sim_try_start(&s, 0, "m0", NULL, &e), DECREE_ECORRUPT);
        assert_non_null(e.text);
        s.members[0].replica = NULL;
        sim_deinit(&s);
    }
}

static int read_locally(struct sim *s, size_t i, struct sim_call *c)
{
    *c = (struct sim_call){
        .call = {.kind = STORE_RANGE, .range = {.key = BYTES_LITERAL("/a"), .serializable = true}}};
    return sim_call(s, i, c);
}

TEST(startup, a_stopped_member_has_its_keys_again_without_a_leader)
{
    struct sim s;
    struct sim_call c;

    assert_int_equal(sim_put(&s, scene_three_at_rest(&s), "/a", "1"), 0);
    sim_run(&s, 500);
    for (size_t i = 0; i < 3; i++) {
        sim_stop(&s, i);
    }
    sim_start(&s, 0);
    sim_settle(&s);
    assert_int_equal(read_locally(&s, 0, &c), 0);
    assert_string_equal(c.value, "1");
    sim_deinit(&s);
}

TEST(startup, a_killed_member_shows_no_older_keys)
{
    struct sim s;
    struct sim_call c;

    assert_int_equal(sim_put(&s, scene_three_at_rest(&s), "/a", "1"), 0);
    sim_run(&s, 500);
    for (size_t i = 0; i < 3; i++) {
        sim_kill(&s, i);
    }
    sim_start(&s, 0);
    assert_true(read_locally(&s, 0, &c) < 0);
    sim_start(&s, 1);
    assert_int_equal(read_locally(&s, 0, &c), 0);
    assert_string_equal(c.value, "1");
    sim_deinit(&s);
}

TEST_MAIN(UNIT(startup, a_stopped_member_has_its_keys_again_without_a_leader),
    UNIT(startup, a_killed_member_shows_no_older_keys),
    UNIT(startup, an_older_snapshot_and_the_log_replace_a_corrupt_one),
    UNIT(startup, a_start_names_the_snapshot_that_it_cannot_read),
    UNIT(startup, a_log_without_members_in_its_first_entry_is_refused))
