/* A host may be in wrong hands. Its name comes from its key, never from its answer, and an unknown
 * result counts against the plan. */
#include "plan_answers.h"

#include <ctype.h>
#include <inttypes.h>

#include "clock.h"
#include "diagnostic_map.h"
#include "drift_rows.h"
#include "hint.h"
#include "overview.h"
#include "plan_invitation.h"
#include "site_keys.h"

enum {
    CELL_WIDTH_MAX = 60, /* a long cell widens all rows */
    NOTE_BYTES_MAX = 1024,
    TROUBLES_MAX = 50,
    UNCHANGED_ROWS_MAX = 3, /* of a host; more become a single row */
};

struct plan_host *plan_answers_find(const struct plan_answers *a, const char *name)
{
    size_t position;

    return name_set_find(&a->names, name, &position) ? &a->hosts[position] : NULL;
}

size_t plan_answers_count_awaited(const struct plan_answers *a)
{
    size_t n = 0;

    plan_hosts_for_each (h, plan_answers_hosts(a)) {
        n += h->is_awaited;
    }
    return n;
}

static void set_result(
    struct plan_answers *a, const char *name, enum plan_result result, const char *note)
{
    struct plan_host *h = plan_answers_find(a, name);

    if (h == NULL) {
        name_set_add(&a->names, name);
        LIST_ADD(a->hosts, a->n) = (struct plan_host){.name = xstrdup(name)};
        h = &a->hosts[a->n - 1];
    }
    plan_answer_deinit(&h->answer);
    LIST_ADD(h->answer.lines, h->answer.n_lines) = plan_line_of_host(
        result, (const char *)arena_copy(&h->answer.memory, bytes_str(note)).data);
    h->is_awaited = h->is_working = h->is_returning = false;
}

static void await_host(struct plan_answers *a, const struct host_record *host, const char *advice)
{
    if (advice == NULL) {
        advice = host->head.is_beside_member ? "check that its store and its agent run"
                                             : "read the log of its agent";
    }
    set_result(a, host->head.name, PLAN_NO_ANSWER, advice);
    plan_answers_find(a, host->head.name)->is_awaited = true;
}

static void set_silent(struct plan_answers *a, const char *name, const struct host_record *record)
{
    _cleanup_free_ char *remedy = fleet_silence_remedy(name, record);

    set_result(a, name, PLAN_SILENT, remedy);
}

static void set_paused(struct plan_answers *a, const struct host_record *host)
{
    _cleanup_free_ char *sentence = operator_hold_sentence(&host->head.pause);
    _cleanup_free_ char *note = xasprintf("paused %s", sentence);

    set_result(a, host->head.name, PLAN_PAUSED, note);
}

/* ---- the hosts that must agree ---- */

/* Returns whether the service reads a proposed key. */
static bool add_scopes(
    struct plan_answers *a, const struct service_line *s, const struct tree *proposal)
{
    bool ret = false;

    for (size_t i = 0; i < s->keys.n; i++) {
        if (plan_concerns_scope(proposal, s->keys.items[i])) {
            if (a->has_scopes) {
                name_set_add(&a->scopes, s->keys.items[i]);
            }
            ret = true;
        }
    }
    return ret;
}

static void expect_host(struct plan_answers *a, const struct host_record *host,
    const struct tree *proposal, const char *advice)
{
    const struct service_line *unable = NULL;
    bool has_able_service = false;
    bool is_concerned = host_count_services(&host->head) > host_record_lines(host).n;

    if (is_concerned) { /* the record does not list all services */
        a->has_scopes = false;
        name_set_deinit(&a->scopes);
    }
    host_record_for_each (s, host) {
        /* A service whose file could never be loaded may read any key. */
        bool has_unknown_keys = s->state == SERVICE_CONFIG_ERROR && s->keys.n == 0;

        if (add_scopes(a, s, proposal) || has_unknown_keys) {
            const bool is_unable = s->state == SERVICE_DENIED || has_unknown_keys;

            is_concerned = true;
            unable = is_unable ? s : unable;
            has_able_service = has_able_service || !is_unable;
        }
    }
    if (is_concerned && !host->is_alive) {
        set_silent(a, host->head.name, host);
    } else if (is_concerned && host->head.pause.is_set) {
        set_paused(a, host);
    } else if (unable != NULL && !has_able_service) { /* its agent may have no watch */
        set_result(a, host->head.name, PLAN_NOT_CHECKED, unable->reason.cause);
    } else if (is_concerned) {
        await_host(a, host, advice);
    }
}

struct plan_answers plan_answers_expect(
    const struct fleet *f, const struct tree *proposal, const char *advice)
{
    struct plan_answers a = {.has_scopes = true};

    for (size_t i = 0; i < f->n && proposal->n > 0; i++) {
        expect_host(&a, f->hosts[i], proposal, advice);
        host_record_drop_lines(f->hosts[i]);
    }
    return a;
}

void plan_answers_expect_site(
    struct plan_answers *a, const char *name, const struct host_record *record)
{
    switch (attendance_of(record)) {
    case ATTENDANCE_ANSWERS:
        await_host(a, record, NULL);
        break;
    case ATTENDANCE_SILENT:
        set_silent(a, name, record);
        break;
    case ATTENDANCE_PAUSED:
        set_paused(a, record);
        break;
    case ATTENDANCE_WITHOUT_SITE:
        if (plan_answers_find(a, name) == NULL) {
            set_result(
                a, name, PLAN_NOT_CHECKED, "its decree.conf lacks services-from-store = yes");
        }
        break;
    }
}

void plan_answers_pass_over(struct plan_answers *a, const char *name, const char *why)
{
    set_result(a, name, PLAN_NOT_CHECKED, why);
}

void plan_answers_deinit(struct plan_answers *a)
{
    for (size_t i = 0; i < a->n; i++) {
        free(a->hosts[i].name);
        plan_answer_deinit(&a->hosts[i].answer);
    }
    free(a->hosts);
    name_set_deinit(&a->names);
    name_set_deinit(&a->scopes);
    name_set_deinit(&a->told_causes);
}

/* ---- their answers ---- */

const struct plan_host *plan_answers_take(struct plan_answers *a, struct plan_wait *wait,
    const char *name, int64_t number, struct bytes text)
{
    struct plan_host *h = plan_answers_find(a, name);
    struct plan_answer answer = plan_answer_parse(text);

    if (answer.number != number || h == NULL || !h->is_awaited) {
        plan_answer_deinit(&answer);
        return NULL;
    }
    a->number = number;
    plan_wait_take(wait, h, answer, clock_boot_ms());
    return h;
}

void plan_answers_take_departure(struct plan_answers *a, const char *name, bool is_paused)
{
    if (is_paused) {
        set_result(a, name, PLAN_PAUSED, "paused, although its agent has not confirmed that yet");
    } else {
        set_silent(a, name, plan_answers_find(a, name)->record);
    }
}

void plan_answers_refuse_working(struct plan_answers *a)
{
    for (size_t i = 0; i < a->n; i++) {
        if (a->hosts[i].is_working) {
            set_result(a, a->hosts[i].name, PLAN_REFUSED, "timed out waiting for its checks");
        }
    }
}

/* PLAN_RESULTS for a host without lines. */
static enum plan_result worst_result(const struct plan_host *h)
{
    enum plan_result worst = PLAN_RESULTS;

    for (size_t i = 0; i < h->answer.n_lines; i++) {
        worst = MIN(worst, h->answer.lines[i].result);
    }
    return worst;
}

size_t plan_answers_count_against(const struct plan_answers *a)
{
    size_t n = 0;

    for (size_t i = 0; i < a->n; i++) {
        n += !plan_result_agrees(worst_result(&a->hosts[i]));
    }
    return n;
}

json_t *plan_answers_json(const struct plan_answers *a)
{
    json_t *all = json_object();

    for (const struct plan_host *h = a->hosts; h < a->hosts + a->n; h++) {
        json_t *lines = json_array();

        for (size_t i = 0; i < h->answer.n_lines; i++) {
            (void)json_array_append_new(lines, plan_line_json(&h->answer.lines[i], h->name));
        }
        (void)json_object_set_new(all, h->name, lines);
    }
    return all;
}

void plan_answers_warnings(const struct plan_answers *a, struct diagnostics *out)
{
    _cleanup_diagnostic_map_ struct diagnostic_map all = {};

    for (const struct plan_host *h = a->hosts; h < a->hosts + a->n; h++) {
        for (const struct plan_line *l = h->answer.lines; l < h->answer.lines + h->answer.n_lines;
            l++) {
            for (size_t i = 0; i < l->warnings.n; i++) {
                diagnostic_map_add(&all, &l->warnings.all[i], h->name);
            }
        }
    }
    diagnostic_map_list(&all, "on ", out);
}

void plan_answers_print_warnings(const struct plan_answers *a)
{
    _cleanup_diagnostics_ struct diagnostics warnings = {};

    plan_answers_warnings(a, &warnings);
    for (size_t i = 0; i < warnings.n; i++) {
        _cleanup_free_ char *text = diagnostic_text(&warnings.all[i]);
        _cleanup_free_ char *escaped = text_escaped(bytes_str(text));

        (void)printf("warning: %s\n", escaped);
    }
}

char *plan_text_without_host(const char *text, const char *host)
{
    const size_t len = strlen(host);
    struct strbuf out = {0};

    for (const char *at = text; *at != '\0';) {
        const bool begins_word = at == text || !isalnum((unsigned char)at[-1]);

        if (len > 0 && begins_word && strncmp(at, host, len) == 0 &&
            !isalnum((unsigned char)at[len])) {
            strbuf_append_str(&out, SITE_HOST_WORD);
            at += len;
        } else {
            strbuf_append_char(&out, *at++);
        }
    }
    return strbuf_take_cstr(&out);
}

/* ---- the table ---- */

static const char unchanged_name[] = "unchanged";

/* People get fewer words than -o json. The note below the table tells the rest. */
static const char *result_name(enum plan_result result)
{
    if (result == PLAN_NO_ANSWER) {
        return plan_result_names[PLAN_SILENT];
    }
    if (result == PLAN_NOT_CHECKED) {
        return "untested";
    }
    if (result == PLAN_REFUSED) {
        return "failed";
    }
    return result < PLAN_RESULTS ? plan_result_names[result] : unchanged_name;
}

static void add_cell(struct table *t, const char *text)
{
    table_add(t, bytes_str(text[0] != '\0' ? text : "-"), CELL_WIDTH_MAX);
}

static const char *result_of_row(const struct plan_line *line)
{
    if (!plan_result_agrees(line->result)) {
        return result_name(line->result);
    }
    if (line->is_edit && line->canary.group == NULL) {
        return "edited";
    }
    if (line->is_compared && line->n_files == 0 && line->reload[0] == '\0') {
        return result_name(PLAN_RESULTS);
    }
    return result_name(line->result);
}

/* A failed plan reloads nothing. Its hosts share a row, even if their commands differ. */
static const char *shown_reload(const struct plan_line *line)
{
    return line->result == PLAN_REFUSED ? "" : line->reload;
}

/* If all hosts have failed, the last three columns would have only dashes. */
static bool has_effects(const struct plan_answers *a)
{
    for (const struct plan_host *h = a->hosts; h < a->hosts + a->n; h++) {
        for (size_t i = 0; i < h->answer.n_lines; i++) {
            const struct plan_line *line = &h->answer.lines[i];

            if (line->n_files > 0 || shown_reload(line)[0] != '\0') {
                return true;
            }
        }
    }
    return false;
}

static void add_row(
    struct table *t, const char *host, const struct plan_line *line, bool shows_effects)
{
    const char *file = line->files.n > 0 ? line->files.items[0] : "";
    _cleanup_free_ char *files = xasprintf("%" PRId64 ": %s, …", line->n_files, file);
    _cleanup_free_ char *lines =
        xasprintf("+%" PRId64 " -%" PRId64, line->n_added, line->n_removed);

    add_cell(t, host);
    add_cell(t, line->service);
    add_cell(t, result_of_row(line));
    if (!shows_effects) {
        return;
    }
    add_cell(t, line->n_files > 0 ? lines : "");
    add_cell(t, line->n_files > 1 ? files : file);
    add_cell(t, shown_reload(line));
}

static bool is_unchanged(const struct plan_line *line)
{
    return result_of_row(line) == unchanged_name;
}

static void add_rows(
    struct table *t, const char *hosts, const struct plan_answer *answer, bool shows_effects)
{
    struct plan_line rest = plan_line_of_host(PLAN_RESULTS, "");
    _cleanup_free_ char *count = NULL;
    size_t n_unchanged = 0;

    for (size_t i = 0; i < answer->n_lines; i++) {
        n_unchanged += is_unchanged(&answer->lines[i]);
    }
    for (size_t i = 0; i < answer->n_lines; i++) {
        if (n_unchanged <= UNCHANGED_ROWS_MAX || !is_unchanged(&answer->lines[i])) {
            add_row(t, hosts, &answer->lines[i], shows_effects);
        }
    }
    if (n_unchanged > UNCHANGED_ROWS_MAX) {
        rest.service = count = xasprintf("(%zu services)", n_unchanged);
    }
    if (count != NULL || answer->n_lines == 0) {
        add_row(t, hosts, &rest, shows_effects);
    }
}

/* names: all hosts that share the rows of this host, or NULL if each host has its own rows. */
static void add_note(
    struct strbuf *out, const char *host, const char *names, const struct plan_line *line)
{
    _cleanup_free_ char *note = names != NULL && line->result == PLAN_REFUSED
        ? xstrdup(line->reason.cause)
        : plan_line_note(line, host);
    const char *separator = names != NULL ? ": " : ", ";
    const bool is_renamed = line->result == PLAN_NO_ANSWER || line->result == PLAN_NOT_CHECKED;
    _cleanup_free_ char *text = xasprintf("%s%s%.*s: %s%s%.*s", names != NULL ? names : host,
        line->service[0] != '\0' ? separator : "", CELL_WIDTH_MAX, line->service,
        is_renamed ? plan_result_names[line->result] : "", is_renamed ? ": " : "", NOTE_BYTES_MAX,
        note);

    if (note[0] != '\0') {
        text_escape(out, bytes_str(text));
        strbuf_append_char(out, '\n');
    }
}

/* Equal for hosts with equal rows; the caller's. */
static char *rows_id(const struct plan_host *h)
{
    json_t *all = json_array();

    for (size_t i = 0; i < h->answer.n_lines; i++) {
        struct plan_line line = h->answer.lines[i];

        line.canary.group = NULL;
        line.reload = shown_reload(&line);
        line.diff_key.len = 0;
        line.n_drift = 0;
        line.n_unnamed_drift = 0;
        line.is_diff_sealed = false;
        (void)json_array_append_new(all, plan_line_json(&line, ""));
    }
    return json_take_text(all);
}

/* Maps each result of rows_id to the hosts with these rows. The caller frees the map. */
static struct name_map merge_hosts(const struct plan_answers *a)
{
    struct name_map all = {0};

    for (const struct plan_host *h = a->hosts; h < a->hosts + a->n; h++) {
        _cleanup_free_ char *id = rows_id(h);

        name_map_add(&all, id, h->name);
    }
    return all;
}

static void print_drift(const struct plan_answers *a, FILE *out)
{
    _cleanup_(drift_rows_deinit) struct drift_rows rows = {0};

    for (const struct plan_host *h = a->hosts; h < a->hosts + a->n; h++) {
        for (size_t i = 0; i < h->answer.n_lines; i++) {
            drift_rows_add(&rows, h->name, &h->answer.lines[i]);
        }
    }
    drift_rows_print(&rows, out);
}

static bool is_trouble(const struct plan_line *line)
{
    return !plan_result_agrees(line->result) || (line->is_edit && line->canary.group == NULL);
}

/* The files and the reloads of a passed plan are in plan_files_view.c, and so do not count here. */
static char *troubles_id(const struct plan_host *h)
{
    struct strbuf id = {0};

    for (const struct plan_line *l = h->answer.lines; l < h->answer.lines + h->answer.n_lines;
        l++) {
        if (is_trouble(l)) {
            strbuf_printf(&id, "%s %s\n", l->service, result_of_row(l));
        }
        add_note(&id, h->name, "", l);
    }
    return strbuf_take_cstr(&id);
}

/* Hosts with the same troubles and notes share their rows. */
static void print_troubles(const struct plan_answers *a, FILE *out)
{
    _cleanup_table_ struct table *t = table_new("HOST|SERVICE|RESULT");
    _cleanup_strbuf_ struct strbuf notes = {0};
    _cleanup_name_map_ struct name_map merged = {0};
    size_t n_rows = 0;

    for (const struct plan_host *h = a->hosts; h < a->hosts + a->n; h++) {
        _cleanup_free_ char *id = troubles_id(h);

        name_map_add(&merged, id, h->name);
    }
    for (size_t i = 0; i < merged.keys.n; i++) {
        const struct str_list *hosts = &merged.lists[i];
        const struct plan_host *h = plan_answers_find(a, hosts->items[0]);
        _cleanup_free_ char *names = names_shorten(hosts->items, hosts->n);

        for (const struct plan_line *l = h->answer.lines;
            l < h->answer.lines + h->answer.n_lines && n_rows < TROUBLES_MAX; l++) {
            if (is_trouble(l)) {
                add_cell(t, names);
                add_cell(t, l->service);
                add_cell(t, result_of_row(l));
                n_rows++;
            }
            add_note(&notes, h->name, names, l);
        }
    }
    print_drift(a, out);
    if (n_rows > 0) {
        table_print(t, out);
        (void)fputs(n_rows < TROUBLES_MAX ? "\n" : "-o json lists all hosts.\n\n", out);
    }
    hint_printf(out, "%s%s", strbuf_cstr(&notes), notes.len > 0 ? "\n" : "");
}

/* Returns the text for the column HOST, which the caller frees. */
static char *name_merged_hosts(const struct name_map *merged, const char *id)
{
    const struct str_list *hosts = name_map_find(merged, id);

    return names_shorten(hosts->items, hosts->n);
}

static void print_all(const struct plan_answers *a, bool merges, FILE *out)
{
    const bool shows_effects = has_effects(a);
    _cleanup_table_ struct table *t = table_new(
        shows_effects ? "HOST|SERVICE|RESULT|LINES|FILES|RELOAD?" : "HOST|SERVICE|RESULT");
    _cleanup_strbuf_ struct strbuf notes = {0};
    _cleanup_overview_ struct overview o = overview_make(out, a->n);
    _cleanup_name_map_ struct name_map merged = merges ? merge_hosts(a) : (struct name_map){0};
    _cleanup_name_set_ struct name_set printed = {0};

    for (const struct plan_host *h = a->hosts; h < a->hosts + a->n; h++) {
        _cleanup_free_ char *id = merges ? rows_id(h) : NULL;
        _cleanup_free_ char *names = merges ? name_merged_hosts(&merged, id) : xstrdup(h->name);
        /* The first of several equal hosts prints the rows for all of them. */
        const bool is_printed = merges && name_set_has(&printed, id);
        const bool has_rows = !is_printed && h->answer.n_lines > 0 && names[0] != '\0';

        /* Counts each host. In a large fleet, only a few hosts get rows. */
        if (!overview_add(&o, result_name(worst_result(h)), has_rows)) {
            continue;
        }
        if (is_printed) {
            continue;
        }
        if (merges) {
            name_set_add(&printed, id);
        }
        add_rows(t, names, &h->answer, shows_effects);
        for (size_t i = 0; i < h->answer.n_lines; i++) {
            struct plan_line line = h->answer.lines[i];

            if (line.result == PLAN_REFUSED && name_set_has(&a->told_causes, line.reason.cause)) {
                line.reason.cause = "see the error above";
            }
            add_note(&notes, h->name, merges ? names : NULL, &line);
        }
    }
    overview_print(&o, t);
    (void)fputc('\n', out);
    print_drift(a, out);
    hint_printf(out, "%s", strbuf_cstr(&notes));
}

void plan_answers_print(const struct plan_answers *a, enum plan_table form, FILE *out)
{
    if (form == PLAN_TABLE_TROUBLES) {
        print_troubles(a, out);
    } else {
        print_all(a, form == PLAN_TABLE_MERGED, out);
    }
}
