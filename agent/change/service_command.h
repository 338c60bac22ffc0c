/* Runs the commands of a service. A check runs in a trial (trial.h): it sees the host as the change
 * would leave it. Other commands see the host as it is.
 *
 * The output of a command may hold secrets. So the result says only how the command ended, and that
 * its output is in STATEDIR/output/SERVICE, which only the agent's user can read. A service with
 * report_output = yes has the first lines of the output in the result instead. */
#ifndef DECREE_AGENT_SERVICE_COMMAND_H
#define DECREE_AGENT_SERVICE_COMMAND_H

#include <uv.h>

#include "digest.h"
#include "hook.h"
#include "page_probe.h"
#include "program.h"
#include "reason.h"
#include "reload_guard.h"
#include "service.h"
#include "trial.h"

enum { SERVICE_COMMAND_TEXT_MAX = 4096 }; /* of the output in a result: enough for the reason */

/* In exec mode, the reload of a service that has no other: a signal to the program, or a restart.
 */
#define SERVICE_COMMAND_PROGRAM "exec:reload"

struct wanted_paths;

struct service_command {
    /* Given, borrowed. */
    uv_loop_t *loop;
    int output_fd;         /* STATEDIR/output */
    const char *state_dir; /* for messages */
    bool is_sandboxed;     /* commands run outside the agent's unit (outside.h) */
    bool is_plan; /* the output goes to SERVICE.plan: the real status may point to SERVICE */
    bool is_setup;
    /* Appends the output without the secrets of the host, for report_output. Or NULL. */
    void (*mask)(void *data, struct bytes output, struct strbuf *out);
    void *mask_data;
    struct program *program; /* of exec mode, or NULL. A reload succeeds only if it lives on */
    bool always_signals;     /* the program, also after a reload command */
    struct program_request request; /* is_back is given */
    struct digest_id stamp;         /* of the files that the command meets; may be empty */
    const struct str_list *named_units; /* for unit_helper.h; or NULL */
    const struct wanted_paths *paths; /* of a check, to name the service that it blames; or NULL */
    const struct reload_guard *guard; /* during the start of a reload; else NULL */
    const char *hook_directory;       /* likewise, for a hook (key_memory.h) */
    int input_fd;                     /* likewise; else 0 */

    /* Found, until the next start. */
    bool ok;
    bool timed_out;     /* the command took longer than its limit, and was ended */
    bool has_no_result; /* systemd did not run the command or the job to its end */
    bool found_stopped; /* ok, but only because the job spares a stopped unit */
    bool is_impossible; /* the trial's mounts could not be made; the command did not run */
    bool is_blind;      /* it may have opened none of the trial's files */
    bool has_bad_page;  /* `error` names it, even if ok */
    char *error;        /* owned; "exited with status 1"; NULL when ok */
    char *output_path;  /* owned; where its output is, or NULL */
    char *remarks;      /* owned; the output of a successful job or in a plan, or NULL */
    uint64_t took_ms;
    enum reload_verdict verdict;

    /* Private. */
    struct service *s; /* a reference */
    const struct trial *trial;
    bool is_job; /* of systemd (unit_job.h) */
    bool is_reload, has_guard, only_asks, awaits_program;
    struct hook *running;
    struct page_probe *probe; /* runs in the place of a command */
    void (*done)(struct service_command *c);
};

/* Starts a command of s; done is called once, later, and never inside this call. src and dest are
 * the values of {{.src}} and {{.dest}}; without src, other braces stay as they are. trial: files
 * that the command shall see in their places; NULL: none. trial is borrowed until done. */
void service_command_start(struct service_command *c, const struct service *s,
    const struct command *command, const char *src, const char *dest, const struct trial *trial,
    void (*done)(struct service_command *c));
/* A command of unit_helper.h, which needs no other words. */
void service_command_start_helper(struct service_command *c, const struct service *s, const char *verb, uint64_t timeout_ms, void (*done)(struct service_command *c));
/* In the place of a command that cannot start, because of this -errno with a file. */
void service_command_fail(struct service_command *c, const struct service *s, const char *path,
    int error, void (*done)(struct service_command *c));
/* For a verify with URLs. The probe's callback must call service_command_end_probe, which takes
 * the verdict's cause, and calls done. */
void service_command_start_probe(struct service_command *c, const struct service *s,
    const struct page_probe_spec *spec, void (*done)(struct service_command *c));
void service_command_end_probe(struct service_command *c, struct pages_verdict verdict);
/* The path of the helper beside the running program, or of this program itself. The caller's. */
char *service_command_helper(const char *name);
bool service_command_is_running(const struct service_command *c);
/* Why it has failed, or found_stopped. Borrowed until the next start. */
struct reason service_command_reason(const struct service_command *c);
/* After a failed verify of s: whether a repetition is useless. */
bool service_command_is_final(const struct service_command *c, const struct service *s);
/* Ends a check or a verification; done follows. Does nothing when none runs. */
void service_command_cancel(struct service_command *c);
/* Leaves a reload to itself, also beyond the end of this process. No done follows. */
void service_command_abandon(struct service_command *c);
/* Not while a command runs. */
void service_command_deinit(struct service_command *c);

#endif
