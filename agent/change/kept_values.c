/* The file is not synced. Without it, a host asks for a turn with each change, until its files are
 * up to date again. */
#include "kept_values.h"

#include "log.h"
#include "scope.h"

struct inputs *kept_values_load(const struct state_dir *dir, const char *service)
{
    _cleanup_free_ char *name = xasprintf(".%s", service);
    _cleanup_strbuf_ struct strbuf bytes = {0};

    /* Without a record, the values are those of an earlier service of this name. */
    return faccessat(dir->services_fd, service, F_OK, 0) == 0 &&
            file_read_at(dir->groups_fd, name, SIZE_MAX / 2, &bytes, NULL) == 0
        ? inputs_decode(strbuf_bytes(&bytes))
        : NULL;
}

void kept_values_save(const struct state_dir *dir, const char *service, const struct inputs *values)
{
    _cleanup_free_ char *name = xasprintf(".%s", service);
    _cleanup_strbuf_ struct strbuf bytes = {0};
    int rc = 0;

    (void)unlinkat(dir->groups_fd, name, 0); /* ext4 would flush a truncated file at its close */
    if (values != NULL) {
        inputs_encode(values, &bytes);
        rc = file_write_at(dir->groups_fd, name, strbuf_bytes(&bytes));
    }
    if (rc < 0) {
        log_warn("cannot keep the values of the files in %s/groups: %s service=%s", dir->path,
            strerror(-rc), service);
    }
}

bool kept_templates_fit(const struct service *old, const struct service *s)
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
