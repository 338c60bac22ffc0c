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
            .revision = 7});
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

TEST_MAIN(UNIT(host_record, services_with_trouble_come_first),
    UNIT(host_record, text_that_is_not_utf8_is_readable),
    UNIT(host_record, a_record_has_a_limit_and_whole_lines))
