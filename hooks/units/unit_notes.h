/* Lists of units in STATEDIR/units, which the agent and its helpers share. All calls block. */
#ifndef DECREE_HOOKS_UNIT_NOTES_H
#define DECREE_HOOKS_UNIT_NOTES_H

#include "str_list.h"

enum unit_note {
    /* These six have the name of a service, and last until its change is decided. */
    NOTE_CHANGED,     /* they ran before the change, and get new files */
    NOTE_INTERRUPTED, /* they ran before the change, which may have stopped them */
    NOTE_UNWATCHED,   /* they had processes, and systemd would call them active without any */
    NOTE_TO_STOP,     /* for UNITS_STOP */
    NOTE_JOBS,        /* job_judge.h */
    NOTE_STALE,       /* they restart for a changed environment file */
    /* It has the name of a unit that a change has stopped for good, and lists its dependents. */
    NOTE_STOPPED,
};

bool unit_note_exists(int state_fd, enum unit_note kind, const char *name);
struct str_list unit_note_load(int state_fd, enum unit_note kind, const char *name);
/* Both return 0 or -errno. */
int unit_note_save(
    int state_fd, enum unit_note kind, const char *name, const struct str_list *units);
int unit_note_add(
    int state_fd, enum unit_note kind, const char *name, const struct str_list *units);
void unit_note_remove(int state_fd, enum unit_note kind, const char *name);

/* The interrupted units that other services are about to start again. */
struct str_list unit_notes_of_others(int state_fd, const char *service);
/* These, and the units that ran before the change of this service. */
struct str_list unit_notes_running(int state_fd, const char *service);
/* The change is decided. Its notes stay while it has unfinished tasks. */
void unit_notes_end(int state_fd, const char *service);

#endif
