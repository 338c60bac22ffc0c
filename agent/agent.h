/* The agent of one host: keeps the files of its services as the store wants them. */
#ifndef DECREE_AGENT_AGENT_H
#define DECREE_AGENT_AGENT_H

#include "address.h"
#include "joining.h"

enum {
    AGENT_STOP_MS = 6 * 1000,  /* a stop waits so long for a running reload, and then leaves it
                                  alone; containers are killed after 10 s */
    AGENT_ONCE_MS = 15 * 1000, /* --once waits so long for the store */
    AGENT_CANNOT_START =
        2,                /* exit code: options, configuration or state directory are not usable */
    AGENT_CT_KILLED = 12, /* the exit codes of consul-template */
    AGENT_CT_FAILED = 14,
};

enum agent_preview {
    PREVIEW_NONE,
    PREVIEW_FILES, /* print the files of this host instead of writing them; run no commands */
    PREVIEW_DIFFS, /* print their differences */
    PREVIEW_DRY,   /* consul-template's -dry; also without `once` */
};

struct services_config;

/* The agent as consul-template. It does not watch its files, since commands may move or edit them.
 */
struct agent_ct {
    /* Instead of conf_dir. May change what the options `consul` and `program` point to. */
    int (*load)(void *data, struct services_config *ret, struct err *reterr);
    void *data;
    int reload_signal, kill_signal; /* 0: none */
};

struct agent_options {
    const char *name; /* of this agent in the store; no slash */
    const char *endpoints;
    struct tls_files tls;           /* for https:// endpoints */
    const char *user, *password;    /* of the store; user NULL: no login */
    const char *login_advice;       /* for a refused host that has not joined: a sentence */
    const struct join_token *token; /* joins with it, unless it has done so; may be NULL */
    /* A host that has joined uses its own credentials, unless `tls` names files. It uses the
     * endpoints of its cluster too, if this is set. */
    bool endpoints_are_default;
    const char *values; /* NULL: of the store; else as in local_values.h */
    const char *conf_dir;
    const char *state_dir; /* absolute; made if missing, 0700 */
    const char *prefix;    /* confd's -prefix, or "" */
    uint64_t interval_ms;  /* confd's -interval: reads the configuration again, and writes edited
                              files  again; 0: never */
    const char *address, *labels; /* see host_facts.h */
    bool sync_only;               /* confd's -sync-only: runs no commands */
    bool is_sandboxed;            /* by systemd: commands run outside (outside.h) */
    bool takes_site;              /* the host allows services from the store (site_keys.h) */
    bool once;
    enum agent_preview preview; /* with `once` */

    const struct consul_options *consul; /* a Consul instead of `endpoints`; or NULL */
    const struct program_spec *program;  /* exec mode, which ends with its exit code; or NULL */
    const struct agent_ct *ct;           /* or NULL */
};

/* Runs until SIGTERM or SIGINT, or with `once` until each service was brought up to date. SIGHUP
 * reads the configuration again, and tries refused files again. Returns the exit code: 0 after a
 * signal; with `once` 0 only if all files are as they shall be, else 1; AGENT_CANNOT_START after a
 * line on the log. The exit codes of a preview are in preview.h. */
int agent_run(const struct agent_options *o);

#endif
