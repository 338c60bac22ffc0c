/* The commands that work on files while no member runs. */
#ifndef DECREE_DAEMON_OFFLINE_H
#define DECREE_DAEMON_OFFLINE_H

#include "err.h"

/* The exit codes of `decree help`, since decree passes them on. */
enum { EXIT_SAID_NO = 1, EXIT_USAGE = 2, EXIT_INTERNAL = 5 };

/* argv[0] is "snapshot" or "log". Both return the exit code.
 *
 *     snapshot status FILE               prints one line of JSON
 *     snapshot restore FILE [options]    makes a data directory
 *     log cut DATA-DIR [--all-members]   removes unreadable entries (store/replica/start/log_cut.h) */
int backup_main(int argc, char **argv);
int log_main(int argc, char **argv);

/* Prints the error after the name of the command. Returns its exit code. */
int offline_fail(const char *command, const struct err *e, int rc);
/* Runs a program and waits for its end. Returns its exit code, or -errno with a text. */
int offline_run(const char *const *argv, struct err *reterr);

#endif
