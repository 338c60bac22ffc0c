/* How an agent runs: its options, whichever command line has given them. */
#ifndef DECREE_AGENT_AGENT_OPTIONS_H
#define DECREE_AGENT_AGENT_OPTIONS_H

#include "address.h"
#include "joining.h"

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
    const char *member_dir; /* see store_login.h */
    const char *values;     /* NULL: of the store; else as in local_values.h */
    const char *conf_dir;
    const char *state_dir;  /* absolute; made if missing, 0700 */
    const char *drain_file; /* exists while the whole host is drained. Or NULL */
    const char *prefix;     /* confd's -prefix, or "" */
    uint64_t interval_ms;   /* confd's -interval: reads the configuration again, and writes edited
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

/* The values come from Decree or etcd, and files are written. */
static inline bool agent_uses_store(const struct agent_options *o)
{
    return o->preview == PREVIEW_NONE && o->values == NULL && o->consul == NULL;
}

#endif
