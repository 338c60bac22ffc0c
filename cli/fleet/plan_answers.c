/* A host may be in wrong hands. Its name comes from its key, never from its answer, and an unknown
 * result counts against the plan. A host without rows would change nothing. */
#include "plan_answers.h"

#include "fleet.h"
#include "overview.h"
#include "plan_keys.h"
#include "replace.h"
#include "scope.h"
#include "shell_word.h"
#include "v3.h"

enum {
    CELL_WIDTH_MAX = 60, /* a long cell widens all rows */
    NOTE_BYTES_MAX = 1024,
    ROWS_MAX = 5000, /* of a host; more than an agent's answer has room for */
};

static void set_result(
    struct plan_answers *a, const char *host, const char *result, const char *note)
{
    json_object_set_new(a->hosts, host, json_pack("[{s:s, s:s}]", "result", result, "note", note));
}

/* ---- the hosts that must agree ---- */

static bool covers_any(const char *scope, const struct tree *proposal)
{
    for (size_t i = 0; i < proposal->n && scope != NULL && scope[0] == '/'; i++) {
        if (scope_covers(bytes_str(scope), proposal->entries[i].key)) {
            return true;
        }
    }
    return false;
}

/* Returns whether the service reads a proposed key. */
static bool add_scopes(struct plan_answers *a, const json_t *service, const struct tree *proposal)
{
    bool ret = false;

    v3_for_each (key, json_object_get(service, "keys")) {
        const char *scope = json_string_value(key);

        if (covers_any(scope, proposal)) {
            json_object_set_new(a->scopes, scope, json_true());
            ret = true;
        }
    }
    return ret;
}

/* A service whose file could never be loaded may read any key. */
static bool has_unknown_keys(const json_t *service)
{
    return strcmp(v3_text(service, "state"), "config-error") == 0 &&
        json_array_size(json_object_get(service, "keys")) == 0;
}

/* Returns whether the host may read a proposed key. *ret_unable: a service that cannot answer. */
static bool is_concerned(struct plan_answers *a, const json_t *host, const struct tree *proposal,
    const json_t **ret_unable)
{
    const json_t *services = json_object_get(host, "services");
    /* A record with thousands of services does not list them all. */
    bool ret = fleet_count_services(host) > json_array_size(services);

    if (ret) {
        json_decref(TAKE_PTR(a->scopes));
    }
    v3_for_each (service, services) {
        if (add_scopes(a, service, proposal)) {
            ret = true;
            *ret_unable = strcmp(v3_text(service, "state"), "denied") == 0 ? service : *ret_unable;
        } else if (has_unknown_keys(service)) {
            ret = true;
            *ret_unable = service;
        }
    }
    return ret;
}

struct plan_answers plan_answers_expect(const json_t *hosts, const struct tree *proposal)
{
    struct plan_answers a = {json_object(), json_object(), json_object()};

    for (size_t i = 0; i < json_array_size(hosts) && proposal->n > 0; i++) {
        const json_t *host = json_array_get(hosts, i), *unable = NULL;
        const char *name = v3_text(host, "host");

        if (!is_concerned(&a, host, proposal, &unable)) {
            continue;
        }
        if (!v3_bool(host, "alive")) {
            _cleanup_free_ char *remedy = fleet_silence_remedy(name);

            set_result(&a, name, "silent", remedy);
        } else if (unable != NULL) { /* an agent without any right has no watch */
            set_result(&a, name, PLAN_NOT_CHECKED, v3_text(unable, "error"));
        } else {
            set_result(&a, name, "no answer", "read the log of its agent, or raise --wait");
            json_object_set_new(a.awaited, name, json_true());
        }
    }
    return a;
}

void plan_answers_expect_site(struct plan_answers *a, const char *name, const json_t *host)
{
    _cleanup_free_ char *remedy = fleet_silence_remedy(name);

    if (!v3_bool(host, "alive")) {
        set_result(a, name, "silent", remedy);
    } else if (v3_bool(host, "takes_site")) {
        set_result(a, name, "no answer", "read the log of its agent");
        json_object_set_new(a->awaited, name, json_true());
    } else if (json_object_get(a->hosts, name) == NULL) {
        set_result(a, name, PLAN_NOT_CHECKED, "its decree.conf lacks services-from-store = yes");
    }
}

void plan_answers_deinit(struct plan_answers *a)
{
    json_decref(a->hosts);
    json_decref(a->awaited);
    json_decref(a->scopes);
}

/* ---- their answers ---- */

bool plan_answers_take(struct plan_answers *a, const char *host, int64_t number, struct bytes text)
{
    json_auto_t *answer = json_loadb((const char *)text.data, text.len, 0, NULL);
    json_t *rows = json_object_get(answer, "services");

    if (v3_int(answer, "plan") != number || json_object_del(a->awaited, host) < 0) {
        return false;
    }
    if (json_is_array(rows) && json_array_size(rows) <= ROWS_MAX) {
        json_object_set(a->hosts, host, rows);
    } else {
        set_result(a, host, PLAN_NOT_CHECKED, "its answer cannot be read");
    }
    return true;
}

static bool agrees(const json_t *rows)
{
    v3_for_each (row, rows) {
        const char *result = v3_text(row, "result");

        if (strcmp(result, PLAN_PASSED) != 0 && strcmp(result, PLAN_NO_CHECK) != 0) {
            return false;
        }
    }
    return true;
}

size_t plan_answers_count_against(const struct plan_answers *a)
{
    const json_t *rows;
    const char *host;
    size_t n = 0;

    json_object_foreach(a->hosts, host, rows)
    {
        n += !agrees(rows);
    }
    return n;
}

/* ---- the table ---- */

static void add_cell(struct table *t, const char *text)
{
    table_add(t, bytes_str(text != NULL && text[0] != '\0' ? text : "-"), CELL_WIDTH_MAX);
}

/* row is NULL for a host without rows. */
static void add_row(struct table *t, const char *host, const json_t *row)
{
    const char *file = json_string_value(json_array_get(json_object_get(row, "files"), 0));
    long long n = v3_int(row, "n_files");
    _cleanup_free_ char *files = xasprintf("%lld: %s, …", n, file != NULL ? file : "");
    _cleanup_free_ char *lines = xasprintf(
        "+%lld -%lld", (long long)v3_int(row, "added"), (long long)v3_int(row, "removed"));

    add_cell(t, host);
    add_cell(t, v3_text(row, "service"));
    add_cell(t, row != NULL ? v3_text(row, "result") : "unchanged");
    add_cell(t, n > 0 ? lines : "");
    add_cell(t, n > 1 ? files : file);
    add_cell(t, v3_text(row, "reload"));
}

static void add_note(struct strbuf *out, const char *host, const json_t *row)
{
    const char *service = v3_text(row, "service"), *note = v3_text(row, "note");
    _cleanup_free_ char *line = xasprintf("%s%s%.*s: %.*s", host, service[0] != '\0' ? ", " : "",
        CELL_WIDTH_MAX, service, NOTE_BYTES_MAX, note);

    if (note[0] != '\0') {
        _cleanup_free_ char *word = shell_word(host), *named = xasprintf("--plan %s ", word);
        _cleanup_free_ char *filled = text_replace(line, "--plan HOST ", named);

        text_escape(out, bytes_str(filled));
        strbuf_append_char(out, '\n');
    }
}

/* The worst result of a host. */
static const char *result_of(const json_t *rows)
{
    static const char *const results[] = {PLAN_REFUSED, "broken", "silent", "no answer",
        PLAN_NOT_CHECKED, PLAN_NO_CHECK, PLAN_PASSED};
    size_t worst = ARRAY_SIZE(results);

    v3_for_each (row, rows) {
        int i = names_find(results, ARRAY_SIZE(results), v3_text(row, "result"));

        worst = MIN(worst, i < 0 ? 0 : (size_t)i);
    }
    return worst < ARRAY_SIZE(results) ? results[worst] : "unchanged";
}

void plan_answers_print(const struct plan_answers *a, FILE *out)
{
    _cleanup_table_ struct table *t = table_new("HOST|SERVICE|RESULT|LINES|FILES|RELOAD");
    _cleanup_strbuf_ struct strbuf notes = {0};
    _cleanup_overview_ struct overview o = overview_make(out, json_object_size(a->hosts));
    const json_t *rows;
    const char *host;

    json_object_foreach(a->hosts, host, rows)
    {
        /* Some agreeing hosts show what the plan changes. */
        if (!overview_add(&o, result_of(rows), json_array_size(rows) > 0)) {
            continue;
        }
        for (size_t i = 0; i == 0 || i < json_array_size(rows); i++) {
            add_row(t, host, json_array_get(rows, i));
            add_note(&notes, host, json_array_get(rows, i));
        }
    }
    overview_print(&o, t);
    (void)fprintf(out, "\n%s", strbuf_cstr(&notes));
}
