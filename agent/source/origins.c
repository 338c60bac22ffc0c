/* After each read of the store, a service gets values only when their origin is judged (witness.h):
 *
 *     UNJUDGED --> (a question to the store) --> ACCEPTED
 *                            |                      ^ a key of the service appears
 *                            +-----> NO_KEYS -------+
 *
 * A service loses all its keys only if the store proves to be the same. STATEDIR/witnesses has the
 * witness of each service. Finding a witness visits all keys, so changes do not wait for it. */
#include "origins.h"

#include <errno.h>
#include <inttypes.h>

#include "log.h"
#include "saver.h"
#include "service_inputs.h"
#include "witness.h"

static const char file_name[] = "witnesses";
enum { QUESTIONS_MAX = 16 /* without gRPC each takes a connection */, ASK_AGAIN_MS = 1000 };

struct question {
    struct origins *origins;
    struct feed *feed; /* NULL: the place is free */
    struct v3_request *request;
};

struct origins {
    struct origins_env env;
    json_t *witnesses;   /* owned; by the names of the services */
    struct saver *saver; /* owned */
    uv_timer_t timer;    /* runs after a failed question */
    struct question questions[QUESTIONS_MAX];
};

/* ---- witnesses ---- */

static json_t *witness_of(const struct origins *o, const struct feed *f)
{
    return json_object_get(o->witnesses, f->s->name);
}

/* A host that is ahead takes only live keys and the catalog. */
static bool takes_values(const struct feed *f)
{
    for (size_t i = 0; i < f->s->live.n; i++) {
        if (f->s->live.scopes[i][0] == '/') {
            return true;
        }
    }
    return !feed_is_ahead(f);
}

static bool has_lost_all_keys(const struct origins *o, const struct feed *f)
{
    const struct service_scopes *scopes = &f->s->parts.values;

    return takes_values(f) && witness_has_key(witness_of(o, f), f->s) &&
        mirror_newest(f->feeds->mirror, scopes->n, scopes->scopes) == NULL;
}

static void note_witness(struct origins *o, const struct feed *f)
{
    (void)json_object_set_new(
        o->witnesses, f->s->name, witness_new(f->s, f->feeds->mirror, feed_revision(f)));
}

void origins_note(struct origins *o)
{
    if (o == NULL) {
        return;
    }
    feeds_for_each (f, o->env.feeds) {
        if (f->origin == ORIGIN_ACCEPTED && feed_revision(f) != 0) {
            note_witness(o, f);
        }
    }
}

/* ---- verdicts ---- */

static void withhold(struct feed *f, enum witness_verdict verdict)
{
    _cleanup_free_ char *below = service_group_prefix(f->s);

    f->origin = ORIGIN_NO_KEYS;
    finding_setf(&f->no_keys, SERVICE_NO_KEYS, NULL,
        "the store has no key of this service, and %s replaced or restored. The files stay until a "
        "key is there: decree import %s FILE",
        verdict == WITNESS_OTHER ? "was" : "may have been", below);
    log_error("%s service=%s", f->no_keys.reason.cause, f->s->name);
    f->handler->on_news(f, FEED_TROUBLE);
}

static void take_verdict(struct origins *o, struct feed *f, enum witness_verdict verdict)
{
    bool had_key = witness_has_key(witness_of(o, f), f->s);

    if (verdict == WITNESS_OTHER) {
        log_warn("the store was replaced or restored, and is read anew service=%s rev=%" PRId64,
            f->s->name, feed_revision(f));
        f->handler->on_news(f, FEED_OTHER_STORE);
        f->is_dirty = f->has_news = true;
    }
    if (verdict != WITNESS_SAME && has_lost_all_keys(o, f)) {
        withhold(f, verdict); /* the old witness stays, and so does this verdict after a restart */
        return;
    }
    f->is_dirty = f->is_dirty || f->origin == ORIGIN_NO_KEYS;
    f->origin = ORIGIN_ACCEPTED;
    if (finding_is_set(&f->no_keys)) {
        finding_clear(&f->no_keys);
        f->handler->on_news(f, FEED_TROUBLE);
    }
    note_witness(o, f);
    if (verdict == WITNESS_OTHER || had_key != witness_has_key(witness_of(o, f), f->s)) {
        saver_hurry(o->saver);
    }
}

/* With NULL: a free place. */
static struct question *question_of(struct origins *o, const struct feed *f)
{
    for (size_t i = 0; i < QUESTIONS_MAX; i++) {
        if (o->questions[i].feed == f) {
            return &o->questions[i];
        }
    }
    return NULL;
}

static void on_timer(uv_timer_t *timer)
{
    struct origins *o = timer->data;

    o->env.on_news(o->env.data);
}

static void on_answer(void *data, const struct v3_reply *reply)
{
    struct question *q = data;
    struct origins *o = q->origins;
    struct feed *f = TAKE_PTR(q->feed);

    if (reply->outcome == V3_OK) {
        take_verdict(o, f, witness_judge_answer(witness_of(o, f), reply->body));
    } else if (reply->outcome == V3_REFUSED) { /* usually the history is compacted */
        take_verdict(o, f, WITNESS_UNKNOWN);
    } else {
        (void)uv_timer_start(&o->timer, on_timer, ASK_AGAIN_MS, 0);
    }
    f->is_dirty = true;
    o->env.on_news(o->env.data);
}

static void judge(struct origins *o, struct feed *f)
{
    enum witness_verdict verdict =
        witness_judge_mirror(witness_of(o, f), f->s, f->feeds->mirror, feed_revision(f));
    struct question *q = question_of(o, NULL);

    if (verdict != WITNESS_UNKNOWN) {
        take_verdict(o, f, verdict);
    } else if (q != NULL && !uv_is_active((uv_handle_t *)&o->timer)) {
        *q = (struct question){o, f,
            v3_post(o->env.client, V3_READ, "/kv/range", witness_question(witness_of(o, f)),
                on_answer, q)};
    }
}

static bool may_have_first_key(const struct origins *o, const struct feed *f)
{
    return f->origin == ORIGIN_NO_KEYS
        ? !has_lost_all_keys(o, f)
        : f->origin == ORIGIN_ACCEPTED && f->has_news && !witness_has_key(witness_of(o, f), f->s);
}

void origins_judge(struct origins *o)
{
    if (o == NULL || o->env.feeds->sync == NULL || !sync_current(o->env.feeds->sync)) {
        return;
    }
    feeds_for_each (f, o->env.feeds) {
        if (f->is_leaving || feed_revision(f) == 0) {
            continue;
        }
        if (f->origin == ORIGIN_UNJUDGED && question_of(o, f) == NULL) {
            judge(o, f);
        } else if (may_have_first_key(o, f)) {
            take_verdict(o, f, WITNESS_SAME);
        }
    }
    saver_wake(o->saver);
}

static void reset(struct origins *o, struct feed *f)
{
    struct question *q = question_of(o, f);

    if (q != NULL) {
        (void)v3_cancel(q->request);
        q->feed = NULL;
    }
    f->origin = ORIGIN_UNJUDGED;
}

void origins_reset(struct origins *o)
{
    if (o == NULL) {
        return;
    }
    feeds_for_each (f, o->env.feeds) {
        reset(o, f);
    }
    (void)uv_timer_stop(&o->timer);
}

void origins_drop(struct origins *o, struct feed *f)
{
    if (o != NULL) {
        reset(o, f);
        (void)json_object_del(o->witnesses, f->s->name);
    }
}

/* ---- the file ---- */

static void encode(void *data, struct strbuf *out)
{
    struct origins *o = data;
    _cleanup_free_ char *text = NULL;

    origins_note(o);
    text = json_dumps(o->witnesses, JSON_COMPACT);
    strbuf_printf(out, "%s\n", text);
}

static json_t *load(const struct state_dir *dir)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    int rc = file_read_at(dir->fd, file_name, SAVER_BYTES_MAX, &text, NULL);
    json_auto_t *all = json_loads(strbuf_cstr(&text), 0, NULL);

    if (rc != -ENOENT && !json_is_object(all)) {
        log_warn("%s/%s is corrupt or unreadable, and is written anew: if the store was replaced "
                 "meanwhile, look at the files of this host",
            dir->path, file_name);
    }
    return json_is_object(all) ? json_incref(all) : json_object();
}

struct origins *origins_new(const struct origins_env *env)
{
    struct origins *o = xmalloc(sizeof(*o));

    *o = (struct origins){.env = *env,
        .witnesses = load(env->dir),
        .saver = saver_new(env->loop, env->dir->fd, file_name, encode, o)};
    (void)uv_timer_init(env->loop, &o->timer);
    o->timer.data = o;
    feeds_for_each (f, env->feeds) {
        if (feed_revision(f) != 0 && !has_lost_all_keys(o, f)) {
            f->origin = ORIGIN_SAVED;
            if (witness_of(o, f) == NULL) { /* earlier releases save only the mirror */
                note_witness(o, f);
            }
        }
    }
    return o;
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

struct origins *origins_free(struct origins *o)
{
    if (o != NULL) {
        saver_free(o->saver);
        json_decref(o->witnesses);
        uv_close((uv_handle_t *)&o->timer, on_closed);
    }
    return NULL;
}
