#include "unit.h"

#include "host_record.h"

static const struct host_head h1 = {.name = "h1"};

static void add(
    struct host_record_writer *w, const char *name, enum service_state state, const char *cause)
{
    host_record_add(
        w, &(struct service_line){.name = name, .state = state, .reason.cause = cause}, NULL);
}

/* Takes the next line of the text. */
static json_t *next_line(const char **text)
{
    size_t len = strcspn(*text, "\n");
    json_t *line = json_loadb(*text, len, 0, NULL);

    assert_non_null(line);
    *text += len + 1;
    return line;
}

static void expect(json_t *line_consume, const char *field, const char *value)
{
    assert_string_equal(json_string_value(json_object_get(line_consume, field)), value);
    json_decref(line_consume);
}

static void expect_states(const json_t *head, int ok, int down, int shrunk)
{
    const json_t *states = json_object_get(head, "states");

    assert_int_equal(json_integer_value(json_object_get(states, "ok")), ok);
    assert_int_equal(json_integer_value(json_object_get(states, "down")), down);
    assert_int_equal(json_integer_value(json_object_get(states, "shrunk")), shrunk);
}

TEST(host_record, services_with_trouble_come_first)
{
    struct host_record_writer r = {0};
    _cleanup_free_ char *text = NULL;
    const char *rest;
    json_t *head;

    add(&r, "a", SERVICE_OK, "");
    add(&r, "b", SERVICE_DOWN, "exited with status 1\nno");
    add(&r, "c", SERVICE_OK, "");
    text = host_record_take(&r, &h1);
    rest = text;
    head = next_line(&rest);
    expect_states(head, 2, 1, 0);
    expect(head, "host", "h1");
    expect(next_line(&rest), "service", "b");
    expect(next_line(&rest), "service", "a");
    expect(next_line(&rest), "service", "c");
    assert_string_equal(rest, "");
}

TEST(host_record, text_that_is_not_utf8_is_readable)
{
    struct host_record_writer r = {0};
    _cleanup_free_ char *text = NULL;
    const char *rest;

    add(&r, "a", SERVICE_CHECK_FAILED, "na\xefve");
    text = host_record_take(&r, &h1);
    rest = strchr(text, '\n') + 1;
    expect(next_line(&rest), "error", "na?ve");
}

TEST(host_record, a_record_has_a_limit_and_whole_lines)
{
    struct host_record_writer r = {0};
    _cleanup_free_ char *text = NULL;
    const char *rest;
    json_t *head;

    for (int i = 0; i < 5000; i++) {
        add(&r, "ok", SERVICE_OK, "");
    }
    add(&r, "bad", SERVICE_SHRUNK, "");
    text = host_record_take(&r, &h1);
    assert_true(strlen(text) <= HOST_RECORD_BYTES_MAX);
    assert_true(strlen(text) > HOST_RECORD_BYTES_MAX - 1000);
    assert_int_equal(text[strlen(text) - 1], '\n');
    rest = text;
    head = next_line(&rest);
    expect_states(head, 5000, 0, 1);
    json_decref(head);
    expect(next_line(&rest), "service", "bad");
}

static void expect_fresh_line(const struct service_line *s, struct service_line_memo *memo)
{
    struct host_record_writer with = {0}, without = {0};
    _cleanup_free_ char *got = NULL, *wanted = NULL;

    for (int i = 0; i < 2; i++) {
        host_record_add(&with, s, memo);
        host_record_add(&without, s, NULL);
    }
    got = host_record_take(&with, &h1);
    wanted = host_record_take(&without, &h1);
    assert_string_equal(got, wanted);
}

/* What is read and written again must give the same record. */
static void expect_round_trip(const struct service_line *s)
{
    struct host_record_writer w = {0}, again = {0};
    _cleanup_free_ char *first = NULL, *second = NULL;
    struct host_record *r;

    host_record_add(&w, s, NULL);
    first = host_record_take(&w, &h1);
    r = host_record_parse(bytes_str(first));
    assert_int_equal(host_record_lines(r).n, 1);
    host_record_add(&again, host_record_lines(r).items, NULL);
    second = host_record_take(&again, &r->head);
    assert_string_equal(first, second);
    (void)host_record_free(r);
}

TEST(host_record, the_memo_and_the_reader_follow_each_field)
{
    static char key[] = "/app";
    char *keys[] = {key};
    struct tally count = {"/app/", 1};
    struct service_line_memo memo = {0};
    struct service_line s = {.keys.items = keys, .live.items = keys, .own.items = keys};

#define AFTER(change) ((void)(change), expect_fresh_line(&s, &memo), expect_round_trip(&s))
    AFTER(s.name = "a");
    AFTER(s.dest = "a");
    AFTER(s.from = "a");
    AFTER(s.overrides = "a");
    AFTER(s.keys.n = 1);
    AFTER(s.live.n = 1);
    AFTER(s.own.n = 1);
    AFTER(key[1] = 'b');
    AFTER(s.key_counts.items = &count);
    AFTER(s.key_counts.n = 1);
    AFTER(count.n = 2);
    AFTER(s.has_live = true);
    AFTER(s.has_own = true);
    AFTER(s.revision = 9);
    AFTER(s.success_ms = 1);
    AFTER(s.state = SERVICE_DOWN);
    AFTER(s.state = SERVICE_UNHEALTHY);
    AFTER(s.rendered_revision = 1);
    AFTER(s.tried_revision = 1);
    AFTER(s.file_changed_ms = 1);
    AFTER(s.reloaded_ms = 1);
    AFTER(s.since_ms = 1);
    AFTER(s.reason.cause = "a; see /b on c");
    AFTER(s.reason.output_path = "/a on b");
    AFTER(s.reason.left_out = s.keys);
    AFTER(s.reason.is_cut = true);
    AFTER(s.reason.is_host_defect = true);
    AFTER(s.waits_for = "a");
    AFTER(s.cohort = "a");
    AFTER(s.is_stale = true);
    AFTER(s.is_settled = true);
    AFTER(s.is_redefined = true);
#undef AFTER
    service_line_memo_deinit(&memo);
}

TEST(host_record, an_unhealthy_service_differs_from_a_service_that_is_down)
{
    struct host_record_writer w = {0};
    _cleanup_free_ char *text = NULL;
    struct host_record *r;
    const char *rest;
    json_t *head;

    add(&w, "a", SERVICE_UNHEALTHY, "");
    add(&w, "b", SERVICE_DOWN, "");
    rest = text = host_record_take(&w, &h1);
    head = next_line(&rest);
    expect_states(head, 0, 1, 0);
    json_decref(head);
    expect(next_line(&rest), "state", "unhealthy");
    r = host_record_parse(bytes_str(text));
    assert_int_equal(host_record_lines(r).items[0].state, SERVICE_UNHEALTHY);
    assert_int_equal(host_count_in(&r->head, SERVICE_UNHEALTHY), 1);
    assert_int_equal(host_count_in(&r->head, SERVICE_DOWN), 1);
    (void)host_record_free(r);
}

TEST(host_record, the_sentence_of_a_released_agent_gives_fields)
{
    struct host_record *r = host_record_parse(BYTES_LITERAL(
        "{\"host\":\"h1\"}\n{\"state\":\"partial\",\"error\":\"left out a, b (a: exited with "
        "status 1; see /out/x on this host, or run decree why)\"}\n"));
    const struct reason *reason = &host_record_lines(r).items[0].reason;

    assert_string_equal(reason->cause, "left out a, b (a: exited with status 1)");
    assert_string_equal(reason->output_path, "/out/x");
    assert_int_equal(reason->left_out.n, 2);
    assert_string_equal(reason->left_out.items[1], "b");
    assert_false(reason->is_cut);
    (void)host_record_free(r);
}

TEST(host_record, a_healthy_host_needs_no_parsed_line_and_dropped_lines_come_back)
{
    struct host_record *r =
        host_record_parse(BYTES_LITERAL("{\"host\":\"h1\",\"states\":{\"ok\":1}}\n"
                                        "{\"service\":\"a\",\"state\":\"ok\",\"revision\":7}\n"));

    assert_true(host_record_is_ok(r));
    assert_null(host_record_service_if_troubled(r, "a"));
    assert_null(r->parsed);
    assert_int_equal(host_record_service(r, "a")->revision, 7);
    host_record_drop_lines(r);
    assert_null(r->parsed);
    assert_int_equal(host_record_service(r, "a")->revision, 7);
    (void)host_record_free(r);
}

TEST_MAIN(UNIT(host_record, the_memo_and_the_reader_follow_each_field),
    UNIT(host_record, an_unhealthy_service_differs_from_a_service_that_is_down),
    UNIT(host_record, the_sentence_of_a_released_agent_gives_fields),
    UNIT(host_record, a_healthy_host_needs_no_parsed_line_and_dropped_lines_come_back),
    UNIT(host_record, services_with_trouble_come_first),
    UNIT(host_record, text_that_is_not_utf8_is_readable),
    UNIT(host_record, a_record_has_a_limit_and_whole_lines))
