/* `decree reboot` for named hosts: it shows their order, asks, and gives each host its turn
 * (reboot_turn.h). The first host that does not pass ends the command. */
#ifndef DECREE_CLI_REBOOT_FLEET_H
#define DECREE_CLI_REBOOT_FLEET_H

#include "commands.h"
#include "reboot_record.h"

struct reboot_request {
    struct reboot_order order;
    uint64_t patience_ms; /* for each step of a host */
    bool is_confirmed;
};

/* hosts is {HOST: [GROUP, …]}. Prints all results, and returns the exit code. */
int reboot_fleet_run(struct cli *cli, json_t *hosts, const struct reboot_request *q);
/* Asks a person. Returns 0, or an outcome for cmd_fail with a text. */
int reboot_fleet_confirm(const struct reboot_request *q, const char *question, struct err *reterr);
/* A reboot waits for the jobs of its host, so a job would wait for itself. Returns 0, or -EINVAL
 * with a text if this process belongs to a job. */
int reboot_fleet_refuse_job(struct err *reterr);

#endif
