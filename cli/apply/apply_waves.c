/* Finds the rules for the waves in site.conf and the flags, and shows the waves as they would go
 * if no host failed. */
#include "apply_state.h"
#include "table.h"

enum { WAVES_SHOWN_MAX = 30 }; /* the text shows so many waves, and -o json has all */

struct wave_rules apply_wave_rules(const struct apply *a)
{
    const struct apply_options *o = &a->options;
    struct wave_rules rules = a->change.site.waves;

    if (!a->policy.has_waves) {
        return (struct wave_rules){0};
    }
    rules.sizes = o->waves.n > 0 ? o->waves : rules.sizes;
    rules.bake_ms = o->has_bake ? o->bake_ms : rules.bake_ms;
    rules.bake_ms = a->policy.has_bakes ? rules.bake_ms : 0;
    return rules;
}

/* ---- the preview ---- */

/* Adds the host to its wave in the array. The canaries are wave 0. */
static void add_to_wave(json_t *waves, const struct apply_host *h)
{
    json_t *wave;

    while (json_array_size(waves) <= h->wave_number) {
        json_array_append_new(
            waves, json_pack("{s:I, s:[]}", "wave", (json_int_t)json_array_size(waves), "hosts"));
    }
    wave = json_array_get(waves, h->wave_number);
    json_array_append_new(json_object_get(wave, "hosts"), text_json(h->candidate.host));
    if (h->wave_number > 0) {
        field_set_text(wave, "zone", h->zone);
    }
}

/* Runs a coordinator on a copy of the hosts, and returns the waves as an array, which the caller
 * owns. */
static json_t *foresee(const struct apply *a, uint64_t *ret_ms)
{
    const struct host_table all = a->turns.all;
    _cleanup_free_ struct apply_host *copy = xmemdup(all.hosts, all.n * sizeof(*all.hosts));
    struct coordinator c = {.rules.waves = apply_wave_rules(a), .all = {copy, all.n}};
    json_t *waves = json_array();

    coordinator_init(&c);
    *ret_ms = coordinator_foresee(&c);
    host_table_for_each (h, c.all) {
        if (h->turn.state == TURN_HOLDING || h->wave_number > 0) {
            add_to_wave(waves, h);
        }
    }
    coordinator_deinit(&c);
    return waves;
}

char *apply_name_canaries(const struct apply *a)
{
    uint64_t unused;
    json_auto_t *waves = a->turns.all.n > 1 ? foresee(a, &unused) : NULL;
    const bool has_followers = json_array_size(waves) > 1;

    return names_brief(has_followers ? json_object_get(json_array_get(waves, 0), "hosts") : NULL);
}

static void print_wave(struct apply *a, const json_t *wave, size_t number, const char *label)
{
    _cleanup_free_ char *hosts = names_brief(json_object_get(wave, "hosts"));
    _cleanup_free_ char *zone = text_escaped(bytes_str(v3_text(wave, "zone")));

    if (number == 0) {
        apply_say(a, "  canaries  %s\n", hosts);
    } else if (label[0] == '\0') {
        apply_say(a, "  wave %-4zu %s\n", number, hosts);
    } else if (zone[0] == '\0') {
        apply_say(a, "  wave %-4zu %s (without the label %s)\n", number, hosts, label);
    } else {
        apply_say(a, "  wave %-4zu %s (%s %s)\n", number, hosts, label, zone);
    }
}

static void warn_of_missing_label(struct apply *a, const char *label)
{
    _cleanup_free_ char *text = NULL;

    host_table_for_each (h, a->turns.all) {
        if (h->zone[0] != '\0') {
            return;
        }
    }
    text = xasprintf(SITE_CONF_FILE ": spread has no effect, since no host has the label %s; set "
                                    "labels in the hosts' decree.conf",
        label);
    apply_warn(a, "%s", text);
}

void apply_show_waves(struct apply *a)
{
    const struct wave_rules rules = apply_wave_rules(a);
    uint64_t ms;
    size_t n;

    if (!wave_rules_are_set(&rules) || a->turns.all.n == 0) {
        return;
    }
    a->result.waves = foresee(a, &ms);
    a->result.expected_ms = (int64_t)ms;
    n = json_array_size(a->result.waves);
    if (n == 0) {
        return;
    }
    if (rules.spread[0] != '\0') {
        warn_of_missing_label(a, rules.spread);
    }
    apply_say(a, "The hosts go in this order:\n");
    for (size_t i = 0; i < MIN(n, (size_t)WAVES_SHOWN_MAX); i++) {
        print_wave(a, json_array_get(a->result.waves, i), i, rules.spread);
    }
    if (n > WAVES_SHOWN_MAX) {
        apply_say(a, "  and %zu more waves\n", n - WAVES_SHOWN_MAX);
    }
    if (rules.bake_ms > 0) {
        apply_say(a, "Decree waits %s after each step. ", text_age((int64_t)rules.bake_ms).text);
    }
    if (ms > 0) {
        apply_say(a, "This takes at least %s.\n\n", text_age((int64_t)ms).text);
    } else {
        apply_say(a, "There is no bake, so this takes only as long as the hosts' commands.\n\n");
    }
}
