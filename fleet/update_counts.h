/* A service with `update` should take changes without a reload. These counts show how often that
 * has worked since the agent's start, and why not. For example, a new backend counts as
 * UPDATE_DONE, and a new version as UPDATE_NOT_LIVE. */
#ifndef DECREE_FLEET_UPDATE_COUNTS_H
#define DECREE_FLEET_UPDATE_COUNTS_H

#include <stdint.h>

struct json_t;

/* Each outcome but UPDATE_DONE is a reason for a reload in place of an update. */
enum update_outcome {
    UPDATE_DONE,
    UPDATE_NOT_LIVE, /* the change is a version, a key outside `live`, or a rollback */
    UPDATE_UNSURE,   /* the program may not be running with the previous files */
    /* An update cannot express the difference between the files. */
    UPDATE_DIFFERENCE,
    /* A setting or the version of the program prevents the update. */
    UPDATE_SETTING,
    /* The program's socket has not given the wanted result. */
    UPDATE_SOCKET,
    UPDATE_OUTCOMES
};
extern const char *const update_outcome_names[UPDATE_OUTCOMES];

struct update_counts {
    int64_t of[UPDATE_OUTCOMES];
};

struct update_counts update_counts_read(const struct json_t *record);
/* Adds the field "updates" to the record, unless all counts are 0. */
void update_counts_write(const struct update_counts *c, struct json_t *record);
void update_counts_add(struct update_counts *sum, const struct update_counts *more);
/* Returns the sum of all outcomes but UPDATE_DONE. */
int64_t update_counts_reloads(const struct update_counts *c);

#endif
