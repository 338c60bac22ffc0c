/* Lists the paths of the hosts and of the site. */
#include "drafting.h"
#include "link_mark.h"
#include "scope.h"
#include "unit_file.h"

bool drafting_is_among_units(const char *path)
{
    return scope_covers(
        bytes_make(UNIT_FILE_DIRECTORY, strlen(UNIT_FILE_DIRECTORY) - 1), bytes_str(path));
}

/* NULL if it can be adopted. Beside a tree, each changed file would restart all units. */
static const char *why_no_unit(const char *top, const struct original *f)
{
    const bool is_own =
        bytes_starts_with(bytes_str(f->path), BYTES_LITERAL(UNIT_FILE_DIRECTORY "decree"));

    if (!drafting_is_among_units(f->path)) {
        return NULL;
    }
    if (!drafting_is_among_units(top)) {
        return "units need an adoption of their own";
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

bool drafting_is_unread(const struct drafting *x, const char *host, const char *dest)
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

json_t *drafting_list_tree(const struct drafting *x)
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
    of_tree = x->d.tree != NULL ? drafting_list_tree(x) : NULL;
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

void drafting_list_paths(struct drafting *x)
{
    for (size_t i = 0; i < x->in->n_hosts; i++) {
        list_host(x, &x->in->hosts[i]);
    }
    list_site(x);
}
