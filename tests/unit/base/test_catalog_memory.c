/* The last good list. A step has a letter for each of the instances a, b, c …:
 *
 *     p  passing     w  warning      f  fails its check     .  has no key
 *     l  has left    m  maintenance  o  passing, from a writer without farewells
 *     g  passing, at a gateway       s  the same, and the gateway is silent
 *
 * Each story runs twice: the second run saves and restores the memory between all steps. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "catalog_memory.h"

struct step {
    unsigned at_s;
    const char *instances, *list;
    enum catalog_outcome outcome;
};

static const struct catalog_minimum one = {.count = 1}, half = {.percent = 50},
                                    dns = {.count = 1, .is_for_silence = true};

static void add(struct catalog_view *v, const char *prefix, const char *rest, const char *value)
{
    _cleanup_free_ char *key = xasprintf("%s%s", prefix, rest);

    assert_int_equal(
        catalog_view_add(v, bytes_str(key), bytes_str(value), (struct catalog_revisions){0}, NULL),
        0);
}

static void add_instance(struct catalog_view *v, const char *node, char letter)
{
    const struct catalog_check check = {.id = letter == 'm' ? "_service_maintenance:i" : "c",
        .status = letter == 'w'            ? CATALOG_WARNING
            : strchr("fm", letter) != NULL ? CATALOG_CRITICAL
                                           : CATALOG_PASSING};
    const struct catalog_instance x = {.service = "app",
        .node = node,
        .id = "i",
        .address = "10.0.0.1",
        .is_leased = strchr("gs", letter) == NULL,
        .says_farewell = strchr("gso", letter) == NULL,
        .checks = &check,
        .n_checks = 1};
    _cleanup_free_ char *key = catalog_instance_key(&x), *farewell = catalog_farewell(key);
    _cleanup_strbuf_ struct strbuf record = {0};

    assert_int_equal(catalog_instance_encode(&x, &record, NULL), 0);
    add(v, key, "", letter == 'l' ? farewell : strbuf_cstr(&record));
    if (!x.is_leased) {
        add(v, CATALOG_NODES, node, "{\"address\":\"n\"}");
    }
    if (letter == 'g') {
        add(v, CATALOG_ALIVE, node, "");
    }
}

static void take_step(struct catalog_memory *m, struct catalog_minimum min, const struct step *s)
{
    _cleanup_(catalog_view_deinit) struct catalog_view v = {0};
    _cleanup_strbuf_ struct strbuf names = {0};

    for (size_t i = 0; s->instances[i] != '\0'; i++) {
        if (s->instances[i] != '.') {
            add_instance(&v, (char[]){(char)('a' + i), '\0'}, s->instances[i]);
        }
    }
    catalog_view_finish(&v);
    catalog_memory_update(m, &v, min, s->at_s * UINT64_C(1000));
    catalog_view_deinit(&v);
    for (size_t i = 0; i < m->n_list; i++) {
        assert_int_not_equal(m->list[i].health, CATALOG_CRITICAL);
        strbuf_append_str(&names, m->list[i].host->name);
    }
    assert_string_equal(strbuf_cstr(&names), s->list);
    assert_int_equal(m->outcome, s->outcome);
}

static void tell(struct catalog_minimum minimum, const struct step *steps, size_t n)
{
    _cleanup_(catalog_memory_deinit) struct catalog_memory m = {0}, saved = {0};

    for (size_t i = 0; i < n; i++) {
        struct catalog_memory copy = catalog_memory_copy(&m);
        _cleanup_strbuf_ struct strbuf line = {0};

        catalog_memory_deinit(&m);
        m = copy;
        take_step(&m, minimum, &steps[i]);
        take_step(&saved, minimum, &steps[i]);
        catalog_memory_save(&saved, &line);
        catalog_memory_deinit(&saved);
        assert_int_equal(
            catalog_memory_restore(&saved, bytes_make(line.data, line.len / 2)), -EBADMSG);
        assert_int_equal(catalog_memory_restore(&saved, strbuf_bytes(&line)), 0);
    }
}

#define STORY(minimum, ...)                                                                        \
    tell(minimum, (const struct step[]){__VA_ARGS__},                                              \
        sizeof((const struct step[]){__VA_ARGS__}) / sizeof(struct step))

static void all_come_back_when_more_than_the_share_goes(void **state _unused_)
{
    STORY(half, {0, "pppppp", "abcdef", CATALOG_ENOUGH}, {100, "..fppp", "def", CATALOG_ENOUGH},
        {101, "..f.pp", "abcdef", CATALOG_REMEMBERED},
        {9000, "......", "abcdef", CATALOG_REMEMBERED},
        {9001, "p.....p", "abcdefg", CATALOG_REMEMBERED},
        {9002, "pl.....", "acdef", CATALOG_REMEMBERED}, {9003, "p.pp...", "acd", CATALOG_ENOUGH});
}

static void slow_losses_and_clean_departures_lower_the_peak(void **state _unused_)
{
    STORY(half, {0, "pppp", "abcd", CATALOG_ENOUGH}, {1, "..pp", "cd", CATALOG_ENOUGH},
        {62, "...p", "d", CATALOG_ENOUGH});
    STORY(half, {0, "ppgopp", "abcdef", CATALOG_ENOUGH}, {1, "lm..lp", "f", CATALOG_ENOUGH},
        {2, ".....l", "", CATALOG_ENOUGH});
    STORY(half, {0, "", "", CATALOG_ENOUGH}, {1, "ff", "", CATALOG_ENOUGH});
}

static void a_replacement_one_by_one_does_not_raise_the_peak(void **state _unused_)
{
    STORY(half, {0, "pp", "ab", CATALOG_ENOUGH}, {1, ".pp", "bc", CATALOG_ENOUGH},
        {2, "..pp", "cd", CATALOG_ENOUGH}, {3, "...pp", "de", CATALOG_ENOUGH},
        {4, "....pp", "ef", CATALOG_ENOUGH});
}

static void a_demoted_primary_does_not_come_back(void **state _unused_)
{
    STORY(one, {0, "pff", "a", CATALOG_ENOUGH}, {1, "fpf", "b", CATALOG_ENOUGH},
        {2, "ffp", "c", CATALOG_ENOUGH}, {3, "fff", "c", CATALOG_KEPT},
        {4, "pff", "a", CATALOG_ENOUGH});
}

static void a_list_that_is_too_short_gives_way_to_the_previous_list(void **state _unused_)
{
    STORY(one, {0, "", "", CATALOG_TOO_FEW}, {1, "p", "a", CATALOG_ENOUGH},
        {2, "l", "a", CATALOG_KEPT}, {9000, "", "a", CATALOG_KEPT});
    STORY(((struct catalog_minimum){.count = 3}), {0, "p", "a", CATALOG_TOO_FEW},
        {1, "pp", "ab", CATALOG_TOO_FEW}, {2, "ppp", "abc", CATALOG_ENOUGH},
        {3, "lpp", "abc", CATALOG_KEPT}, {4, ".p.p", "bcd", CATALOG_REMEMBERED});
    STORY(((struct catalog_minimum){0}), {0, "ppp", "abc", CATALOG_ENOUGH},
        {1, "...", "", CATALOG_ENOUGH});
}

static void dns_keeps_three_silent_instances_for_an_hour(void **state _unused_)
{
    STORY(dns, {0, "pwgpp", "abcde", CATALOG_ENOUGH}, {1, "..sfp", "e", CATALOG_ENOUGH},
        {2, "..s.l", "abc", CATALOG_REMEMBERED}, {3602, "..s", "abc", CATALOG_REMEMBERED},
        {3603, "..s", "", CATALOG_TOO_FEW}, {3604, "p", "a", CATALOG_ENOUGH});
    STORY(dns, {0, "ppp", "abc", CATALOG_ENOUGH}, {1, "fff", "", CATALOG_TOO_FEW},
        {2, "...", "", CATALOG_TOO_FEW});
    STORY(dns, {0, "ppp", "abc", CATALOG_ENOUGH}, {1, "..l", "", CATALOG_TOO_FEW});
    STORY(dns, {0, "ppp", "abc", CATALOG_ENOUGH}, {1, ".pp", "bc", CATALOG_ENOUGH},
        {62, "...", "", CATALOG_TOO_FEW});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_come_back_when_more_than_the_share_goes),
        cmocka_unit_test(slow_losses_and_clean_departures_lower_the_peak),
        cmocka_unit_test(a_replacement_one_by_one_does_not_raise_the_peak),
        cmocka_unit_test(a_demoted_primary_does_not_come_back),
        cmocka_unit_test(a_list_that_is_too_short_gives_way_to_the_previous_list),
        cmocka_unit_test(dns_keeps_three_silent_instances_for_an_hour),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
