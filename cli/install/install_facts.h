/* What the installer knows of hosts and of their cluster, from the answers of steps.sh. Pure. All
 * texts lie in the reader's arena, and an unknown text is "". */
#ifndef DECREE_CLI_INSTALL_FACTS_H
#define DECREE_CLI_INSTALL_FACTS_H

#include "fleet_json.h"

enum install_role { INSTALL_NEW, INSTALL_JOINING, INSTALL_AGENT, INSTALL_MEMBER };

struct install_network {
    const char *named;      /* at which the user's ssh arrives */
    const char *outer;      /* to which the user's ssh connects; it differs behind NAT */
    const char *routed;     /* of the default route */
    const char *configured; /* in its decree.conf */
    struct texts own;
    unsigned client_port, peer_port;
    const char *taken_port;     /* one of these two, if another program has it */
    bool listens;               /* on the ports of a member, while other hosts probe them */
    struct texts open, refused; /* ADDRESS/PORT, as this host has found them */
};

struct install_host {
    const char *target; /* as the user has typed it */
    const char *name, *machine;
    const char *release, *build;
    enum install_role role;
    const char *cluster_id;
    const char *kept_ca; /* a checksum, if it is uninstalled */
    const char *stopped; /* a unit */
    const char *date;    /* of its build, as 2027-01-31 */
    bool has_systemd, is_packaged, is_unfinished, is_pinned;
    bool is_uninstalled; /* it has the data of a member or agent, but no programs */
    bool is_expelled;    /* its store has noted its removal from the cluster */
    struct install_network network;
};

struct install_member {
    const char *name;
    const char *client, *peer; /* ADDRESS/PORT */
    bool is_voter, answers;
};

/* A host of which the cluster has a record, or groups. */
struct known_host {
    const char *name;
    struct texts groups;
    bool is_alive;
};

struct install_cluster {
    const char *id, *name; /* without an id, there is no cluster, or it does not answer */
    struct install_member *members;
    size_t n_members;
    struct known_host *hosts;
    size_t n_hosts;
    struct texts tokens; /* the ids that a killed run has left */
    struct texts cas;    /* the checksums of its present CA and of earlier CAs */
    struct texts hooks;  /* each backup-hook of its members */
};

/* The value of the first line NAME=VALUE. Borrowed. */
struct bytes install_answer(struct bytes text, const char *name);
/* All three take any text. */
struct install_host install_host_parse(struct arena *a, const char *target, struct bytes text);
void install_probes_parse(struct arena *a, struct bytes text, struct install_network *ret);
struct install_cluster install_cluster_parse(struct arena *a, struct bytes text);

/* Whether an uninstalled host has kept the credentials of another cluster. */
bool install_is_foreign(const struct install_host *h, const struct install_cluster *c);
/* Makes a host new if it was uninstalled, and its cluster has let it go. */
void install_host_review(struct install_host *h, const struct install_cluster *c);

/* Both may return NULL. */
const struct install_member *install_find_member(const struct install_cluster *c, const char *name);
struct known_host *install_find_known(const struct install_cluster *c, const char *name);

#endif
