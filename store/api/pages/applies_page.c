/* The reply is {"entries": [ENTRY, …]}, with the newest entry first. */
#include "applies_page.h"

#include "login.h"
#include "stored_timeline.h"
#include "version_keys.h"

bool applies_page_is_permitted(struct exchange *ex)
{
    return login_may_read(ex, BYTES_LITERAL(SITE_HISTORY), BYTES_LITERAL(SITE_KEYS "history0")) ==
        0 ||
        login_may_read(ex, BYTES_LITERAL(VERSIONS_LOG), BYTES_LITERAL(SITE_VERSIONS "log0")) == 0;
}

/* The list of versions reads the reports of only these entries, since a report may be large. */
static bool had_trouble(enum version_outcome outcome)
{
    return outcome != VERSION_ARRIVED && outcome != VERSION_RESTARTED;
}

static json_t *entry_json(const struct site_timeline *t, const struct site_entry *e)
{
    _cleanup_free_ char *record = version_record_format_public(&e->record);
    const struct site_entry *target = e == t->live ? site_timeline_way_back(t) : NULL;

    return json_pack("{s:o?, s:I, s:I, s:s, s:b, s:b, s:b, s:b, s:I, s:b}", "record",
        json_loads(record, 0, NULL), "number", (json_int_t)site_entry_number(e), "revision",
        (json_int_t)e->revision, "fate", site_entry_fate(t, e), "hides_number",
        site_entry_hides_number(t, e), "live", e == t->live, "running", e == t->running, "failed",
        e == t->failed, "way_back", (json_int_t)(target != NULL ? target->record.number : 0),
        "had_trouble", had_trouble(e->record.outcome));
}

void applies_page_send(struct exchange *ex, const struct txn_reply *reply)
{
    static const struct header no_store = {BYTES_INIT("Cache-Control"), BYTES_INIT("no-store")};
    _cleanup_(site_timeline_deinit) struct site_timeline t = {0};
    json_t *entries = json_array();
    _cleanup_free_ char *text = NULL;

    stored_timeline_read(reply, &t);
    for (size_t i = 0; i < t.n; i++) {
        json_array_append_new(entries, entry_json(&t, &t.entries[i]));
    }
    text = json_take_text(json_pack("{s:o}", "entries", entries));
    ex->headers = &no_store;
    ex->n_headers = 1;
    exchange_page(ex, 200, "application/json", bytes_str(text));
}
