/* Answers `decree why` (why_keys.h):
 *
 *     the marks ──> each proof ──> the journal of the unit ──> the answer
 *
 * Several users may ask at once. A failed request ends a question: the user asks again.
 *
 * The output of a plan or an apply may quote proposed secrets, which end with the plan. So it is
 * masked at once, and kept in memory. */
#include "why.h"

#include "job_unit.h"
#include "log.h"
#include "plan_answer.h"
#include "seal.h"
#include "service_job.h"
#include "why_keys.h"

enum { OUTPUTS_MAX = 16, QUESTIONS_MAX = 8 }; /* the oldest gives way */

struct output {
    struct service *service; /* a reference, or NULL */
    struct strbuf text;      /* masked */
    int64_t plan;            /* the number of the plan or apply that it comes from */
};

/* The newest output of each service. */
struct outputs {
    struct output all[OUTPUTS_MAX];
    size_t n_added;
};

struct question {
    struct why *owner;
    int64_t revision;
    struct why_request request;
    struct arena memory; /* of the request */
    struct marks_waiter marks_waiter;
    struct v3_request *proof;
    size_t n_proven;
    struct output output;
    struct unit_journal journal;
    struct answer_sender sender;
    bool has_output; /* the answer; else it has a note */
};

struct why {
    const struct service_set *set;
    const struct reporter *reporter;
    struct answer_lease *lease;
    struct outputs plans, applies; /* a dry run must not wipe the failure of an apply */
    struct question questions[QUESTIONS_MAX];
    size_t n_questions; /* in all */
};

struct why *why_new(
    const struct service_set *set, const struct reporter *reporter, struct answer_lease *lease)
{
    struct why *w = xmalloc(sizeof(*w));

    *w = (struct why){.set = set, .reporter = reporter, .lease = lease};
    return w;
}

static void output_clear(struct output *o)
{
    (void)service_free(o->service);
    strbuf_deinit(&o->text);
    *o = (struct output){0};
}

static void end_question(struct question *q)
{
    marks_cancel(&q->marks_waiter);
    (void)v3_cancel(q->proof);
    unit_journal_cancel(&q->journal);
    answer_cancel(&q->sender);
    output_clear(&q->output);
    arena_deinit(&q->memory);
    *q = (struct question){0};
}

struct why *why_free(struct why *w)
{
    if (w != NULL) {
        for (size_t i = 0; i < QUESTIONS_MAX; i++) {
            end_question(&w->questions[i]);
        }
        for (size_t i = 0; i < OUTPUTS_MAX; i++) {
            output_clear(&w->plans.all[i]);
            output_clear(&w->applies.all[i]);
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

static struct output *find_kept(struct outputs *kept, const char *name)
{
    for (struct output *o = kept->all; o < kept->all + OUTPUTS_MAX; o++) {
        if (o->service != NULL && strcmp(o->service->name, name) == 0) {
            return o;
        }
    }
    return NULL;
}

/* An empty text only drops the earlier output. */
static void keep(struct outputs *kept, const struct service *s, int64_t plan, struct bytes text)
{
    struct output *o = find_kept(kept, s->name);

    if (o == NULL && text.len > 0) {
        o = &kept->all[kept->n_added++ % OUTPUTS_MAX];
    }
    if (o != NULL) {
        output_clear(o);
    }
    if (text.len > 0) {
        *o = (struct output){.service = service_ref(s), .plan = plan};
        strbuf_append_bytes(&o->text, text);
    }
}

void why_note_plan(
    struct why *w, const struct service *s, const struct plan_question *plan, struct mask *mask)
{
    _cleanup_free_ char *name = xasprintf("%s.plan", s->name);
    _cleanup_strbuf_ struct strbuf text = {0};

    read_masked(w, name, mask, &text);
    keep(&w->plans, s, plan->number, strbuf_bytes(&text));
    if (plan->has_calls && text.len > 0) {
        keep(&w->applies, s, plan->number, strbuf_bytes(&text));
    }
}

void why_note_no_output(struct why *w, const struct service *s, int64_t plan)
{
    struct output *o = find_kept(&w->plans, s->name);

    if (o != nullptr && o->plan != plan) {
        output_clear(o);
    }
}

void why_note_turn(struct why *w, const struct service *s, int64_t apply, struct bytes masked)
{
    keep(&w->applies, s, apply, masked);
}

static void fill_mask(const struct why *w, struct mask *mask)
{
    mask->marks = marks_known(w->set->runners.marks);
    service_set_fill_mask(w->set, mask);
}

/* The running service, if the question is about it; else NULL. */
static const struct service_entry *asked_entry(const struct question *q)
{
    const bool is_of_past = q->request.is_of_plan || q->request.apply != 0;

    return is_of_past ? NULL : service_set_find(q->owner->set, q->request.service);
}

static const struct output *if_of_plan(const struct output *o, int64_t plan)
{
    return o != nullptr && o->plan == plan ? o : nullptr;
}

/* Returns the output of the plan or apply that the request is about, or nullptr. */
static const struct output *find_asked(struct why *w, const struct why_request *request)
{
    const struct output *of_plan = find_kept(&w->plans, request->service);
    const struct output *of_apply = find_kept(&w->applies, request->service);

    if (request->apply != 0) {
        return if_of_plan(of_apply, request->apply);
    }
    if (!request->is_of_plan) {
        return nullptr;
    }
    if (request->plan == 0 || if_of_plan(of_plan, request->plan) != nullptr) {
        return of_plan;
    }
    return if_of_plan(of_apply, request->plan);
}

static void find_output(struct question *q)
{
    struct why *w = q->owner;
    const struct why_request *request = &q->request;
    const struct service_entry *e = asked_entry(q);
    const struct output *kept = find_asked(w, request);
    _cleanup_mask_ struct mask mask = {0};

    fill_mask(w, &mask);
    if (kept != nullptr) {
        q->output.service = service_ref(kept->service);
        mask_apply(&mask, strbuf_bytes(&kept->text), &q->output.text);
    } else if (e != NULL) {
        const char *path = runner_status(e->runner).reason.output_path;

        q->output.service = service_ref(e->feed->s);
        if (path != NULL && path[0] != '\0') { /* else the file is that of an earlier failure */
            read_masked(w, request->service, &mask, &q->output.text);
        }
    }
}

/* ---- the answer ---- */

static bool is_ok(const struct v3_reply *reply)
{
    if (reply->outcome != V3_OK) {
        log_warn("cannot answer decree why: %s", reply->error);
    }
    return reply->outcome == V3_OK;
}

static void on_answered(struct answer_sender *sender, const struct v3_reply *reply)
{
    struct question *q = container_of(sender, struct question, sender);

    if (is_ok(reply) && q->has_output) {
        log_info("sent the output of a command to decree why service=%s", q->output.service->name);
    }
    end_question(q);
}

/* The store lets only readers of these sources read the key. */
static void guarded_key(const struct question *q, const char *host, struct strbuf *ret)
{
    const struct service *s = q->output.service;

    strbuf_printf(ret, PLAN_DIFFS "%s/%s", host, s->name);
    for (size_t i = 0; i < s->n_scopes && s->group == NULL; i++) {
        _cleanup_free_ char *below = scope_below(s->scopes[i]);

        strbuf_append_char(ret, '\0');
        strbuf_append_str(ret, below);
        if (mirror_get(q->owner->set->runners.feeds->mirror, bytes_str(s->scopes[i])) != NULL) {
            strbuf_append_char(ret, '\0');
            strbuf_append_str(ret, s->scopes[i]);
        }
    }
}

/* note: why the answer has no output, or NULL. */
static void answer(struct question *q, const char *note)
{
    const char *host = reporter_held_name(q->owner->reporter);
    _cleanup_strbuf_ struct strbuf key = {0}, sealed = {0};
    _cleanup_tree_ struct tree output = {0};
    _cleanup_free_ char *text = NULL;

    if (host == NULL) {
        end_question(q);
        return;
    }
    if (note == NULL && !seal_close(q->request.seal_key, strbuf_bytes(&q->output.text), &sealed)) {
        note = "the agent cannot encrypt the output";
    }
    q->has_output = note == NULL;
    if (q->has_output) {
        guarded_key(q, host, &key);
        tree_add(&output,
            (struct tree_entry){.key = strbuf_bytes(&key), .value = strbuf_bytes(&sealed)});
    }
    text = plan_answer_format_why(q->revision, strbuf_bytes(&key), note);
    answer_send(&q->sender, (struct answer){.host = host, .text = text, .further = &output});
}

/* ---- the question ---- */

static bool has_journal(const struct question *q)
{
    const struct service_entry *e = asked_entry(q);

    if (e == NULL || !unit_journal_explains(e->feed->s, runner_status(e->runner).state)) {
        return false;
    }
    /* Only the running apply can mask the secrets of its version. */
    service_set_for_each (other, q->owner->set) {
        if (other->feed->is_in_tryout && unit_journal_is_shared(e->feed->s, other->feed->s)) {
            return false;
        }
    }
    return true;
}

static void on_journal(struct unit_journal *journal, struct bytes lines)
{
    struct question *q = container_of(journal, struct question, journal);
    _cleanup_mask_ struct mask mask = {0};

    fill_mask(q->owner, &mask);
    unit_journal_append(&mask, lines, &q->output.text);
    answer(q, NULL);
}

static bool is_about_run(const struct question *q)
{
    return q->request.run.job[0] != '\0';
}

/* NULL if no service has the job. */
static const struct service_entry *entry_of_job(const struct question *q)
{
    service_set_for_each (e, q->owner->set) {
        const struct service *s = e->feed->s;

        for (size_t i = 0; i < s->n_files; i++) {
            if (s->files[i].job != NULL && strcmp(s->files[i].job->name, q->request.run.job) == 0) {
                return e;
            }
        }
    }
    return NULL;
}

static bool has_secrets(const struct why *w, const struct service_entry *e)
{
    _cleanup_mask_ struct mask mask = {.marks = marks_known(w->set->runners.marks)};

    runner_fill_mask(e->runner, &mask);
    return mask.pieces.n > 0;
}

/* A job may read the files of any service, such as the environment of its application. */
static bool may_have_new_secrets(const struct why *w, int64_t since_ms)
{
    service_set_for_each (e, w->set) {
        const bool has_new_files =
            e->feed->is_in_tryout || runner_status(e->runner).file_changed_ms > since_ms;

        if (has_new_files && has_secrets(w, e)) {
            return true;
        }
    }
    return false;
}

/* The mask knows only the secrets of the current files. */
static void add_journal_of_run(struct question *q)
{
    const struct why_run *run = &q->request.run;
    const struct service_entry *e = entry_of_job(q);
    _cleanup_free_ char *unit = job_unit_name(run->job, SERVICE_JOB_SERVICE);
    struct journal_span span = {.since_ms = (uint64_t)run->started_ms};

    if (e == NULL || e->feed->is_in_tryout ||
        runner_journal_span(e->runner).since_ms > span.since_ms) {
        answer(q,
            "its service has changed since, so secrets cannot be masked; run journalctl on the "
            "host");
        return;
    }
    if (may_have_new_secrets(q->owner, run->started_ms)) {
        answer(q,
            "a service with secrets has changed since, so its earlier secrets cannot be masked; "
            "run journalctl on the host");
        return;
    }
    if (run->took_ms != 0) {
        span.until_ms = span.since_ms + (uint64_t)run->took_ms;
    }
    q->journal = (struct unit_journal){q->owner->set->runners.command.loop, .done = on_journal};
    unit_journal_start_unit(&q->journal, unit, span);
}

/* During an apply, a dependent may print secrets that only this apply can mask. */
static const char *failed_unit(const struct service_entry *e)
{
    service_set_for_each (other, e->set) {
        if (other->feed->is_in_tryout) {
            return NULL;
        }
    }
    return cycle_finding(runner_cycle(e->runner))->reason.unit;
}

static void add_journal(struct question *q)
{
    const struct service_entry *e = asked_entry(q);

    if (!has_journal(q)) {
        answer(q, NULL);
        return;
    }
    q->journal = (struct unit_journal){q->owner->set->runners.command.loop, .done = on_journal};
    unit_journal_start(&q->journal, e->feed->s, failed_unit(e), runner_journal_span(e->runner));
}

static void read_proof(struct question *q);

static void on_proof(void *data, const struct v3_reply *reply)
{
    struct question *q = data;
    const struct service *s = q->output.service;
    const json_t *kv = json_array_get(json_object_get(reply->body, "kvs"), 0);

    q->proof = NULL;
    if (!is_ok(reply) || v3_int(kv, "mod_revision") != q->revision) {
        answer(q, "the question does not prove permission to write this service");
    } else if (s->group == NULL && ++q->n_proven < s->n_scopes &&
        why_scope_needs_proof(s->scopes[q->n_proven], q->n_proven)) {
        read_proof(q);
    } else if (is_about_run(q)) {
        add_journal_of_run(q);
    } else {
        add_journal(q);
    }
}

/* At the revision of the question, since the next question may have put the same proof again. */
static void read_proof(struct question *q)
{
    const struct service *s = q->output.service;
    _cleanup_free_ char *key = s->group != NULL
        ? why_proof_of_group(s->group)
        : why_proof_of_scope(s->n_scopes > 0 ? s->scopes[q->n_proven] : "/");

    q->proof = v3_post(q->owner->lease->client, V3_READ, "/kv/range",
        json_pack("{s:o, s:o}", "key", v3_from_bytes(bytes_str(key)), "revision",
            v3_from_int(q->revision)),
        on_proof, q);
}

static void find_job(struct question *q)
{
    const struct service_entry *e = entry_of_job(q);

    if (e == NULL) {
        answer(q, "the host has no section for this job, so its output is only on the host");
        return;
    }
    service_replace(&q->output.service, e->feed->s);
    strbuf_clear(&q->output.text);
    read_proof(q);
}

static void on_marks(struct marks_waiter *waiter)
{
    struct question *q = container_of(waiter, struct question, marks_waiter);

    find_output(q);
    if (waiter->has_failed) {
        answer(q, "the agent cannot read which keys are secret; ask again");
    } else if (is_about_run(q)) {
        find_job(q);
    } else if (q->output.text.len == 0 && q->request.plan != 0) {
        answer(
            q, "the host no longer has this output, as after a later plan; run the command again");
    } else if (q->output.text.len == 0 && !has_journal(q)) {
        answer(q, "the host has no output of a failed command of this service");
    } else {
        read_proof(q);
    }
}

void why_ask(struct why *w, int64_t revision, const struct why_request *request)
{
    const char *host = reporter_held_name(w->reporter);
    struct question *q = &w->questions[w->n_questions % QUESTIONS_MAX];

    if (host == NULL || !texts_have(request->hosts, host)) {
        return;
    }
    w->n_questions++;
    end_question(q);
    q->owner = w;
    q->revision = revision;
    q->request = (struct why_request){.service = text_keep(&q->memory, request->service),
        .is_of_plan = request->is_of_plan,
        .plan = request->plan,
        .apply = request->apply,
        .run = {text_keep(&q->memory, request->run.job), request->run.started_ms,
            request->run.took_ms},
        .seal_key = arena_copy(&q->memory, request->seal_key)};
    q->sender = (struct answer_sender){.lease = w->lease, .done = on_answered};
    marks_refresh(w->set->runners.marks, &q->marks_waiter, on_marks);
}
