/* A host without the live version has old files, and fetching them would undo that version. */
#include "live_version.h"

#include "snapshot_read.h"

int live_version_read(struct snapshot *ret, struct rpc *rpc, struct err *reterr)
{
    _cleanup_(first_round_deinit) struct first_round first = {0};
    int r;

    snapshot_init(ret);
    r = snapshot_read_site(ret, rpc, &first, reterr);
    if (r == 0 && (first.unfit.code != 0 || first.denial.code != 0)) {
        return err_copy(reterr, first.unfit.code != 0 ? &first.unfit : &first.denial);
    }
    if (r != 0) {
        return r;
    }
    return snapshot_read_groups(ret, rpc, &first, NULL, reterr);
}

bool live_version_has(const struct snapshot *s, const char *group, const char *service)
{
    const struct site_group *g = site_find_group(&s->last, group);

    return g != NULL && json_object_get(g->digests, service) != NULL;
}

static bool has_current_files(const struct service_line *line, int64_t changed_at)
{
    if (line->is_redefined) {
        return false;
    }
    if (line->state == SERVICE_PAUSED) {
        return line->rendered_revision >= changed_at;
    }
    return line->state == SERVICE_EDITED || service_state_has(line->state, TRAIT_CURRENT);
}

char *live_version_why_not_on(
    const struct snapshot *s, const char *group, const char *service, const char *host)
{
    const struct host_record *record = fleet_find(&s->fleet, host);
    const struct service_line *line = host_record_service(record, service);
    const int64_t changed_at = snapshot_group(s, group)->changed_at;

    if (record == NULL || record->head.site_revision < changed_at ||
        record->head.has_failed_version) {
        return xasprintf("it lacks the live version; see decree why %s", host);
    }
    if (line != NULL && !has_current_files(line, changed_at)) {
        return xasprintf("it may lack the live version, since %s is %s; see decree why %s", service,
            service_state_name(line->state), host);
    }
    return NULL;
}
