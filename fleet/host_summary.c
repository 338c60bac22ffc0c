/* The pattern is the text of the record, without the values of some fields, and with a NUL for the
 * host's name in each path. So it covers the fields of later releases too, and needs no parser.
 *
 * Agents and readers must compute the same digest, since a reader uses a record as a model only for
 * hosts that report its digest. So treat these rules as a stored format. The status page repeats
 * them in summaries.js. */
#include "host_summary.h"

#include <ctype.h>
#include <openssl/sha.h>

#include "base64.h"

enum { DIGEST_BYTES = 15 }; /* a stolen host cannot find another record with this digest */

enum field_kind { FIELD_KEPT, FIELD_TEXT, FIELD_TIME, FIELD_SITE, FIELD_KNOWN, FIELD_RENDERED };

struct scan {
    struct bytes host, rest;
    struct strbuf pattern, revisions;
    struct bytes last_revision;
    enum field_kind last_kind;
    bool is_out_of_order;
};

static void scan_deinit(struct scan *s)
{
    strbuf_deinit(&s->pattern);
    strbuf_deinit(&s->revisions);
}

bool host_name_begins(struct bytes text, struct bytes host)
{
    if (text.len == 0 || text.data[0] != '/' || !bytes_starts_with(bytes_skip(text, 1), host)) {
        return false;
    }
    text = bytes_skip(text, 1 + host.len);
    return text.len == 0 || text.data[0] == '/' || text.data[0] == '"';
}

/* Returns the kind of the field with its name and colon at the end of the text. */
static enum field_kind kind_of(struct bytes text)
{
#define FIELD(name, kind)                                                                          \
    {                                                                                              \
        "\"" name "\":", sizeof(name) + 2, kind                                                    \
    }
    static const struct {
        const char *name;
        size_t len;
        enum field_kind kind;
    } fields[] = {FIELD("host", FIELD_TEXT), FIELD("address", FIELD_TEXT),
        FIELD("labels", FIELD_TEXT), FIELD("since_ms", FIELD_TIME), FIELD("success_ms", FIELD_TIME),
        FIELD("file_changed_ms", FIELD_TIME), FIELD("reloaded_ms", FIELD_TIME),
        FIELD("site_revision", FIELD_SITE), FIELD("revision", FIELD_KNOWN),
        FIELD("rendered_revision", FIELD_RENDERED)};
#undef FIELD

    for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
        const struct bytes end = bytes_skip(text, text.len - MIN(text.len, fields[i].len));

        if (end.data[0] == '"' && bytes_eq(end, bytes_make(fields[i].name, fields[i].len))) {
            return fields[i].kind;
        }
    }
    return FIELD_KEPT;
}

static struct bytes take(struct scan *s, size_t n)
{
    const struct bytes taken = bytes_make(s->rest.data, n);

    s->rest = bytes_skip(s->rest, n);
    return taken;
}

static struct bytes take_digits(struct scan *s)
{
    size_t n = 0;

    while (n < s->rest.len && isdigit(s->rest.data[n])) {
        n++;
    }
    return take(s, n);
}

/* Leaves the contents of a JSON string out of the pattern. It stops at a backslash, so that no
 * string can hide the fields behind it. */
static void skip_text(struct scan *s)
{
    if (!bytes_starts_with(s->rest, BYTES_LITERAL("\""))) {
        return;
    }
    strbuf_append_bytes(&s->pattern, take(s, 1));
    while (s->rest.len > 0 && strchr("\"\\\n", s->rest.data[0]) == NULL) {
        (void)take(s, 1);
    }
}

static void take_revision(struct scan *s, enum field_kind kind)
{
    const struct bytes digits = take_digits(s);

    if (kind == FIELD_SITE) {
        s->is_out_of_order |= s->last_kind != FIELD_KEPT;
    } else {
        s->is_out_of_order |= (kind == FIELD_RENDERED) != (s->last_kind == FIELD_KNOWN);
        strbuf_append_char(&s->revisions, ',');
    }
    if (!bytes_eq(digits, s->last_revision)) {
        strbuf_append_bytes(&s->revisions, digits);
    }
    s->is_out_of_order |= digits.len == 0;
    s->last_revision = digits;
    s->last_kind = kind;
}

static void take_value(struct scan *s)
{
    const enum field_kind kind = kind_of(strbuf_bytes(&s->pattern));

    if (kind == FIELD_TEXT) {
        skip_text(s);
    } else if (kind == FIELD_TIME) {
        (void)take_digits(s);
    } else if (kind != FIELD_KEPT) {
        take_revision(s, kind);
    }
}

static void scan_record(struct scan *s)
{
    for (size_t i = 0; i < s->rest.len;) {
        if (s->rest.data[i] == ':') {
            strbuf_append_bytes(&s->pattern, take(s, i + 1));
            take_value(s);
            i = 0;
        } else if (s->rest.data[i] == '/' && host_name_begins(bytes_skip(s->rest, i), s->host)) {
            strbuf_append_bytes(&s->pattern, take(s, i + 1));
            strbuf_append_char(&s->pattern, '\0');
            (void)take(s, s->host.len);
            i = 0;
        } else {
            i++;
        }
    }
    strbuf_append_bytes(&s->pattern, s->rest);
}

static bool is_at_rest(const struct host_head *head, struct bytes record)
{
    static const char unsettled[] = "\"settled\":false";
    _cleanup_free_ char *own_path = xasprintf("/%s", head->name);

    if (head->pause.is_set || head->absence.state != ABSENCE_NONE) {
        return false;
    }
    if (reboot_is_under_way(&head->reboot)) {
        return false;
    }
    /* A reader puts a host's name back only into the lines of its services. */
    const char *const texts[] = {head->drain_gap.reason, head->reboot.reason, head->reboot.detail,
        head->reboot.gap, head->last_boot.reason, head->last_boot.detail, head->last_boot.gap};

    for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
        if (strstr(texts[i], own_path) != NULL) {
            return false;
        }
    }
    if (host_count_in(head, SERVICE_OK) != host_count_services(head)) {
        return false;
    }
    return memmem(record.data, record.len, unsettled, strlen(unsettled)) == NULL;
}

struct host_summary host_summary_make(struct arena *a, const char *host, struct bytes record)
{
    _cleanup_(scan_deinit) struct scan s = {.host = bytes_str(host), .rest = record};
    const struct host_summary none = {"", "", "", ""};
    _cleanup_strbuf_ struct strbuf text = {0};
    uint8_t digest[SHA256_DIGEST_LENGTH];
    struct bytes lines = record;
    struct host_head head;

    if (!host_head_parse(a, bytes_cut(&lines, '\n'), &head) || head.name[0] == '\0') {
        return none;
    }
    if (!is_at_rest(&head, record) || memchr(record.data, '\0', record.len) != NULL) {
        return none;
    }
    scan_record(&s);
    if (s.is_out_of_order) {
        return none;
    }
    (void)SHA256(strbuf_bytes(&s.pattern).data, s.pattern.len, digest);
    base64_encode(&text, bytes_make(digest, DIGEST_BYTES));
    return (struct host_summary){text_keep(a, strbuf_cstr(&text)), head.address, head.labels,
        text_keep(a, strbuf_cstr(&s.revisions))};
}

void host_summary_write(const struct host_summary *s, json_t *sign)
{
    field_set_text(sign, "pattern", s->pattern);
    field_set_text(sign, "address", s->address);
    field_set_text(sign, "labels", s->labels);
    field_set_text(sign, "revisions", s->revisions);
}

struct host_summary host_summary_read(struct arena *a, const json_t *sign)
{
    return (struct host_summary){field_text(a, sign, "pattern"), field_text(a, sign, "address"),
        field_text(a, sign, "labels"), field_text(a, sign, "revisions")};
}
