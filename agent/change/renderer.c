/* A render may lack three things. Each is fetched beside the loop, and the render is repeated:
 *
 *   host names   the resolver may take seconds (lookups.h)
 *   keys         a template of consul-template may compute their names. The service grows by their
 *                scopes, and the store is read anew, so the files still come from a single revision
 *   marks        a new file with a secret is private from its first byte, and a public file gets no
 *                first secret (change_hazards.h) */
#include "renderer.h"

#include <errno.h>

#include "log.h"
#include "service_inputs.h"
#include "unit_file.h"

enum {
    PASSES_MAX = 16, /* names that come from keys whose names come from keys ... */
    NARROW_AGAIN_MS = 30 * 1000,
};

/* ---- inputs ---- */

struct pass {
    const struct service *s;
    struct renderer *r;
    struct readset *reads;
    struct rendered *files;
};

static struct render_source source_of(struct renderer *r, const struct mirror *m)
{
    return (struct render_source){.m = m,
        .lookups = r->lookups,
        .recall = &r->recall,
        .awaits_setup = r->awaits_setup,
        .is_previewed = r->is_previewed};
}

static int render_inputs(const struct pass *p, const struct inputs *inputs, struct err *reterr)
{
    struct mirror *m = service_mirror(p->s, inputs);
    int rc = service_render(p->s, source_of(p->r, m), p->reads, p->files, reterr);

    (void)mirror_free(m);
    return rc;
}

static bool has_read(void *data, struct bytes key)
{
    return service_render_reads(((struct pass *)data)->reads, key);
}

/* The gate would put the signed values in the place of the other values. */
static bool is_same(void *data, const struct inputs *other)
{
    const struct pass *done = data;
    _cleanup_(rendered_deinit) struct rendered files = {0};
    struct mirror *m = service_mirror(done->s, other);
    const int rc = service_render_ungated(done->s, source_of(done->r, m), NULL, &files, NULL);

    (void)mirror_free(m);
    return rc == 0 && rendered_equal(&files, done->files);
}

static struct inputs *describe(struct pass *done, const struct inputs *kept,
    const struct inputs *wanted, struct rollout_change *ret)
{
    struct rollout_render render = {
        has_read, is_same, done, done->reads->trace, done->reads->is_personal, .is_list = true};

    for (size_t i = 0; i < done->files->n; i++) {
        const struct rendered_file *f = &done->files->files[i];

        render.is_list = render.is_list && f->file->purpose != PURPOSE_SECTION;
        render.n_bytes += f->file->kind != FILE_COPY ? f->contents.len : 0;
    }
    return rollout_change_describe(kept, wanted, &render, ret);
}

void renderer_describe(struct renderer *r, const struct service *s, const struct inputs *kept,
    const struct inputs *wanted, struct rollout_change *ret)
{
    _cleanup_(rendered_deinit) struct rendered files = {0};
    _cleanup_(readset_deinit) struct readset reads = {0};
    struct pass p = {s, r, &reads, &files};

    /* A render that lacks a lookup has still shown which keys it reads. */
    if (render_inputs(&p, wanted, NULL) >= 0) {
        (void)inputs_unref(describe(&p, kept, wanted, ret));
    }
}

bool renderer_newest(struct renderer *r, const struct service *s, struct rendered *ret)
{
    struct feed_values v;

    return feed_values(r->feed, &v) &&
        service_render(s, source_of(r, v.mirror), NULL, ret, NULL) >= 0;
}

bool renderer_again(struct renderer *r, struct rendered *ret)
{
    return r->inputs != NULL
        ? render_inputs(&(struct pass){r->s, r, NULL, ret}, r->inputs, NULL) == 0
        : renderer_newest(r, r->s, ret);
}

/* ---- the result ---- */

static struct cycle_event result(struct renderer *r)
{
    return (struct cycle_event){.kind = EVENT_DONE,
        .ok = !finding_is_set(&r->failure),
        .failure = r->failure.state,
        .reason = r->failure.reason,
        .render = {&r->change, r->next, false}};
}

/* As confd does, a service goes on without its files that have errors. */
static void drop_errors(struct renderer *r, const struct service *s)
{
    struct rendered *all = &r->files;
    size_t n = 0;

    for (size_t i = 0; i < all->n; i++) {
        struct rendered_file *f = &all->files[i];

        if (f->error.code == 0) {
            all->files[n++] = *f;
            continue;
        }
        log_warn("cannot render, left the file alone: %s file=%s service=%s", f->error.text,
            f->dest, s->name);
        if (r->leftover.state == SERVICE_OK || !f->awaits_key) {
            finding_set(&r->leftover, f->awaits_key ? SERVICE_MISSING_KEY : SERVICE_RENDER_ERROR,
                &(struct reason){.cause = f->error.text});
        }
        rendered_file_deinit(f);
    }
    all->n = n;
}

void renderer_note_left_out(struct renderer *r, const char *output_path)
{
    _cleanup_free_ char *members = rendered_describe_left_out(&r->files);
    _cleanup_free_ char *instances = recall_describe(&r->recall);
    const char *cause = members != NULL ? members : instances;

    if (cause != NULL &&
        (r->leftover.state == SERVICE_OK || r->leftover.state == SERVICE_PARTIAL)) {
        finding_set(&r->leftover, SERVICE_PARTIAL,
            &(struct reason){.cause = cause,
                .output_path = output_path,
                .left_out = {r->files.left_out, r->files.n_left_out}});
    }
}

/* ---- what a render lacks ---- */

static void on_lookups(void *data)
{
    struct renderer *r = data;

    r->on_event(r, &(struct cycle_event){.kind = EVENT_RESOLVED});
}

static bool grow(struct renderer *r, const struct render_request *q)
{
    const struct service_scopes *wanted = &r->reads.wanted;

    if (r->feed->is_in_tryout) {
        finding_setf(&r->failure, SERVICE_WAITING, NULL, "its templates name further keys");
        return false;
    }
    if (r->n_passes >= PASSES_MAX || !service_grow(q->s, wanted->scopes, wanted->n)) {
        finding_setf(&r->failure, SERVICE_RENDER_ERROR, NULL,
            "the templates name keys in more than %d directories, or find them in more than %d "
            "passes. Keep these keys below one prefix that the host may read",
            SERVICE_KEYS_MAX, PASSES_MAX);
        return false;
    }
    if (q->kept_service != NULL && q->kept_service != q->s) {
        (void)service_grow(q->kept_service, wanted->scopes, wanted->n);
    }
    r->n_passes++;
    feed_ask_plan(r->feed);
    return true;
}

bool renderer_narrow(struct renderer *r, struct service *s, uint64_t now_ms, uint64_t *ret_again_ms)
{
    *ret_again_ms = 0;
    if (!finding_is_set(&r->feed->denial) || s->parts.grown.n == 0) {
        return false;
    }
    if (s->parts.is_narrow && now_ms < r->narrow_at_ms) {
        *ret_again_ms = r->narrow_at_ms - now_ms;
        return false;
    }
    r->n_passes = 0;
    r->narrow_at_ms = now_ms + NARROW_AGAIN_MS;
    service_narrow(s);
    feed_ask_plan(r->feed);
    return true;
}

static bool needs_marks(const struct rendered *all, const struct service *s)
{
    bool ret = s->reports_output || all->urls != NULL; /* the status may show values */

    for (size_t i = 0; i < all->n && !ret; i++) {
        ret = all->files[i].file->kind == FILE_TEMPLATE && all->files[i].attrs.mode == (mode_t)-1 &&
            access(all->files[i].dest, F_OK) < 0;
    }
    return ret;
}

static bool may_expose(const struct renderer *r, const struct rendered_file *f)
{
    struct stat st;

    if (f->file->kind != FILE_TEMPLATE || f->n_found == 0) {
        return false;
    }
    if (unit_path_is_of_systemd(f->dest) || r->may_restore_modes) {
        return true;
    }
    return f->attrs.mode == (mode_t)-1 && stat(f->dest, &st) == 0 && (st.st_mode & S_IROTH) != 0;
}

/* A mark comes before its secret, so only a new value needs a new look at the marks. During an
 * apply, the call has brought them. */
static bool guards_need_marks(const struct renderer *r, const struct service *s)
{
    if (s->is_confd || r->feed->is_in_tryout || r->files.values_digest == r->marked_digest) {
        return false;
    }
    for (size_t i = 0; i < r->files.n; i++) {
        if (may_expose(r, &r->files.files[i])) {
            return true;
        }
    }
    return r->files.has_long_value;
}

static void on_marks(struct marks_waiter *w)
{
    struct renderer *r = container_of(w, struct renderer, marks_waiter);
    struct cycle_event e;

    if (w->has_failed) {
        finding_setf(
            &r->failure, SERVICE_WAITING, NULL, "the store does not answer which keys are secret");
    } else {
        r->marked_digest = r->files.values_digest;
    }
    e = result(r);
    if (e.ok && r->marks_hash != bytes_hash(marks_known(r->marks))) {
        e.kind = EVENT_RESTART;
    }
    r->on_event(r, &e);
}

/* ---- a render ---- */

bool renderer_start(struct renderer *r, const struct render_request *q, struct cycle_event *ret)
{
    _cleanup_err_ struct err e = {0};
    struct pass p = {q->is_local ? q->kept_service : q->s, r, &r->reads, &r->files};
    int rc;

    renderer_release(r);
    r->reads.marks = marks_known(r->marks);
    r->s = p.s;
    r->inputs = q->wanted != NULL ? inputs_ref((struct inputs *)q->wanted) : NULL;
    if (r->forgives) {
        tree_deinit(&r->recall.refused);
        r->forgives = false;
    }
    recall_begin(&r->recall);
    rc = q->wanted == q->newest
        ? service_render(q->s, source_of(r, q->values.mirror), &r->reads, &r->files, &e)
        : render_inputs(&p, q->wanted, &e);
    recall_end(&r->recall, rc == 0);
    r->n_passes =
        rc == -EAGAIN && !consul_is_asked_by(q->values.mirror, q->s->name) ? r->n_passes : 0;
    if (rc == SERVICE_RENDER_WAITS) {
        lookups_start(r->lookups);
        return false;
    }
    if (rc == -EAGAIN && grow(r, q)) {
        return false;
    }
    if (rc < 0 && rc != -EAGAIN) {
        finding_set(&r->failure,
            rc == -ENODATA      ? SERVICE_TOO_FEW
                : rc == -ENOKEY ? SERVICE_MISSING_KEY
                                : SERVICE_RENDER_ERROR,
            &(struct reason){.cause = e.text});
    }
    if (rc == 0 && q->wanted != NULL && !q->is_local) {
        r->next = describe(&p, q->kept, q->wanted, &r->change);
    }
    *ret = result(r);
    ret->render.is_shown = q->is_shown;
    if (rc < 0 || q->is_shown) {
        return true;
    }
    drop_errors(r, q->s);
    renderer_note_left_out(r, NULL);
    if (r->marks == NULL || q->values.is_stale) {
        return true;
    }
    if (!needs_marks(&r->files, q->s) && !guards_need_marks(r, q->s)) {
        return true;
    }
    r->marks_hash = bytes_hash(marks_known(r->marks));
    marks_refresh(r->marks, &r->marks_waiter, on_marks);
    return false;
}

/* ---- life ---- */

void renderer_release(struct renderer *r)
{
    marks_cancel(&r->marks_waiter);
    rendered_deinit(&r->files);
    inputs_replace(&r->next, NULL);
    inputs_replace(&r->inputs, NULL);
    finding_clear(&r->failure);
    finding_set(&r->leftover, SERVICE_OK, NULL);
}

void renderer_init(struct renderer *r, uv_loop_t *loop)
{
    r->lookups = lookups_new(loop, on_lookups, r);
    renderer_release(r);
}

void renderer_stop(struct renderer *r)
{
    renderer_release(r);
    r->lookups = lookups_free(r->lookups);
}

void renderer_deinit(struct renderer *r)
{
    readset_deinit(&r->reads);
    recall_deinit(&r->recall);
    finding_clear(&r->leftover);
}
