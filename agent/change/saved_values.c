/* The file is not synced. Without it, a host asks for a turn with each change, until its files are
 * up to date again. */
#include "saved_values.h"

#include "codec.h"
#include "record_store.h"
#include "scope.h"
#include "state_queue.h"

/* Without a record, the file belongs to an earlier service of this name. */
static bool load(
    const struct state_dir *dir, const char *directory, const char *service, struct strbuf *out)
{
    _cleanup_record_set_ struct record_set record = record_store_service(dir, service);

    return (record.revision != 0 || record.refused != 0) &&
        state_queue_read(dir, directory, service, out);
}

struct inputs *saved_values_load(const struct state_dir *dir, const char *service)
{
    _cleanup_strbuf_ struct strbuf bytes = {0};

    return load(dir, STATE_VALUES, service, &bytes) ? inputs_decode(strbuf_bytes(&bytes)) : NULL;
}

void saved_values_save(
    const struct state_dir *dir, const char *service, const struct inputs *values)
{
    _cleanup_strbuf_ struct strbuf bytes = {0};

    if (values != NULL) {
        inputs_encode(values, &bytes);
    }
    state_queue_write(dir, STATE_VALUES, service, strbuf_bytes(&bytes));
}

void kept_recall_load(const struct state_dir *dir, const char *service, struct recall *ret)
{
    _cleanup_strbuf_ struct strbuf bytes = {0};

    if (load(dir, STATE_INSTANCES, service, &bytes)) {
        recall_decode(ret, strbuf_bytes(&bytes));
    }
}

void kept_recall_save(const struct state_dir *dir, const char *service, const struct recall *r)
{
    _cleanup_strbuf_ struct strbuf bytes = {0};

    if (r != NULL) {
        recall_encode(r, &bytes);
    }
    state_queue_write(dir, STATE_INSTANCES, service, strbuf_bytes(&bytes));
}

uint64_t kept_journal_start_load(const struct state_dir *dir, const char *service)
{
    _cleanup_strbuf_ struct strbuf bytes = {0};

    if (!load(dir, STATE_JOURNALS, service, &bytes) || bytes.len != sizeof(uint64_t)) {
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
    state_queue_write(dir, STATE_JOURNALS, service, strbuf_bytes(&bytes));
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
