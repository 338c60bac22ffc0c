/* Reads the service into a draft, gives it a tree, and adopts one path after another. */
#include "adoption.h"

#include <errno.h>

#include "drafting.h"
#include "place.h"
#include "service_head.h"

static void drafting_deinit(struct drafting *x)
{
    draft_deinit(&x->d);
    draft_deinit(&x->live);
    json_decref(x->found);
    json_decref(x->unread);
    json_decref(x->hosts_of_site);
    free(x->hosts);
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
        drafting_adopt_path(x, paths[i]);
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
    drafting_list_paths(&x);
    is_tree_new =
        x.d.tree == NULL && strcmp(x.top, x.d.root) == 0 && !drafting_is_among_units(x.top);
    if (is_tree_new) {
        add_tree(&x);
    }
    adopt_paths(&x);
    drafting_adopt_removals(&x);
    if (a->n_files == 0) {
        return in->root != NULL ? 0 : explain_emptiness(&x, reterr);
    }
    of_tree = drafting_list_tree(&x);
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
