/* Renders each file of a service, and each member of its sets. */
#include "service_render.h"

#include <errno.h>

#include "argv.h"
#include "cert.h"
#include "crc32c.h"
#include "found_secrets.h"
#include "gopath.h"
#include "hook_values.h"
#include "minimums.h"
#include "replace.h"
#include "service_impl.h"
#include "service_job.h"
#include "set_members.h"
#include "unit_mark.h"
#include "url_values.h"
#include "view.h"

bool service_render_reads(const struct readset *reads, struct bytes key)
{
    _cleanup_strbuf_ struct strbuf clean = {0};

    if (key_is_clean(key)) {
        return readset_has(reads, key);
    }
    path_clean(&clean, key);
    return readset_has(reads, key) || readset_has(reads, strbuf_bytes(&clean));
}

/* ---- files ---- */

static struct rendered_file *add_file(
    struct rendered *r, const struct service_file *f, const char *dest)
{
    /* The owner and the mode of a tree do not concern its links. */
    const struct file_attrs link_attrs = {PLACE_LINK_MODE, (uid_t)-1, (gid_t)-1};

    LIST_ADD(r->files, r->n) = (struct rendered_file){.file = f,
        .dest = xstrdup(dest),
        .lines_by_template = SIZE_MAX,
        .attrs = f->kind == FILE_LINK ? link_attrs : f->attrs,
        .dirs = f->dirs};
    return &r->files[r->n - 1];
}

static void render_plain(const char *name, struct rendered_file *ret)
{
    _cleanup_free_ char *target = ret->file->kind == FILE_LINK && ret->file->tree == NULL
        ? text_replace(ret->file->src, SERVICE_SET_NAME, name != NULL ? name : "")
        : NULL;

    strbuf_append_bytes(
        &ret->contents, target != NULL ? bytes_str(target) : buf_bytes(ret->file->copy));
}

static int render_named_copy(const char *name, struct rendered_file *ret)
{
    const struct tree_entry *copy = tree_find(&ret->file->named_copies, bytes_str(name));
    _cleanup_free_ char *path = text_replace(ret->file->src, SERVICE_SET_NAME, name);

    if (copy == NULL) {
        return err_set(&ret->error, -EINVAL,
            "there is no file %s for '%s' of %s; add the file, or remove that item", path, name,
            ret->file->each);
    }
    strbuf_append_bytes(&ret->contents, copy->value);
    return 0;
}

static size_t *absent_owners(const struct view *v)
{
    return v->awaits_setup ? &v->result->n_absent_owners : NULL;
}

/* name and key belong to a file of a set, else they are NULL. */
static int render_file(struct view *v, const char *name, const char *key, struct rendered_file *ret)
{
    const char *names[3], *values[3];
    struct template_env env = view_env(v);
    struct err e = {0};
    int rc;

    if (v->f->kind != FILE_LINK && file_find_owners(ret, absent_owners(v)) < 0) {
        return -EINVAL;
    }
    if (v->f->kind != FILE_TEMPLATE) {
        if (!service_file_copies_by_name(v->f)) {
            render_plain(name, ret);
        } else if (render_named_copy(name, ret) < 0) {
            return -EINVAL;
        }
        found_secrets_describe(&(struct tree){0}, (struct bytes){0}, ret);
        return 0;
    }
    env.value_key = v->f->has_value_field ? key : NULL;
    env.field_names = names;
    env.field_values = values;
    if (name != NULL) {
        names[env.n_fields] = "name";
        values[env.n_fields++] = name;
        names[env.n_fields] = "key";
        values[env.n_fields++] = key;
    }
    if (v->s->group != NULL) {
        names[env.n_fields] = "host";
        values[env.n_fields++] = v->s->host->name;
    }
    v->n_found = v->n_missed = 0;
    v->has_empty_list = v->is_secret = v->has_no_value = false;
    tree_deinit(&v->secrets);
    env.origins = v->wants_origins && v->f->job == NULL ? &ret->origins : NULL;
    rc = v->f->purpose == PURPOSE_KEYS
        ? hook_values_render(v->f, &env, &ret->contents, &e)
        : template_render(v->f->template, &env, &(struct template_limits){0}, &ret->contents, &e);
    if (rc == 0 && v->f->job != NULL) {
        rc = service_job_render(v->s, v->f, &ret->contents, &e);
    }
    ret->n_found = v->n_found;
    ret->n_missed = v->n_missed;
    ret->has_empty_list = v->has_empty_list;
    ret->is_secret = v->is_secret;
    ret->has_no_value = v->has_no_value;
    found_secrets_describe(
        &v->secrets, v->reads != NULL ? v->reads->marks : (struct bytes){0}, ret);
    ret->error = e;
    ret->awaits_key = rc == -ENOKEY;
    return rc;
}

/* ---- sets of files ---- */

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void sort_texts(char **texts, size_t n)
{
    if (n > 0) {
        qsort(texts, n, sizeof(*texts), by_text);
    }
}

/* Returns 1 for a member that is left out. */
static int render_member(
    struct view *v, const struct member *m, bool may_skip, struct rendered *ret)
{
    _cleanup_free_ char *path = text_replace(v->f->dest, SERVICE_SET_NAME, m->name);
    struct rendered_file *f = add_file(ret, v->f, path);
    bool has_place;
    int rc;

    f->member = xstrdup(m->name);
    rc = member_check(m, f);
    has_place = rc == 0;
    rc = rc == 0 && !v->s->is_elsewhere ? member_find_owners(m, f, absent_owners(v)) : rc;
    rc = rc == 0 ? render_file(v, m->name, m->key, f) : rc;
    if (rc == 0 || !may_skip) {
        return rc;
    }
    rendered_note_left_out(ret, m->name, f->error.parts);
    err_clear(&f->error);
    ret->lacks_own_key = false;
    if (!has_place) {
        rendered_file_deinit(&ret->files[--ret->n]);
    }
    return 1;
}

static int render_set(struct view *v, struct rendered *ret)
{
    const struct template_env env = view_env(v);
    _cleanup_(members_deinit) struct members all = {0};
    struct err e = {0};
    bool has_good = false;
    int rc = members_list(v->f, &env, &all, &e);

    if (rc < 0) {
        add_file(ret, v->f, v->f->dest)->error = e;
    }
    for (size_t i = 0; i < all.n && rc >= 0; i++) {
        /* If each of several members fails, the template is to blame. */
        bool may_skip = v->f->skips_failed && (has_good || i == 0 || i + 1 < all.n);

        rc = render_member(v, &all.list[i], may_skip, ret);
        has_good = has_good || rc == 0;
    }
    return MIN(rc, 0);
}

/* ---- members that are left out ---- */

void rendered_note_left_out(struct rendered *r, const char *member, const struct diagnostic *why)
{
    LIST_ADD(r->left_out, r->n_left_out) = xstrdup(member);
    if (r->why_left_out.cause == NULL) {
        _cleanup_free_ char *name = xasprintf("%.*s", SERVICE_FILE_NAME_MAX, member);

        r->why_left_out = diagnostic_copy(why);
        diagnostic_add_context(&r->why_left_out, name);
    }
}

/* Files of the same member belong together, as a virtual host and its certificate do. */
static void mark_left_out(struct rendered *r)
{
    sort_texts(r->left_out, r->n_left_out);
    for (size_t i = 0; i < r->n && r->n_left_out > 0; i++) {
        struct rendered_file *f = &r->files[i];

        f->is_left_out = f->file->skips_failed &&
            bsearch(&f->member, r->left_out, r->n_left_out, sizeof(char *), by_text) != NULL;
        if (f->is_left_out) {
            strbuf_clear(&f->contents);
        }
    }
}

/* Returns "left out a, b", which the caller frees. */
static char *name_left_out(const struct rendered *r)
{
    enum { NAMES_BYTES_MAX = 400 };
    struct strbuf text = {0};
    size_t i = 0;

    for (; i < r->n_left_out && text.len < NAMES_BYTES_MAX; i++) {
        if (i == 0 || strcmp(r->left_out[i - 1], r->left_out[i]) != 0) {
            strbuf_printf(&text, "%s%.*s", i == 0 ? "left out " : ", ", SERVICE_FILE_NAME_MAX,
                r->left_out[i]);
        }
    }
    strbuf_append_str(&text, i < r->n_left_out ? " and more" : "");
    return strbuf_take_cstr(&text);
}

char *rendered_describe_left_out(const struct rendered *r)
{
    if (r->n_left_out == 0) {
        return NULL;
    }
    _cleanup_free_ char *names = name_left_out(r), *why = diagnostic_text(&r->why_left_out);

    return xasprintf("%s (%s)", names, why);
}

struct diagnostic rendered_diagnose_left_out(const struct rendered *r)
{
    _cleanup_free_ char *names = name_left_out(r);
    struct diagnostic d = diagnostic_copy(&r->why_left_out);

    if (strcmp(r->left_out[0], r->left_out[r->n_left_out - 1]) == 0) { /* d names the member */
        _cleanup_free_ char *context = xasprintf("left out %s", d.context);

        diagnostic_set(&d.context, context);
    } else {
        diagnostic_add_context(&d, names);
    }
    return d;
}

/* ---- conditions ---- */

static int test_condition(struct view *v, const char *key, bool *ret, struct err *reterr)
{
    const struct template_env env = view_env(v);

    if (template_test_key(&env, key, ret, reterr) < 0) {
        err_prefix(reterr, "%s: when = %s", v->s->name, key);
        return -EINVAL;
    }
    return 0;
}

/* The condition of a service may refer to the keys of all its files. */
static int test_service(struct view given, struct err *reterr)
{
    _cleanup_(layer_shapes_deinit) struct layer_shapes shapes = {0};
    const struct service *s = given.s;
    const struct service_file all = {.prefix = (char[]){""},
        .scopes = s->parts.fixed.scopes,
        .n_scopes = s->parts.fixed.n,
        .template = s->files[0].template};
    _cleanup_(view_deinit) struct view v = given;
    bool is_on = false;
    int rc;

    v.f = &all;
    v.shapes = &shapes;
    rc = test_condition(&v, s->when, &is_on, reterr);
    given.result->is_off = !is_on;
    return rc;
}

/* A host on which something is off cannot be the canary of hosts on which it is on. */
static void note_branch_off(struct readset *reads, const char *name)
{
    if (reads != NULL) {
        reads->branches += bytes_hash(bytes_str(name));
    }
}

static void note_set(const struct service_file *f, struct rendered *r)
{
    const bool is_noted = r->n_sets > 0 && r->sets[r->n_sets - 1]->line == f->line;

    if (service_file_set(f) != NULL && !is_noted) {
        LIST_ADD(r->sets, r->n_sets) = f;
    }
}

static int render_section(struct view *v, struct rendered *ret)
{
    const struct service_file *f = v->f;
    struct err e = {0};
    bool is_on = true;

    if (f->hosts.is_off) {
        return 0;
    }
    if (f->when != NULL && test_condition(v, f->when, &is_on, &e) < 0) {
        add_file(ret, f, f->dest)->error = e;
        return -EINVAL;
    }
    if (!is_on) {
        note_branch_off(v->reads, f->name);
        return 0;
    }
    note_set(f, ret);
    if (f->hosts.is_missing) {
        return 0;
    }
    return f->each != NULL ? render_set(v, ret)
                           : render_file(v, NULL, NULL, add_file(ret, f, f->dest));
}

/* ---- the service ---- */

static int by_dest(const void *a, const void *b)
{
    const struct rendered_file *x = a, *y = b;
    const int order = strcmp(x->dest, y->dest);

    return order != 0 ? order : x->file->is_shadowed - y->file->is_shadowed;
}

static void drop_shadowed_files(struct rendered *r)
{
    size_t kept = 0;

    for (struct rendered_file *f = r->files; f < r->files + r->n; f++) {
        if (f->file->is_shadowed && kept > 0 && strcmp(r->files[kept - 1].dest, f->dest) == 0) {
            rendered_file_deinit(f);
        } else {
            r->files[kept++] = *f;
        }
    }
    r->n = kept;
}

/* Sorts the files, and finds two with the same destination. */
static int sort_files(struct rendered *r, struct err *reterr)
{
    if (r->n > 0) {
        qsort(r->files, r->n, sizeof(*r->files), by_dest);
        drop_shadowed_files(r);
    }
    for (size_t i = 1; i < r->n; i++) {
        if (strcmp(r->files[i - 1].dest, r->files[i].dest) == 0) {
            return err_set(reterr, -EINVAL, "%s and %s both make the file %s",
                r->files[i - 1].file->name, r->files[i].file->name, r->files[i].dest);
        }
    }
    return 0;
}

/* given: the first block of a view, without file, stamp and shapes. */
static int render_files(struct view given, struct err *reterr)
{
    _cleanup_(layer_shapes_deinit) struct layer_shapes shapes = {0};
    const struct service *s = given.s;
    struct rendered *ret = given.result;
    size_t n_failed = 0;
    bool lacks_scopes = false;

    given.stamp = ret->stamp.text;
    given.shapes = &shapes;
    for (size_t i = 0; i < s->n_files; i++) {
        _cleanup_(view_deinit) struct view v = given;
        const size_t n_before = ret->n;
        int rc;

        v.f = &s->files[i];
        rc = render_section(&v, ret);
        if (rc == 0 && v.f->unit != NULL && ret->n > n_before) {
            const struct template_env env = view_env(&v);

            rc = unit_mark_append(&env, &ret->files[n_before]);
        }
        lacks_scopes = lacks_scopes || v.lacks_scopes; /* an error may come from the empty values */
        n_failed += rc < 0;
        ret->timeless = ret->timeless * 31 + v.found_digest;
        if (rc < 0 && !lacks_scopes && (!s->is_confd || n_failed == s->n_files)) {
            return err_take(reterr, rc, diagnostic_copy(ret->files[ret->n - 1].error.parts));
        }
    }
    if (lacks_scopes) {
        return err_set(reterr, -EAGAIN, "a template names keys that the host does not follow yet");
    }
    mark_left_out(ret);
    return sort_files(ret, reterr);
}

/* A digest of the files as they are with an empty stamp, keyed on the host. */
static struct digest_id stamp_of(const struct service *s, const struct rendered *r)
{
    _cleanup_strbuf_ struct strbuf all = {0};
    struct digest digest;

    if (s->host == NULL || s->host->stamp_key[0] == '\0') {
        return (struct digest_id){SERVICE_STAMP_PLACEHOLDER};
    }
    strbuf_append_str(&all, s->host->stamp_key);
    for (size_t i = 0; i < r->n; i++) {
        digest = cert_digest(strbuf_bytes(&r->files[i].contents));
        strbuf_append(&all, r->files[i].dest, strlen(r->files[i].dest) + 1);
        strbuf_append_bytes(&all, digest_bytes(&digest));
    }
    digest = cert_digest(strbuf_bytes(&all));
    return digest_id(&digest);
}

/* The time may choose between keys, so the values of the real render count too. */
static uint64_t timeless_of(struct view real)
{
    _cleanup_(rendered_deinit) struct rendered other = {0};
    uint32_t digest = 0;

    if (render_files((struct view){.s = real.s,
                         .m = real.m,
                         .lookups = real.lookups,
                         .recall = real.recall,
                         .hides_time = true,
                         .ignores_minimums = real.ignores_minimums,
                         .result = &other},
            NULL) < 0) {
        return 0;
    }
    for (size_t i = 0; i < other.n; i++) {
        digest = crc32c(digest, other.files[i].dest, strlen(other.files[i].dest) + 1);
        digest = crc32c(digest, other.files[i].contents.data, other.files[i].contents.len);
    }
    return (real.result->timeless * 31 + real.s->templates_digest) << 32 | digest;
}

int service_render_ungated(const struct service *s, struct render_source from, struct readset *reads,
    struct rendered *ret, struct err *reterr)
{
    struct view v = {.s = s,
        .m = from.m,
        .lookups = from.lookups,
        .recall = s->is_confd ? NULL : from.recall, /* as in the originals */
        .reads = reads,
        .hides_time = s->has_stamp || from.hides_time,
        .wants_origins = from.wants_origins,
        .awaits_setup = from.awaits_setup,
        .is_previewed = from.is_previewed,
        .ignores_minimums = from.ignores_minimums,
        .result = ret};
    bool is_undecided;
    int rc;

    *ret = (struct rendered){0};
    if (reads != NULL) {
        readset_clear(reads);
    }
    ret->is_off = service_is_for_others(s);
    rc = s->when != NULL && !ret->is_off ? test_service(v, reterr) : 0;
    is_undecided = rc < 0;
    if (rc == 0 && ret->is_off) {
        note_branch_off(reads, s->name);
        return 0;
    }
    if (rc == 0 && !from.ignores_minimums && !s->parts.grows) { /* it needs all scopes */
        rc = minimums_check(s, from.m, reterr);
    }
    rc = rc == 0 ? render_files(v, reterr) : rc;
    if (rc == 0 && s->has_stamp) {
        struct digest_id stamp = stamp_of(s, ret);

        rendered_deinit(ret);
        ret->stamp = stamp;
        v.hides_time = from.hides_time;
        rc = render_files(v, reterr);
    }
    if (rc == 0 && s->verify.keys.n > 0) {
        rc = url_values_render(v, reterr);
    }
    ret->timeless = rc == 0 && s->reads_time ? timeless_of(v) : 0;
    rc = rc == 0 && s->parts.grows ? minimums_check(s, from.m, reterr) : rc;
    if (from.lookups != NULL && lookups_are_missing(from.lookups)) {
        rc = SERVICE_RENDER_WAITS; /* a template may have failed only for want of an answer */
    }
    if (rc != 0) {
        const struct rendered failed = {.n_stand_ins = ret->n_stand_ins,
            .is_undecided = is_undecided,
            .lacks_own_key = ret->lacks_own_key};

        rendered_deinit(ret);
        *ret = failed;
    }
    return rc;
}

void rendered_warn(struct rendered *r, const struct diagnostic *warning)
{
    enum { WARNINGS_MAX = 10 };

    if (r->warnings.n < WARNINGS_MAX && !diagnostics_have(&r->warnings, warning)) {
        (void)diagnostics_add_copy(&r->warnings, warning);
    }
}

bool rendered_equal(const struct rendered *a, const struct rendered *b)
{
    bool ret = a->n == b->n && a->is_off == b->is_off && argv_equal(a->urls, b->urls);

    for (size_t i = 0; i < a->n && ret; i++) {
        ret = strcmp(a->files[i].dest, b->files[i].dest) == 0 &&
            bytes_eq(strbuf_bytes(&a->files[i].contents), strbuf_bytes(&b->files[i].contents));
    }
    return ret;
}

void rendered_file_deinit(struct rendered_file *f)
{
    free(f->dest);
    free(f->member);
    free(f->secret_revisions);
    err_clear(&f->error);
    line_origins_deinit(&f->origins);
    strbuf_deinit(&f->contents);
}

void rendered_deinit(struct rendered *r)
{
    for (size_t i = 0; i < r->n; i++) {
        rendered_file_deinit(&r->files[i]);
    }
    texts_free(r->left_out, r->n_left_out);
    diagnostics_deinit(&r->warnings);
    free((void *)r->sets);
    diagnostic_deinit(&r->why_left_out);
    (void)argv_free(r->urls);
    free(r->files);
    *r = (struct rendered){0};
}
