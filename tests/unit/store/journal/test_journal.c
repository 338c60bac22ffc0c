/* The journal with its thread and real files. This program's pwritev is a disk that can fail. */
#include "unit.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/uio.h>

#include "journal.h"
#include "journal_ring.h"

#define SNAPSHOT "(this member went on from a snapshot)"
#define OVERWRITTEN "(older records were overwritten)"
#define FULL "(the disk was full or has failed)"

static pthread_mutex_t disk = PTHREAD_MUTEX_INITIALIZER; /* locked: it hangs */
static atomic_bool is_full;
static uv_loop_t loop;
static char dir[64];
static struct journal *j;
static const uint8_t zeros[5000];

ssize_t pwritev(int fd, const struct iovec *parts, int n, off_t offset)
{
    (void)pthread_mutex_lock(&disk);
    (void)pthread_mutex_unlock(&disk);
    errno = ENOSPC;
    return is_full || lseek(fd, offset, SEEK_SET) < 0 ? -1 : writev(fd, parts, n);
}

static const char *path(const char *name)
{
    static char text[128];

    (void)snprintf(text, sizeof(text), "%s/journal/%s", dir, name);
    return text;
}

static void reopen(uint64_t mib, uint64_t fork_index)
{
    journal_close(j);
    j = journal_open(&loop, &(struct journal_options){dir, mib << 20, fork_index});
}

static void begin(uint64_t mib)
{
    (void)snprintf(dir, sizeof(dir), "/tmp/decree-journal-XXXXXX");
    assert_non_null(mkdtemp(dir));
    assert_int_equal(uv_loop_init(&loop), 0);
    reopen(mib, 0);
}

static void end(void)
{
    static const char *const names[] = {"keys", "status", "admin", "refusals", ""};

    j = journal_close(j);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        assert_int_equal(remove(path(names[i])), 0);
    }
    assert_int_equal(remove(dir), 0);
}

static void add(enum journal_section section, uint64_t index, int64_t revision, struct bytes key)
{
    struct journal_record r = {.revision = revision};

    journal_record_set(&r, JOURNAL_ACTION, BYTES_LITERAL("put"));
    journal_record_set(&r, JOURNAL_KEY, key);
    journal_record_set(&r, JOURNAL_VALUE, bytes_make(zeros, sizeof(zeros)));
    journal_add(j, section, index, &r);
}

/* Entries with a record each, whose revision is the index. */
static void apply(unsigned from, unsigned to)
{
    for (unsigned i = from; i <= to; i++) {
        add(JOURNAL_KEYS, i, i, BYTES_LITERAL("k"));
        journal_applied(j, i);
    }
}

static struct strbuf found;

static void on_found(void *data, struct bytes records, uint64_t cursor)
{
    strbuf_append_bytes(&found, records);
    *(uint64_t *)data = cursor;
    uv_stop(&loop);
}

/* All records, as runs of revisions and gaps: "<9-7>(why)<3-1>". */
static const char *search(struct journal_filter filter)
{
    static struct strbuf text;
    struct journal_record r;
    int64_t first = 0, last = 0;
    size_t run_at = 0;

    strbuf_clear(&text);
    strbuf_clear(&found);
    do {
        assert_non_null(journal_ask(j, &filter, NULL, on_found, &filter.cursor));
        (void)uv_run(&loop, UV_RUN_DEFAULT);
    } while (filter.cursor != 0);
    for (struct dec d = dec_make(strbuf_bytes(&found)); journal_record_decode(&d, &r);
         last = r.revision) {
        if (!journal_record_has(&r, JOURNAL_ACTION)) {
            strbuf_printf(&text, "(%.*s)", (int)r.sizes[JOURNAL_DETAIL],
                (const char *)r.fields[JOURNAL_DETAIL].data);
            continue;
        }
        if (r.revision != last - 1) {
            first = r.revision;
            run_at = text.len;
        }
        text.len = run_at;
        strbuf_printf(&text, "<%d-%d>", (int)first, (int)r.revision);
    }
    return strbuf_cstr(&text);
}

static const char *all(enum journal_section section)
{
    return search((struct journal_filter){.section = section});
}

static void expect(const char *pattern)
{
    const char *text = all(JOURNAL_KEYS);

    if (fnmatch(pattern, text, 0) != 0) {
        fail_msg("%s is not %s", text, pattern);
    }
}

TEST(journal, a_replay_adds_only_the_missing_records_of_an_entry)
{
    begin(1);
    apply(1, 100);
    add(JOURNAL_KEYS, 101, 101, BYTES_LITERAL("a"));
    reopen(1, 0);
    apply(50, 100);
    add(JOURNAL_KEYS, 101, 101, BYTES_LITERAL("a"));
    add(JOURNAL_KEYS, 101, 102, BYTES_LITERAL("b"));
    expect("<102-1>");
    assert_string_equal(search((struct journal_filter){.limit = 1}), "<102-1>");
    assert_string_equal(all(JOURNAL_ADMIN), ""); /* a quiet section has missed nothing */
    end();
}

TEST(journal, a_snapshot_leaves_a_single_gap)
{
    begin(1);
    apply(1, 3);
    journal_expect(j, 8);
    reopen(1, 0);
    apply(8, 9);
    expect("<9-8>" SNAPSHOT "<3-1>");
    assert_string_equal(all(JOURNAL_ADMIN), SNAPSHOT);
    assert_string_equal(all(JOURNAL_REFUSALS), "");
    end();
}

TEST(journal, a_new_cluster_may_use_old_indexes)
{
    begin(1);
    apply(1, 9);
    reopen(1, 5);
    apply(1, 6);
    expect("<6-5>(a new cluster*)<9-1>");
    end();
}

TEST(journal, a_flood_stays_in_its_section)
{
    begin(1);
    apply(1, 3);
    for (int i = 1; i < 9000; i++) {
        add(JOURNAL_REFUSALS, 0, i, BYTES_LITERAL("k"));
    }
    apply(4, 5);
    expect("<5-1>");
    assert_non_null(strstr(all(JOURNAL_REFUSALS), OVERWRITTEN));
    end();
}

TEST(journal, another_limit_keeps_the_newest_records)
{
    struct stat st;

    begin(2);
    apply(1, 2000);
    reopen(1, 0);
    expect("<2000-1[45]?\?>" OVERWRITTEN);
    assert_int_equal(stat(path("keys"), &st), 0);
    assert_int_equal(st.st_size, 10 * JOURNAL_PAGE_BYTES);
    reopen(8, 0);
    apply(2001, 5000);
    expect("<5000-1[45]?\?>" OVERWRITTEN);
    end();
}

TEST(journal, a_full_disk_leaves_a_gap)
{
    begin(1);
    apply(1, 2);
    expect("<2-1>");
    is_full = true;
    apply(3, 4);
    expect(FULL "<2-1>");
    is_full = false;
    apply(5, 6);
    expect("<6-5>" FULL "<2-1>");
    end();
}

TEST(journal, a_hanging_disk_holds_up_nothing_and_leaves_a_gap)
{
    struct journal_query *queries[5];

    begin(16);
    (void)pthread_mutex_lock(&disk);
    apply(1, 1);
    for (size_t i = 0; i < ARRAY_SIZE(queries); i++) {
        queries[i] = journal_ask(j, &(struct journal_filter){0}, j, on_found, NULL);
        assert_non_null(queries[i]);
    }
    assert_null(journal_ask(j, &(struct journal_filter){0}, j, on_found, NULL));
    apply(2, 9000);
    for (size_t i = 0; i < ARRAY_SIZE(queries); i++) {
        journal_cancel(queries[i]);
    }
    (void)pthread_mutex_unlock(&disk);
    expect("(the disk was too slow)<4??\?-1>");
    apply(9001, 9002);
    expect("<9002-9001>(the disk was too slow)<4??\?-1>");
    end();
}

TEST(journal, a_corrupt_page_is_a_gap)
{
    _cleanup_close_ int fd = -1;

    begin(1);
    apply(1, 150);
    expect("<150-1>");
    fd = open(path("keys"), O_WRONLY | O_CLOEXEC);
    assert_int_equal(pwrite(fd, "x", 1, JOURNAL_PAGE_BYTES + 500), 1);
    expect("<150-123>(*corrupt)<61-1>");
    reopen(1, 0);
    expect("<150-123>(*lost)<61-1>");
    end();
}

TEST(journal, a_cut_key_is_not_shown_to_readers_of_its_start)
{
    struct journal_filter filter = {.key = bytes_make(zeros, JOURNAL_KEY_BYTES_MAX)};

    begin(1);
    add(JOURNAL_KEYS, 1, 1, bytes_make(zeros, sizeof(zeros)));
    assert_string_equal(search(filter), "");
    filter.range_end = bytes_make(zeros, JOURNAL_KEY_BYTES_MAX + 1);
    assert_string_equal(search(filter), "");
    filter.range_end = BYTES_LITERAL("a");
    assert_string_equal(search(filter), "<1-1>");
    end();
}

/* The last test: the disk never comes back. */
TEST(journal, a_hanging_disk_does_not_prevent_the_end)
{
    begin(1);
    (void)pthread_mutex_lock(&disk);
    apply(1, 1);
    end();
}

TEST_MAIN(UNIT(journal, a_replay_adds_only_the_missing_records_of_an_entry),
    UNIT(journal, a_snapshot_leaves_a_single_gap), UNIT(journal, a_new_cluster_may_use_old_indexes),
    UNIT(journal, a_flood_stays_in_its_section),
    UNIT(journal, another_limit_keeps_the_newest_records), UNIT(journal, a_full_disk_leaves_a_gap),
    UNIT(journal, a_hanging_disk_holds_up_nothing_and_leaves_a_gap),
    UNIT(journal, a_corrupt_page_is_a_gap),
    UNIT(journal, a_cut_key_is_not_shown_to_readers_of_its_start),
    UNIT(journal, a_hanging_disk_does_not_prevent_the_end))
