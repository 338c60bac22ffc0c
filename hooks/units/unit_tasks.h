/* The work which changed unit files still need, and the states of units before their changes. Both
 * lie in STATEDIR/units. All calls with a state_fd block. */
#ifndef DECREE_HOOKS_UNIT_TASKS_H
#define DECREE_HOOKS_UNIT_TASKS_H

#include "unit_file.h"

#define UNIT_TASKS_DIRECTORY "units"

/* If two files concern the same unit, the later value wins. Both enums are stored as numbers. */
enum unit_run {
    RUN_NOTHING,
    RUN_NAME,  /* name it as untested, unless a command restarts it */
    RUN_JUDGE, /* it gets no job, and is judged if it runs */
    RUN_START,
    RUN_RESTART,
    RUN_STOP,
    RUN_MASKED,
};

enum unit_links { LINKS_KEEP, LINKS_ENABLE, LINKS_RENEW, LINKS_DISABLE };

struct unit_task {
    char *unit; /* owned */
    enum unit_run run;
    enum unit_links links;
    uint64_t active_since_us; /* before the change; 0: it had ended, and is not started yet */
};

/* Begin with {0}. */
struct unit_tasks {
    struct unit_task *list;
    size_t n;
    bool needs_daemon_reload;
};

static inline bool unit_task_starts(const struct unit_task *t)
{
    return t->run == RUN_START || t->run == RUN_RESTART;
}

/* A changed timer pauses. It would fire at the next daemon-reload, if it has missed a time of its
 * new calendar. */
static inline bool unit_task_stops(const struct unit_task *t)
{
    return t->run == RUN_STOP || (t->run == RUN_RESTART && unit_name_is(t->unit, ".timer"));
}

/* NULL if the unit has no task. */
struct unit_task *unit_tasks_find(const struct unit_tasks *all, const char *unit);
/* Adds an empty task if needed. The pointer is valid until the next call. */
struct unit_task *unit_tasks_get(struct unit_tasks *all, const char *unit);
void unit_tasks_deinit(struct unit_tasks *all);
#define _cleanup_unit_tasks_ _cleanup_(unit_tasks_deinit)

/* The lines of a file below UNIT_TASKS_DIRECTORY; none if it is missing. */
struct str_list unit_state_read(int state_fd, const char *path);
/* Replaces such a file in one step, and syncs it. Returns 0 or -errno. */
int unit_state_write(int state_fd, const char *directory, const char *name, struct bytes text);
void unit_state_remove(int state_fd, const char *directory, const char *name);

bool unit_tasks_exist(int state_fd, const char *service);
struct unit_tasks unit_tasks_load(int state_fd, const char *service);
/* Returns 0 or -errno. */
int unit_tasks_save(int state_fd, const char *service, const struct unit_tasks *all);
void unit_tasks_remove(int state_fd, const char *service);

/* The task which undoes the last change of the unit away from the file with this digest. A task
 * with RUN_NOTHING and LINKS_KEEP says nothing. Its `unit` is not used. */
struct unit_task unit_undo_load(int state_fd, const char *unit, uint32_t digest);
void unit_undo_save(int state_fd, const char *unit, uint32_t digest, struct unit_task undo);

#endif
