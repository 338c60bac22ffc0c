/* The record of a run names its host and its time, and that host reads its journal. A missing
 * journal is only a note: the user may have asked about services, with permissions for them alone.
 */
#include "why_jobs.h"

#include <inttypes.h>

#include "job_record.h"
#include "job_rows.h"
#include "table.h"
#include "why_ask.h"
#include "why_keys.h"

enum { ASKED_MAX = 10 /* one after the other */ };

static void add_proof(json_t *proofs, char *key_consume)
{
    (void)json_object_set_new(proofs, key_consume, json_true());
    free(key_consume);
}

/* Only the host knows which of its local services has the job. */
static json_t *proofs_for(const struct host_record *host, const char *job)
{
    const char *dot = strrchr(job, '.');
    json_t *proofs = json_object();

    if (dot != NULL) {
        _cleanup_free_ char *group = xstrndup(job, (size_t)(dot - job));

        add_proof(proofs, why_proof_of_group(group));
        return proofs;
    }
    add_proof(proofs, why_proof_of_scope("/"));
    host_record_for_each (line, host) {
        for (size_t i = 0; i < line->keys.n && line->from[0] == '\0'; i++) {
            if (why_scope_needs_proof(line->keys.items[i], i)) {
                add_proof(proofs, why_proof_of_scope(line->keys.items[i]));
            }
        }
    }
    return proofs;
}

static void fetch_journal(
    struct rpc *rpc, const struct host_record *host, const json_t *run, json_t *row)
{
    json_auto_t *proofs = proofs_for(host, v3_text(run, "job"));
    json_auto_t *rows = json_pack("{s:O}", host->head.name, row);
    const struct why_question q = {.service = "",
        .proofs = proofs,
        .rows = rows,
        .run = {v3_text(run, "job"), field_count(run, "started_ms"), field_count(run, "took_ms")}};
    _cleanup_err_ struct err e = {0};
    const int r = why_ask(rpc, &q, &e);

    if (r == V3_REFUSED) {
        field_set_text(
            row, "note", "its journal needs the role root, or for a site " SITE_DEPLOY_ROLE);
    } else if (r != 0) {
        field_set_text(row, "note", e.text);
    }
}

static bool is_missed(const json_t *run)
{
    return strcmp(v3_text(run, "state"), job_state_names[JOB_MISSED]) == 0;
}

/* NULL if the host can be asked. */
static const char *why_unasked(const json_t *run, const struct host_record *host, size_t n_asked)
{
    if (is_missed(run) && job_row_is_of_host(run)) {
        return "the host has recorded no run; see systemctl list-timers and the job's journal "
               "there";
    }
    if (is_missed(run)) {
        return "no host has begun the run; see systemctl list-timers on its hosts";
    }
    if (host == NULL || !host->is_alive) {
        return "no agent runs there, so the output is only on the host";
    }
    return n_asked == ASKED_MAX ? "too many jobs fail; name this host and job for its output"
                                : NULL;
}

static char *cause_of(const json_t *run)
{
    struct strbuf text = {0};

    if (is_missed(run)) {
        return xasprintf("see decree jobs %s", v3_text(run, "job"));
    }
    strbuf_printf(&text, "the run of %s", text_time(v3_uint(run, "started_ms")).text);
    if (v3_bool(run, "aborted")) {
        strbuf_append_str(&text, " was aborted");
    } else if (v3_int(run, "exit_code") != 0) {
        strbuf_printf(&text, " exited with %" PRId64, v3_int(run, "exit_code"));
    } else {
        strbuf_append_str(&text, " has no result");
    }
    return strbuf_take_cstr(&text);
}

static json_t *row_of(const json_t *run, const char *host)
{
    _cleanup_free_ char *cause = cause_of(run), *title = xasprintf("job %s", v3_text(run, "job"));
    const bool has_host = !is_missed(run) || job_row_is_of_host(run);

    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:s}", "host", has_host ? host : "-", "service",
        title, "job", v3_text(run, "job"), "state", v3_text(run, "state"), "reason", cause, "cause",
        cause);
}

json_t *why_jobs(const struct cli *cli, const struct fleet *fleet, const struct args *args)
{
    _cleanup_(job_rows_deinit) struct job_rows troubled = job_rows_troubled(cli);
    json_t *rows = json_array();
    size_t n_asked = 0;

    v3_for_each (run, troubled.all) {
        const char *name = v3_text(run, json_object_get(run, "agent") != NULL ? "agent" : "host");
        const struct host_record *host = fleet_find(fleet, name);
        const char *note = why_unasked(run, host, n_asked);
        json_t *row;

        if (args->n_words > 0 && strcmp(args->words[0], "*") != 0 && host == NULL) {
            continue;
        }
        if (args->n_words > 1 && !job_has_name(v3_text(run, "job"), args->words[1])) {
            continue;
        }
        row = row_of(run, name);
        (void)json_array_append_new(rows, row);
        field_set_text(row, "note", note);
        if (note == NULL) {
            fetch_journal(cli->rpc, host, run, row);
            n_asked++;
        }
    }
    return rows;
}
