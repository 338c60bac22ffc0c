#include "unit.h"

#include "host_models.h"

/* The seed chooses all that differs between hosts with the same pattern. */
static char *record_of(const char *host, unsigned seed, enum service_state state, int64_t n_keys)
{
    _cleanup_free_ char *own = xasprintf("/_host/%s/", host), *dest = xasprintf("/etc/%s", host);
    _cleanup_free_ char *address = xasprintf("fd00::%x", seed),
                        *labels = xasprintf("rack=%u", seed);
    char *keys[] = {own, (char *)"/web"};
    const struct tally counts[] = {{own, 1}, {"/web/since_ms", n_keys}};
    struct host_record_writer w = {0};

    for (int i = 0; i < 4; i++) {
        host_record_add(&w,
            &(struct service_line){.name = &"abcd"[i],
                .dest = dest,
                .keys = {keys, 2},
                .own = {keys, 1},
                .key_counts = {counts, 2},
                .state = state,
                .revision = 99 + rand_r(&seed) % 3,
                .rendered_revision = 99 + rand_r(&seed) % 3,
                .since_ms = rand_r(&seed),
                .is_settled = true},
            NULL);
    }
    return host_record_take(&w,
        &(struct host_head){.name = host,
            .address = address,
            .labels = labels,
            .takes_site = true,
            .site_revision = 99 + rand_r(&seed) % 3});
}

static char *text_without_times(struct host_record *record_consume)
{
    char *text;

    assert_non_null(record_consume);
    host_record_for_each (s, record_consume) {
        s->since_ms = 0;
    }
    text = json_take_text(host_record_json(record_consume));
    (void)host_record_free(record_consume);
    return text;
}

static void learn(struct host_models *m)
{
    _cleanup_free_ char *text = record_of("we", 0, SERVICE_OK, 1);

    (void)host_record_free(host_models_parse(m, "we", bytes_str(text)));
}

TEST(host_models, a_summary_and_another_host_give_the_record)
{
    for (unsigned seed = 1; seed < 300; seed++) {
        _cleanup_arena_ struct arena memory = {0};
        _cleanup_free_ char *host = xasprintf("w%u", seed),
                            *text = record_of(host, seed, SERVICE_OK, 1);
        _cleanup_free_ char *wanted = text_without_times(host_record_parse(bytes_str(text))),
                            *got = NULL;
        struct host_summary s = host_summary_make(&memory, host, bytes_str(text));
        json_auto_t *sign = json_object();
        struct host_models m = {0};
        struct host_record *r;

        learn(&m);
        host_summary_write(&s, sign);
        s = host_summary_read(&memory, sign);
        r = host_models_expand(&m, host, &s);
        host_models_deinit(&m);
        got = text_without_times(r);
        assert_string_equal(got, wanted);
    }
}

TEST(host_models, trouble_other_keys_and_wrong_revisions_need_the_record)
{
    static const char *const lists[] = {
        "", "1,,", "1,,,,,,,,,", "-1,,,,,,,,", "9223372036854775807,,,,,,,,"};
    _cleanup_free_ char *down = record_of("h", 1, SERVICE_DOWN, 1),
                        *more = record_of("h", 1, SERVICE_OK, 2);
    _cleanup_free_ char *same = record_of("h", 1, SERVICE_OK, 1);
    _cleanup_(host_models_deinit) struct host_models m = {0};
    _cleanup_arena_ struct arena memory = {0};
    struct host_summary s = host_summary_make(&memory, "h", bytes_str(more));

    learn(&m);
    assert_null(host_models_expand(&m, "h", &s));
    assert_string_equal(host_summary_make(&memory, "h", bytes_str(down)).pattern, "");
    s = host_summary_make(&memory, "h", bytes_str(same));
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        s.revisions = lists[i];
        assert_null(host_models_expand(&m, "h", &s));
    }
}

TEST_MAIN(UNIT(host_models, a_summary_and_another_host_give_the_record),
    UNIT(host_models, trouble_other_keys_and_wrong_revisions_need_the_record))
