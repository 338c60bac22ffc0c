/* Unit tests on cmocka: names read as claims.
 *     TEST(wal, torn_tail_is_cut_at_last_valid_record) { … assert_int_equal(…); }
 *     TEST_MAIN(UNIT(wal, torn_tail_is_cut_at_last_valid_record), …)
 */
#ifndef DECREE_TESTS_UNIT_H
#define DECREE_TESTS_UNIT_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#define TEST(module, claim) static void module##__##claim(void **state __attribute__((unused)))

#define UNIT(module, claim)                                                                        \
    {                                                                                              \
#module ": " #claim, module##__##claim, NULL, NULL, NULL                                   \
    }

/* tests/run counts the reasons. */
#define SKIP(reason)                                                                               \
    do {                                                                                           \
        print_message("skipped: %s\n", reason);                                                    \
        skip();                                                                                    \
    } while (0)

/* For a claim that qemu cannot show. tests/other-build sets the variable. */
#define SKIP_IF_EMULATED(reason)                                                                   \
    do {                                                                                           \
        if (getenv("DECREE_EMULATED") != NULL) {                                                   \
            SKIP(reason);                                                                          \
        }                                                                                          \
    } while (0)

#define TEST_MAIN(...)                                                                             \
    int main(void)                                                                                 \
    {                                                                                              \
        const struct CMUnitTest tests[] = {__VA_ARGS__};                                           \
        return cmocka_run_group_tests(tests, NULL, NULL);                                          \
    }

#endif
