/* How the changes of a service with `update` have reached its program, since the agent's start. */
#ifndef DECREE_FLEET_UPDATE_COUNTS_H
#define DECREE_FLEET_UPDATE_COUNTS_H

#include <stdint.h>

struct json_t;

/* All but the first are reloads. */
enum update_outcome {
    UPDATE_DONE,
    UPDATE_NOT_LIVE, /* a version, another key, or a rollback */
    UPDATE_UNSURE,   /* the program may lack its previous files */
    UPDATE_DIFFERENCE,
    UPDATE_SETTING,
    UPDATE_SOCKET,
    UPDATE_OUTCOMES
};
extern const char *const update_outcome_names[UPDATE_OUTCOMES];

struct update_counts {
    int64_t of[UPDATE_OUTCOMES];
};

struct update_counts update_counts_read(const struct json_t *record);
/* Writes nothing if all are 0. */
void update_counts_write(const struct update_counts *c, struct json_t *record);
void update_counts_add(struct update_counts *sum, const struct update_counts *more);
int64_t update_counts_reloads(const struct update_counts *c);

#endif
