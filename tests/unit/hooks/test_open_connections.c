/* The rows have the columns of /proc/net/tcp and /proc/net/tcp6, as proc_net(5) describes them. */
#include "unit.h"

#include "open_connections.h"
#include "splitmix.h"

TEST(tcp_row, any_row_gives_its_port_state_and_inode)
{
    constexpr unsigned n_states = 12;
    uint64_t chance = 1;

    for (unsigned i = 0; i < 1000; i++) {
        const uint16_t port = (uint16_t)splitmix_next(&chance);
        const unsigned inode = (unsigned)splitmix_next(&chance), number = i % n_states;
        const int address_len = i % 2 == 0 ? 8 : 32;
        _cleanup_free_ char *line = xasprintf(
            "%4u: %0*X:%04X %0*X:0050 %02X 00000000:00000000 00:00000000 00000000 %5u %8d %u 1\n",
            i, address_len, i, port, address_len, i, number, i, 0, inode);
        struct tcp_row row = {};

        assert_true(tcp_row_parse(line, &row));
        assert_int_equal(row.port, port);
        assert_int_equal(row.inode, inode);
        assert_int_equal(row.is_established, number == 1);
        assert_int_equal(row.listens, number == 10);
    }
}

TEST(tcp_row, titles_and_short_lines_are_no_rows)
{
    struct tcp_row row = {};

    assert_false(tcp_row_parse("sl local_address rem_address st a b c d e f inode\n", &row));
    assert_false(tcp_row_parse("0: 00000000:0050 00000000:0000 0A\n", &row));
    assert_false(tcp_row_parse("", &row));
}

TEST_MAIN(UNIT(tcp_row, any_row_gives_its_port_state_and_inode),
    UNIT(tcp_row, titles_and_short_lines_are_no_rows))
