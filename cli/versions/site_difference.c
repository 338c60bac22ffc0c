/* A forged line can pose as a private key, and a forged file as binary data. So each entry says
 * whether a signer could see all of it. */
#include "site_difference.h"

#include "changes.h"
#include "link_mark.h"
#include "masked_diff.h"
#include "shape.h"

static struct changes all_changes(const struct tree *before, const struct tree *after)
{
    return changes_between((struct selection){"", true}, before, after, true);
}

static bool hides_lines(struct key_change k)
{
    const struct bytes before = k.before != NULL ? k.before->value : (struct bytes){0};
    _cleanup_strbuf_ struct strbuf unused = {0};

    if (k.after == NULL) {
        return false;
    }
    if (!diff_has_lines(before) || !diff_has_lines(k.after->value)) {
        return true;
    }
    return !masked_diff(before, k.after->value, &unused);
}

static void find_files(struct site_difference *d, struct changes c_consume)
{
    _cleanup_changes_ struct changes c = c_consume;

    for (const struct key_change *k = c.list; k < c.list + c.n; k++) {
        const char *path = (const char *)k->key.data;

        if (path_has_link_mark(path)) {
            LIST_ADD(d->all, d->n) = (struct difference){.kind = DIFFERENCE_LINK, .k = *k};
        } else if (!site_is_values_file(path) && !site_is_list_file(path)) {
            LIST_ADD(d->all, d->n) =
                (struct difference){DIFFERENCE_FILE, *k, .is_hidden = hides_lines(*k)};
        }
    }
}

static struct difference of_value(struct key_change k, struct bytes marks)
{
    const bool is_masked = secret_is_marked(marks, k.key);

    if (k.after == NULL || is_masked) {
        return (struct difference){DIFFERENCE_VALUE, k, is_masked, .is_hidden = k.after != NULL};
    }
    if (k.after->value.len > DIFF_SHORT_VALUE_BYTES || secret_has_private_key(k.after->value)) {
        return (struct difference){DIFFERENCE_LONG_VALUE, k, .is_hidden = hides_lines(k)};
    }
    return (struct difference){.kind = DIFFERENCE_VALUE, .k = k};
}

static void find_types(
    struct site_difference *d, const struct site *before, const struct site *after)
{
    _cleanup_changes_ struct changes c = all_changes(&before->shapes, &after->shapes);

    for (const struct key_change *k = c.list; k < c.list + c.n; k++) {
        const struct shape shape = shapes_find(&after->shapes, k->key);
        const bool is_in_both =
            tree_find(&before->values, k->key) != NULL && tree_find(&after->values, k->key) != NULL;

        if (shape.kind == SHAPE_TEMPLATE) {
            LIST_ADD(d->all, d->n) = (struct difference){.kind = DIFFERENCE_TEMPLATE, .k = *k};
        } else if (is_in_both || shape_is_keyless(shape)) {
            LIST_ADD(d->all, d->n) = (struct difference){.kind = DIFFERENCE_TYPE, .k = *k};
        }
    }
}

struct site_difference site_difference_find(
    const struct site *before, const struct site *after, struct bytes marks)
{
    static const struct site empty;
    static const struct digest no_salt;
    const struct site *from = before != NULL ? before : &empty;
    struct site_difference d = {
        .earlier = sealed_read(from, no_salt), .later = sealed_read(after, no_salt)};
    _cleanup_changes_ struct changes values = all_changes(&from->values, &after->values);
    _cleanup_changes_ struct changes secrets =
        all_changes(&d.earlier.secrets.values, &d.later.secrets.values);

    find_files(&d, all_changes(&from->files, &after->files));
    for (size_t i = 0; i < values.n; i++) {
        LIST_ADD(d.all, d.n) = of_value(values.list[i], marks);
    }
    find_types(&d, from, after);
    for (size_t i = 0; i < secrets.n; i++) {
        LIST_ADD(d.all, d.n) =
            (struct difference){DIFFERENCE_SECRET, secrets.list[i], .is_masked = true};
        d.n_new_secrets += secrets.list[i].after != NULL;
    }
    return d;
}

void site_difference_deinit(struct site_difference *d)
{
    free(d->all);
    sealed_deinit(&d->earlier);
    sealed_deinit(&d->later);
}
