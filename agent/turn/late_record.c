/* The file has a line of JSON, and then the base site as host_site.c encodes it. If the file is
 * lost, a restarted agent takes the missed version service by service, as it would take puts. */
#include "late_record.h"

#include "log.h"
#include "saver.h"
#include "state_queue.h"

static const char file_name[] = "late";

void late_record_encode(const struct late_record *r, struct strbuf *out)
{
    json_t *json = json_object();
    _cleanup_free_ char *line = NULL;

    field_set_count(json, "revision", r->revision);
    if (finding_is_set(&r->failure)) {
        field_set_count(json, "failed_revision", r->failed_revision);
        field_set_text(json, "service", r->service);
        field_set_text(json, "state", service_state_name(r->failure.state));
        reason_write(&r->failure.reason, json, "reason");
    }
    line = json_take_text(json);
    strbuf_printf(out, "%s\n", line);
    host_site_encode(&r->base, out);
}

bool late_record_decode(struct bytes saved, struct late_record *ret)
{
    json_auto_t *json = json_of_text(bytes_cut(&saved, '\n'));
    _cleanup_arena_ struct arena memory = {0};

    if (json == NULL || !host_site_decode(saved, &ret->base)) {
        return false;
    }
    ret->revision = field_count(json, "revision");
    ret->failed_revision = field_count(json, "failed_revision");
    if (ret->failed_revision != 0) {
        const struct reason reason = reason_read(&memory, json, "reason");

        ret->service = xstrdup(field_text(&memory, json, "service"));
        finding_set(&ret->failure, service_state_find(field_text(&memory, json, "state")), &reason);
    }
    return true;
}

bool late_record_load(const struct state_dir *dir, struct late_record *ret)
{
    _cleanup_strbuf_ struct strbuf saved = {0};

    if (file_read_at(dir->fd, file_name, SAVER_BYTES_MAX, &saved, NULL) < 0) {
        return false;
    }
    if (!late_record_decode(strbuf_bytes(&saved), ret)) {
        log_warn("%s/%s is corrupt, so this host takes a missed version service by service",
            dir->path, file_name);
        late_record_save(dir, NULL);
        return false;
    }
    return true;
}

void late_record_save(const struct state_dir *dir, const struct late_record *r)
{
    _cleanup_strbuf_ struct strbuf bytes = {0};

    if (r != NULL) {
        late_record_encode(r, &bytes);
    }
    state_queue_replace(dir, file_name, strbuf_bytes(&bytes));
}

void late_record_deinit(struct late_record *r)
{
    host_site_deinit(&r->base);
    finding_clear(&r->failure);
    free(r->service);
    *r = (struct late_record){0};
}
