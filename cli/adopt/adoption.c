/* Decides which paths of which hosts go into the draft; path_merge.c decides how. A host's file is
 * fetched if it differs from the live version, unless the directory differs from that version too.
 */
#include "adoption.h"

#include <errno.h>

#include "link_mark.h"
#include "path_merge.h"
#include "place.h"
#include "scope.h"
#include "service_head.h"
#include "unit_file.h"

struct drafting {
    struct adoption *a;
    const struct adoption_input *in;
    const char *top;
    struct draft d, live;
    bool is_live;            /* the live version has the service */
    json_t *found;           /* {PATH: {HOST: its position among the host's originals}} */
    json_t *unread;          /* {HOST: {PATH: whether the paths below it are unread too}} */
    json_t *hosts_of_site;   /* {HOST: true} */
    struct host_path *hosts; /* room for all hosts */
};

static void drafting_deinit(struct drafting *x)
{
    draft_deinit(&x->d);
    draft_deinit(&x->live);
    json_decref(x->found);
    json_decref(x->unread);
    json_decref(x->hosts_of_site);
    free(x->hosts);
}

static const char *name_of(const struct adopted_host *h)
{
    return h->survey->host != NULL ? h->survey->host : SITE_ANY_HOST;
}

static json_t *object_in(json_t *parent, const char *name)
{
    if (json_object_get(parent, name) == NULL) {
        (void)json_object_set_new_nocheck(parent, name, json_object());
    }
    return json_object_get(parent, name);
}

static void note(
    struct drafting *x, enum adopted_as kind, const char *dest, const char *host, const char *what)
{
    (void)json_object_set_new(object_in(x->a->paths[kind], dest), host, json_string(what));
}

/* ---- the paths ---- */

static bool is_among_units(const char *path)
{
    return scope_covers(
        bytes_make(UNIT_FILE_DIRECTORY, strlen(UNIT_FILE_DIRECTORY) - 1), bytes_str(path));
}

/* NULL if it can be adopted. Beside a tree, each changed file would restart all units. */
static const char *why_no_unit(const char *top, const struct original *f)
{
    const bool is_own =
        bytes_starts_with(bytes_str(f->path), BYTES_LITERAL(UNIT_FILE_DIRECTORY "decree"));

    if (!is_among_units(f->path)) {
        return NULL;
    }
    if (!is_among_units(top)) {
        return "units need a --from of their own";
    }
    if (is_own && strlen(top) < strlen(UNIT_FILE_DIRECTORY)) {
        return "it belongs to Decree itself";
    }
    return f->is_link ? "systemctl makes such links" : NULL;
}

static void list_host(struct drafting *x, const struct adopted_host *h)
{
    struct originals *o = &h->survey->originals;
    json_t *unread = object_in(x->unread, name_of(h));

    for (size_t i = 0; i < o->n; i++) {
        const char *why_not = why_no_unit(x->top, &o->files[i]);

        if (why_not != NULL) {
            originals_leave_out(o, o->files[i].path, why_not);
        } else {
            (void)json_object_set_new(
                object_in(x->found, o->files[i].path), name_of(h), json_integer((json_int_t)i));
        }
        (void)json_object_set_new_nocheck(unread, o->files[i].path, json_true());
    }
    for (size_t i = 0; i < o->left_out.n; i++) {
        (void)json_object_set_new_nocheck(
            unread, (const char *)o->left_out.entries[i].key.data, json_true());
    }
    for (size_t i = 0; i < o->n_dirs; i++) {
        (void)json_object_set_new_nocheck(unread, o->dirs[i]->path, json_false());
    }
    field_set_flag(x->hosts_of_site, name_of(h), true);
}

/* For a path that is not among the host's files: something else may be in its place. */
static bool is_unread(const struct drafting *x, const char *host, const char *dest)
{
    const json_t *unread = json_object_get(x->unread, host);

    for (const char *slash = dest; (slash = strchr(slash + 1, '/')) != NULL;) {
        if (json_is_true(json_object_getn(unread, dest, (size_t)(slash - dest)))) {
            return true;
        }
    }
    return json_object_get(unread, dest) != NULL;
}

static void add_site_path(struct drafting *x, const char *dest)
{
    if (scope_covers(bytes_str(x->top), bytes_str(dest)) && strstr(dest, "{{") == NULL) {
        (void)object_in(x->found, dest);
    }
}

/* The paths of the tree's files, below the root, with their marks. The caller's. */
static json_t *list_tree(const struct drafting *x)
{
    _cleanup_free_ char *shared = given_copy_path(&x->d, NULL, x->d.source, false);
    json_t *all = json_object();
    const json_t *unused;
    const char *host;

    edited_list(&x->d.files, shared, all);
    json_object_foreach(x->hosts_of_site, host, unused)
    {
        _cleanup_free_ char *own = given_copy_path(&x->d, host, x->d.source, false);

        edited_list(&x->d.files, own, all);
    }
    return all;
}

static void list_site(struct drafting *x)
{
    _cleanup_free_ char *directory = xasprintf("%s/" SITE_HOSTS_DIRECTORY, x->in->group);
    json_auto_t *copies = json_object(), *of_tree = NULL;
    const json_t *unused;
    const char *path;

    edited_list(&x->d.files, directory, copies);
    json_object_foreach(copies, path, unused)
    {
        (void)json_object_setn_new(x->hosts_of_site, path, strcspn(path, "/"), json_true());
    }
    of_tree = x->d.tree != NULL ? list_tree(x) : NULL;
    json_object_foreach(of_tree, path, unused)
    {
        const size_t len = strlen(path) - (path_has_link_mark(path) ? strlen(SITE_LINK_MARK) : 0);
        _cleanup_free_ char *dest = xasprintf("%s/%.*s", x->d.root, (int)len, path);

        add_site_path(x, dest);
    }
    json_object_foreach(x->d.by_dest, path, unused)
    {
        add_site_path(x, path);
    }
}

/* ---- the tree ---- */

static bool has_id(const json_t *names, const char *name)
{
    const json_t *known;
    const char *id;

    json_object_foreach((json_t *)names, id, known)
    {
        if (strcmp(id, name) == 0 ||
            (json_is_string(known) && strcmp(json_string_value(known), name) == 0)) {
            return true;
        }
    }
    return strcmp(name, "root") == 0;
}

/* The owners of a tree must exist on each host. */
static bool suits_tree(const struct drafting *x, const struct server_file *s)
{
    bool suits = !s->f->is_link && !s->f->is_secret && (x->in->copies_all || !s->f->is_shipped);

    for (size_t i = 0; i < x->in->n_hosts && suits; i++) {
        const struct originals *o = &x->in->hosts[i].survey->originals;

        suits = o == s->o ||
            (has_id(o->users, s->present.options[OPTION_OWNER]) &&
                has_id(o->groups, s->present.options[OPTION_GROUP]));
    }
    return suits;
}

/* It gets the most frequent owner and mode. */
static void add_tree(struct drafting *x)
{
    struct server_file usual = {
        .o = &x->in->hosts[0].survey->originals, .present.options = {"root", "root", "0644"}};
    json_auto_t *counts = json_object();
    json_int_t most = 0;

    for (size_t i = 0; i < x->in->n_hosts; i++) {
        struct originals *o = &x->in->hosts[i].survey->originals;

        for (const struct original *f = o->files; f < o->files + o->n; f++) {
            const struct server_file s = server_file_of(o, f);
            const char *const *options = s.present.options;
            _cleanup_free_ char *key = NULL;
            json_int_t count;

            if (!suits_tree(x, &s)) {
                continue;
            }
            key = xasprintf("%s %s %s", options[0], options[1], options[2]);
            count = json_integer_value(json_object_get(counts, key)) + 1;
            (void)json_object_set_new(counts, key, json_integer(count));
            if (count > most ||
                (count == most &&
                    strcmp(options[OPTION_MODE], usual.present.options[OPTION_MODE]) < 0)) {
                most = count;
                usual = s;
            }
        }
    }
    section_append_tree(&x->d, &usual);
}

/* ---- one path ---- */

enum verdict { HOST_FITS, HOST_DIFFERS, HOST_STAYS };

static bool is_applied(const struct drafting *x, const char *host, const char *dest)
{
    const struct given_file now = given_file_find(&x->d, host, dest);
    const struct given_file live =
        x->is_live ? given_file_find(&x->live, host, dest) : (struct given_file){0};

    return given_file_fits(&now, &live) && given_file_fits(&live, &now);
}

static enum verdict judge(
    struct drafting *x, const struct adopted_host *h, const struct host_path *p, const char *dest)
{
    const struct given_file now = given_file_find(&x->d, p->host, dest);
    const bool has_live = x->is_live && h->runs_live_version;
    const struct given_file live = has_live ? given_file_find(&x->live, p->host, dest) : now;
    const bool is_own = now.is_own || draft_find(&x->d, dest, p->host) != NULL;

    if (p->file.f == NULL && is_unread(x, p->host, dest)) {
        return HOST_STAYS;
    }
    if (given_file_fits(&now, &p->file.present)) {
        return HOST_FITS;
    }
    if (p->is_shipped && now.form == FORM_NONE && live.form == FORM_NONE) {
        return HOST_FITS;
    }
    if (given_file_fits(&live, &p->file.present)) {
        return HOST_STAYS;
    }
    if ((has_live || is_own) && !is_applied(x, p->host, dest)) {
        note(x, ADOPTED_UNAPPLIED, dest, p->host, "");
        return HOST_STAYS;
    }
    return HOST_DIFFERS;
}

static struct host_path look_up(
    const struct drafting *x, const struct adopted_host *h, const char *dest)
{
    struct originals *o = &h->survey->originals;
    const json_t *position = json_object_get(json_object_get(x->found, dest), name_of(h));
    const struct original *f = position != NULL ? &o->files[json_integer_value(position)] : NULL;
    const bool is_named = strcmp(dest, x->top) == 0;

    return (struct host_path){.host = name_of(h),
        .file = server_file_of(o, f),
        .is_shipped = f != NULL && f->is_shipped && !x->in->copies_all && !is_named};
}

/* Puts the hosts that differ first, then those that fit. Returns the number of the former. */
static size_t list_hosts(struct drafting *x, struct path_merge *m)
{
    size_t n_differing = 0;

    for (const struct adopted_host *h = x->in->hosts; h < x->in->hosts + x->in->n_hosts; h++) {
        const struct host_path p = look_up(x, h, m->dest);
        const enum verdict verdict = judge(x, h, &p, m->dest);
        const size_t at = verdict == HOST_DIFFERS ? n_differing++ : m->n;

        if (verdict != HOST_STAYS) {
            memmove(&m->hosts[at + 1], &m->hosts[at], (m->n++ - at) * sizeof(p));
            m->hosts[at] = p;
        }
    }
    return n_differing;
}

/* Git must not get a file that is private on any host, or that the site keeps as a secret. */
static void spread_secrecy(const struct path_merge *m, size_t n_differing)
{
    bool is_secret = false;

    for (size_t i = 0; i < m->n; i++) {
        is_secret = is_secret || given_file_find(m->d, m->hosts[i].host, m->dest).is_secret ||
            (i < n_differing && m->hosts[i].file.present.is_secret);
    }
    for (size_t i = 0; i < m->n; i++) {
        struct given_file *f = &m->hosts[i].file.present;

        f->is_secret = is_secret && f->form == FORM_FILE && f->contents.len > 0;
    }
}

static bool can_spell(const struct path_merge *m)
{
    bool needs_section = json_object_get(m->d->by_dest, m->dest) != NULL;
    bool can_quote = section_can_quote(m->dest);

    for (const struct host_path *h = m->hosts; h < m->hosts + m->n; h++) {
        const struct original *f = h->file.f;

        needs_section |= f != NULL ? section_is_needed(m->d, &h->file)
                                   : given_file_find(m->d, NULL, m->dest).form != FORM_NONE;
        can_quote &= f == NULL || !f->is_link || section_can_quote((const char *)f->contents.data);
    }
    return can_quote || !needs_section;
}

/* Before the first apply, only the hosts can tell that nobody has edited the shared file. */
static bool may_hide_edit(const struct drafting *x, const struct path_merge *m)
{
    const struct given_file shared = given_file_find(&x->d, NULL, m->dest);

    for (size_t i = 0; i < m->n; i++) {
        if (given_contents_equal(&shared, &m->hosts[i].file.present)) {
            return false;
        }
    }
    return !x->is_live && shared.form != FORM_NONE;
}

static void leave_out(const struct drafting *x, const char *dest, const char *why)
{
    for (const struct adopted_host *h = x->in->hosts; h < x->in->hosts + x->in->n_hosts; h++) {
        originals_leave_out(&h->survey->originals, dest, why);
    }
}

/* A guess; NULL if nothing points to another program. */
static const char *why_of_other(const struct original *f)
{
    const char *text = (const char *)f->contents.data;

    if (original_is_link_of_package(f)) {
        return "a package makes and removes this link";
    }
    if (f->is_link) {
        return strstr(text, "/letsencrypt/") != NULL ? "certbot makes its target on each host"
                                                     : NULL;
    }
    if (strstr(text, "# managed by Certbot") != NULL) {
        return "certbot edits it";
    }
    if (strstr(text, "-----BEGIN CERTIFICATE-----") != NULL) {
        return "a program such as certbot may renew this certificate and its key";
    }
    return NULL;
}

static void note_result(struct drafting *x, const struct host_path *h, const char *dest)
{
    const struct given_file shared = given_file_find(&x->d, NULL, dest), *own = &h->file.present;
    const char *why = h->file.f != NULL ? why_of_other(h->file.f) : NULL;

    if (why != NULL) {
        tree_add(
            &x->a->of_others, (struct tree_entry){.key = bytes_str(dest), .value = bytes_str(why)});
    }
    if (shared.form == FORM_NONE) {
        note(x, own->form == FORM_NONE ? ADOPTED_REMOVED : ADOPTED_OWN, dest, h->host, "");
    } else if (given_file_fits(&shared, own)) {
        note(x, ADOPTED_SHARED, dest, h->host, "");
    } else if (given_contents_equal(&shared, own)) {
        note(x, ADOPTED_DIFFERS, dest, h->host, "owner or mode");
    } else {
        note(x, ADOPTED_DIFFERS, dest, h->host, own->form == FORM_NONE ? "missing" : "contents");
    }
}

static void note_results(struct drafting *x, const struct path_merge *m, size_t n_merged)
{
    for (size_t i = 0; i < m->n; i++) {
        const struct host_path *h = &m->hosts[i];
        const bool is_given = given_file_find(&x->d, h->host, m->dest).form != FORM_NONE;

        if (h->is_shipped && !is_given) {
            note(x, ADOPTED_SHIPPED, m->dest, h->host, "");
        } else if (i < n_merged) {
            note_result(x, h, m->dest);
        }
    }
}

static void adopt_path(struct drafting *x, const char *dest)
{
    struct path_merge m = {.d = &x->d,
                          .dest = dest,
                          .hosts = x->hosts,
                          .hosts_of_site = x->hosts_of_site},
                      merged;
    size_t n_differing;

    if (given_file_is_handwritten(&x->d, dest)) {
        leave_out(x, dest, "its section has a template or further options; edit it in the site");
        return;
    }
    n_differing = list_hosts(x, &m);
    spread_secrecy(&m, n_differing);
    if (n_differing > 0 && !can_spell(&m)) {
        leave_out(x, dest, "a service file cannot spell its name or its target");
        return;
    }
    while (n_differing > 0 && may_hide_edit(x, &m)) {
        note(x, ADOPTED_UNAPPLIED, dest, m.hosts[--n_differing].host, "");
    }
    if (n_differing > 0) {
        merged = m;
        merged.may_share = x->in->may_share && m.n == x->in->n_hosts;
        merged.n = merged.may_share ? m.n : n_differing;
        path_merge_run(&merged);
        x->a->n_files++;
        x->a->has_units = x->a->has_units || unit_path_can_be_owned(dest);
    }
    note_results(x, &m, n_differing);
}

/* ---- the service ---- */

static void collect(const struct edited_files *e, struct tree *ret)
{
    const json_t *contents;
    const char *path;

    json_object_foreach(e->edits, path, contents)
    {
        tree_add(ret,
            (struct tree_entry){.key = bytes_str(path),
                .value = edited_get(e, path),
                .is_deleted = json_is_null(contents)});
    }
}

static int read_service(struct draft *d, const char *conf_path, struct err *reterr)
{
    const struct bytes text = edited_get(&d->files, conf_path);

    return draft_read(d, text.data != NULL ? text : BYTES_LITERAL(""), reterr);
}

static int begin(struct drafting *x, struct err *reterr)
{
    const struct adoption_input *in = x->in;
    const struct originals *o = &in->hosts[0].survey->originals;
    const size_t root_len =
        o->top_dir != NULL ? strlen(o->top) : (size_t)(place_name(o->top) - o->top) - 1;
    struct adoption *a = x->a;

    a->conf_path = xasprintf("%s/conf.d/%s.conf", in->group, a->service);
    a->mark = xasprintf("/private/%s/%s/", in->group, a->service);
    for (size_t i = 0; i < ADOPTED_KINDS; i++) {
        a->paths[i] = json_object();
    }
    x->top = o->top;
    x->d = (struct draft){.group = in->group,
        .service = a->service,
        .root = in->root,
        .files.before = in->files,
        .secrets.before = in->secrets,
        .digests = in->live != NULL ? &in->live->secrets.values : NULL};
    if (in->root == NULL) {
        x->d.root = (const char *)arena_copy(&x->d.memory, bytes_make(o->top, root_len)).data;
    }
    x->live = (struct draft){.group = in->group,
        .service = a->service,
        .root = x->d.root,
        .files.before = in->live != NULL ? &in->live->files : NULL,
        .digests = x->d.digests};
    x->is_live = edited_get(&x->live.files, a->conf_path).data != NULL;
    if (!section_can_quote(o->top)) {
        return err_set(
            reterr, -EINVAL, "a service file cannot spell the path %s; rename it", o->top);
    }
    return read_service(&x->d, a->conf_path, reterr) < 0
        ? -EINVAL
        : read_service(&x->live, a->conf_path, reterr);
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void adopt_paths(struct drafting *x)
{
    _cleanup_free_ const char **paths = xcalloc(json_object_size(x->found) + 1, sizeof(*paths));
    const json_t *unused;
    const char *path;
    size_t n = 0;

    json_object_foreach(x->found, path, unused)
    {
        paths[n++] = path;
    }
    qsort((void *)paths, n, sizeof(*paths), by_text);
    for (size_t i = 0; i < n; i++) {
        adopt_path(x, paths[i]);
    }
}

static int explain_emptiness(const struct drafting *x, struct err *reterr)
{
    if (json_object_size(x->a->paths[ADOPTED_SHIPPED]) > 0) {
        return err_set(reterr, -EINVAL,
            "all files of %s are as their packages ship them; name the file that you will change",
            x->top);
    }
    return err_set(
        reterr, -EINVAL, "%s has no further file that a site can hold; name another path", x->top);
}

/* Yields the text of the service if it has changed, the caller's. */
static int draft_files(
    struct adoption *a, const struct adoption_input *in, char **ret_text, struct err *reterr)
{
    _cleanup_(drafting_deinit) struct drafting x = {.a = a,
        .in = in,
        .found = json_object(),
        .unread = json_object(),
        .hosts_of_site = json_object(),
        .hosts = xcalloc(in->n_hosts + 1, sizeof(*x.hosts))};
    json_auto_t *of_tree = NULL;
    bool is_tree_new;

    if (begin(&x, reterr) < 0) {
        return -EINVAL;
    }
    a->source_path = given_copy_path(&x.d, NULL, x.d.source, false);
    for (size_t i = 0; i < in->n_hosts; i++) {
        list_host(&x, &in->hosts[i]);
    }
    list_site(&x);
    is_tree_new = x.d.tree == NULL && strcmp(x.top, x.d.root) == 0 && !is_among_units(x.top);
    if (is_tree_new) {
        add_tree(&x);
    }
    adopt_paths(&x);
    if (a->n_files == 0) {
        return in->root != NULL ? 0 : explain_emptiness(&x, reterr);
    }
    of_tree = list_tree(&x);
    if (x.d.tree != NULL && json_object_size(of_tree) == 0) {
        draft_remove(&x.d, x.d.tree);
    }
    collect(&x.d.files, &a->files);
    collect(&x.d.secrets, &a->secrets);
    *ret_text = x.d.is_edited ? draft_text(&x.d) : NULL;
    return 0;
}

int adoption_add_files(
    struct adoption *a, const struct adoption_input *in, struct strbuf *out, struct err *reterr)
{
    _cleanup_free_ char *sections = NULL;

    if (draft_files(a, in, &sections, reterr) < 0) {
        return -EINVAL;
    }
    strbuf_append_str(out, sections != NULL ? sections : "");
    return 0;
}

int adoption_make(struct adoption *a, const struct adoption_input *in,
    const struct adopted_program *program, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf conf = {0}, sections = {0};

    if (adoption_add_files(a, in, &sections, reterr) < 0) {
        return -EINVAL;
    }
    if (program != NULL) {
        service_head_write(a->has_units ? NULL : program, &conf);
    }
    strbuf_append_bytes(&conf, strbuf_bytes(&sections));
    if (conf.len > 0) {
        tree_add(&a->files,
            (struct tree_entry){.key = bytes_str(a->conf_path), .value = strbuf_bytes(&conf)});
    }
    return 0;
}

void adoption_deinit(struct adoption *a)
{
    free(a->service);
    free(a->conf_path);
    free(a->source_path);
    free(a->mark);
    tree_deinit(&a->files);
    tree_deinit(&a->secrets);
    tree_deinit(&a->of_others);
    for (size_t i = 0; i < ADOPTED_KINDS; i++) {
        json_decref(a->paths[i]);
    }
}
