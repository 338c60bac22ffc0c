#include "unit.h"

#include "older_store.h"
#include "splitmix.h"

static char web[] = "web", db[] = "db";

/* A serial of 0 stands for a group without its key. */
static struct host_site site_of(int64_t web_serial, int64_t db_serial, int64_t revision)
{
    return (struct host_site){.n = 2,
        .groups = {web, db},
        .serials = {{web_serial, web_serial != 0}, {db_serial, db_serial != 0}},
        .read_revision = revision,
        .written_revision = revision};
}

/* The host has the serials 20 and 30, and the revision 100. */
static int64_t held_by(struct site_result read)
{
    const struct host_site own = site_of(20, 30, 100);

    return older_store_judge((struct older_store){0}, &own, &read).held_serial;
}

TEST(older_store, a_lower_serial_of_any_group_holds_at_any_revision)
{
    assert_int_equal(held_by((struct site_result){.site = site_of(20, 30, 100)}), 0);
    assert_int_equal(held_by((struct site_result){.site = site_of(19, 40, 500)}), 30);
    assert_int_equal(held_by((struct site_result){.site = site_of(20, 0, 50)}), 30);
    assert_int_equal(held_by((struct site_result){.site = site_of(31, 31, 50)}), 0);
}

TEST(older_store, without_a_serial_only_a_restore_holds)
{
    struct site_result read = {.site = site_of(10, 10, 50), .lacks_serial = {true, true}};

    assert_int_equal(held_by(read), 0);
    read.restored_revision = 1000;
    assert_int_equal(held_by(read), 30);
    read.site.written_revision = 1001;
    assert_int_equal(held_by(read), 0);
}

TEST(older_store, the_next_serial_is_above_the_store_and_the_hosts)
{
    const struct site_serial stored = {20, 5};

    assert_int_equal(site_serial_next(stored, 30, 40).number, 40);
    assert_int_equal(site_serial_next(stored, 30, 1).number, 31);
    assert_int_equal(site_serial_next(stored, 0, 1).number, 21);
    assert_int_equal(site_serial_next(stored, 0, 40).origin, 5);
    assert_true(site_serial_next(stored, INT64_MAX, 1).number < INT64_MAX / 2);
}

TEST(older_store, saved_serials_return_and_a_cut_file_has_none)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        const int64_t serial = (int64_t)(splitmix_mix(seed) >> 12);
        const struct host_site own = site_of(serial, serial / 3, 1);
        struct host_site read = site_of(0, 0, 1);
        _cleanup_strbuf_ struct strbuf saved = {0};

        older_store_encode((struct older_store){.held_serial = serial}, &own, &saved);
        assert_int_equal(older_store_decode(strbuf_bytes(&saved), &read).held_serial, serial);
        assert_memory_equal(read.serials, own.serials, sizeof(own.serials));
        (void)older_store_decode(bytes_make(saved.data, (size_t)(seed % (saved.len - 1))), &read);
        assert_int_equal(read.serials[0].number, 0);
    }
}

TEST_MAIN(UNIT(older_store, a_lower_serial_of_any_group_holds_at_any_revision),
    UNIT(older_store, without_a_serial_only_a_restore_holds),
    UNIT(older_store, the_next_serial_is_above_the_store_and_the_hosts),
    UNIT(older_store, saved_serials_return_and_a_cut_file_has_none))
