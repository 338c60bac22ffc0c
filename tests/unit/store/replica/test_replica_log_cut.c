/* A member whose log has an entry that no version can read starts again after a cut, and nothing
 * that was acknowledged is lost. */
#include "log_cut.h"

#include <stdio.h>

#include "entry_codec.h"
#include "replica_impl.h"
#include "replica_scene.h"
#include "unit.h"

enum { BAD_PUT = ENTRY_PUT, BAD_TYPE = 200 };

static void on_done(struct wal_append_req *req, int status)
{
    *(int *)req->data = status;
}

static struct buf *good_put(void)
{
    struct entry e = {
        .type = ENTRY_PUT, .put = {.key = BYTES_LITERAL("/behind"), .value = BYTES_LITERAL("x")}};
    struct buf *b = NULL;

    assert_int_equal(entry_encode(&e, &b), 0);
    return b;
}

/* Writes entries into the log of a stopped member, from index `from` on, or from its end on if that
 * is 0. The first entry has this type and no body. Returns its index. */
static uint64_t append(struct sim *s, size_t i, uint64_t from, size_t n, uint8_t type)
{
    struct wal_options o = {.dir = "mem", .disk = wal_mem_disk(s->members[i].mem)};
    struct wal_recovery rec;
    struct wal_entry entries[64];
    int status = 1;
    struct wal_append_req req = {
        .entries = entries, .n_entries = n, .cb = on_done, .data = &status};
    struct wal *w = NULL;

    assert_true(n <= ARRAY_SIZE(entries));
    assert_int_equal(wal_open(&o, &w, &rec, NULL), 0);
    from = from != 0 ? from : rec.entries[rec.n_entries - 1].index + 1;
    for (size_t k = 0; k < n; k++) {
        entries[k] = (struct wal_entry){.index = from + k,
            .term = rec.term,
            .type = RAFT_ENTRY_NORMAL,
            .payload = k == 0 ? buf_copy(bytes_make(&type, 1)) : good_put()};
    }
    assert_int_equal(wal_append(w, &req), 0);
    while (status == 1) {
        wal_poll(w);
    }
    assert_int_equal(status, 0);
    wal_recovery_deinit(&rec);
    wal_close(w);
    for (size_t k = 0; k < n; k++) {
        buf_unref(entries[k].payload);
    }
    return from;
}

static int cut(struct sim *s, size_t i, bool all_members, struct log_cut *ret, struct err *reterr)
{
    return log_cut(wal_mem_disk(s->members[i].mem), "mem", all_members, ret, reterr);
}

static void count_damaged(void *data, const char *name, uint64_t bytes _unused_)
{
    *(size_t *)data += strstr(name, ".damaged") != NULL;
}

static size_t copies(struct sim *s, size_t i)
{
    struct wal_disk *d = wal_mem_disk(s->members[i].mem);
    size_t n = 0;

    assert_int_equal(d->ops->list(d, WAL_DIR_LOG, count_damaged, &n), 0);
    return n;
}

TEST(log_cut, a_lone_member_goes_on_before_the_entry)
{
    struct sim s;
    struct sim_call c = {0};
    struct log_cut found;
    uint64_t bad;

    sim_init(&s, 1);
    sim_start(&s, 0);
    (void)sim_elect(&s);
    assert_int_equal(sim_put(&s, 0, "/k", "kept"), 0);
    sim_stop(&s, 0);
    assert_int_equal(cut(&s, 0, false, &found, NULL), 0);
    assert_int_equal(found.from, 0);
    assert_int_equal(copies(&s, 0), 0);

    bad = append(&s, 0, 0, 3, BAD_PUT);
    assert_int_equal(cut(&s, 0, false, &found, NULL), 0);
    assert_int_equal(found.from, bad);
    assert_int_equal(found.to, bad + 2);
    assert_false(found.repairs);
    assert_int_equal(copies(&s, 0), 1);

    sim_start(&s, 0);
    (void)sim_elect(&s);
    assert_int_equal(sim_get(&s, 0, "/k", &c), 0);
    assert_string_equal(c.value, "kept");
    assert_int_equal(sim_put(&s, 0, "/k", "new"), 0);
    assert_int_equal(mvcc_keys(s.members[0].replica->mvcc), 1);
    sim_deinit(&s);
}

TEST(log_cut, one_of_three_gets_the_entries_back_before_it_votes)
{
    struct sim s;
    struct log_cut found;
    size_t leader = scene_three_at_rest(&s), other = (leader + 1) % 3;

    sim_stop(&s, other);
    (void)append(&s, other, 0, 2, BAD_PUT);
    assert_int_equal(cut(&s, other, false, &found, NULL), 0);
    assert_true(found.repairs);
    sim_start(&s, other);
    assert_true(s.members[other].replica->status.repairing);
    assert_int_equal(sim_put(&s, leader, "/k", "1"), 0);
    sim_run(&s, 3000);
    assert_false(s.members[other].replica->status.repairing);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

TEST(log_cut, a_member_with_an_uncommitted_unreadable_entry_does_not_start)
{
    _cleanup_err_ struct err corrupt = {0}, unknown = {0};
    struct sim s;
    uint64_t bad;

    (void)scene_three_at_rest(&s);
    sim_stop(&s, 0);
    bad = append(&s, 0, 0, 2, BAD_PUT);
    assert_int_equal(sim_try_start(&s, 0, "m0", NULL, &corrupt), DECREE_ECORRUPT);
    assert_non_null(strstr(corrupt.text, "\"decreed log cut mem\""));
    (void)append(&s, 0, bad, 2, BAD_TYPE);
    assert_int_equal(sim_try_start(&s, 0, "m0", NULL, &unknown), DECREE_ECORRUPT);
    assert_non_null(strstr(unknown.text, "upgrade this member"));
    sim_deinit(&s);
}

TEST(log_cut, all_members_can_forget_an_entry_of_all)
{
    struct sim s;
    struct log_cut found;

    (void)scene_three_at_rest(&s);
    for (size_t i = 0; i < 3; i++) {
        sim_stop(&s, i);
        (void)append(&s, i, 0, 2, BAD_PUT);
        assert_int_equal(cut(&s, i, true, &found, NULL), 0);
        assert_false(found.repairs);
    }
    scene_start_all(&s);
    assert_int_equal(sim_put(&s, sim_elect(&s), "/k", "1"), 0);
    sim_run(&s, 1000);
    sim_assert_equal(&s);
    sim_deinit(&s);
}

static void refuses(struct sim *s, const char *why)
{
    _cleanup_err_ struct err e = {0};
    struct log_cut found;

    assert_int_equal(cut(s, 0, true, &found, &e), DECREE_EINVALID_CONFIG);
    assert_non_null(strstr(e.text, why));
    assert_int_equal(copies(s, 0), 0);
}

TEST(log_cut, applied_entries_and_entries_of_newer_versions_stay)
{
    struct sim s;
    uint64_t applied;

    sim_init(&s, 1);
    sim_start(&s, 0);
    (void)sim_elect(&s);
    scene_put_many(&s, 0, 10, 10);
    applied = replica_applied(s.members[0].replica);
    sim_stop(&s, 0);
    (void)append(&s, 0, 0, 2, BAD_TYPE);
    refuses(&s, "start that version");
    (void)append(&s, 0, applied, 2, BAD_PUT);
    refuses(&s, "applied here before");
    sim_deinit(&s);
}

struct newest {
    char name[80];
    size_t len;
};

static void note_newest(
    void *data, enum wal_dir dir, const char *name, uint64_t file _unused_, struct bytes now)
{
    struct newest *newest = data;

    if (dir == WAL_DIR_SNAP && strcmp(name, newest->name) > 0) {
        (void)snprintf(newest->name, sizeof(newest->name), "%s", name);
        newest->len = now.len;
    }
}

/* Under constant load, the log itself does not say what is applied. */
TEST(log_cut, entries_in_a_damaged_snapshot_stay)
{
    struct newest newest = {0};
    struct sim s;
    uint64_t last;

    sim_init(&s, 1);
    s.snapshot_count = 20;
    sim_start(&s, 0);
    (void)sim_elect(&s);
    scene_put_many(&s, 0, 50, 10);
    sim_run(&s, 1000);
    last = replica_snapshot_index(s.members[0].replica);
    sim_kill(&s, 0);
    wal_mem_files(s.members[0].mem, note_newest, &newest);
    wal_mem_bytes(s.members[0].mem, WAL_DIR_SNAP, newest.name)->data[newest.len / 2] ^= 1;
    (void)append(&s, 0, last - 2, 10, BAD_PUT);
    refuses(&s, "applied here before");
    sim_deinit(&s);
}

TEST_MAIN(UNIT(log_cut, a_lone_member_goes_on_before_the_entry),
    UNIT(log_cut, one_of_three_gets_the_entries_back_before_it_votes),
    UNIT(log_cut, a_member_with_an_uncommitted_unreadable_entry_does_not_start),
    UNIT(log_cut, all_members_can_forget_an_entry_of_all),
    UNIT(log_cut, applied_entries_and_entries_of_newer_versions_stay),
    UNIT(log_cut, entries_in_a_damaged_snapshot_stay))
