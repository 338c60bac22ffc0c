/* Answers `decree why` (why_keys.h), one request after the other:
 *
 *     the marks ──> each proof ──> a lease ──> the answer
 *
 * The next value of PLAN_OPEN ends the work. So does a failed request: the user asks again.
 *
 * The output of a plan's check may quote proposed secrets, which end with the plan. So it is masked
 * at once, and kept in memory. */
#include "why.h"

#include "log.h"
#include "plan_answer.h"
#include "seal.h"
#include "why_keys.h"

enum { PLAN_OUTPUTS_MAX = 16 /* services; the oldest gives way */ };

struct output {
    struct service *service; /* a reference, or NULL */
    struct strbuf text;      /* masked */
};

struct why {
    const struct service_set *set;
    const struct reporter *reporter;
    struct v3_client *client;
    struct output plans[PLAN_OUTPUTS_MAX];
    size_t n_plans; /* in all */

    int64_t number;
    json_t *question; /* owned */
    struct marks_waiter marks_waiter;
    struct v3_request *request;
    struct output output;
    size_t n_proven;
    const char *note; /* why the answer has no output, or NULL */
};

struct why *why_new(const struct service_set *set, const struct reporter *reporter)
{
    struct why *w = xmalloc(sizeof(*w));

    *w = (struct why){.set = set, .reporter = reporter, .client = source_client(set->source)};
    return w;
}

static void output_clear(struct output *o)
{
    (void)service_free(o->service);
    strbuf_deinit(&o->text);
    *o = (struct output){0};
}

static void end_question(struct why *w)
{
    marks_cancel(&w->marks_waiter);
    w->request = v3_cancel(w->request);
    json_decref(TAKE_PTR(w->question));
    output_clear(&w->output);
    w->n_proven = 0;
    w->note = NULL;
}

struct why *why_free(struct why *w)
{
    if (w != NULL) {
        end_question(w);
        for (size_t i = 0; i < PLAN_OUTPUTS_MAX; i++) {
            output_clear(&w->plans[i]);
        }
        free(w);
    }
    return NULL;
}

/* ---- outputs ---- */

static void read_masked(
    const struct why *w, const char *name, struct mask *mask, struct strbuf *ret)
{
    _cleanup_strbuf_ struct strbuf raw = {0};

    if (file_read_at(w->set->runners.dir->output_fd, name, WHY_OUTPUT_BYTES_MAX, &raw, NULL) == 0) {
        mask_apply(mask, strbuf_bytes(&raw), ret);
        ret->len = MIN(ret->len, (size_t)WHY_OUTPUT_BYTES_MAX);
    }
}

static struct output *plan_output(struct why *w, const char *name)
{
    for (size_t i = 0; i < PLAN_OUTPUTS_MAX; i++) {
        if (w->plans[i].service != NULL && strcmp(w->plans[i].service->name, name) == 0) {
            return &w->plans[i];
        }
    }
    return NULL;
}

void why_note_plan(struct why *w, const struct service *s, struct mask *mask)
{
    _cleanup_free_ char *name = xasprintf("%s.plan", s->name);
    struct output *kept = plan_output(w, s->name);

    if (kept != NULL) {
        output_clear(kept);
    }
    if (faccessat(w->set->runners.dir->output_fd, name, F_OK, 0) == 0) {
        kept = kept != NULL ? kept : &w->plans[w->n_plans++ % PLAN_OUTPUTS_MAX];
        output_clear(kept);
        kept->service = service_ref(s);
        read_masked(w, name, mask, &kept->text);
    }
}

static void find_output(struct why *w)
{
    const char *name = v3_text(w->question, "service");
    const struct service_entry *e = service_set_find(w->set, name);
    const struct output *planned = plan_output(w, name);
    _cleanup_mask_ struct mask mask = {.marks = marks_known(w->set->runners.marks)};
    bool is_of_plan = v3_bool(w->question, "of_plan");

    service_set_fill_mask(w->set, &mask);
    if (is_of_plan && planned != NULL) {
        w->output.service = service_ref(planned->service);
        mask_apply(&mask, strbuf_bytes(&planned->text), &w->output.text);
    } else if (!is_of_plan && e != NULL) {
        w->output.service = service_ref(e->feed->s);
        read_masked(w, name, &mask, &w->output.text);
    }
}

/* ---- the answer ---- */

static bool take_reply(struct why *w, const struct v3_reply *reply)
{
    w->request = NULL;
    if (reply->outcome != V3_OK) {
        log_warn("cannot answer decree why: %s", reply->error);
    }
    return reply->outcome == V3_OK;
}

static void on_answered(void *data, const struct v3_reply *reply)
{
    struct why *w = data;

    if (take_reply(w, reply) && w->note == NULL) {
        log_info("sent the output of a command to decree why service=%s", w->output.service->name);
    }
    end_question(w);
}

/* The store lets only readers of these sources read the key. */
static void guarded_key(const struct why *w, const char *host, struct strbuf *ret)
{
    const struct service *s = w->output.service;

    strbuf_printf(ret, PLAN_DIFFS "%s/%s", host, s->name);
    for (size_t i = 0; i < s->n_scopes && s->group == NULL; i++) {
        _cleanup_free_ char *below = scope_below(s->scopes[i]);

        strbuf_append_char(ret, '\0');
        strbuf_append_str(ret, below);
        if (mirror_get(w->set->runners.feeds->mirror, bytes_str(s->scopes[i])) != NULL) {
            strbuf_append_char(ret, '\0');
            strbuf_append_str(ret, s->scopes[i]);
        }
    }
}

static void on_granted(void *data, const struct v3_reply *reply)
{
    struct why *w = data;
    const char *host = reporter_held_name(w->reporter);
    int64_t lease = v3_int(reply->body, "ID");
    _cleanup_strbuf_ struct strbuf key = {0}, sealed = {0};
    _cleanup_free_ char *memory = NULL, *text = NULL, *answer_key = NULL;
    json_auto_t *puts = json_array();

    if (!take_reply(w, reply) || host == NULL) {
        return;
    }
    if (w->note == NULL &&
        !seal_close(
            v3_bytes(w->question, "seal_key", &memory), strbuf_bytes(&w->output.text), &sealed)) {
        w->note = "the agent cannot encrypt the output";
    }
    if (w->note == NULL) {
        guarded_key(w, host, &key);
        (void)json_array_append_new(
            puts, v3_put_operation(strbuf_bytes(&key), strbuf_bytes(&sealed), lease));
    }
    text = plan_answer_format_why(w->number, strbuf_bytes(&key), w->note);
    answer_key = xasprintf(PLAN_ANSWERS "%s", host);
    (void)json_array_append_new(
        puts, v3_put_operation(bytes_str(answer_key), bytes_str(text), lease));
    w->request =
        v3_post(w->client, V3_READ, "/kv/txn", json_pack("{s:O}", "success", puts), on_answered, w);
}

static void answer(struct why *w, const char *note)
{
    w->note = note;
    w->request = v3_post(
        w->client, V3_READ, "/lease/grant", json_pack("{s:i}", "TTL", PLAN_TTL_S), on_granted, w);
}

/* ---- the question ---- */

static void read_proof(struct why *w);

static void on_proof(void *data, const struct v3_reply *reply)
{
    struct why *w = data;
    const struct service *s = w->output.service;
    const json_t *kv = json_array_get(json_object_get(reply->body, "kvs"), 0);

    if (!take_reply(w, reply) || v3_int(kv, "mod_revision") != w->number) {
        answer(w, "the question does not prove permission to write this service");
    } else if (s->group == NULL && ++w->n_proven < s->n_scopes &&
        why_scope_needs_proof(s->scopes[w->n_proven], w->n_proven)) {
        read_proof(w);
    } else {
        answer(w, NULL);
    }
}

static void read_proof(struct why *w)
{
    const struct service *s = w->output.service;
    _cleanup_free_ char *key = s->group != NULL
        ? why_proof_of_group(s->group)
        : why_proof_of_scope(s->n_scopes > 0 ? s->scopes[w->n_proven] : "/");

    w->request = v3_post(
        w->client, V3_READ, "/kv/range", v3_keys(bytes_str(key), (struct bytes){0}), on_proof, w);
}

static void on_marks(struct marks_waiter *waiter)
{
    struct why *w = container_of(waiter, struct why, marks_waiter);

    find_output(w);
    if (waiter->has_failed) {
        answer(w, "the agent cannot read which keys are secret; ask again");
    } else if (w->output.text.len == 0) {
        answer(w, "the host has no output of a failed command of this service");
    } else {
        read_proof(w);
    }
}

void why_ask(struct why *w, int64_t number, struct bytes question)
{
    json_auto_t *all = json_loadb((const char *)question.data, question.len, 0, NULL);
    json_t *asked = json_object_get(all, "why");
    const char *host = reporter_held_name(w->reporter);

    end_question(w);
    if (host != NULL && json_object_get(json_object_get(asked, "hosts"), host) != NULL) {
        w->number = number;
        w->question = json_incref(asked);
        marks_refresh(w->set->runners.marks, &w->marks_waiter, on_marks);
    }
}
