/* The program of exec mode: a child that runs as long as the agent, with the agent's standard input
 * and output, in a session of its own. It learns of changed files by a signal or by a restart. If
 * it dies of a change, it is started once more when the previous files are back. Any other end is
 * final. */
#ifndef DECREE_HOOKS_PROGRAM_H
#define DECREE_HOOKS_PROGRAM_H

#include <uv.h>

#include "list.h"

enum { PROGRAM_KILL_TIMEOUT_MS = 30 * 1000, PROGRAM_SETTLE_MS = 1000 }; /* defaults */

enum { PROGRAM_NO_SIGNAL = -1 }; /* the program watches its files itself */

struct program_spec {
    char **argv;
    char **env;         /* NULL: as this process */
    bool signals_group; /* a shell passes no signal on */
    int reload_signal;  /* 0: a restart; or PROGRAM_NO_SIGNAL */
    int kill_signal;    /* 0: SIGKILL */
    uint64_t kill_timeout_ms;
    uint64_t splay_ms;  /* the longest random wait before it learns of a change */
    uint64_t settle_ms; /* it has taken the files when it has lived so long */
};

enum program_answer { PROGRAM_LIVES, PROGRAM_DIED, PROGRAM_NOT_RUNNING };

/* News of changed files. The caller keeps it until `done`, or until it has removed `link`. */
struct program_request {
    struct list link;
    bool only_watches; /* a command has told the program already */
    bool is_back;      /* these are the previous files */
    void (*done)(struct program_request *r, enum program_answer answer);
};

struct program_handler {
    /* Are new files live, which can still be taken back? */
    bool (*is_changing)(void *data);
    /* The final end, also after a program_stop before the start. */
    void (*on_end)(void *data);
};

struct program;

/* Copies spec. No callback runs inside a call of these functions. */
struct program *program_new(uv_loop_t *loop, const struct program_spec *spec,
    const struct program_handler *handler, void *data);
/* Other words or variables cause a restart. */
void program_configure(struct program *p, const struct program_spec *spec);
void program_start(struct program *p);
void program_tell(struct program *p, struct program_request *r);
void program_pass_signal(struct program *p, int number);
/* Sends the signal, or with 0 the kill_signal; SIGKILL follows after kill_timeout_ms. */
void program_stop(struct program *p, int number);
/* The loop must run once more. NULL is accepted; returns NULL. */
struct program *program_free(struct program *p);

bool program_is_unstarted(const struct program *p);
/* It has died of a change, and has not settled with the previous files yet. */
bool program_recovers(const struct program *p);
bool program_has_ended(const struct program *p);
/* Of the last end, as in a shell: 128 plus a signal, 126 or 127 for a failed start. */
int program_exit_code(const struct program *p);

/* "SIGHUP" or "hup" as a number; 0 for "" and "SIGNULL"; else -EINVAL. */
int program_parse_signal(const char *name);

#endif
