/* Scripts read the JSON of the result, so fields may be added, but never renamed or removed. */
#include "apply_result.h"

#include <errno.h>

#include "colour.h"
#include "commands.h"
#include "hint.h"
#include "progress.h"
#include "shell_word.h"
#include "table.h"

struct apply_result apply_result_make(bool is_json)
{
    return (struct apply_result){.is_json = is_json,
        .files = json_array(),
        .values = json_array(),
        .rights = json_array(),
        .kept_services = json_array(),
        .given_up = json_array(),
        .untested = json_array(),
        .unproven = json_array(),
        .setups = json_array(),
        .gaps = json_object(),
        .closed_gaps = json_object(),
        .stopped_units = json_object(),
        .undrained = json_object(),
        .stops = json_array()};
}

void apply_result_deinit(struct apply_result *r)
{
    json_t *all[] = {r->files, r->values, r->rights, r->kept_services, r->given_up, r->untested,
        r->plan, r->arrival, r->revert, r->waves, r->unproven, r->gaps, r->closed_gaps,
        r->unverified, r->troubles, r->setups, r->stops, r->undrained, r->restart,
        r->stopped_units};

    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        json_decref(all[i]);
    }
    strbuf_deinit(&r->text);
    strbuf_deinit(&r->printed_rows);
    turn_rows_deinit(&r->turns);
    site_messages_deinit(&r->messages);
    free(r->error);
}

void apply_result_say(struct apply_result *r, const char *format, ...)
{
    _cleanup_strbuf_ struct strbuf message = {0};
    _cleanup_free_ char *whole = NULL;
    va_list ap;

    va_start(ap, format);
    strbuf_vprintf(&message, format, ap);
    va_end(ap);
    whole = hint_complete(strbuf_cstr(&message));
    strbuf_append_str(&r->text, whole);
    if (!r->is_json) {
        colour_print_report(strbuf_bytes(&r->text));
        (void)fflush(stdout);
    }
    strbuf_clear(&r->text);
}

void apply_result_tell(struct apply_result *r, const struct site_sources *from,
    enum site_severity severity, const struct diagnostic *d)
{
    const struct site_message *added = site_messages_add(&r->messages, from, severity, d);

    if (added != nullptr && (severity != SITE_NOTE || !r->is_json)) {
        site_message_print(added, stderr);
    }
}

static void add_untested(struct apply_result *r, json_t *list, json_t *hosts_consume,
    json_t *services_consume, const char *why)
{
    _cleanup_free_ char *hosts = names_brief(hosts_consume);
    _cleanup_free_ char *services = names_brief(services_consume);
    const bool has_hosts = hosts[0] != '\0', has_services = services[0] != '\0';

    json_array_append_new(list,
        json_pack("{s:o, s:o, s:s}", "hosts", hosts_consume, "services", services_consume, "reason",
            why));
    strbuf_printf(
        &r->text, "untested %s%s%s", services, has_services && has_hosts ? " on " : "", hosts);
    apply_result_say(r, "%s%s\n", has_services || has_hosts ? ": " : "", why);
}

void apply_result_add_untested(
    struct apply_result *r, json_t *hosts_consume, json_t *services_consume, const char *why)
{
    add_untested(r, r->untested, hosts_consume, services_consume, why);
}

void apply_result_add_unproven(struct apply_result *r, const char *why)
{
    add_untested(r, r->unproven, json_array(), json_array(), why);
}

static json_t *object_below(json_t *parent, const char *name)
{
    if (json_object_get(parent, name) == NULL) {
        (void)json_object_set_new(parent, name, json_object());
    }
    return json_object_get(parent, name);
}

void apply_result_note_gaps(struct apply_result *r, const char *host, const struct call_gaps *gaps)
{
    for (size_t i = 0; i < gaps->reasons.n; i++) {
        _cleanup_free_ char *why = text_escaped(bytes_str(gaps->reasons.items[i]));

        (void)object_below(object_below(object_below(r->gaps, gaps->services.items[i]), why), host);
    }
    for (size_t i = 0; i < gaps->closed.n; i++) {
        _cleanup_free_ char *why = text_escaped(bytes_str(gaps->closed.items[i]));

        (void)object_below(r->closed_gaps, why);
    }
    for (size_t i = 0; i < gaps->stopped_units.n; i++) {
        _cleanup_free_ char *unit = text_escaped(bytes_str(gaps->stopped_units.items[i]));

        (void)object_below(object_below(r->stopped_units, unit), host);
    }
}

static json_t *names_of(json_t *object)
{
    json_t *names = json_array();

    for (void *at = json_object_iter(object); at != NULL; at = json_object_iter_next(object, at)) {
        (void)json_array_append_new(names, json_string(json_object_iter_key(at)));
    }
    return names;
}

void apply_result_name_gaps(struct apply_result *r)
{
    const char *service, *why;
    json_t *reasons, *hosts;

    json_object_foreach(r->gaps, service, reasons)
    {
        json_object_foreach(reasons, why, hosts)
        {
            if (json_object_get(r->closed_gaps, why) == NULL) {
                add_untested(r, r->unproven, names_of(hosts), json_pack("[s]", service), why);
            }
        }
    }
}

void apply_result_name_stopped_units(struct apply_result *r)
{
    const char *unit;
    json_t *hosts;

    json_object_foreach(r->stopped_units, unit, hosts)
    {
        json_auto_t *names = names_of(hosts);
        _cleanup_free_ char *brief = names_brief(names), *word = shell_word(unit);

        apply_result_say(r,
            "%s is still stopped on %s. To start it, run there: systemctl start %s\n", unit, brief,
            word);
    }
}

void apply_result_note_undrained(
    struct apply_result *r, const char *service, const char *host, const char *why)
{
    (void)object_below(object_below(object_below(r->undrained, service), why), host);
}

static json_t *take_unprinted(json_t *hosts)
{
    json_t *names = json_array();

    for (void *at = json_object_iter(hosts); at != NULL; at = json_object_iter_next(hosts, at)) {
        if (!json_is_true(json_object_iter_value(at))) {
            (void)json_array_append_new(names, json_string(json_object_iter_key(at)));
            (void)json_object_iter_set_new(hosts, at, json_true());
        }
    }
    return names;
}

void apply_result_name_undrained(struct apply_result *r)
{
    const char *service, *why;
    json_t *reasons, *hosts;

    json_object_foreach(r->undrained, service, reasons)
    {
        json_object_foreach(reasons, why, hosts)
        {
            json_auto_t *names = take_unprinted(hosts);

            if (json_array_size(names) > 0) {
                add_untested(r, r->unproven, json_incref(names), json_pack("[s]", service), why);
            }
        }
    }
}

void apply_result_name_troubles(struct apply_result *r, json_t *lines_consume)
{
    r->troubles = lines_consume;
    (void)fflush(stdout);
    for (size_t i = 0; i < json_array_size(r->troubles) && !r->is_json; i++) {
        hint_printf(stderr, "note: %s\n", json_string_value(json_array_get(r->troubles, i)));
    }
}

void apply_result_set_error(struct apply_result *r, const char *text)
{
    free(r->error);
    r->error = xstrdup(text);
}

static const char *public_cause_of(int outcome, const struct err *error, bool has_stops)
{
    if (outcome == RPC_INTERRUPTED) {
        return "the command was interrupted, as by Ctrl-C";
    }
    if (outcome == V3_REFUSED && error->cause == DECREE_EPERMISSION_DENIED) {
        return "the user lacks a permission";
    }
    if (outcome == -EINVAL) {
        return "the site or the command line has a mistake";
    }
    if (outcome == CMD_SAID_NO && has_stops) {
        return "Decree has stopped the apply, since it could lose work or reveal a secret";
    }
    return nullptr;
}

void apply_result_set_cause(struct apply_result *r, int outcome, const struct err *error)
{
    r->public_cause = public_cause_of(outcome, error, json_array_size(r->stops) > 0);
}

json_t *apply_result_json(const struct apply_result *r)
{
    json_t *json = json_pack("{s:b, s:b, s:O, s:O, s:O, s:O, s:O}", "changed", r->is_changed,
        "written", r->is_written, "files", r->files, "values", r->values, "rights", r->rights,
        "kept_services", r->kept_services, "given_up", r->given_up);

    json_object_update_new(json,
        json_pack("{s:o, s:o, s:o, s:O, s:o, s:O*, s:O*, s:O*}", "canaries",
            turn_rows_json(&r->turns, CALL_CANARY), "followers",
            turn_rows_json(&r->turns, CALL_FOLLOWER), "witnesses",
            turn_rows_json(&r->turns, CALL_WITNESS), "untested", r->untested, "warnings",
            site_messages_texts(&r->messages, SITE_WARNING), "plan", r->plan, "arrival", r->arrival,
            "revert", r->revert));
    (void)json_object_set(json, "unproven", r->unproven);
    (void)json_object_set_new(json, "messages", site_messages_json(&r->messages));
    if (json_array_size(r->setups) > 0) {
        (void)json_object_set(json, "setups", r->setups);
    }
    if (json_array_size(r->stops) > 0) {
        (void)json_object_set(json, "stops", r->stops);
    }
    if (r->restart != nullptr) {
        (void)json_object_set(json, "restart", r->restart);
    }
    if (r->unverified != NULL) {
        (void)json_object_set(json, "unverified", r->unverified);
    }
    if (json_array_size(r->troubles) > 0) {
        (void)json_object_set(json, "troubles", r->troubles);
    }
    if (r->waves != NULL) {
        json_object_update_new(json,
            json_pack("{s:O, s:I}", "waves", r->waves, "expected_ms", (json_int_t)r->expected_ms));
    }
    field_set_count(json, "gate", r->gate_status);
    field_set_count(json, "version", r->version);
    field_set_count(json, "revision", r->revision);
    field_set_text(json, "signer", r->signer);
    field_set_text(json, "error", r->error);
    return json;
}

void apply_result_finish(const struct apply_result *r)
{
    json_auto_t *json = r->is_json ? apply_result_json(r) : NULL;

    if (json != NULL) {
        (void)json_dumpf(json, stdout, JSON_COMPACT | JSON_ENSURE_ASCII);
        (void)printf("\n");
    }
}
