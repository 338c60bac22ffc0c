/* A set has a member for each name directly below its key. A set whose template uses `value` takes
 * its members from that function instead, so the list of a host replaces the shared list. */
#include "set_members.h"

#include <errno.h>

#include "replace.h"
#include "service_impl.h"

struct listing {
    struct members *all;
    struct strbuf parent; /* the key of the set as templates see it, with a slash at its end */
};

static void add_member(void *data, struct bytes name, struct bytes part)
{
    struct listing *l = data;
    _cleanup_free_ char *last = xstrndup((const char *)part.data, part.len);

    LIST_ADD(l->all->list, l->all->n) =
        (struct member){xstrndup(name.len > 0 ? (const char *)name.data : "", name.len),
            xasprintf("%s%s", strbuf_cstr(&l->parent), last)};
}

static bool add_key(void *arg, struct bytes key, struct bytes value _unused_)
{
    struct listing *l = arg;
    struct bytes rest, name;

    if (!bytes_starts_with(key, strbuf_bytes(&l->parent))) {
        return false;
    }
    rest = bytes_skip(key, l->parent.len);
    name = bytes_cut(&rest, '/');
    if (!bytes_is(name, l->all->n > 0 ? l->all->list[l->all->n - 1].name : "")) {
        add_member(l, name, name);
    }
    return true;
}

static int by_name(const void *a, const void *b)
{
    const struct member *x = a, *y = b;
    int order = strcmp(x->name, y->name);

    return order != 0 ? order : strcmp(x->key, y->key);
}

/* The key "a-b" lies between "a" and "a/x", so a walk may meet a member twice. */
static int sort_members(struct members *m, struct err *reterr)
{
    size_t kept = 0;

    if (m->n > 0) {
        qsort(m->list, m->n, sizeof(*m->list), by_name);
    }
    for (size_t i = 0; i < m->n; i++) {
        if (kept > 0 && by_name(&m->list[kept - 1], &m->list[i]) == 0) {
            free(m->list[i].name);
            free(m->list[i].key);
        } else {
            m->list[kept++] = m->list[i];
        }
    }
    m->n = kept;
    for (size_t i = 1; i < m->n; i++) {
        if (strcmp(m->list[i - 1].name, m->list[i].name) == 0) {
            return err_set(reterr, -EINVAL,
                "%s and %s have the same name; rename or remove an entry", m->list[i - 1].key,
                m->list[i].key);
        }
    }
    return 0;
}

int members_list(const struct service_file *f, const struct template_env *env, struct members *ret,
    struct err *reterr)
{
    struct listing l = {.all = ret};
    int rc = 0;

    strbuf_printf(&l.parent, "%s/", f->each + strlen(f->prefix));
    if (f->reads_shapes) {
        _cleanup_free_ char *key = xstrdup(strbuf_cstr(&l.parent));

        rc = template_list_members(
            env, &(struct template_set){key, f->name_field, add_member, &l, f->filter}, reterr);
    } else {
        if (env->read != NULL) {
            env->read(env->data, strbuf_bytes(&l.parent), true);
        }
        env->walk(env->data, strbuf_bytes(&l.parent), add_key, &l);
    }
    strbuf_deinit(&l.parent);
    if (rc == 0) {
        rc = sort_members(ret, reterr);
    }
    if (rc < 0) {
        err_prefix(reterr, "[files %s] with each = %s", f->name, f->each);
    }
    return rc;
}

void members_deinit(struct members *m)
{
    for (size_t i = 0; i < m->n; i++) {
        free(m->list[i].name);
        free(m->list[i].key);
    }
    free(m->list);
    *m = (struct members){0};
}

/* ---- a member's file ---- */

/* Commands would take a file "-x" for an option. */
static bool is_file_name(const char *name, const char *dest)
{
    for (const char *c = name; *c != '\0'; c++) {
        if ((unsigned char)*c < ' ' || *c == 0x7f || *c == '/') {
            return false;
        }
    }
    return name[0] != '\0' && name[0] != '.' && name[0] != '-' &&
        MAX(strlen(name), strlen(strrchr(dest, '/') + 1)) <= SERVICE_FILE_NAME_MAX;
}

int member_check(const struct member *m, struct rendered_file *ret)
{
    const struct service_file *f = ret->file;

    if (!is_file_name(m->name, ret->dest)) {
        return err_set(&ret->error, -EINVAL,
            "the %s of the key %s cannot be a part of a file name: it is empty, too "
            "long, begins with a dot or a hyphen, or has %scontrol characters. Delete the key",
            f->reads_shapes ? "name" : "last part", m->key, f->reads_shapes ? "a slash or " : "");
    }
    if (names_find((const char *const *)f->taken.names, f->taken.n, m->name) >= 0) {
        return err_set(&ret->error, -EEXIST,
            "the key %s would replace %s, which another section of the "
            "configuration makes: delete the key",
            m->key, ret->dest);
    }
    return 0;
}

static bool find_id(struct rendered_file *f, enum file_id which, const char *name, size_t *n_absent)
{
    const unsigned unused_id = UINT32_MAX - 1; /* it differs from the owner of any present file */
    unsigned *id = file_id_in(&f->attrs, &f->dirs.attrs, which);

    if (service_find_id(name, file_id_is_group(which), id)) {
        return true;
    }
    if (n_absent == NULL) {
        return false;
    }
    *id = unused_id;
    ++*n_absent;
    return true;
}

int member_find_owners(const struct member *m, struct rendered_file *ret, size_t *n_absent)
{
    for (enum file_id i = 0; i < FILE_IDS; i++) {
        const char *pattern = ret->file->owners.patterns[i],
                   *what = file_id_is_group(i) ? "group" : "user";
        _cleanup_free_ char *name =
            pattern != NULL ? text_replace(pattern, SERVICE_SET_NAME, m->name) : NULL;

        if (name != NULL && !find_id(ret, i, name, n_absent)) {
            return err_set(&ret->error, -EINVAL,
                "this host has no %s '%s' for %s: add the %s first, perhaps with a setup. If a "
                "reload adds it, %sapply with --no-plan",
                what, name, ret->dest, what,
                ret->file->skips_failed ? "" : "set on_error = skip, and ");
        }
    }
    return 0;
}

int file_find_owners(struct rendered_file *ret, size_t *n_absent)
{
    for (enum file_id i = 0; i < FILE_IDS; i++) {
        const char *name = ret->file->owners.absent[i];

        if (name != NULL && !find_id(ret, i, name, n_absent)) {
            return err_set(&ret->error, -EINVAL,
                "this host has no %s '%s' for %s, and no setup has created it",
                file_id_is_group(i) ? "group" : "user", name, ret->dest);
        }
    }
    return 0;
}
