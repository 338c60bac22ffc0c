/* After each read of the store, a service gets values only when their origin is judged (witness.h):
 *
 *     UNJUDGED --> (a question to the store) --> ACCEPTED
 *                            |                      ^ a key of the service appears
 *                            +-----> NO_KEYS -------+
 *
 * A service loses all its keys only if the store proves to be the same. STATEDIR/witnesses has the
 * witness of each service. Finding a witness visits all keys, so changes do not wait for it. */
#include <errno.h>
#include <inttypes.h>

#include "agent_impl.h"
#include "file.h"
#include "log.h"
#include "service_inputs.h"
#include "witness.h"

static const char file_name[] = "witnesses";
enum { QUESTIONS_MAX = 16 /* without gRPC each takes a connection */, ASK_AGAIN_MS = 1000 };

struct agent_origin {
    json_t *witnesses;   /* owned; by the names of the services */
    struct saver *saver; /* owned */
    uv_timer_t timer;    /* runs after a failed question */
    size_t n_questions;
};

/* ---- witnesses ---- */

static const struct service *service_of(const struct agent_service *as)
{
    return reconciler_service(as->reconciler);
}

static json_t *witness_of(const struct agent_service *as)
{
    return json_object_get(as->agent->origin->witnesses, service_of(as)->name);
}

static bool has_lost_all_keys(const struct agent_service *as)
{
    const struct service *s = service_of(as);

    return witness_has_key(witness_of(as), s) &&
        mirror_newest(as->agent->mirror, s->parts.values.n, s->parts.values.scopes) == NULL;
}

static void note_witness(const struct agent_service *as)
{
    const struct service *s = service_of(as);

    (void)json_object_set_new(as->agent->origin->witnesses, s->name,
        witness_new(s, as->agent->mirror, agent_group_revision(as)));
}

void agent_origin_note(struct agent *a)
{
    list_for_each (it, &a->services) {
        const struct agent_service *as = list_entry(it, struct agent_service, link);

        if (as->origin == ORIGIN_ACCEPTED && agent_group_revision(as) != 0) {
            note_witness(as);
        }
    }
}

/* ---- verdicts ---- */

static void withhold(struct agent_service *as, enum witness_verdict verdict)
{
    const struct service *s = service_of(as);
    _cleanup_free_ char *below = service_group_prefix(s);
    _cleanup_free_ char *text = xasprintf("the store has no key of this service, and %s replaced "
                                          "or restored. The files stay until a key "
                                          "is there: decree import %s FILE",
        verdict == WITNESS_OTHER ? "was" : "may have been", below);

    log_error("%s service=%s", text, s->name);
    as->origin = ORIGIN_NO_KEYS;
    reconciler_set_no_keys(as->reconciler, text);
}

static void take_verdict(struct agent_service *as, enum witness_verdict verdict)
{
    const struct service *s = service_of(as);
    bool had_key = witness_has_key(witness_of(as), s);

    if (verdict == WITNESS_OTHER) {
        log_warn("the store was replaced or restored, and is read anew service=%s rev=%" PRId64,
            s->name, agent_group_revision(as));
        reconciler_forget_store(as->reconciler);
        as->is_dirty = as->has_news = true;
    }
    if (verdict != WITNESS_SAME && has_lost_all_keys(as)) {
        withhold(as, verdict); /* the old witness stays, and so does this verdict after a restart */
        return;
    }
    as->is_dirty = as->is_dirty || as->origin == ORIGIN_NO_KEYS;
    as->origin = ORIGIN_ACCEPTED;
    reconciler_set_no_keys(as->reconciler, NULL);
    note_witness(as);
    if (verdict == WITNESS_OTHER || had_key != witness_has_key(witness_of(as), s)) {
        saver_hurry(as->agent->origin->saver);
    }
}

static void on_timer(uv_timer_t *timer)
{
    agent_on_settled(timer->data);
}

static void on_answer(void *data, const struct v3_reply *reply)
{
    struct agent_service *as = data;
    struct agent_origin *o = as->agent->origin;

    as->question = NULL;
    o->n_questions--;
    if (reply->outcome == V3_OK) {
        take_verdict(as, witness_judge_answer(witness_of(as), reply->body));
    } else if (reply->outcome == V3_REFUSED) { /* usually the history is compacted */
        take_verdict(as, WITNESS_UNKNOWN);
    } else {
        (void)uv_timer_start(&o->timer, on_timer, ASK_AGAIN_MS, 0);
    }
    as->is_dirty = true;
    agent_on_settled(as->agent);
}

static void judge(struct agent_service *as)
{
    struct agent *a = as->agent;
    struct agent_origin *o = a->origin;
    enum witness_verdict verdict =
        witness_judge_mirror(witness_of(as), service_of(as), a->mirror, agent_group_revision(as));

    if (verdict != WITNESS_UNKNOWN) {
        take_verdict(as, verdict);
    } else if (o->n_questions < QUESTIONS_MAX && !uv_is_active((uv_handle_t *)&o->timer)) {
        o->n_questions++;
        as->question = v3_post(
            a->client, V3_READ, "/kv/range", witness_question(witness_of(as)), on_answer, as);
    }
}

static bool may_have_first_key(const struct agent_service *as)
{
    return as->origin == ORIGIN_NO_KEYS ? !has_lost_all_keys(as)
                                        : as->origin == ORIGIN_ACCEPTED && as->has_news &&
            !witness_has_key(witness_of(as), service_of(as));
}

void agent_origin_judge(struct agent *a)
{
    if (a->origin == NULL || a->sync == NULL || !sync_current(a->sync)) {
        return;
    }
    list_for_each (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);

        if (as->is_leaving || as->question != NULL || agent_group_revision(as) == 0) {
            continue;
        }
        if (as->origin == ORIGIN_UNJUDGED) {
            judge(as);
        } else if (may_have_first_key(as)) {
            take_verdict(as, WITNESS_SAME);
        }
    }
    saver_wake(a->origin->saver);
}

static void reset(struct agent_service *as)
{
    if (as->question != NULL) {
        as->question = v3_cancel(as->question);
        as->agent->origin->n_questions--;
    }
    as->origin = ORIGIN_UNJUDGED;
}

void agent_origin_reset(struct agent *a)
{
    list_for_each (it, &a->services) {
        reset(list_entry(it, struct agent_service, link));
    }
    if (a->origin != NULL) {
        (void)uv_timer_stop(&a->origin->timer);
    }
}

void agent_origin_drop(struct agent_service *as)
{
    reset(as);
    if (as->agent->origin != NULL) {
        (void)json_object_del(as->agent->origin->witnesses, service_of(as)->name);
    }
}

/* ---- the file ---- */

static void encode(void *data, struct strbuf *out)
{
    struct agent *a = data;
    _cleanup_free_ char *text = NULL;

    agent_origin_note(a);
    text = json_dumps(a->origin->witnesses, JSON_COMPACT);
    strbuf_printf(out, "%s\n", text);
}

static json_t *load(const struct agent *a)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    int rc = file_read_at(a->state_fd, file_name, SAVER_BYTES_MAX, &text, NULL);
    json_auto_t *all = json_loads(strbuf_cstr(&text), 0, NULL);

    if (rc != -ENOENT && !json_is_object(all)) {
        log_warn("%s/%s is corrupt or unreadable, and is written anew: if the store was replaced "
                 "meanwhile, look at the files of this host",
            a->o->state_dir, file_name);
    }
    return json_is_object(all) ? json_incref(all) : json_object();
}

void agent_origin_start(struct agent *a)
{
    a->origin = xcalloc(1, sizeof(*a->origin));
    a->origin->witnesses = load(a);
    a->origin->saver = saver_new(&a->loop, a->state_fd, file_name, encode, a);
    (void)uv_timer_init(&a->loop, &a->origin->timer);
    a->origin->timer.data = a;
    list_for_each (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);

        if (agent_group_revision(as) != 0 && !has_lost_all_keys(as)) {
            as->origin = ORIGIN_SAVED;
            if (witness_of(as) == NULL) { /* earlier releases save only the mirror */
                note_witness(as);
            }
        }
    }
}

static void on_closed(uv_handle_t *timer)
{
    free(container_of((uv_timer_t *)timer, struct agent_origin, timer));
}

struct agent_origin *agent_origin_free(struct agent_origin *o)
{
    if (o != NULL) {
        saver_free(o->saver);
        json_decref(o->witnesses);
        uv_close((uv_handle_t *)&o->timer, on_closed);
    }
    return NULL;
}
