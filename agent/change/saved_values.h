/* The values of a service's present files on disk, and the templates that have rendered them. With
 * both, live keys can change while the rest of a change waits. */
#ifndef DECREE_AGENT_SAVED_VALUES_H
#define DECREE_AGENT_SAVED_VALUES_H

#include "inputs.h"
#include "recall.h"
#include "service.h"
#include "state_dir.h"

/* NULL if they are unknown. */
struct inputs *saved_values_load(const struct state_dir *dir, const char *service);
/* values NULL: removes them. */
void saved_values_save(
    const struct state_dir *dir, const char *service, const struct inputs *values);
/* The same for the service's memory of the catalog. */
void kept_recall_load(const struct state_dir *dir, const char *service, struct recall *ret);
void kept_recall_save(const struct state_dir *dir, const char *service, const struct recall *r);
/* The same for the time before which `decree why` shows no journal. Since 1970; 0: none. */
uint64_t kept_journal_start_load(const struct state_dir *dir, const char *service);
void kept_journal_start_save(const struct state_dir *dir, const char *service, uint64_t time_ms);
/* Whether the templates of `old` can still make their files for s. */
bool kept_templates_fit(const struct service *old, const struct service *s);

#endif
