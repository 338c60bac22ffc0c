/* The agent's state directory, locked and with its subdirectories open. */
#ifndef DECREE_AGENT_STATE_DIR_H
#define DECREE_AGENT_STATE_DIR_H

#include "err.h"
#include "str_list.h"

enum { STAMP_KEY_DIGITS = 32 };

#define STATE_USUAL_PATH "/var/lib/decree-agent"

/* Files that `decree pause` shares with the agent. Both have a record of fleet/operator_hold.h. */
#define STATE_PAUSE "pause"           /* the last order that the agent has seen */
#define STATE_PAUSE_ORDER "pause.new" /* the agent removes it when the order is in effect */
/* Files that `decree reboot` shares with the agent (fleet/reboot_record.h). */
#define STATE_REBOOT "reboot"
#define STATE_REBOOT_ANSWER "reboot.answer"
#define STATE_REBOOT_LOCK "reboot.lock" /* the process of the routine holds a lock on it */
#define STATE_AWAY "away"               /* lasting_drain.h */
#define STATE_DRAINED "drained"         /* likewise; the shipped units name it too */

#define STATE_JOB_MASK "mask" /* job_mask.h; `decree once` reads it */
#define STATE_LOCK "LOCK"
#define STATE_SERIALS "serials" /* of its site's groups; `decree init` reads it too */

/* Directories with a file for each service (state_queue.h). */
#define STATE_COHORTS "groups"      /* its last cohort */
#define STATE_VALUES "values"       /* the values in its files */
#define STATE_INSTANCES "instances" /* its last good lists from the catalog */
#define STATE_JOURNALS "journals"   /* the time from which `decree why` shows its journal */
#define STATE_LEFT_DOWN "left-down" /* it has not worked since a failed apply */
#define STATE_FIRST "first"         /* it has come to a new host (first_services.h) */
#define STATE_GENERATED "generated" /* NAME.json and NAME.setup: its `keys` and its `setup` */
#define STATE_HOOKS "hooks"         /* a directory for each service with `keys` (key_memory.h) */
#define STATE_SETUPS "setups"       /* setup.h; its records outlive their services */

/* A preview opens nothing: each descriptor is -1 then. */
struct state_dir {
    const char *path; /* borrowed */
    int fd, lock_fd;
    int replaced_fd;              /* copies of files that the agent had not written */
    int undo_fd;                  /* undo_log.h */
    int inner_undo_fd;            /* the undo logs of changes behind a checkpoint (checkpoint.h) */
    int output_fd;                /* of failed commands */
    struct record_store *records; /* record_store.h; or NULL */
    struct state_queue *queue;    /* state_queue.h; or NULL */
    /* Keys the stamps of this host, so that a visitor cannot test guesses of a secret against a
     * stamp. Empty if it is unknown. */
    char stamp_key[STAMP_KEY_DIGITS + 1];
    uint64_t began_ms; /* when this agent has started, in wall time */
};

/* Reads only the stamp key, if this user may. */
void state_dir_init(struct state_dir *d, const char *path);
/* Makes what is missing. Fails while another agent uses the directory. */
int state_dir_open(struct state_dir *d, struct err *reterr);
void state_dir_close(struct state_dir *d);
/* The names in a subdirectory, without hidden names. The caller's. */
struct str_list state_dir_list(int directory_fd);

#endif
