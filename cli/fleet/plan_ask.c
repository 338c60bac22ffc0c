/* The hosts answer in any order. Each answer counts once. */
#include "plan_ask.h"

#include "clock.h"
#include "open_plan.h"
#include "plan_keys.h"
#include "progress.h"
#include "seal.h"
#include "site_keys.h"

enum { TICK_MS = 250 };

struct asking {
    struct open_plan plan;
    const struct plan_question *q;
    struct plan_answers *answers;
    struct strbuf *diffs;
    struct seal_keys keys;
    uint64_t deadline_ms;
};

/* The host names the key, and must not make this user read any other key. */
static int read_diff(struct asking *a, const struct plan_line *line, struct err *reterr)
{
    _cleanup_free_ char *own = xasprintf(PLAN_DIFFS "%s/", a->q->diff_host);
    struct bytes key = line->diff_key;
    _cleanup_free_ char *memory = NULL;
    json_auto_t *reply = NULL;
    struct bytes diff;
    int r;

    if (!bytes_starts_with(key, bytes_str(own))) {
        if (line->n_files > 0) {
            strbuf_printf(a->diffs,
                line->n_added + line->n_removed > 0 ? "# the host sent no diff of %s\n"
                                                    : "# no line of %s changes\n",
                line->service);
        }
        return 0;
    }
    r = rpc_call(a->plan.rpc, V3_READ, "/kv/range",
        json_pack("{s:o, s:o}", "key", v3_from_bytes(key), "revision", v3_from_int(a->plan.seen)),
        &reply, reterr);
    if (r != 0) {
        err_prefix(
            reterr, "cannot read a diff (it needs permission to read all keys of the service)");
    }
    diff = v3_bytes(json_array_get(json_object_get(reply, "kvs"), 0), "value", &memory);
    if (line->is_diff_sealed) {
        (void)seal_open(&a->keys, diff, a->diffs);
    } else {
        strbuf_append_bytes(a->diffs, diff);
    }
    return r;
}

static int take_event(struct asking *a, const json_t *kv, struct err *reterr)
{
    _cleanup_free_ char *host = open_plan_host_of(kv), *memory = NULL;
    const struct plan_host *h =
        plan_answers_take(a->answers, host, a->plan.number, v3_bytes(kv, "value", &memory));
    int r = 0;

    a->plan.seen = v3_int(kv, "mod_revision");
    if (h != NULL && a->q->straggle_ms != 0) {
        a->deadline_ms = clock_boot_ms() + a->q->straggle_ms;
    }
    if (h != NULL && a->q->diff_host != NULL && strcmp(host, a->q->diff_host) == 0) {
        for (size_t i = 0; i < h->answer.n_lines && r == 0 && a->diffs->len < PLAN_BYTES_MAX; i++) {
            r = read_diff(a, &h->answer.lines[i], reterr);
        }
    }
    return r;
}

static int collect(struct asking *a, struct err *reterr)
{
    const size_t n = a->answers->n_awaited;
    int r = 0;

    a->deadline_ms = clock_boot_ms() +
        (a->q->straggle_ms != 0 ? MIN(a->q->wait_ms, 5 * a->q->straggle_ms) : a->q->wait_ms);
    while (r == 0 && a->answers->n_awaited > 0 && clock_boot_ms() < a->deadline_ms) {
        json_auto_t *events = NULL;

        progress_show(
            a->q->progress, "plan: %zu of %zu hosts have answered", n - a->answers->n_awaited, n);
        r = open_plan_answers(
            &a->plan, MIN(a->deadline_ms, clock_boot_ms() + TICK_MS), &events, reterr);
        for (size_t i = 0; i < json_array_size(events) && r == 0; i++) {
            r = take_event(a, json_object_get(json_array_get(events, i), "kv"), reterr);
        }
    }
    progress_clear(a->q->progress);
    return r;
}

/* Only a deployer can write this key, and a deployer is root on the hosts anyway. */
static void add_reader(struct asking *a, struct tree *parts)
{
    _cleanup_free_ char *key =
        xasprintf(SITE_GROUPS "%s" SITE_PROPOSED SITE_PROPOSED_READER, a->q->reader_group);
    _cleanup_free_ char *text = seal_keys_make(&a->keys)
        ? json_take_text(json_pack("{s:o, s:b}", "seal_key",
              bytes_json(bytes_make(a->keys.public_key, SEAL_KEY_BYTES)), "private",
              a->q->shows_private))
        : xstrdup("{}");

    tree_add(parts, (struct tree_entry){.key = bytes_str(key), .value = bytes_str(text)});
}

int plan_ask(struct rpc *rpc, const struct plan_question *q, struct plan_answers *answers,
    struct strbuf *ret_diffs, struct err *reterr)
{
    struct asking a = {.plan.rpc = rpc, .q = q, .answers = answers, .diffs = ret_diffs};
    json_auto_t *question = json_pack("{s:O*, s:s*, s:o*, s:b}", "scopes", answers->scopes, "diff",
        q->diff_host, "secrets", json_stringn((const char *)q->marks.data, q->marks.len), "control",
        q->site_parts != NULL);
    _cleanup_tree_ struct tree parts = {0};
    int r;

    for (size_t i = 0; q->site_parts != NULL && i < q->site_parts->n; i++) {
        tree_add(&parts, q->site_parts->entries[i]);
    }
    if (q->diff_host != NULL && q->reader_group != NULL) {
        add_reader(&a, &parts);
    }
    field_set_flag(question, "site", parts.n > 0 || q->wants_edits || q->joins);
    field_set_flag(question, "edits", q->wants_edits);
    field_set_flag(question, "repair", q->repairs);
    field_set_flag(question, "joins", q->joins);
    field_set_flag(question, "revert", q->is_revert);
    field_set_flag(question, "unchecked", q->is_unchecked);
    r = open_plan_begin(
        &a.plan, (struct plan_contents){question, q->proposal, &parts}, q->wait_ms, reterr);
    r = r != 0 ? r : collect(&a, reterr);
    open_plan_end(&a.plan);
    return r;
}
