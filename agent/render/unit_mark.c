/* Instances are named like the files of a set: by the names in a map, or by the items of a list. */
#include "unit_mark.h"

#include <errno.h>

#include "unit_file.h"
#include "unit_job.h"

static void add_instance(void *data, struct bytes name, struct bytes part _unused_)
{
    struct str_list *names = data;

    LIST_ADD(names->items, names->n) =
        xstrndup(name.len > 0 ? (const char *)name.data : "", name.len);
}

static int check_names(const char *template, const struct str_list *names, struct err *reterr)
{
    if (names->n > UNIT_INSTANCES_MAX) {
        return err_set(reterr, -EINVAL, "a unit may have at most %d instances", UNIT_INSTANCES_MAX);
    }
    for (size_t i = 0; i < names->n; i++) {
        _cleanup_free_ char *unit = unit_name_with(template, names->items[i]);

        if (names->items[i][0] == '\0' || !unit_job_is_unit_name(unit)) {
            return err_set(reterr, -EINVAL,
                "entry %zu cannot name an instance; use letters, digits and -_.: or the output of "
                "systemd-escape",
                i + 1);
        }
    }
    return 0;
}

static int list_instances(const struct template_env *env, const struct service_file *section,
    struct str_list *ret, struct err *reterr)
{
    _cleanup_free_ char *key = xasprintf("%s/", section->instances);
    const int rc = template_list_members(
        env, &(struct template_set){.key = key, .add = add_instance, .data = ret}, reterr);

    if (rc != 0) {
        return rc;
    }
    return check_names(section->unit, ret, reterr);
}

int unit_mark_append(const struct template_env *env, struct rendered_file *f)
{
    _cleanup_str_list_ struct str_list names = {0};

    if (f->file->instances != NULL && list_instances(env, f->file, &names, &f->error) < 0) {
        err_prefix(&f->error, "[unit %s] with instances = %s", f->file->name, f->file->instances);
        return -EINVAL;
    }
    unit_file_append_mark(&f->contents, &names);
    return 0;
}
