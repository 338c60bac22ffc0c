/* What the routine of a reboot asks of the operating system. Each function runs a program, such as
 * systemctl, and sets a text in `why` unless it passes. If a function has an rpc, a signal ends
 * the program. */
#ifndef DECREE_CLI_REBOOT_SYSTEM_H
#define DECREE_CLI_REBOOT_SYSTEM_H

#include "reboot_record.h"
#include "rpc.h"

/* Finds out whether the host's packages ask for a reboot. Returns 0, or CMD_SAID_NO with a text if
 * the host cannot tell. */
int reboot_system_is_required(struct rpc *rpc, bool *ret, struct err *reterr);
/* Enables REBOOT_UNIT_DONE, and makes sure that it would go on with the routine. */
enum reboot_verdict reboot_system_prepare_boot(struct rpc *rpc, struct err *why);
enum reboot_verdict reboot_system_shut_down(struct err *why);
enum reboot_verdict reboot_system_await_boot(struct err *why);
/* The names lie in the arena. */
enum reboot_verdict reboot_system_list_failed(
    struct rpc *rpc, struct arena *a, struct texts *ret, struct err *why);
/* Runs a command of the operator. */
enum reboot_verdict reboot_system_run(struct rpc *rpc, const char *const *argv, struct err *why);
/* Starts or stops REBOOT_UNIT_DONE. A failure is printed. */
void reboot_system_start_done(void);
void reboot_system_stop_done(void);

#endif
