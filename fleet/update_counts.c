/* The line of a service has its counts as the object "updates". The head of the host's record has
 * their sums, since the metrics read only the heads of healthy hosts. */
#include "update_counts.h"

#include "fleet_json.h"

const char *const update_outcome_names[UPDATE_OUTCOMES] = {
    "done", "not_live", "unsure", "difference", "setting", "socket"};

/* The limit keeps the sum of a fleet in range, whatever a host writes. */
struct update_counts update_counts_read(const json_t *record)
{
    const json_t *json = json_object_get(record, "updates");
    struct update_counts c = {0};

    for (size_t i = 0; json != NULL && i < UPDATE_OUTCOMES; i++) {
        c.of[i] = MIN(field_count(json, update_outcome_names[i]), (int64_t)INT32_MAX);
    }
    return c;
}

void update_counts_write(const struct update_counts *c, json_t *record)
{
    json_auto_t *json = json_object();

    for (size_t i = 0; i < UPDATE_OUTCOMES; i++) {
        field_set_count(json, update_outcome_names[i], c->of[i]);
    }
    if (json_object_size(json) > 0) {
        (void)json_object_set(record, "updates", json);
    }
}

void update_counts_add(struct update_counts *sum, const struct update_counts *more)
{
    for (size_t i = 0; i < UPDATE_OUTCOMES; i++) {
        sum->of[i] += more->of[i];
    }
}

int64_t update_counts_reloads(const struct update_counts *c)
{
    int64_t n = 0;

    for (size_t i = UPDATE_DONE + 1; i < UPDATE_OUTCOMES; i++) {
        n += c->of[i];
    }
    return n;
}
