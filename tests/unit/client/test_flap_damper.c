/* The wait of an instance that flaps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "flap_damper.h"

/* Fails and passes at *now_ms. Returns after how many seconds it is back, and moves the time. */
static unsigned flap(struct flap_damper *d, uint64_t *now_ms)
{
    unsigned s = 0;

    flap_damper_add(d, CATALOG_CRITICAL, *now_ms);
    assert_int_equal(flap_damper_status(d, *now_ms), CATALOG_CRITICAL);
    for (;; s++, *now_ms += 1000) {
        flap_damper_add(d, CATALOG_PASSING, *now_ms);
        if (flap_damper_status(d, *now_ms) == CATALOG_PASSING) {
            return s;
        }
    }
}

static void the_wait_begins_with_the_second_flap_and_grows_to_a_minute(void **state _unused_)
{
    static const unsigned waits[] = {
        0, 0, 4, 8, 16, 32, 60, 60, 60, 60, 60}; /* the first is the start */
    struct flap_damper d = {0};
    uint64_t now_ms = 0;

    for (size_t i = 0; i < ARRAY_SIZE(waits); i++) {
        assert_int_equal(flap(&d, &now_ms), waits[i]);
    }
    now_ms += FLAP_FORGET_MS;
    assert_int_equal(flap(&d, &now_ms), 0);
    assert_int_equal(flap(&d, &now_ms), 4);
    flap_damper_forgive(&d);
    assert_int_equal(flap(&d, &now_ms), 0);
}

static void a_check_that_fails_every_second_time_stays_out(void **state _unused_)
{
    struct flap_damper d = {0};
    unsigned n_passing = 0;

    for (uint64_t i = 0; i < 1000; i++) {
        flap_damper_add(&d, i % 2 == 0 ? CATALOG_PASSING : CATALOG_CRITICAL, i * 2000);
        n_passing += flap_damper_status(&d, i * 2000 + 1999) == CATALOG_PASSING;
    }
    assert_int_equal(n_passing, 2);
}

static void a_warning_on_the_way_down_is_no_further_flap(void **state _unused_)
{
    struct flap_damper d = {0};

    flap_damper_add(&d, CATALOG_PASSING, 0);
    flap_damper_add(&d, CATALOG_WARNING, 1);
    flap_damper_add(&d, CATALOG_CRITICAL, 2);
    flap_damper_add(&d, CATALOG_PASSING, 3);
    assert_int_equal(flap_damper_status(&d, 3), CATALOG_PASSING);
    flap_damper_add(&d, CATALOG_WARNING, 4);
    flap_damper_add(&d, CATALOG_PASSING, 5);
    assert_int_equal(flap_damper_status(&d, 5), CATALOG_WARNING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_wait_begins_with_the_second_flap_and_grows_to_a_minute),
        cmocka_unit_test(a_check_that_fails_every_second_time_stays_out),
        cmocka_unit_test(a_warning_on_the_way_down_is_no_further_flap),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
