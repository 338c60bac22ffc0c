/* A host's record has a schedule, runs and a holder, just like the keys of a job that runs on a
 * single host. So job_status_now judges both. */
#include "job_host.h"

#include "alloc.h"

struct job_host job_host_parse(struct bytes text)
{
    json_auto_t *json = json_of_text(text);

    return (struct job_host){job_schedule_of_json(json), json_incref(json_object_get(json, "runs")),
        field_count(json, "holder")};
}

char *job_host_format(const struct job_host *h)
{
    json_t *json = job_schedule_json(&h->schedule), *runs = json_array();

    for (size_t i = 0; i < MIN(json_array_size(h->runs), (size_t)JOB_HOST_RUNS_MAX); i++) {
        (void)json_array_append(runs, json_array_get(h->runs, i));
    }
    (void)json_object_set_new(json, "runs", runs);
    field_set_count(json, "holder", h->holder);
    return json_take_text(json);
}

void job_host_deinit(struct job_host *h)
{
    json_decref(TAKE_PTR(h->runs));
}

struct bytes job_host_of_key(struct bytes rest)
{
    const bool is_host = bytes_starts_with(rest, BYTES_LITERAL(JOB_HOSTS));

    return is_host ? bytes_skip(rest, strlen(JOB_HOSTS)) : BYTES_LITERAL("");
}
