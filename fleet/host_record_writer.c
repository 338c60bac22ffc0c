/* Writes the record of a host: for the store, and for the JSON output of commands. */
#include "host_record.h"

static json_t *tallies_json(struct tallies all)
{
    json_t *object = json_object();

    for (size_t i = 0; i < all.n; i++) {
        (void)json_object_set_new(object, all.items[i].name, json_integer(all.items[i].n));
    }
    return object;
}

/* When you add a field that agents write, add it to list_facts too. Otherwise the memo hides its
 * changes. */
json_t *service_line_json(const struct service_line *s)
{
    json_t *line = json_pack(
        "{s:o, s:o, s:o, s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:b, s:o*, s:o*, s:o*, s:o*, s:o*}",
        "service", text_json(s->name), "dest", text_json(s->dest), "keys", texts_json(s->keys),
        "state", s->state_name != NULL ? s->state_name : service_state_name(s->state), "revision",
        (json_int_t)s->revision, "rendered_revision", (json_int_t)s->rendered_revision, "since_ms",
        (json_int_t)s->since_ms, "success_ms", (json_int_t)s->success_ms, "file_changed_ms",
        (json_int_t)s->file_changed_ms, "reloaded_ms", (json_int_t)s->reloaded_ms, "stale",
        s->is_stale, "key_counts", s->key_counts.items != NULL ? tallies_json(s->key_counts) : NULL,
        "live", s->live.n > 0 ? texts_json(s->live) : NULL, "own",
        s->own.n > 0 ? texts_json(s->own) : NULL, "settled", json_boolean(s->is_settled),
        "tried_revision", s->state != SERVICE_OK ? json_integer(s->tried_revision) : NULL);

    reason_write(&s->reason, line, "error");
    field_set_texts(line, "more_dests", s->more_dests);
    field_set_texts(line, "ignored", s->ignored);
    field_set_count(line, "unlisted_dests", s->n_unlisted_dests);
    update_counts_write(&s->updates, line);
    field_set_text(line, "why_reloaded", s->why_reloaded);
    field_set_text(line, "lost_edit", s->lost_edit);
    field_set_count(line, "lost_edit_revision", s->lost_edit_revision);
    field_set_text(line, "waits_for", s->waits_for);
    field_set_text(line, "group", s->cohort);
    field_set_text(line, "from", s->from);
    field_set_text(line, "overrides", s->overrides);
    field_set_flag(line, "journal", s->has_journal);
    field_set_flag(line, "setup_done", s->has_run_setup);
    field_set_flag(line, "redefined", s->is_redefined);
    field_set_flag(line, "live_taken", s->has_live);
    field_set_flag(line, "own_taken", s->has_own);
    field_set_flag(line, "behind", s->is_behind);
    field_set_text(line, "apart_from", s->apart_from);
    return line;
}

static json_t *head_json(const struct host_head *h, json_t *states_consume)
{
    json_t *head = json_pack("{s:o, s:o, s:o, s:o*, s:o*}", "host", text_json(h->name), "version",
        text_json(h->version), "states", states_consume, "groups",
        h->takes_site ? texts_json(h->groups) : NULL, "site_revision",
        h->takes_site ? json_integer(h->site_revision) : NULL);

    field_set_text(head, "address", h->address);
    field_set_text(head, "labels", h->labels);
    field_set_text(head, "user", h->user);
    field_set_flag(head, "takes_site", h->takes_site);
    field_set_flag(head, "beside_member", h->is_beside_member);
    if (h->pause.since_ms != 0) {
        (void)json_object_set_new(head, "pause", operator_hold_json(&h->pause));
    }
    field_set_count(head, "held_serial", h->held_serial);
    field_set_text(head, "pin", pin_result_names[h->pin]);
    field_set_flag(head, "unpinned_groups", h->has_unpinned_groups);
    field_set_flag(head, "failed_version", h->has_failed_version);
    field_set_flag(head, "pausing", h->is_pausing);
    reboot_status_write(&h->reboot, head, "reboot");
    reboot_status_write(&h->last_boot, head, "last_boot");
    host_absence_write(&h->absence, head);
    drain_gap_write(&h->drain_gap, head);
    field_set_texts(head, "left_setups", h->left_setups);
    hazards_write(h->hazards, head);
    if (h->setup.group != 0) {
        (void)json_object_set_new(head, "setup",
            json_pack("{s:o, s:o, s:I, s:I}", "service", text_json(h->setup.service), "log_path",
                text_json(h->setup.log_path), "since_ms", (json_int_t)h->setup.since_ms, "group",
                (json_int_t)h->setup.group));
    }
    return head;
}

json_t *host_record_json(const struct host_record *r)
{
    json_t *host = head_json(&r->head, tallies_json(r->head.states)), *services = json_array();

    host_record_for_each (s, r) {
        (void)json_array_append_new(services, service_line_json(s));
    }
    (void)json_object_set_new(host, "services", services);
    (void)json_object_set_new(host, "alive", json_boolean(r->is_alive));
    return host;
}

/* ---- the memo ---- */

static void list_text(struct strbuf *out, const char *text)
{
    text = text != NULL ? text : "";
    strbuf_append(out, text, strlen(text) + 1);
}

static void list_texts(struct strbuf *out, struct texts texts)
{
    strbuf_append(out, &texts.n, sizeof(texts.n));
    for (size_t i = 0; i < texts.n; i++) {
        list_text(out, texts.items[i]);
    }
}

/* Appends all members from which the line is made. Comparing these bytes with the memo is much
 * cheaper than making the JSON again. */
static void list_facts(struct strbuf *out, const struct service_line *s)
{
    const int64_t numbers[] = {s->state, s->revision, s->rendered_revision, s->tried_revision,
        s->is_stale, s->is_settled, s->is_redefined, s->has_live, s->has_own, s->reason.is_cut,
        s->reason.is_host_defect, s->reason.is_left_down, s->reason.has_never_worked,
        s->reason.is_kept_edit, s->key_counts.items != NULL, s->since_ms, s->success_ms,
        s->file_changed_ms, s->reloaded_ms, s->n_unlisted_dests, s->has_journal, s->has_run_setup,
        s->lost_edit_revision};
    const char *const texts[] = {s->name, s->dest, s->from, s->overrides, s->reason.cause,
        s->reason.output_path, s->waits_for, s->cohort, s->why_reloaded, s->lost_edit};

    strbuf_append(out, &s->updates, sizeof(s->updates));
    strbuf_append(out, numbers, sizeof(numbers));
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
        list_text(out, texts[i]);
    }
    list_texts(out, s->more_dests);
    list_texts(out, s->keys);
    list_texts(out, s->live);
    list_texts(out, s->own);
    list_texts(out, s->ignored);
    list_texts(out, s->reason.left_out);
    for (size_t i = 0; i < s->key_counts.n; i++) {
        list_text(out, s->key_counts.items[i].name);
        strbuf_append(out, &s->key_counts.items[i].n, sizeof(int64_t));
    }
}

void service_line_memo_deinit(struct service_line_memo *memo)
{
    strbuf_deinit(&memo->facts);
    strbuf_deinit(&memo->line);
}

/* ---- the record in the store ---- */

static void append_line(struct strbuf *out, json_t *line_consume)
{
    _cleanup_free_ char *text = json_take_text(line_consume);

    strbuf_append_str(out, text);
    strbuf_append_char(out, '\n');
}

void host_record_add(
    struct host_record_writer *w, const struct service_line *s, struct service_line_memo *memo)
{
    const bool is_well = s->state == SERVICE_OK || s->state == SERVICE_PAUSED;
    struct strbuf *out = is_well ? &w->ok : &w->troubled;
    _cleanup_strbuf_ struct strbuf facts = {0};

    w->counts[s->state]++;
    update_counts_add(&w->updates, &s->updates);
    if (out->len > HOST_RECORD_BYTES_MAX) {
        return;
    }
    if (memo == NULL) {
        append_line(out, service_line_json(s));
        return;
    }
    list_facts(&facts, s);
    if (!bytes_eq(strbuf_bytes(&facts), strbuf_bytes(&memo->facts))) {
        strbuf_clear(&memo->facts);
        strbuf_append_bytes(&memo->facts, strbuf_bytes(&facts));
        strbuf_clear(&memo->line);
        append_line(&memo->line, service_line_json(s));
    }
    strbuf_append_bytes(out, strbuf_bytes(&memo->line));
}

static void append_while_room(struct strbuf *out, struct bytes lines)
{
    size_t room = out->len < HOST_RECORD_BYTES_MAX ? HOST_RECORD_BYTES_MAX - out->len : 0;

    if (lines.len > room) {
        const uint8_t *end = room > 0 ? memrchr(lines.data, '\n', room) : NULL;

        lines.len = end != NULL ? (size_t)(end - lines.data) + 1 : 0;
    }
    strbuf_append_bytes(out, lines);
}

char *host_record_take(struct host_record_writer *w, const struct host_head *head)
{
    json_t *states = json_object(), *line = head_json(head, states);
    struct strbuf out = {0};

    for (enum service_state s = 0; s <= SERVICE_UNKNOWN; s++) {
        field_set_count(states, service_state_name(s), w->counts[s]);
    }
    update_counts_write(&w->updates, line);
    append_line(&out, line);
    append_while_room(&out, strbuf_bytes(&w->troubled));
    append_while_room(&out, strbuf_bytes(&w->ok));
    strbuf_deinit(&w->troubled);
    strbuf_deinit(&w->ok);
    return strbuf_take_cstr(&out);
}
