/* Gathers the status of all services into the record of this host. */
#include "agent_impl.h"
#include "cert.h"
#include "file.h"
#include "fleet_keys.h"
#include "host_record.h"
#include "scope.h"

int64_t agent_group_revision(const struct agent_service *as)
{
    return as->group != AGENT_NO_GROUP ? mirror_revision(as->agent->mirror, as->group) : 0;
}

struct tally {
    json_int_t n, newest;
};

static bool count_key(void *data, const struct mirror_entry *e)
{
    struct tally *t = data;

    t->n++;
    t->newest = MAX(t->newest, (json_int_t)e->mod_revision);
    return true;
}

/* Adds a prefix or a single key to the line. `known` has the tallies of this record so far, since
 * a thousand services may follow the same keys. */
static void add_count(
    const struct agent *a, const char *range, json_t *known, struct host_record_service *line)
{
    _cleanup_strbuf_ struct strbuf end = {0};
    struct tally t = {0};

    if (json_unpack(json_object_get(known, range), "[I, I]", &t.n, &t.newest) < 0) {
        if (range[strlen(range) - 1] == '/') {
            scope_end(bytes_str(range), &end);
        } else {
            strbuf_append(&end, range, strlen(range) + 1);
        }
        mirror_walk(a->mirror, bytes_str(range), strbuf_bytes(&end), count_key, &t);
        (void)json_object_set_new(known, range, json_pack("[I, I]", t.n, t.newest));
    }
    (void)json_object_set_new(line->key_counts, range, json_integer(t.n));
    /* A put of the same value is no change, but readers see its revision. */
    line->revision = MAX(line->revision, (int64_t)t.newest);
    line->status.rendered_revision = line->revision;
}

void agent_fill_mask(const struct agent_service *as, struct mask *mask)
{
    mask_add_service(mask, reconciler_service(as->reconciler), as->agent->mirror);
    reconciler_fill_mask(as->reconciler, mask);
}

/* For commands that wait for a change. */
static void add_progress(const struct agent_service *as, struct host_record_service *line)
{
    struct service_status *status = &line->status;

    status->is_settled =
        status->is_settled && !as->has_news && !as->is_dirty && !agent_site_withholds(as);
    if (!status->is_settled || as->group == AGENT_NO_GROUP) {
        return;
    }
    if (status->condition == SERVICE_OK) { /* an unused key may have changed during the cycle */
        status->rendered_revision = MAX(status->rendered_revision, line->revision);
    } else {
        line->revision = MAX(line->revision, mirror_last_event(as->agent->mirror, as->group));
        line->taken_kinds = reconciler_taken_kinds(as->reconciler);
    }
}

static void add_service(struct host_record *record, struct agent_service *as, json_t *known)
{
    const struct service *s = reconciler_service(as->reconciler);
    struct host_record_service line = {.name = s->name,
        .dest = s->files[0].dest,
        .from = s->group,
        .overrides = s->overrides,
        .keys = s->scopes,
        .n_keys = s->n_scopes,
        .live = s->live,
        .own = s->own,
        .status = reconciler_status(as->reconciler),
        .revision = as->revision != 0 ? as->revision : agent_group_revision(as),
        .success_ms = as->success_ms};
    _cleanup_mask_ struct mask mask = {.marks = marks_known(as->agent->marks)};
    _cleanup_strbuf_ struct strbuf error = {0};

    add_progress(as, &line);
    if (s->reports_output && line.status.error[0] != '\0') {
        agent_fill_mask(as, &mask);
        mask_apply(&mask, bytes_str(line.status.error), &error);
        line.status.error = strbuf_cstr(&error);
    }
    /* Only then the mirror has the keys from which the files were made. */
    if (line.status.condition == SERVICE_OK && !agent_site_withholds(as) && !as->has_news &&
        agent_group_revision(as) != 0 && !line.status.is_redefined &&
        line.status.rendered_revision >= line.revision) {
        line.key_counts = json_object();
    }
    for (size_t i = 0; i < s->n_scopes && line.key_counts != NULL; i++) {
        _cleanup_free_ char *below = scope_below(s->scopes[i]);

        add_count(as->agent, below, known, &line);
        if (agent_reach(as->agent, s->scopes[i]) > MIRROR_REACH_BELOW) {
            add_count(as->agent, s->scopes[i], known, &line);
        }
    }
    host_record_add(record, &line, &as->memo);
    json_decref(line.key_counts);
}

/* The user of a host without a token, the caller's; or NULL. */
static char *user_of(const struct agent_options *o)
{
    enum { PEM_BYTES_MAX = 1 << 20 };
    _cleanup_strbuf_ struct strbuf pem = {0};
    struct cert_facts facts;

    if (o->user != NULL) {
        return xstrdup(o->user);
    }
    return o->tls.cert != NULL && file_read(o->tls.cert, PEM_BYTES_MAX, &pem, NULL) == 0 &&
            cert_read(strbuf_cstr(&pem), &facts)
        ? xstrdup(facts.name)
        : NULL;
}

char *agent_describe(void *data, const char *host)
{
    struct agent *a = data;
    struct host_record record = {.takes_site = a->o->takes_site,
        .groups = agent_site(a)->groups,
        .n_groups = agent_site(a)->n,
        .site_revision = agent_site(a)->read_revision};
    json_auto_t *known = json_object();
    _cleanup_free_ char *user = NULL;
    bool lacks_rights = false;

    for (size_t i = 0; i < a->n_faults; i++) {
        const struct service_status status = {.condition = SERVICE_CONFIG_ERROR,
            .since_ms = a->faults_since_ms,
            .error = a->faults[i].text};

        if (agent_service_named(a, a->faults[i].name) == NULL) {
            host_record_add(&record,
                &(struct host_record_service){.name = a->faults[i].name,
                    .dest = "",
                    .from = a->faults[i].group,
                    .status = status},
                NULL);
        }
    }
    list_for_each (it, &a->services) {
        struct agent_service *as = list_entry(it, struct agent_service, link);

        if (!as->is_leaving) {
            add_service(&record, as, known);
            lacks_rights = lacks_rights ||
                strstr(reconciler_status(as->reconciler).error, FLEET_GRANT) != NULL;
        }
    }
    record.user = user = lacks_rights ? user_of(a->o) : NULL;
    return host_record_take(&record, host);
}
