/* A line for each service, in two heaps: services that are ok come last. */
#include "host_record.h"

json_t *text_json(const char *text)
{
    json_t *json = json_string(text);

    if (json == NULL) {
        _cleanup_free_ char *ascii = xstrdup(text);

        for (char *p = ascii; *p != '\0'; p++) {
            *p = (*p & 0x80) != 0 ? '?' : *p;
        }
        json = json_string(ascii);
    }
    return json;
}

/* Appends the object as a line. */
static void add_line(struct strbuf *out, json_t *object_consume)
{
    char *text = json_dumps(object_consume, JSON_COMPACT);

    if (text == NULL) {
        decree_fatal("a host's record cannot be written as JSON");
    }
    strbuf_append_str(out, text);
    strbuf_append_char(out, '\n');
    free(text);
    json_decref(object_consume);
}

static json_t *texts_json(char *const *texts, size_t n)
{
    json_t *array = json_array();

    for (size_t i = 0; i < n; i++) {
        (void)json_array_append_new(array, text_json(texts[i]));
    }
    return array;
}

/* Adds the origin of the service, and its progress. Returns the line. */
static json_t *with_details(const struct host_record_service *s, json_t *line)
{
    bool has_live = s->live.n > 0 && (s->taken_kinds & INPUT_LIVE) != 0;
    bool has_own = s->own.n > 0 && (s->taken_kinds & INPUT_OWN) != 0;
    bool is_ok = s->status.condition == SERVICE_OK;
    /* An ok service that only looks at its files must not cause a write. */
    bool is_settled = is_ok ? s->key_counts != NULL : s->status.is_settled;

    (void)json_object_update_new(line,
        json_pack("{s:o*, s:o*, s:b, s:o*, s:o*, s:o*, s:o*}", "from",
            s->from != NULL ? text_json(s->from) : NULL, "overrides",
            s->overrides != NULL ? text_json(s->overrides) : NULL, "settled", is_settled,
            "tried_revision",
            is_ok ? NULL : json_integer(MIN(s->status.tried_revision, s->revision)), "redefined",
            s->status.is_redefined ? json_true() : NULL, "live_taken",
            has_live ? json_true() : NULL, "own_taken", has_own ? json_true() : NULL));
    return line;
}

/* Whatever this reads must be in list_facts too. */
static json_t *service_json(const struct host_record_service *s)
{
    const struct service_status *status = &s->status;
    json_t *line =
        json_pack("{s:o, s:o, s:o, s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:b, s:s*, s:o*, s:O*, "
                  "s:o*, s:o*}",
            "service", text_json(s->name), "dest", text_json(s->dest), "keys",
            texts_json(s->keys, s->n_keys), "state", service_condition_text(status->condition),
            "revision", (json_int_t)s->revision, "rendered_revision",
            (json_int_t)MIN(status->rendered_revision, s->revision), "since_ms",
            (json_int_t)status->since_ms, "success_ms", (json_int_t)s->success_ms,
            "file_changed_ms", (json_int_t)status->file_changed_ms, "reloaded_ms",
            (json_int_t)status->reloaded_ms, "error", text_json(status->error), "stale",
            status->is_stale, "waits_for", status->waits_for, "group",
            status->group != NULL ? text_json(status->group) : NULL, "key_counts", s->key_counts,
            "live", s->live.n > 0 ? texts_json(s->live.scopes, s->live.n) : NULL, "own",
            s->own.n > 0 ? texts_json(s->own.scopes, s->own.n) : NULL);

    return with_details(s, line);
}

static void list_text(struct strbuf *out, const char *text)
{
    strbuf_append_char(out, text != NULL ? '+' : '-');
    if (text != NULL) {
        strbuf_append(out, text, strlen(text) + 1);
    }
}

static void list_texts(struct strbuf *out, char *const *texts, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        list_text(out, texts[i]);
    }
    list_text(out, NULL);
}

/* Equal facts give equal lines. */
static void list_facts(struct strbuf *out, const struct host_record_service *s)
{
    const struct service_status *t = &s->status;
    const int64_t numbers[] = {t->condition, s->revision, t->rendered_revision, t->tried_revision,
        t->is_stale, t->is_settled, t->is_redefined, s->taken_kinds, s->key_counts != NULL};
    const uint64_t times[] = {s->success_ms, t->since_ms, t->file_changed_ms, t->reloaded_ms};
    const char *const texts[] = {
        s->name, s->dest, s->from, s->overrides, t->error, t->waits_for, t->group};
    const char *range;
    json_t *count;

    strbuf_append(out, numbers, sizeof(numbers));
    strbuf_append(out, times, sizeof(times));
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
        list_text(out, texts[i]);
    }
    list_texts(out, s->keys, s->n_keys);
    list_texts(out, s->live.scopes, s->live.n);
    list_texts(out, s->own.scopes, s->own.n);
    json_object_foreach(s->key_counts, range, count)
    {
        json_int_t n = json_integer_value(count);

        list_text(out, range);
        strbuf_append(out, &n, sizeof(n));
    }
}

void host_record_memo_deinit(struct host_record_memo *memo)
{
    strbuf_deinit(&memo->facts);
    strbuf_deinit(&memo->line);
}

static struct bytes line_of(const struct host_record_service *s, struct host_record_memo *memo)
{
    _cleanup_strbuf_ struct strbuf facts = {0};

    list_facts(&facts, s);
    if (!bytes_eq(strbuf_bytes(&facts), strbuf_bytes(&memo->facts))) {
        strbuf_clear(&memo->facts);
        strbuf_append_bytes(&memo->facts, strbuf_bytes(&facts));
        strbuf_clear(&memo->line);
        add_line(&memo->line, service_json(s));
    }
    return strbuf_bytes(&memo->line);
}

void host_record_add(
    struct host_record *r, const struct host_record_service *s, struct host_record_memo *memo)
{
    struct strbuf *out = s->status.condition == SERVICE_OK ? &r->ok : &r->wrong;

    r->counts[s->status.condition]++;
    if (out->len > HOST_RECORD_BYTES_MAX) {
        return;
    }
    if (memo != NULL) {
        strbuf_append_bytes(out, line_of(s, memo));
    } else {
        add_line(out, service_json(s));
    }
}

/* Appends lines as long as there is room. */
static void add_lines(struct strbuf *out, struct bytes lines)
{
    size_t room = out->len < HOST_RECORD_BYTES_MAX ? HOST_RECORD_BYTES_MAX - out->len : 0;

    if (lines.len > room) {
        const uint8_t *end = room > 0 ? memrchr(lines.data, '\n', room) : NULL;

        lines.len = end != NULL ? (size_t)(end - lines.data) + 1 : 0;
    }
    strbuf_append_bytes(out, lines);
}

char *host_record_take(struct host_record *r, const char *host)
{
    struct strbuf out = {0};
    json_t *states = json_object();

    for (unsigned i = 0; i < SERVICE_CONDITION_END_; i++) {
        if (r->counts[i] > 0) {
            (void)json_object_set_new(states, service_condition_text((enum service_condition)i),
                json_integer((json_int_t)r->counts[i]));
        }
    }
    add_line(&out,
        json_pack("{s:o, s:s, s:o, s:o*, s:o*, s:o*, s:o*}", "host", text_json(host), "version",
            DECREE_VERSION, "states", states, "user", r->user != NULL ? text_json(r->user) : NULL,
            "groups", r->takes_site ? texts_json(r->groups, r->n_groups) : NULL, "takes_site",
            r->takes_site ? json_true() : NULL, "site_revision",
            r->takes_site ? json_integer(r->site_revision) : NULL));
    add_lines(&out, strbuf_bytes(&r->wrong));
    add_lines(&out, strbuf_bytes(&r->ok));
    strbuf_deinit(&r->wrong);
    strbuf_deinit(&r->ok);
    return strbuf_take_cstr(&out);
}
