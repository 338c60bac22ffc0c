/* The records of hosts, which their agents write (host_record.h). */
#ifndef DECREE_CLI_FLEET_H
#define DECREE_CLI_FLEET_H

#include "host_record.h"

struct fleet {
    struct host_record **hosts; /* owned; sorted by name */
    size_t n;
    bool has_majority; /* else these are the newest data of a single member */
};

void fleet_deinit(struct fleet *f);
#define _cleanup_fleet_ _cleanup_(fleet_deinit)
/* The host with exactly this name, or NULL. */
const struct host_record *fleet_find(const struct fleet *f, const char *name);
/* Returns what to do about a silent host, the caller's. record may be NULL. */
char *fleet_silence_remedy(const char *name, const struct host_record *record);
/* Warns the user if hosts may be missing. */
void fleet_warn(const struct fleet *f);

#endif
