/* After a failed apply, the operator's first question is whether production is well. The last lines
 * of the output answer it, from the last answer of each host that had the change:
 *
 *     web1 had the change for 11 s. It is rolled back, and works again.
 *     All 5 hosts run version 3. */
#include <inttypes.h>

#include "apply_state.h"
#include "table.h"

enum aftermath {
    AFTERMATH_WORKS,
    AFTERMATH_FAILED_BEFORE, /* it was failing before the apply, so its rollback proves nothing */
    AFTERMATH_DOWN,
    AFTERMATH_UNKNOWN, /* It has not answered, or has not tested the failed service again. */
    AFTERMATHS
};

struct exposed_hosts {
    json_t *names;
    uint64_t longest_ms;
    bool has_drain; /* The time includes the drain, during which the host had its previous files. */
};

static bool had_change(const struct apply_host *h, const struct turn_row *last)
{
    const bool is_untouched = last->parting == PARTING_UNTOUCHED && !h->turn.has_passed;

    return apply_host_changes(h) && h->turn.has_claimed && !is_untouched;
}

static enum aftermath aftermath_of(const struct apply_host *h, const struct turn_row *last)
{
    if (last->stays_down) {
        return AFTERMATH_DOWN;
    }
    if (!last->works_again) {
        return AFTERMATH_UNKNOWN;
    }
    return h->health.failing.n > 0 ? AFTERMATH_FAILED_BEFORE : AFTERMATH_WORKS;
}

static void describe(struct apply *a, enum aftermath aftermath, const struct exposed_hosts *x)
{
    static const char *const words[AFTERMATHS][2] = {
        [AFTERMATH_WORKS] = {"It is rolled back, and works again.",
            "They are rolled back, and work again."},
        [AFTERMATH_FAILED_BEFORE] = {"It is rolled back, but was failing before.",
            "They are rolled back, but were failing before."},
        [AFTERMATH_DOWN] = {"It is rolled back, but STILL FAILS.",
            "They are rolled back, but STILL FAIL."},
        [AFTERMATH_UNKNOWN] = {"It has not confirmed that it works again.",
            "They have not confirmed that they work again."},
    };
    const bool is_plural = json_array_size(x->names) > 1;
    _cleanup_free_ char *hosts = names_brief(x->names);

    apply_say(a, "%s %s the change for %s%s. %s\n", hosts,
        aftermath == AFTERMATH_UNKNOWN ? "may have had" : "had",
        is_plural || x->has_drain ? "up to " : "", text_age((int64_t)x->longest_ms).text,
        words[aftermath][is_plural]);
    if (aftermath != AFTERMATH_WORKS) {
        apply_say(a, "    see decree why %s\n", json_string_value(json_array_get(x->names, 0)));
    }
}

/* Counts the running hosts that had read the live version when the apply began, without the
 * hosts in `doubtful`. */
static size_t count_on_live_version(const struct apply *a, const json_t *doubtful)
{
    size_t n = 0;

    snapshot_for_each_host (m, &a->store) {
        const struct host_record *host = fleet_find(&a->store.fleet, m->host);

        if (host == NULL || !host->is_alive || host->head.has_failed_version) {
            continue;
        }
        n += !field_flag(doubtful, m->host) &&
            host->head.site_revision >= snapshot_changed_at(&a->store, m->groups);
    }
    return n;
}

static void name_live_version(struct apply *a, const json_t *doubtful)
{
    const size_t n = count_on_live_version(a, doubtful), n_all = a->store.n_hosts;
    const int64_t number = a->store.head->number;

    if (number == 0) {
        apply_say(a, "No version is live yet.\n");
    } else if (n == n_all && n > 1) {
        apply_say(a, "All %zu hosts run version %" PRId64 ".\n", n, number);
    } else {
        apply_say(a, "Version %" PRId64 " runs on %zu of %zu host%s.\n", number, n, n_all,
            n_all == 1 ? "" : "s");
    }
}

void apply_tell_aftermath(struct apply *a)
{
    const struct turn_rows *rows = &a->result.turns;
    json_auto_t *last_rows = json_object(), *doubtful = json_object();
    struct exposed_hosts all[AFTERMATHS] = {0};

    for (size_t i = 0; i < rows->n; i++) {
        json_object_set_new_nocheck(last_rows, rows->all[i].host, json_integer((json_int_t)i));
    }
    for (enum aftermath k = 0; k < AFTERMATHS; k++) {
        all[k].names = json_array();
    }
    host_table_for_each (h, a->turns.all) {
        const json_t *position = json_object_get(last_rows, h->candidate.host);
        const struct turn_row *last =
            position != NULL ? &rows->all[json_integer_value(position)] : NULL;

        if (last != NULL && had_change(h, last)) {
            const enum aftermath k = aftermath_of(h, last);

            json_array_append_new(all[k].names, text_json(h->candidate.host));
            all[k].has_drain = all[k].has_drain || h->drain_ms > 0;
            all[k].longest_ms = MAX(all[k].longest_ms, last->took_ms);
            field_set_flag(doubtful, h->candidate.host, k >= AFTERMATH_DOWN);
        }
    }
    for (enum aftermath k = 0; k < AFTERMATHS; k++) {
        if (json_array_size(all[k].names) > 0) {
            describe(a, k, &all[k]);
        }
        json_decref(all[k].names);
    }
    name_live_version(a, doubtful);
}
