/* The decisions of the installer: from the facts of hosts and cluster to a list of steps. Pure.
 *
 * The installer keeps no state. It asks what the hosts have and does what is missing, so the next
 * run finishes a killed run. */
#ifndef DECREE_CLI_INSTALL_PLAN_H
#define DECREE_CLI_INSTALL_PLAN_H

#include "buf.h"
#include "install_facts.h"

/* An unpacked tarball. */
struct install_build {
    const char *machine; /* as by uname -m */
    const char *digest, *directory;
    const char *date; /* as 2027-01-31; or "" */
};

/* All is borrowed. */
struct install_wish {
    const char *name, *group, *site, *network; /* the flags; or NULL */
    const char *release, *user;
    struct install_build builds[2]; /* of --tarball, and of this command */
    size_t n_builds;
    struct install_host *hosts;
    size_t n_hosts;
    size_t n_offered; /* the last hosts are not on the command line, and only become members */
    struct install_cluster cluster;
    struct bytes ssh_names; /* lines of NAME=TARGET, for the hosts of earlier runs */
    bool has_login;         /* it works for this cluster */
    bool needs_link;
    bool wants_three_members; /* the user has accepted the offer */
};

enum install_action {
    STEP_UPGRADE_MEMBER,
    STEP_UPGRADE_AGENT,
    STEP_SET_ASIDE, /* the data of a cluster that has let the host go */
    STEP_INSTALL,
    STEP_AWAIT_STORE, /* on a host that returns with its data */
    STEP_FOUND,
    STEP_NAME,
    STEP_REMOVE_MEMBER, /* this step and the next make way for a rebuilt host */
    STEP_FREE_NAME,
    STEP_JOIN_MEMBER,
    STEP_JOIN_AGENT,
    STEP_ADD_TO_GROUP,
    STEP_AWAIT_REPORT,
    STEP_LOG_IN,
    STEP_LINK,
    STEP_REVOKE_TOKENS,
    INSTALL_ACTIONS
};

/* The decisions for a host. */
struct host_plan {
    const struct install_host *host;
    const struct install_build *build; /* NULL: its programs stay */
    bool needs[INSTALL_ACTIONS];
    struct texts groups; /* new, or kept from its predecessor */
    bool keeps_groups;
    const char *address; /* of a new member; else NULL */
};

struct install_step {
    enum install_action action;
    const struct host_plan *host; /* NULL in a step for the cluster, or for the workstation */
};

/* Lies in its arena. Nothing may be done while it has problems. */
struct install_plan {
    struct arena *memory;
    const struct install_wish *wish;
    struct host_plan *hosts; /* as in the wish */
    struct install_step *steps;
    size_t n_steps;
    struct texts problems;
    const char *doubted; /* a host that looks rebuilt, while its name is still alive; or NULL */
    size_t n_members;    /* after the steps; 0 if the cluster does not answer */
    bool is_first_half;  /* it only starts the store, and another plan follows */
};

enum { INSTALL_MEMBERS_WANTED = 3 };

/* The agents that could fill the free seats of members, after the steps of a plan. */
struct install_offer {
    size_t n_seats;
    struct texts targets;  /* at most n_seats; for ssh, or else their own names */
    struct texts unlisted; /* the targets beyond the command line */
    bool is_complete;      /* it fills all seats, and the user has once named each target */
};

#define install_for_each(h, plan)                                                                  \
    for (struct host_plan * (h) = (plan)->hosts; (h) < (plan)->hosts + (plan)->wish->n_hosts; (h)++)

/* ---- install_roles.c ---- */

bool install_has_joined(const struct install_host *h);
bool install_makes_member(const struct host_plan *h);
/* The listed member that runs the commands for the cluster; or NULL. */
const struct install_host *install_choose_seed(const struct install_wish *w);
bool install_has_cluster(const struct install_wish *w);
void install_choose_roles(struct install_plan *p);
struct install_offer install_find_offer(const struct install_plan *p);

/* ---- install_plan.c ---- */

/* Whether uninstalled members must run again before anybody can read their cluster. */
bool install_lacks_store(const struct install_wish *w);
/* The plan for this. */
struct install_plan install_plan_store(struct arena *a, const struct install_wish *w);
/* Has only the problems that need no facts of the cluster. */
struct install_plan install_check_hosts(struct arena *a, const struct install_wish *w);
struct install_plan install_plan_make(struct arena *a, const struct install_wish *w);
bool install_is_offered(const struct install_plan *p, const struct host_plan *h);
_printf_(2, 3) void install_add_problem(struct install_plan *p, const char *format, ...);

/* ---- install_addresses.c ---- */

bool network_is_valid(const char *cidr);
bool install_wants_loopback(const struct install_wish *w);
/* The places that this host must probe, as ADDRESS/PORT. */
struct texts install_list_probes(const struct install_plan *p, const struct host_plan *from);
/* After the probes: gives each new member its address, or adds problems. */
void install_choose_addresses(struct install_plan *p);
/* Where this new member listens; NULL if its options stay as they are. */
const char *install_listen_address(const struct install_plan *p, const struct host_plan *h);
/* A public address on which it will listen; or NULL. */
const char *install_public_address(const struct install_plan *p, const struct host_plan *h);

/* ---- install_words.c ---- */

/* Appends a line for each kind of work. */
void install_plan_describe(const struct install_plan *p, struct strbuf *out);
/* Appends the last lines for a cluster with too few members, or nothing. */
void install_describe_seats(const struct install_plan *p, struct strbuf *out);
/* The line of the plan for a backup-hook; the caller's. */
char *install_describe_hook(const char *hook);
/* With commas; the caller's. */
char *install_join_texts(struct texts all);

#endif
