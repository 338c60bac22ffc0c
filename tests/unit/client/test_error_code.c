#include "unit.h"

#include "v3.h"

TEST(error_code, each_text_gives_its_code)
{
    for (int code = -DECREE_E_FIRST_ - 1; code > -DECREE_E_END_; code--) {
        assert_int_equal(v3_error_code(err_text(code)), code);
    }
    assert_int_equal(v3_error_code("connection refused"), 0);
}

TEST(error_code, a_refusal_wins_over_an_unavailable_member)
{
    assert_int_equal(v3_error_code("a: etcdserver: request timed out, possibly due to connection "
                                   "lost\nb: etcdserver: too many requests"),
        DECREE_ETOO_MANY_REQUESTS);
}

TEST_MAIN(UNIT(error_code, each_text_gives_its_code),
    UNIT(error_code, a_refusal_wins_over_an_unavailable_member))
