/* The master process of nginx or HAProxy, as /proc shows it. Both programs report success for a
 * reload before they have read their files, and keep their old workers if they reject them. */
#ifndef DECREE_HOOKS_MASTER_H
#define DECREE_HOOKS_MASTER_H

#include <sys/types.h>

#include "unit_bus.h"

enum master_kind { MASTER_NONE, MASTER_NGINX, MASTER_HAPROXY };

enum master_state {
    MASTER_LOADING,
    MASTER_STARTING,  /* it is idle, and a new worker starts its modules */
    MASTER_UNCHANGED, /* it is idle, and has no new worker */
    MASTER_MIXED,     /* a new worker lives, but an old worker still takes connections */
    MASTER_RENEWED,   /* new workers have taken over */
    MASTER_GONE,
};

struct master {
    pid_t pid;
    enum master_kind kind;
    pid_t *workers; /* owned; by master_note_workers */
    size_t n_workers;
    bool is_old_haproxy; /* likewise */
};

/* Both give MASTER_NONE for any other program. */
struct master master_find_by_pidfile(const char *path);
struct master master_find_by_unit(struct unit u);
const char *master_name(const struct master *m);
/* Whether it has started after this process. */
bool master_is_younger(const struct master *m);
/* Waits until the master is idle, since a busy HAProxy loses a signal. Returns false if it has no
 * workers, if /proc hides them, or if it stays busy for two minutes. */
bool master_note_workers(struct master *m);
/* After a reload: waits until the master has taken or rejected it. MASTER_LOADING: it has done
 * neither in two minutes. */
enum master_state master_await(const struct master *m);
/* Sends the signal for a reload. Returns false if this process may not. */
bool master_reload(const struct master *m);
/* Services may share a master, and each needs a reload of its own. So a helper takes this lock
 * first. The lock ends with the process. */
void master_lock(const struct master *m);
/* Whether any noted worker still lives. */
bool master_has_old_worker(const struct master *m);
void master_deinit(struct master *m);

#endif
