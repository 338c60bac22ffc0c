/* Hosts with the same service and the same needed permissions share a question, so a missing
 * permission for one service does not hide the output of another. */
#include "why_inquiry.h"

#include "commands.h"
#include "why_ask.h"
#include "why_keys.h"

enum { ASKED_MAX = 50 /* each answer is a write of up to 64 KiB */ };

static void add_proof(json_t *proofs, char *key_consume)
{
    (void)json_object_set_new(proofs, key_consume, json_true());
    free(key_consume);
}

/* A service without a line is new in a plan, and comes from any group of the host. */
static json_t *proofs_for(const struct host_record *host, const struct service_line *line)
{
    json_t *proofs = json_object();

    if (line != NULL && line->from[0] == '\0') {
        for (size_t i = 0; i < line->keys.n; i++) {
            if (why_scope_needs_proof(line->keys.items[i], json_object_size(proofs))) {
                add_proof(proofs, why_proof_of_scope(line->keys.items[i]));
            }
        }
        return proofs;
    }
    if (line != NULL) {
        add_proof(proofs, why_proof_of_group(line->from));
    }
    for (size_t i = 0; i < host->head.groups.n; i++) {
        add_proof(proofs, why_proof_of_group(host->head.groups.items[i]));
    }
    return proofs;
}

static void add_question(struct inquiry *x, json_t *row, json_t *proofs_consume)
{
    json_auto_t *question = json_pack(
        "{s:s, s:o, s:{}}", "service", v3_text(row, "service"), "proofs", proofs_consume, "rows");
    _cleanup_free_ char *id = json_dumps(question, JSON_COMPACT);

    if (json_object_get(x->questions, id) == NULL) {
        (void)json_object_set(x->questions, id, question);
    }
    (void)json_object_set(
        json_object_get(json_object_get(x->questions, id), "rows"), v3_text(row, "host"), row);
    x->n_asked++;
}

void inquiry_want_output(struct inquiry *x, json_t *row, const struct host_record *host)
{
    const struct service_line *line = host_record_service(host, v3_text(row, "service"));
    const char *note = NULL;

    if (!host->is_alive) {
        note = "no agent runs there, so the output is only on the host";
    } else if (x->n_asked == ASKED_MAX) {
        note = "too many hosts fail; name this host for its output";
    } else {
        add_question(x, row, proofs_for(host, line));
    }
    field_set_text(row, "note", note);
}

int inquiry_ask(const struct inquiry *x, struct rpc *rpc, struct err *reterr)
{
    json_t *all = x->questions;
    int first = 0, r = 0;

    for (void *it = json_object_iter(all); it != NULL && r != RPC_INTERRUPTED && r != CMD_SAID_NO;
        it = json_object_iter_next(all, it)) {
        const json_t *question = json_object_iter_value(it);
        const struct why_question q = {v3_text(question, "service"), x->is_of_plan, x->apply,
            json_object_get(question, "proofs"), .rows = json_object_get(question, "rows"),
            .plan = x->plan};
        bool is_of_site = json_object_size(q.proofs) > 0 &&
            strstr(json_object_iter_key(json_object_iter(q.proofs)), SITE_KEYS) != NULL;
        _cleanup_err_ struct err e = {0};

        r = why_ask(rpc, &q, &e);
        if (r != 0 && first == 0) {
            first = err_set(reterr, r, "cannot fetch each output of %s%s: %s", q.service,
                r != V3_REFUSED ? ""
                    : is_of_site
                    ? " (it needs the role root or " SITE_DEPLOY_ROLE ")"
                    : " (it needs permission to read and write its keys and _decree/plan/)",
                e.text != NULL ? e.text : "interrupted");
        }
    }
    return first;
}
