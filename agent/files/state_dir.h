/* The agent's state directory, locked and with its subdirectories open. */
#ifndef DECREE_AGENT_STATE_DIR_H
#define DECREE_AGENT_STATE_DIR_H

#include "err.h"

enum { STAMP_KEY_DIGITS = 32 };

/* Files that `decree pause` shares with the agent. Both have a record of fleet/operator_hold.h. */
#define STATE_PAUSE "pause"           /* the last order that the agent has seen */
#define STATE_PAUSE_ORDER "pause.new" /* the agent removes it when the order is in effect */
#define STATE_LOCK "LOCK"

/* A preview opens nothing: each descriptor is -1 then. */
struct state_dir {
    const char *path; /* borrowed */
    int fd, lock_fd;
    int services_fd;   /* service_record.h */
    int replaced_fd;   /* copies of files that the agent had not written */
    int undo_fd;       /* undo_log.h */
    int inner_undo_fd; /* the undo logs of changes behind a checkpoint (checkpoint.h) */
    int output_fd;     /* of failed commands */
    int groups_fd; /* NAME has the last cohort of a service; kept_values.h has the hidden files */
    /* Keys the stamps of this host, so that a visitor cannot test guesses of a secret against a
     * stamp. Empty if it is unknown. */
    char stamp_key[STAMP_KEY_DIGITS + 1];
};

/* Reads only the stamp key, if this user may. */
void state_dir_init(struct state_dir *d, const char *path);
/* Makes what is missing. Fails while another agent uses the directory. */
int state_dir_open(struct state_dir *d, struct err *reterr);
void state_dir_close(struct state_dir *d);

#endif
