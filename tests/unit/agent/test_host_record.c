#include "unit.h"

#include <jansson.h>
#include <string.h>

#include "host_record.h"

static void add(
    struct host_record *r, const char *name, enum service_condition c, const char *error)
{
    static char key[] = "/app";
    char *const keys[] = {key};

    host_record_add(r,
        &(struct host_record_service){.name = name,
            .dest = "/etc/app",
            .keys = keys,
            .n_keys = 1,
            .status = {.condition = c, .rendered_revision = 9, .error = error},
            .revision = 7},
        NULL);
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
    struct host_record r = {0};
    _cleanup_free_ char *text = NULL;
    const char *rest;
    json_t *head;

    add(&r, "a", SERVICE_OK, "");
    add(&r, "b", SERVICE_DOWN, "exited with status 1\nno");
    add(&r, "c", SERVICE_OK, "");
    text = host_record_take(&r, "h1");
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
    struct host_record r = {0};
    _cleanup_free_ char *text = NULL;
    const char *rest;

    add(&r, "a", SERVICE_CHECK_FAILED, "na\xefve");
    text = host_record_take(&r, "h1");
    rest = strchr(text, '\n') + 1;
    expect(next_line(&rest), "error", "na?ve");
}

TEST(host_record, a_record_has_a_limit_and_whole_lines)
{
    struct host_record r = {0};
    _cleanup_free_ char *text = NULL;
    const char *rest;
    json_t *head;

    for (int i = 0; i < 5000; i++) {
        add(&r, "ok", SERVICE_OK, "");
    }
    add(&r, "bad", SERVICE_SHRUNK, "");
    text = host_record_take(&r, "h1");
    assert_true(strlen(text) <= HOST_RECORD_BYTES_MAX);
    assert_true(strlen(text) > HOST_RECORD_BYTES_MAX - 1000);
    assert_int_equal(text[strlen(text) - 1], '\n');
    rest = text;
    head = next_line(&rest);
    expect_states(head, 5000, 0, 1);
    json_decref(head);
    expect(next_line(&rest), "service", "bad");
}

static void expect_fresh_line(const struct host_record_service *s, struct host_record_memo *memo)
{
    struct host_record with = {0}, without = {0};
    _cleanup_free_ char *got = NULL, *wanted = NULL;

    for (int i = 0; i < 2; i++) {
        host_record_add(&with, s, memo);
        host_record_add(&without, s, NULL);
    }
    got = host_record_take(&with, "h1");
    wanted = host_record_take(&without, "h1");
    assert_string_equal(got, wanted);
}

TEST(host_record, a_memo_follows_each_field)
{
    static char key[] = "/app";
    char *keys[] = {key};
    json_auto_t *counts = json_object();
    struct host_record_memo memo = {0};
    struct host_record_service s = {.name = "", .dest = "", .keys = keys, .status.error = ""};

#define AFTER(change) ((void)(change), expect_fresh_line(&s, &memo))
    AFTER(s.live.scopes = s.own.scopes = keys);
    AFTER(s.name = "a");
    AFTER(s.dest = "a");
    AFTER(s.from = "");
    AFTER(s.overrides = "");
    AFTER(s.n_keys = 1);
    AFTER(s.live.n = 1);
    AFTER(s.own.n = 1);
    AFTER(key[1] = 'b');
    AFTER(s.key_counts = counts);
    AFTER(json_object_set_new(counts, key, json_integer(1)));
    AFTER(json_object_set_new(counts, key, json_integer(2)));
    AFTER(s.taken_kinds = INPUT_LIVE);
    AFTER(s.revision = 9);
    AFTER(s.success_ms = 1);
    AFTER(s.status.condition = SERVICE_DOWN);
    AFTER(s.status.rendered_revision = 1);
    AFTER(s.status.tried_revision = 1);
    AFTER(s.status.file_changed_ms = 1);
    AFTER(s.status.reloaded_ms = 1);
    AFTER(s.status.since_ms = 1);
    AFTER(s.status.error = "a");
    AFTER(s.status.waits_for = "");
    AFTER(s.status.group = "");
    AFTER(s.status.is_stale = true);
    AFTER(s.status.is_settled = true);
    AFTER(s.status.is_redefined = true);
#undef AFTER
    host_record_memo_deinit(&memo);
}

TEST_MAIN(UNIT(host_record, a_memo_follows_each_field),
    UNIT(host_record, services_with_trouble_come_first),
    UNIT(host_record, text_that_is_not_utf8_is_readable),
    UNIT(host_record, a_record_has_a_limit_and_whole_lines))
