/* Follows a written change to the hosts, by a watch on their records (fleet_keys.h). */
#ifndef DECREE_CLI_ARRIVAL_H
#define DECREE_CLI_ARRIVAL_H

#include "arrivals.h"
#include "command_line.h"
#include "progress.h"

/* For the flags of a command. A command that always waits takes only the last two. */
#define ARRIVAL_FLAGS FLAG(WAIT_HOSTS), FLAG(WAIT_TIMEOUT), FLAG(STRICT)

/* Begin with {0}, prepare, write, add the keys, wait. */
struct arrival {
    struct written_change change; /* the caller sets its revision, and its parts for a site */
    /* Borrowed, or NULL; an array of names. These hosts must also have read the site. */
    const json_t *site_hosts;
    int64_t version;      /* of the site; its hosts then share a line. 0: none */
    enum outcome outcome; /* found */
    bool blames_change;   /* found: a host has refused the change, or holds it */
    bool is_lost;         /* found: a service works nowhere */

    /* Private. */
    uint64_t timeout_ms;
    bool is_wanted, is_strict;
};

void arrival_deinit(struct arrival *a);
#define _cleanup_arrival_ _cleanup_(arrival_deinit)

/* Before the write: reads --wait-timeout and --strict, and tries the right to read the records.
 * Outcomes as rpc_call. */
int arrival_prepare(
    struct arrival *a, const struct cli *cli, const struct args *args, struct err *reterr);
/* The same for a command with --wait. Without this flag, the functions below do nothing. */
int arrival_prepare_if_asked(
    struct arrival *a, const struct cli *cli, const struct args *args, struct err *reterr);

/* A key that has come, changed or gone at this revision; also below /_group/ and /_host/. */
void arrival_add_changed(struct arrival *a, struct bytes key, int64_t revision);
/* A key that had the wanted value already, with its mod_revision: a repeated command must not
 * succeed while the hosts still refuse the value. */
void arrival_add_unchanged(struct arrival *a, struct bytes key, int64_t revision);

/* Waits, and prints progress and outcome, unless the format is JSON. Sets result["arrival"]
 * (docs/reference/states.md) for the caller to print; result may be NULL. Returns EXIT_DONE,
 * EXIT_HOST_REFUSED or EXIT_WAIT_OVER; or another exit code after it has printed an error. */
int arrival_wait(struct arrival *a, const struct cli *cli, json_t *result);

#endif
