/* Reads the records of hosts, which their agents write (fleet_keys.h). */
#ifndef DECREE_CLI_FLEET_H
#define DECREE_CLI_FLEET_H

#include <jansson.h>

#include "command_line.h"

struct fleet {
    /* Owned; hosts sorted by name: {"host", "alive", "version", "states": {...}, "services":
     * [...]}.
     */
    json_t *hosts;
    json_t *all;       /* owned; the same objects, and the hosts that the pattern leaves out */
    json_t *by_name;   /* owned; an index of all */
    bool has_majority; /* else these are the newest data of a single member */
};

/* Reads the hosts with a name that matches the pattern (NULL: all). Works without a majority.
 * Outcomes as rpc_call; *ret is the caller's in each case. */
int fleet_read(struct cli *cli, const char *pattern, struct fleet *ret, struct err *reterr);
void fleet_deinit(struct fleet *f);
#define _cleanup_fleet_ _cleanup_(fleet_deinit)
/* The host with exactly this name, whatever the pattern was; or NULL. */
const json_t *fleet_find(const struct fleet *f, const char *name);
/* Returns what to do about a silent host, the caller's. */
char *fleet_silence_remedy(const char *name);
/* The number of a host's services, by the sum of its states. */
uint64_t fleet_count_services(const json_t *host);
/* Warns the user if hosts may be missing. */
void fleet_warn(const struct fleet *f);

#endif
