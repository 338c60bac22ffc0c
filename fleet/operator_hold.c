/* The record is a JSON object. It is in the store, in the agent's state directory, and in the head
 * of a host's record. A stolen host may write any bytes there. */
#include "operator_hold.h"

#include <time.h>

#include "buf.h"

enum { TEXT_BYTES_MAX = 4 * HOLD_REASON_BYTES_MAX }; /* escapes may make a stored reason longer */

static const char *read_text(struct arena *a, const json_t *json, const char *name)
{
    const char *text = field_text(a, json, name);

    return strlen(text) <= TEXT_BYTES_MAX ? text : "(too long)";
}

struct operator_hold operator_hold_read(struct arena *a, const json_t *json)
{
    return (struct operator_hold){.since_ms = field_count(json, "since_ms"),
        .is_set = field_flag(json, "active"),
        .until_ms = field_count(json, "until_ms"),
        .drains = field_flag(json, "drain"),
        .is_forced = field_flag(json, "forced"),
        .trouble = field_text(a, json, "trouble"),
        .by = read_text(a, json, "by"),
        .reason = read_text(a, json, "reason"),
        .user = read_text(a, json, "user")};
}

struct operator_hold operator_hold_parse(struct arena *a, struct bytes text)
{
    json_auto_t *json = json_of_text(text);

    return operator_hold_read(a, json);
}

json_t *operator_hold_json(const struct operator_hold *h)
{
    json_t *json =
        json_pack("{s:b, s:I}", "active", h->is_set, "since_ms", (json_int_t)h->since_ms);

    field_set_count(json, "until_ms", h->until_ms);
    field_set_flag(json, "drain", h->drains);
    field_set_flag(json, "forced", h->is_forced);
    field_set_text(json, "trouble", h->trouble);
    field_set_text(json, "by", h->by);
    field_set_text(json, "user", h->user);
    field_set_text(json, "reason", h->reason);
    return json;
}

char *operator_hold_format(const struct operator_hold *h)
{
    return json_take_text(operator_hold_json(h));
}

bool operator_hold_is_active(const struct operator_hold *h, int64_t now_ms)
{
    return h->is_set && (h->until_ms == 0 || now_ms < h->until_ms);
}

static void append_time(struct strbuf *out, const char *word, int64_t time_ms)
{
    const time_t seconds = (time_t)(time_ms / 1000);
    char text[40] = "?";
    struct tm utc;

    if (gmtime_r(&seconds, &utc) != NULL) {
        (void)strftime(text, sizeof(text), "%Y-%m-%d %H:%M UTC", &utc);
    }
    strbuf_printf(out, " %s %s", word, text);
}

char *operator_hold_sentence(const struct operator_hold *h)
{
    struct strbuf out = {0};

    if (h->user != nullptr && h->user[0] != '\0') {
        strbuf_printf(&out, "by %s (%s)", h->user, h->by);
    } else {
        strbuf_printf(&out, "by %s", h->by);
    }
    append_time(&out, "since", h->since_ms);
    if (h->until_ms != 0) {
        append_time(&out, "until", h->until_ms);
    }
    strbuf_printf(&out, ": %s", h->reason);
    return strbuf_take_cstr(&out);
}
