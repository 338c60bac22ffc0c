#include "unit.h"

#include <fcntl.h>

#include "record_store.h"
#include "splitmix.h"

enum { PATHS = 8 };

struct host {
    char top[64];
    struct state_dir dir;
    uint64_t digests[PATHS]; /* the model; 0: no record */
};

static void reopen(struct host *h)
{
    record_store_close(&h->dir);
    assert_int_equal(record_store_open(&h->dir, NULL), 0);
}

static void set_up(struct host *h)
{
    *h = (struct host){.top = "/tmp/decree-test-records-XXXXXX"};
    assert_non_null(mkdtemp(h->top));
    state_dir_init(&h->dir, h->top);
    assert_int_equal(state_dir_open(&h->dir, NULL), 0);
    reopen(h);
}

static void tear_down(struct host *h)
{
    record_store_close(&h->dir);
    state_dir_close(&h->dir);
    assert_int_equal(dir_remove_at(AT_FDCWD, h->top), 0);
}

/* Each bit of `choice` stands for a path. */
static void commit(struct host *h, uint64_t choice, uint64_t digest)
{
    _cleanup_record_set_ struct record_set s = {.revision = 1};

    for (size_t i = 0; i < PATHS; i++) {
        _cleanup_free_ char *path = xasprintf("/etc/%zu", i);
        const struct path_record draft = {path, digest != 0 ? PATH_MANAGED : PATH_FORGOTTEN, "web",
            "", path, "", .digest = digest};

        if ((choice >> i & 1) != 0) {
            record_set_put(&s, path_record_new(&draft));
            h->digests[i] = digest;
        }
    }
    assert_int_equal(record_store_commit(&h->dir, "web", &s, false), 0);
}

static void assert_model(const struct host *h, const char *service)
{
    _cleanup_record_set_ struct record_set s = record_store_select(&h->dir, service, NULL, 0);

    for (size_t i = 0; i < PATHS; i++) {
        _cleanup_free_ char *path = xasprintf("/etc/%zu", i);
        const struct path_record *r = record_set_find(&s, path);

        assert_int_equal(r != NULL ? r->digest : 0, h->digests[i]);
    }
}

static size_t read_log(const struct host *h, struct strbuf *log)
{
    strbuf_clear(log);
    assert_int_equal(file_read_at(h->dir.fd, RECORD_STORE_FILE, SIZE_MAX / 2, log, NULL), 0);
    return log->len;
}

TEST(record_store, random_commits_survive_restarts_in_a_short_log)
{
    _cleanup_(tear_down) struct host h;
    _cleanup_strbuf_ struct strbuf log = {0};

    set_up(&h);
    for (uint64_t step = 0; step < 2000; step++) {
        commit(&h, splitmix_mix(step), step % 5);
        if (step % 97 == 0) {
            reopen(&h);
        }
        assert_model(&h, "web");
    }
    assert_in_range(read_log(&h, &log), 1, 70 * 1024);
    assert_int_equal(record_store_remove_service(&h.dir, "web"), 0);
    reopen(&h);
    assert_int_equal(record_store_service(&h.dir, "web").revision, 0);
    assert_model(&h, "renamed");
}

TEST(record_store, a_torn_commit_counts_for_none_of_its_paths)
{
    _cleanup_(tear_down) struct host h;
    _cleanup_strbuf_ struct strbuf log = {0};
    size_t len;

    set_up(&h);
    commit(&h, 3, 1);
    len = read_log(&h, &log);
    commit(&h, 3, 2);
    h.digests[0] = h.digests[1] = 1;
    for ((void)read_log(&h, &log); len < log.len; len++) {
        assert_int_equal(file_write_at(h.dir.fd, RECORD_STORE_FILE, bytes_make(log.data, len)), 0);
        reopen(&h);
        commit(&h, 4, len);
        reopen(&h);
        assert_model(&h, "web");
    }
}

TEST(record_store, a_flipped_bit_costs_no_later_commit)
{
    _cleanup_(tear_down) struct host h;
    _cleanup_strbuf_ struct strbuf log = {0};

    set_up(&h);
    commit(&h, 1, 1);
    commit(&h, 2, 2);
    (void)read_log(&h, &log);
    log.data[log.len / 4] ^= 1;
    assert_int_equal(file_write_at(h.dir.fd, RECORD_STORE_FILE, strbuf_bytes(&log)), 0);
    reopen(&h);
    h.digests[0] = 0;
    assert_model(&h, "web");
}

TEST_MAIN(UNIT(record_store, random_commits_survive_restarts_in_a_short_log),
    UNIT(record_store, a_torn_commit_counts_for_none_of_its_paths),
    UNIT(record_store, a_flipped_bit_costs_no_later_commit))
