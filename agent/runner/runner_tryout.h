/* During an apply, a service must run with a definition and values that are not stored yet.
 * These functions let a tryout (agent/turn/tryout.h) give a runner such inputs, which are called
 * its terms. The runner goes on with ordinary rounds, but its status and its rollout stay as
 * they were.
 *
 * Example: a tryout calls runner_begin_tryout, waits for the halt, and sets the version as the
 * terms. When the version is written, it calls runner_keep_files and runner_release. */
#ifndef DECREE_AGENT_RUNNER_TRYOUT_H
#define DECREE_AGENT_RUNNER_TRYOUT_H

#include "change.h"
#include "runner.h"
#include "version_place.h"

/* The inputs of a runner during a tryout. The pointers are borrowed until the next terms, or
 * until runner_release. */
struct runner_terms {
    const struct service *s;
    struct inputs *values; /* NULL if nothing is to be rendered */
    struct attempt_policy policy;
    struct checkpoint *checkpoint; /* or NULL */
    /* The files just restored by a rollback, which the next reload is for; or NULL. */
    struct change *undone;
    bool is_retired;
    struct wanted_paths *paths; /* or NULL */
    /* the terms install a version, so refused files and instances get a new try */
    bool is_new_version;
    bool is_resumed; /* the previous agent process has begun to install this version */
    bool is_proposed, has_new_commands, has_new_check, repairs; /* as in struct change */
    struct version_place version;
    enum rollback_kind rollback;
    bool leaves_setups;    /* skip setups, since somebody is waiting for this rollback */
    bool runs_left_setups; /* as in struct host_call */
    bool had_instance;     /* its announced check has passed before the version */
};

/* Makes the runner finish its round and halt. Until runner_release it takes no new definition,
 * and must not be stopped. */
void runner_begin_tryout(struct runner *r);
/* Returns the cycle, which the tryout may change directly. */
struct cycle *runner_tryout_cycle(struct runner *r);
/* Ends the tryout, and gives the runner its stored inputs again; source_settle then wakes it. A
 * runner with terms must be halted. */
void runner_release(struct runner *r);
/* Replaces the values of the terms after live keys have changed, and wakes the cycle. */
void runner_set_values(struct runner *r, struct inputs *values);

/* A failed apply may leave a previously working program down. This flag is set when a working
 * program gets the files of a version that is not stored. The flag is saved on the disk. It is
 * cleared when the version is stored, or when the service is seen to work again. */
void runner_set_left_down(struct runner *r, bool is_left_down);
bool runner_is_left_down(const struct runner *r);

/* Returns which failures do not count against the current change, because it is a rollback. */
struct excuses runner_excuses(const struct runner *r);

/* ---- while it is halted ---- */

/* Reads the saved record of the installed files. is_new is true if they come from no known
 * definition. */
void runner_recall_files(struct runner *r, bool is_new);
/* Sets the terms, and ends the halt. The cycle continues with the next event. */
void runner_set_terms(struct runner *r, const struct runner_terms *terms);
/* Records that the installed files, which have these values, are final. `revision` is the
 * revision of their version, or 0 if the version has not changed. */
void runner_keep_files(struct runner *r, struct inputs *values, int64_t revision);
/* For a rollback: returns the values from before the tryout, with the newest live keys. The caller
 * must unref them. Returns NULL if the live keys have not changed, or cannot be rendered with the
 * previous templates. */
struct inputs *runner_moved_values(const struct runner *r);

/* ---- questions ---- */

/* The evidence for the effect of the last reload. */
struct reload_evidence {
    bool is_proven;       /* new workers have taken over */
    struct str_list gaps; /* sentences about files which may not be in effect, with the remedy */
    struct str_list closed_gaps; /* a later run of a job has disproved these sentences */
};

const struct reload_evidence *runner_evidence(const struct runner *r);
/* Returns whether changed or stopped units wait for the next reload. */
bool runner_has_unit_tasks(const struct runner *r);
/* Returns whether the files of the tryout have the newest live keys. */
bool runner_has_live_keys(const struct runner *r);

#endif
