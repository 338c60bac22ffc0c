/* The file is not synced. Without it, a host asks for a turn with each change, until its files are
 * up to date again. */
#include "kept_values.h"

#include "codec.h"
#include "log.h"
#include "scope.h"

/* Without a record, the file belongs to an earlier service of this name. */
static bool load(
    const struct state_dir *dir, const char *dots, const char *service, struct strbuf *out)
{
    _cleanup_free_ char *name = xasprintf("%s%s", dots, service);

    return faccessat(dir->services_fd, service, F_OK, 0) == 0 &&
        file_read_at(dir->groups_fd, name, SIZE_MAX / 2, out, NULL) == 0;
}

static void save(
    const struct state_dir *dir, const char *dots, const char *service, struct bytes contents)
{
    _cleanup_free_ char *name = xasprintf("%s%s", dots, service);
    int rc;

    (void)unlinkat(dir->groups_fd, name, 0); /* ext4 would flush a truncated file at its close */
    rc = contents.len > 0 ? file_write_at(dir->groups_fd, name, contents) : 0;
    if (rc < 0) {
        log_warn("cannot keep the values of the files in %s/groups: %s service=%s", dir->path,
            strerror(-rc), service);
    }
}

struct inputs *kept_values_load(const struct state_dir *dir, const char *service)
{
    _cleanup_strbuf_ struct strbuf bytes = {0};

    return load(dir, ".", service, &bytes) ? inputs_decode(strbuf_bytes(&bytes)) : NULL;
}

void kept_values_save(const struct state_dir *dir, const char *service, const struct inputs *values)
{
    _cleanup_strbuf_ struct strbuf bytes = {0};

    if (values != NULL) {
        inputs_encode(values, &bytes);
    }
    save(dir, ".", service, strbuf_bytes(&bytes));
}

void kept_recall_load(const struct state_dir *dir, const char *service, struct recall *ret)
{
    _cleanup_strbuf_ struct strbuf bytes = {0};

    if (load(dir, "..", service, &bytes)) {
        recall_decode(ret, strbuf_bytes(&bytes));
    }
}

void kept_recall_save(const struct state_dir *dir, const char *service, const struct recall *r)
{
    _cleanup_strbuf_ struct strbuf bytes = {0};

    if (r != NULL) {
        recall_encode(r, &bytes);
    }
    save(dir, "..", service, strbuf_bytes(&bytes));
}

uint64_t kept_journal_start_load(const struct state_dir *dir, const char *service)
{
    _cleanup_strbuf_ struct strbuf bytes = {0};

    if (!load(dir, "...", service, &bytes) || bytes.len != sizeof(uint64_t)) {
        return 0;
    }
    return get_u64(strbuf_bytes(&bytes).data);
}

void kept_journal_start_save(const struct state_dir *dir, const char *service, uint64_t time_ms)
{
    _cleanup_strbuf_ struct strbuf bytes = {0};

    if (time_ms != 0) {
        enc_u64(&bytes, time_ms);
    }
    save(dir, "...", service, strbuf_bytes(&bytes));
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
