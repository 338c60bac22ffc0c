/* A cycle takes the newest values of all keys, if it can. When this whole change must wait, or
 * fails, each kind of keys gets a cycle of its own, in which the other kinds keep the values of the
 * present files. So live keys pass a hold, and a bad live key is not blamed on a shared key.
 *
 * The kept values are on disk too, unsynced. Without them a host asks for a turn with each change,
 * until its files are up to date again. */
#include "log.h"
#include "reconciler_impl.h"
#include "scope.h"
#include "service_inputs.h"

/* Like a kind of keys: only the deletions of live keys. Its cycle omits INPUT_ALL. */
enum { REMOVALS = INPUT_ALL + 1 };

static bool has_values(const struct reconciler *r)
{
    return r->rollout != NULL || (r->env.rollouts != NULL && r->s->live.n > 0);
}

/* ---- kept values ---- */

/* Then no cycle blends them with the newest values, and the guard counts live keys too. */
static bool is_of_other_store(const struct values *v)
{
    return v->kept != NULL && v->kept->version.revision == 0;
}

static int directory_of(const struct reconciler *r)
{
    return rollouts_env_of(r->env.rollouts)->groups_fd;
}

static struct inputs *load(const struct reconciler *r)
{
    _cleanup_free_ char *name = xasprintf(".%s", r->s->name);
    _cleanup_strbuf_ struct strbuf bytes = {0};

    /* Without a record, the values are those of an earlier service of this name. */
    return faccessat(r->env.services_fd, r->s->name, F_OK, 0) == 0 &&
            file_read_at(directory_of(r), name, SIZE_MAX / 2, &bytes, NULL) == 0
        ? inputs_decode(strbuf_bytes(&bytes))
        : NULL;
}

static void save(const struct reconciler *r)
{
    _cleanup_free_ char *name = xasprintf(".%s", r->s->name);
    _cleanup_strbuf_ struct strbuf bytes = {0};
    int rc = 0;

    (void)unlinkat(directory_of(r), name, 0); /* ext4 would flush a truncated file at its close */
    if (r->values.kept != NULL) {
        inputs_encode(r->values.kept, &bytes);
        rc = file_write_at(directory_of(r), name, strbuf_bytes(&bytes));
    }
    if (rc < 0) {
        log_warn("cannot keep the values of the files in %s/groups: %s service=%s",
            r->env.state_dir, strerror(-rc), r->s->name);
    }
}

static void keep_service(struct values *v, const struct service *s)
{
    struct service *old = v->kept_service;

    v->kept_service = s != NULL ? service_ref(s) : NULL;
    (void)service_free(old);
}

/* Can the templates of `old` still make their files for s? */
static bool fits(const struct service *old, const struct service *s)
{
    bool ret = true;

    for (size_t i = 0; i < old->n_files && ret; i++) {
        ret = false;
        for (size_t k = 0; k < s->n_files && !ret; k++) { /* mostly it has kept its place */
            ret = strcmp(old->files[i].dest, s->files[(i + k) % s->n_files].dest) == 0;
        }
    }
    for (size_t i = 0; i < old->n_scopes && ret; i++) {
        ret = scopes_cover(s->scopes, s->n_scopes, bytes_str(old->scopes[i]));
    }
    return ret;
}

void reconciler_forget_values(struct reconciler *r)
{
    reconciler_values_deinit(&r->values);
    if (r->env.rollouts != NULL) {
        save(r);
    }
}

void reconciler_values_configure(struct reconciler *r)
{
    struct values *v = &r->values;

    if (!has_values(r)) {
        reconciler_forget_values(r);
        return;
    }
    v->to_try = v->tried = 0;
    if (r->s->group != NULL) { /* the record of the service still knows refused files */
        inputs_replace(&v->refused, NULL);
    }
    v->kept = v->kept != NULL ? v->kept : load(r);
    if (v->kept == NULL) {
        return;
    }
    r->status.rendered_revision = MAX(r->status.rendered_revision, v->kept->version.revision);
    inputs_replace(&v->kept, service_adopt_inputs(r->s, v->kept));
    if (v->kept->definition == service_definition(r->s)) {
        keep_service(v, r->s);
    } else if (v->kept_service != NULL && !fits(v->kept_service, r->s)) {
        keep_service(v, NULL);
    }
}

void reconciler_values_keep(struct reconciler *r)
{
    struct values *v = &r->values;
    struct inputs *next = r->cycle.next;
    bool is_news;

    if (next == NULL) {
        return;
    }
    is_news = v->kept == NULL || v->kept->stamp != next->stamp ||
        v->kept->definition != next->definition ||
        v->kept->version.revision != next->version.revision || inputs_differ(v->kept, next) != 0;
    inputs_replace(&v->kept, inputs_ref(next));
    if (!reconciler_is_local(r)) {
        keep_service(v, r->s);
    }
    if (is_news) {
        save(r);
    }
}

void reconciler_values_forget_store(struct reconciler *r)
{
    struct inputs *all[] = {r->values.kept, r->cycle.next};

    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        if (all[i] != NULL) {
            all[i]->version = (struct rollout_version){0};
            all[i]->stamp = 0;
            save(r);
        }
    }
    inputs_replace(&r->values.refused, NULL);
    r->values.to_try = 0;
}

void reconciler_values_deinit(struct values *v)
{
    (void)inputs_unref(v->newest);
    (void)inputs_unref(v->kept);
    (void)inputs_unref(v->refused);
    (void)service_free(v->kept_service);
    free(v->local_error);
    *v = (struct values){0};
}

/* ---- the choice ---- */

bool reconciler_values_can_blend(const struct reconciler *r)
{
    return r->values.kept_service != NULL && !is_of_other_store(&r->values);
}

unsigned reconciler_values_apart(const struct reconciler *r)
{
    const struct values *v = &r->values;
    unsigned kinds;

    if (!reconciler_values_can_blend(r) || v->newest == NULL) {
        return 0;
    }
    kinds = inputs_differ(v->kept, v->newest) & ~(unsigned)INPUT_SHARED;
    if (rollout_change_is_empty(&v->wish.change)) {
        return kinds;
    }
    return INPUT_SHARED | (inputs_are_tied(v->kept, v->newest) ? kinds & INPUT_LIVE : kinds);
}

bool reconciler_values_split(struct reconciler *r, unsigned kinds)
{
    r->values.to_try |= reconciler_values_can_blend(r) ? kinds & ~r->values.tried : 0;
    return r->values.to_try != 0;
}

void reconciler_values_split_removals(struct reconciler *r)
{
    const struct values *v = &r->values;
    unsigned kinds = reconciler_values_apart(r);

    if ((kinds & ~r->cycle.omits) == INPUT_LIVE) {
        _cleanup_inputs_ struct inputs *fewer = inputs_prune(v->kept, v->newest);

        if (fewer->n < v->kept->n && (inputs_differ(fewer, v->newest) & INPUT_LIVE) != 0) {
            (void)reconciler_values_split(r, REMOVALS);
        }
    }
}

bool reconciler_values_choose(struct reconciler *r, const struct mirror *m)
{
    static const unsigned order[] = {INPUT_SHARED, INPUT_LIVE, REMOVALS, INPUT_OWN};
    struct values *v = &r->values;

    if (!has_values(r)) {
        return true;
    }
    inputs_replace(&v->newest, service_inputs(r->s, m, r->revision));
    /* A live key is no reason to try refused values again. */
    if (v->refused != NULL &&
        (r->retries_refused || (inputs_differ(v->refused, v->newest) | INPUT_LIVE) != INPUT_LIVE)) {
        inputs_replace(&v->refused, NULL);
    }
    if (v->refused != NULL && r->cycle.omits == 0 && !reconciler_values_split(r, INPUT_LIVE)) {
        return false;
    }
    for (size_t i = 0; i < ARRAY_SIZE(order) && r->cycle.omits == 0; i++) {
        if ((v->to_try & order[i]) != 0) {
            r->cycle.omits = INPUT_ALL & ~order[i];
            v->to_try &= ~order[i];
            v->tried |= order[i];
        }
    }
    return true;
}

/* ---- renders ---- */

struct render {
    struct reconciler *r;
    struct readset *reads;
    struct rendered *files;
};

static int render_inputs(const struct render *to, const struct service *s,
    const struct inputs *inputs, struct err *reterr)
{
    struct mirror *m = service_mirror(s, inputs);
    int rc = service_render(s, m, to->r->lookups, to->reads, to->files, reterr);

    (void)mirror_free(m);
    return rc;
}

static bool has_read(void *data, struct bytes key)
{
    return readset_has(((struct render *)data)->reads, key);
}

static bool is_same(void *data, const struct inputs *other)
{
    struct render *done = data;
    _cleanup_(rendered_deinit) struct rendered files = {0};

    return render_inputs(&(struct render){done->r, NULL, &files}, done->r->s, other, NULL) == 0 &&
        rendered_equal(&files, done->files);
}

static struct inputs *describe(
    struct render *done, const struct inputs *wanted, struct rollout_change *ret)
{
    const struct rollout_render render = {
        has_read, is_same, done, done->reads->trace, done->reads->is_personal};

    return rollout_change_describe(done->r->values.kept, wanted, &render, ret);
}

/* The inputs of the cycle. `past` may be NULL. */
static struct inputs *blend(const struct reconciler *r, const struct inputs *past)
{
    const struct values *v = &r->values;
    bool is_tied =
        v->kept != NULL && !reconciler_is_local(r) && inputs_are_tied(v->kept, v->newest);
    unsigned omits = is_tied ? r->cycle.omits & INPUT_LIVE : r->cycle.omits;
    _cleanup_inputs_ struct inputs *all = past != NULL
        ? inputs_blend(past, INPUT_SHARED | (is_tied ? INPUT_OWN : 0), v->newest)
        : inputs_ref(v->newest);

    if (omits == INPUT_ALL) {
        return inputs_prune(v->kept, v->newest);
    }
    return omits != 0 ? inputs_blend(v->kept, omits, all) : TAKE_PTR(all);
}

void reconciler_values_describe(void *data, struct inputs *past, struct rollout_change *ret)
{
    _cleanup_(rendered_deinit) struct rendered files = {0};
    _cleanup_(readset_deinit) struct readset reads = {0};
    struct render render = {data, &reads, &files};
    _cleanup_inputs_ struct inputs *wanted = blend(render.r, past);

    /* A render that lacks a lookup has still shown which keys it reads. */
    if (render_inputs(&render, render.r->s, wanted, NULL) >= 0) {
        (void)inputs_unref(describe(&render, wanted, ret));
    }
}

int reconciler_values_render(struct reconciler *r, const struct mirror *m, struct err *reterr)
{
    struct values *v = &r->values;
    struct cycle *c = &r->cycle;
    struct render render = {r, &r->reads, &c->rendered};
    _cleanup_inputs_ struct inputs *wanted = v->newest != NULL ? blend(r, c->past) : NULL;
    bool is_local = reconciler_is_local(r);
    int rc = wanted == v->newest
        ? service_render(r->s, m, r->lookups, &r->reads, &c->rendered, reterr)
        : render_inputs(&render, is_local ? v->kept_service : r->s, wanted, reterr);

    /* The guard does not count live keys, and never judges what the group has accepted. */
    c->is_guarded = c->past == NULL && (r->s->live.n == 0 || v->kept != NULL);
    if (wanted == NULL || rc == SERVICE_RENDER_WAITS || rc == -EAGAIN) {
        return rc;
    }
    r->revision = MAX(wanted->version.revision, INT64_C(1));
    if (rc < 0) { /* any shared key may be to blame */
        c->what = (struct rollout_change){.version = wanted->version, .has_new_templates = true};
    } else {
        c->next = is_local ? inputs_ref(wanted) : describe(&render, wanted, &c->what);
    }
    if (!is_local && c->past == NULL) {
        v->wish.change = c->what;
    }
    if (r->s->live.n > 0 && !is_of_other_store(v) && rollout_change_is_empty(&c->what) &&
        (inputs_differ(v->kept, wanted) & INPUT_OWN) == 0) {
        c->is_guarded = false;
    }
    return rc;
}
