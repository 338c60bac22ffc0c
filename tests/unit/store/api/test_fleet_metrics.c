#include "unit.h"

#include <string.h>

#include "fleet_metrics.h"

static struct kv pair(const char *key, const char *value)
{
    return (struct kv){.key = bytes_str(key), .value = bytes_str(value)};
}

static void expect(struct strbuf *text, const char *line)
{
    if (strstr(strbuf_cstr(text), line) == NULL) {
        fail_msg("no %s in:\n%s", line, strbuf_cstr(text));
    }
}

TEST(fleet_metrics, hosts_and_services_are_counted)
{
    _cleanup_(fleet_metrics_deinit) struct fleet_metrics m = {.now_ms = 100000};
    _cleanup_strbuf_ struct strbuf out = {0};
    const struct kv first[] = {pair("_decree/alive/h1", "{}"), pair("_decree/between", "x"),
        pair("_decree/hosts/h1", "{\"host\":\"h1\",\"states\":{\"ok\":9}}\n{\"service\":")};
    const struct kv second[] = {pair("_decree/hosts/h2",
        "{\"host\":\"h2\",\"states\":{\"ok\":1,\"down\":1,\"shrunk\":1}}\n"
        "{\"service\":\"a\\\"b\",\"state\":\"down\",\"success_ms\":40000,\"since_ms\":1}\n"
        "{\"service\":\"c\",\"state\":\"shrunk\",\"since_ms\":200000}\n"
        "{\"service\":\"d\",\"state\":\"ok\"}\n")};

    fleet_metrics_add(&m, first, ARRAY_SIZE(first), &out);
    fleet_metrics_add(&m, second, ARRAY_SIZE(second), &out);
    fleet_metrics_write(&m, &out);
    expect(&out, "\ndecree_hosts 2\n");
    expect(&out, "\ndecree_hosts_silent 1\n");
    expect(&out, "\ndecree_services{state=\"ok\"} 10\n");
    expect(&out, "\ndecree_services{state=\"down\"} 1\n");
    expect(&out,
        "\ndecree_service_last_success_seconds{host=\"h2\",service=\"a\\\"b\",state=\"down\"} "
        "60\n");
    expect(&out,
        "\ndecree_service_last_success_seconds{host=\"h2\",service=\"c\",state=\"shrunk\"} 0\n");
}

/* Anybody who may write to the store can write records. */
TEST(fleet_metrics, broken_records_do_no_harm)
{
    _cleanup_(fleet_metrics_deinit) struct fleet_metrics m = {0};
    _cleanup_strbuf_ struct strbuf out = {0};
    _cleanup_strbuf_ struct strbuf many = {0};

    strbuf_append_str(&many, "{\"host\":\"h\",\"states\":{\"x\":1000,\"ok\":-5,\"y\":[]");
    for (int i = 0; i < FLEET_STATES_MAX + 4; i++) {
        strbuf_printf(&many, ",\"s%d\":1", i);
    }
    strbuf_append_str(&many, "}}\n");
    for (int i = 0; i < 1000; i++) {
        strbuf_append_str(&many, "{\"state\":{}}\n");
    }
    fleet_metrics_add(&m,
        (struct kv[]){pair("_decree/hosts/a", ""), pair("_decree/hosts/b", "[1]\n"),
            pair("_decree/hosts/c", "{\"states\":7}"), pair("_decree/hosts/d", "\n\n\n"),
            pair("_decree/hosts/h", strbuf_cstr(&many))},
        5, &out);
    fleet_metrics_write(&m, &out);
    expect(&out, "\ndecree_hosts 5\n");
    expect(&out, "\ndecree_services{state=\"x\"} 1000\n");
    expect(&out, "\ndecree_services{state=\"more\"} 6\n");
    assert_int_equal(m.n_troubles, FLEET_TROUBLES_MAX);
}

TEST(fleet_metrics, a_host_cannot_spoil_the_page)
{
    _cleanup_(fleet_metrics_deinit) struct fleet_metrics m = {0};
    _cleanup_strbuf_ struct strbuf out = {0}, large = {0};

    strbuf_printf(&large,
        "{\"host\":\"b\",\"states\":{\"x\":2}}\n{\"service\":\"%999d\"}\n{\"a\":%99999d}\n", 1, 1);
    fleet_metrics_add(&m,
        (struct kv[]){
            pair("_decree/hosts/a",
                "{\"host\":\"other\",\"states\":{\"1234567890123456789012\\u00e9\":1}}\n{}"),
            pair("_decree/hosts/b", strbuf_cstr(&large))},
        2, &out);
    fleet_metrics_write(&m, &out);
    expect(&out, "{host=\"b\",service=\"\",");
    expect(&out, "{state=\"more\"} 1\n");
    assert_int_equal(m.n_troubles, 1);
}

TEST(fleet_metrics, a_line_with_too_many_values_hides_no_other_service)
{
    _cleanup_(fleet_metrics_deinit) struct fleet_metrics m = {0};
    _cleanup_strbuf_ struct strbuf out = {0}, record = {0};

    strbuf_append_str(&record, "{\"host\":\"h\",\"states\":{\"x\":2}}\n{\"keys\":[0");
    for (int i = 0; i < 1000; i++) {
        strbuf_append_str(&record, ",0");
    }
    strbuf_append_str(&record, "]}\n{\"service\":\"second\"}\n");
    fleet_metrics_add(&m, (struct kv[]){pair("_decree/hosts/h", strbuf_cstr(&record))}, 1, &out);
    expect(&out, "service=\"second\"");
    assert_int_equal(m.n_troubles, 1);
}

TEST(fleet_metrics, a_failed_job_gets_a_place_among_many_jobs)
{
    _cleanup_(fleet_metrics_deinit) struct fleet_metrics m = {.now_ms = 100000};
    _cleanup_strbuf_ struct strbuf out = {0};
    const struct kv last[] = {pair("_decree/locks/jobs/y\"/runs", "[{\"exit_code\":1}]"),
        pair("_decree/locks/jobs/z/runs", "[{\"exit_code\":1,\"success_ms\":7000}]")};

    for (int i = 0; i < 2 * JOB_METRICS_MAX; i++) {
        _cleanup_free_ char *key = xasprintf("_decree/locks/jobs/%d/runs", i);
        const struct kv kv = pair(key, "[{\"exit_code\":0}]");

        fleet_metrics_add(&m, &kv, 1, &out);
    }
    fleet_metrics_add(&m, last, ARRAY_SIZE(last), &out);
    fleet_metrics_write(&m, &out);
    expect(&out, "\ndecree_job_state{name=\"z\",state=\"failed\"} 1\n");
    expect(&out, "\ndecree_job_last_success_timestamp_seconds{name=\"z\"} 7\n");
    assert_null(strstr(strbuf_cstr(&out), "name=\"y"));
}

TEST(fleet_metrics, a_job_of_all_hosts_has_its_worst_state_and_names_the_host)
{
    _cleanup_(fleet_metrics_deinit) struct fleet_metrics m = {.now_ms = 100000};
    _cleanup_strbuf_ struct strbuf out = {0};
    const struct kv keys[] = {
        pair("_decree/locks/jobs/a/hosts/web1", "{\"mode\":\"active\",\"next_ms\":1}"),
        pair("_decree/locks/jobs/a/hosts/web2", "{\"mode\":\"active\",\"next_ms\":200000}"),
        pair("_decree/locks/jobs/a/next", "{\"mode\":\"suspended\"}"),
        pair("_decree/locks/jobs/b/hosts/web2", "{\"mode\":\"active\"}")};

    fleet_metrics_add(&m, keys, ARRAY_SIZE(keys), &out);
    fleet_metrics_write(&m, &out);
    expect(&out, "\ndecree_job_host_state{name=\"a\",host=\"web1\",state=\"missed\"} 1\n#");
    expect(&out,
        "gauge\ndecree_job_state{name=\"a\",state=\"missed\"} 1\n"
        "decree_job_state{name=\"b\",state=\"ok\"} 1\n#");
}

TEST_MAIN(UNIT(fleet_metrics, a_job_of_all_hosts_has_its_worst_state_and_names_the_host),
    UNIT(fleet_metrics, a_failed_job_gets_a_place_among_many_jobs),
UNIT(fleet_metrics, a_line_with_too_many_values_hides_no_other_service),
    UNIT(fleet_metrics, hosts_and_services_are_counted),
    UNIT(fleet_metrics, a_host_cannot_spoil_the_page),
    UNIT(fleet_metrics, broken_records_do_no_harm))
