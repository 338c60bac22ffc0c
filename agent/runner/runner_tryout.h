/* How a turn (agent/turn) gives a runner other inputs than the stored definition and values. The
 * runner goes on with ordinary cycles, but its status and its rollout stay as they were. */
#ifndef DECREE_AGENT_RUNNER_TRYOUT_H
#define DECREE_AGENT_RUNNER_TRYOUT_H

#include "change.h"
#include "runner.h"
#include "version_place.h"

/* All is borrowed until the next terms, or until runner_release. */
struct runner_terms {
    const struct service *s;
    struct inputs *values; /* NULL if nothing is to be rendered */
    struct attempt_policy policy;
    struct checkpoint *checkpoint; /* or NULL */
    struct change *undone; /* files that have just come back, for the next reload; or NULL */
    bool is_retired;
    struct wanted_paths *paths; /* or NULL */
    bool is_new_version; /* it gets a fresh try with refused files and instances, as a whole */
    bool is_resumed;     /* the last agent has begun to install it */
    bool is_proposed, has_new_commands, has_new_check, repairs; /* as in struct change */
    struct version_place version;
    enum rollback_kind rollback;
    bool leaves_setups;    /* somebody is waiting for this rollback */
    bool runs_left_setups; /* as in struct host_call */
    bool had_instance;     /* its announced check has passed before the version */
};

/* It ends its round, and halts. Until the release it takes no new definition, and must not stop. */
void runner_begin_tryout(struct runner *r);
/* For the machine of its hold. */
struct cycle *runner_tryout_cycle(struct runner *r);
/* It has the stored inputs again. source_settle wakes it. Under terms it must be halted. */
void runner_release(struct runner *r);
/* Under terms: the live keys have moved. */
void runner_set_values(struct runner *r, struct inputs *values);

/* Notes that a version which is not stored has reached a working program. The note outlasts the
 * agent. It ends when the version is stored, or when the service is seen to work again. */
void runner_set_left_down(struct runner *r, bool is_left_down);
bool runner_is_left_down(const struct runner *r);

/* For the change that it takes now. */
struct excuses runner_excuses(const struct runner *r);

/* ---- while it is halted ---- */

/* Reads what the state directory knows of its files. is_new: they are from no known definition. */
void runner_recall_files(struct runner *r, bool is_new);
/* It goes on with the next event. */
void runner_set_terms(struct runner *r, const struct runner_terms *terms);
/* The present files, which have these values, stay for good. revision: of their version; 0: it is
 * the same. */
void runner_keep_files(struct runner *r, struct inputs *values, int64_t revision);
/* The kept values with the newest live keys, the caller's. NULL if these keys have not moved, or
 * cannot be rendered with the previous templates. */
struct inputs *runner_moved_values(const struct runner *r);

/* ---- questions ---- */

/* Of the last reload. */
struct reload_evidence {
    bool is_proven;       /* new workers have taken over */
    struct str_list gaps; /* sentences about files which may not be in effect, with the remedy */
    struct str_list closed_gaps; /* a later run of a job has disproved these sentences */
};

const struct reload_evidence *runner_evidence(const struct runner *r);
/* Changed or stopped units wait for the next reload. */
bool runner_has_unit_tasks(const struct runner *r);
/* The files of its terms have the newest live keys. */
bool runner_has_live_keys(const struct runner *r);

#endif
