/* A fleet is a list of words. Each has a host's group, its zone or "-", and perhaps its `order`. A
 * capital group marks a canary. The result has the wave of each host. */
#include "unit.h"

#include <ctype.h>
#include <errno.h>

#include "splitmix.h"
#include "wave_plan.h"

enum { HOSTS_MAX = 40 };

struct fleet {
    struct apply_host hosts[HOSTS_MAX];
    size_t n;
    struct wave_rules rules;
    struct arena memory;
};

static const char *letter(struct fleet *f, char c)
{
    return c == '-' ? "" : text_keep(&f->memory, (char[]){c, '\0'});
}

static void add_host(struct fleet *f, char group, char zone, char order)
{
    struct apply_host *h = &f->hosts[f->n];

    *h = (struct apply_host){
        .candidate = {.host = letter(f, (char)('A' + f->n++)), .order = letter(f, order)},
        .zone = letter(f, zone),
        .turn.state = isupper(group) ? TURN_HOLDING : TURN_WAITING};
    texts_add(&f->memory, &h->groups, letter(f, (char)tolower(group)));
    texts_add(&f->memory, &h->services, "app");
}

static void expect(const char *sizes, const char *hosts, const char *wanted)
{
    struct fleet f = {0};
    char waves[HOSTS_MAX + 1] = "";

    assert_true(sizes[0] == '\0' || wave_sizes_parse(sizes, &f.rules.sizes, NULL) == 0);
    for (struct bytes rest = bytes_str(hosts); rest.len > 0;) {
        const struct bytes word = bytes_cut(&rest, ' ');

        add_host(
            &f, (char)word.data[0], (char)word.data[1], (char)(word.len > 2 ? word.data[2] : '-'));
    }
    (void)wave_plan_make((struct host_table){f.hosts, f.n}, &f.rules);
    for (size_t i = 0; i < f.n; i++) {
        waves[i] = (char)('0' + f.hosts[i].wave_number);
    }
    assert_string_equal(waves, wanted);
    arena_deinit(&f.memory);
}

TEST(waves, without_options_all_hosts_are_one_wave)
{
    expect("", "W-1 w-1 l-2 l-2", "0111");
}

TEST(waves, a_size_is_the_total_of_each_group)
{
    expect("20%, 50%", "W- w- w- w- w- w- w- w- w- w-", "0122233333");
    expect("3", "W- w- w- w- L- l- l- l-", "01120112");
}

TEST(waves, each_size_moves_at_least_one_host)
{
    expect("1, 10%, 20%", "W- w- w- w- w- w-", "012344");
}

TEST(waves, the_zone_of_the_canary_goes_first_and_hosts_without_a_zone_last)
{
    expect("", "w- wa Wb wb wa wc", "420123");
    expect("50%", "Wa wa wb wb wb wc wc wc", "01223444");
}

TEST(waves, a_later_order_waits_for_all_hosts_of_an_earlier_order)
{
    expect("50%", "A-1 a-1 a-1 a-1 L-2 l-2 l-2 l-2", "01220233");
}

TEST(waves, wrong_sizes_are_refused)
{
    static const char *const wrong[] = {
        "", "0", "0%", "101%", "10% 50%", "10%,,50%", "50%, 10%", "5, 20%, 5", "-1", "ten", "1.5%"};
    struct wave_sizes sizes;

    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_int_equal(wave_sizes_parse(wrong[i], &sizes, NULL), -EINVAL);
    }
    assert_int_equal(wave_sizes_parse(" 2,\t10% , 100%,", &sizes, NULL), 0);
    assert_int_equal(sizes.n, 3);
}

TEST(waves, a_zone_is_read_like_a_label_in_a_template)
{
    struct fleet f = {.rules.spread = "zone"};

    assert_string_equal(wave_zone_of(&f.memory, &f.rules, "rack=7, zone=a zones=b"), "a");
    assert_string_equal(wave_zone_of(&f.memory, &f.rules, "ozone=a,zone"), "");
    arena_deinit(&f.memory);
}

static unsigned below(uint64_t *chance, unsigned n)
{
    return (unsigned)(splitmix_next(chance) % n);
}

static void check_pair(const struct apply_host *a, const struct apply_host *b)
{
    assert_true(a->wave_number > 0);
    assert_true(a->wave_number != b->wave_number || strcmp(a->zone, b->zone) == 0);
    assert_true(candidate_compare_order(&a->candidate, &b->candidate) >= 0 ||
        a->wave_number <= b->wave_number);
}

TEST(waves, each_host_of_any_fleet_gets_a_wave_within_one_zone_and_in_order)
{
    for (uint64_t seed = 0; seed < 500; seed++) {
        uint64_t c = seed;
        struct fleet f = {
            .rules.sizes = {{{1 + below(&c, 9), false}, {1 + below(&c, 100), true}}, below(&c, 3)}};

        for (size_t n = 1 + below(&c, HOSTS_MAX); n > 0; n--) {
            add_host(&f, "abc"[below(&c, 3)], "xyz-"[below(&c, 4)], "12-"[below(&c, 3)]);
        }
        (void)wave_plan_make((struct host_table){f.hosts, f.n}, &f.rules);
        for (size_t i = 0; i < f.n * f.n; i++) {
            check_pair(&f.hosts[i / f.n], &f.hosts[i % f.n]);
        }
        arena_deinit(&f.memory);
    }
}

TEST_MAIN(UNIT(waves, without_options_all_hosts_are_one_wave),
    UNIT(waves, a_size_is_the_total_of_each_group), UNIT(waves, each_size_moves_at_least_one_host),
    UNIT(waves, the_zone_of_the_canary_goes_first_and_hosts_without_a_zone_last),
    UNIT(waves, a_later_order_waits_for_all_hosts_of_an_earlier_order),
    UNIT(waves, wrong_sizes_are_refused), UNIT(waves, a_zone_is_read_like_a_label_in_a_template),
    UNIT(waves, each_host_of_any_fleet_gets_a_wave_within_one_zone_and_in_order))
