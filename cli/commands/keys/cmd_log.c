/* decree log: reads the journal of a member, the newest records first. The member answers in
 * pieces, each with a cursor for the next piece. */
#include "commands.h"

#include <errno.h>
#include <inttypes.h>

#include "hint.h"
#include "keys_commands.h"
#include "secret_marks.h"
#include "selection.h"
#include "since.h"
#include "table.h"

enum { LIMIT_DEFAULT = 50, VALUE_COLUMNS = 40, LAYER_RECORDS_MAX = 5000 /* are searched */ };

static bool collect(void *data, json_t *record)
{
    return json_array_append(data, record) == 0;
}

/* Sets result[name] to a list of records, and result.more if the limit has cut the list. */
static int fetch(struct cli *cli, const char *path, json_t *request, int64_t limit, json_t *result,
    const char *name, struct err *reterr)
{
    struct log_walk w = {.path = path, .limit = limit, .visit = collect, .data = json_array()};
    int r = log_walk(cli->rpc, request, &w, reterr);

    json_object_set_new(result, name, w.data);
    json_object_set_new(result, "member_id", v3_from_uint(w.member_id));
    if (w.cursor != 0) {
        json_object_set_new(result, "more", json_true());
    }
    return r;
}

static void drop_older(json_t *records, int64_t since_ms)
{
    for (size_t i = json_array_size(records); i-- > 0 && since_ms != 0;) {
        if (v3_int(json_array_get(records, i), "time_ms") < since_ms) {
            (void)json_array_remove(records, i);
        }
    }
}

/* ---- the layers of a value ---- */

struct layer_search {
    struct bytes setting;
    json_t *records;
};

static bool insert_override(void *data, json_t *record)
{
    const struct layer_search *x = data;
    _cleanup_free_ char *memory = NULL;
    size_t at = 0;

    if (!bytes_eq(layered_key_parse(v3_bytes(record, "key", &memory)).setting, x->setting)) {
        return true;
    }
    while (v3_int(json_array_get(x->records, at), "revision") > v3_int(record, "revision")) {
        at++;
    }
    return json_array_insert(x->records, at, record) == 0;
}

/* Adds the changes of the same value for groups and hosts, as far as the user may read them. A
 * script gets only the key that it has named. */
static void add_overrides(const struct cli *cli, const struct args *args, json_t *records)
{
    static const char *const layers[] = {SITE_GROUP_VALUES, SITE_HOST_VALUES};
    json_auto_t *unlisted = json_array();
    struct layer_search x = {.records = cmd_wants_table(cli) ? records : unlisted};

    if (args->n_words != 1 || args_has(args, FLAG_PREFIX) || cli->format == OUTPUT_JSON) {
        return;
    }
    x.setting = bytes_str(args->words[0]);
    for (size_t i = 0; i < ARRAY_SIZE(layers) && args->words[0][0] == '/'; i++) {
        json_auto_t *request = selection_keys((struct selection){layers[i], true});

        (void)log_walk(cli->rpc, request,
            &(struct log_walk){.path = "/journal/log", .limit = LAYER_RECORDS_MAX, .visit = insert_override, .data = &x}, NULL);
    }
    if (json_array_size(unlisted) > 0) {
        hint_printf(stderr, "decree: groups or hosts override this value; -o table lists their changes too\n");
    }
}

/* The journal has the values from before a mark. */
static int mask_secrets(
    struct cli *cli, const struct args *args, const json_t *records, struct err *reterr)
{
    static const char *const fields[] = {"old_value", "value"};
    _cleanup_strbuf_ struct strbuf marks = {0};
    bool hides = !args_has(args, FLAG_WITH_SECRETS);
    int r = hides ? secret_marks_read(cli->rpc, &marks, reterr) : 0;

    v3_for_each (record, records) {
        _cleanup_free_ char *memory = NULL;
        bool is_secret = strcmp(v3_text(record, "detail"), SECRET_DETAIL) == 0 ||
            (hides && secret_is_hidden(strbuf_bytes(&marks), v3_bytes(record, "key", &memory)));

        for (size_t i = 0; i < ARRAY_SIZE(fields) && is_secret; i++) {
            (void)json_object_update_existing_new(
                record, json_pack("{s:{s:b}}", fields[i], "secret", true));
            (void)json_object_del(record, "detail");
        }
    }
    return r;
}

/* ---- cells ---- */

static void add_text(struct table *t, const json_t *record, const char *field)
{
    const char *text = v3_text(record, field);

    table_add(t, bytes_str(*text != '\0' ? text : "-"), 0);
}

static void add_keys(struct table *t, const json_t *record)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    (void)v3_append_bytes(record, "key", &text);
    if (v3_uint(record, "key_size") != 0) {
        strbuf_printf(&text, "… (%" PRIu64 " bytes)", v3_uint(record, "key_size"));
    }
    if (json_object_get(record, "range_end") != NULL) {
        strbuf_append_str(&text, " up to ");
        (void)v3_append_bytes(record, "range_end", &text);
    }
    table_add(t, text.len != 0 ? strbuf_bytes(&text) : BYTES_LITERAL("-"), 0);
}

static void add_value(struct table *t, const json_t *value, size_t width_max)
{
    _cleanup_free_ char *memory = NULL;
    _cleanup_strbuf_ struct strbuf text = {0};
    struct bytes data = v3_bytes(value, "data", &memory);
    bool is_cut = v3_uint(value, "size") > data.len;

    if (v3_bool(value, "secret")) {
        table_add(t, BYTES_LITERAL(SECRET_MASK), 0);
        return;
    }
    if (is_cut) {
        strbuf_printf(&text, "(%" PRIu64 " bytes) ", v3_uint(value, "size"));
    }
    strbuf_append_char(&text, '"');
    strbuf_append_bytes(&text, data);
    strbuf_append_str(&text, is_cut ? "…" : "\"");
    table_add(t, value != NULL ? strbuf_bytes(&text) : BYTES_LITERAL("-"), width_max);
}

/* ---- tables ---- */

static void print_keys(const json_t *records, size_t value_width)
{
    _cleanup_table_ struct table *t = table_new("REVISION|TIME|USER|ACTION?|KEY|OLD|NEW");

    v3_for_each (record, records) {
        add_text(t, record, "revision");
        table_add_time(t, v3_uint(record, "time_ms"));
        add_text(t, record, "user");
        add_text(t, record, "action");
        add_keys(t, record);
        add_value(t, json_object_get(record, "old_value"), value_width);
        if (json_object_get(record, "detail") != NULL) { /* a gap */
            add_text(t, record, "detail");
        } else {
            add_value(t, json_object_get(record, "value"), value_width);
        }
    }
    table_print(t, stdout);
}

static void print_audit(const json_t *records, const char *titles)
{
    _cleanup_table_ struct table *t = table_new(titles);

    v3_for_each (record, records) {
        table_add_time(t, v3_uint(record, "time_ms"));
        add_text(t, record, "user");
        add_text(t, record, "address");
        add_text(t, record, "action");
        add_keys(t, record);
        add_text(t, record, "detail");
    }
    table_print(t, stdout);
}

/* ---- the command ---- */

static int read_journal(
    struct cli *cli, const struct args *args, json_t *result, struct err *reterr)
{
    json_auto_t *request = json_object();
    int64_t limit = LIMIT_DEFAULT;
    int r = args_int64(args, FLAG_RECORDS, &limit, reterr);

    if (r < 0) {
        return r;
    }
    limit = limit > 0 ? limit : INT64_MAX;
    if (!args_has(args, FLAG_AUDIT)) {
        r = kv_set_range(request, args, reterr);
        r = r != 0 ? r : fetch(cli, "/journal/log", request, limit, result, "changes", reterr);
        if (r == 0) {
            add_overrides(cli, args, json_object_get(result, "changes"));
        }
        return r != 0 ? r : mask_secrets(cli, args, json_object_get(result, "changes"), reterr);
    }
    if (args->n_words > 0 || args_has(args, FLAG_PREFIX)) {
        return err_set(reterr, -EINVAL, "--audit takes no key");
    }
    r = fetch(cli, "/journal/audit", request, limit, result, "changes", reterr);
    json_object_set_new(request, "refusals", json_true());
    return r != 0 ? r : fetch(cli, "/journal/audit", request, limit, result, "refusals", reterr);
}

static int run_log(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *result = json_object();
    int64_t since_ms = 0;
    int r = args_since(args, &since_ms, &e);

    r = r != 0 ? r : read_journal(cli, args, result, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    drop_older(json_object_get(result, "changes"), since_ms);
    drop_older(json_object_get(result, "refusals"), since_ms);
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(result);
        return EXIT_DONE;
    }
    if (args_has(args, FLAG_AUDIT)) {
        print_audit(json_object_get(result, "changes"), "TIME|USER|ADDRESS|CHANGE|KEY|DETAIL");
        (void)printf("\nRefused by member %016" PRIx64 ":\n", v3_uint(result, "member_id"));
        print_audit(json_object_get(result, "refusals"), "TIME|USER|ADDRESS|METHOD|KEY|DETAIL");
    } else {
        print_keys(json_object_get(result, "changes"), cmd_wants_table(cli) ? VALUE_COLUMNS : 0);
    }
    if (json_object_get(result, "more") != NULL) {
        (void)fflush(stdout);
        (void)fprintf(stderr, "decree: there may be older records; --limit 0 shows all\n");
    }
    return EXIT_DONE;
}

const struct command cmd_log = {
    .name = "log",
    .usage = "[KEY] [RANGE_END]",
    .summary = "list the versions of the site, or show who changed a key, and when",
    .details = "Without KEY, it lists the last applies with their changes. A number shows that\n"
               "version; for a key that is a number, add --prefix.\n"
               "\n"
               "With KEY, it reads the audit log of a member, the newest records first. \"gap\" "
               "says that records\n"
               "may be missing; another member may have them. Keys below _decree/ appear only if\n"
               "KEY begins with _decree/. -o simple shows more of long values. With -o json, keys\n"
               "and values are in base64.\n",
    .flags = {FLAG(PREFIX), FLAG(RECORDS), FLAG(SINCE), FLAG(AUDIT), FLAG(WITH_SECRETS)},
    .run = run_log,
};
