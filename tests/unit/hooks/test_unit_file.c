#include "unit.h"

#include "splitmix.h"
#include "unit_file.h"

TEST(unit_file, finds_the_unit_of_a_path)
{
    static const char *const rows[][2] = {{"/etc/systemd/system/a.service", "a.service"},
        {"/lib/systemd/system/a@.timer.d/x.conf", "a@.timer"},
        {"/etc/systemd/system/multi-user.target.wants/a.service", ""},
        {"/etc/systemd/system/service.d/x.conf", ""}, {"/etc/systemd/system/a.service.d/x", ""},
        {"/etc/systemd/system/../a.service", ""}, {"/etc/systemd/user/a.service", ""}};

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        _cleanup_free_ char *unit = unit_of_path(rows[i][0]);

        assert_string_equal(unit != NULL ? unit : "", rows[i][1]);
    }
}

static bool starts(const char *text)
{
    _cleanup_(unit_file_deinit) struct unit_file f = unit_file_parse(bytes_str(text));

    return f.starts;
}

TEST(unit_file, only_a_target_of_the_running_host_starts_a_unit)
{
    assert_true(starts("\xef\xbb\xbf[Install] \r\n\tWantedBy = multi-user.target\r\n"));
    assert_false(starts("[Install]\nWantedBy=sleep.target shutdown.target\n"));
    assert_false(starts("[Install]\nAlias=b.service\n#WantedBy=multi-user.target\n"));
    assert_false(starts("[Install]\n[Unit]\nWantedBy=multi-user.target\n"));
}

TEST(unit_file, the_mark_adds_only_owner_and_instances)
{
    static const char *const pieces[] = {"\n", "\r\n", " ", "[Install]\n", "WantedBy=a", "#", "\\"};
    uint64_t seed = 1;

    for (int round = 0; round < 3000; round++) {
        _cleanup_str_list_ struct str_list names = str_list_split(&"a b c "[round % 4 * 2]);
        _cleanup_strbuf_ struct strbuf text = {0}, marked = {0};
        _cleanup_(unit_file_deinit) struct unit_file before = {0}, after = {0};

        for (uint64_t n = splitmix_next(&seed) % 9; n > 0; n--) {
            strbuf_append_str(&text, pieces[splitmix_next(&seed) % ARRAY_SIZE(pieces)]);
        }
        strbuf_append_bytes(&marked, strbuf_bytes(&text));
        unit_file_append_mark(&marked, &names);
        before = unit_file_parse(strbuf_bytes(&text));
        after = unit_file_parse(strbuf_bytes(&marked));
        assert_true(!before.is_owned && after.is_owned);
        assert_true(bytes_eq(before.body, after.body));
        assert_int_equal(after.instances.n, names.n);
    }
}

TEST_MAIN(UNIT(unit_file, finds_the_unit_of_a_path),
    UNIT(unit_file, only_a_target_of_the_running_host_starts_a_unit),
    UNIT(unit_file, the_mark_adds_only_owner_and_instances))
