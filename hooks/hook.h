/* Runs a command on a libuv loop, so that the command cannot hurt the process that started it: in a
 * session and process group of its own, without inherited descriptors, with a cap on the kept
 * output, and with a time limit if it needs one.
 *
 * A command is over when its first process has ended. Processes that it left in the background live
 * on after success (a reload may start a daemon), and die with it after a timeout or a cancel: the
 * whole group gets SIGTERM and, after a grace, SIGKILL. Output that comes later is thrown away.
 *
 * The umask is that of this process: posix_spawn cannot set another one. Programs that start hooks
 * set 022, as init systems do for services. */
#ifndef DECREE_HOOKS_HOOK_H
#define DECREE_HOOKS_HOOK_H

#include <stdbool.h>
#include <stdint.h>

#include <uv.h>

#include "buf.h"

enum {
    HOOK_GRACE_MS = 3 * 1000,     /* from SIGTERM to SIGKILL: room for a clean exit */
    HOOK_KILL_WAIT_MS = 5 * 1000, /* after SIGKILL, only a hanging kernel keeps a process */
    HOOK_OUTPUT_MAX = 64 * 1024,  /* kept; the rest is read and dropped, to block nobody */
    HOOK_ARGV_MAX = 256,          /* words of one command line */
};

/* Where a command without a slash is looked for, and the child's PATH. */
#define HOOK_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

enum hook_outcome {
    HOOK_EXITED,      /* code is the exit status; 0 is success */
    HOOK_SIGNALED,    /* code is the signal that ended it */
    HOOK_TIMED_OUT,   /* code is the limit in milliseconds; the group was killed */
    HOOK_NOT_STARTED, /* code is -errno */
    HOOK_CANCELED,    /* code is -ECANCELED; the group was killed */
};

struct hook_result {
    enum hook_outcome outcome;
    int code; /* see above */
    uint64_t took_ms;
    const char *program; /* the path of the program, or its missing name */
    struct bytes output; /* stdout and stderr in the order written, at most HOOK_OUTPUT_MAX */
    bool output_cut;     /* there was more */
};

static inline bool hook_ok(const struct hook_result *r)
{
    return r->outcome == HOOK_EXITED && r->code == 0;
}

/* "exited with status 1", "killed by signal 9 (Killed)", "did not end within 30000 ms and was
 * killed", "could not be started: /bin/x: No such file or directory". */
void hook_describe(const struct hook_result *r, struct strbuf *out);

struct hook;

/* Called once for every hook_start, never inside it. result and its pointers are valid until cb
 * returns; the hook is gone by then and must not be touched any more. */
typedef void (*hook_cb)(void *data, const struct hook_result *result);

struct hook_spec {
    const char *const *argv; /* NULL-ended, at least one word */
    const char *const *env;  /* NULL-ended "NAME=value"; NULL = none */
    /* The command gets the environment and the directory of this process; otherwise PATH, LANG and
     * HOME, and the directory /. env comes on top. */
    bool inherits;
    int in_fd;           /* borrowed: the command's input; 0: /dev/null */
    uint64_t timeout_ms; /* 0: no limit */
    uint64_t grace_ms;   /* 0: HOOK_GRACE_MS */
    int error;           /* a -errno: nothing starts, and cb reports this reason for argv[0] */
};

/* Starts a command. Never fails: cb reports also why a command could not be started. spec is not
 * needed after the call. cb may be NULL. */
struct hook *hook_start(uv_loop_t *loop, const struct hook_spec *spec, hook_cb cb, void *data);
/* The process id of the command, which is also the number of its process group; 0 if it was not
 * started. */
pid_t hook_pid(const struct hook *h);
/* Ends it early: SIGTERM to the group, SIGKILL after the grace; cb follows with HOOK_CANCELED. */
void hook_cancel(struct hook *h);
/* Leaves the command to itself, also beyond the end of this process. No cb follows; h is gone. */
void hook_abandon(struct hook *h);

#endif
