/* Torn or corrupt: the remains of a crash are cut off, and nothing acknowledged is lost by it. Any
 * change of confirmed data is reported as corruption. */
#include "wal_fixture.h"

#include "codec.h"
#include "splitmix.h"
#include "wal_scan.h"

enum { PAYLOAD = 90, RECORD = 48 + 96, FLIPS = 1000 };

/* A log with n entries in one segment. Its last two batches, of one entry each, lie at
 * [*ret_second_last, *ret_end). No record confirms the last batch. */
static struct wal_mem *make_log(size_t n, size_t *ret_second_last, size_t *ret_end)
{
    struct wal_mem *m = wal_mem_new(5);
    struct wal_recovery rec;
    struct wal *w = fixture_open(m, &rec);

    fixture_hard(w, 2, FIXTURE_VOTE);
    for (size_t i = 1; i <= n; i++) {
        fixture_append(w, 2, i, 1, PAYLOAD);
    }
    /* header page, HEAD, CONFIRM, HARD, entries */
    *ret_end = WAL_RECORDS_START + (48 + 48) + 48 + 48 + n * RECORD;
    *ret_second_last = *ret_end - 2 * RECORD;
    return fixture_kill(m, w, &rec);
}

/* Opens a damaged copy: it must have exactly `want` entries, and the log must work. */
static void check_boots(struct wal_mem *damaged, size_t want)
{
    struct wal_recovery rec;
    struct wal *w = fixture_open(damaged, &rec);

    assert_int_equal(rec.n_entries, want);
    assert_int_equal(rec.term, 2);
    assert_int_equal(rec.vote, FIXTURE_VOTE);
    for (size_t i = 0; i < rec.n_entries; i++) {
        fixture_check_entry(&rec.entries[i], i + 1, 2, PAYLOAD);
    }
    fixture_append(w, 3, want + 1, 2, PAYLOAD);
    fixture_close(w, &rec);
    w = fixture_open(damaged, &rec);
    assert_int_equal(rec.n_entries, want + 2);
    fixture_check_entry(&rec.entries[want + 1], want + 2, 3, PAYLOAD);
    assert_int_equal(rec.torn_bytes, 0);
    fixture_close(w, &rec);
    (void)wal_mem_free(damaged);
}

/* Opens a damaged copy: the error must name file and offset, and nothing on disk may change. */
static void check_refused(struct wal_mem *damaged)
{
    _cleanup_err_ struct err e = {0};
    struct wal_recovery rec;
    struct wal *w = NULL;
    uint64_t ops = wal_mem_ops(damaged);
    int rc = wal_mem_open(damaged, &w, &rec, &e);

    assert_int_equal(rc, DECREE_ECORRUPT);
    assert_non_null(strstr(e.text, ".seg: "));
    assert_non_null(strstr(e.text, "offset "));
    assert_true(wal_mem_ops(damaged) == ops);
    (void)wal_mem_free(damaged);
}

enum damage { CUT, ZEROS, GARBAGE };

/* Damages the bytes from `at` to `end`. CUT truncates the file. */
static struct wal_mem *damage_tail(const struct wal_mem *m, enum damage how, size_t at, size_t end)
{
    struct wal_mem *copy = wal_mem_clone(m);
    struct strbuf *b = fixture_segment(copy);
    uint64_t x = at;

    for (size_t i = at; i < end; i++) {
        b->data[i] = how == GARBAGE ? (uint8_t)splitmix_next(&x) : 0;
    }
    if (how == CUT) {
        b->len = at;
    }
    return copy;
}

/* Damages the tail from each byte of the last two records on. Undamaged records must survive,
 * including a record whose damage changed nothing (zeros over zeros). */
static void each_byte_of_the_last_two(struct wal_mem *m, size_t n, size_t end)
{
    size_t first = end - 2 * RECORD;

    for (size_t at = first; at < end; at++) {
        for (enum damage how = CUT; how <= GARBAGE; how++) {
            struct wal_mem *copy = damage_tail(m, how, at, end);
            size_t there = fixture_segment(copy)->len;
            size_t whole = n - 2;

            while (whole < n && there >= first + (whole + 3 - n) * RECORD &&
                memcmp(fixture_bytes(copy), fixture_bytes(m), first + (whole + 3 - n) * RECORD) ==
                    0) {
                whole++;
            }
            check_boots(copy, whole);
        }
    }
}

TEST(wal, a_tail_torn_at_any_byte_of_the_last_two_records_is_cut_off)
{
    size_t second_last, end;
    struct wal_mem *m = make_log(12, &second_last, &end);

    each_byte_of_the_last_two(m, 12, end);
    (void)wal_mem_free(m);
}

TEST(wal, a_batch_of_two_torn_at_any_byte_is_cut_off)
{
    struct wal_mem *m = wal_mem_new(5);
    struct wal_recovery rec;
    struct wal *w = fixture_open(m, &rec);

    fixture_hard(w, 2, FIXTURE_VOTE);
    fixture_append(w, 2, 1, 1, PAYLOAD);
    fixture_append(w, 2, 2, 2, PAYLOAD);
    m = fixture_kill(m, w, &rec);
    each_byte_of_the_last_two(m, 3, WAL_RECORDS_START + 96 + 48 + 48 + 3 * RECORD);
    (void)wal_mem_free(m);
}

/* The last batch covers many sectors; each of them is lost once. */
TEST(wal, a_lost_sector_of_the_last_batch_is_a_torn_write)
{
    struct wal_mem *m = wal_mem_new(5);
    struct wal_recovery rec;
    struct wal *w = fixture_open(m, &rec);
    size_t start = WAL_RECORDS_START + 96 + 48 + 48 + 3 * RECORD, end = start + 40 * RECORD;

    fixture_hard(w, 2, FIXTURE_VOTE);
    fixture_append(w, 2, 1, 3, PAYLOAD);
    fixture_append(w, 2, 4, 40, PAYLOAD);
    m = fixture_kill(m, w, &rec);
    for (size_t sector = start / 512; sector * 512 < end; sector++) {
        struct wal_mem *copy = wal_mem_clone(m);
        size_t from = MAX(sector * 512, start), to = MIN((sector + 1) * 512, end);

        memset(fixture_bytes(copy) + from, 0, to - from);
        check_boots(copy, 3 + (from - start) / RECORD);
    }
    (void)wal_mem_free(m);
}

/* The same for all positions of the last two records relative to the sectors. After PERIOD records
 * the positions repeat. */
TEST(wal, a_lost_sector_is_a_torn_write_at_every_position_of_the_records)
{
    enum { START = WAL_RECORDS_START + 96 + 48 + 48, PERIOD = 32 };

    _Static_assert(PERIOD * RECORD % 512 == 0, "the same place again");
    for (size_t before = 1; before <= PERIOD; before++) {
        struct wal_mem *m = wal_mem_new(5);
        struct wal_recovery rec;
        struct wal *w = fixture_open(m, &rec);
        size_t start = START + before * RECORD, end = start + 2 * RECORD;

        fixture_hard(w, 2, FIXTURE_VOTE);
        fixture_append(w, 2, 1, before, PAYLOAD);
        fixture_append(w, 2, before + 1, 2, PAYLOAD);
        m = fixture_kill(m, w, &rec);
        for (size_t sector = start / 512; sector * 512 < end; sector++) {
            size_t from = MAX(sector * 512, start), to = MIN((sector + 1) * 512, end);

            for (enum damage how = ZEROS; how <= GARBAGE; how++) {
                check_boots(damage_tail(m, how, from, to), before + (from - start) / RECORD);
            }
        }
        (void)wal_mem_free(m);
    }
}

/* Behind the cut there are still valid records of the torn batch, with the right next index. They
 * must not return when new records of the same length fill the gap before them. The log pads pages
 * with zeros, so this takes records which end exactly at the end of a page. */
TEST(wal, records_behind_a_torn_one_never_return)
{
    enum { SMALL = 16, SMALL_RECORD = 64, START = WAL_RECORDS_START + 96 + 48 + 48 };
    enum { PAGE_END = 8192, FIT = (PAGE_END - START) / SMALL_RECORD };
    enum { WITH_BODY = (PAGE_END - START - 2 * 96 - FIT * 48) / SMALL };
    struct wal_mem *m = wal_mem_new(5);
    struct wal_recovery rec;
    struct wal *w = fixture_open(m, &rec);
    const uint8_t *remains;

    _Static_assert((PAGE_END - START) % SMALL_RECORD == 0, "a record begins with the page");
    fixture_hard(w, 2, FIXTURE_VOTE);
    fixture_append(w, 2, 1, FIT + 3, SMALL);
    m = fixture_kill(m, w, &rec);
    memset(fixture_bytes(m) + START, 0, SMALL_RECORD);
    w = fixture_open(m, &rec);
    assert_int_equal(rec.n_entries, 0);
    assert_true(rec.torn_bytes > PAGE_END - START);
    m = fixture_kill(m, w, &rec);
    /* Each of the two starts has written OPEN and CONFIRM there, 96 bytes. */
    w = fixture_open(m, &rec);
    assert_int_equal(rec.n_entries, 0);
    assert_int_equal(rec.torn_bytes, 0);
    fixture_append(w, 2, 1, WITH_BODY, SMALL);
    fixture_append(w, 2, WITH_BODY + 1, FIT - WITH_BODY, 0);
    m = fixture_kill(m, w, &rec);
    remains = fixture_bytes(m) + PAGE_END;
    assert_int_equal(remains[16], WAL_RECORD_ENTRY);
    assert_int_equal(get_u64(remains + 24), FIT + 1);
    w = fixture_open(m, &rec);
    assert_int_equal(rec.n_entries, FIT);
    fixture_close(w, &rec);
    (void)wal_mem_free(m);
}

/* ---- corruption ---- */

/* At least three segments; the last batch is confirmed. *ret_segments counts the segments with
 * records. */
static struct wal_mem *make_long_log(uint64_t *ret_segments)
{
    struct wal_mem *m = wal_mem_new(9);
    struct wal_recovery rec;
    struct wal *w = fixture_open(m, &rec);
    char name[WAL_SEGMENT_NAME_MAX];

    fixture_hard(w, 2, FIXTURE_VOTE);
    for (size_t i = 0; i < 60; i++) {
        fixture_append(w, 2, 1 + 4 * i, 4, PAYLOAD + i % 7);
    }
    fixture_close(w, &rec);
    for (*ret_segments = 0;; (*ret_segments)++) {
        wal_segment_name(name, WAL_NAME_SEGMENT, *ret_segments + 1);
        if (wal_mem_bytes(m, WAL_DIR_LOG, name) == NULL) {
            break;
        }
    }
    (*ret_segments)--; /* the last segment is only prepared */
    return m;
}

TEST(wal, each_of_1000_flipped_bits_of_confirmed_data_is_found)
{
    uint64_t segments, x = 1;
    struct wal_mem *m = make_long_log(&segments);

    assert_true(segments >= 3);
    for (int i = 0; i < FLIPS; i++) {
        struct wal_mem *copy = wal_mem_clone(m);
        char name[WAL_SEGMENT_NAME_MAX];
        struct strbuf *b;
        size_t end;

        wal_segment_name(name, WAL_NAME_SEGMENT, 1 + splitmix_next(&x) % segments);
        b = wal_mem_bytes(copy, WAL_DIR_LOG, name);
        end = fixture_records_end(b) - 48; /* the final CONFIRM record holds no data */
        end -= WAL_RECORDS_START;          /* the header page has copies: test_wal_repair.c */
        b->data[WAL_RECORDS_START + splitmix_next(&x) % end] ^=
            (uint8_t)(1u << (splitmix_next(&x) % 8));
        check_refused(copy);
    }
    (void)wal_mem_free(m);
}

TEST(wal, each_flipped_bit_of_a_record_header_is_found)
{
    size_t second_last, end;
    struct wal_mem *m = make_log(5, &second_last, &end);

    for (size_t bit = 0; bit < 48 * 8; bit++) {
        struct wal_mem *copy = wal_mem_clone(m);

        fixture_bytes(copy)[second_last + bit / 8] ^= (uint8_t)(1u << (bit % 8));
        check_refused(copy);
    }
    (void)wal_mem_free(m);
}

TEST(wal, a_changed_length_or_type_is_corruption)
{
    static const uint32_t lengths[] = {0, 1, 8, 89, 91, 4096, 1 << 20, UINT32_MAX};
    size_t second_last, end;
    struct wal_mem *m = make_log(5, &second_last, &end);

    for (size_t i = 0; i < ARRAY_SIZE(lengths); i++) {
        struct wal_mem *copy = wal_mem_clone(m);

        put_u32(fixture_bytes(copy) + second_last + 12, lengths[i]);
        check_refused(copy);
    }
    for (unsigned type = 0; type < 256; type++) {
        struct wal_mem *copy = wal_mem_clone(m);

        fixture_bytes(copy)[second_last + 16] = (uint8_t)type;
        if (type == WAL_RECORD_ENTRY) {
            (void)wal_mem_free(copy);
        } else {
            check_refused(copy);
        }
    }
    (void)wal_mem_free(m);
}

/* Each batch confirms the batch before it, so only damage to the last batch is a torn write. */
TEST(wal, zeros_in_a_confirmed_record_are_corruption)
{
    size_t second_last, end;
    struct wal_mem *m = make_log(12, &second_last, &end);

    for (size_t at = WAL_RECORDS_START; at < end - RECORD; at += 8) {
        struct wal_mem *copy = wal_mem_clone(m);

        if (get_u64(fixture_bytes(copy) + at) != 0) {
            memset(fixture_bytes(copy) + at, 0, 8);
            check_refused(copy);
        } else {
            (void)wal_mem_free(copy);
        }
    }
    (void)wal_mem_free(m);
}

/* The head of the next segment confirms the end of this segment. A vote lost there is noticed. */
TEST(wal, a_lost_last_record_of_an_earlier_segment_is_corruption)
{
    struct wal_mem *m = wal_mem_new(5);
    struct wal_recovery rec;
    struct wal *w = fixture_open(m, &rec);
    size_t end;

    for (uint64_t term = 1; term <= FIXTURE_SEGMENT / 48; term++) {
        fixture_hard(w, term, FIXTURE_VOTE);
    }
    m = fixture_kill(m, w, &rec);
    assert_non_null(wal_mem_bytes(m, WAL_DIR_LOG, "0000000000000002.seg"));
    end = fixture_records_end(fixture_segment(m));
    assert_true(end > FIXTURE_SEGMENT - 48);
    memset(fixture_bytes(m) + end - 48, 0, 48);
    check_refused(m);
}

TEST(wal, a_record_copied_over_another_is_corruption)
{
    size_t second_last, end;
    struct wal_mem *m = make_log(12, &second_last, &end);

    memcpy(fixture_bytes(m) + second_last - 3 * RECORD, fixture_bytes(m) + second_last - 5 * RECORD,
        RECORD);
    check_refused(m);
}

TEST(wal, an_old_block_is_corruption)
{
    struct wal_mem *m = wal_mem_new(5), *old;
    struct wal_recovery rec;
    struct wal *w = fixture_open(m, &rec);

    fixture_append(w, 2, 1, 8, PAYLOAD);
    old = wal_mem_clone(m);
    fixture_append(w, 2, 9, 40, PAYLOAD);
    fixture_append(w, 2, 49, 1, PAYLOAD);
    m = fixture_kill(m, w, &rec);
    memcpy(fixture_bytes(m) + WAL_RECORDS_START, fixture_bytes(old) + WAL_RECORDS_START, 4096);
    check_refused(m);
    (void)wal_mem_free(old);
}

TEST(wal, a_clean_close_confirms_the_last_batch)
{
    struct wal_mem *m = wal_mem_new(5);
    struct wal_recovery rec;
    struct wal *w = fixture_open(m, &rec);
    size_t at = WAL_RECORDS_START + 96 + 48;

    fixture_append(w, 2, 1, 1, PAYLOAD);
    fixture_close(w, &rec);
    for (size_t i = at; i < at + RECORD; i++) {
        struct wal_mem *copy = wal_mem_clone(m);

        fixture_bytes(copy)[i] ^= 0x10;
        check_refused(copy);
    }
    (void)wal_mem_free(m);
}

/* The next start confirms the data that it reads after kill -9. */
TEST(wal, the_next_start_confirms_the_last_batch)
{
    size_t second_last, end;
    struct wal_mem *m = make_log(12, &second_last, &end);
    struct wal_recovery rec;
    struct wal *w = fixture_open(m, &rec);

    m = fixture_kill(m, w, &rec);
    fixture_bytes(m)[end - 100] ^= 1;
    check_refused(m);
}

/* After a failed fdatasync the process ends, but reads still return the data that the disk lacks.
 * The next start must write this data again before it reports it as recovered. */
TEST(wal, recovered_data_is_durable_after_an_earlier_failed_fsync)
{
    struct wal_mem *m = wal_mem_new(5), *after;
    struct wal_recovery rec;
    struct wal *w = fixture_open(m, &rec);

    fixture_append(w, 2, 1, 3, PAYLOAD);
    wal_mem_die_at(m, 2, WAL_MEM_KILL); /* after the write, before the sync */
    fixture_append(w, 2, 4, 60, PAYLOAD);
    assert_true(wal_mem_is_dead(m));
    fixture_close(w, &rec);
    m = wal_mem_reborn(m);
    wal_mem_forget_dirty(m);
    w = fixture_open(m, &rec);
    assert_int_equal(rec.n_entries, 63);
    after = wal_mem_power_cut(m, 0);
    fixture_close(w, &rec);
    (void)wal_mem_free(m);
    w = fixture_open(after, &rec);
    assert_int_equal(rec.n_entries, 63);
    fixture_close(w, &rec);
    (void)wal_mem_free(after);
}

/* Durable offsets alone do not end the log before old records directly behind an OPEN record. */
TEST(wal, a_record_of_an_older_epoch_ends_the_log)
{
    struct wal_mem *m = wal_mem_new(5);
    _cleanup_strbuf_ struct strbuf records = {0};
    struct wal_record r = {.type = WAL_RECORD_HARD, .durable = WAL_RECORDS_START, .epoch = 4};
    struct wal_segment *s = wal_segment_new(1, FIXTURE_SEGMENT);
    _cleanup_wal_scan_ struct wal_scan scan;
    const char *step;

    for (uint32_t epoch = 4; epoch >= 3; epoch--) {
        r.epoch = epoch;
        wal_record_encode(&r, 77, WAL_RECORDS_START + records.len, &records);
    }
    s->salt = 77;
    assert_int_equal(
        wal_segment_create(wal_mem_disk(m), s, strbuf_bytes(&records), NULL, &step), 0);
    wal_scan_init(&scan, s);
    assert_true(wal_scan_next(&scan, &r));
    assert_int_equal(r.epoch, 4);
    assert_false(wal_scan_next(&scan, &r));
    assert_int_equal(scan.at, WAL_RECORDS_START + 48);
    (void)wal_segment_free(s);
    (void)wal_mem_free(m);
}

TEST(wal, a_missing_or_foreign_segment_is_corruption)
{
    uint64_t segments, other_segments;
    struct wal_mem *m = make_long_log(&segments), *copy = wal_mem_clone(m);
    const struct wal_disk_ops *ops = wal_mem_disk(m)->ops;
    struct strbuf *two;

    assert_int_equal(ops->unlink(wal_mem_disk(copy), WAL_DIR_LOG, "0000000000000002.seg"), 0);
    {
        _cleanup_err_ struct err e = {0};
        struct wal_recovery rec;
        struct wal *w = NULL;

        assert_int_equal(wal_mem_open(copy, &w, &rec, &e), DECREE_ECORRUPT);
        assert_non_null(strstr(e.text, "begins at index"));
    }
    (void)wal_mem_free(copy);

    copy = wal_mem_clone(m);
    two = wal_mem_bytes(copy, WAL_DIR_LOG, "0000000000000002.seg");
    memcpy(fixture_bytes(copy), two->data, MIN(two->len, (size_t)FIXTURE_SEGMENT));
    check_refused(copy);

    copy = make_long_log(&other_segments);
    two = wal_mem_bytes(copy, WAL_DIR_LOG, "0000000000000002.seg");
    two->data[WAL_RECORDS_START + 48] ^= 1; /* the cluster id in its head */
    check_refused(copy);
    (void)wal_mem_free(m);
}

TEST(wal, an_unreadable_block_of_confirmed_data_is_corruption)
{
    size_t second_last, end;
    struct wal_mem *m = make_log(12, &second_last, &end);

    wal_mem_fail_read(m, fixture_first, second_last - RECORD);
    check_refused(m);
}

/* A reused segment still has old records, with another salt. */
TEST(wal, records_of_a_reused_segment_never_return)
{
    struct wal_mem *m = wal_mem_new(3);
    struct wal_recovery rec;
    struct wal *w = fixture_open(m, &rec);
    uint64_t index = 0;

    for (int round = 0; round < 30; round++) {
        for (int i = 0; i < 12; i++, index += 4) {
            fixture_append(w, 2, index + 1, 4, PAYLOAD);
        }
        assert_int_equal(
            fixture_snapshot(w, (struct wal_snapshot_id){.term = 2, .index = index}, 1), 0);
        wal_compact(w, (struct wal_snapshot_id){.term = 2, .index = index}, index + 1);
        wal_poll(w);
        if (round % 3 == 2) {
            fixture_append(w, 2, index + 1, 3, PAYLOAD);
            index += 3;
            m = fixture_kill(m, w, &rec);
            w = fixture_open(m, &rec);
            assert_int_equal(rec.snapshot.index, index - 3);
            assert_int_equal(rec.n_entries, 3);
            fixture_check_entry(&rec.entries[2], index, 2, PAYLOAD);
            assert_int_equal(rec.torn_bytes, 0);
            wal_recovery_deinit(&rec);
        }
    }
    assert_true(wal_mem_used(m) < 12 * FIXTURE_SEGMENT);
    fixture_close(w, &rec);
    (void)wal_mem_free(m);
}

TEST_MAIN(UNIT(wal, a_tail_torn_at_any_byte_of_the_last_two_records_is_cut_off),
    UNIT(wal, a_batch_of_two_torn_at_any_byte_is_cut_off),
    UNIT(wal, a_lost_sector_of_the_last_batch_is_a_torn_write),
    UNIT(wal, a_lost_sector_is_a_torn_write_at_every_position_of_the_records),
    UNIT(wal, records_behind_a_torn_one_never_return),
    UNIT(wal, each_of_1000_flipped_bits_of_confirmed_data_is_found),
    UNIT(wal, each_flipped_bit_of_a_record_header_is_found),
    UNIT(wal, a_changed_length_or_type_is_corruption),
    UNIT(wal, zeros_in_a_confirmed_record_are_corruption),
    UNIT(wal, a_lost_last_record_of_an_earlier_segment_is_corruption),
    UNIT(wal, a_record_copied_over_another_is_corruption), UNIT(wal, an_old_block_is_corruption),
    UNIT(wal, a_clean_close_confirms_the_last_batch),
    UNIT(wal, the_next_start_confirms_the_last_batch),
    UNIT(wal, recovered_data_is_durable_after_an_earlier_failed_fsync),
    UNIT(wal, a_record_of_an_older_epoch_ends_the_log),
    UNIT(wal, a_missing_or_foreign_segment_is_corruption),
    UNIT(wal, an_unreadable_block_of_confirmed_data_is_corruption),
    UNIT(wal, records_of_a_reused_segment_never_return))
