/* When a single run is complete, and when the program of exec mode may start. */
#ifndef DECREE_AGENT_READINESS_H
#define DECREE_AGENT_READINESS_H

#include "service_set.h"

enum run_outcome { RUN_GOES_ON, RUN_SUCCEEDED, RUN_FAILED };

enum run_outcome readiness_of_run(const struct service_set *set);
/* Some service knows nothing of the store yet. */
bool readiness_lacks_store(const struct service_set *set);
bool readiness_of_program(const struct service_set *set);

#endif
