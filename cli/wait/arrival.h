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
    struct written_change change;       /* the caller sets its revision, and its parts for a site */
    const struct site_host *site_hosts; /* borrowed; they must also have read the site */
    size_t n_site_hosts;
    int64_t version;     /* of the site; its hosts then share a line. 0: none */
    const char *signer;  /* of that version, or NULL */
    uint64_t timeout_ms; /* 0: the hosts are judged as they are */
    bool is_wanted, is_strict;
    bool is_untested;    /* the version is new, and no host has tested it before its write */
    bool tells_of_write; /* unless all is well, the outcome begins with "Version N is written." */

    /* Found. */
    enum outcome outcome;
    bool blames_change; /* a host has refused the written change, or holds it */
    bool is_lost;       /* a service works nowhere */
    bool is_unused;     /* the change concerns some hosts, and none of them has it */
    bool is_unheard;    /* see arrivals_reach_no_host */
};

void arrival_deinit(struct arrival *a);
#define _cleanup_arrival_ _cleanup_(arrival_deinit)

/* Reads --wait-timeout, or gives its default. Returns 0 or -EINVAL. */
int arrival_read_timeout(const struct args *args, uint64_t *ret_ms, struct err *reterr);
/* Before the write: tries the right to read the records. Outcomes as rpc_call. */
int arrival_try(const struct cli *cli, struct err *reterr);
/* For a command with --wait: both of these, and --strict. Without the flag, the functions below do
 * nothing. */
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
