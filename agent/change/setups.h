/* Runs the setups of a host (setup.h), one at a time, and follows a setup that an earlier agent has
 * begun. A run belongs to the host: no service and no apply can end it. */
#ifndef DECREE_AGENT_SETUPS_H
#define DECREE_AGENT_SETUPS_H

#include "record_set.h"
#include "service_command.h"
#include "setup.h"
#include "state_dir.h"

struct setups {
    /* Given. */
    struct service_command command; /* its given members. Afterwards it has the last result */
    /* Some time has passed, or a run has ended. Returns whether a service still waits. */
    bool (*on_tick)(struct setups *all);
    void (*on_news)(struct setups *all); /* `run` has changed */

    /* Found. */
    char *directory; /* owned */
    struct setup_run run;
    unsigned n_begun;      /* by this agent */
    struct str_list begun; /* their services, since setups_forget_begun */

    /* Private. */
    uv_timer_t timer;
    struct digest_id begun_id; /* of the last of them */
};

/* After the given members. */
void setups_init(struct setups *all, const char *state_dir);
/* A running setup goes on. The loop must run once more. Accepts {0}. */
void setups_close(struct setups *all);

/* Whether s has a setup, unless the last setup that the host has started for s had this text and
 * has succeeded. */
bool setups_lack(const struct setups *all, const struct service *s);
/* Whether the host has the files of s, and lacks its setup: a rollback or a failed apply has left
 * the setup for later. */
bool setups_is_left(const struct setups *all, const struct service *s);
/* Whether the host has started a setup for s that does not belong to its current files. */
bool setups_is_prepared(const struct setups *all, const struct service *s);
/* Gives s a record of its own if its text has succeeded under another name, or in release 0.7.0.
 * Returns whether it has done so. */
bool setups_inherit(const struct setups *all, const struct service *s);
/* Starts the setup of s, unless another text runs. Returns the number of the run with its text,
 * which is n_begun; or 0. */
unsigned setups_begin(struct setups *all, const struct service *s);
/* Whether the run with this number has ended with a failure, which `command` describes. */
bool setups_has_failed(const struct setups *all, unsigned number);
void setups_forget_begun(struct setups *all);
/* on_tick follows, until it returns false. */
void setups_wait(struct setups *all);

/* Whether the service has files on this host. It then takes a rollback without a setup. */
bool setups_know_service(const struct state_dir *dir, const struct service *s);
/* Whether the program of the service has never loaded any of its files. */
bool setups_awaits_first_files(const struct record_set *record);

#endif
